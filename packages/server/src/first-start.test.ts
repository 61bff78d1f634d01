// Tests that no store starts empty beside its backup, and that a sole member can restore itself.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FsError } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { BackupPlace } from './common/files/backup-target.ts';
import type { ServerConfig } from './common/config/config.ts';
import { linkTree, removeTree } from './common/files/files.ts';
import { DirectoryBackupTarget } from './operations/backup/target/directory-target.ts';
import type { RunningServer } from './running-server.ts';
import { BackupFixture } from './test-support/backup-fixture.ts';
import { slowTest } from './test-support/tier.ts';

const never = new Promise<never>(() => {});
const KEY = new Uint8Array(32).fill(1);
const restores = true;

/** Returns a fixture whose target holds the backup of a stopped store with the key `a`. */
async function withBackup(settings: Parameters<BackupFixture['start']>[0] = {}): Promise<BackupFixture> {
  const t = new BackupFixture();
  await t.start(settings);
  await t.put('a');
  await t.stop();
  return t;
}

const removeAll = async (t: BackupFixture, pattern: RegExp): Promise<void> => {
  for (const name of await t.names(pattern)) await t.target.remove(name);
};

/** Each way in which a target may fail to show its backup. */
const HIDDEN: Readonly<Record<string, (t: BackupFixture) => Promise<BackupPlace | void> | BackupPlace>> = {
  hangs: (t) => t.intercepted(() => never),
  'denies access': (t) => t.intercepted(() => Promise.reject(new Error('403'))),
  'has lost its head': (t) => removeAll(t, /head$/),
  'has lost its base backups': (t) => removeAll(t, /copy/),
  'has a renamed timeline': async ({ env: { fs } }) => {
    const [id] = await fs.readDirectory('/backup');
    await linkTree(fs, `/backup/${id}`, '/backup/old');
    await removeTree(fs, `/backup/${id}`);
  },
  'has a timeline that belongs to another user': ({ env }) => {
    const readDirectory = (path: string): Promise<string[]> =>
      path.startsWith('/backup/') ? Promise.reject(new FsError('permission', 'denied', path)) : env.fs.readDirectory(path);
    const fs = new Proxy(env.fs, {
      get: (own, name) => (name === 'readDirectory' ? readDirectory : (Reflect.get(own, name) as () => unknown).bind(own)),
    });
    return new DirectoryBackupTarget({ ...env, fs }, '/backup');
  },
};

test('an empty directory is refused beside a backup, and stays empty', async () => {
  const t = await withBackup();
  await assert.rejects(t.start({}, 'n2'), { code: 'invalid-config', message: /has no store, but \/backup holds the backup of one/ });
  assert.deepEqual(t.members.diskOf('n2').files(), []);
});

for (const [title, hide] of Object.entries(HIDDEN))
  test(`no store starts empty if its target ${title}`, async () => {
    const t = await withBackup();
    const place = (await hide(t)) ?? t.target;
    for (const each of [false, true]) await assert.rejects(t.start({ place, restores: each }, 'n2'), { code: 'invalid-config' });
  });

test('a target that holds only stray files, or a backup that was never completed, counts as empty', async () => {
  const t = new BackupFixture();
  await t.target.put('notes/head', KEY);
  await t.start({ place: t.intercepted((call, name) => call === 'put' && name.endsWith('/files') && never) });
  await t.stop('n1', 0);
  await t.start({ restores }, 'n2');
  await t.put('a', '', 'n2');
  await t.stop('n2');
  assert.equal((await t.rebuild()).keys, 'a');
});

test('a store that was created without its backup settings is refused beside a backup, and never writes to it', async () => {
  const t = await withBackup();
  const before = await t.names();
  await t.launch({}, 'n2', { backup: undefined });
  await t.put('b', '', 'n2');
  await t.stop('n2');
  await assert.rejects(t.start({ restores }, 'n2'), { code: 'invalid-config', message: /holds the backup of another store/ });
  const answers = Promise.withResolvers<void>();
  await t.start({ place: t.intercepted(() => answers.promise) }, 'n2');
  answers.resolve();
  await t.advance(10_000);
  await t.stop('n2');
  assert.deepEqual(await t.names(), before);
});

