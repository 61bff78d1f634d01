// The base class of every package's error type. Callers branch on `code`, which is stable. Messages may change.

export interface CodedErrorOptions {
  /** The underlying error. */
  readonly cause?: unknown;
  /**
   * Marks the error as an expected response to a request rather than a local failure. No stack trace is captured,
   * because that would cost more than the rest of the call.
   *
   * @defaultValue false
   */
  readonly isAnswer?: boolean;
}

/** `stackTraceLimit` is V8's limit on captured stack frames. Other engines do not have it. */
const errorConstructor = Error as ErrorConstructor & { stackTraceLimit?: number };

/** An expected failure with an external cause, as opposed to a bug. `code` identifies the kind of failure. */
export abstract class CodedError<Code extends string> extends Error {
  readonly code: Code;

  constructor(code: Code, message: string, options: CodedErrorOptions = {}) {
    const limit = errorConstructor.stackTraceLimit;
    // Under `--frozen-intrinsics`, an assignment would throw.
    const omitsStack = options.isAnswer === true && limit !== undefined && Reflect.set(Error, 'stackTraceLimit', 0);
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    if (omitsStack) errorConstructor.stackTraceLimit = limit;
    this.code = code;
    this.name = new.target.name;
  }
}

// Jest and similar tools run code in a realm with its own `Error` class, and errors thrown by Node are not instances of
// it. The functions below therefore avoid `instanceof`.

const MAX_NESTED_ERRORS = 16;

/**
 * Returns the message of any thrown value. An error that has none gets those of the errors inside it. Node throws such
 * an AggregateError when every address of a host refuses a connection. It never throws, because its callers are handling an
 * error already.
 */
export function messageOf(thrown: unknown): string {
  try {
    return ownMessageOf(thrown) || withNestedErrors(thrown).filter(hasText).map(ownMessageOf).filter(Boolean).join('; ');
  } catch {
    return 'a value that cannot be converted to a string';
  }
}

/**
 * Returns a thrown value and the first few values that it wraps, outermost first: its cause, the errors of an
 * AggregateError, both errors of a SuppressedError, and what those wrap in turn.
 */
export function withNestedErrors(thrown: unknown): unknown[] {
  const found = new Set([thrown]);
  for (const each of found) {
    if (!isObject(each)) continue;
    try {
      const { cause, errors, error, suppressed } = each as Record<string, unknown>;
      const aggregated: unknown[] = Array.isArray(errors) ? errors.slice(0, MAX_NESTED_ERRORS) : [];
      for (const inner of [cause, ...aggregated, ...('suppressed' in each ? [error, suppressed] : [])])
        if (inner !== undefined && found.size <= MAX_NESTED_ERRORS) found.add(inner);
    } catch {
      // A getter that throws must not hide the error that is being reported.
    }
  }
  return [...found];
}

/** Anything else would read "null" or "[object Object]". */
function hasText(thrown: unknown): boolean {
  return isObject(thrown) ? 'message' in thrown && typeof thrown.message === 'string' : thrown !== null;
}

function ownMessageOf(thrown: unknown): string {
  return isObject(thrown) && 'message' in thrown ? String(thrown.message) : String(thrown);
}

/** Returns the `code` of any thrown value, or an empty string if it has none that can be read. */
export function codeOf(thrown: unknown): string {
  try {
    return isObject(thrown) && 'code' in thrown ? String(thrown.code) : '';
  } catch {
    return '';
  }
}

function isObject(thrown: unknown): thrown is object {
  return typeof thrown === 'object' && thrown !== null;
}

/**
 * Makes `instanceof errorClass` true for the instances of every copy of the class, and gives the class a name that
 * survives minification. A bundler can include a package twice, as Next.js does for pages and route handlers. Call it in
 * a static block.
 */
export function shareAcrossBundles(errorClass: abstract new (...args: never[]) => Error, name: string): void {
  const brand = Symbol.for(`distrokv.${name}`);
  Object.defineProperty(errorClass, 'name', { value: name });
  Object.defineProperty(errorClass.prototype, brand, { value: true });
  Object.defineProperty(errorClass, Symbol.hasInstance, {
    value(this: unknown, thrown: unknown): boolean {
      // A subclass inherits this method, and must not match the instances of its parent.
      return this === errorClass ? isObject(thrown) && brand in thrown : Function.prototype[Symbol.hasInstance].call(this, thrown);
    },
  });
}
