// Runs the simulation in response to the page's commands.
//
// The simulator cannot run backward and has no checkpoints, but it is deterministic. To inject a fault in the past, the
// controller runs the scene again from the beginning, suppresses the events that the page already has, and injects the
// fault when its time comes.
import {
  type Fault,
  type RecordingEvent,
  type CheckResult,
  type Plan,
  type RecordingFile,
  type StoredRun,
  InteractiveSimulation,
  eventsOf,
  runPlan,
  traceWrite,
} from '@distrokv/sim';
import { type Scene, simulationOptions } from '../scene.ts';
import type { FaultPhase, Update, Command } from './protocol.ts';

/** How much simulated time passes between checks for new commands. */
const SLICE_MS = 20;
/** The minimum real time between updates while the simulation is running. */
const UPDATE_INTERVAL_MS = 30;
/**
 * Checking the history gets slower as the run grows. After each check, the controller waits this many times its
 * duration, which limits checking to a tenth of the time.
 */
const CHECK_BACKOFF_FACTOR = 10;

const UNCHECKED: CheckResult = { violation: undefined, writes: 0, reads: 0 };

interface Replayed {
  readonly plan: Plan;
  readonly faultPhase: FaultPhase;
}

export interface ControllerOptions {
  readonly post: (update: Update) => void;
  /** Returns real time in milliseconds. */
  readonly now: () => number;
}

export class SimulationController {
  readonly #options: ControllerOptions;
  #scene: Scene | undefined;
  /** Set once a replay has finished. */
  #replayed: Replayed | undefined;
  /** A replay cannot be stopped, so a file that is opened meanwhile waits for its end. */
  #replaying: Promise<void> = Promise.resolve();
  #simulation: InteractiveSimulation | undefined;
  #commands: Command[] = [];
  #toMs = 0;
  #isRunning = false;
  #events: RecordingEvent[] = [];
  /** A fault in the past, which is injected when the restarted simulation reaches its time. */
  #pending: Fault | undefined;
  /** While a fault is pending, the page already has the events up to this time. */
  #knownMs = 0;
  /** When the last update was posted, in real time, and how much simulated time it covered. */
  #postedAtMs = 0;
  #postedUpToMs = 0;
  #nextCheckMs = 0;
  #checkResult: CheckResult = UNCHECKED;

  constructor(options: ControllerOptions) {
    this.#options = options;
  }

  async execute(command: Command): Promise<void> {
    this.#commands.push(command);
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      while (this.#drainCommands() || this.#isBeforeTarget) await this.#advance();
    } catch (error) {
      this.#postError(error);
    } finally {
      this.#isRunning = false;
    }
  }

  readonly #postError = (error: unknown): void =>
    this.#options.post({ kind: 'error', message: error instanceof Error ? (error.stack ?? error.message) : String(error) });

