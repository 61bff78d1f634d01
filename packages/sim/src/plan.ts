// Expands a seed into a plan: the cluster, the network conditions, the fault schedule and the client scripts. A plan is
// plain data that fully determines a run.
//
// Plans use swarm testing (Groce et al., ISSTA 2012). Each seed omits most kinds of fault and draws random rates for
// the rest, which reaches rare combinations that a uniform mix would not.
//
// Each part draws from its own random stream, derived from the seed by a fixed offset. Reordering or adding draws
// within a stream changes what every seed means, and some tests depend on specific seeds.
import { type Random, seededRandom } from '@distrokv/base';
import type { CrashMode, FsOperationKind } from '@distrokv/env';
import type { StorageSizes } from '@distrokv/server';
import { type FeatureName, drawFeatures } from './features/names.ts';
import { OPERATOR_ERROR_KINDS, drawOperatorErrors } from './operator-error-plan.ts';
import { pick, range, shuffled } from './random-choice.ts';
import { type OperatorErrorKind, type Fault, type FaultKind, LEADER } from './faults.ts';
import type { NetworkConditions } from './world/network.ts';
import { type ApiPlan, drawApi, withCompactionRaces } from './workload/api-plan.ts';
import { withLargeValues } from './workload/large-values.ts';
import { type Script, drawScripts } from './workload/scripts.ts';
import { type YieldPlan, drawYields } from './world/forced-yields.ts';

/** Everything that determines one simulated run. Create one with `drawPlan`, and run it with `runPlan`. */
export interface Plan {
  readonly seed: number;
  readonly features: readonly FeatureName[];
  /**
   * The size of the initial cluster, which runs on the first `members` machines. Any other machines are spares that
   * faults may add.
   */
  readonly members: number;
  /** Whether members are added and removed (`changing`), or one may lose its data and join again (`rejoin`). */
  readonly membership: 'fixed' | 'changing' | 'rejoin';
  readonly machines: readonly { readonly clockRate: number; readonly syncMs: readonly [low: number, high: number] }[];
  /** The indexes of the machines whose disks may be destroyed or corrupted. They are always a minority. */
  readonly victims: readonly number[];
  readonly sizes: StorageSizes;
  /** Models CPU contention: the probability that a process finds, on reading its clock, that it was preempted. */
  readonly preemption: number;
  /** The latency, loss, duplication and reordering of the messages between members. They do not apply to the sockets of `grpc`. */
  readonly weather: NetworkConditions;
  readonly durationMs: number;
  readonly faults: readonly Fault[];
  readonly scripts: readonly Script[];
  /**
   * If set, lease reads are enabled, and this is the maximum clock drift as a fraction. It is set in about a quarter of
   * the seeds.
   */
  readonly leaseDrift: number | undefined;
  /**
   * The workload for the full etcd API, present in three seeds out of five. It runs alongside at most two of the clients
   * in `scripts`.
   */
  readonly api: ApiPlan | undefined;
  /** The seed of a client that adds and deletes roles. It is set in a fifth of the seeds. */
  readonly roles?: number | undefined;
  /**
   * If set, code is forced to yield at its yield points, so that other events run in between. It is set in about a
   * third of the seeds.
   */
  readonly yields?: YieldPlan | undefined;
}

const CRASH_MODES: readonly CrashMode[] = ['lost', 'kept', 'torn', 'reordered'];
/** The independent faults that destroy no synced data and leave the membership alone. */
const RECOVERABLE: readonly FaultKind[] = [
  'crash',
  'kill',
  'crash-at-change',
  'crash-at-message',
  'power-cut',
  'restart',
  'pause',
  'partition',
  'clog',
  'slow-disk',
  'disk-trouble',
  'clock-jump',
  'move-leader',
];

const CRASH_TRIGGER_MESSAGES = [
  'request-vote',
  'request-vote-response',
  'append-entries',
  'append-entries-response',
  'timeout-now',
] as const;

