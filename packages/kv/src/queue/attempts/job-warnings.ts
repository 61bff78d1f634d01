// The form of a worker's warnings about one job.
import type { QueueKeys } from '@distrokv/queue-store';
import type { Session } from '../../session/session.ts';
import { type KvWarning, type KvWarningCode, warn } from '../../errors/warnings.ts';
import type { ClaimedJob } from './job-claims.ts';

/** `text` continues a sentence whose subject is the job. */
export function warnOfJob(
  { session, keys }: { readonly session: Session; readonly keys: QueueKeys },
  { todo: { id } }: ClaimedJob,
  code: KvWarningCode,
  text: string,
  error: unknown,
  fields: KvWarning['fields'] = {},
): void {
  warn(session.env, { code, message: `queue ${keys.name}: job ${id} ${text}`, fields: { queue: keys.name, job: id, ...fields }, error });
}
