// Writes the job of `Queue.send`, and applies the `onDuplicate` option of that call and of `Transaction.send`.
import { defined, equalBytes, utf8 } from '@distrokv/base';
import { type etcdserverpb } from '@distrokv/proto';
import { type Folder, type JobKey, type QueueKeys, type Tries, encodeRecord, readTries, firstKeyOf } from '@distrokv/queue-store';
import type { Call } from '../../api/call.ts';
import { isPresent, nestedTxn, put, remove } from '../../requests/txn-builders.ts';
import { KvError } from '../../errors/errors.ts';
import type { Batch, BatchedCall } from '../../order/pipeline.ts';
import type { Session } from '../../session/session.ts';
import { createdAt, unchanged } from '../../spaces/commit.ts';
import type { CommitPart } from '../../transactions/participant.ts';
import { type StoredJob, findJob, sourceOf } from '../common/find-job.ts';
import { type Plan, applyPlan } from '../common/requests.ts';
import type { NewJob } from './send.ts';

/** The default `--max-txn-ops` is 128, and a nested transaction may use only what its parent leaves. */
const MAX_SHARED_SENDS = 100;
/** Larger jobs gain nothing from sharing a request, and together they could exceed the server's limit. */
const MAX_SHARED_BYTES = 256 << 10;
/** Each takes two of the operations of a request. */
const MAX_CHECKED_JOBS = 50;

export async function enqueue(session: Session, job: NewJob, options: Call): Promise<void> {
  const { key, value, onDuplicate, followUp, maxDelayMs, unlessDuplicate } = job;
  if (unlessDuplicate === undefined) return void (await session.write(options, (call) => session.client.put(key, value, call)));
  const { indexKey } = unlessDuplicate;
  if (job.group !== undefined) return enqueueInGroup(session, job, options);
  if (onDuplicate === 'replace') {
    const run: Batch<NewJob, void>['run'] = async (calls, shared) => {
      // Each job would replace the one before it, so only the last is written.
      await replace(session, (calls.at(-1) as BatchedCall<NewJob, void>).input, shared);
      for (const call of calls) call.resolve();
    };
    return session.order.add(indexKey, job, options, { kind: `replace ${followUp} ${maxDelayMs}`, run });
  }
  const send = (turn: Call): Promise<etcdserverpb.TxnResponse> =>
    session.write(turn, (call) => session.client.txn({ success: [askingIfDead(job)] }, call));
  const { responses } = await session.order.pipeline(indexKey, options, send);
  throwIfRefused(job, responses[0]);
}

/** Returns the job's operation, whose response also tells whether a duplicate is dead. It only compares, so it counts as no read. */
function askingIfDead(job: NewJob): etcdserverpb.RequestOp {
  const { operation } = indexedPartOf(job);
  if (!job.isNamed || operation.request?.case !== 'requestTxn') return operation;
  const allPresent = (...folders: Folder[]): etcdserverpb.RequestOp =>
    nestedTxn({ compare: folders.map((folder) => isPresent(job.queue.of(folder, job.id))) });
  // A library that knows no steps cancels a job by deleting its index entry and its reason.
  return nestedTxn({ ...operation.request.value, failure: [allPresent('dead'), allPresent('dead-steps', 'job', 'reason')] });
}

/** `result` is the response to `askingIfDead`. */
function refusalOf(job: NewJob, result: etcdserverpb.ResponseOp | undefined): KvError | undefined {
  if (result?.response?.case !== 'responseTxn' || result.response.value.succeeded) return undefined;
  if (result.response.value.responses.some(({ response }) => response?.case === 'responseTxn' && response.value.succeeded))
    return deadError(job);
  return job.onDuplicate === 'throw' ? duplicateError(job) : undefined;
}

function throwIfRefused(job: NewJob, result: etcdserverpb.ResponseOp | undefined): void {
  const refusal = refusalOf(job, result);
  if (refusal !== undefined) throw refusal;
}

