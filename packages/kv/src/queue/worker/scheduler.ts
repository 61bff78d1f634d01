// The part of a worker that turns schedules into jobs. Every worker of a queue runs it. One transaction sends the job
// and advances the schedule by compare-and-swap, so each time results in exactly one job however many workers race.
import { messageOf } from '@distrokv/base';
import type { etcdserverpb } from '@distrokv/client';
import { isModifiedAt, type mvccpb } from '@distrokv/proto';
import { type QueueKeys, priorityLane } from '@distrokv/queue-store';
import { retryTransient } from '../../requests/retry.ts';
import { put, remove } from '../../requests/txn-builders.ts';
import { dateAt } from '../../arguments/date.ts';
import type { Session } from '../../session/session.ts';
import { isTooLargeError } from '../common/requests.ts';
import { type StoredSchedule, decodeSchedule, encodeSchedule, nextTimeMs } from '../calls/schedules.ts';
import { checkPriority, enqueueUnlessDuplicate, keyToSend } from '../calls/send.ts';
import { TxnBatcher } from '../common/txn-batcher.ts';
import { Wakeup } from './wakeup.ts';
import { warn } from '../../errors/warnings.ts';

/** This many schedules share a request. It fits the default request limit even if all have the largest value. */
const FIRE_BATCH = 10;

interface KnownSchedule extends StoredSchedule {
  readonly modRevision: number;
}

export class Scheduler {
  readonly #session: Session;
  readonly #keys: QueueKeys;
  readonly #signal: AbortSignal;
  readonly #wakeup: Wakeup;
  /** By name. A schedule is removed when it fires, and returns when the watch reports its next version. */
  readonly #schedules = new Map<string, KnownSchedule>();
  readonly #batcher: TxnBatcher;
  /** The next times of the schedules that are being fired, by time zone and expression, which many of them share. */
  readonly #nextTimes = new Map<string, number | undefined>();
  #isPaused = false;

  constructor(session: Session, keys: QueueKeys, signal: AbortSignal) {
    this.#session = session;
    this.#keys = keys;
    this.#signal = signal;
    this.#batcher = new TxnBatcher(session);
    this.#wakeup = new Wakeup(session.env.timers);
  }

  /** Sends jobs as they become due, until the signal aborts. */
  async run(): Promise<void> {
    this.#signal.addEventListener('abort', () => this.#wakeup.notify());
    while (!this.#signal.aborted) {
      const nowMs = this.#session.env.clock.wallMs();
      const all = this.#isPaused ? [] : [...this.#schedules];
      const due = all.filter(([, { nextMs }]) => nextMs <= nowMs);
      if (due.length === 0) await this.#wakeup.wait(all.reduce((first, [, { nextMs }]) => Math.min(first, nextMs), Infinity) - nowMs);
      for (const [name] of due) this.#schedules.delete(name);
      for (let i = 0; i < due.length; i += FIRE_BATCH)
        await Promise.all(due.slice(i, i + FIRE_BATCH).map(([name, schedule]) => this.#fire(name, schedule)));
      this.#nextTimes.clear();
    }
  }

  reset(pairs: readonly mvccpb.KeyValue[]): void {
    this.#schedules.clear();
    for (const pair of pairs) this.apply(pair, true);
  }

  /** Applies a watch event. It ignores keys outside `schedule/`. */
  apply({ key, value, modRevision }: mvccpb.KeyValue, isPut: boolean): void {
    const name = this.#keys.idIn('schedule', key);
    if (name === undefined) return;
    const stored = isPut ? decodeSchedule(name, Uint8Array.from(value)) : undefined;
    if (stored === undefined || (stored.hasSteps && !this.#keys.hasSteps)) this.#schedules.delete(name);
    else this.#schedules.set(name, { ...stored, modRevision });
    this.#wakeup.notify();
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#wakeup.notify();
  }

  async #fire(name: string, schedule: KnownSchedule): Promise<void> {
    const session = this.#session;
    let txn: Partial<etcdserverpb.TxnRequest> | undefined;
    try {
      const request = (txn = this.#advance(name, schedule));
      await retryTransient(session, this.#signal, () => this.#batcher.submit(request));
    } catch (error) {
      // A schedule that this process cannot evaluate, for example for lack of its time zone, must not end the worker.
      if (txn !== undefined && !isTooLargeError(error)) throw error;
      const message = `queue ${this.#keys.name}: this worker ignores the schedule ${name}: ${messageOf(error)}`;
      warn(session.env, { code: 'schedule-ignored', message, fields: { queue: this.#keys.name, schedule: name }, error });
    }
  }

  #nextTimeMs(schedule: KnownSchedule, afterMs: number): number | undefined {
    const expression = `${schedule.timeZone} ${schedule.cron}`;
    if ((this.#nextTimes.get(expression) ?? 0) <= afterMs) this.#nextTimes.set(expression, nextTimeMs(schedule, afterMs));
    return this.#nextTimes.get(expression);
  }

  #advance(name: string, schedule: KnownSchedule): Partial<etcdserverpb.TxnRequest> {
    const keys = this.#keys;
    const { nextMs: dueMs, priority, value, modRevision } = schedule;
    const key = keys.of('schedule', name);
    const id = `${name}@${dateAt(dueMs).toISOString()}`;
    const job = keyToSend(this.#session.env, keys, keys.todo(id, priorityLane(checkPriority(priority)), dueMs));
    const nextMs = this.#nextTimeMs(schedule, Math.max(dueMs, this.#session.env.clock.wallMs()));
    const advance = nextMs === undefined ? remove(key) : put(key, encodeSchedule({ ...schedule, nextMs }));
    return { compare: [isModifiedAt(key, modRevision)], success: [advance, enqueueUnlessDuplicate(keys, job, value)] };
  }
}
