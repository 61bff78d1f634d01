// Runs one plan. This is the main loop of the deterministic simulator.
//
// The worst bugs in a distributed system need a rare interleaving, such as a crash between a write and its fsync in the
// middle of an election. Tests on real machines seldom produce one and cannot reproduce it. Deterministic simulation,
// as practiced by FoundationDB and TigerBeetle, solves both problems. The production code reaches clocks, timers, disks
// and randomness only through its `Env`, and its peers only through a transport. The simulator replaces them all, runs
// a whole cluster in one thread, and derives every random choice from one seed. Simulated time jumps to the next timer,
// so a run is much faster than real time, and a failing seed replays exactly.
//
// A run has these phases:
//
// 1. Setup. If a feature of the plan needs it (features/), the cluster is configured before anything goes wrong.
// 2. Safety. Clients run their workload while the nemesis injects the planned faults. Raft's invariants are checked
//    continuously.
// 3. Liveness. A majority is healed, and must make progress within deadlines (liveness.ts).
// 4. Checking. The checkers verify the recorded history, the replicas and the promise of each feature.
// 5. Settling. No call, index entry or byte may be left over (checkers/settled.ts).
//
// The simulator finds only the bugs that its fault model can trigger and its checkers can recognize; mutation testing
// (host/mutation-runner.ts) measures how well it does. host/chaos/ covers real processes.
//
// Code that runs in a simulation must never use the host's clock, randomness or I/O, or replays will diverge.
import { type YieldPoint, seededRandom } from '@distrokv/base';
import { ApiHistory } from './api/api-history.ts';
import { CommittedLog } from './api/committed-log.ts';
import { CoordinationLog } from './api/coordination-log.ts';
import { checkHistory } from './checkers/history.ts';
import { checkSettled } from './checkers/settled.ts';
import type { Evidence } from './evidence.ts';
import type { FaultKind } from './faults.ts';
import type { FeatureContext, FeatureHooks } from './features/feature.ts';
import { FEATURE_NAMES, type FeatureName } from './features/names.ts';
import { FEATURES } from './features/table.ts';
import { History } from './history.ts';
import { LivenessPhase } from './liveness.ts';
import type { Plan } from './plan.ts';
import { Recorder, type RecordingSink } from './recording/recorder.ts';
import type { Violation } from './violation.ts';
import { ApiClient } from './workload/api-client.ts';
import { Workload } from './workload/workload.ts';
import { untilHealthy } from './world/health.ts';
import { Nemesis } from './world/nemesis.ts';
import { RELIABLE } from './world/network.ts';
import { worldOf } from './world/plan-world.ts';
import type { World } from './world/world.ts';

/** The time after the fault phase in which a leader is elected and clients find it. */
const ELECTION_MS = 10_000;

/** The verdict and the statistics of one run. */
export interface Report {
  readonly seed: number;
  readonly features: readonly FeatureName[];
  /** The simulated time at which the setup ended. The times of the plan's faults count from then. */
  readonly startMs: number;
  readonly violation: Violation | undefined;
  /** A hash of the trace. Identical runs have the same hash. */
  readonly hash: string;
  readonly lines: readonly string[];
  readonly simulatedMs: number;
  readonly events: number;
  readonly machines: number;
  readonly answered: number;
  readonly refused: number;
  readonly unknown: number;
  readonly evidence: Readonly<Evidence>;
  /** The number of keys for which the linearizability search gave up without a verdict. */
  readonly undecided: number;
  readonly terms: number;
  readonly committed: number;
  readonly failStops: number;
  readonly messages: number;
  readonly lostMessages: number;
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>;
  readonly forcedYields: Readonly<Partial<Record<YieldPoint, number>>>;
}

export interface RunOptions {
  readonly keepsLines?: boolean;
  /** Lets errors have stack traces. A run that stores one, as a job queue does, then depends on the paths of the code. */
  readonly keepsStacks?: boolean;
  /** Receives the events of a recording, which the playground can display. */
  readonly record?: RecordingSink;
}

