// Writes the job of `Queue.send`, and applies its `onDuplicate` option.
import { equalBytes } from '@distrokv/base';
import type { JobKey, QueueKeys, etcdserverpb } from '@distrokv/proto';
import type { Call } from '../call.ts';
import { put, remove } from '../coordination/txn-builders.ts';
import { KvError } from '../errors.ts';
import type { Batch, BatchedCall } from '../order/pipeline.ts';
import type { Session } from '../session.ts';
import { findJob } from './find-job.ts';
import { isModifiedAt } from './requests.ts';
import type { NewJob } from './send.ts';
import type { QueueSendOptions } from './types.ts';

export async function enqueue(session: Session, keys: QueueKeys, job: NewJob, options: QueueSendOptions): Promise<void> {
  const { id, key, value, unlessDuplicate } = job;
  const { onDuplicate = 'ignore' } = options;
  if (!['ignore', 'throw', 'replace'].includes(onDuplicate))
    throw new TypeError(`send: onDuplicate must be 'ignore', 'throw' or 'replace', got ${JSON.stringify(onDuplicate)}`);
  if (unlessDuplicate === undefined) {
    if (onDuplicate !== 'ignore') throw new TypeError('send: onDuplicate needs the id option, which identifies the duplicate');
    return void (await session.write(options, (call) => session.client.put(key, value, call)));
  }
  const { operation, indexKey } = unlessDuplicate;
  if (onDuplicate === 'replace') {
    const run: Batch<NewJob, void>['run'] = async (calls, shared) => {
      // Each job would replace the one before it, so only the last is written.
      await replace(session, keys, (calls.at(-1) as BatchedCall<NewJob, void>).input, shared);
      for (const call of calls) call.resolve();
    };
    return session.order.add(indexKey, job, options, { kind: 'replace', run });
  }
  const send = (turn: Call): Promise<etcdserverpb.TxnResponse> =>
    session.write(turn, (call) => session.client.txn({ success: [operation] }, call));
  const { responses } = await session.order.write(indexKey, options, send, 'send');
  const response = responses[0]?.response;
  if (onDuplicate === 'throw' && response?.case === 'responseTxn' && !response.value.succeeded)
    throw new KvError('conflict', `queue ${keys.name} already has a job with the ID ${id}; nothing was sent`);
}

async function replace(session: Session, keys: QueueKeys, { id, key, value }: NewJob, options: Call): Promise<void> {
  for (;;) {
    const stored = await findJob(session, keys, id, options);
    const { todo, busy } = stored;
    if (busy !== undefined)
      throw new KvError(
        'conflict',
        `job ${id} of queue ${keys.name} is running and was not replaced; wait for it or cancel it, and send again`,
      );
    const compare = (['busy', 'job', 'dead'] as const).map((folder) => isModifiedAt(keys.of(folder, id), stored[folder]?.modRevision ?? 0));
    const success = (['tries', 'error', 'dead', 'reason', 'result'] as const).map((folder) => remove(keys.of(folder, id)));
    if (todo !== undefined) compare.push(isModifiedAt(todo.key, todo.modRevision));
    if (todo !== undefined && !equalBytes(todo.key, key)) success.push(remove(todo.key));
    success.push(put(key, value), put(keys.of('job', id), keys.formatPosition(keys.readTodo(key) as JobKey)));
    if ((await session.write(options, (call) => session.client.txn({ compare, success }, call))).succeeded) return;
  }
}
