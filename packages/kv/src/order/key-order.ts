// Makes the writes of one store to one key take effect in the order of their calls.
//
// Sending them in that order is not enough: a write may have to read first, or be refused and sent again after a later one
// has been applied. So each key that is being written has a FIFO lock, called its line:
//
// 1. A call that finds the key idle takes the line (`tryEnter`), and starts at once.
// 2. A call that finds it busy waits in the line's `calls` (`add`).
// 3. When the holder leaves, `#drain` holds the line, and runs the waiting calls. To keep a busy key from costing a disk
//    sync per call, neighbors of one kind run as a batch, which shares a commit (`update`, `increment`) or is pipelined
//    (`pipeline.ts`).
// 4. The line is dropped when no call is left.
//
// The invariants:
//
// - A line exists exactly while it has a holder: a call, `#drain`, or a range deletion that covers the key.
// - A write to several keys joins all their lines in one step, so no two such writes can wait for each other.
// - A range deletion joins the lines that exist when it is called. It holds any line that is created later, until it is
//   done with that key.
import type { Client } from '@distrokv/client';
import type { Env } from '@distrokv/env';
import type { Call, Guard } from '../api/call.ts';
import { KvError, isPassing } from '../errors/errors.ts';
import { type Range, isWithin, mapKeyOf } from '../common/key-range.ts';
import { type Batch, type BatchedCall, type Send, pipeline } from './pipeline.ts';

/** Bounds the synchronous work of one batch. */
const MAX_BATCH_CALLS = 1000;
/** A request gives up as much as this before its timeout, rather than make an attempt that has no time left. */
const EARLY_MS = 1000;

/** The batch of a call that only waits until it is first in its line. It never runs. */
const FOLLOWER: Batch<undefined, undefined> = { kind: undefined, run: () => Promise.resolve() };

/** The part of the session that the order uses. */
interface OrderSession {
  readonly client: Client;
  readonly env: Env;
  throwIfStopped(signal?: AbortSignal): void;
  keepProcessAlive<A>(work: () => Promise<A>): Promise<A>;
}

interface QueuedCall extends BatchedCall<never, unknown> {
  readonly batch: Batch<never, unknown>;
  /** When the timeout of its wait began. */
  sinceMs: number;
  isRunning: boolean;
}

/** The lock of one key, with the calls that wait for it. */
export interface Line {
  key: Uint8Array;
  /** Undefined unless the line is in the map. */
  id: string | undefined;
  /** The unsettled calls in order, apart from one that found the key idle. */
  calls: Set<QueuedCall> | undefined;
}

/** A deletion that is in progress, and that later writes to the keys which it covers must follow. */
interface RangeDeletion {
  readonly covers: (key: Uint8Array) => boolean;
  /** Resolves, to the failure if there was one, when the deletion is done with the key. */
  readonly pass: (key: Uint8Array) => Promise<unknown>;
}

/** A deletion of those keys of a range that meet some condition. */
export interface GradualDeletion {
  /** Deletes one key, if it meets the condition. */
  deleteKey(key: Uint8Array): Promise<void>;
  /** Deletes all that do, apart from the exempt ones. A key can become exempt at any time, and is then written. */
  deleteRest(isExempt: (key: Uint8Array) => boolean): Promise<void>;
}

export class KeyOrder {
  readonly #session: OrderSession;
  readonly #lines = new Map<string, Line>();
  /**
   * The line of a write that is the only one, which thus needs neither an allocation nor a string for its key. It is unused,
   * or held outside the map (`#hasSole`), or held in the map like any other, once a second call has arrived (`#indexSole`).
   */
  readonly #sole: Line = { key: new Uint8Array(0), id: undefined, calls: undefined };
  #hasSole = false;
  readonly #ranges = new Set<RangeDeletion>();

  constructor(session: OrderSession) {
    this.#session = session;
  }

