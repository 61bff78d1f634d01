// The error with which a handler gives up on a job.
import { shareAcrossBundles } from '@distrokv/base';

/**
 * Throw this from a queue handler if another attempt cannot succeed. The job moves to {@link Queue.dead} at once.
 *
 * @example
 * ```ts
 * import { PermanentError, text } from 'distrokv';
 *
 * kv.queue('queues/emails', text).work(async (address) => {
 *   if (!address.includes('@')) throw new PermanentError(`${address} is not an email address`);
 * });
 * ```
 */
export class PermanentError extends Error {
  static {
    shareAcrossBundles(this, 'PermanentError');
  }

  constructor(message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.name = 'PermanentError';
  }
}
