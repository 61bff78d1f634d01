// Each file and folder of a store, and of a backup, is removed or renamed in turn. What remains must be whole, or be refused.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defined, messageOf, seededRandom, utf8 } from '@distrokv/base';
import { type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { destroyStore, openEngine, verifyStore } from '@distrokv/lsm';
import { etcdserverpb as pb } from '@distrokv/proto';
import { hostConfig } from '@distrokv/sim/world';
import { ServerError } from './common/errors.ts';
import { isDirectory, removeTree } from './common/files/files.ts';
import { DirectoryBackupTarget } from './operations/backup/target/directory-target.ts';
import { restoreBackup } from './operations/backup/restore/point-in-time-restore.ts';
import { planRestore } from './operations/backup/restore/restore-plan.ts';
import { removeTimeline } from './operations/backup/shipping/retention.ts';
import { listTimelines } from './operations/backup/target/timelines.ts';
import { BackupFixture } from './test-support/backup-fixture.ts';
import { type Fixture, type Variant, buildFixture, siteOf, stateOf } from './test-support/damage/fixture.ts';
import { type Scene, runRepair, runServer, startCluster } from './test-support/damage/procedures.ts';
import { DATA } from './test-support/damage/site.ts';
import { slowTest } from './test-support/tier.ts';

const KILLED: Variant = { size: 1, truncatesLog: true, crashes: true, hasAuth: false, compacts: false, hasWitness: false };

/** What may become of a path. A new name gives no hint of the old one. */
const FATES: Readonly<Record<string, (path: string) => string | undefined>> = {
  removed: () => undefined,
  renamed: (path) => path.replace(/[^/]+$/, 'something else'),
};

const filesIn = (fs: MemoryFileSystem, root: string): string[] =>
  fs
    .files()
    .map(({ path }) => path)
    .filter((path) => path.startsWith(`${root}/`) && !path.includes('/LOCK/'))
    .sort();

/** Returns every file below `root`, and every folder that has one. */
function pathsIn(fs: MemoryFileSystem, root: string): string[] {
  const paths = new Set(filesIn(fs, root));
  for (const path of paths) if (path.lastIndexOf('/') > root.length) paths.add(path.slice(0, path.lastIndexOf('/')));
  return [...paths];
}

async function move(fs: MemoryFileSystem, from: string, to: string | undefined): Promise<void> {
  if (!(await isDirectory(fs, from))) return to === undefined ? fs.removeFile(from) : fs.rename(from, to);
  if (to === undefined) return removeTree(fs, from);
  await fs.makeDirectory(to);
  for (const name of await fs.readDirectory(from)) await move(fs, `${from}/${name}`, `${to}/${name}`);
  await fs.removeDirectory(from);
}

async function sceneOf(fixture: Fixture): Promise<Scene> {
  const site = await siteOf(fixture);
  return { site, fixture, machine: defined(site.machines[0], 'a machine'), damages: [], losses: [] };
}

/** Returns the message of the refusal, or undefined if the member has served everything. */
async function start(scene: Scene, label: string): Promise<string | undefined> {
  const refusal = await runServer(scene).then(() => undefined, messageOf);
  if (refusal === undefined) assert.deepEqual((await stateOf(scene.site, scene.machine)).kvs, scene.fixture.acknowledged.kvs, label);
  await scene.site.stop();
  return refusal;
}

for (const crashes of [true, false])
  slowTest(`a ${crashes ? 'killed' : 'closed'} member notices whatever is missing, and loses nothing if that is put back`, async () => {
    const fixture = await buildFixture({ ...KILLED, crashes });
    for (const path of pathsIn(defined(fixture.disks[0], 'a disk'), DATA))
      for (const [fate, to] of Object.entries(FATES)) {
        const [scene, label] = [await sceneOf(fixture), `${path} ${fate}`];
        const { fs } = scene.machine.disk;
        await scene.site.finish(move(fs, path, to(path)));
        if ((await start(scene, label)) === undefined) continue;
        if (fate === 'renamed') await scene.site.finish(move(fs, defined(to(path), 'the new name'), path));
        // A repair must name its losses, unless it has everything.
        else if (
          !(await runRepair(scene, false).then(
            () => scene.losses.length === 0,
            () => false,
          ))
        )
          continue;
        assert.equal(await start(scene, label), undefined, label);
      }
  });

test('a member refuses a log without its newest segments', async () => {
  const fixture = await buildFixture({ ...KILLED, truncatesLog: false, startsQuickly: true });
  for (const count of [1, 2]) {
    const scene = await sceneOf(fixture);
    const { fs } = scene.machine.disk;
    const removed = filesIn(fs, `${DATA}/raft`)
      .filter((path) => path.endsWith('.raftlog'))
      .slice(-count);
    for (const path of removed) await scene.site.finish(fs.removeFile(path));
    assert.match((await start(scene, `${count}`)) ?? '', new RegExp(`${removed[0]}: segment is missing`));
    await runRepair(scene, false);
    assert.ok(scene.losses.some(({ kind }) => kind === 'log'));
  }
});

test('a member whose files have all been renamed does not start anew', async () => {
  const fixture = await buildFixture(KILLED);
  const disk = defined(fixture.disks[0], 'a disk');
  const entries = pathsIn(disk, DATA).filter((path) => path.lastIndexOf('/') === DATA.length);
  // A cloud drive leaves placeholders, whose names alone would let a directory count as empty.
  for (const [paths, name] of [
    [entries, '$&.bak'],
    [filesIn(disk, DATA), '.$&.icloud'],
  ] as const) {
    const scene = await sceneOf(fixture);
    const { fs } = scene.machine.disk;
    await scene.site.finish(fs.makeDirectory(`${DATA}/LOCK`));
    for (const path of paths) await scene.site.finish(move(fs, path, path.replace(/[^/]+$/, name)));
    const before = filesIn(fs, DATA);
    assert.match((await start(scene, name)) ?? '', /put back whatever was moved or renamed/);
    assert.deepEqual(filesIn(fs, DATA), before);
  }
});

slowTest('a member with peers recovers from them if its newest segment is missing', async () => {
  const scene = await sceneOf(await buildFixture({ ...KILLED, size: 3 }));
  const { fs } = scene.machine.disk;
  await scene.site.finish(
    fs.removeFile(
      defined(
        filesIn(fs, `${DATA}/raft`).findLast((path) => path.endsWith('.raftlog')),
        'a segment',
      ),
    ),
  );
  assert.equal(await startCluster(scene), 'served');
  await scene.site.stop();
  assert.match(scene.site.said.join('\n'), /segment is missing/);
});

for (const wal of ['sync', 'nosync'] as const)
  test(`a storage engine in mode ${wal} notices whatever is missing`, async () => {
    const env = createMemoryEnv({ seed: 1 });
    const options = { directory: '/db', keyspaces: [{ name: 'a', versions: 'latest' }], wal, memtableBytes: 1 << 16 } as const;
    const states: { readonly disk: MemoryFileSystem; readonly count: number }[] = [];
    let count = 0;
    for (const writes of [1, 1, 20]) {
      const engine = await openEngine({ ...options, env });
      for (let i = 0; i < writes; i++) {
        const batch = engine.batch();
        batch.put(engine.keyspace('a'), utf8(`${count++}`), new Uint8Array(8000));
        await engine.write(batch);
        states.push({ disk: env.fs.copy(seededRandom(1)).kill(), count });
      }
      await engine.close();
    }
    for (const state of [...states, { disk: env.fs, count }])
      for (const path of pathsIn(state.disk, '/db'))
        for (const [fate, to] of Object.entries(FATES)) {
          const [fs, label] = [state.disk.copy(seededRandom(1)), `${path} ${fate} after ${state.count} writes`];
          await move(fs, path, to(path));
          const { faults } = await verifyStore({ ...env, fs }, '/db');
          const engine = await openEngine({ ...options, env: { ...env, fs } }).catch((error: unknown) =>
            assert.match(messageOf(error), /missing/),
          );
          assert.equal(faults.length > 0, engine === undefined, label);
          if (engine) assert.equal(engine.keyspace('a').count(), state.count, label);
          await engine?.close();
        }
  });

test('a storage engine opens beside copies of its files, also after it was destroyed', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const options = { env, directory: '/db', keyspaces: [{ name: 'a', versions: 'latest' }], wal: 'sync' } as const;
  await (await openEngine(options)).close();
  await env.fs.link('/db/000001.wal', '/db/000001 2.wal');
  await env.fs.link('/db/manifest', '/db/manifest 2');
  await destroyStore(env, '/db');
  await (await openEngine(options)).close();
});

