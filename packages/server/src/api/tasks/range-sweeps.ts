// Deletes the overdue keys of the ranges that calls are waiting for, ahead of the rest of a mass expiry.
//
// A range can have millions of them, which takes longer than a call may last. So the work belongs to the range and not to the
// call: calls on the same range share it, and it goes on while a client sends its call again.
//
// The work is done in passes. The first pass of a range visits all of its deadlines in key order. A later pass visits only the
// deadlines that have passed since, in the index by time, so it is cheap however large the range is.
//
// Invariant: between passes, every key of a range has a deadline that is later than the range's `floor`.
import type { Env } from '@distrokv/env';
import {
  type ClockReadings,
  type Deadline,
  type DueKeys,
  type Expiries,
  type KeyRange,
  type Steps,
  isInRange,
  keyAfter,
  rangeId,
} from '@distrokv/mvcc';
import type { keyspb } from '@distrokv/proto';
import { schedulerOf } from '../../common/scheduling/time-slices.ts';

/** This many ranges are remembered while no call waits for them. */
const MAX_IDLE_SWEEPS = 64;
/** More keys become due during a large pass, so another follows. The limit ends a wait for keys that keep expiring. */
const MAX_PASSES = 3;
/** A pass runs in the time slices of the flow that has started it, but no caller can cancel it. */
const NEVER = new AbortController().signal;

/** What a sweep needs from the task that expires keys. */
export interface SweepHost {
  /** Returns a check that stays true until the task has deleted, in the whole store, the keys that are overdue now. */
  backlog(): () => boolean;
  readClocks(): Steps<ClockReadings>;
  /**
   * Queues the keys at once. The steps end when they are deleted, and throw if they cannot be. They call `onBacklog` after each
   * batch that leaves the range with more to wait for.
   */
  delete(keys: DueKeys, flow: string, onBacklog: () => void): Steps<void>;
}

/** Called after each batch or step of a search that leaves the caller with more to wait for. It throws to end the wait. */
export type OnProgress = () => void;

interface RangeSweep {
  readonly id: string;
  readonly range: KeyRange;
  /** The clock readings up to which the range has been swept. Undefined until a pass has begun, and after one has been given up. */
  floor: ClockReadings | undefined;
  pass: Pass | undefined;
  waiters: number;
}

/** One pass over a range, which any number of calls can wait for. */
class Pass {
  /** Whether its keys have needed several batches. */
  isLarge = false;
  #progress = Promise.withResolvers<void>();
  #outcome: Promise<void> | undefined;

  report(): void {
    this.#progress.resolve();
    this.#progress = Promise.withResolvers();
  }

  end(settled: Promise<void>): void {
    this.#outcome = settled;
    this.#progress.resolve();
  }

  /** Calls `onProgress` after each `report`, and settles as the pass does. */
  async follow(onProgress: OnProgress): Promise<void> {
    for (;;) {
      await this.#progress.promise;
      if (this.#outcome !== undefined) return await this.#outcome;
      onProgress();
    }
  }
}

export class RangeSweeps {
  readonly #env: Env;
  readonly #expiries: Expiries;
  readonly #host: SweepHost;
  readonly #sweeps = new Map<string, RangeSweep>();
  /** The sweeps without waiters, from the least to the most recently used. */
  readonly #idle = new Set<RangeSweep>();
  #isStopped = false;

