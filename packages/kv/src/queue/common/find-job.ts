// Finds everything that the store holds about one job, given its ID.
import { isRefusal } from '@distrokv/client';
import { type mvccpb, etcdserverpb as pb } from '@distrokv/proto';
import {
  type JobKey,
  type JobPairs,
  type QueueKeys,
  type QueueSource,
  type Trail,
  type TrailOwner,
  readJob,
  readTrail,
} from '@distrokv/queue-store';
import type { Call } from '../../api/call.ts';
import { firstKeyValue } from '../../requests/txn-builders.ts';
import { KvError, orRolledBack } from '../../errors/errors.ts';
import type { Session } from '../../session/session.ts';
import type { ReadRange } from './requests.ts';

export type StoredJob = JobPairs<mvccpb.KeyValue>;

/** Returns a reader for one of a caller's many requests. */
export function readerOf(session: Session, options: Call): ReadRange {
  return ({ key, rangeEnd }, more) => session.readInBulk(options, (call) => session.client.get(key, { rangeEnd, ...more, ...call }));
}

/** Runs `read`, which makes several requests at one revision, again if that revision is compacted meanwhile. */
export async function untilNotCompacted<A>(read: () => Promise<A>): Promise<A> {
  for (;;) {
    try {
      return await read();
    } catch (error) {
      const failure = orRolledBack(error);
      if (!(failure instanceof KvError && failure.code === 'compacted')) throw error;
    }
  }
}

/** With `isBulk`, the reads of single jobs wait out a rate limit, as those of ranges always do. */
export function sourceOf(session: Session, options: Call, isBulk: boolean): QueueSource<mvccpb.KeyValue> {
  const { client } = session;
  const request: Session['read'] = (call, send) => (isBulk ? session.readInBulk(call, send) : session.read(call, send));
  const read = readerOf(session, options);
  return {
    read: (range, more) => read(range, { ...more, skipCount: more?.limit !== undefined }),
    get: async (key, revision) => (await request(options, (call) => client.get(key, { revision, ...call }))).kvs[0],
    async getAll(keys, revision, { keysOnly } = { keysOnly: false }) {
      const success = keys.map((key): pb.RequestOp => ({
        request: { case: 'requestRange', value: pb.RangeRequest.create({ key, revision, keysOnly }) },
      }));
      const { header, responses } = await request(options, (call) => client.txn({ success }, { ...call, isReadOnly: true }));
      return { revision: header?.revision ?? 0, pairs: responses.map(firstKeyValue) };
    },
    isOverLimit: (error) => error instanceof KvError && (error.code === 'too-large' || isRefusal(error.cause, 'response-too-large')),
  };
}

/** A listing passes `listed`, with the key at which it has seen the job. */
export function findJob(
  session: Session,
  keys: QueueKeys,
  id: string,
  options: Call,
  listed?: { readonly seenAt: JobKey | undefined },
): Promise<StoredJob> {
  checkId(id);
  return untilNotCompacted(() => readJob(keys, sourceOf(session, options, listed !== undefined), id, listed));
}

/** Like `findJob`, at one revision. It rejects if that is compacted. The revision 0 is the current one. */
export function findJobAt(session: Session, keys: QueueKeys, id: string, at: number, options: Call): Promise<StoredJob> {
  checkId(id);
  return readJob(keys, sourceOf(session, options, false), id, { at });
}

/** Also returns the revision at which it has read, which is the current one if `at` is 0. */
export async function findTrail(
  session: Session,
  keys: QueueKeys,
  job: TrailOwner,
  at: number,
  options: Call,
): Promise<Trail & { revision: number }> {
  const { kvs, header } = await readerOf(session, options)(keys.trail(job), { revision: at });
  return { ...readTrail(keys, job, kvs), revision: at || (header?.revision ?? 0) };
}

function checkId(id: unknown): void {
  if (typeof id !== 'string') throw new TypeError(`id: expected a string, got ${typeof id}`);
}
