// Another program renames a file, or replaces it with a placeholder. The store must open whole, or refuse.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defined, messageOf, placeholderOf, seededRandom, standsFor, utf8 } from '@distrokv/base';
import { type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { destroyStore, openEngine, repairStore } from '@distrokv/lsm';
import { writeMarker } from './common/data-files.ts';
import { writeFileAtomically } from './common/files.ts';
import { segmentPath } from './consensus/raft-log/recovery.ts';
import { BackupFixture } from './test-support/backup-fixture.ts';
import { type Fixture, type Variant, buildFixture, siteOf, stateOf } from './test-support/damage/fixture.ts';
import { type Scene, runRepair, runServer, startCluster } from './test-support/damage/procedures.ts';
import { DATA } from './test-support/damage/site.ts';
import { straysOf } from './test-support/stray-files.ts';
import { slowTest } from './test-support/tier.ts';

const KILLED: Variant = { size: 1, truncatesLog: true, crashes: true, hasAuth: false, compacts: false, hasWitness: false };
const SIDECAR_OR_BACKUP = /^\._|(\.swp|\.tmp|\.bak|~)$/;

const renamingsOf = (name: string): string[] => straysOf(name).filter((stray) => !SIDECAR_OR_BACKUP.test(stray));
const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
const pathsIn = (fs: MemoryFileSystem, pattern: RegExp): string[] =>
  fs
    .files()
    .map(({ path }) => path)
    .filter((path) => pattern.test(path))
    .sort();

/** Renames the file in the style with this number, and returns the new path. */
async function rename(fs: MemoryFileSystem, path: string, style: number): Promise<string> {
  const names = renamingsOf(nameOf(path));
  const to = path.replace(/[^/]+$/, defined(names[style % names.length], 'a name'));
  await fs.rename(path, to);
  return to;
}

async function moveFolder(fs: MemoryFileSystem, from: string, to: string): Promise<void> {
  await fs.makeDirectory(to);
  for (const name of await fs.readDirectory(from))
    await (name === 'LOCK' ? moveFolder(fs, `${from}/LOCK`, `${to}/LOCK`) : fs.rename(`${from}/${name}`, `${to}/${name}`));
  await fs.removeDirectory(from);
}

const STYLES = [...renamingsOf('a.b').keys()];

async function sceneOf(fixture: Fixture): Promise<Scene> {
  const site = await siteOf(fixture);
  return { site, fixture, machine: defined(site.machines[0], 'a machine'), damages: [], losses: [] };
}

/** Returns the message of the refusal, or undefined if the member has served everything. */
async function start(scene: Scene): Promise<string | undefined> {
  const refusal = await runServer(scene).then(() => undefined, messageOf);
  if (refusal === undefined) assert.deepEqual((await stateOf(scene.site, scene.machine)).kvs, scene.fixture.acknowledged.kvs);
  await scene.site.stop();
  return refusal;
}

test('copies and placeholders stand for a file, but sidecars, backups and other files do not', () => {
  for (const name of ['VERSION', '000012.wal', '0000000000000002.raftlog'])
    for (const stray of straysOf(name)) assert.equal(standsFor(stray, name), !SIDECAR_OR_BACKUP.test(stray), stray);
  for (const other of ['000012.wal', '000012 2.sst', '0000123.wal', '1000012.wal', '000012.wal:Zone.Identifier', '000012.wal 2.tmp'])
    assert.equal(standsFor(other, '000012.wal'), false, other);
  for (const aside of ['raft.bak-2027-01-04', 'raft-broken', 'raft_backup', 'raft-2027-01-04'])
    assert.equal(standsFor(aside, 'raft'), false, aside);
});

for (const crashes of [true, false])
  slowTest(`a ${crashes ? 'killed' : 'closed'} member loses nothing to a renamed file`, async () => {
    const fixture = await buildFixture({ ...KILLED, crashes });
    const paths = pathsIn(defined(fixture.disks[0], 'a disk'), /(VERSION|manifest|\.sst|\.val|\.raftlog)$/);
    const newest = defined(paths.at(-1), 'the newest segment');
    // The names are matched in one place, so each file takes one style, and the one that nothing refers to takes all.
    for (const [path, style] of [...paths.map((each, i) => [each, i] as const), ...STYLES.map((each) => [newest, each] as const)]) {
      const scene = await sceneOf(fixture);
      const { fs } = scene.machine.disk;
      const to = await scene.site.finish(rename(fs, path, style));
      const refusal = await start(scene);
      if (path === newest) assert.ok(refusal?.includes(nameOf(to)), `${to}: ${refusal}`);
      if (refusal === undefined) continue;
      const ofRepair = await runRepair(scene, false).then(() => undefined, messageOf);
      if (ofRepair !== undefined) {
        assert.ok(ofRepair.includes(nameOf(to)), `${to}: ${ofRepair}`);
        await scene.site.finish(fs.rename(to, path));
      }
      assert.deepEqual(scene.losses, [], to);
      assert.equal(await start(scene), undefined, to);
    }
  });

test('a member whose VERSION and log were both renamed does not start anew', async () => {
  const fixture = await buildFixture(KILLED);
  for (const pattern of [/(VERSION|\.raftlog)$/, /(VERSION|manifest|\.sst|\.val|\.raftlog)$/])
    for (const style of STYLES) {
      const scene = await sceneOf(fixture);
      const { fs } = scene.machine.disk;
      for (const path of pathsIn(fs, pattern)) await scene.site.finish(rename(fs, path, style));
      const before = pathsIn(fs, /./);
      assert.match((await start(scene)) ?? '', /VERSION: the file is/);
      await scene.site.finish(fs.removeFile(defined(pathsIn(fs, /VERSION/)[0], 'the renamed VERSION')));
      assert.match((await start(scene)) ?? '', /raftlog: the file is/);
      assert.equal(pathsIn(fs, /./).length, before.length - 1);
    }
});

test('copies of deleted segments do not stop a member, even after a repair has replaced its log', async () => {
  const scene = await sceneOf(await buildFixture(KILLED));
  const { fs } = scene.machine.disk;
  const newest = Number.parseInt(nameOf(defined(pathsIn(fs, /\.raftlog$/).at(-1), 'a segment')));
  assert.ok(newest > 1);
  const copied = [1, newest - 1, newest].flatMap((sequence) => straysOf(nameOf(segmentPath('', sequence))));
  for (const name of [...copied, '._0000000000009999.raftlog']) await scene.site.finish(writeFileAtomically(fs, `${DATA}/raft`, name, ''));
  assert.equal(await start(scene), undefined);
  await scene.site.finish(writeMarker(fs, DATA, 'DAMAGED', 'by a test'));
  await runRepair(scene, false);
  assert.notDeepEqual(pathsIn(fs, /^\/data\/damaged\//), []);
  for (const suffix of ['.bak', '~', '.orig', '.gz', '.bak-2027'])
    await scene.site.finish(writeFileAtomically(fs, `${DATA}/raft`, nameOf(segmentPath('', newest + 9)) + suffix, ''));
  assert.equal(await start(scene), undefined);
});

test('a start and a repair lose nothing to a renamed folder', async () => {
  const fixture = await buildFixture(KILLED);
  for (const folder of ['raft', 'db']) {
    const scene = await sceneOf(fixture);
    const { fs } = scene.machine.disk;
    const path = `${DATA}/${folder}`;
    await scene.site.finish(moveFolder(fs, path, `${path} 2`));
    assert.match((await start(scene)) ?? '', / 2" exists: rename it back/);
    await assert.rejects(runRepair(scene, false), / 2" exists: rename it back/);
    await scene.site.finish(moveFolder(fs, `${path} 2`, path));
    assert.equal(await start(scene), undefined);
  }
});

slowTest('a member with peers recovers from them if its newest segment was renamed', async () => {
  const scene = await sceneOf(await buildFixture({ ...KILLED, size: 3 }));
  const { fs } = scene.machine.disk;
  await scene.site.finish(rename(fs, defined(pathsIn(fs, /\.raftlog$/).at(-1), 'a segment'), 0));
  assert.equal(await startCluster(scene), 'served');
  await scene.site.stop();
  assert.match(scene.site.said.join('\n'), /rename it back/);
});

for (const wal of ['sync', 'nosync'] as const)
  test(`a storage engine in mode ${wal} loses nothing to a renamed file`, async () => {
    const env = createMemoryEnv({ seed: 1 });
    const options = { directory: '/db', keyspaces: [{ name: 'a', versions: 'latest' }], wal } as const;
    const keys = ['flushed', 'closed', 'killed'];
    const disks: MemoryFileSystem[] = [];
    for (const key of keys) {
      const engine = await openEngine({ ...options, env });
      const batch = engine.batch();
      batch.put(engine.keyspace('a'), utf8(key), utf8(key));
      await engine.write(batch);
      if (key === 'flushed') await engine.flush();
      if (key === 'killed') disks.push(env.fs.copy(seededRandom(1)).kill());
      await engine.close();
    }
    const expectWhole = async (fs: MemoryFileSystem): Promise<void> => {
      const engine = await openEngine({ ...options, env: { ...env, fs } });
      for (const key of keys) assert.ok(await engine.keyspace('a').get(utf8(key)), key);
      await engine.close();
    };
    for (const disk of [...disks, env.fs]) {
      const all = pathsIn(disk, /(manifest|\.sst|\.wal)$/);
      for (const paths of [...all.map((path) => [path]), all])
        for (const style of STYLES) {
          const fs = disk.copy(seededRandom(1));
          for (const path of paths) await rename(fs, path, style);
          const refusal = await expectWhole(fs).then(() => undefined, messageOf);
          if (refusal === undefined) continue;
          assert.match(refusal, /rename it back|only in iCloud/);
          await assert.rejects(repairStore({ ...env, fs }, '/db'), /rename it back|only in iCloud|does not contain a store/);
        }
    }
  });

test('a copy of the unused next WAL segment does not stop a storage engine', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const options = { env, directory: '/db', keyspaces: [{ name: 'a', versions: 'latest' }], wal: 'sync', memtableBytes: 1 << 16 } as const;
  const engine = await openEngine(options);
  for (let i = 0; pathsIn(env.fs, /\.wal$/).length < 2; i++) {
    const batch = engine.batch();
    batch.put(engine.keyspace('a'), utf8(`${i}`), new Uint8Array(500));
    await engine.write(batch);
  }
  const next = defined(pathsIn(env.fs, /\.wal$/).at(-1), 'the next segment');
  await env.fs.link(next, next.replace('.wal', ' 2.wal'));
  await engine.close();
  assert.equal(await env.fs.sizeOf(next), undefined);
  await (await openEngine(options)).close();
});

test('a storage engine opens beside what is only named like a WAL segment, and after it was destroyed', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const options = { env, directory: '/db', keyspaces: [{ name: 'a', versions: 'latest' }], wal: 'sync' } as const;
  await (await openEngine(options)).close();
  await env.fs.link('/db/000001.wal', '/db/000001 2.wal');
  await writeFileAtomically(env.fs, '/db', '000002 2.wal', 'x'.repeat(5000));
  await env.fs.makeDirectory('/db/000002 3.wal');
  await (await openEngine(options)).close();
  await destroyStore(env, '/db');
  await (await openEngine(options)).close();
});

test('a restore does not pass over a renamed timeline, unless it names another', async () => {
  const backup = new BackupFixture();
  await backup.start();
  await backup.put('a').then(() => backup.advance(2000));
  await backup.stop();
  const { fs } = backup.env;
  const cluster = defined(/[\da-f]{32}/.exec(pathsIn(fs, /\/head$/).join())?.[0], 'the timeline');
  await fs.makeDirectory(`/backup/${cluster} 2`);
  const { keys } = await backup.rebuild();
  await fs.makeDirectory(`/backup/${'f'.repeat(32)} 2`);
  assert.equal((await backup.rebuild()).keys, keys, 'a folder without a base backup is no timeline');
  const copyTo = async (name: string): Promise<void> => {
    for (const path of pathsIn(fs, new RegExp(cluster))) {
      const copy = path.replace(cluster, name);
      await fs.makeDirectory(copy.replace(/\/[^/]+$/, ''));
      await fs.link(path, copy);
    }
  };
  await copyTo(`${'f'.repeat(32)}-old`);
  assert.equal((await backup.rebuild()).keys, keys, 'an operator may put a timeline aside');
  await copyTo(`${'f'.repeat(32)} 3`);
  await assert.rejects(backup.rebuild(), /f 3" exists: rename it back/);
  assert.equal((await backup.rebuild({ cluster })).keys, keys);
});

test('a restore does not leave out a renamed segment of a backup, even without the head', async () => {
  const backup = new BackupFixture();
  await backup.start();
  for (const key of ['a', 'b']) await backup.put(key).then(() => backup.advance(2000));
  await backup.stop();
  const { fs } = backup.env;
  const { keys } = await backup.rebuild();
  const newest = defined(pathsIn(fs, /\/segments\//).at(-1), 'a segment');
  await fs.link(newest, newest.replace(/[^/]+$/, placeholderOf));
  assert.equal((await backup.rebuild()).keys, keys);
  await fs.removeFile(newest.replace(/[^/]+$/, placeholderOf));
  for (const hasHead of [true, false]) {
    if (!hasHead) await rename(fs, defined(pathsIn(fs, /\/head$/)[0], 'the head'), 0);
    for (const style of STYLES) {
      const to = await rename(fs, newest, style);
      await assert.rejects(backup.rebuild(), (error: Error) => error.message.includes(nameOf(to)));
      await fs.rename(to, newest);
    }
  }
});
