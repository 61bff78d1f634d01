// Limits how many jobs all workers of a queue start in a fixed window of time.
//
// The key `window` holds when the current window began and how many starts it has granted. A worker reserves a permit for
// each job that it could start now, by compare-and-swap, and claims jobs only with permits. A worker without any sleeps
// until the window ends, so waiting jobs are neither claimed nor rewritten. The permit of a lost claim goes to the next job.
//
// `Store.rateLimit` would not do: it cannot grant part of a request, competing calls use up what they are denied, and on
// etcd its windows end with a lease, seconds late. Here they run on the workers' clocks, as due times do.
import { equalBytes } from '@distrokv/base';
import type { Lease } from '@distrokv/client';
import { isModifiedAt } from '@distrokv/proto';
import { type QueueKeys, encodeRecord, parseRecord } from '@distrokv/queue-store';
import { firstKeyValue, get, put } from '../../requests/txn-builders.ts';
import { toPositiveMs } from '../../arguments/duration.ts';
import { checkOptions } from '../../arguments/options.ts';
import type { Session } from '../../session/session.ts';
import { retryOnLease } from '../common/requests.ts';
import type { TxnBatcher } from '../common/txn-batcher.ts';
import type { WorkerSettings } from '../../api/queue.ts';

export interface Rate {
  readonly limit: number;
  readonly windowMs: number;
}

/** Throws a TypeError if the option is invalid. */
export function toRate(rateLimit: NonNullable<WorkerSettings['rateLimit']>): Rate {
  const { limit, window } = checkOptions('work: rateLimit', rateLimit, { limit: true, window: true });
  if (!Number.isSafeInteger(limit) || limit < 1) throw new TypeError(`work: rateLimit.limit must be a positive integer, got ${limit}`);
  return { limit, windowMs: toPositiveMs(window, 'work: rateLimit.window') };
}

interface Window {
  readonly startMs: number;
  readonly used: number;
}

const NO_WINDOW: Window = { startMs: -Infinity, used: 0 };
/** A window that begins later than this comes from a wrong clock. It counts as beginning now, or it could stop the queue for years. */
const MAX_SKEW_MS = 60_000;

/** The permits of one reservation. Take one by lowering `left`, and return it by raising that. */
export interface Permits {
  left: number;
  readonly untilMs: number;
}

export class StartLimiter {
  readonly #session: Session;
  readonly #key: Uint8Array;
  readonly #batcher: TxnBatcher;
  readonly #stopping: AbortSignal;
  readonly #rate: Rate;
  /** The key as this worker last saw it. Others can only have used more, and a failed swap tells. */
  #window = NO_WINDOW;
  #revision = 0;
  #permits: Permits | undefined;
  /** Permits are valid when they arrive, or a window shorter than a round trip would never start a job. */
  #hasJustReserved = false;

  constructor(session: Session, keys: QueueKeys, batcher: TxnBatcher, stopping: AbortSignal, rate: Rate) {
    this.#session = session;
    this.#key = keys.window;
    this.#batcher = batcher;
    this.#stopping = stopping;
    this.#rate = rate;
  }

  /** Returns the worker's unused permits, unless their window has ended. */
  permits(nowMs: number): Permits | undefined {
    const permits = this.#permits;
    const isValid = permits !== undefined && permits.left > 0 && (nowMs < permits.untilMs || this.#hasJustReserved);
    this.#hasJustReserved = false;
    return isValid ? permits : undefined;
  }

  /** How long the current window is known to be used up. */
  waitMs(nowMs: number): number {
    const { startMs, used } = this.#windowAt(nowMs);
    return used < this.#rate.limit ? 0 : startMs + this.#rate.windowMs - nowMs;
  }

  /** Whether the worker can start no job until the window ends. */
  isUsedUp(nowMs: number): boolean {
    const permits = this.#permits;
    return this.waitMs(nowMs) > 0 && (permits === undefined || permits.left === 0 || permits.untilMs <= nowMs);
  }

  /** Makes one attempt to reserve up to `wanted` permits. `waitMs` must be 0. It retries through outages. */
  async reserve(wanted: number, lease: Lease, nowMs: number): Promise<void> {
    const { startMs, used } = this.#windowAt(nowMs);
    const count = Math.min(wanted, this.#rate.limit - used);
    const next: Window = { startMs, used: used + count };
    // The lease tells this worker's write from an equal one of another, in case the response is lost.
    const value = encodeRecord({ ...next, lease: lease.id.toString(16) });
    const txn = { compare: [isModifiedAt(this.#key, this.#revision)], success: [put(this.#key, value)], failure: [get(this.#key)] };
    let attempts = 0;
    const result = await retryOnLease(this.#session, lease, this.#stopping, () => {
      this.#stopping.throwIfAborted();
      attempts++;
      return this.#batcher.submit(txn);
    });
    if (result === undefined) return;
    const [pair] = result.responses.map(firstKeyValue);
    const isGranted = result.succeeded || (pair !== undefined && equalBytes(pair.value, value));
    this.#revision = result.succeeded ? result.revision : (pair?.modRevision ?? 0);
    this.#window = isGranted ? next : ((pair && parseRecord(pair.value, NO_WINDOW)) ?? NO_WINDOW);
    if (!isGranted) return;
    const untilMs = startMs + this.#rate.windowMs;
    // Claims that are still in flight return their permits to the same object.
    if (this.#permits?.untilMs === untilMs) this.#permits.left += count;
    else this.#permits = { left: count, untilMs };
    this.#hasJustReserved = attempts === 1;
  }

  #windowAt(nowMs: number): Window {
    if (this.#window.startMs > nowMs + MAX_SKEW_MS) this.#window = { startMs: nowMs, used: this.#window.used };
    return nowMs < this.#window.startMs + this.#rate.windowMs ? this.#window : { startMs: nowMs, used: 0 };
  }
}