test('without its key, neither a store nor its restored successor writes to an encrypted target', async () => {
  const t = await withBackup({ keys: [KEY] });
  const refused = { code: 'invalid-config', message: /holds an encrypted backup, but no key was given/ };
  await assert.rejects(t.start(), refused);
  await assert.rejects(t.start({ restores }, 'n2'), /is encrypted with key/);
  const full = t.intercepted((call, name) => call === 'put' && !name.startsWith('runs/') && Promise.reject(new Error('403')));
  await assert.rejects(t.start({ restores, keys: [KEY], place: full }, 'n2'), /403/);
  const before = await t.names();
  await assert.rejects(t.start({}, 'n2'), refused);
  // A store that has data must start while its target is away, and is found out later.
  const answers = Promise.withResolvers<void>();
  await t.start({ place: t.intercepted(() => answers.promise) });
  await t.put('secret');
  answers.resolve();
  await t.advance(10_000);
  assert.match((await t.waitFor(t.send(pb.Maintenance.methods.status, {}))).errors.join(), refused.message);
  await t.stop();
  assert.deepEqual(await t.names(), before);
});

test('a store restores itself again and again, is backed up when it is ready, and never repeats a revision', async () => {
  const t = new BackupFixture();
  const settings = { restores, keys: [KEY] };
  let [expected, highest] = [[] as string[], 0];
  for (const name of ['n1', 'n2', 'n3']) {
    await t.launch(settings, name);
    assert.equal((await t.names(/copy\/(?!0+-).*files$/)).length, expected.length + 1);
    assert.equal(await t.keys(name), expected.join());
    assert.ok((await t.put(name, '', name)) > highest);
    expected = [...expected, name];
    highest = await t.put(name, '', name);
    await t.stop(name, 0);
  }
});

test('a directory that is behind its target is set aside, and one that is not goes on', async () => {
  const t = new BackupFixture();
  const isSetAside = (name: string): boolean =>
    t.members
      .machine(name)
      .disk.fs.files()
      .some(({ path }) => path.startsWith('/data/damaged/1/db/'));
  await t.launch({ restores });
  await t.put('a');
  // This copy has the latest run, but not all of it.
  t.members.machine('copy').disk.replace(t.members.machine('n1').disk.copy());
  await t.put('b');
  await t.stop();
  t.members.forgetCommittedLog();
  await t.launch({ restores }, 'copy');
  await t.put('c', '', 'copy');
  await t.stop('copy');
  t.members.forgetCommittedLog();
  await t.launch({ restores });
  assert.deepEqual([await t.keys(), isSetAside('copy'), isSetAside('n1')], ['a,b,c', true, true]);
  await t.stop();

  await t.launch({}, 'n1', { backup: undefined });
  await t.put('d');
  await t.stop();
  await t.launch({ restores });
  await t.stop('n1', 0);
  assert.equal((await t.rebuild()).keys, 'a,b,c,d');
});

test('a directory that an operator has restored is set aside once the store has taken later writes', async () => {
  const t = await withBackup({ restores });
  for (const name of ['n2', 'n3']) await t.restoreInto(name);
  await t.launch({ restores }, 'n2');
  await t.put('b', '', 'n2');
  await t.launch({ restores }, 'n3');
  assert.equal(await t.keys('n3'), 'a,b');
  await t.stop('n3');
});

test('the history of a store whose runs are all shorter than its retention is compacted, but no sooner', async () => {
  const t = new BackupFixture();
  const revisions: number[] = [];
  for (const name of ['n1', 'n2', 'n3', 'n4', 'n5']) {
    await t.stop(`n${revisions.length}`);
    await t.advance(10_000);
    await t.start({ restores }, name, { autoCompaction: { mode: 'periodic', retentionMs: 30_000 } });
    revisions.push(await t.put('a', name, name));
  }
  const read = (revision = 0): Promise<unknown> => t.waitFor(t.send(pb.KV.methods.range, { key: KEY, revision }, 'n5'));
  await assert.rejects(read(revisions[0]), /compacted/);
  await read(revisions[2]);
  await t.stop('n5');
});