const FAULT_SCENARIOS = ['cut', 'pause', 'lose', 'split', 'stale'] as const;
type FaultScenarioKind = (Fault & { readonly kind: 'duel' })['how'];

/** One seed in fifty runs this many times longer than the rest, so that a disk can stay full for minutes. */
const LONG_RUN_FACTOR = 6;

/**
 * Expands a seed into a plan. The same arguments always produce the same plan.
 *
 * @param baseDurationMs The simulated duration of the fault phase. One seed in fifty runs six times as long.
 * @param operatorErrors The kinds of operator error that the plan may contain.
 * @param features The features to switch on. By default, the seed draws them.
 */
export function drawPlan(
  seed: number,
  baseDurationMs = 30_000,
  operatorErrors: readonly OperatorErrorKind[] = OPERATOR_ERROR_KINDS,
  features: readonly FeatureName[] = drawFeatures(seed),
): Plan {
  // Each fraction of 2 ** 32 is the offset of one random stream.
  const durationMs = seededRandom(seed + 0.625 * 2 ** 32).chance(0.02) ? LONG_RUN_FACTOR * baseDurationMs : baseDurationMs;
  const basePlan = withLeaseReads(seededRandom(seed + 0.125 * 2 ** 32), drawWithFaultScenarios(seed, durationMs));
  const grayPlan = withGrayFailures(seededRandom(seed + 0.4375 * 2 ** 32), basePlan);
  const plan = withOperatorErrors(seededRandom(seed + 0.375 * 2 ** 32), grayPlan, operatorErrors);
  const api = drawApi(seededRandom(seed + 0.75 * 2 ** 32), durationMs, features);
  const rolesRandom = seededRandom(seed + 0.875 * 2 ** 32);
  const yieldsRandom = seededRandom(seed + 0.0625 * 2 ** 32);
  // Seeds without forced yields cover the fast paths, which production takes almost always.
  const yields = yieldsRandom.chance(api ? 0.6 : 0.2) ? drawYields(yieldsRandom) : undefined;
  const roles = rolesRandom.chance(0.2) ? rolesRandom.uint32() : undefined;
  const valuesRandom = seededRandom(seed + 0.3125 * 2 ** 32);
  // Beside the full API workload, only two key-value clients remain, or one if there are applications.
  const scripts = plan.scripts
    .slice(0, api && (api.programs.length > 0 ? 1 : 2))
    .map((script) => (features.includes('large-values') ? withLargeValues(valuesRandom, script) : script));
  return { ...plan, features, yields, roles, scripts, api: api && yields ? withCompactionRaces(yieldsRandom, api, durationMs) : api };
}

/** Adds hung disks or starvation to one plan in five. Each failure hits one, two or all machines. */
function withGrayFailures(random: Random, plan: Plan): Plan {
  if (!random.chance(0.2)) return plan;
  const faults = [...plan.faults];
  for (let atMs = 6000 * random.float(); atMs < plan.durationMs; atMs += 4000 + 8000 * random.float()) {
    const forMs = random.between(1000, 8000);
    const stopMs = pick(random, [90, 190, 490]);
    const isHung = random.chance(0.5);
    const machines = shuffled(random, range(plan.members));
    for (const machine of pick(random, [[LEADER], machines.slice(0, 1), machines.slice(0, 2), machines]))
      faults.push(isHung ? { kind: 'hang-disk', atMs, machine, forMs } : { kind: 'starve', atMs, machine, stopMs, forMs });
  }
  return { ...plan, faults: faults.sort((a, b) => a.atMs - b.atMs) };
}

/**
 * Adds operator errors to two out of five plans that have a fixed membership of at least three. It reduces the number
 * of victims, because victims and members that lose their state must together remain a minority.
 */
