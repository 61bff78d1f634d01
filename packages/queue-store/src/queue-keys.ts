// The key layout of a queue. packages/kv/FORMAT.md describes each key and its value.
//
// An unfinished job is the key `NAME/todo/<lane><due>/<id>`. A lane holds jobs of one priority in order of their due
// times. The default lane has an empty name and is the only one that release 0.1.0 knows. Jobs with a priority or a
// caller's ID, which that release would mishandle, go to the lanes `p<priority>/`.
//
// A job of a group is `NAME/todo/g/<due>/<turn>/<group>/<id>`. Releases up to 0.6 do not read that lane, so they cannot
// run its jobs out of order.
//
// A job with steps stores the result of each step in its *trail*, under `NAME/_trail/`. Such a job is in the lane `k<priority>/` or
// `kg/`, and when it is dead in `dead-steps/`. A library that knows no steps reads neither, so it can neither run such a job nor retry
// it into a lane that it does read. Its key ends with a random token, which also names its trail, so no other job with its ID can take
// those steps for its own.
import { fromUtf8, prefixEnd, utf8 } from '@distrokv/base';

const DUE_DIGITS = 15;
const MAX_DUE_MS = 10 ** DUE_DIGITS - 1;
/** `<lane><due>/<id>`, which follows `NAME/todo/`. The default lane has an empty name. */
const POSITION = /^([kp]-?\d{1,3}\/)?(\d{15})\/(.+)$/s;
/** `g/<due>/<turn>/<group>/<id>`, or the same in `kg/`. */
const GROUP_POSITION = /^(k?g\/)(\d{15})\/([0-9a-z]+)\/([^/]+)\/(.+)$/s;
/** Splits the token from the end of the key of a job with steps. */
const WITH_TOKEN = /^(.+)\/([0-9a-f]{16})$/s;

export const DEFAULT_LANE = '';
export const GROUP_LANE = 'g/';
export const STEP_GROUP_LANE = 'kg/';
/** The turn of a job whose key was moved after an attempt. It stays the first of its group. */
export const REQUEUED_TURN = 'first';

/** The part of a job's key that places it in its group. */
export interface GroupPlace {
  readonly name: string;
  /** `REQUEUED_TURN`, or a counter that orders the jobs that were sent in one revision and one millisecond. */
  readonly turn: string;
}

export function priorityLane(priority: number): string {
  return `p${priority}/`;
}

export function priorityOf(lane: string): number {
  return lane === DEFAULT_LANE || isGroupLane(lane) ? 0 : Number(lane.slice(1, -1));
}

export function isGroupLane(lane: string): boolean {
  return lane === GROUP_LANE || lane === STEP_GROUP_LANE;
}

export function isStepLane(lane: string): boolean {
  return lane.startsWith('k');
}

/** The lane that a job of `lane` has once it has steps. */
function stepLane(lane: string): string {
  return isGroupLane(lane) ? STEP_GROUP_LANE : `k${priorityOf(lane)}/`;
}

/** The `todo/` key of an unfinished job, and its parts. */
export interface JobKey {
  readonly id: string;
  readonly lane: string;
  readonly dueMs: number;
  /** Defined exactly in the lanes of groups. */
  readonly group?: GroupPlace | undefined;
  /** Defined exactly in the lanes of steps. It stays the same wherever the job moves. */
  readonly token?: string | undefined;
  readonly key: Uint8Array;
}

/** Names the trail of a job with steps. Without a token, it names the trails of all jobs that have had this ID. */
export type TrailOwner = Pick<JobKey, 'id' | 'token'>;

/**
 * Returns whether the job's ID alone determines its key: the job is in the default lane, and still has the due time with which a
 * generated ID ends. That holds for most jobs that have neither a `job` nor an `error` key.
 */
export function isAtFirstKey({ id, lane, dueMs }: JobKey): boolean {
  return lane === DEFAULT_LANE && id.endsWith(`-${dueMs.toString(36)}`);
}

export interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export const QUEUE_FOLDERS = [
  '_trail',
  'busy',
  'dead',
  'dead-steps',
  'error',
  'job',
  'next',
  'reason',
  'result',
  'schedule',
  'slot',
  'stopping',
  'todo',
  'tries',
] as const;

/** The folders whose keys are named after a job ID or, for `schedule`, `slot` and `stopping`, after a schedule, a slot or a group. */
export type Folder = Exclude<(typeof QUEUE_FOLDERS)[number], 'todo' | '_trail'>;

