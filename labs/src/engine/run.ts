// Runs the steps of a history on an engine and its disk, and checks every result.
import { messageOf } from '@distrokv/base';
import { type Call, SimulatedDisk } from './disk.ts';
import { Expected } from './expected.ts';
import type { Disk, Engine } from './interface.ts';
import { Violation } from './rules.ts';
import { type Crash, type Operation, SCAN_ALL, type Step, describeCalls, describeOperation, isRead, show, sizeOf } from './steps.ts';

export type AsyncEngine = Pick<Engine, 'get' | 'scan'> & {
  put(key: string, value: string): Promise<void> | void;
  delete(key: string): Promise<void> | void;
};

/** The engine under test. Only the adapter of the real one may return promises. */
export interface Subject {
  readonly open: (disk: Disk) => Promise<AsyncEngine> | AsyncEngine;
  readonly isAsync?: boolean;
}

/** A point at which the power can fail. */
export interface Moment {
  readonly disk: SimulatedDisk;
  /** The number of the operation's calls that precede the sync. It is undefined after the operation has returned. */
  readonly calls: number | undefined;
}

/** A step as a report tells it: a line for each operation and each crash, with indented lines of details. */
export interface Told {
  readonly step: Step;
  readonly lines: string[];
}

const METHODS = ['put', 'get', 'delete', 'scan'] as const;
/** An operation takes about as long as it takes an engine to process this many bytes, even without any I/O. */
const OPERATION_WORK = 500;
/** Of an operation with more syncs, the later ones are no moments. */
const MAX_MOMENTS = 500;

export class Run {
  disk: SimulatedDisk = new SimulatedDisk();
  expected: Expected = new Expected();
  /** The steps so far, with the one that failed. */
  steps: Step[] = [];
  /** See `SimulatedDisk.work`. */
  work = 0;
  /** The largest share of each bound that the engine has used. A test shows with it that right designs have room. */
  readonly usage: Map<string, number> = new Map();
  /** The latest branch. If it failed, its steps are the ones to report. */
  branch: Run | undefined;
  readonly #subject: Subject;
  readonly #history: Told[] | undefined;
  #engine!: AsyncEngine;
  #moments: Moment[] = [];

  /** With `history`, it describes each step there. */
  constructor(subject: Subject, history?: Told[]) {
    this.#subject = subject;
    this.#history = history;
  }

  /** The I/O of the last operation. */
  get calls(): readonly Call[] {
    return this.disk.calls;
  }

  /** The moments of the last step, if it was played with `keepsMoments`. */
  get moments(): readonly Moment[] {
    return this.#moments;
  }

  async playAll(steps: Iterable<Step>): Promise<void> {
    for (const step of steps) await this.play(step);
  }

  async play(step: Step, keepsMoments = false): Promise<void> {
    this.steps.push(step);
    this.#history?.push({ step, lines: [] });
    await this.#perform(step, step.crash, keepsMoments);
    if (step.crash !== undefined) await this.crash(step.crash);
  }

  /** Goes on as if the last step, which must have kept its moments, had had this crash. */
  async crash(crash: Crash, readsBack = true): Promise<void> {
    const step = { ...(this.steps.pop() as Step), crash };
    this.steps.push(step);
    await this.#recover(step, crash);
    if (!readsBack) return;
    await this.#perform(SCAN_ALL);
    if ('key' in step) await this.#perform({ kind: 'get', key: step.key });
  }

  /** Gives `work` a copy of this run, which must begin with a crash. So one history serves for many crashes. */
  async branchOff(work: (branch: Run) => Promise<void>): Promise<Run> {
    const branch = (this.branch = new Run(this.#subject));
    branch.steps = [...this.steps];
    branch.expected = this.expected.copy();
    branch.#moments = this.#moments;
    await work(branch);
    this.branch = undefined;
    return branch;
  }

  async #recover(step: Step, first: Crash): Promise<void> {
    const isInterrupted = this.#momentOf(first).calls !== undefined;
    this.expected.crash(isInterrupted && (step.kind === 'put' || step.kind === 'delete') ? step.key : undefined);
    for (let crash: Crash | undefined = first; crash !== undefined; crash = crash.again) {
      const { disk, story } = this.#momentOf(crash).disk.afterCrash(crash.damage);
      this.disk = disk;
      this.#tell(() => (story.length === 0 ? ['everything was synced'] : story).map((line) => `    ${line}`));
      await this.#perform({ kind: 'open' }, crash.again, false, true);
    }
  }

  #momentOf({ moment }: Crash): Moment {
    return this.#moments.at(moment % this.#moments.length) as Moment;
  }

