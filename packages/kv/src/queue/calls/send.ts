// Builds the writes that enqueue a job, for `Queue.send`, `Transaction.send` and schedules.
//
// A job with a generated ID is a single put. Its ID contains its due time and priority, so its key can be found without
// an index. A job with a caller's ID, a group or steps also gets the index entry `job/<id>`, which detects duplicates.
import { hex, utf8 } from '@distrokv/base';
import type { etcdserverpb } from '@distrokv/client';
import type { Env } from '@distrokv/env';
import { GROUP_LANE, type JobKey, type QueueKeys, firstKeyOf, isStepLane, priorityLane } from '@distrokv/queue-store';
import { isAbsent, nestedTxn, put, remove, removeRange } from '../../requests/txn-builders.ts';
import { type Time, deadlineMsOf } from '../../arguments/date.ts';
import { type Duration, toMs } from '../../arguments/duration.ts';
import type { OptionNames } from '../../arguments/options.ts';
import type { SendOptions } from '../../api/queue.ts';

export const SEND_OPTIONS: OptionNames<SendOptions> = {
  delay: true,
  priority: true,
  id: true,
  onDuplicate: true,
  followUp: true,
  maxDelay: true,
  group: true,
};
const MAX_PRIORITY = 100;
const MAX_ID_BYTES = 256;
const RANDOM_BYTES = 8;
const TOKEN_DIGITS = 2 * RANDOM_BYTES;
const COUNT_DIGITS = 8;
const TURN_DIGITS = 8;
/** The ID of a grouped job has four hexadecimal digits for the turn. */
const MAX_TURN = 0xffff;

/**
 * The time and the turn of each store's last grouped job. Jobs that are committed together run in the order of their keys, so
 * these must ascend, even if a transaction uses two handles of one queue or the clock steps back.
 */
const lastTurns = new WeakMap<Env, { readonly dueMs: number; readonly turn: number }>();

export interface NewJob {
  readonly queue: QueueKeys;
  readonly id: string;
  /** Whether the caller has chosen the ID, so that it can have a duplicate. */
  readonly isNamed: boolean;
  readonly group: string | undefined;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly onDuplicate: NonNullable<SendOptions['onDuplicate']>;
  readonly followUp: boolean;
  readonly maxDelayMs: number | undefined;
  /** For a job with an index entry, the nested transaction that replaces the plain put of `key`, and the key of that entry. */
  readonly unlessDuplicate?: { readonly operation: etcdserverpb.RequestOp; readonly indexKey: Uint8Array };
}

export class JobFactory {
  readonly #env: Env;
  readonly #keys: QueueKeys;
  /** Starts each generated ID, so that the jobs of one sender within one millisecond keep their order. */
  #count = 0;

  constructor(env: Env, keys: QueueKeys) {
    this.#env = env;
    this.#keys = keys;
  }

