// The simulated cluster under supervision: a `Cluster` in simulated time that restarts processes as a supervisor would,
// and checks Raft's invariants and every fail-stop. Plans, scripted scenarios, the playground and the server's tests
// all run on it. Nothing here depends on the host, so the same seed always produces the same run.
import { messageOf } from '@distrokv/base';
import { SimulatedTime } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import type { Message } from '@distrokv/raft';
import { type Harness, ServerError } from '@distrokv/server';
import type { CommittedLog } from '../api/committed-log.ts';
import { RaftSafetyChecker } from '../checkers/raft-safety.ts';
import { type Evidence, addCounts } from '../evidence.ts';
import { Trace } from '../trace.ts';
import { Violation } from '../violation.ts';
import { Cluster, type ClusterOptions } from './cluster.ts';
import { CrashTriggers } from './crash-triggers.ts';
import { describeMessage } from './describe-message.ts';
import { DirectTransport } from './direct-transport.ts';
import { ForcedYields, type YieldPlan } from './forced-yields.ts';
import type { Machine } from './machine.ts';
import type { MemberProcess, Running } from './process.ts';
import { Session } from './session.ts';

/** How often the checkers see the state of all members, in addition to what messages and responses trigger. */
export const OBSERVE_INTERVAL_MS = 250;
/** The most steps of `OBSERVE_INTERVAL_MS` in a run: half an hour of simulated time, not counting the time of `suspend`. */
const MAX_STEPS = 7200;
const POLL_MS = 100;
/** The delay after which the supervisor restarts a process that fail-stopped. */
const RESTART_DELAY_MS = 700;

export interface WorldOptions extends Pick<ClusterOptions, 'seed' | 'weather' | 'socketDelayMs'> {
  /** Whether members and clients use gRPC and HTTP/2 on simulated sockets, or the direct transport. */
  readonly usesGrpc: boolean;
  readonly yields?: YieldPlan | undefined;
  readonly keepsLines?: boolean;
}

/** The state that all clusters in one run share. */
interface Run {
  readonly time: SimulatedTime;
  readonly trace: Trace;
  readonly yields: ForcedYields;
  readonly worlds: World[];
  readonly evidence: Evidence;
  violation: Violation | undefined;
  stepMs: number;
}

/** A test passes its script to `run`, which drives the clock. Violations are collected in `violation`, and are not thrown from there. */
export class World extends Cluster<SimulatedTime> {
  readonly yields: ForcedYields;
  readonly crashTriggers: CrashTriggers;
  /** The session for administrative calls. */
  readonly operator: Session = new Session();
  /** The session of the workload. */
  readonly user: Session = new Session();
  /** A checker for each cluster ID. Disaster recovery starts a new log under a new ID. */
  readonly raftCheckers: Map<bigint, RaftSafetyChecker> = new Map();
  /** If set, it records the committed log. */
  committed: CommittedLog | undefined;
  /** Whether a process that fail-stopped is restarted. */
  isSupervised = true;
  /** Set when the fault phase ends. Clients then finish their current operation and stop. */
  isHealing = false;
  /** Counters for the report. */
  failStops = 0;
  /** See `RunOptions.keepsStacks`. */
  keepsStacks = false;
  messages = 0;
  readonly #options: WorldOptions;
  readonly #run: Run;
  readonly #direct = new DirectTransport(this);
  /** The machines whose members have reached a term above 0. */
  readonly #participated = new Set<Machine>();

  constructor(options: WorldOptions, run: Run = newRun(options)) {
    const { time, trace, yields, worlds } = run;
    super({ ...options, time, trace, iterationMs: () => yields.iterationMs() });
    this.#options = options;
    this.#run = run;
    worlds.push(this);
    this.yields = yields;
    this.crashTriggers = new CrashTriggers(time.timers);
  }

  // --- Machines ---

