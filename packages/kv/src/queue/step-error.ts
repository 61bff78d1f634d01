// The error of a step that has failed for good.
import { shareAcrossBundles } from '@distrokv/base';
import { PermanentError } from './permanent-error.ts';

/**
 * A step has used up its attempts, or has thrown a {@link PermanentError}. It is the only error of a {@link StepJob} after which
 * the handler can go on. If it leaves the handler, the job is dead.
 *
 * It must be the same in every run, so it has the message of the step's own error, but not that error itself. That becomes its
 * `cause` when it leaves the handler in the run in which the step has failed.
 *
 * @example
 * ```ts
 * import { StepError, text } from 'distrokv';
 *
 * kv.queue('queues/invoices', text, { steps: true }).work(async (invoice, job) => {
 *   try {
 *     await job.step('email', () => console.log('emailing', invoice));
 *   } catch (error) {
 *     if (!(error instanceof StepError)) throw error;
 *     await job.step('post', () => console.log('posting', invoice));
 *   }
 * });
 * ```
 */
export class StepError extends PermanentError {
  /** The name of the step. */
  readonly step: string;

  static {
    shareAcrossBundles(this, 'StepError');
  }

  constructor(step: string, message: string) {
    super(message);
    this.name = 'StepError';
    this.step = step;
  }
}
