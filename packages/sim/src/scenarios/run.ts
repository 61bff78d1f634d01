// Selects and runs the scripted scenario of a seed. Scenarios reach what the 30 seconds of a plan cannot: weeks of
// time, thousands of calls at once, several clusters, or the loss of a majority. They always use gRPC.
//
// Each scenario is a script with randomized parameters and faults that targets one guarantee:
//
// - access.ts: no unauthorized request succeeds while members restart, join or recover.
// - audit.ts: the audit log has one true line for each acknowledged write, or reports the gap.
// - repair.ts: a repaired store is consistent, and etcd's procedure for NOSPACE frees the space.
// - periodic-sync.ts: an embedded store that syncs once a second keeps a prefix of its writes through power failures.
// - exactly-once.ts: no write of the typed API fails or is applied twice while members fail.
// - batched-gets.ts: gets that share requests stay linearizable while members fail.
// - mass-expiry.ts: no call fails, or sees an expired key, while a backlog of them is being deleted.
// - records.ts: an index agrees with its records through writes, expiry, migrations and crashes.
// - job-groups.ts: the jobs of a group run one at a time and in order, together with the queue's other features.
// - job-failures.ts: a worker that lives reports each failure that it has stored, once.
// - job-steps.ts: each transactional step is applied once and in order, and no job replays the steps of another.
// - job-programs.ts: a generated handler with steps has the effects that it has without a queue.
// - registrations.ts: a registered key exists exactly while its process runs, and never replaces a successor's.
// - stress.ts: the cluster stays available through silent connections, slow disks, stalls and large requests.
// - backup.ts: a restore reproduces a state that the cluster really had, or is rejected.
// - backup-closes.ts: if an embedded store closes without a report, a restore has every acknowledged write.
// - deployments.ts: a store that restores itself loses no write to a kill or an overlap.
// - standby.ts: a standby keeps what it has reported, and can be promoted without the backup target.
// - copies.ts: processes on copies of the volumes do not affect the original cluster.
// - leadership.ts: clients notice neither one slow disk nor, for long, a crashed leader, and the preferred member leads.
// - gray.ts: clients leave a member that is half alive, its probes say so, and no put is applied twice.
// - wide-area.ts: a majority keeps its leader and serves across long, thin and lossy links.
// - low-space.ts: automatic history compaction prevents rejected writes, and keeps the last hour.
// - membership.ts: automatic membership loses no write, never forms a second cluster, and converges.
// - honest.ts: no burst of a well-behaved client fails or stalls.
// - tenants.ts: a careless tenant neither fails nor delays a quiet one, and a revoked watch ends.
// - order.ts: no write to a key is applied after a later one, whatever delays, repeats or abandons it.
// - thresholds.ts: writes keep their order and leases live, whichever paths the drawn sizes and times select.
//
// The world checks Raft's invariants and every fail-stop. A *witness*, which is a client that reads and writes beside the
// scenario, has its history checked for linearizability. At the end, each member's derived state is checked.
import { seededRandom } from '@distrokv/base';
import { checkIndexes } from '../checkers/settled.ts';
import type { Evidence, EvidenceKind } from '../evidence.ts';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { drawYields } from '../world/forced-yields.ts';
import { accessScenario } from './access.ts';
import { auditScenario } from './audit.ts';
import { backupClonesScenario, backupFaultsScenario, backupWeeksScenario } from './backup.ts';
import { backupClosesScenario } from './backup-closes.ts';
import { deploymentsScenario } from './deployments.ts';
import { batchedGetsScenario } from './batched-gets.ts';
import { copiesScenario } from './copies.ts';
import { World } from '../world/world.ts';
import { crashedLeaderScenario, leaderPriorityScenario, slowDiskScenario } from './leadership.ts';
import { exactlyOnceScenario } from './exactly-once.ts';
import { frozenLeaderScenario, grayScenario } from './gray.ts';
import { honestScenario } from './honest.ts';
import { lowSpaceScenario } from './low-space.ts';
import { massExpiryScenario } from './mass-expiry.ts';
import { standbyScenario } from './standby.ts';
import { autoRecoveryScenario, membershipScenario } from './membership.ts';
import { bookingsScenario } from './bookings.ts';
import { periodicSyncScenario } from './periodic-sync.ts';
import { recordsScenario } from './records.ts';
import { jobFailuresScenario } from './job-failures.ts';
import { jobGroupsScenario } from './job-groups.ts';
import { jobProgramsScenario } from './job-programs.ts';
import { jobStepsScenario } from './job-steps.ts';
import { registrationsScenario } from './registrations.ts';
import { repairScenario } from './repair.ts';
import { ScenarioWitness } from './scenario-witness.ts';
import { sweepScenario } from './sweep.ts';
import { tenantsScenario } from './tenants.ts';
import { orderScenario } from './order.ts';
import { thresholdsScenario } from './thresholds.ts';
import { burstAfterStallScenario, largeRequestsScenario, silentConnectionsScenario, slowDiskLeasesScenario } from './stress.ts';
import { wideAreaScenario } from './wide-area.ts';

