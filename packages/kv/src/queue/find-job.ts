// Finds everything that the store holds about one job, given its ID.
import { DEFAULT_LANE, type JobKey, type KeyRange, type QueueKeys, type mvccpb } from '@distrokv/proto';
import type { Call } from '../call.ts';
import { firstKeyValue, get } from '../coordination/txn-builders.ts';
import { KvError, orRolledBack } from '../errors.ts';
import { successor } from '../key-range.ts';
import type { Session } from '../session.ts';
import type { ReadRange } from './requests.ts';
import { firstKeyOf } from './send.ts';

const PAGE_KEYS = 2000;
/**
 * An ID of release 0.1.0, which does not reveal the job's key. Its leading counter tells it from other hexadecimal
 * IDs of this length, such as MongoDB's.
 */
const RELEASED_ID = /^0[0-9a-f]{23}$/;
const FOLDERS = ['job', 'busy', 'tries', 'error', 'dead', 'reason', 'result'] as const;

type Pair = mvccpb.KeyValue | undefined;

/** The keys of a job at one revision. */
export interface StoredJob extends Readonly<Record<(typeof FOLDERS)[number], Pair>> {
  readonly id: string;
  readonly revision: number;
  /** Defined if the job is unfinished. */
  readonly todo: (JobKey & mvccpb.KeyValue) | undefined;
}

/** Returns a reader for one of a caller's many requests, at `revision` or by default at the current revision. */
export function readerAt(session: Session, options: Call, revision = 0): ReadRange {
  return ({ key, rangeEnd }, more) =>
    session.readInBulk(options, (call) => session.client.get(key, { rangeEnd, revision, ...more, ...call }));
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

/** Yields the keys of a range in pages, without their values. */
export async function* keyPages(read: ReadRange, range: KeyRange): AsyncGenerator<Uint8Array[], void, undefined> {
  for (let { key } = range; ;) {
    const { kvs, more } = await read({ ...range, key }, { keysOnly: true, limit: PAGE_KEYS });
    yield kvs.map((pair) => pair.key);
    const last = kvs.at(-1);
    if (!more || last === undefined) return;
    key = successor(last.key);
  }
}

/** A listing passes `listed`, and then waits out a rate limit. Its `seenAt` saves a scan for a job of release 0.1.0. */
export function findJob(
  session: Session,
  keys: QueueKeys,
  id: string,
  options: Call,
  listed?: { readonly seenAt: JobKey | undefined },
): Promise<StoredJob> {
  if (typeof (id as unknown) !== 'string') throw new TypeError(`id: expected a string, got ${typeof id}`);
  const request: Session['read'] = (call, send) => (listed ? session.readInBulk(call, send) : session.read(call, send));
  return untilNotCompacted(async () => {
    const success = FOLDERS.map((folder) => get(keys.of(folder, id)));
    const { header, responses } = await request(options, (call) => session.client.txn({ success }, { ...call, isReadOnly: true }));
    const [job, busy, tries, error, dead, reason, result] = responses.map(firstKeyValue);
    const revision = header?.revision ?? 0;
    const readTodo = async (at: JobKey | undefined): Promise<StoredJob['todo']> => {
      const pair = at && (await request(options, (call) => session.client.get(at.key, { revision, ...call }))).kvs[0];
      return pair && { ...at, ...pair };
    };
    let todo = await readTodo(job === undefined ? (listed?.seenAt ?? firstKeyOf(keys, id)) : keys.readPosition(id, job.value));
    // Release 0.1.0 sends and requeues jobs without recording their keys.
    if (todo === undefined && dead === undefined && (tries !== undefined || RELEASED_ID.test(id)))
      todo = await readTodo(await scanFor(keys, id, readerAt(session, options, revision)));
    return { id, revision, todo, job, busy, tries, error, dead, reason, result };
  });
}

async function scanFor(keys: QueueKeys, id: string, read: ReadRange): Promise<JobKey | undefined> {
  for await (const page of keyPages(read, keys.laneRange(DEFAULT_LANE))) {
    const found = page.map((key) => keys.readTodo(key)).find((job) => job?.id === id);
    if (found !== undefined) return found;
  }
  return undefined;
}