  async #perform(operation: Operation, crash?: Crash, keepsMoments = false, isRecovery = false): Promise<void> {
    const { disk } = this;
    const moments: Moment[] = [];
    const needsMoments = keepsMoments || crash !== undefined;
    const workBefore = disk.work;
    disk.beginOperation();
    disk.onSync = () =>
      void (needsMoments && moments.length < MAX_MOMENTS && moments.push({ disk: disk.copy(), calls: disk.calls.length - 1 }));
    try {
      const result = this.#call(operation);
      if (result instanceof Promise && this.#subject.isAsync !== true) {
        result.catch(() => {});
        throw new Violation('Interface', `${describeOperation(operation)} returned a promise, but it must be synchronous`);
      }
      if (operation.kind === 'open') this.#engine = checkedEngine(await result);
      else await result;
    } catch (error) {
      this.#tell(() => [`${describeOperation(operation)} => FAILS`, ...describeCalls(disk.calls)]);
      if (error instanceof Violation) throw error;
      const problem = `${describeOperation(operation)} threw ${error instanceof Error ? `${error.name}: ` : ''}${messageOf(error)}`;
      throw new Violation(isRecovery ? 'Recovery' : 'No Exceptions', isRecovery ? `after a crash, ${problem}` : problem, { cause: error });
    } finally {
      this.work += OPERATION_WORK + sizeOf(operation) + disk.work - workBefore;
    }
    this.#moments = needsMoments ? [...moments, { disk: disk.copy(), calls: undefined }] : [];
    this.#tell(() => this.#describe(operation, crash));
  }

  #call(operation: Operation): unknown {
    if (operation.kind === 'open') return this.#subject.open(this.disk.api);
    if (operation.kind === 'scan') {
      const { start, end } = operation;
      const entries: Partial<Iterable<unknown>> | undefined = end === undefined ? this.#engine.scan(start) : this.#engine.scan(start, end);
      if (typeof entries?.[Symbol.iterator] === 'function') return this.expected.checkScan(operation, entries as Iterable<unknown>);
      throw new Violation('Interface', `${describeOperation(operation)} returned ${show(entries)}, which is not iterable`);
    }
    const { key } = operation;
    if (operation.kind === 'get') return this.expected.checkGet(key, this.#engine.get(key));
    this.expected.write(key, operation.kind === 'put' ? operation.value : undefined);
    return operation.kind === 'put' ? this.#engine.put(key, operation.value) : this.#engine.delete(key);
  }

  /** The calls after a crash never happened, so they are left out. */
  #describe(operation: Operation, crash: Crash | undefined): string[] {
    const cut = crash && this.#momentOf(crash).calls;
    const lines = [
      `${describeOperation(operation)}${cut !== undefined ? ' => does not return' : isRead(operation) ? ' => right' : ''}`,
      ...describeCalls(this.calls.slice(0, cut).filter(({ method }) => !isRead(operation) || method !== 'read')),
    ];
    if (crash === undefined) return lines;
    return [
      ...lines,
      cut === undefined ? 'CRASH' : `CRASH before ${describeCalls(this.calls.slice(cut, cut + 1))[0]?.trim()} takes effect`,
    ];
  }

  #tell(lines: () => readonly string[]): void {
    this.#history?.at(-1)?.lines.push(...lines());
  }
}

function checkedEngine(engine: unknown): AsyncEngine {
  const missing = METHODS.find((method) => typeof (engine as Partial<AsyncEngine> | undefined)?.[method] !== 'function');
  if (missing !== undefined) throw new Violation('Interface', `the result of openEngine has no method ${missing}`);
  return engine as AsyncEngine;
}
