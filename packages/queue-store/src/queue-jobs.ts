// Reads what the store holds about one job of a queue, derives the job's state from that, and cancels the job or makes it due.
//
// A job has up to one key in each folder of its queue (queue-keys.ts). `todo/` holds an unfinished job, and `dead/` one that has failed
// for good. `busy/` has the *claim* of the worker that runs it, and `tries/` counts its attempts. `error/` describes its last failure,
// and `reason/` the final one. The key in `todo/` contains the due time, so it is found through the job's *index entry* in `job/`, or
// from a generated ID.
import { equalBytes, parseJson, utf8 } from '@distrokv/base';
import { type JobCounts, type QueueChange, type QueueSwap, type QueueWriter, stepPosition } from './queue-control.ts';
import { DEFAULT_LANE, type JobKey, type QueueKeys, REQUEUED_TURN, isStepLane, priorityLane, priorityOf } from './queue-keys.ts';
import { isOfNestedQueue } from './queue-nesting.ts';
import { type QueuePair, type QueueReader, rangePages } from './queue-reading.ts';
import { type Failure, encodeRecord, readFailure, readTries } from './queue-records.ts';
import { type StepRecord, readTrail } from './queue-trail.ts';

/** A counter, random digits, the due time in base 36 and, unless it is 0, the priority. */
const GENERATED_ID = /^[0-9a-f]{24}-([0-9a-z]+)(?:_(-?\d+))?$/;
/**
 * An ID of release 0.1.0, which does not reveal the job's key. Its leading counter tells it from other hexadecimal
 * IDs of this length, such as MongoDB's.
 */
const RELEASED_ID = /^0[0-9a-f]{23}$/;
const FOLDERS = ['job', 'busy', 'tries', 'error', 'dead', 'reason', 'result'] as const;
/** The number of keys that `readUnclaimedJobs` reads for each job. */
const KEYS_PER_JOB = 4;

export type QueueState = Exclude<keyof JobCounts, 'paused'>;

/** The reads that a client offers. The revision 0 is the current one. */
export interface QueueSource<P extends QueuePair> {
  readonly read: QueueReader;
  get(key: Uint8Array, revision: number): Promise<P | undefined>;
  /** Reads several keys in one transaction, and also returns the store's current revision. With `keysOnly`, it may omit values. */
  getAll(
    keys: readonly Uint8Array[],
    revision: number,
    options?: { readonly keysOnly: boolean },
  ): Promise<{ readonly revision: number; readonly pairs: readonly (P | undefined)[] }>;
  /** Whether `getAll` has failed in a way that fewer keys may avoid. */
  isOverLimit(error: unknown): boolean;
}

/** The keys of a job at one revision. */
export interface JobPairs<P extends QueuePair> extends Readonly<Record<(typeof FOLDERS)[number], P | undefined>> {
  readonly id: string;
  readonly revision: number;
  /** Defined if the job is unfinished. */
  readonly todo: (JobKey & P) | undefined;
  /** Defined if the job has steps: its key, or its last one if it is dead. */
  readonly withSteps: JobKey | undefined;
}

/** A job that is not done. */
export interface JobReport {
  readonly id: string;
  readonly state: QueueState;
  readonly group: string | undefined;
  /** The key that holds the job's value. */
  readonly pair: QueuePair;
  readonly priority: number;
  /** It is undefined for a dead job. */
  readonly dueMs: number | undefined;
  readonly attempts: number;
  readonly progress: unknown;
  readonly failure: Failure | undefined;
  /** Defined if the job has steps. */
  readonly token: string | undefined;
}

/** Whether some release can have generated this ID for a job without a group. */
export function isGeneratedId(id: string): boolean {
  return GENERATED_ID.test(id) || RELEASED_ID.test(id);
}

/** Returns the key under which a job with a generated ID was sent, or undefined for any other ID. */
export function firstKeyOf(keys: QueueKeys, id: string): JobKey | undefined {
  const [, due, priority] = GENERATED_ID.exec(id) ?? [];
  if (due === undefined) return undefined;
  return keys.todo(id, priority === undefined ? DEFAULT_LANE : priorityLane(Number(priority)), Number.parseInt(due, 36));
}

/**
 * Fails if the revision is compacted between its requests. `seenAt` is where a listing has seen the job, which saves a scan for
 * a job of release 0.1.0.
 */
