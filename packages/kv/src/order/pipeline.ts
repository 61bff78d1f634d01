// The writes of one store to one key wait in a queue, called the key's line, and leave it in batches (`key-order.ts`). This file has
// the types of a batch, and the batch that pipelines its calls: each is a request of its own, but none waits for an earlier response.
import type { Pipeline } from '@distrokv/client';
import type { Guard } from '../api/call.ts';
import { KvError, isPassing } from '../errors/errors.ts';

/** One call in a batch. */
export interface BatchedCall<I, R> {
  readonly input: I;
  readonly options: Guard;
  /** True once the call has its result, or was cancelled. A retry must leave it out. */
  isSettled: boolean;
  resolve(result: R): void;
  reject(error: unknown): void;
}

export interface Batch<I, R> {
  /** Calls of the same kind may run together. Without a kind, a call runs alone. */
  readonly kind: string | object | undefined;
  /**
   * Commits the calls and settles them. If it throws, that is the error of all that are unsettled. Otherwise those return
   * to the line, and it resolves to the failure that kept them from being applied.
   */
  readonly run: (calls: readonly BatchedCall<I, R>[], options: WriteCall) => Promise<unknown>;
}

/** The options of a write, which must reach `Session.read` and `Session.write`. */
export interface WriteCall extends Guard {
  readonly pipeline?: Pipeline | undefined;
  readonly position?: number | undefined;
  /** For a call that has spent some of its timeout in the line, the monotonic time at which that ends. */
  readonly deadlineMs?: number | undefined;
}

export type Send<A> = (call: WriteCall) => Promise<A>;

/**
 * Sends the writes on one connection, and each only once. The member applies them in the order of their positions, or refuses them. A
 * write is sent when the whole of its predecessor is in the output of that connection. If flow control holds a part back, or the member
 * would not check the positions, the remaining calls stay unsettled, and so return to the line.
 *
 * A write that has failed without an effect and can be retried returns to the line too, unless a later one was applied or may have
 * been. It then fails, because sending it again would reverse the order.
 */
export async function pipeline<A>(calls: readonly BatchedCall<Send<A>, A>[], options: WriteCall): Promise<unknown> {
  const [first] = calls;
  if (first !== undefined && calls.length === 1) return first.resolve(await first.input(options));
  const shared: Pipeline = {};
  const writes: Promise<A>[] = [];
  for (const { input, options: own } of calls) {
    // The next write may follow once this one is sent whole with a position that the member will check, or once it has ended with
    // anything but a temporary failure.
    const mayFollow = await new Promise<boolean>((resolve) => {
      shared.onSent = (isWhole) => resolve(isWhole && shared.id !== undefined && shared.route?.keepsNumbers === true);
      const write = input({ signal: own.signal, pipeline: shared, position: writes.length });
      writes.push(write);
      write.then(
        () => resolve(true),
        (error: unknown) => resolve(!isPassing(error)),
      );
    });
    if (!mayFollow) break;
  }
  const results = await Promise.allSettled(writes);
  const lastApplied = results.findLastIndex((result) => result.status === 'fulfilled' || (result.reason as KvError).maybeApplied);
  let failure: KvError | undefined;
  for (const [i, result] of results.entries()) {
    const call = calls[i] as BatchedCall<Send<A>, A>;
    if (result.status === 'fulfilled') call.resolve(result.value);
    else if (i < lastApplied || !(result.reason instanceof KvError && result.reason.retryable)) call.reject(result.reason);
    if (result.status === 'rejected' && result.reason instanceof KvError && !failure?.retryable) failure = result.reason;
  }
  return failure;
}
