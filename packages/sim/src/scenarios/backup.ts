// The backup scenarios: faults in the cluster and the backup target, cloned clusters that share a target, and retention
// over several weeks. checkers/restore.ts has the checks.
import { defined, seededRandom } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Archive, type RestorePoint, ServerError, type Timeline, followBackup, listTimelines } from '@distrokv/server';
import { pick, range, shuffled } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { EventGate } from '../world/event-gate.ts';
import { BackupWriter, type State, stateOf } from '../workload/backup-writer.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';
import type { ScenarioWitness } from './scenario-witness.ts';
import type { Machine } from '../world/machine.ts';
import { BACKUP_RECOVERY_MS, ObjectStore, STORE_FAULTS } from '../world/object-store.ts';
import {
  BACKUP_SIZES,
  type Target,
  checkRestorePoint,
  isStateOf,
  restore,
  restoredState,
  spareMachine,
  startAndRead,
} from '../checkers/restore.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

export class BackupFixture {
  readonly cluster: World;
  readonly writer: BackupWriter;
  readonly store: ObjectStore;
  readonly target: Target;
  readonly settings: NonNullable<Machine['backup']>;
  isClockAccurate = true;

  constructor(cluster: World, size: number, periods: { readonly everyMs: number; readonly keepMs: number }) {
    const { random, time } = cluster;
    this.cluster = cluster;
    this.writer = new BackupWriter(cluster, 'production');
    this.store = new ObjectStore(time.timers, seededRandom(random.uint32()));
    this.target = { place: this.store.client(new EventGate()), keys: random.chance(0.5) ? [random.bytes(32)] : undefined };
    this.settings = { store: this.store, keys: this.target.keys, ...periods };
    // A longer heartbeat interval makes it cheap to simulate minutes.
    for (let i = 0; i < size; i++) cluster.addMachine(size, BACKUP_SIZES, { heartbeatMs: 500, electionMs: 2500 });
    this.start(cluster);
  }

  start({ machines }: World): void {
    for (const machine of machines) {
      machine.backup = this.settings;
      machine.start();
    }
  }

  timelines(): Promise<Timeline[]> {
    return listTimelines(new Archive(this.target.place, { keys: this.target.keys }));
  }

  /** Waits until a timeline contains all of the cluster's writes, and checks that restoring it reproduces them. */
  async expectComplete(cluster: World): Promise<Timeline> {
    const { time } = cluster;
    const expected = await stateOf(cluster, await untilLeader(cluster));
    const [before, deadlineMs] = [await this.timelines(), time.monotonicMs() + BACKUP_RECOVERY_MS];
    for (const tried = new Set<string>(); time.monotonicMs() < deadlineMs; await cluster.sleep(5000))
      for (const timeline of await this.timelines()) {
        const { id, head, end } = timeline;
        const isFresh = (head?.clockMs ?? 0) > (before.find((each) => each.id === id)?.head?.clockMs ?? 0);
        if (!isFresh || end.revision !== expected.revision || tried.has(`${id} ${end.index}`)) continue;
        tried.add(`${id} ${end.index}`);
        const state = await restoredState(cluster, this.target, { cluster: id });
        if (isSame(state, expected)) return timeline;
      }
    throw new Violation(
      'backup',
      `no timeline restores the latest state (revision ${expected.revision}) ${BACKUP_RECOVERY_MS / 1000} s after all faults ended`,
    );
  }

  /** Restores a point and checks the result. Returns false if the restore was rejected. */
  async checkRestore(point: RestorePoint): Promise<boolean> {
    const state = await restoredState(this.cluster, this.target, point);
    if (state instanceof ServerError) return false;
    if (!(await isStateOf(this.cluster, state)))
      throw new Violation(
        'backup',
        `restoring ${JSON.stringify(point)} produced keys that the cluster never had at revision ${state.revision}: ${state.keys}`,
      );
    checkRestorePoint(point, state, this.writer.acknowledged, this.isClockAccurate);
    return true;
  }