export async function readJob<P extends QueuePair>(
  keys: QueueKeys,
  source: QueueSource<P>,
  id: string,
  { seenAt, at = 0 }: { readonly seenAt?: JobKey | undefined; readonly at?: number } = {},
): Promise<JobPairs<P>> {
  const found = await source.getAll(
    FOLDERS.map((folder) => keys.of(folder, id)),
    at,
  );
  // The pairs are in the order of `FOLDERS`.
  const [job, busy, tries, error, underDead, reason, result] = found.pairs;
  const dead = isOfNestedQueue(id, reason) ? undefined : underDead;
  const revision = at || found.revision;
  const readTodo = async (place: JobKey | undefined): Promise<JobPairs<P>['todo']> => {
    const pair = place && (await source.get(place.key, revision));
    return place && pair && { ...place, ...pair };
  };
  // Without an index entry, the job is where a listing has seen it, or where its ID says. A key in a lane of steps does not count,
  // because it is a job only if an index entry names it.
  const unindexed = seenAt !== undefined && !isStepLane(seenAt.lane) ? seenAt : firstKeyOf(keys, id);
  let todo = await readTodo(job === undefined ? unindexed : keys.readPosition(id, job.value));
  const withSteps = stepPosition(keys, id, job);
  if (withSteps !== undefined) {
    const deadWithSteps = todo ? undefined : await source.get(keys.of('dead-steps', id), revision);
    return { id, revision, todo, withSteps, job, busy, tries, error, dead: deadWithSteps, reason, result };
  }
  // Release 0.1.0 sends and requeues jobs without recording their keys.
  if (todo === undefined && dead === undefined && (tries !== undefined || RELEASED_ID.test(id)))
    todo = await readTodo(await scanFor(keys, id, (range, options) => source.read(range, { ...options, revision })));
  return { id, revision, todo, withSteps, job, busy, tries, error, dead, reason, result };
}

/** Like `readJob` with one request for several jobs, whose keys a listing has seen at `revision`, and which have no claim there. */
export async function readUnclaimedJobs<P extends QueuePair>(
  keys: QueueKeys,
  source: QueueSource<P>,
  jobs: readonly JobKey[],
  revision: number,
): Promise<JobPairs<P>[]> {
  const keysOf = ({ id, key }: JobKey): Uint8Array[] => [key, keys.of('job', id), keys.of('tries', id), keys.of('error', id)];
  const pairs = await readPairs(source, jobs.flatMap(keysOf), revision);
  const others = { busy: undefined, dead: undefined, reason: undefined, result: undefined };
  const reads = jobs.map(async (place, i): Promise<JobPairs<P>> => {
    const { id, lane } = place;
    const [pair, job, tries, error] = pairs.slice(KEYS_PER_JOB * i, KEYS_PER_JOB * (i + 1));
    // The key can be a leftover, such as that of an interrupted move. The job is then where its index entry says.
    const isJob = job === undefined ? !isStepLane(lane) : equalBytes(job.value, keys.formatPosition(place));
    if (pair === undefined || !isJob) return readJob(keys, source, id, { seenAt: place, at: revision });
    return { id, revision, todo: { ...place, ...pair }, withSteps: isStepLane(lane) ? place : undefined, job, tries, error, ...others };
  });
  return Promise.all(reads);
}

/** Reads keys at a past revision in one transaction, or in several if the server limits their operations or their responses. */
export async function readPairs<P extends QueuePair>(
  source: QueueSource<P>,
  keys: readonly Uint8Array[],
  revision: number,
  keysOnly = false,
): Promise<readonly (P | undefined)[]> {
  try {
    return (await source.getAll(keys, revision, { keysOnly })).pairs;
  } catch (error) {
    if (keys.length === 1 || !source.isOverLimit(error)) throw error;
    const half = Math.ceil(keys.length / 2);
    const first = await readPairs(source, keys.slice(0, half), revision, keysOnly);
    return [...first, ...(await readPairs(source, keys.slice(half), revision, keysOnly))];
  }
}