function withOperatorErrors(random: Random, plan: Plan, kinds: readonly OperatorErrorKind[]): Plan {
  if (kinds.length === 0 || plan.membership !== 'fixed' || plan.members < 3 || !random.chance(0.4)) return plan;
  const victims = plan.victims.slice(0, Math.floor((plan.members - 1) / 2) - 1);
  const isKept = (fault: Fault): boolean => !(fault.kind === 'rot' || fault.kind === 'lose-disk') || victims.includes(fault.machine);
  const faults = [...plan.faults.filter(isKept), ...drawOperatorErrors(random, plan, kinds)].sort((a, b) => a.atMs - b.atMs);
  return { ...plan, membership: 'rejoin', victims, faults };
}

/**
 * Adds fault scenarios to two out of five plans with at least three members. Half of those drop all other recoverable
 * faults, because logs diverge furthest when nothing interrupts a scenario.
 */
function drawWithFaultScenarios(seed: number, durationMs: number): Plan {
  const plan = drawBase(seed, durationMs);
  const random = seededRandom(seed + 2 ** 31);
  if (plan.members < 3 || !random.chance(0.4)) return plan;
  const hasOnlyScenarios = random.chance(0.5);
  const faults = [
    ...plan.faults.filter(({ kind }) => !hasOnlyScenarios || !RECOVERABLE.includes(kind)),
    ...drawFaultScenarios(random, durationMs),
  ];
  faults.sort((a, b) => a.atMs - b.atMs);
  return random.chance(0.4) ? withShortTimeouts(random, { ...plan, faults }) : { ...plan, faults };
}

/**
 * Enables lease reads in a quarter of the plans. Clocks drift up to the configured bound, and fault scenarios test
 * whether leader leases expire in time.
 */
function withLeaseReads(random: Random, plan: Plan): Plan {
  if (plan.members < 2 || !random.chance(0.25)) return plan;
  const leaseDrift = pick(random, [0.02, 0.1, 0.2]);
  // A leader lease has the smallest safety margin when the leader's clock is slow and all other clocks are fast.
  const slow = random.chance(0.6) ? random.below(plan.machines.length) : undefined;
  const drawDrift = (index: number): number => {
    const any = pick(random, [-1, 1, 2 * random.float() - 1]);
    return slow === undefined ? any : index === slow ? -1 : 1;
  };
  const machines = plan.machines.map(({ syncMs }, index) => ({ syncMs, clockRate: 1 + leaseDrift * drawDrift(index) }));
  const hasOnlyScenarios = random.chance(0.5);
  const faults = plan.faults.filter(({ kind }) => !hasOnlyScenarios || !RECOVERABLE.includes(kind));
  const scenarios = plan.members < 3 ? [] : drawFaultScenarios(random, plan.durationMs, ['lease']);
  const scripts = random.chance(0.7) ? plan.scripts.map((script) => shortenTimeouts(random, script)) : plan.scripts;
  return { ...plan, leaseDrift, machines, scripts, faults: [...faults, ...scenarios].sort((a, b) => a.atMs - b.atMs) };
}

function drawFaultScenarios(random: Random, durationMs: number, kinds: readonly FaultScenarioKind[] = FAULT_SCENARIOS): Fault[] {
  const chosenKinds = shuffled(random, kinds).slice(0, random.between(1, 3));
  const meanGapMs = pick(random, [2500, 5000]);
  const scenarios: Fault[] = [];
  for (let atMs = 2000 + meanGapMs * random.float(); atMs < durationMs; atMs += meanGapMs * (0.6 + 0.8 * random.float()))
    scenarios.push({ kind: 'duel', atMs, how: pick(random, chosenKinds), seed: random.uint32() });
  return scenarios;
}

/**
 * Gives clients short timeouts and often makes the log small, so that the uncommitted tail of an isolated leader can
 * outgrow a segment and the in-memory cache of entries.
 */
function withShortTimeouts(random: Random, plan: Plan): Plan {
  const scripts = plan.scripts.map((script) => shortenTimeouts(random, script));
  const small = { segmentBytes: pick(random, [512, 1 << 10, 4 << 10]), recentBytes: pick(random, [256, 1 << 10]) };
  return { ...plan, scripts, sizes: random.chance(0.6) ? { ...plan.sizes, ...small } : plan.sizes };
}

