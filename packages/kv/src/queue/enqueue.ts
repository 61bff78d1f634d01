// Writes the job of `Queue.send`, and applies its `onDuplicate` option.
import { equalBytes } from '@distrokv/base';
import type { JobKey, QueueKeys, etcdserverpb } from '@distrokv/proto';
import type { Call } from '../call.ts';
import { isCreatedAt, put, remove } from '../coordination/txn-builders.ts';
import { KvError } from '../errors.ts';
import type { Batch, BatchedCall } from '../order/pipeline.ts';
import type { Session } from '../session.ts';
import { findJob } from './find-job.ts';
import { isModifiedAt } from './requests.ts';
import type { NewJob } from './send.ts';
import type { QueueSendOptions } from './types.ts';

export async function enqueue(session: Session, keys: QueueKeys, job: NewJob, options: QueueSendOptions): Promise<void> {
  const { id, key, value, unlessDuplicate } = job;
  const { onDuplicate = 'ignore', followUp = false } = options;
  if (!['ignore', 'throw', 'replace'].includes(onDuplicate))
    throw new TypeError(`send: onDuplicate must be 'ignore', 'throw' or 'replace', got ${JSON.stringify(onDuplicate)}`);
  if (followUp !== false && (followUp !== true || onDuplicate !== 'replace'))
    throw new TypeError("send: followUp must be true or false, and true needs onDuplicate: 'replace'");
  if (unlessDuplicate === undefined) {
    if (onDuplicate !== 'ignore') throw new TypeError('send: onDuplicate needs the id option, which identifies the duplicate');
    return void (await session.write(options, (call) => session.client.put(key, value, call)));
  }
  const { operation, indexKey } = unlessDuplicate;
  if (onDuplicate === 'replace') {
    const run: Batch<NewJob, void>['run'] = async (calls, shared) => {
      // Each job would replace the one before it, so only the last is written.
      await replace(session, keys, (calls.at(-1) as BatchedCall<NewJob, void>).input, followUp, shared);
      for (const call of calls) call.resolve();
    };
    return session.order.add(indexKey, job, options, { kind: `replace ${followUp}`, run });
  }
  const send = (turn: Call): Promise<etcdserverpb.TxnResponse> =>
    session.write(turn, (call) => session.client.txn({ success: [operation] }, call));
  const { responses } = await session.order.write(indexKey, options, send, 'send');
  const response = responses[0]?.response;
  if (onDuplicate === 'throw' && response?.case === 'responseTxn' && !response.value.succeeded)
    throw new KvError('conflict', `queue ${keys.name} already has a job with the ID ${id}; nothing was sent`);
}

/** A running job keeps its claim, so the job that replaces it starts only when that run has ended. */
async function replace(session: Session, keys: QueueKeys, { id, key, value }: NewJob, followUp: boolean, options: Call): Promise<void> {
  for (;;) {
    const stored = await findJob(session, keys, id, options);
    const { todo, busy } = stored;
    if (busy !== undefined && !followUp)
      throw new KvError(
        'conflict',
        `job ${id} of queue ${keys.name} is running and was not replaced; pass followUp: true to run it once more afterward`,
      );
    const compare = (['job', 'dead'] as const).map((folder) => isModifiedAt(keys.of(folder, id), stored[folder]?.modRevision ?? 0));
    compare.push(isCreatedAt(keys.of('busy', id), busy?.createRevision ?? 0));
    const success = (['tries', 'dead', 'reason', 'result'] as const).map((folder) => remove(keys.of(folder, id)));
    // Under steady follow-ups, the last error is all that shows that every run fails.
    if (!followUp || todo === undefined) success.push(remove(keys.of('error', id)));
    const wanted = keys.readTodo(key) as JobKey;
    // A worker that knows nothing of follow-ups deletes the key that it has claimed.
    const job = busy && todo && equalBytes(todo.key, key) ? keys.todo(id, wanted.lane, wanted.dueMs + 1) : wanted;
    const [position, next] = [keys.formatPosition(job), keys.of('next', id)];
    if (todo !== undefined) compare.push(isModifiedAt(todo.key, todo.modRevision));
    if (todo !== undefined && !equalBytes(todo.key, job.key)) success.push(remove(todo.key));
    success.push(put(job.key, value), put(keys.of('job', id), position), busy ? put(next, position) : remove(next));
    if ((await session.write(options, (call) => session.client.txn({ compare, success }, call))).succeeded) return;
  }
}
