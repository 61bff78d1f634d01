// Limits the bytes per second that a user writes through this member. Fair queuing shares the Raft log, but every byte
// also costs each member a flush and compactions, which would take the disks away from everyone's syncs.
import type { Env } from '@distrokv/env';
import type { Store } from '@distrokv/mvcc';
import type { quotapb } from '@distrokv/proto';
import { TokenBucket } from '../common/token-bucket.ts';
import { tooManyRequests } from './errors.ts';

const MAX_HOLD_MS = 1000;

export class WriteRates {
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  readonly #store: Store;
  readonly #buckets = new WeakMap<quotapb.UserLimits, TokenBucket>();

  constructor(env: Pick<Env, 'clock' | 'timers'>, store: Store) {
    this.#env = env;
    this.#store = store;
  }

  /**
   * Counts a write and returns undefined, or returns its refusal. The refusal is held back until a retry could succeed,
   * because receiving a large request is costly even if it is refused.
   */
  take(user: string, bytes: number): Promise<never> | undefined {
    const limits = this.#store.rateLimits.of(user)?.limits;
    if (limits === undefined || limits.maxWriteRate === 0) return undefined;
    const nowMs = this.#env.clock.monotonicMs();
    let bucket = this.#buckets.get(limits);
    if (bucket === undefined) this.#buckets.set(limits, (bucket = new TokenBucket(limits.maxWriteRate, limits.maxWriteRate, nowMs)));
    const waitMs = bucket.take(bytes, nowMs);
    if (waitMs === 0) return undefined;
    this.#store.counts.userRejections.add(user, 'write_rate');
    return this.#env.timers.sleep(Math.min(waitMs, MAX_HOLD_MS)).then(() => Promise.reject(tooManyRequests()));
  }
}