slowTest('a restore that loses power at any change starts again, and is never taken for a store', async () => {
  const t = await withBackup({ restores });
  const backup = { place: t.target, everyMs: 1e6, keepMs: 1e6, restores };
  const original = await t.names();
  for (let calls = 1, hasCrashed = true; hasCrashed; calls++) {
    // Each run would otherwise leave more for the next one to restore.
    for (const object of await t.names()) if (!original.includes(object)) await t.target.remove(object);
    const name = `m${calls}`;
    const machine = t.members.machine(name);
    const crashed = Promise.withResolvers<boolean>();
    machine.disk.crashAtChange(calls, () => crashed.resolve(true));
    const starting = t.members.start(name, `http://${name}:2380`, `${name}=http://${name}:2380`, { backup });
    const started = starting.then(
      () => false,
      () => crashed.promise,
    );
    hasCrashed = await t.waitFor(Promise.race([crashed.promise, started]));
    machine.crash('killed');
    machine.disk.crash(calls % 2 === 0 ? 'torn' : 'killed');
    t.members.forgetCommittedLog();
    const hasData = machine.disk.fs.files().some(({ path }) => /\.(sst|raftlog)$/.test(path));
    if (hasData && !machine.disk.fs.files().some(({ path }) => path === '/data/VERSION'))
      await assert.rejects(t.launch({}, name, { backup: undefined }), /contains an unfinished restore/);
    await t.launch(backup, name);
    assert.equal(await t.keys(name), 'a', `after change ${calls}`);
    assert.equal(await machine.disk.fs.sizeOf('/data/RESTORING'), undefined);
    await t.stop(name, 0);
  }
});

const NAMES = ['a', 'b', 'c'];
const CLUSTER = NAMES.map((name) => `${name}=http://${name}:2380`).join();

function startMember(t: BackupFixture, name: string, place = t.target, settings: Partial<ServerConfig> = {}): Promise<RunningServer> {
  return t.members.start(name, `http://${name}:2380`, CLUSTER, { backup: { place, everyMs: 1e6, keepMs: 1e6 }, ...settings });
}

test('a cluster is not created beside a backup, but members may start late, or rejoin', async () => {
  const t = new BackupFixture();
  const listed = Promise.withResolvers<void>();
  // This member learns that all are empty, and sees the target only when the others have begun their backup.
  const slow = t.intercepted(() => listed.promise);
  const servers = await t.waitFor(Promise.all([startMember(t, 'a'), startMember(t, 'b'), startMember(t, 'c', slow)]));
  await t.advance(6000);
  assert.equal((await t.names(/files$/)).length, 1);
  listed.resolve();
  await t.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await t.members.stop(...servers.splice(2));
  t.members.machine('c').disk.replace();
  servers.push(await t.waitFor(startMember(t, 'c', t.target, { initialClusterState: 'existing', rejoin: true })));
  await t.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await t.advance(6000);
  await t.members.stop(...servers);

  await assert.rejects(t.start({ restores }, 'single'), /belongs to a cluster of 3 members/);
  const backup = { place: t.target, everyMs: 1e6, keepMs: 1e6, restores };
  await assert.rejects(t.waitFor(startMember(t, 'a', t.target, { backup })), /backup-restore: is only for a single server/);
  for (const name of NAMES) t.members.machine(name).disk.replace();
  const empty = await t.waitFor(Promise.all(NAMES.map((name) => startMember(t, name))));
  await assert.rejects(t.waitFor(Promise.race(empty.map(({ ready }) => ready))), /has no store, but \/backup holds the backup of one/);
  await t.advance(10_000);
  await t.members.stop(...empty);
  for (const name of NAMES) assert.equal(await t.members.diskOf(name).sizeOf('/data/VERSION'), undefined);
});

test('a new cluster waits for a target that cannot be read', async () => {
  const t = new BackupFixture();
  let isDown = true;
  const place = t.intercepted(() => isDown && Promise.reject(new Error('503')));
  const servers = await t.waitFor(Promise.all(NAMES.map((name) => startMember(t, name, place))));
  await t.advance(10_000);
  for (const name of NAMES) assert.equal(await t.members.diskOf(name).sizeOf('/data/VERSION'), undefined);
  assert.match(t.members.warnings.join(), /is waiting/);
  isDown = false;
  await t.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await t.members.stop(...servers);
});