/** Backs up a cluster and `restores` successors, each of which adds two keys. Returns the keys. */
async function fillBackup(t: BackupFixture, restores: number): Promise<string> {
  const keys: string[] = [];
  for (let i = 0; i <= restores; i++) {
    if (i > 0) {
      const env = createMemoryEnv({ seed: i, time: t.members.time });
      const plan = await planRestore(t.target, {});
      await t.waitFor(restoreBackup({ env, place: t.target, plan, member: hostConfig('n1'), onProgress: async () => {} }));
      t.members.setDisk('n1', env.fs);
      t.members.forgetCommittedLog();
    }
    await t.start();
    await t.put(`${i}a`).then(() => t.advance(6000));
    await t.put(`${i}b`).then(() => t.stop());
    keys.push(`${i}a`, `${i}b`);
  }
  return keys.join();
}

async function assertNoticesEach(t: BackupFixture, keys: string): Promise<void> {
  const { fs } = t.env;
  await fs.makeDirectory('/elsewhere');
  for (const path of pathsIn(fs, '/backup'))
    for (const [fate, to] of Object.entries(FATES)) {
      const aside = to(path) ?? '/elsewhere/it';
      await move(fs, path, aside);
      const outcome = await t.rebuild().catch((error: unknown) => error);
      // Only a target from which everything has gone looks unused.
      if (outcome instanceof ServerError)
        assert.equal(outcome.code === 'no-backup', filesIn(fs, '/backup').length === 0, `${path} ${fate}`);
      else assert.equal((outcome as { keys: string }).keys, keys, `${path} ${fate}`);
      await move(fs, aside, path);
    }
  assert.equal((await t.rebuild()).keys, keys);
}

