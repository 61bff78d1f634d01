// The error of a step that has failed for good.
import { shareAcrossBundles } from '@distrokv/base';
import type { StepRecord } from '@distrokv/queue-store';
import { PermanentError } from '../common/permanent-error.ts';

/**
 * A step has used up its attempts, or has thrown a {@link PermanentError}. It is the only error with which a method of a
 * {@link StepJob} rejects. If the handler later throws anything after its last stored step, the job is dead.
 *
 * It must be the same in every run, so it has the `name`, the `code` and the message of the step's own error, but not that error
 * itself. That becomes its `cause` when the run in which the step has failed ends with an error. Recognize it with `instanceof`.
 *
 * @example
 * ```ts
 * import { StepError, text } from 'distrokv';
 *
 * kv.queue('queues/invoices', text, { steps: true }).work(async (invoice, job) => {
 *   try {
 *     await job.step('email', () => console.log('emailing', invoice));
 *   } catch (error) {
 *     if (!(error instanceof StepError) || error.code !== 'EENVELOPE') throw error;
 *     await job.step('post', () => console.log('posting', invoice));
 *   }
 * });
 * ```
 */
export class StepError extends PermanentError {
  /** The name of the step. */
  readonly step: string;
  /** The `code` of the step's own error, if that is a string or a number. */
  readonly code: string | number | undefined;

  static {
    shareAcrossBundles(this, 'StepError');
  }

  constructor(
    step: string,
    message: string,
    { name = 'StepError', code }: { readonly name?: string; readonly code?: string | number } = {},
  ) {
    super(message);
    this.name = name;
    this.code = code;
    this.step = step;
  }
}

/** The limit keeps a failure from filling the job's trail. */
const MAX_IDENTITY_CHARS = 256;

/** Returns what a `StepError` keeps of any thrown value. */
export function identityOf(cause: unknown): NonNullable<StepRecord['cause']> {
  try {
    const { name, code } = Object(cause) as { readonly name?: unknown; readonly code?: unknown };
    return {
      ...(typeof name === 'string' && { name: name.slice(0, MAX_IDENTITY_CHARS) }),
      ...(typeof code === 'string' && { code: code.slice(0, MAX_IDENTITY_CHARS) }),
      ...(typeof code === 'number' && Number.isFinite(code) && { code }),
    };
  } catch {
    // A getter has thrown.
    return {};
  }
}