  constructor(env: Env, expiries: Expiries, host: SweepHost) {
    this.#env = env;
    this.#expiries = expiries;
    this.#host = host;
    expiries.onAdd((key, deadline) => this.#lowerFloors(key, deadline));
  }

  /** Resolves when the keys of `range` that were overdue at the call are deleted, and rejects if they cannot be. */
  async clear(range: KeyRange, flow: string, onProgress: OnProgress): Promise<void> {
    const sweep = this.#acquire(range);
    try {
      // A pass that has begun before this call goes by an earlier time, and may lack keys that the caller knows of.
      if (sweep.pass !== undefined) await sweep.pass.follow(onProgress);
      for (let passes = 0, isLarge = true; isLarge && passes < MAX_PASSES; passes++) {
        const pass = sweep.pass ?? this.#start(sweep, flow);
        await pass.follow(onProgress);
        ({ isLarge } = pass);
      }
    } finally {
      this.#release(sweep);
    }
  }

  /** Forgets the ranges that no call waits for, and ends their passes. */
  dropIdle(): void {
    for (const sweep of this.#idle) this.#drop(sweep);
  }

  stop(): void {
    this.#isStopped = true;
    this.dropIdle();
  }

  #acquire({ from, to }: KeyRange): RangeSweep {
    // The sweep outlives the memory of the request.
    const range = { single: false, from: new Uint8Array(from), to: to && new Uint8Array(to) };
    const sweep = this.#sweeps.getOrInsertComputed(rangeId(range), (id) => ({ id, range, floor: undefined, pass: undefined, waiters: 0 }));
    this.#idle.delete(sweep);
    sweep.waiters++;
    return sweep;
  }

  #release(sweep: RangeSweep): void {
    if (--sweep.waiters > 0) return;
    if (this.#isStopped) return this.#drop(sweep);
    this.#idle.add(sweep);
    if (this.#idle.size <= MAX_IDLE_SWEEPS) return;
    // The client of an unfinished pass is probably about to call again.
    const [oldest = sweep] = this.#idle;
    this.#drop(this.#idle.values().find(({ pass }) => pass === undefined) ?? oldest);
  }

  #drop(sweep: RangeSweep): void {
    this.#idle.delete(sweep);
    this.#sweeps.delete(sweep.id);
  }

  /** A deadline can be in the past when it is set, or when a member that lags applies it. */
  #lowerFloors(key: Uint8Array, { wallClock, atMs }: Deadline): void {
    if (this.#sweeps.size === 0) return;
    const clock = wallClock ? 'wallMs' : 'runningMs';
    for (const sweep of this.#sweeps.values()) {
      const { floor, range } = sweep;
      if (floor !== undefined && atMs <= floor[clock] && isInRange(range, key)) sweep.floor = { ...floor, [clock]: atMs - 1 };
    }
  }

  #start(sweep: RangeSweep, flow: string): Pass {
    const pass = new Pass();
    sweep.pass = pass;
    const hasBacklog = this.#host.backlog();
    const isNeeded = (): boolean => this.#sweeps.get(sweep.id) === sweep && hasBacklog();
    const running = schedulerOf(this.#env).runAsync(runWhile(isNeeded, this.#run(sweep, pass, flow)), { signal: NEVER }, () => flow);
    const end = (): void => {
      sweep.pass = undefined;
      pass.end(running);
    };
    running.then(end, end);
    return pass;
  }

  *#run(sweep: RangeSweep, pass: Pass, flow: string): Steps<void> {
    const now = yield* this.#host.readClocks();
    const since = sweep.floor;
    // The floor is raised before the first step, so that a deadline that is added between steps lowers it again.
    sweep.floor = now;
    let isFinished = false;
    try {
      // Each batch is found while the one before it is being deleted.
      let previous: Steps<void> | undefined;
      for (const scan of this.#scansOf(sweep.range, since, now))
        for (let due: DueKeys | undefined; due?.isComplete !== true;) {
          const search = scan(due?.keys.at(-1));
          // The first pass can take long without finding a key. A later one is short, and a resent call must get past it.
          due = yield* since === undefined ? reporting(search, pass) : search;
          if (due.keys.length === 0) break;
          pass.isLarge ||= !due.isComplete;
          const deleting = this.#host.delete(due, flow, () => pass.report());
          if (previous !== undefined) yield* previous;
          previous = deleting;
        }
      if (previous !== undefined) yield* previous;
      isFinished = true;
    } finally {
      if (!isFinished) sweep.floor = undefined;
    }
  }

  /** Each scan returns the batch of due keys that follows the given one. */
  #scansOf(range: KeyRange, since: ClockReadings | undefined, now: ClockReadings): ((after?: keyspb.DueKey) => Steps<DueKeys>)[] {
    const expiries = this.#expiries;
    if (since === undefined) return [(after) => expiries.dueIn(after ? { ...range, from: keyAfter(after.key) } : range, now)];
    return [
      (after) => expiries.dueBy(false, now.runningMs, after, { range, sinceMs: since.runningMs }),
      (after) => expiries.dueBy(true, now.wallMs, after, { range, sinceMs: since.wallMs }),
    ];
  }
}

/** Runs `search`, and reports progress to the waiting calls after each step. */
function* reporting(search: Steps<DueKeys>, pass: Pass): Steps<DueKeys> {
  try {
    for (let step = search.next(); ; step = search.next()) {
      if (step.done === true) return step.value;
      yield step.value;
      pass.report();
    }
  } finally {
    search.return({ keys: [], isComplete: false });
  }
}

/** Runs `steps` until they end or are no longer needed. */
export function* runWhile(isNeeded: () => boolean, steps: Steps<void>): Steps<void> {
  try {
    while (isNeeded()) {
      const step = steps.next();
      if (step.done === true) return;
      yield step.value;
    }
  } finally {
    steps.return();
  }
}