  /** Checks random restore points of every kind, within and just outside the timeline's range. */
  async checkRandomPoints({ first, end, gaps }: Timeline, count: number): Promise<void> {
    const { random } = this.cluster;
    const { acknowledged } = this.writer;
    for (let i = 0; i < count; i++) {
      const near = pick(random, acknowledged);
      const point = pick<RestorePoint>(random, [
        { revision: random.between(1, end.revision + 1) },
        { position: { index: random.between(1, end.index + 1), commands: pick(random, [undefined, 1, 2]) } },
        { timeMs: near.endMs + random.between(-2000, 6000) },
        { timeMs: near.endMs + 3500 },
      ]);
      const { revision = 0, position } = point;
      const isInside =
        (revision > first.revision && revision <= end.revision) ||
        (position && position.index > first.index && position.index <= end.index);
      if (!(await this.checkRestore(point)) && isInside === true && gaps.length === 0)
        throw new Violation('backup', `restoring ${JSON.stringify(point)} was rejected although the backup has no gaps`);
    }
  }
}

function isSame(state: State | ServerError, expected: State): boolean {
  return !(state instanceof ServerError) && JSON.stringify(state) === JSON.stringify(expected);
}

const FAULTS: Readonly<Record<string, (fixture: BackupFixture, machine: Machine) => Promise<void>>> = {
  'a member crashes': async ({ cluster }, machine) => {
    machine.crash(pick(cluster.random, ['killed', 'lost', 'torn'] as const));
    await cluster.sleep(15_000 * cluster.random.float());
    machine.start();
  },
  'all members lose power': async ({ cluster }) => {
    for (const machine of cluster.machines) machine.crash('lost');
    await cluster.sleep(30_000 * cluster.random.float());
    for (const machine of cluster.machines) machine.start();
  },
  'a member is stopped gracefully': async ({ cluster }, machine) => {
    const startMs = cluster.time.monotonicMs();
    await machine.stop();
    const tookMs = cluster.time.monotonicMs() - startMs;
    if (tookMs > 10_000) throw new Violation('backup', `graceful shutdown took ${tookMs.toFixed(0)} ms`);
    machine.start();
  },
  'a member is paused': ({ cluster }, machine) => machine.pause(15_000 * cluster.random.float()),
  'a member rejoins with an empty disk': async ({ cluster }, machine) => {
    if (cluster.machines.length < 3) return;
    await untilHealthy(cluster);
    machine.crash('lost');
    machine.rejoin();
    await cluster.sleep(3000);
    machine.start();
    await cluster.sleep(10_000);
    await untilHealthy(cluster);
  },
  'a disk is slow': async ({ cluster }, { disk }) => {
    disk.callMs = 50;
    await cluster.sleep(10_000);
    disk.callMs = 0;
  },
  'peer connections go silent': async (_, machine) => machine.silencePeerConnections(),
  'a wall clock jumps': async (fixture, machine) => {
    fixture.isClockAccurate = false;
    machine.clock.wallOffsetMs += Math.round((fixture.cluster.random.float() - 0.5) * 30 * DAY_MS);
  },
};