  /** Creates another cluster in the same run, on a separate network, with the same operator. */
  sibling(): World {
    const sibling = new World({ ...this.#options, seed: this.random.uint32() }, this.#run);
    sibling.operator.credentials = this.operator.credentials;
    return sibling;
  }

  /** Creates a cluster that shares this one's network, and is neither checked nor supervised. The caller must close it. */
  neighbor(): Cluster {
    return new Cluster({ seed: this.random.uint32(), time: this.time, trace: this.trace, sockets: this.network.sockets });
  }

  /**
   * Whether every initial member has participated in Raft. Before that, the loss of one disk could leave no majority
   * that remembers the cluster.
   */
  get isBootstrapped(): boolean {
    return this.machines.every((machine) => machine.isSpare || machine.joins === 'added' || this.#participated.has(machine));
  }

  /** The highest revision that any running member has applied. */
  get latestRevision(): number {
    return Math.max(1, ...this.machines.map(({ process }) => process?.running?.storage.store.state.revision ?? 1));
  }

  // --- Time ---

  /** Advances time until `script` has finished or a violation is reported. Nothing runs afterward. */
  async run(script: () => Promise<void>): Promise<void> {
    let isDone = false;
    // A dead job stores its stack, whose paths would make the run depend on where the code is installed.
    const { stackTraceLimit } = Error;
    if (!this.keepsStacks) Error.stackTraceLimit = 0;
    this.spawn(() => script().then(() => void (isDone = true)));
    try {
      for (let steps = 0; !isDone && !this.violation; steps++) {
        if (steps > MAX_STEPS) throw new Violation('liveness', 'the run did not finish in time');
        await this.time.advance(this.#run.stepMs);
        for (const world of this.#run.worlds) world.observeAll();
      }
    } catch (error) {
      this.#fail(error);
    }
    Error.stackTraceLimit = stackTraceLimit;
    this.yields.stop();
    for (const { machines } of this.#run.worlds) for (const { process } of machines) process?.gate.kill();
  }

  /** Runs `work` concurrently with the script. Any error that it throws fails the run. */
  spawn(work: () => Promise<unknown>): void {
    work().catch((error: unknown) => this.#fail(error));
  }

  later(delayMs: number, run: () => void): void {
    this.time.timers.after(delayMs, run);
  }

  sleep(ms: number): Promise<void> {
    return this.time.timers.sleep(ms);
  }

  /** Polls until `find` returns a result, and reports `failure` as a liveness violation if that takes too long. */
  async until<T>(
    withinMs: number,
    find: () => T | false | undefined | Promise<T | false | undefined>,
    failure: string | (() => string),
  ): Promise<T> {
    for (const deadlineMs = this.time.monotonicMs() + withinMs; ; await this.sleep(POLL_MS)) {
      const found = await find();
      if (found !== undefined && found !== false) return found;
      if (this.time.monotonicMs() >= deadlineMs)
        throw new Violation('liveness', `${typeof failure === 'string' ? failure : failure()} within ${(withinMs / 1000).toFixed(1)} s`);
    }
  }

  /** Skips a long period cheaply by suspending every machine in the run. */
  async suspend(ms: number): Promise<void> {
    const machines = this.#run.worlds.flatMap((world) => world.machines);
    for (const machine of machines) machine.disconnect();
    // `run` takes the whole period as its next step. The usual step is restored once that one has begun.
    this.#run.stepMs = ms;
    const paused = Promise.all(machines.map((machine) => machine.pause(ms)));
    await this.sleep(OBSERVE_INTERVAL_MS + 1);
    this.#run.stepMs = OBSERVE_INTERVAL_MS;
    await paused;
  }

  // --- Checkers ---

  /** The first violation that was reported in any cluster of the run. */
  get violation(): Violation | undefined {
    return this.#run.violation;
  }

  /** What the checkers have judged in all clusters of the run. */
  get evidence(): Readonly<Evidence> {
    return this.#run.evidence;
  }

  addEvidence(judged: Evidence): void {
    addCounts(this.#run.evidence, judged);
  }

  reportViolation(violation: Violation): void {
    if (this.violation) return;
    this.#run.violation = violation;
    this.trace.note('check', violation.message);
  }

  catchViolation(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** An unexpected exception, for example from a checker, fails this seed without ending the campaign. */
  #fail(error: unknown): void {
    const checker = error instanceof GrpcError ? 'liveness' : 'simulator';
    this.reportViolation(error instanceof Violation ? error : new Violation(checker, `unexpected failure: ${messageOf(error)}`));
  }

  /** Passes the current state of every running member to the checkers. */
  observeAll(): void {
    for (const machine of this.machines) this.observe(machine);
  }

  observe(machine: Machine): void {
    const running = machine.process?.running;
    if (!running) return;
    const {
      member: { raft },
      storage,
    } = running;
    if (raft.term > 0) this.#participated.add(machine);
    this.committed?.observe(raft, storage, machine.leadMs);
    this.catchViolation(() => this.#raftChecker(storage.log.identity.clusterId).observe(machine.index, raft, storage));
  }

  #raftChecker(clusterId: bigint): RaftSafetyChecker {
    let checker = this.raftCheckers.get(clusterId);
    if (!checker) this.raftCheckers.set(clusterId, (checker = new RaftSafetyChecker()));
    return checker;
  }

  // --- The services for processes; see `ProcessHost`. ---

  override transportOf(process: MemberProcess): Omit<Harness, 'onStarted'> {
    return this.#options.usesGrpc ? super.transportOf(process) : this.#direct.of(process);
  }

  override onSend(process: MemberProcess, messages: readonly Message[]): readonly Message[] {
    const machine = this.hostOf(process);
    const { sent, leaving } = this.crashTriggers.intercept(process, messages);
    for (const message of sent) {
      this.messages++;
      this.trace.note(machine.name, `→ ${this.machineOf(message.to)?.name ?? '?'}  ${describeMessage(message)}`);
      this.catchViolation(() => process.peer && this.#raftChecker(process.peer.clusterId).onSend(machine.index, message));
      this.committed?.onSend(message);
    }
    this.observe(machine);
    return leaving;
  }

  /** The checkers must see the state that a response reflects. */
  override onVisible(process: MemberProcess): void {
    if (this.committed) this.observe(this.hostOf(process));
  }

  override onStarted(process: MemberProcess, running: Running): void {
    const machine = this.hostOf(process);
    if (machine.process !== process) return;
    super.onStarted(process, running);
    machine.isWiped = false;
    const { storage } = running;
    this.#raftChecker(storage.log.identity.clusterId).onStart(machine.index, storage);
  }

  override onFailure(process: MemberProcess, error: unknown): void {
    const machine = this.hostOf(process);
    if (machine.process !== process) {
      this.trace.note(machine.name, `the other server in its data directory exits: ${messageOf(error)}`);
      return process.gate.kill();
    }
    this.failStops++;
    this.trace.note(machine.name, `fail-stops: ${messageOf(error)}`);
    // A fail-stop is justified by a disk fault, by the member's removal, by data that the operator has lost, or by a failure to
    // join.
    const code = error instanceof ServerError ? error.code : undefined;
    const hasLostState = machine.hasLostState && code === 'lost-data';
    const hasFoundNoCluster = machine.joins !== 'no' && code === 'cannot-join';
    if (!machine.hasDiskFault && code !== 'removed' && !hasLostState && !hasFoundNoCluster)
      this.reportViolation(
        new Violation(
          'fail-stop',
          `${machine.name} stopped with a fatal error although its disk is healthy: ${messageOf(error).slice(0, 300)}`,
          { cause: error },
        ),
      );
    if (code === 'removed') machine.isRetired = true;
    machine.crash('killed');
    if (hasLostState) machine.rejoin(); // The operator follows the remedy in the error message.
    if (this.isSupervised) this.later(RESTART_DELAY_MS, () => machine.start());
  }
}

function newRun({ keepsLines = false, yields }: WorldOptions): Run {
  const time = new SimulatedTime();
  const trace = new Trace(() => time.monotonicMs(), keepsLines);
  return { time, trace, yields: new ForcedYields(yields), worlds: [], evidence: {}, violation: undefined, stepMs: OBSERVE_INTERVAL_MS };
}