  get #isBeforeTarget(): boolean {
    return this.#simulation !== undefined && this.#simulation.nowMs < this.#toMs;
  }

  /** Executes the queued commands. Returns false if there were none. */
  #drainCommands(): boolean {
    const commands = this.#commands;
    this.#commands = [];
    for (const command of commands) {
      if (command.kind === 'open') this.#open(command.scene, command.toMs);
      else if (command.kind === 'replay') this.#openFile(command.file);
      else if (command.kind === 'trace-write') this.#traceWrite(command.seed).catch(this.#postError);
      else if (command.kind === 'run') this.#toMs = Math.max(this.#toMs, command.toMs);
      else if (command.kind === 'inject') this.#inject(command.fault);
      else this.#inject({ ...command.fault, atMs: Math.max(command.fault.atMs, this.#simulation?.nowMs ?? 0) });
    }
    return commands.length > 0;
  }

  #open(scene: Scene, toMs: number): void {
    this.#scene = scene;
    this.#replayed = this.#pending = undefined;
    this.#postedUpToMs = 0;
    this.#restart(scene, toMs);
    this.#options.post({ kind: 'rewind', atMs: -1, scene });
  }

  #openFile({ plan, hash, run }: RecordingFile): void {
    if (run) return this.#showStored(run);
    // A plan without features comes from a simulator whose traces differ, so its hash cannot match.
    const { features } = plan;
    this.#replaying = this.#replaying
      .then(() => this.#replay({ ...plan, features: features ?? [] }, features && hash, -1))
      .catch(this.#postError);
  }

  async #traceWrite(seed: number): Promise<void> {
    const events: RecordingEvent[] = [];
    const trace = await traceWrite({ seed, record: (event) => void events.push(event) });
    this.#options.post({ kind: 'write-trace', trace, events });
  }

  #showStored(run: StoredRun): void {
    this.#rewindReplay(-1);
    const checkResult = { violation: run.violation, writes: run.answered, reads: 0 };
    this.#options.post({ kind: 'events', events: eventsOf(run), nowMs: run.simulatedMs, checkResult, isEnd: true });
  }

  #rewindReplay(atMs: number): void {
    this.#scene = this.#simulation = this.#replayed = undefined;
    this.#options.post({ kind: 'rewind', atMs, scene: undefined });
  }

  /** Runs a plan to its end. Events up to `knownMs` are not posted, because the page already has them. */
  async #replay(plan: Plan, hash: string | undefined, knownMs: number): Promise<void> {
    this.#rewindReplay(knownMs);
    const { post, now } = this.#options;
    const events: RecordingEvent[] = [];
    let postedAtMs = 0;
    const sink = (event: RecordingEvent): void => {
      if (event.atMs <= knownMs) return;
      events.push(event);
      if (event.kind !== 'member' || now() - postedAtMs < UPDATE_INTERVAL_MS) return;
      postedAtMs = now();
      post({ kind: 'events', events: events.splice(0), nowMs: event.atMs, checkResult: UNCHECKED });
    };
    const report = await runPlan(plan, { record: sink });
    const hasDiverged = hash !== undefined && report.hash !== hash && report.violation === undefined;
    const violation = hasDiverged ? 'the replay in this browser diverged from the original simulator run' : report.violation?.message;
    const checkResult = { violation, writes: report.answered, reads: 0 };
    const faultPhase = { fromMs: report.startMs, toMs: report.startMs + plan.durationMs };
    this.#replayed = { plan, faultPhase };
    post({ kind: 'events', events: events.splice(0), nowMs: report.simulatedMs, checkResult, isEnd: true, faultPhase });
  }

  /** Replays a modified plan that is identical up to `fault` and omits the faults that were planned after it. */
  #branch({ plan, faultPhase }: Replayed, fault: Fault): void {
    // The page counts time from the start of the run, and a plan from the start of its fault phase.
    const atMs = fault.atMs - faultPhase.fromMs;
    const faults = [...plan.faults.filter((each) => each.atMs <= atMs), { ...fault, atMs }];
    this.#replaying = this.#replay({ ...plan, faults }, undefined, fault.atMs - 1).catch(this.#postError);
  }

  #inject(fault: Fault): void {
    if (this.#replayed) return this.#branch(this.#replayed, fault);
    const before = this.#scene;
    if (before === undefined || this.#simulation === undefined) return;
    this.#postEvents();
    const earlier = { ...before, faults: before.faults.filter(({ atMs }) => atMs <= fault.atMs) };
    this.#scene = { ...earlier, faults: [...earlier.faults, fault] };
    // The running simulation would still inject the later faults, which the new scene no longer has.
    const isNow = this.#simulation.nowMs === fault.atMs && this.#pending === undefined && earlier.faults.length === before.faults.length;
    // The page has not seen what a fault that is still pending does, so it must get that moment again.
    const keptMs = this.#pending === undefined ? fault.atMs : Math.min(fault.atMs, this.#knownMs, this.#pending.atMs - 1);
    if (isNow) {
      this.#simulation.inject(fault);
      this.#toMs = fault.atMs;
    } else {
      this.#pending = fault;
      this.#knownMs = Math.min(keptMs, this.#postedUpToMs);
      this.#restart(earlier, fault.atMs);
    }
    this.#options.post({ kind: 'rewind', atMs: keptMs, scene: this.#scene });
  }

  #restart(scene: Scene, toMs: number): void {
    this.#events = [];
    this.#toMs = toMs;
    this.#nextCheckMs = 0;
    const sink = (event: RecordingEvent): void =>
      void ((this.#pending === undefined || event.atMs > this.#knownMs) && this.#events.push(event));
    this.#simulation = new InteractiveSimulation({ ...simulationOptions(scene), record: sink });
  }

  async #advance(): Promise<void> {
    const simulation = this.#simulation;
    if (simulation === undefined) return;
    // The page may already have asked for more, but a slice must not step over a pending fault.
    const toMs = this.#pending?.atMs ?? this.#toMs;
    await simulation.advanceTo(Math.min(Math.max(toMs, simulation.nowMs), simulation.nowMs + SLICE_MS));
    if (this.#pending?.atMs === simulation.nowMs) {
      const fault = this.#pending;
      this.#pending = undefined;
      simulation.inject(fault);
    }
    const now = this.#options.now();
    if (now - this.#postedAtMs >= UPDATE_INTERVAL_MS || !this.#isBeforeTarget) this.#postEvents();
  }

  #postEvents(): void {
    const simulation = this.#simulation;
    if (simulation === undefined || (this.#pending !== undefined && simulation.nowMs <= this.#knownMs)) return;
    const startMs = this.#options.now();
    if (startMs >= this.#nextCheckMs) {
      this.#checkResult = simulation.check();
      const endMs = this.#options.now();
      this.#nextCheckMs = endMs + CHECK_BACKOFF_FACTOR * (endMs - startMs) + 100;
    }
    this.#postedAtMs = startMs;
    this.#postedUpToMs = simulation.nowMs;
    this.#options.post({ kind: 'events', events: this.#events, nowMs: simulation.nowMs, checkResult: this.#checkResult });
    this.#events = [];
  }
}