async function scanFor(keys: QueueKeys, id: string, read: QueueReader): Promise<JobKey | undefined> {
  for await (const page of rangePages(read, keys.laneRange(DEFAULT_LANE))) {
    const found = page.map(({ key }) => keys.readTodo(key)).find((job) => job?.id === id);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Returns undefined if the job is done or does not exist. A job is delayed if it is due after `nowMs`. */
export function reportOf(pairs: JobPairs<QueuePair>, nowMs: number): JobReport | undefined {
  const { id, todo, withSteps, busy, tries, error, dead, reason } = pairs;
  const place = todo ?? withSteps;
  const pair = todo ?? dead;
  if (pair === undefined) return undefined;
  const failure = readFailure(todo ? error : reason);
  return {
    id,
    state: todo ? unfinishedState(todo, busy !== undefined, nowMs) : 'dead',
    group: place ? place.group?.name : failure?.group,
    pair,
    priority: priorityOf(place?.lane ?? failure?.lane ?? DEFAULT_LANE),
    dueMs: todo?.dueMs,
    attempts: (todo ? tries && readTries(tries).attempt : failure?.attempts) ?? 0,
    // The value of a claim is the job's progress. Release 0.1.0, which leaves `tries` empty, writes a random token there instead.
    progress: busy && tries?.value.length !== 0 ? parseJson(busy.value) : undefined,
    failure,
    token: withSteps?.token,
  };
}

export function unfinishedState({ dueMs }: JobKey, isClaimed: boolean, nowMs: number): QueueState {
  return isClaimed ? 'running' : dueMs > nowMs ? 'delayed' : 'waiting';
}

/**
 * Returns the atomic change that cancels a job, or undefined if there is nothing to remove. If the job is running in a group, a key in
 * `stopping/` keeps the group's next job from starting until the worker has released it.
 */
export function removalOf(keys: QueueKeys, { id, todo, withSteps, dead, job, busy }: JobPairs<QueuePair>): QueueSwap | undefined {
  // If the job's key was deleted by hand, its index entry remains and would make every new job with this ID a duplicate.
  const expected = todo ?? dead ?? job;
  if (expected === undefined) return undefined;
  const others = (['busy', 'tries', 'job', 'next', 'error', 'reason'] as const).map((folder) => ({ key: keys.of(folder, id) }));
  const group = todo?.group?.name;
  // In a group, the change requires that the claim is still as it was read. A create revision of 0 requires that there is none.
  const claim = group === undefined ? undefined : (busy ?? { key: keys.of('busy', id), createRevision: 0 });
  // A worker's claim has a positive lease. The claim in a copy of a queue has no lease, or the negative one that marks a TTL.
  const isRunning = group !== undefined && busy !== undefined && busy.lease > 0n;
  const hold = isRunning ? [{ key: keys.of('stopping', group), value: utf8(`${busy.createRevision}`), lease: busy.lease }] : [];
  return { expected, changes: [{ key: expected.key }, ...others, ...(withSteps ? [keys.trail({ id })] : []), ...hold], claim };
}

/** Removes the job that `find` reads, again if a worker has moved it in between. Returns whether there was such a job. */
export async function removeJob(keys: QueueKeys, writer: QueueWriter, find: () => Promise<JobPairs<QueuePair>>): Promise<boolean> {
  for (;;) {
    const pairs = await find();
    const removal = removalOf(keys, pairs);
    if (removal === undefined) return false;
    // An index entry that was left without its job is removed too, but does not count as a job.
    if (await writer.swap(removal)) return removal.expected !== pairs.job;
  }
}

/** Makes a delayed job due. Returns undefined for any other job. `todo` must have been read with its value. */
export function hasteningOf(keys: QueueKeys, { id, todo, busy }: JobPairs<QueuePair>, nowMs: number): QueueSwap | undefined {
  if (todo === undefined || busy !== undefined || todo.dueMs <= nowMs) return undefined;
  // In a group, only a job that was requeued is really delayed. Any other is due later only because its sender's clock is ahead, and
  // must keep its place.
  if (todo.group !== undefined && todo.group.turn !== REQUEUED_TURN) return undefined;
  const due = keys.moved(todo, Math.floor(nowMs));
  const changes = [{ key: todo.key }, { key: due.key, value: todo.value }, { key: keys.of('job', id), value: keys.formatPosition(due) }];
  return { expected: todo, changes, claim: { key: keys.of('busy', id), createRevision: 0 } };
}

/** Makes the job that `find` reads due, and ends the step at which it waits. Returns whether it was delayed. */
export async function hastenJob(
  keys: QueueKeys,
  read: QueueReader,
  writer: QueueWriter,
  find: () => Promise<JobPairs<QueuePair>>,
  nowMs: () => number,
): Promise<boolean> {
  for (;;) {
    const pairs = await find();
    const dueMs = Math.floor(nowMs());
    const hastening = hasteningOf(keys, pairs, dueMs);
    if (hastening === undefined) return false;
    const ending = pairs.withSteps ? await endOfWait(keys, read, pairs.withSteps, dueMs) : [];
    if (await writer.swap({ ...hastening, changes: [...hastening.changes, ...ending] })) return true;
  }
}

/**
 * Returns the change that makes the job's last step, a sleep or a `receive`, end at `untilMs`. Without it, a job that is claimed early
 * would go back to waiting.
 */
async function endOfWait(keys: QueueKeys, read: QueueReader, job: JobKey, untilMs: number): Promise<QueueChange[]> {
  const last = readTrail(keys, job, (await read(keys.trail(job, 'step'))).kvs).steps.at(-1);
  if (last?.untilMs === undefined || last.untilMs <= untilMs) return [];
  const { name, modRevision: _, ...record } = last;
  return [{ key: keys.inTrail(job, 'step', name), value: encodeRecord({ ...record, untilMs } satisfies StepRecord) }];
}
