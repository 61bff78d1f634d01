// `Queue.dead`: the space of a queue's dead jobs. It is an ordinary space, with some methods replaced, because a dead job has other
// keys beside its value.
//
// Without steps, the space is `NAME/dead/`. `delete` and `clear` also delete the jobs' keys under `reason/`, in order with the other
// calls on those jobs.
//
// With steps, it is `NAME/dead-steps/`. Such a job also has an entry under `job/` and a trail of stored steps. Those lie in ranges that
// hold unfinished jobs too, so each job is deleted in a transaction of its own.
import { quote } from '@distrokv/base';
import { QueueKeys, countDeadWithSteps, nestedIds, rangePages, readFailure, readerAtOneRevision, removalOf } from '@distrokv/queue-store';
import type { Call, Guard } from '../../api/call.ts';
import { bytes } from '../../codecs/bytes.ts';
import type { Codec } from '../../codecs/codec.ts';
import { removeRange } from '../../requests/txn-builders.ts';
import { KvError, throwAfterEffect } from '../../errors/errors.ts';
import { type Range, singleKeyRange } from '../../common/key-range.ts';
import type { Session } from '../../session/session.ts';
import type { Bounds, PagedListing, Space } from '../../api/space.ts';
import { type Condition, checkClaim, claimConditions, commit, nothingNewer, unchanged } from '../../spaces/commit.ts';
import { type Namespace, namespaceOf } from '../../spaces/namespace.ts';
import { type Companions, checkClear, clear, conditionsOfDelete, remove } from '../../spaces/writes.ts';
import { listing } from '../../spaces/listing.ts';
import { asOneOperation } from './enqueue.ts';
import { type StoredJob, findJob, sourceOf, untilNotCompacted } from '../common/find-job.ts';
import { type Plan, planOf } from '../common/requests.ts';

/** How many dead jobs are read, and then deleted, at once. */
export const DELETION_BATCH_JOBS = 20;

/** `root` is the root space of the session's store. */
export function deadLetters<T>(session: Session, root: Space<string>, keys: QueueKeys, values: Codec<T>): Space<T> {
  if (keys.hasSteps) return deadLettersWithSteps(session, root, keys, values);
  const dead = root.space(`${keys.name}/dead/`, values);
  const folder = (name: string): Namespace<unknown, string> => namespaceOf<unknown, string>(root.space(`${keys.name}/${name}/`, bytes));
  const jobs = namespaceOf(dead);
  const companions: Companions<string> = {
    deleted: folder('reason'),
    ordered: folder('job'),
    checkClear: (range, reasons, call) => untilNotCompacted(() => withoutNestedQueue(session, keys, range, reasons, call)),
  };
  dead.delete = (id, options = {}) => session.accept(() => remove(jobs, id, options, companions));
  dead.clear = (bounds, options = {}) => session.accept(() => clear(jobs, bounds, options, companions));
  return withoutHiddenJobs(session, keys, dead);
}

/**
 * A space has one prefix, so `NAME/dead/` lacks the dead jobs with steps. This makes its `get`, `count`, `list` and `keys` reject if
 * their answer would leave such a job out.
 */
function withoutHiddenJobs<T>(session: Session, keys: QueueKeys, dead: Space<T>): Space<T> {
  const check = async ({ signal }: Call = {}, id?: string): Promise<void> => {
    const range = id === undefined ? undefined : singleKeyRange(keys.of('dead-steps', id));
    if ((await countDeadWithSteps(keys, sourceOf(session, { signal }, false).read, range, 1)) === 0) return;
    const remedy = "pass steps: true to kv.queue, or call list('dead')";
    throw new KvError('conflict', `queue ${keys.name} has dead jobs with steps, which this space dead does not hold; ${remedy}`);
  };
  const checked = async <A>(read: Promise<A>, options?: Call, id?: string): Promise<A> => {
    const answer = await read;
    if (id === undefined || answer === undefined) await check(options, id);
    return answer;
  };
  const checkedListing = <A>(all: PagedListing<A>, options?: Call): PagedListing<A> => ({
    ...listing(session, async function* () {
      yield* all;
      await check(options);
    }),
    page: (cursor) => session.accept(() => checked(all.page(cursor), options)),
  });
  const plain = { ...dead };
  dead.get = (id, options) => session.accept(() => checked(plain.get(id, options), options, id));
  dead.count = (options) => session.accept(() => checked(plain.count(options), options));
  dead.list = ((options) => checkedListing(plain.list(options), options)) as Space<T>['list'];
  dead.keys = ((options) => checkedListing(plain.keys(options), options)) as Space<T>['keys'];
  return dead;
}