  /** Throws a TypeError if an option is invalid. */
  create(value: Uint8Array, options: SendOptions): NewJob {
    const { delay, priority = 0, id, group } = options;
    const common = { queue: this.#keys, value, group, isNamed: id !== undefined, ...checkDuplicateOptions(options) };
    checkPriority(priority);
    const nowMs = this.#env.clock.wallMs();
    const dueMs = Math.ceil(delay === undefined ? nowMs : dueTimeMs(delay, nowMs));
    if (id !== undefined) checkName('id', id);
    if (group !== undefined) checkGroupOptions(group, options);
    const keys = this.#keys;
    if (keys.hasSteps && common.onDuplicate === 'replace')
      throw new TypeError('send: a job with steps cannot be replaced; call tx.cancel and then tx.send in one transaction');
    const indexed = (job: JobKey, operation = enqueueUnlessDuplicate(keys, job, value)): NewJob => ({
      ...common,
      id: job.id,
      key: job.key,
      unlessDuplicate: { operation, indexKey: keys.of('job', job.id) },
    });
    if (group !== undefined) {
      const last = this.#lastOfGroup(group, id, dueMs);
      return indexed(
        keys.hasSteps && id === undefined ? keys.withSteps(last, last.id.slice(-TOKEN_DIGITS)) : keyToSend(this.#env, keys, last),
      );
    }
    if (id !== undefined) return indexed(keyToSend(this.#env, keys, keys.todo(id, priorityLane(priority), dueMs)));
    const generated = this.#generateId(dueMs, priority);
    if (!keys.hasSteps) return { ...common, id: generated, key: (firstKeyOf(keys, generated) as JobKey).key };
    const job = keys.withSteps(
      keys.todo(generated, priorityLane(priority), dueMs),
      generated.slice(COUNT_DIGITS, COUNT_DIGITS + TOKEN_DIGITS),
    );
    return indexed(job, nestedTxn({ success: putJob(keys, job, value) }));
  }

  #generateId(dueMs: number, priority: number): string {
    const unique = (this.#count++ >>> 0).toString(16).padStart(COUNT_DIGITS, '0') + hex(this.#env.random.bytes(RANDOM_BYTES));
    return `${unique}-${dueMs.toString(36)}${priority === 0 ? '' : `_${priority}`}`;
  }

  #lastOfGroup(name: string, id: string | undefined, nowMs: number): JobKey {
    const last = lastTurns.get(this.#env);
    const dueMs = last === undefined ? nowMs : Math.max(nowMs, last.dueMs + Number(last.turn === MAX_TURN));
    const turn = dueMs === last?.dueMs ? last.turn + 1 : 0;
    lastTurns.set(this.#env, { dueMs, turn });
    // Dead jobs are listed by ID, so a loop that retries them keeps the order of their sends. `requeueDeadJobs` reads the time too.
    id ??= dueMs.toString(16).padStart(12, '0') + turn.toString(16).padStart(4, '0') + hex(this.#env.random.bytes(RANDOM_BYTES));
    return this.#keys.groupedTodo(id, GROUP_LANE, { name, turn: turn.toString(36).padStart(TURN_DIGITS, '0') }, dueMs);
  }
}

function checkGroupOptions(group: string, { delay, priority = 0, onDuplicate }: SendOptions): void {
  checkName('group', group);
  const refused = delay !== undefined ? 'delay' : priority !== 0 ? 'priority' : onDuplicate === 'replace' && "onDuplicate: 'replace'";
  if (refused !== false)
    throw new TypeError(
      `send: group cannot be combined with ${refused}, because a group runs in the order of its sends; leave one of them out`,
    );
}

function checkDuplicateOptions(options: SendOptions): Pick<NewJob, 'onDuplicate' | 'followUp' | 'maxDelayMs'> {
  const { id, onDuplicate = 'ignore', followUp = false, maxDelay } = options;
  if (!['ignore', 'throw', 'replace'].includes(onDuplicate))
    throw new TypeError(`send: onDuplicate must be 'ignore', 'throw' or 'replace', got ${JSON.stringify(onDuplicate)}`);
  if (followUp !== false && (followUp !== true || onDuplicate !== 'replace'))
    throw new TypeError("send: followUp must be true or false, and true needs onDuplicate: 'replace'");
  if (id === undefined && onDuplicate !== 'ignore')
    throw new TypeError('send: onDuplicate needs the id option, which identifies the duplicate');
  if (maxDelay !== undefined && onDuplicate !== 'replace') throw new TypeError("send: maxDelay needs onDuplicate: 'replace'");
  return { onDuplicate, followUp, maxDelayMs: maxDelay === undefined ? undefined : toMs(maxDelay, 'maxDelay') };
}

/** A date in the past means now, so that the job does not overtake those that are waiting. */
export function dueTimeMs(delay: Duration | Time, nowMs: number): number {
  const atMs = deadlineMsOf(delay, 'delay');
  if (atMs === undefined) return nowMs + toMs(delay as Duration, 'delay');
  if (Number.isNaN(atMs)) throw new TypeError('delay: expected a duration or a valid date, got an invalid date');
  return Math.max(nowMs, atMs);
}

export function enqueueUnlessDuplicate(keys: QueueKeys, job: JobKey, value: Uint8Array): etcdserverpb.RequestOp {
  const { id } = job;
  // The caller may pass an ID that was generated, whose job has no index entry until it moves.
  const first = firstKeyOf(keys, id);
  return nestedTxn({
    compare: [
      isAbsent(keys.of('job', id)),
      isAbsent(keys.of('dead', id)),
      isAbsent(keys.of('result', id)),
      ...(first ? [isAbsent(first.key)] : []),
    ],
    success: [...putJob(keys, job, value), ...(isStepLane(job.lane) ? removeLeftovers(keys, id) : [])],
  });
}

export function putJob(keys: QueueKeys, job: JobKey, value: Uint8Array): etcdserverpb.RequestOp[] {
  return [put(job.key, value), put(keys.of('job', job.id), keys.formatPosition(job))];
}

/**
 * Belongs to each write that gives an ID a new job with steps. A library that knows no steps cancels or replaces such a job by
 * its index entry alone, and leaves the rest.
 */
export function removeLeftovers(keys: QueueKeys, id: string): etcdserverpb.RequestOp[] {
  return [removeRange(keys.trail({ id })), remove(keys.of('dead-steps', id))];
}

/** The key under which this user of a queue sends `job`. With steps, it has a new token. */
export function keyToSend(env: Env, keys: QueueKeys, job: JobKey): JobKey {
  return keys.hasSteps ? keys.withSteps(job, hex(env.random.bytes(RANDOM_BYTES))) : job;
}

/** The token of a job with steps repeats the random digits of an ID that was generated for it, and not those of a borrowed one. */
export function hasGeneratedId({ id, token }: JobKey): boolean {
  return token !== undefined && id.includes(token);
}

export function checkPriority(priority: number): number {
  if (!Number.isInteger(priority) || Math.abs(priority) > MAX_PRIORITY)
    throw new TypeError(`priority: expected an integer from -${MAX_PRIORITY} to ${MAX_PRIORITY}, got ${String(priority)}`);
  return priority;
}

/** Validates a job ID, or the name of a group or schedule. A lone surrogate would not survive the round trip through a key. */
export function checkName(label: string, name: string): string {
  if (typeof (name as unknown) !== 'string') throw new TypeError(`${label}: expected a string, got ${typeof name}`);
  if (name === '' || /\p{Surrogate}/u.test(name) || utf8(name).length > MAX_ID_BYTES)
    throw new TypeError(`${label}: expected 1 to ${MAX_ID_BYTES} bytes of well-formed Unicode, got ${JSON.stringify(name.slice(0, 40))}`);
  return name;
}