export type DeadFolder = 'dead' | 'dead-steps';
export type TrailPart = 'step' | 'message' | 'message-next' | 'message-id';

/** The messages of one name are numbered from 0, in the order in which they have come. */
export interface MessagePlace {
  readonly name: string;
  readonly number: number;
}

export class QueueKeys {
  readonly name: string;
  /** Whether the user of these keys sends and runs jobs with steps. */
  readonly hasSteps: boolean;
  /** Exists while the queue is paused. */
  readonly paused: Uint8Array;
  /** The current window of the queue's rate limit. */
  readonly window: Uint8Array;
  /** The length of `NAME/todo/`. */
  readonly todoPrefixBytes: number;
  readonly #todoPrefix: string;

  constructor(name: string, hasSteps = false) {
    this.name = name;
    this.hasSteps = hasSteps;
    this.paused = utf8(`${name}/paused`);
    this.window = utf8(`${name}/window`);
    this.#todoPrefix = `${name}/todo/`;
    this.todoPrefixBytes = utf8(this.#todoPrefix).length;
  }

  of(folder: Folder, id: string): Uint8Array {
    return utf8(`${this.name}/${folder}/${id}`);
  }

  /** Returns the part of `key` after the folder, or undefined if the key is not in that folder. */
  idIn(folder: Folder, key: Uint8Array): string | undefined {
    const text = fromUtf8(key);
    const prefix = `${this.name}/${folder}/`;
    return text.startsWith(prefix) ? text.slice(prefix.length) : undefined;
  }

  range(folder: Folder | 'todo'): KeyRange {
    return prefixRange(`${this.name}/${folder}/`);
  }

  /**
   * `_trail/` sorts before the other folders, so that workers do not watch it, and a copy in the order of the keys has a trail before
   * its job.
   */
  trailPrefix({ id, token }: TrailOwner, part?: TrailPart): string {
    return `${this.name}/_trail/${escapeSlashes(id)}${formatToken(token)}/${part === undefined ? '' : `${part}/`}`;
  }

  /** The stored steps of a job, its messages, or both. */
  trail(job: TrailOwner, part?: TrailPart): KeyRange {
    return prefixRange(this.trailPrefix(job, part));
  }

  inTrail(job: TrailOwner, part: TrailPart, name: string): Uint8Array {
    return utf8(this.trailPrefix(job, part) + name);
  }

  /**
   * The key of a message that was sent to a job. The first message of a name is stored apart from the later ones, because workers
   * without `waitFor` read only that kind of key.
   */
  message(job: TrailOwner, { name, number }: MessagePlace): Uint8Array {
    return number === 0 ? this.inTrail(job, 'message', name) : this.inTrail(job, 'message-next', `${number}/${name}`);
  }

  messageId(job: TrailOwner, { name, number }: MessagePlace): Uint8Array {
    return this.inTrail(job, 'message-id', `${number}/${name}`);
  }

  /** All messages of a job, and their IDs. */
  messages(job: TrailOwner): KeyRange {
    return prefixRange(`${this.trailPrefix(job)}message`);
  }

  get groupLanes(): string[] {
    return [GROUP_LANE, STEP_GROUP_LANE];
  }

  get deadFolders(): DeadFolder[] {
    return ['dead', 'dead-steps'];
  }

  /** The keys that workers watch: everything from `busy/` to `todo/`. It leaves out `_trail/`, `tries/` and `window`. */
  get watched(): KeyRange {
    return { key: this.range('busy').key, rangeEnd: this.range('todo').rangeEnd };
  }

  /** The keys of all lanes except the default one. */
  get namedLanes(): KeyRange {
    return { key: utf8(this.lanePrefix(GROUP_LANE)), rangeEnd: this.priorityLanes.rangeEnd };
  }

  /** The keys of the lanes `p<priority>/`. */
  get priorityLanes(): KeyRange {
    return prefixRange(this.lanePrefix('p'));
  }

  lanePrefix(lane: string): string {
    return this.#todoPrefix + lane;
  }

  /** The jobs of a lane that are due from `fromMs` up to and including `toMs`. */
  laneRange(lane: string, fromMs = 0, toMs: number = MAX_DUE_MS): KeyRange {
    const prefix = this.lanePrefix(lane);
    return { key: utf8(prefix + formatDue(fromMs)), rangeEnd: prefixRange(`${prefix}${formatDue(toMs)}/`).rangeEnd };
  }

  todo(id: string, lane: string, dueMs: number): JobKey {
    return this.keyOf({ id, lane, dueMs });
  }

  groupedTodo(id: string, lane: string, group: GroupPlace, dueMs: number): JobKey {
    return this.keyOf({ id, lane, dueMs, group });
  }

  keyOf({ id, lane, dueMs, group, token }: Omit<JobKey, 'key'>): JobKey {
    const due = formatDue(dueMs);
    const key = utf8(`${this.#todoPrefix}${lane}${due}${formatPlace(group)}/${id}${formatToken(token)}`);
    return { id, lane, dueMs: Number(due), group, token, key };
  }

  /** The key that a job has once it has steps. `token` is 16 random hexadecimal digits. */
  withSteps(job: JobKey, token: string): JobKey {
    return this.keyOf({ ...job, lane: stepLane(job.lane), token });
  }

  /** The key of a job at another time. A job of a group stays the first of that group. */
  moved({ id, lane, group, token }: JobKey, dueMs: number): JobKey {
    return this.keyOf({ id, lane, dueMs, group: group && { ...group, turn: REQUEUED_TURN }, token });
  }

  /** Parses a `todo/` key. Returns undefined for any key that a queue did not write there. */
  readTodo(key: Uint8Array): JobKey | undefined {
    const text = fromUtf8(key);
    if (!text.startsWith(this.#todoPrefix)) return undefined;
    const position = text.slice(this.#todoPrefix.length);
    if (!isStepLane(position)) return readPlace(position, key);
    const [, place = '', token] = WITH_TOKEN.exec(position) ?? [];
    const job = readPlace(place, key);
    return job && { ...job, token };
  }

  /** The value of `job/<id>`: the job's `todo/` key without the queue's name and the ID, so that a queue can be copied. */
  formatPosition({ lane, dueMs, group, token }: JobKey): Uint8Array {
    return utf8(lane + formatDue(dueMs) + formatPlace(group) + formatToken(token));
  }

  /** The inverse of `formatPosition`. */
  readPosition(id: string, position: Uint8Array): JobKey | undefined {
    const text = fromUtf8(position);
    const [, place = text, token] = (isStepLane(text) ? WITH_TOKEN.exec(text) : undefined) ?? [];
    return this.readTodo(utf8(`${this.#todoPrefix}${place}/${id}${formatToken(token)}`));
  }
}

/** Returns a text that the `todo/` key of each job of a group contains. */
export function groupInKey(name: string): string {
  return `/${escapeSlashes(name)}/`;
}

/** An ID may contain slashes, so those in the group's name are escaped. */
function formatPlace(group: GroupPlace | undefined): string {
  return group === undefined ? '' : `/${group.turn}/${escapeSlashes(group.name)}`;
}

function formatToken(token: string | undefined): string {
  return token === undefined ? '' : `/${token}`;
}

function escapeSlashes(name: string): string {
  return name.replaceAll(/[%/]/g, (char) => encodeURIComponent(char));
}

function readPlace(position: string, key: Uint8Array): JobKey | undefined {
  if (position.startsWith(GROUP_LANE) || position.startsWith(STEP_GROUP_LANE)) return readGrouped(position, key);
  const [, lane = DEFAULT_LANE, due, id] = POSITION.exec(position) ?? [];
  return due === undefined || id === undefined ? undefined : { id, lane, dueMs: Number(due), key };
}

function readGrouped(position: string, key: Uint8Array): JobKey | undefined {
  const [, lane = GROUP_LANE, due, turn = '', escaped = '', id] = GROUP_POSITION.exec(position) ?? [];
  if (id === undefined) return undefined;
  // This undoes `escapeSlashes`.
  const name = escaped.replaceAll(/%2[5F]/g, (escape) => decodeURIComponent(escape));
  return { id, lane, dueMs: Number(due), group: { name, turn }, key };
}

function formatDue(dueMs: number): string {
  return String(Math.min(Math.max(0, Math.ceil(dueMs)), MAX_DUE_MS)).padStart(DUE_DIGITS, '0');
}

function prefixRange(prefix: string): KeyRange {
  const key = utf8(prefix);
  return { key, rangeEnd: prefixEnd(key) as Uint8Array };
}
