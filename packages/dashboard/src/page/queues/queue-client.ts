// Runs the SDK's queue protocol (`queue-store/src/queue-*.ts`) over the JSON gateway.
import {
  type JobCounts,
  type JobPairs,
  type JobReport,
  type KeyRange,
  type ListedJob,
  QueueKeys,
  type QueuePair,
  type QueueReader,
  type QueueSearchSource,
  type QueueSource,
  type QueueState,
  type QueueWriter,
  REQUEUED_TURN,
  type TrailReport,
  findJobIds,
  hastenJob,
  isQueue,
  readDeadJob,
  readJob,
  readJobCounts,
  readJobPage,
  readTrail,
  removeJob,
  reportOf,
  reportTrail,
  requeueDeadJob,
  requeueDeadJobs,
} from '@distrokv/queue-store';
import { CallError } from '../call-error.ts';
import type { Connection } from '../connection.ts';
import { toBytes } from '../keys/bytes.ts';
import type { KeyValue } from '../keys/store-client.ts';

/** How many keys of each lane are read to count the blocked groups, and how many groups one page shows. */
export const BLOCKED_GROUPS = { counted: 200, shown: 10 } as const;

/** The groups whose first job is waiting out a backoff, a postponement or a step. */
export interface BlockedGroups {
  readonly count: number;
  /** Whether there may be more than `count`. */
  readonly isPartial: boolean;
  /** The position of `jobs` among all, in the order in which they continue. */
  readonly start: number;
  /** The first job of each group on one page. */
  readonly jobs: readonly JobReport[];
}

interface RangeResponse {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly (KeyValue & { readonly create_revision: string })[];
  readonly more?: boolean;
  readonly count?: string;
}

/** The reads and changes of one queue. The logic is in `queue-store`, to which this class supplies `#source` and `#writer`. */
export class QueueClient {
  readonly #keys: QueueKeys;
  readonly #connection: Connection;
  readonly #writer: QueueWriter = {
    swap: async ({ expected, changes, claim }) => {
      const compare = [
        { key: expected.key, target: 'MOD', result: 'EQUAL', modRevision: expected.modRevision },
        ...(claim ? [{ key: claim.key, target: 'CREATE', result: 'EQUAL', createRevision: claim.createRevision }] : []),
      ];
      const success = changes.map(({ key, rangeEnd, value, lease = 0n }) =>
        value ? { requestPut: { key, value, lease: `${lease}` } } : { requestDeleteRange: { key, rangeEnd } },
      );
      return (await this.#connection.change<{ succeeded?: boolean }>('kv/txn', { compare, success })).succeeded === true;
    },
  };