/**
 * Makes a client time out quickly without failing over, so that an isolated leader keeps receiving requests and its log
 * grows.
 */
function shortenTimeouts(random: Random, script: Script): Script {
  return script.map((line) => ({ ...line, timeoutMs: random.between(30, 200), stays: true }));
}

/** Draws the cluster, the network, the independent faults and the key-value clients. The other parts are added to this plan. */
function drawBase(seed: number, durationMs: number): Plan {
  const random = seededRandom(seed);
  const members = pick(random, [1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5, 6, 7]);
  const membership = drawMembership(random, members);
  const size = members + (membership === 'changing' ? random.between(1, 2) : 0);
  const drifts = random.chance(0.3);
  const lost = membership === 'fixed' ? random.below(Math.floor((members - 1) / 2) + 1) : 0;
  const victims = shuffled(random, range(members)).slice(0, lost);
  const syncHigh = pick(random, [0.2, 1, 5, 20]);
  return {
    seed,
    features: [],
    members,
    membership,
    machines: range(size).map(() => ({ clockRate: drifts ? 0.9 + 0.2 * random.float() : 1, syncMs: [syncHigh / 4, syncHigh] })),
    victims,
    sizes: {
      memtableBytes: pick(random, [4 << 10, 16 << 10, 64 << 10, 1 << 20]),
      // Even the short values of most workloads then go to value files.
      separateValueBytes: 12,
      segmentBytes: pick(random, [4 << 10, 16 << 10, 1 << 20]),
      recentBytes: pick(random, [1 << 10, 16 << 10, 1 << 20]),
      keptEntries: pick(random, [0, 10, 100, 5000]),
    },
    preemption: pick(random, [0, 0, 0.02, 0.2]),
    weather: drawNetworkConditions(random),
    durationMs,
    faults: drawFaults(random, { members, size, membership, victims }, durationMs),
    scripts: drawScripts(random, durationMs),
    leaseDrift: undefined,
    api: undefined,
  };
}

function drawMembership(random: Random, members: number): Plan['membership'] {
  const roll = random.float();
  if (roll < 0.15) return 'changing';
  return roll < 0.25 && members >= 3 ? 'rejoin' : 'fixed';
}

function drawNetworkConditions(random: Random): NetworkConditions {
  const low = pick(random, [0.1, 1, 5]);
  return {
    delayMs: [low, low * pick(random, [1.5, 3, 10])],
    loss: pick(random, [0, 0, 0.001, 0.02, 0.15]),
    duplication: pick(random, [0, 0, 0.02, 0.2]),
    datagram: random.chance(0.25),
  };
}

interface Cluster extends Pick<Plan, 'members' | 'membership' | 'victims'> {
  readonly size: number;
}

function drawFaults(random: Random, cluster: Cluster, durationMs: number): Fault[] {
  const kinds = shuffled(random, RECOVERABLE).slice(0, random.between(0, 5));
  const faults: Fault[] = [];
  for (const kind of kinds) {
    const meanGapMs = pick(random, [1000, 3000, 8000]);
    for (let atMs = meanGapMs * random.float() * 2; atMs < durationMs; atMs += meanGapMs * (0.2 + 1.6 * random.float()))
      faults.push(drawFault(random, kind, atMs, cluster.size));
  }
  for (const machine of cluster.victims) {
    const atMs = random.float() * durationMs;
    if (random.chance(0.4)) faults.push({ kind: 'lose-disk', machine, atMs });
    else faults.push({ kind: 'rot', machine, atMs, what: random.chance(0.5) ? 'flip' : 'misdirect', seed: random.uint32() });
  }
  if (cluster.membership !== 'fixed') faults.push(...drawMembershipChanges(random, cluster, durationMs));
  return faults.sort((a, b) => a.atMs - b.atMs);
}

/**
 * Draws membership changes. A `changing` plan adds, promotes and removes members; a `rejoin` plan replaces a member
 * that lost its disk.
 */
