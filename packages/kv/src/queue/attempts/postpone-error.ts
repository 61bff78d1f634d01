// The error with which a handler puts a job off.
import { shareAcrossBundles } from '@distrokv/base';
import type { Time } from '../../arguments/date.ts';
import type { Duration } from '../../arguments/duration.ts';
import { dueTimeMs } from '../calls/send.ts';

/**
 * Throw this from a queue handler to run the job again later, without using an attempt or recording a failure. To slow
 * down the whole queue, use {@link WorkOptions.rateLimit} instead.
 *
 * @example
 * ```ts
 * import { PostponeError, text } from 'distrokv';
 *
 * kv.queue('queues/emails', text).work(async (address) => {
 *   if (await kv.get(`muted/${address}`)) throw new PostponeError('1h');
 *   console.log('sending to', address);
 * });
 * ```
 */
export class PostponeError extends Error {
  /** The job does not start again before this time has passed, or before this date. */
  readonly delay: Duration | Time;

  static {
    shareAcrossBundles(this, 'PostponeError');
  }

  /** @throws `TypeError` if `delay` is neither a duration nor a valid date. */
  constructor(delay: Duration | Time) {
    super(`the job was postponed (${String(delay)})`);
    dueTimeMs(delay, 0);
    this.name = 'PostponeError';
    this.delay = delay;
  }
}
