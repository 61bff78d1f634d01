// Handles the promises that an application's functions return where the store cannot await them. Node ends the process
// if such a promise rejects without a handler.
import { messageOf } from '@distrokv/base';
import { type WarningSink, warn } from '../errors/warnings.ts';

/** Recognizes the promises of any realm, but no other thenable, because calling `then` on a lazy query would run it. */
export function isPromise(value: unknown): value is Promise<unknown> {
  return (
    typeof (value as Promise<unknown> | undefined)?.then === 'function' && Reflect.get(value as object, Symbol.toStringTag) === 'Promise'
  );
}

/** Throws a TypeError for an unusable value. If that is a promise and rejects, the error gets the reason as its cause. */
export function throwHandling(value: unknown, message: string): never {
  const error = new TypeError(message);
  // If the promise has already rejected, this runs before the error reaches a caller that awaits it.
  if (isPromise(value)) value.catch((cause: unknown) => Object.assign(error, { cause, message: `${message} (${messageOf(cause)})` }));
  throw error;
}

/** Returns the result of a function that must be synchronous. */
export function synchronous<T>(result: T | Promise<unknown>, message = 'the function returned a promise'): T {
  return isPromise(result) ? throwHandling(result, message) : result;
}

/** Takes the result of a callback that nothing waits for. */
export function warnIfRejected(sink: WarningSink, callback: string, result: unknown): void {
  if (isPromise(result))
    result.catch((error: unknown) =>
      warn(sink, { code: 'callback-failed', message: `${callback} failed: ${messageOf(error)}`, fields: { callback }, error }),
    );
}