export type ScenarioName =
  | 'access'
  | 'audit'
  | 'auto-recovery'
  | 'copies'
  | 'registrations'
  | 'job-groups'
  | 'job-failures'
  | 'job-steps'
  | 'job-programs'
  | 'repair'
  | 'periodic-sync'
  | 'exactly-once'
  | 'batched-gets'
  | 'mass-expiry'
  | 'records'
  | 'bookings'
  | 'silent-connections'
  | 'slow-disk-leases'
  | 'slow-disk'
  | 'crashed-leader'
  | 'leader-priority'
  | 'gray'
  | 'frozen-leader'
  | 'burst-after-stall'
  | 'large-requests'
  | 'backup-faults'
  | 'backup-clones'
  | 'backup-weeks'
  | 'backup-closes'
  | 'deployments'
  | 'standby'
  | 'low-space'
  | 'membership'
  | 'sweep'
  | 'honest'
  | 'tenants'
  | 'order'
  | 'thresholds'
  | 'wide-area';

type Scenario = (cluster: World, seed: number, witness: ScenarioWitness) => Promise<void>;

const SCENARIOS: Readonly<Record<ScenarioName, Scenario>> = {
  access: accessScenario,
  audit: auditScenario,
  'auto-recovery': autoRecoveryScenario,
  copies: copiesScenario,
  registrations: registrationsScenario,
  'job-groups': jobGroupsScenario,
  'job-failures': jobFailuresScenario,
  'job-steps': jobStepsScenario,
  'job-programs': jobProgramsScenario,
  repair: repairScenario,
  'periodic-sync': periodicSyncScenario,
  'exactly-once': exactlyOnceScenario,
  'batched-gets': batchedGetsScenario,
  'mass-expiry': massExpiryScenario,
  records: recordsScenario,
  bookings: bookingsScenario,
  'silent-connections': silentConnectionsScenario,
  'slow-disk-leases': slowDiskLeasesScenario,
  'slow-disk': slowDiskScenario,
  'crashed-leader': crashedLeaderScenario,
  'leader-priority': leaderPriorityScenario,
  gray: grayScenario,
  'frozen-leader': frozenLeaderScenario,
  'burst-after-stall': burstAfterStallScenario,
  'large-requests': largeRequestsScenario,
  'backup-faults': backupFaultsScenario,
  'backup-clones': backupClonesScenario,
  'backup-weeks': backupWeeksScenario,
  'backup-closes': backupClosesScenario,
  deployments: deploymentsScenario,
  standby: standbyScenario,
  'low-space': lowSpaceScenario,
  membership: membershipScenario,
  sweep: sweepScenario,
  honest: honestScenario,
  tenants: tenantsScenario,
  order: orderScenario,
  thresholds: thresholdsScenario,
  'wide-area': wideAreaScenario,
};

/**
 * No witness runs in the background of these. `gray` and `thresholds` have their own, and `order` starts it once it has
 * enabled authentication. The others restore older data on purpose, so their witness begins after the recovery.
 */
const UNWITNESSED: readonly ScenarioName[] = [
  'auto-recovery',
  'periodic-sync',
  'gray',
  'order',
  'thresholds',
  'backup-faults',
  'backup-clones',
  'backup-weeks',
  'backup-closes',
  'deployments',
  'standby',
];

/** These scenarios tolerate calls that fail, so they would otherwise pass if none reached their checker. */
const NEEDED_EVIDENCE: Readonly<Partial<Record<ScenarioName, readonly EvidenceKind[]>>> = {
  access: ['denied calls'],
  audit: ['audited writes'],
  tenants: ['revoked watches'],
};