/** The cluster and the backup target fail independently while a standby follows the backup. */
export async function backupFaultsScenario(cluster: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const { random, trace } = cluster;
  const fixture = new BackupFixture(cluster, pick(random, [1, 3, 3]), {
    everyMs: pick(random, [15_000, HOUR_MS]),
    keepMs: pick(random, [30_000, HOUR_MS]),
  });
  const { store, writer, target } = fixture;
  await untilHealthy(cluster);
  await fixture.expectComplete(cluster);
  const { cluster: standby, ...options } = spareMachine(cluster, target);
  const stop = new AbortController();
  const following = followBackup({ ...options, signal: stop.signal, onProgress: () => {}, onStatus: () => {} });
  cluster.spawn(async () => void (await following));
  await cluster.sleep(1000);
  cluster.yields.start();
  const endMs = cluster.time.monotonicMs() + 70_000;
  const repeat = async (work: () => Promise<void>): Promise<void> => {
    for (; cluster.time.monotonicMs() < endMs; await cluster.sleep(12_000 * random.float())) await work();
  };
  const faults = shuffled(random, Object.entries(FAULTS)).slice(0, random.between(1, 4));
  const breakCluster = async (): Promise<void> => {
    const [name, inject] = pick(random, faults);
    trace.note('fault', name);
    await inject(fixture, random.chance(0.6) ? await untilLeader(cluster) : pick(random, cluster.machines));
  };
  const breakTarget = async (): Promise<void> => {
    store.fault = pick(random, [...STORE_FAULTS, undefined]);
    trace.note('fault', `backup target: ${store.fault ?? 'healthy'}`);
    await cluster.sleep(20_000 * random.float());
    store.fault = undefined;
  };
  await Promise.all([writer.writeFor(70_000), repeat(breakCluster), repeat(breakTarget)]);
  cluster.yields.stop();
  await untilHealthy(cluster);
  // The backup may still be lagging, in which case this restore may be rejected.
  await fixture.checkRestore({ timeMs: Math.floor(cluster.time.wallMs()) });
  await cluster.sleep(8000); // Let writes that timed out be applied or dropped.
  await fixture.expectComplete(cluster);
  const timelines = await fixture.timelines();
  if (timelines.length > 1) throw new Violation('backup', `a single cluster wrote ${timelines.length} timelines`);
  await fixture.checkRandomPoints(defined(timelines[0], 'a timeline'), 6);
  await cluster.sleep(60_000); // Let the standby's call to an unresponsive target time out.
  stop.abort();
  await following;
  if (!isSame(await startAndRead(standby), await stateOf(cluster, await untilLeader(cluster))))
    throw new Violation('backup', 'the standby did not start with the latest state although it had time to catch up');
  if (cluster.random.float() < 0.5) await loseSegment(fixture);
  await stopAllMembers(fixture);
  await witness.checkRestored(standby);
}

/** The newest segment disappears from the target. After the next write, the latest state must be restorable again. */
async function loseSegment(fixture: BackupFixture): Promise<void> {
  const { cluster, target } = fixture;
  const segment = (await target.place.list('')).findLast(({ name }) => name.includes('/segments/'));
  if (segment === undefined) return;
  cluster.trace.note('fault', `${segment.name} is lost`);
  await target.place.remove(segment.name);
  await cluster.operator.unary(await untilLeader(cluster), pb.Auth.methods.roleAdd, { name: 'after the loss' });
  await cluster.sleep(12_000);
  await fixture.expectComplete(cluster);
}

/** All members stop gracefully while clients write. The backup must then have every acknowledged write. */
async function stopAllMembers({ cluster, writer, target }: BackupFixture): Promise<void> {
  const { random, machines } = cluster;
  const [atMs, spreadMs] = [1000 * random.float(), pick(random, [0, 20, 1000])];
  cluster.trace.note('fault', `all members stop within ${spreadMs} ms`);
  await Promise.all([
    ...range(6).map(() => writer.writeFor(2000)),
    ...machines.map((machine) => cluster.sleep(atMs + spreadMs * random.float()).then(() => machine.stop())),
  ]);
  const state = await restoredState(cluster, target, {});
  if (state instanceof ServerError) throw new Violation('backup', `the backup of a stopped cluster cannot be restored: ${state.message}`);
  const lost = writer.acknowledged.find(({ revision, role }) =>
    role === undefined ? revision > state.revision : !state.roles.includes(role),
  );
  if (lost) throw new Violation('backup', `a graceful stop of all members left ${JSON.stringify(lost)} out of the backup`);
  for (const machine of machines) machine.start();
  await untilHealthy(cluster);
}

/**
 * Recovery drills that back up to production's target by mistake: two clusters restored from the same point, or a clone
 * of production's volumes. Their data must never mix.
 */