/** Keeps the order of the calls both for the job's ID and for its group. The sends that wait for one group share requests. */
async function enqueueInGroup(session: Session, job: NewJob, options: Call): Promise<void> {
  const { indexKey } = indexedPartOf(job);
  // This key only names the group's line, and is never stored.
  const groupKey = utf8(`${job.queue.name}/group/${job.group}`);
  const send = (jobs: readonly NewJob[], turn: Call): Promise<etcdserverpb.TxnResponse> =>
    session.write(turn, (call) => session.client.txn({ success: jobs.map((each) => askingIfDead(each)) }, call));
  const idLine = session.order.tryEnter(indexKey);
  if (idLine === undefined) {
    const { responses } = await session.order.writeAll([indexKey, groupKey], options, () => send([job], options));
    return throwIfRefused(job, responses[0]);
  }
  // Each call holds the line of its ID, so no two in a batch write the same key.
  const run: Batch<NewJob, void>['run'] = async (calls, shared) => {
    let bytes = 0;
    const sent = calls.slice(0, MAX_SHARED_SENDS).filter(({ input }, i) => (bytes += input.value.length) <= MAX_SHARED_BYTES || i === 0);
    const jobs = sent.map(({ input }) => input);
    try {
      const { responses } = await send(jobs, shared);
      for (const [i, call] of sent.entries()) {
        const refusal = refusalOf(call.input, responses[i]);
        if (refusal === undefined) call.resolve();
        else call.reject(refusal);
      }
      return undefined;
    } catch (error) {
      // The line then repeats each call alone. Any other failure is only that of the calls in the request.
      if (sent.length > 1 && error instanceof KvError && error.code === 'too-large') throw error;
      for (const call of sent) call.reject(error);
      return error;
    }
  };
  let failure: unknown;
  try {
    await session.order.add(groupKey, job, options, { kind: 'group', run });
  } catch (error) {
    failure = error;
    throw error;
  } finally {
    session.order.leave(idLine, failure);
  }
}

function indexedPartOf({ unlessDuplicate }: NewJob): NonNullable<NewJob['unlessDuplicate']> {
  return defined(unlessDuplicate, "a job's index entry");
}

async function replace(session: Session, job: NewJob, options: Call): Promise<void> {
  for (;;) {
    if (await applyPlan(session, replacement(session, job, await findJob(session, job.queue, job.id, options)), options)) return;
  }
}

export function asOneOperation({ conditions, changes }: Plan): CommitPart {
  return { conditions, operation: nestedTxn({ success: [...changes] }) };
}

/** Reads the duplicate, unless the job ignores it. Rejects with `conflict` if the duplicate forbids the send. */
export async function planSend(session: Session, job: NewJob, options: Call): Promise<CommitPart> {
  const { queue: keys, id, onDuplicate } = job;
  const { operation } = indexedPartOf(job);
  if (onDuplicate === 'ignore') return { conditions: [], operation };
  const stored = await findJob(session, keys, id, options);
  if (onDuplicate === 'replace') return asOneOperation(replacement(session, job, stored));
  if (stored.todo === undefined && stored.dead !== undefined) throw deadError(job);
  if (stored.todo ?? stored.job ?? stored.result) throw duplicateError(job);
  const absent = [keys.of('job', id), keys.of('dead', id), keys.of('result', id), firstKeyOf(keys, id)?.key];
  return { conditions: absent.flatMap((key) => (key ? [unchanged(key, 0)] : [])), operation };
}

/** The keys that exist if the ID is that of a dead job, and rarely otherwise. */
export function deadKeysOf({ queue, id }: NewJob): Uint8Array[] {
  return queue.deadFolders.map((folder) => queue.of(folder, id));
}

/** Returns the jobs whose ID is that of a dead job. */
export async function findDead(session: Session, jobs: readonly NewJob[], options: Call): Promise<NewJob[]> {
  const found: NewJob[] = [];
  for (let start = 0; start < jobs.length; start += MAX_CHECKED_JOBS) {
    const batch = jobs.slice(start, start + MAX_CHECKED_JOBS);
    const { pairs } = await sourceOf(session, options, false).getAll(batch.flatMap(deadKeysOf), 0);
    for (const job of batch.filter((_, i) => pairs[2 * i] ?? pairs[2 * i + 1])) {
      const { todo, dead } = await findJob(session, job.queue, job.id, options);
      if (todo === undefined && dead !== undefined) found.push(job);
    }
  }
  return found;
}