export const SCENARIO_NAMES = Object.keys(SCENARIOS) as readonly ScenarioName[];

/** The stress scenarios vary little between seeds, so each runs only once or twice per 50 seeds. */
const STRESS: readonly ScenarioName[] = [
  'silent-connections',
  'slow-disk-leases',
  'burst-after-stall',
  'large-requests',
  'silent-connections',
];
const BACKUP: readonly ScenarioName[] = ['backup-faults', 'backup-clones', 'backup-faults', 'backup-weeks', 'backup-faults'];

export interface ScenarioReport {
  readonly violation: Violation | undefined;
  /** The trace hash, which is equal for identical runs. */
  readonly hash: string;
  readonly lines: readonly string[];
  readonly simulatedMs: number;
  readonly evidence: Readonly<Evidence>;
}

/**
 * Returns the scenario that a seed includes. About four out of every ten seeds have one. The modulus of a line sets how often its
 * scenario runs, and the first line that matches wins.
 */
export function scenarioOf(seed: number): ScenarioName | undefined {
  if (seed % 200 === 64) return 'copies';
  if (seed % 100 === 58) return 'registrations';
  if (seed % 100 === 78) return 'job-groups';
  if (seed % 100 === 88) return 'job-failures';
  if (seed % 100 === 98) return 'job-steps';
  if (seed % 100 === 99) return 'job-programs';
  if (seed % 200 === 38) return 'repair';
  if (seed % 100 === 54) return 'periodic-sync';
  if (seed % 50 === 24) return 'backup-closes';
  if (seed % 100 === 86) return 'deployments';
  if (seed % 100 === 36) return 'exactly-once';
  if (seed % 100 === 34) return 'order';
  if (seed % 100 === 56) return 'batched-gets';
  if (seed % 200 === 196) return 'mass-expiry';
  if (seed % 100 === 42) return 'records';
  if (seed % 100 === 92) return 'bookings';
  if (seed % 100 === 29) return 'audit';
  if (seed % 100 === 46) return 'standby';
  if (seed % 100 === 51) return 'membership';
  if (seed % 200 === 72) return 'tenants';
  if (seed % 50 === 17) return 'thresholds';
  if (seed % 50 === 13) return 'sweep';
  if (seed % 80 === 26) return 'honest';
  if (seed % 200 === 82) return 'low-space';
  if (seed % 200 === 112) return 'slow-disk';
  if (seed % 200 === 114) return 'crashed-leader';
  if (seed % 200 === 116) return 'leader-priority';
  if (seed % 200 === 118) return 'frozen-leader';
  if (seed % 50 === 26) return 'wide-area';
  if (seed % 25 === 19) return 'gray';
  if (seed % 10 === 0) return STRESS[(seed / 10) % STRESS.length];
  if (seed % 10 === 5) return BACKUP[((seed - 5) / 10) % BACKUP.length];
  if (seed % 200 === 68) return 'auto-recovery';
  return seed % 10 === 3 || seed % 10 === 7 ? 'access' : undefined;
}

/**
 * Runs a scenario. The run is deterministic only if the modules that the server imports lazily are already loaded; see
 * host/preload.ts.
 */
export async function runScenario(name: ScenarioName, seed: number, keepsLines = false): Promise<ScenarioReport> {
  const random = seededRandom(seed + 0.1875 * 2 ** 32);
  const yields = pick(random, [undefined, drawYields(random)]);
  const world = new World({
    seed: random.uint32(),
    usesGrpc: true,
    yields,
    keepsLines,
    socketDelayMs: ['large-requests', 'sweep', 'honest', 'tenants', 'thresholds', 'wide-area'].includes(name) ? 0.01 : 1,
  });
  await world.run(async () => {
    const witness = new ScenarioWitness(world);
    if (!UNWITNESSED.includes(name)) witness.start();
    await SCENARIOS[name](world, seed, witness);
    await witness.stop();
    for (const kind of ['register operations' as const, ...(NEEDED_EVIDENCE[name] ?? [])])
      if (!world.evidence[kind]) throw new Violation('liveness', `the scenario had no ${kind} to judge`);
    world.yields.stop();
    await checkIndexes(world.machines.filter(({ disk }) => !disk.isCorrupt));
  });
  const { violation, time, trace, evidence } = world;
  return { violation, evidence, hash: trace.hash, lines: [...trace.lines], simulatedMs: time.monotonicMs() };
}