export async function backupClonesScenario(cluster: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const { random, trace } = cluster;
  const fixture = new BackupFixture(cluster, pick(random, [1, 3]), { everyMs: 15_000, keepMs: pick(random, [20_000, HOUR_MS]) });
  const { writer, target } = fixture;
  await untilHealthy(cluster);
  await writer.writeFor(10_000);
  const original = await fixture.expectComplete(cluster);
  const clones: World[] = [];
  const isVolumeClone = random.chance(0.5);
  trace.note('fault', isVolumeClone ? 'the volumes are cloned' : 'one point is restored twice');
  if (isVolumeClone) {
    const clone = cluster.sibling();
    for (const { config, disk } of cluster.machines)
      clone.addMachine(cluster.machines.length, BACKUP_SIZES, config).disk.replace(disk.copy());
    clones.push(clone);
  } else
    for (let i = 0; i < 2; i++) {
      const restored = await restore(cluster, target, { position: { index: original.end.index } });
      if (restored instanceof ServerError) throw restored;
      clones.push(restored);
    }
  for (const clone of clones) fixture.start(clone);
  await Promise.all([writer.writeFor(30_000), ...clones.map((clone, i) => new BackupWriter(clone, `clone${i}`).writeFor(30_000))]);
  const all = [cluster, ...clones];
  const owners = new Set<string>();
  for (const each of all) owners.add((await fixture.expectComplete(each)).id);
  if (!isVolumeClone && (owners.size < all.length || !owners.has(original.id)))
    throw new Violation('backup', 'a restored cluster shares a timeline with another cluster or displaced production from its timeline');
  if (!((await restoredState(cluster, target, {})) instanceof ServerError))
    throw new Violation('backup', 'a restore picked a cluster automatically although several are running');
  for (const { id, first, end } of await fixture.timelines())
    for (const index of [end.index, random.between(first.index, end.index)]) {
      const state = await restoredState(cluster, target, { cluster: id, position: { index } });
      if (state instanceof ServerError) continue;
      const matches = await Promise.all(all.map((each) => isStateOf(each, state)));
      if (!matches.includes(true))
        throw new Violation('backup', `position ${index} of timeline ${id} mixes the data of several clusters: ${state.keys}`);
    }
  await witness.checkRestored(pick(random, clones));
}

/**
 * Runs for three weeks with the default backup interval and retention, and a wall clock that may jump by more than a
 * year. The last week must stay restorable, and little else may be retained.
 */
export async function backupWeeksScenario(cluster: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const { random, time } = cluster;
  const fixture = new BackupFixture(cluster, 1, { everyMs: DAY_MS, keepMs: 7 * DAY_MS });
  const { writer } = fixture;
  const jumps = random.chance(0.7) ? range(3).map(() => random.below(21)) : [];
  await untilHealthy(cluster);
  await fixture.expectComplete(cluster);
  for (let day = 0; day < 21; day++) {
    if (jumps.includes(day)) {
      fixture.isClockAccurate = false;
      (cluster.machines[0] as Machine).clock.wallOffsetMs += pick(random, [-400, -9, 9, 400]) * DAY_MS;
    }
    await cluster.suspend(DAY_MS);
    await writer.writeFor(6000);
    await cluster.sleep(6000);
  }
  const timeline = await fixture.expectComplete(cluster);
  const oldestKept = writer.acknowledged.find(({ endMs, role }) => role === undefined && endMs > time.wallMs() - 7 * DAY_MS);
  if (!oldestKept) throw new Violation('liveness', 'no write of the last week was acknowledged');
  if (!(await fixture.checkRestore({ revision: oldestKept.revision })))
    throw new Violation('backup', `revision ${oldestKept.revision} is less than a week old but cannot be restored`);
  const recent = writer.acknowledged.findLast(({ endMs }) => endMs < time.wallMs() - 3 * DAY_MS);
  if (!recent) throw new Violation('liveness', 'no write was acknowledged before the last three days');
  if (!timeline.bases.some(({ revision }) => revision >= recent.revision))
    throw new Violation('backup', 'no daily base backup has succeeded for three days');
  if (timeline.bases.length > 10)
    throw new Violation('backup', `${timeline.bases.length} daily base backups were kept with a retention of one week`);
  await fixture.checkRandomPoints(timeline, 6);
  const restored = await restore(cluster, fixture.target, { cluster: timeline.id });
  if (restored instanceof ServerError) throw restored;
  await witness.checkRestored(restored);
}
