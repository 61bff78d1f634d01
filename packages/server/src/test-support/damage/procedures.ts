// The recovery paths of the damage sweep. Each follows docs/operations/disaster-recovery.md, and returns the outcome of its
// first command. After a refusal it goes on to the next step, to show that this step exists and that nothing was lost.
import assert from 'node:assert/strict';
import { defined, messageOf, seededRandom } from '@distrokv/base';
import { MemoryFileSystem } from '@distrokv/env';
import { verifyStore } from '@distrokv/lsm';
import type { Machine } from '@distrokv/sim/world';
import { restoreBackup } from '../../operations/backup/restore/point-in-time-restore.ts';
import { planRestore } from '../../operations/backup/restore/restore-plan.ts';
import { promoteStandby } from '../../operations/backup/standby/standby-promotion.ts';
import { removeMarkers } from '../../common/files/data-files.ts';
import { removeTree } from '../../common/files/files.ts';
import type { Loss } from '../../data-dir/losses.ts';
import { prepareRepair } from '../../operations/recovery/offline-repair.ts';
import type { Fixture } from './fixture.ts';
import { DATA, type Site } from './site.ts';
import type { Damage } from './units.ts';
import { type Outcome, expectBackup, expectNamed, expectNewHistory, expectRefusal, expectServed, fingerprint } from './verdict.ts';

/** A member that starts counts the start, and may append to its log and its manifest. These files it must not touch. */
const IMMUTABLE_FILES = /^\/data\/db\/.*\.(sst|val)$/;

/** One run: the damaged disks are mounted, and no member is running. */
export interface Scene {
  readonly site: Site;
  readonly fixture: Fixture;
  /** The member that the operator works on. */
  readonly machine: Machine;
  /** What is damaged on each member. */
  readonly damages: readonly (Damage | undefined)[];
  /** What the commands so far have said is lost. */
  readonly losses: Loss[];
}

/** Runs a command, and returns whether it succeeded. If it refuses, it must have left the data as it was. */
async function attempt(scene: Scene, command: () => Promise<unknown>, files?: RegExp): Promise<boolean> {
  const { machine } = scene;
  const before = await fingerprint(machine.disk.fs, files);
  try {
    await command();
    return true;
  } catch (error) {
    expectRefusal(error);
    const after = await fingerprint(machine.disk.fs, files);
    if (files === IMMUTABLE_FILES) await expectSameStore(scene, before, after);
    else assert.deepEqual(after, before, 'a refusal changes nothing');
    return false;
  }
}

/** Before a member refuses to start, its storage engine may remove obsolete files, flush, and complete an LSM compaction. */
async function expectSameStore(
  { site, machine, fixture }: Scene,
  before: ReadonlyMap<string, number>,
  after: ReadonlyMap<string, number>,
): Promise<void> {
  for (const [path, checksum] of before) assert.equal(after.get(path) ?? checksum, checksum, `a refusal does not change ${path}`);
  const wasLive = (path: string): boolean => fixture.storeFiles[machine.index]?.some((name) => path.endsWith(`/${name}`)) === true;
  const removed = [...before.keys()].filter((path) => !after.has(path) && wasLive(path));
  const added = [...after.keys()].filter((path) => !before.has(path));
  if (added.length === 0) return assert.deepEqual(removed, [], 'a refusal removes no file of the store');
  const { faults } = await site.finish(verifyStore(site.envOn(machine.disk.fs), `${DATA}/db`));
  const caused = faults.filter(({ file }) => added.includes(file) || removed.includes(file));
  assert.deepEqual(caused, [], 'the new files are intact, and the store no longer needs the removed ones');
}

/** `distrokv repair`, or with `allowsPeers`, `distrokv lsm repair`. */
export async function runRepair({ site, machine, losses }: Scene, allowsPeers: boolean): Promise<void> {
  const run = async (): Promise<void> => {
    const repair = await prepareRepair(site.envOn(machine.disk.fs), DATA, { allowsPeers });
    try {
      losses.push(...repair.plan.losses);
      if (repair.plan.faults.length > 0) await repair.carryOut();
    } finally {
      await repair.close();
    }
  };
  site.world.raftCheckers.clear();
  await site.finish(run());
}

/** Starts one member, and throws the error with which it fails. */
export async function runServer({ site, machine }: Scene, settings: Parameters<Site['start']>[1] = {}): Promise<void> {
  if (settings.forceNewCluster === true) site.world.raftCheckers.clear();
  if (!(await site.start([machine], settings))) throw site.failureOf(machine) ?? new Error(`${machine.name} neither serves nor fails`);
}

async function judge({ site, machine, fixture, damages, losses }: Scene): Promise<Outcome> {
  const damage = damages[site.machines.indexOf(machine)];
  if (fixture.variant.startsQuickly === true && damage?.kind !== 'log')
    assert.deepEqual(losses, [], 'a stop keeps the log, from which a repair rebuilds the store');
  if (losses.length > 0) await expectNamed(site, machine, fixture, damage ? [damage] : [], losses);
  else {
    await expectServed(site, machine, fixture);
    await expectBackup(site, machine);
  }
  return losses.length > 0 ? 'named' : 'served';
}

async function canRead(site: Site, machine: Machine): Promise<boolean> {
  try {
    await site.readAll(machine);
    return true;
  } catch {
    return false;
  }
}

