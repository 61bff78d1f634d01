// Limits the share of the event loop that the long reads of a user with a rate limit may take.
//
// A rate limit counts requests, whatever their size, so a few large lists could keep a member busy all the time. Time
// slices let other requests in between, but the garbage of those lists is collected in pauses that affect everyone.
//
// A read is long once it has yielded for any reason other than a wait for the disk. From then on, each of its steps is
// charged to the user's bucket, and it rests until the bucket is out of debt.
import type { Env } from '@distrokv/env';
import type { Steps } from '@distrokv/mvcc';
import type { quotapb } from '@distrokv/proto';
import { TokenBucket } from '../../common/token-bucket.ts';

const READ_MS_PER_SECOND = 250;
const BURST_MS = 100;
/** A shorter rest is not worth a timer. */
const MIN_REST_MS = 4;

export class ReadTime {
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  readonly #buckets = new WeakMap<quotapb.RateLimit, TokenBucket>();

  constructor(env: Pick<Env, 'clock' | 'timers'>) {
    this.#env = env;
  }

  /** Returns `steps` with rests in between, for the user that has `limit`. */
  pace<T>(steps: Steps<T>, limit: quotapb.RateLimit): Steps<T> {
    const paced = this.#paced(steps, this.#bucketOf(limit));
    // A generator that has not started would skip its `finally` on `return`, and `steps` may already pin a revision.
    paced.next();
    return paced;
  }

  *#paced<T>(steps: Steps<T>, bucket: TokenBucket): Steps<T> {
    const { clock, timers } = this.#env;
    let isLong = false;
    let failure: { readonly error: unknown } | undefined;
    try {
      yield;
      for (;;) {
        const startMs = clock.monotonicMs();
        const step = failure === undefined ? steps.next() : steps.throw(failure.error);
        if (step.done === true) return step.value;
        const nowMs = clock.monotonicMs();
        isLong ||= step.value === undefined;
        const restMs = isLong ? bucket.charge(nowMs - startMs, nowMs) : 0;
        failure = undefined;
        try {
          yield step.value;
          if (restMs >= MIN_REST_MS) yield timers.sleep(restMs);
        } catch (error) {
          failure = { error };
        }
      }
    } finally {
      steps.return(undefined as never);
    }
  }

  #bucketOf(limit: quotapb.RateLimit): TokenBucket {
    let bucket = this.#buckets.get(limit);
    if (bucket === undefined)
      this.#buckets.set(limit, (bucket = new TokenBucket(READ_MS_PER_SECOND, BURST_MS, this.#env.clock.monotonicMs())));
    return bucket;
  }
}
