// What other programs do to a directory: they add files to it, and Git converts its line endings.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defined, fromUtf8, utf8 } from '@distrokv/base';
import { MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { destroyStore, inspectStore, openEngine, repairStore, verifyStore } from '@distrokv/lsm';
import { AuditFiles } from './api/audit/files.ts';
import { dataFilesWhere, readMarker } from './common/files/data-files.ts';
import { writeFileAtomically } from './common/files/files.ts';
import { knownPeerUrls } from './consensus/membership/peers-file.ts';
import { openDataDirectory } from './data-dir/data-directory.ts';
import { readWitness } from './data-dir/witness.ts';
import { pruneTimeline, removeTimeline } from './operations/backup/shipping/retention.ts';
import { listTimelines } from './operations/backup/target/timelines.ts';
import { BackupFixture } from './test-support/backup-fixture.ts';
import { type Fixture, type Variant, buildFixture, siteOf, standbyOf } from './test-support/damage/fixture.ts';
import { type Run, memberRuns, singleRuns } from './test-support/damage/runs.ts';
import { DATA } from './test-support/damage/site.ts';
import * as operator from './test-support/damage/procedures.ts';
import { litterEveryListing } from './test-support/stray-files.ts';
import { slowTest } from './test-support/tier.ts';

const SINGLE: Variant = { size: 1, truncatesLog: true, crashes: true, hasAuth: false, compacts: false, hasWitness: true };
const THREE: Variant = { ...SINGLE, size: 3 };
const PARTS = [/^\/data\/db$/, /^\/data\/raft$/];

async function sceneOf(fixture: Fixture): Promise<operator.Scene> {
  const site = await siteOf(fixture);
  return { site, fixture, machine: defined(site.machines[0], 'a machine'), damages: [], losses: [] };
}

// A run of the damage sweep checks that no loss is silent, so a stray copy must not hide that the real file is missing.
const recoveries: readonly (readonly [string, () => Promise<Run[]>, RegExp, ...RegExp[]])[] = [
  ['a start without a log segment', () => singleRuns(SINGLE), /^start.*raftlog missing/, ...PARTS],
  ['a start without VERSION', () => singleRuns(SINGLE), /^start: VERSION missing/],
  ['a repair without an SSTable', () => singleRuns(SINGLE), /^repair.*sst missing/, ...PARTS],
  ['a repair without a value file', () => singleRuns(SINGLE), /^repair.*val missing/, ...PARTS],
  ['a repair from the whole log', () => singleRuns({ ...SINGLE, truncatesLog: false }), /^repair.*sst missing/, ...PARTS],
  ['a snapshot', () => memberRuns(THREE), /manifest missing/, /snapshot\.out\//, /snapshot\.in\/db/],
  ['a rejoin', () => memberRuns(THREE), /raftlog missing/, ...PARTS],
];
for (const [title, enumerate, name, ...listed] of recoveries)
  slowTest(`stray files do not disturb ${title}`, async (t) => {
    const { run } = defined(
      (await enumerate()).findLast((each) => name.test(each.name)),
      `a run like ${name}`,
    );
    const check = litterEveryListing(t);
    const outcome = await run();
    assert.equal(outcome === 'refused', title.startsWith('a start without'), outcome);
    check(...listed);
  });

test('a member starts, backs up, restarts and is restored among stray files', async (t) => {
  const check = litterEveryListing(t);
  const scene = await sceneOf(await buildFixture(SINGLE));
  assert.equal(await operator.startSingle(scene), 'served');
  await scene.site.stop();
  const empty = scene.site.mount(scene.machine, new MemoryFileSystem());
  await empty.makeDirectory(DATA);
  await operator.runRestore(scene);
  assert.equal(await operator.startSingle(scene), 'served');
  await scene.site.stop();
  check(...PARTS, /^\/data$/, /\/segments\/$/, /\/copy\/[\d-]+\/$/);
});

test('a standby starts, resumes and is promoted among stray files', async (t) => {
  const [fixture, disk] = [await buildFixture(SINGLE), new MemoryFileSystem()];
  const check = litterEveryListing(t);
  await disk.makeDirectory(DATA);
  await standbyOf(fixture, disk);
  const scene = await sceneOf(await standbyOf(fixture, disk));
  assert.equal(await operator.promote(scene), 'served');
  await scene.site.stop();
  check(...PARTS, /db\.next$/);
});

test('stray files in a backup are not counted, pruned or removed', async (t) => {
  const backup = new BackupFixture();
  await backup.start({ everyMs: 5000 });
  for (const key of ['a', 'b', 'c']) await backup.put(key).then(() => backup.advance(6000));
  await backup.stop();
  const [timelines, real] = [await listTimelines(backup.target), await backup.names()];
  const { id } = defined(timelines[0], 'a timeline');
  const expired = await pruneTimeline(backup.target, id, { keepMs: 0, isDryRun: true });
  assert.ok(expired.objects > 0);
  const check = litterEveryListing(t);
  assert.deepEqual(await listTimelines(backup.target), timelines);
  assert.deepEqual(await pruneTimeline(backup.target, id, { keepMs: 0 }), expired);
  await removeTimeline(backup.target, id);
  assert.deepEqual(
    (await backup.names()).filter((name) => real.includes(name)),
    [],
  );
  check();
});

test('the storage engine and its tools leave stray files alone', async (t) => {
  const check = litterEveryListing(t);
  const env = createMemoryEnv({ seed: 1 });
  const options = { env, directory: '/db', keyspaces: [{ name: 'a', versions: 'latest' }], wal: 'sync' } as const;
  const engine = await openEngine(options);
  const batch = engine.batch();
  batch.put(engine.keyspace('a'), utf8('key'), utf8('value'));
  await engine.write(batch);
  await env.fs.makeDirectory('/checkpoint');
  await engine.checkpoint('/checkpoint');
  await engine.close();
  for (const directory of ['/db', '/checkpoint']) assert.deepEqual((await verifyStore(env, directory)).faults, []);
  assert.equal((await inspectStore(env, '/db')).tables.length, 1);
  await env.fs.removeFile('/db/manifest');
  await assert.rejects(openEngine(options), { code: 'corrupt' });
  await (await env.fs.open('/db/manifest', 'create')).close();
  await repairStore(env, '/db', { keyspaces: options.keyspaces });
  const repaired = await openEngine(options);
  assert.deepEqual(fromUtf8(defined(await repaired.keyspace('a').get(utf8('key')), 'the value')), 'value');
  await repaired.close();
  await destroyStore(env, '/db');
  check(/^\/checkpoint$/);
});

test('the rotation of the audit log leaves stray files alone', async (t) => {
  const check = litterEveryListing(t);
  const files = new AuditFiles({ fs: new MemoryFileSystem(), directory: '/audit', memberName: 'n1', maxFileBytes: 1, maxFiles: 1 });
  await files.lastLine();
  for (let i = 0; i < 4; i++) await files.append(utf8('{}\n'));
  check(/^\/audit$/);
});

test('every text file of a data directory may have CRLF line endings', async () => {
  const { site, machine } = await sceneOf(await buildFixture(THREE));
  const { fs } = machine.disk;
  const markers = dataFilesWhere(({ kind }) => kind === 'marker');
  const read = async (): Promise<unknown[]> => [
    defined(await readWitness(fs, DATA, undefined), 'the witness'),
    await knownPeerUrls(site.envOn(fs), machine.config),
    ...(await Promise.all(markers.map((name) => readMarker(fs, DATA, name)))),
  ];
  await site.finish(writeFileAtomically(fs, DATA, 'REVISION_TIMES', '1\n0 1\n'));
  const before = await site.finish(read());
  for (const name of markers) {
    const text = await site.finish(readMarker(fs, DATA, name));
    if (text !== undefined) await site.finish(writeFileAtomically(fs, DATA, name, text.replaceAll('\n', '\r\n')));
  }
  assert.deepEqual(await site.finish(read()), before);
  assert.ok(await site.start(site.machines, { autoCompaction: { mode: 'periodic', retentionMs: 3_600_000 } }));
  await site.stop();
  assert.doesNotMatch(site.said.join('\n'), /ignoring the saved revision times/);
});

test('a VERSION file with CRLF stays valid when a full disk forces its update in place', async () => {
  const fs = new MemoryFileSystem();
  await fs.makeDirectory('/d');
  await writeFileAtomically(fs, '/d', 'VERSION', 'distrokv 1\r\n');
  const directory = await openDataDirectory(fs, '/d');
  fs.onOperation = ({ kind, path }) => (kind === 'open' && path.endsWith('.tmp') ? 'no-space' : undefined);
  await directory.markLevel(2);
  assert.equal(await readMarker(fs, '/d', 'VERSION'), 'distrokv 2\n');
});