/** Starts a single member, and repairs it if it refuses or reports corruption. */
export async function startSingle(scene: Scene): Promise<Outcome> {
  const { site, machine, fixture } = scene;
  if (await attempt(scene, () => runServer(scene), IMMUTABLE_FILES)) {
    // The start has finished an interrupted repair.
    if (scene.losses.length > 0 && machine.store.state.revision > fixture.acknowledged.revision) return judge(scene);
    if (await canRead(site, machine)) return expectServed(site, machine, fixture).then(() => 'served');
    assert.match(
      site.said.join('\n'),
      /corrupt.*run "distrokv (lsm )?repair/s,
      'a member that fails reads names the cause and the next step',
    );
  }
  await site.stop();
  await repairSingle(scene);
  return 'refused';
}

/** A repair that succeeds must leave a member that starts. */
export async function repairSingle(scene: Scene): Promise<Outcome> {
  if (!(await attempt(scene, () => runRepair(scene, false)))) return 'refused';
  await runServer(scene);
  return judge(scene);
}

/** The other members are gone. The survivor is forced, after a repair if it refuses. */
export async function force(scene: Scene): Promise<Outcome> {
  const start = (): Promise<void> => runServer(scene, { forceNewCluster: true });
  const hasStarted = await attempt(scene, start);
  if (!hasStarted) {
    if (scene.site.failureOf(scene.machine)?.message.includes('FORCED first')) await removeMarkers(scene.machine.disk.fs, DATA, 'FORCED');
    if (!(await attempt(scene, () => runRepair(scene, true)))) return 'refused';
    await start();
  }
  expectNewHistory(scene.machine, scene.fixture);
  const outcome = await judge(scene);
  return hasStarted ? outcome : 'refused';
}

/** Starts all members, and restarts those that fail, as a supervisor would. */
export async function startCluster(scene: Scene): Promise<Outcome> {
  const { site, fixture } = scene;
  let healthy: Machine[] = [];
  for (let round = 0; round < 3 && healthy.length < site.machines.length; round++) {
    await site.start(round === 0 ? site.machines : site.machines.filter((machine) => site.failureOf(machine)));
    if (round > 0) await site.within(15_000, () => false);
    healthy = [];
    for (const machine of site.machines) if (site.isServing(machine) && (await canRead(site, machine))) healthy.push(machine);
  }
  for (const machine of healthy) await expectServed(site, machine, fixture);
  if (site.world.violation) throw site.world.violation;
  if (healthy.length === site.machines.length) return 'served';
  const others = site.machines.filter((machine) => !healthy.includes(machine));
  for (const machine of others) if (site.failureOf(machine)) expectRefusal(site.failureOf(machine));
  assert.ok(others.some((machine) => site.failureOf(machine)) || /corrupt/.test(site.said.join()), 'a member says why it does not serve');
  const hasMajority = healthy.length > others.length;
  if (hasMajority && (await rejoin(scene, others))) return 'refused';
  await site.stop();
  await force(hasMajority ? { ...scene, machine: defined(healthy[0], 'a member that serves') } : scene);
  return 'refused';
}

/** Returns false if no member can send a snapshot: all are damaged, if only in data that reads do not reach. */
async function rejoin({ site, fixture, damages }: Scene, machines: readonly Machine[]): Promise<boolean> {
  await site.stop(machines);
  for (const machine of machines) {
    machine.disk.mount(new MemoryFileSystem({ random: seededRandom(1) }));
    if (!(await site.start([machine], { initialClusterState: 'existing', rejoin: true }))) {
      assert.ok(damages.every(Boolean), `${machine.name} rejoins`);
      assert.match(site.said.join('\n'), /(the snapshot is corrupt|input\/output error).*run "distrokv lsm repair/);
      return false;
    }
    await expectServed(site, machine, fixture);
  }
  return true;
}

export async function runRestore({ site, machine }: Scene): Promise<void> {
  const { place } = site;
  const plan = await site.finish(planRestore(place, {}));
  site.world.raftCheckers.clear();
  await site.finish(
    restoreBackup({ env: site.envOn(machine.disk.fs), place, plan, member: machine.config, onProgress: () => Promise.resolve() }),
  );
}

/** Restores the backup, again if an earlier restore was interrupted. */
export async function restore(scene: Scene): Promise<Outcome> {
  const { fs } = scene.machine.disk;
  const isEmpty = fs.files().length === 0;
  if (!isEmpty && (await attempt(scene, () => runServer(scene)))) return judge(scene);
  await removeTree(fs, DATA);
  await runRestore(scene);
  await runServer(scene);
  const outcome = await judge(scene);
  return isEmpty ? outcome : 'refused';
}

export async function runPromote({ site, machine, losses }: Scene, allowsIncomplete = false): Promise<void> {
  const settingsOf = (): { member: Machine['config'] } => ({ member: machine.config });
  const promoted = await site.finish(
    promoteStandby({ env: site.envOn(machine.disk.fs), dataDirectory: DATA, settingsOf, allowsIncomplete }),
  );
  losses.push(...promoted.losses);
}

/** Promotes a standby. If its store is damaged, the operator gives up the damaged part. */
export async function promote(scene: Scene): Promise<Outcome> {
  let refusal = '';
  const first = (): Promise<void> =>
    runPromote(scene).catch((error: unknown) => {
      refusal = messageOf(error);
      throw error;
    });
  const isPromoted = await attempt(scene, first);
  if (refusal.includes('start a server in it')) return startSingle(scene).then(() => 'refused');
  if (refusal.includes('--allow-incomplete')) await runPromote(scene, true);
  else if (!isPromoted) return 'refused';
  await runServer(scene);
  const outcome = await judge(scene);
  return isPromoted ? outcome : 'refused';
}