function drawMembershipChanges(random: Random, { members, size, membership }: Cluster, durationMs: number): Fault[] {
  const changes: Fault[] = [];
  const meanGapMs = pick(random, [2000, 5000]);
  for (let atMs = 2000 + meanGapMs * random.float(); atMs < durationMs; atMs += meanGapMs * (0.5 + random.float())) {
    const machine = random.below(size);
    const roll = random.below(4);
    if (membership === 'rejoin') changes.push({ kind: 'rejoin', atMs, machine, downMs: 200 + 2000 * random.float() });
    else if (roll < 2 && size > members)
      changes.push({ kind: 'add-member', atMs, machine: random.between(members, size - 1), asLearner: random.chance(0.6) });
    else changes.push({ kind: roll === 2 ? 'promote-member' : 'remove-member', atMs, machine });
    // Only one rejoin per plan: a cluster is guaranteed to survive the loss of a second disk only after it has
    // recovered from the first.
    if (membership === 'rejoin') break;
  }
  return changes;
}

function drawFault(random: Random, kind: FaultKind, atMs: number, size: number): Fault {
  const machine = random.chance(0.3) ? LEADER : random.below(size);
  const mode = pick(random, CRASH_MODES);
  const forMs = 200 * Math.exp(random.float() * 4); // 0.2 to 11 s, log-uniform
  const downMs = 20 * Math.exp(random.float() * 5.5); // 20 ms to 5 s, log-uniform
  switch (kind) {
    case 'crash':
      return { kind, atMs, machine, mode, downMs };
    case 'crash-at-change':
      return { kind, atMs, machine, changes: random.between(1, 40), mode, downMs };
    case 'crash-at-message':
      return { kind, atMs, machine, message: pick(random, CRASH_TRIGGER_MESSAGES), leaves: random.chance(0.5), mode, downMs };
    case 'power-cut':
      return { kind, atMs, mode, downMs };
    case 'kill':
    case 'restart':
      return { kind, atMs, machine, downMs };
    case 'pause':
      return { kind, atMs, machine, forMs };
    case 'partition':
      return drawPartition(random, atMs, size, forMs);
    case 'clog':
      return { kind, atMs, from: machine, to: random.below(size), forMs };
    case 'slow-disk':
      return { kind, atMs, machine, callMs: pick(random, [5, 50, 500, 3000]), forMs };
    case 'disk-trouble':
      return drawDiskErrors(random, atMs, machine, forMs);
    case 'clock-jump':
      return { kind, atMs, machine, byMs: (random.float() - 0.5) * 7_200_000 };
    default:
      return { kind: 'move-leader', atMs, to: random.below(size) };
  }
}

/**
 * Draws a one-way or two-way partition. It separates the leader or a random group either from all other machines or
 * from just one (a partial partition).
 */
function drawPartition(random: Random, atMs: number, size: number, forMs: number): Fault {
  const order = shuffled(random, range(size));
  const both = random.chance(0.6);
  if (random.chance(0.4))
    return { kind: 'partition', atMs, from: [LEADER], to: random.chance(0.5) ? order : order.slice(0, 1), both, forMs };
  const cut = random.between(1, Math.max(1, size - 1));
  const [from, rest] = [order.slice(0, cut), order.slice(cut)];
  const to = random.chance(0.5) ? rest : rest.slice(0, 1);
  return { kind: 'partition', atMs, from, to, both, forMs };
}

function drawDiskErrors(random: Random, atMs: number, machine: number, forMs: number): Fault {
  const chance = pick(random, [0.01, 0.1, 1]);
  const calls: readonly FsOperationKind[] = pick(random, [
    ['sync'],
    ['write'],
    ['read', 'readFile'],
    ['sync', 'write', 'open', 'rename', 'syncDirectory'],
  ]);
  const isFull = calls.includes('write') && random.chance(0.6);
  return { kind: 'disk-trouble', atMs, machine, code: isFull ? 'no-space' : 'io', calls, chance, forMs };
}