  /** Reads for `queue-store`. It leaves out the values of jobs and their results, which can be large. */
  readonly #source: QueueSource<QueuePair> = {
    read: (range, { sort, ...options } = {}) =>
      this.#read(range, { ...options, jobGroup: undefined, ...(sort && { sortOrder: 'DESCEND' }) }),
    get: async (key, revision) => (await this.#read({ key }, { revision, keysOnly: true })).kvs[0],
    getAll: (keys, revision) => {
      const mayBeLarge = (key: Uint8Array): boolean =>
        (this.#keys.readTodo(key) ?? this.#keys.idIn('dead', key) ?? this.#keys.idIn('result', key)) !== undefined;
      return readKeys(this.#connection, keys, revision, mayBeLarge);
    },
    isOverLimit: (error) => error instanceof CallError && error.kind === 'refused',
  };

  constructor(connection: Connection, name: string) {
    this.#keys = new QueueKeys(name, true);
    this.#connection = connection;
  }

  /** Whether the store has a queue of this name. A queue whose only key is `paused` does not count. */
  exists(): Promise<boolean> {
    return isQueue(this.#source, this.#keys.name);
  }

  /** Yields the job with the ID `text`, up to `limit` jobs for each state of that group, and the jobs whose values contain it. */
  async *search(text: string, limit: number): ReturnType<typeof findJobIds> {
    const pageOf = (jobs: readonly JobReport[]) => ({ ids: jobs.map(({ id }) => id), jobCount: 0 });
    const inGroup = async (state: QueueState): Promise<JobReport[]> =>
      (await readJobPage(this.#keys, this.#source, { state, group: text, limit }, Date.now)).jobs;
    yield pageOf(await this.reports([text]));
    // The job that holds up the group comes before those that wait for it.
    for (const state of ['delayed', 'running', 'waiting'] as const) yield pageOf(await inGroup(state));
    yield* findJobIds(this.#keys, this.#source.read, text);
    // This reads the stack trace of every dead job, so it comes last.
    yield pageOf(await inGroup('dead'));
  }

  /** Leaves out the jobs that have ended. */
  async reports(ids: readonly string[]): Promise<JobReport[]> {
    return (await Promise.all(ids.map((id) => this.#find(id)))).flatMap((pairs) => reportOf(pairs, Date.now()) ?? []);
  }

  counts(): Promise<JobCounts> {
    return readJobCounts(this.#keys, this.#source.read, Date.now);
  }

  /** `from` is the place of the first job. */
  async jobs(state: QueueState, limit: number, from: Uint8Array | undefined): Promise<ListedJob[]> {
    return (await readJobPage(this.#keys, this.#source, { state, limit, from }, Date.now)).jobs;
  }

  /** The server sorts all dead jobs for this. */
  async latestDeadJobs(limit: number): Promise<JobReport[]> {
    const deaths: { readonly id: string; readonly revision: number }[] = [];
    for (const folder of this.#keys.deadFolders) {
      const { kvs } = await this.#read(this.#keys.range(folder), { keysOnly: true, limit, sortTarget: 'MOD', sortOrder: 'DESCEND' });
      for (const { key, modRevision } of kvs) deaths.push({ id: this.#keys.idIn(folder, key) ?? '', revision: modRevision });
    }
    const latest = deaths.sort((a, b) => b.revision - a.revision).slice(0, limit);
    const reports = await Promise.all(latest.map(({ id }) => this.#report(id, 'dead')));
    return reports.filter((job) => job !== undefined);
  }

  /** Returns the page that begins at `wantedStart`, or else the last one. Returns undefined if no group is blocked. */
  async blockedGroups(wantedStart: number): Promise<BlockedGroups | undefined> {
    // A lane is a range of job keys in the order of their due times. This reads the jobs of groups that are due in the future.
    const options = { keysOnly: true, limit: BLOCKED_GROUPS.counted };
    const pages = await Promise.all(this.#keys.groupLanes.map((lane) => this.#read(this.#keys.laneRange(lane, Date.now() + 1), options)));
    const later = pages.flatMap(({ kvs }) => kvs).flatMap(({ key }) => this.#keys.readTodo(key) ?? []);
    // `REQUEUED_TURN` marks a job that was put back after an attempt, and holds up its group. Any other job is in these ranges only
    // because the clock of its sender is ahead.
    const firsts = later.filter(({ group }) => group?.turn === REQUEUED_TURN).sort((a, b) => a.dueMs - b.dueMs);
    const { shown } = BLOCKED_GROUPS;
    const start = Math.min(wantedStart, Math.max(0, Math.ceil(firsts.length / shown) - 1) * shown);
    const reports = await Promise.all(firsts.slice(start, start + shown).map(({ id }) => this.#report(id, 'delayed')));
    const jobs = reports.filter((job) => job !== undefined);
    return jobs.length === 0 ? undefined : { count: firsts.length, isPartial: pages.some(({ more }) => more), start, jobs };
  }

  async get(key: Uint8Array): Promise<QueuePair | undefined> {
    return (await this.#read({ key })).kvs[0];
  }

  /** Returns false if the job is no longer dead. */
  async retry(id: string): Promise<boolean> {
    const dead = await readDeadJob(this.#keys, this.#source.read, id);
    return dead !== undefined && requeueDeadJob(this.#keys, this.#writer, dead, Date.now());
  }

  /** Returns false if the job has moved since it was read, because it may then wait for something else than the user was told. */
  runNow({ id, pair }: JobReport): Promise<boolean> {
    const withValue = {
      ...this.#source,
      get: async (key: Uint8Array, revision: number) => (await this.#read({ key }, { revision })).kvs[0],
    };
    const find = async (): Promise<JobPairs<QueuePair>> => {
      const pairs = await readJob(this.#keys, withValue, id);
      return pairs.todo?.modRevision === pair.modRevision ? pairs : { ...pairs, todo: undefined };
    };
    return hastenJob(this.#keys, this.#source.read, this.#writer, find, Date.now);
  }

  async steps(job: JobReport): Promise<TrailReport> {
    const { kvs } = await this.#read(this.#keys.trail(job));
    return reportTrail(readTrail(this.#keys, job, kvs), job);
  }

  retryAll(onProgress: (retried: number) => boolean): Promise<number> {
    return requeueDeadJobs(this.#keys, this.#source.read, (job) => requeueDeadJob(this.#keys, this.#writer, job, Date.now()), onProgress);
  }

  /** Returns false if the job has ended meanwhile. */
  cancel(id: string): Promise<boolean> {
    return removeJob(this.#keys, this.#writer, () => this.#find(id));
  }

  /** Whether the key `paused` has the empty value that a queue gives it. */
  async hasPauseKey(): Promise<boolean> {
    return (await this.#read({ key: this.#keys.paused })).kvs[0]?.value.length === 0;
  }

  async setPaused(isPaused: boolean): Promise<void> {
    await this.#connection.change(isPaused ? 'kv/put' : 'kv/deleterange', { key: this.#keys.paused });
  }

  #find(id: string): Promise<JobPairs<QueuePair>> {
    return readJob(this.#keys, this.#source, id);
  }

  /** Returns undefined if the job has left `state`. */
  async #report(id: string, state: QueueState): Promise<JobReport | undefined> {
    const job = reportOf(await this.#find(id), Date.now());
    return job?.state === state ? job : undefined;
  }

  #read(range: Partial<KeyRange>, options?: object): ReturnType<QueueReader> {
    return readRange(this.#connection, range, options);
  }
}

export function searchSource(connection: Connection): QueueSearchSource {
  return {
    read: (range, options) => readRange(connection, range, options),
    getAll: (keys, revision) => readKeys(connection, keys, revision, () => false),
  };
}

async function readKeys(
  connection: Connection,
  keys: readonly Uint8Array[],
  revision: number,
  omitsValue: (key: Uint8Array) => boolean,
): ReturnType<QueueSearchSource['getAll']> {
  // A read-only dashboard may send no transaction, even one that only reads.
  if (connection.isReadOnly) {
    const current = (await readRange(connection, { key: keys[0] as Uint8Array }, { keysOnly: true })).header?.revision ?? 0;
    const pages = await Promise.all(
      keys.map((key) => readRange(connection, { key }, { revision: revision || current, keysOnly: omitsValue(key) })),
    );
    return { revision: current, pairs: pages.map(({ kvs }) => kvs[0]) };
  }
  const success = keys.map((key) => ({ requestRange: { key, revision, keysOnly: omitsValue(key) } }));
  type Response = Pick<RangeResponse, 'header'> & { readonly responses: readonly { readonly response_range: RangeResponse }[] };
  const { header, responses } = await connection.call<Response>('kv/txn', { success });
  return { revision: Number(header.revision), pairs: responses.map((response) => pairsOf(response.response_range)[0]) };
}

async function readRange(connection: Connection, range: Partial<KeyRange>, options?: object): ReturnType<QueueReader> {
  const response = await connection.call<RangeResponse>('kv/range', { ...range, ...options });
  const { header, more = false, count = 0 } = response;
  return { header: { revision: Number(header.revision) }, kvs: pairsOf(response), more, count: Number(count) };
}

function pairsOf({ kvs = [] }: RangeResponse): QueuePair[] {
  return kvs.map((kv) => ({
    key: toBytes(kv.key),
    value: toBytes(kv.value),
    createRevision: Number(kv.create_revision),
    modRevision: Number(kv.mod_revision),
    version: Number(kv.version),
    lease: BigInt(kv.lease ?? 0),
  }));
}