/** Returns the job that has the effect of two sends with one ID in one transaction. */
export function mergeSends(earlier: NewJob, later: NewJob): NewJob {
  if (later.onDuplicate === 'throw') throw duplicateError(later);
  if (later.onDuplicate === 'ignore') return earlier;
  if (earlier.group !== undefined) throw groupedError(earlier.queue, earlier.id);
  return earlier.onDuplicate === 'throw' ? { ...later, onDuplicate: 'throw' } : later;
}

function duplicateError({ queue, id }: NewJob): KvError {
  return new KvError('conflict', `queue ${queue.name} already has a job with the ID ${id}; nothing was sent`);
}

export function deadError({ queue, id }: NewJob): KvError {
  return new KvError(
    'conflict',
    `job ${id} of queue ${queue.name} is dead, so nothing was sent; call retry to run it again, or cancel to free its ID for a new job`,
  );
}

function groupedError(queue: QueueKeys, id: string): KvError {
  return new KvError(
    'conflict',
    `job ${id} of queue ${queue.name} belongs to a group and was not replaced; cancel it, and then send the new job`,
  );
}

/** A running job keeps its claim, so the job that replaces it starts only when that run has ended. */
function replacement(session: Session, { queue: keys, id, key, value, followUp, maxDelayMs }: NewJob, stored: StoredJob): Plan {
  const { todo, busy } = stored;
  if (todo?.group !== undefined) throw groupedError(keys, id);
  if (stored.withSteps !== undefined)
    throw new KvError('conflict', `job ${id} of queue ${keys.name} has steps and was not replaced; cancel it, and then send the new job`);
  if (busy !== undefined && !followUp)
    throw new KvError(
      'conflict',
      `job ${id} of queue ${keys.name} is running and was not replaced; pass followUp: true to run it once more afterward`,
    );
  const conditions = (['job', 'dead'] as const).map((folder) => unchanged(keys.of(folder, id), stored[folder]?.modRevision ?? 0));
  conditions.push(createdAt(keys.of('busy', id), busy?.createRevision ?? 0));
  const changes = (['dead', 'reason', 'result'] as const).map((folder) => remove(keys.of(folder, id)));
  // Under steady follow-ups, the last error is all that shows that every run fails.
  if (!followUp || todo === undefined) changes.push(remove(keys.of('error', id)));
  let wanted = keys.readTodo(key) as JobKey;
  if (maxDelayMs === undefined) changes.push(remove(keys.of('tries', id)));
  else {
    // The time is kept in `tries`, because the next claim overwrites that, and workers of every release delete it with the job.
    const storedMs = todo && stored.tries && readTries(stored.tries).sinceMs;
    const sinceMs = typeof storedMs === 'number' ? storedMs : Math.floor(session.env.clock.wallMs());
    const unclaimed: Tries = { attempt: 0, crashes: 0, alone: true, sinceMs };
    if (sinceMs !== storedMs) changes.push(put(keys.of('tries', id), encodeRecord(unclaimed)));
    wanted = keys.todo(id, wanted.lane, Math.min(wanted.dueMs, sinceMs + maxDelayMs));
  }
  // A worker that knows nothing of follow-ups deletes the key that it has claimed.
  const job = busy && todo && equalBytes(todo.key, wanted.key) ? keys.todo(id, wanted.lane, wanted.dueMs + 1) : wanted;
  const [position, next] = [keys.formatPosition(job), keys.of('next', id)];
  if (todo !== undefined) conditions.push(unchanged(todo.key, todo.modRevision));
  if (todo !== undefined && !equalBytes(todo.key, job.key)) changes.push(remove(todo.key));
  changes.push(put(job.key, value), put(keys.of('job', id), position), busy ? put(next, position) : remove(next));
  return { conditions, changes };
}