for (const restores of [0, 2])
  test(`a restore notices whatever is missing from a backup with ${restores + 1} timelines`, async () => {
    const t = new BackupFixture();
    await assertNoticesEach(t, await fillBackup(t, restores));
  });

test('a restore notices the loss of what a member with peers has shipped at its stop', async () => {
  const t = new BackupFixture();
  const cluster = ['a', 'b'].map((name) => `${name}=http://${name}:2380`).join();
  const backup = { place: t.target, everyMs: 3_600_000, keepMs: 3_600_000 };
  const servers = await t.waitFor(Promise.all(['a', 'b'].map((name) => t.members.start(name, `http://${name}:2380`, cluster, { backup }))));
  await t.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await t.advance(8000);
  const channel = t.members.channel('a');
  await t.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8('last') })));
  channel.close();
  await t.waitFor(Promise.all(servers.map((server) => server.stop({ graceMs: 2000 }))));
  assert.equal((await t.rebuild()).keys, 'last');
  const { head } = defined((await listTimelines(t.target))[0], 'the timeline');
  for (const name of await t.names(/segments/))
    if (Number(name.split('/')[2]?.slice(0, 16)) > (head?.index ?? 0)) await t.target.remove(name);
  await assert.rejects(t.rebuild(), /has a gap in its log/);
});

test('a backup that is interrupted after any object can be restored, or counts as none', async () => {
  const t = new BackupFixture();
  const copy = new DirectoryBackupTarget(t.env, '/copy');
  const outcomes = new Set<string>();
  const place = new DirectoryBackupTarget(t.env, '/backup');
  place.put = async (name, bytes) => {
    await t.target.put(name, bytes);
    await copy.put(name, bytes);
    outcomes.add(
      await planRestore(copy, {}).then(
        () => 'restorable',
        (error: ServerError) => error.code,
      ),
    );
  };
  await t.start({ place });
  await t.stop();
  assert.deepEqual([...outcomes], ['no-backup', 'restorable']);
});

test('the newest timeline is given up only by naming another, or by removing it on purpose', async () => {
  const t = new BackupFixture();
  await fillBackup(t, 1);
  const [first = '', second = ''] = (await listTimelines(t.target)).map(({ id }) => id);
  await move(t.env.fs, `/backup/${second}`, '/aside');
  await assert.rejects(t.rebuild(), new RegExp(`${second} has the latest writes, .* "--timeline ${first}"`));
  assert.equal((await t.rebuild({ cluster: first })).keys, '0a,0b');
  await move(t.env.fs, '/aside', `/backup/${second}`);
  await removeTimeline(t.target, second);
  assert.equal((await t.rebuild()).keys, '0a,0b');
});