function deadLettersWithSteps<T>(session: Session, root: Space<string>, keys: QueueKeys, values: Codec<T>): Space<T> {
  const dead = root.space(`${keys.name}/dead-steps/`, values);
  const jobs = namespaceOf(dead);
  jobs.deletionRefusal = 'that would leave the steps of the dead job behind; call tx.cancel(queue, id)';
  dead.delete = (id, options = {}) =>
    session.accept(async () => removeWithSteps(session, keys, id, conditionsOfDelete(jobs.encodeKey(id), options), options));
  dead.clear = (bounds, options = {}) => session.accept(() => clearWithSteps(jobs, keys, bounds, options));
  return dead;
}

/** Deletes a key of `dead-steps/`, and the rest of its job. Rejects if one of the `conditions` does not hold. */
function removeWithSteps(
  session: Session,
  keys: QueueKeys,
  id: string,
  conditions: readonly Condition[],
  options: Guard,
): Promise<boolean> {
  return session.order.write(keys.of('job', id), options, async (call) => {
    for (;;) {
      const plan = planRemoval(keys, await findJob(session, keys, id, call));
      const writes = [{ deleteRange: singleKeyRange(keys.of('dead-steps', id)) }, asOneOperation(plan)];
      const outcome = await commit(session, [...conditions, ...plan.conditions], writes, call);
      if (outcome.error === undefined) {
        const response = outcome.response.responses[0]?.response;
        return response?.case === 'responseDeleteRange' && response.value.deleted > 0;
      }
      if (conditions.some((condition) => condition === outcome.condition)) throw outcome.error;
    }
  });
}

/**
 * Plans the removal of a dead job with steps. If there is no such job, any key in `dead-steps/` is a leftover. The trail is then
 * deleted too, unless it belongs to a later job with the same ID.
 */
function planRemoval(keys: QueueKeys, stored: StoredJob): Plan {
  const removal = stored.withSteps && stored.dead && removalOf(keys, stored);
  if (removal !== undefined) return planOf(removal);
  const { id, job, revision, withSteps } = stored;
  return {
    conditions: [nothingNewer(singleKeyRange(keys.of('dead-steps', id)), revision), unchanged(keys.of('job', id), job?.modRevision ?? 0)],
    changes: withSteps ? [] : [removeRange(keys.trail({ id }))],
  };
}

async function clearWithSteps<T>(jobs: Namespace<T, string>, keys: QueueKeys, bounds: Bounds<string>, options: Guard): Promise<number> {
  checkClear(bounds, options);
  const { session } = jobs;
  const range = jobs.range(bounds);
  await checkClaim(session, options);
  if (range === undefined) return 0;
  let deleted = 0;
  const removeOne = async ({ key }: { readonly key: Uint8Array }): Promise<void> => {
    if (await removeWithSteps(session, keys, keys.idIn('dead-steps', key) ?? '', claimConditions(options.holding), options)) deleted++;
  };
  try {
    for await (const page of rangePages(sourceOf(session, options, true).read, range, { mostKeys: DELETION_BATCH_JOBS })) {
      const failure = (await Promise.allSettled(page.map(removeOne))).find((outcome) => outcome.status === 'rejected');
      if (failure !== undefined) throw failure.reason as Error;
    }
  } catch (error) {
    if (deleted === 0) throw error;
    throwAfterEffect(error);
  }
  return deleted;
}

/**
 * A queue that is named `NAME/dead` or `NAME/reason` has its keys in the ranges that `clear` deletes. This rejects if it finds such a
 * key, and returns conditions that fail if one of those queues gets a job afterward.
 */
async function withoutNestedQueue(session: Session, keys: QueueKeys, jobs: Range, reasons: Range, call: Call): Promise<Condition[]> {
  const { read, revision } = await readerAtOneRevision(keys, sourceOf(session, call, true).read);
  const refusal = (key: Uint8Array): KvError =>
    new KvError(
      'conflict',
      `dead.clear would delete ${quote(key)}, which belongs to a queue that is nested in ${keys.name}; ` +
        `give that queue a name such as ${keys.name}-dead, or cancel each job of list('dead') instead`,
      { key },
    );
  for await (const id of nestedIds(keys, read, 'dead', jobs)) throw refusal(keys.of('dead', id));
  for await (const id of nestedIds(keys, read, 'reason', reasons)) {
    // A reason outlives a dead job whose key was deleted by hand.
    const key = keys.of('reason', id);
    if (readFailure((await read(singleKeyRange(key))).kvs[0]) === undefined) throw refusal(key);
  }
  return ['dead', 'reason'].map((folder) => nothingNewer(new QueueKeys(`${keys.name}/${folder}`).range('todo'), revision));
}