  /**
   * Returns the line of an idle key, which the caller must `leave`. Otherwise, the key has a line with another holder when
   * this returns, and the caller must wait in it with `write`.
   */
  tryEnter(key: Uint8Array): Line | undefined {
    if (!this.#hasSole && this.#lines.size === 0 && this.#ranges.size === 0) {
      this.#hasSole = true;
      this.#sole.key = key;
      return this.#sole;
    }
    this.#indexSole();
    const id = mapKeyOf(key);
    if (this.#lines.has(id)) return undefined;
    const line = { key, id, calls: undefined };
    this.#lines.set(id, line);
    const deletions = this.#ranges.size === 0 ? [] : [...this.#ranges].filter(({ covers }) => covers(key));
    if (deletions.length === 0) return line;
    // The deletions came first, so they hold the new line.
    void Promise.all(deletions.map(({ pass }) => pass(key))).then((failures) => this.leave(line, failures.at(-1)));
    return undefined;
  }

  /** `failure` is the error of the caller's write, if it had one. */
  leave(line: Line, failure: unknown): void {
    if (line.calls !== undefined) void this.#drain(line, line.calls, failure);
    else if (line.id === undefined) this.#hasSole = false;
    else {
      this.#lines.delete(line.id);
      line.id = undefined;
    }
  }

  /** Runs a write alone, in its turn. */
  write<A>(key: Uint8Array, options: Guard, send: Send<A>): Promise<A> {
    return this.add(key, send, options, { kind: undefined, run: pipeline } as Batch<Send<A>, A>);
  }

  /** Like `write`, for a single request, which need not wait for the responses to others of its kind. `send` must not throw. */
  pipeline<A>(key: Uint8Array, options: Guard, send: Send<A>): Promise<A> {
    return this.add(key, send, options, { kind: 'pipeline', run: pipeline } as Batch<Send<A>, A>);
  }

  /** Resolves when the calls that are writing these keys have ended. Later calls do not wait for the caller. */
  follow(keys: Iterable<Uint8Array>, options: Call): Promise<unknown> | undefined {
    if (!this.#hasSole && this.#lines.size === 0 && this.#ranges.size === 0) return undefined;
    const turns: Promise<unknown>[] = [];
    for (const key of keys) {
      const line = this.tryEnter(key);
      if (line === undefined) turns.push(this.add(key, undefined, options, FOLLOWER));
      else this.leave(line, undefined);
    }
    return turns.length === 0 ? undefined : Promise.all(turns);
  }

  /** Runs a call in its turn, in one batch with its neighbors that have the same `batch` and `holding`. */
  add<I, R>(key: Uint8Array, input: I, options: Guard, batch: Batch<I, R>): Promise<R> {
    this.#session.throwIfStopped(options.signal);
    return new Promise((resolve, reject) => {
      const { signal } = options;
      const idle = this.tryEnter(key);
      const line = idle ?? (this.#lines.get(mapKeyOf(key)) as Line);
      const calls = (line.calls ??= new Set());
      const settle = <T>(how: (outcome: T) => void, outcome: T): void => {
        call.isSettled = true;
        calls.delete(call);
        signal?.removeEventListener('abort', cancel);
        how(outcome);
      };
      const cancel = (): void =>
        call.reject(new KvError('cancelled', 'the call was cancelled', { cause: signal?.reason, maybeApplied: call.isRunning }));
      const call: QueuedCall = {
        input: input as never,
        options,
        batch,
        sinceMs: idle ? 0 : this.#session.env.clock.monotonicMs(),
        isSettled: false,
        isRunning: false,
        resolve: (result) => settle(resolve, result as R),
        reject: (error) => settle(reject, error),
      };
      calls.add(call);
      if (idle) this.leave(line, undefined);
      else signal?.addEventListener('abort', cancel);
    });
  }

  /** Runs a write to distinct keys when it is first in the line of each. */
  async writeAll<A>(keys: readonly Uint8Array[], options: Call, send: () => Promise<A>): Promise<A> {
    this.#session.throwIfStopped(options.signal);
    const ended = Promise.withResolvers<unknown>();
    // In each busy line, a placeholder write reports when its turn has come, and then holds the line until `send` has ended.
    const hold = async (): Promise<void> => {
      const failure = await ended.promise;
      if (failure !== undefined) throw failure as Error;
    };
    const entered: Line[] = [];
    const turns: Promise<void>[] = [];
    for (const key of keys) {
      const line = this.tryEnter(key);
      if (line !== undefined) entered.push(line);
      else
        turns.push(
          new Promise(
            (begin, fail) =>
              void this.write(key, options, () => {
                begin();
                return hold();
              }).catch(fail),
          ),
        );
    }
    let failure: unknown;
    try {
      if (turns.length > 0) await Promise.all(turns);
      return await send();
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      ended.resolve(failure);
      for (const line of entered) this.leave(line, failure);
    }
  }

  /** Runs the deletion of ranges after the earlier writes to their keys, and before the later ones. */
  deleteRanges<A>(ranges: readonly Range[], options: Call, send: () => Promise<A>): Promise<A> {
    this.#indexSole();
    const covers = (key: Uint8Array): boolean => ranges.some((range) => isWithin(range, key));
    const busy = [...this.#lines.values()].map(({ key }) => key).filter(covers);
    const deleting = this.writeAll(busy, options, async () => {
      const result = await send();
      this.#restartTimeouts(covers);
      return result;
    });
    const end = (failure: unknown): unknown => {
      this.#ranges.delete(deletion);
      return failure;
    };
    const ended = deleting.then(() => end(undefined), end);
    const deletion = { covers, pass: () => ended };
    this.#ranges.add(deletion);
    return deleting;
  }

  /**
   * Like `deleteRanges`, for a deletion that takes too long for other writes to wait. A key that this store writes meanwhile
   * is dealt with on its own, after the earlier writes to it and before the later ones, and is exempt from the rest.
   */
  async deleteGradually(range: Range, options: Call, gradual: GradualDeletion): Promise<void> {
    this.#session.throwIfStopped(options.signal);
    this.#indexSole();
    const exempt = new Map<string, Promise<unknown>>();
    const failures: unknown[] = [];
    const track = (key: Uint8Array, deleting: Promise<void>): Promise<unknown> => {
      const passed = deleting.catch((error: unknown) => {
        failures.push(error);
        return error;
      });
      exempt.set(mapKeyOf(key), passed);
      return passed;
    };
    for (const { key } of this.#lines.values())
      if (isWithin(range, key))
        void track(
          key,
          this.write(key, options, () => gradual.deleteKey(key)),
        );
    const isExempt = (key: Uint8Array): boolean => exempt.has(mapKeyOf(key));
    const deletion: RangeDeletion = {
      covers: (key) => isWithin(range, key) && !isExempt(key),
      pass: (key) => track(key, gradual.deleteKey(key)),
    };
    this.#ranges.add(deletion);
    await gradual.deleteRest(isExempt).catch((error: unknown) => failures.push(error));
    this.#ranges.delete(deletion);
    await Promise.all(exempt.values());
    if (failures.length > 0) throw (failures.find((error) => error instanceof KvError && error.maybeApplied) ?? failures[0]) as Error;
  }

  /** Moves the line of the only write into the map, where other calls can find it. */
  #indexSole(): void {
    if (!this.#hasSole) return;
    this.#hasSole = false;
    this.#lines.set((this.#sole.id = mapKeyOf(this.#sole.key)), this.#sole);
  }

  /**
   * Holds the line, and runs its calls batch by batch until none is left. `failure` is that of the previous holder. After a temporary
   * failure (`isPassing`), it rejects the calls whose timeout is nearly used up, and continues with a single call.
   */
  async #drain(line: Line, calls: Set<QueuedCall>, failure: unknown): Promise<void> {
    const timeoutMs = this.#session.client.requestTimeoutMs ?? Infinity;
    for (let limit = MAX_BATCH_CALLS; ; limit = Math.min(2 * limit, MAX_BATCH_CALLS)) {
      const passing = isPassing(failure) ? failure : undefined;
      if (passing !== undefined) {
        this.#rejectWaitingFor(Math.max(timeoutMs / 2, timeoutMs - EARLY_MS), calls, passing);
        // A single call waits out the failure for all. Batches then grow again, so that a rate limit costs linear work.
        limit = 1;
      }
      const batch = nextBatch(calls, limit);
      const [first] = batch;
      if (first === undefined) break;
      const running = this.#run(batch, passing && first.sinceMs + timeoutMs);
      if (calls.size > batch.length) this.#rejectWaitingFor(timeoutMs, calls, undefined);
      failure = await running;
      // Callers often call again at once. Waiting for them keeps them from splitting into two alternating batches.
      if (batch.length > 1) await this.#session.keepProcessAlive(() => this.#session.env.timers.yield());
    }
    line.calls = undefined;
    this.leave(line, undefined);
  }

  /** Resolves to the failure of the batch, if it had one. */
  async #run(calls: readonly QueuedCall[], deadlineMs?: number): Promise<unknown> {
    const { batch, options } = calls[0] as QueuedCall;
    for (const call of calls) call.isRunning = true;
    try {
      const { signal, holding } = options;
      return await batch.run(calls, { signal: calls.length === 1 ? signal : undefined, holding, deadlineMs });
    } catch (error) {
      // Nothing was written, and a single call may be to blame.
      const retriesAlone = calls.length > 1 && error instanceof KvError && error.code === 'too-large' && !error.maybeApplied;
      for (const call of calls) {
        if (call.isSettled) continue;
        if (retriesAlone) await this.#run([call]);
        else call.reject(error);
      }
      return error;
    } finally {
      for (const call of calls) call.isRunning = false;
    }
  }

  /** A range deletion outlasts its timeout while it waits for a mass expiry, which must not fail the calls behind it. */
  #restartTimeouts(covers: RangeDeletion['covers']): void {
    const nowMs = this.#session.env.clock.monotonicMs();
    for (const { key, calls } of this.#lines.values())
      if (calls !== undefined && covers(key)) for (const call of calls) call.sinceMs = nowMs;
  }

  /**
   * Rejects the calls that have waited for `ms` or longer. Behind slow or failing writes, each would otherwise take a whole timeout in
   * turn.
   */
  #rejectWaitingFor(ms: number, calls: Set<QueuedCall>, failure: KvError | undefined): void {
    const beforeMs = this.#session.env.clock.monotonicMs() - ms;
    const { code = 'unreachable', reason, cause } = failure?.retryable ? failure : {};
    const message = 'the write was not applied, because it timed out behind earlier writes to its key; it is safe to repeat';
    for (const call of calls) {
      if (call.sinceMs > beforeMs) return;
      if (!call.isRunning) call.reject(new KvError(code, message, { reason, cause }));
    }
  }
}

/** Returns the first calls of a line that can run together. It also resolves the followers that have reached the front. */
function nextBatch(calls: ReadonlySet<QueuedCall>, limit: number): QueuedCall[] {
  const batch: QueuedCall[] = [];
  for (const call of calls) {
    const [first] = batch;
    if (call.batch === FOLLOWER) {
      if (first === undefined) call.resolve(undefined);
    } else if (first === undefined || (batch.length < limit && canShare(first, call))) batch.push(call);
    else break;
  }
  return batch;
}

function canShare(a: QueuedCall, b: QueuedCall): boolean {
  return a.batch.kind !== undefined && a.batch.kind === b.batch.kind && a.options.holding === b.options.holding;
}