/** Simulates a plan and checks the result. A failure is returned in `Report.violation`, not thrown. */
export async function runPlan(plan: Plan, { keepsLines = false, keepsStacks = false, record }: RunOptions = {}): Promise<Report> {
  const world = worldOf(plan, keepsLines);
  world.keepsStacks = keepsStacks;
  const history = new History();
  const committed = (world.committed = new CommittedLog({ order: () => history.next(), nowMs: () => world.time.monotonicMs() }));
  const observations = { history, committed, api: new ApiHistory(history), watches: [], coordination: new CoordinationLog() };
  const features = switchOn({ world, plan, history, operator: new ApiClient(0, world, observations.api, 'op') });
  const recorder = record && new Recorder(world, history, record);
  const nemesis = new Nemesis(world, plan);
  const workload = new Workload(world, plan);
  let undecided = 0;
  let startMs = 0;
  await world.run(async () => {
    for (const machine of world.machines) machine.start();
    recorder?.capture();
    await setUp(world, features);

    // The safety phase.
    startMs = world.time.monotonicMs();
    world.yields.start();
    nemesis.schedule(plan.faults);
    workload.start(observations);
    for (const { run } of features) if (run) world.spawn(run);
    await world.sleep(plan.durationMs);

    // The liveness phase. `core` has the members that it has healed.
    const onRecovered = async (): Promise<void> => {
      for (const { recover } of features) await recover?.();
    };
    const core = await new LivenessPhase({ world, plan, clients: workload.clients, nemesis, onRecovered }).run();
    for (const { finish } of features) await finish?.();
    await workload.finish(core);

    // Checking and settling.
    undecided = await checkHistory(observations, { world, plan, core, stableSinceMs: startMs + plan.durationMs + ELECTION_MS });
    workload.closeStreams();
    for (const { check } of features) await check?.(core);

    await checkSettled(world, core, () => workload.openCalls);
  });
  workload.kill();
  const [raftChecker] = world.raftCheckers.values();
  const count = (kind: string): number => history.operations.filter(({ outcome }) => (outcome?.kind ?? 'unknown') === kind).length;
  return {
    seed: plan.seed,
    features: plan.features,
    startMs,
    violation: world.violation,
    hash: world.trace.hash,
    lines: world.trace.lines,
    simulatedMs: world.time.monotonicMs(),
    events: world.trace.events,
    machines: world.machines.length,
    answered: count('answered'),
    refused: count('refused'),
    unknown: count('unknown'),
    evidence: world.evidence,
    undecided,
    terms: raftChecker?.leaders ?? 0,
    committed: raftChecker?.committed ?? 0,
    failStops: world.failStops,
    messages: world.messages,
    lostMessages: world.network.lost,
    faults: Object.fromEntries(nemesis.counts),
    forcedYields: world.yields.counts,
  };
}

/** Lets each feature of the plan configure the machines, and returns the features' hooks. */
function switchOn(context: Omit<FeatureContext, 'random'>): FeatureHooks[] {
  const { seed, features } = context.plan;
  // A feature keeps its random stream when shrinking removes another one.
  const randomOf = (name: FeatureName): FeatureContext['random'] => seededRandom(seed + (1 + FEATURE_NAMES.indexOf(name)) * 2 ** 22);
  const names = (Object.keys(FEATURES) as FeatureName[]).filter((name) => features.includes(name));
  return names.map((name) => FEATURES[name]({ ...context, random: randomOf(name) }));
}

/** Without any setup, the faults also hit the bootstrap of the cluster. */
async function setUp(world: World, features: readonly FeatureHooks[]): Promise<void> {
  if (!features.some((feature) => feature.setUp)) return;
  const { conditions } = world.network;
  world.network.conditions = RELIABLE;
  await untilHealthy(world);
  for (const feature of features) await feature.setUp?.();
  world.network.conditions = conditions;
}
