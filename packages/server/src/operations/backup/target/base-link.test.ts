// Tests the runs that serve before their first base backup has been uploaded.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { hostConfig } from '@distrokv/sim/world';
import type { BackupPlace, BackupSettings } from '../../../common/files/backup-target.ts';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';
import { Archive } from './archive.ts';
import { baseBackupSize } from './base-link.ts';
import { digestStore } from '../restore/rebuilt-store.ts';
import { pruneTimeline } from '../shipping/retention.ts';
import { followBackup } from '../standby/standby.ts';
import { type Timeline, chooseTimeline, listTimelines } from './timelines.ts';

const restores = true;
const GUARD = /\/copy\/0{16}-.*\/files$/;
const isPart = (call: string, name: string): boolean => call === 'put' && /\.\d{6}$/.test(name);
const withoutParts = (t: BackupFixture): BackupPlace =>
  t.intercepted((call, name) => isPart(call, name) && Promise.reject(new Error('503')));
const timelinesOf = (t: BackupFixture): Promise<Timeline[]> => t.waitFor(listTimelines(t.target));

/** Leaves the keys a and b in two runs. The second is killed while its base backup has only a link. */
async function killLinked(t: BackupFixture, settings: Partial<BackupSettings> = {}): Promise<number> {
  await t.launch({ restores, ...settings });
  await t.put('a');
  await t.launch({ restores, ...settings, place: withoutParts(t) }, 'n2');
  const revision = await t.put('b', '', 'n2');
  await t.stop('n2', 0);
  return revision;
}

test('between the claim and the first write, a start makes few requests, and uploads nothing that grows with the store', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  await t.put('large', t.env.random.bytes(300_000).toBase64());
  let [requests, uploaded] = [0, 0];
  const counted = t.intercepted((call, name, bytes) => {
    if (call === 'put' && name.startsWith('runs/')) requests = 0;
    if (isPart(call, name)) return t.env.timers.sleep(5000);
    uploaded += bytes;
    return requests++;
  });
  await t.launch({ restores, place: counted }, 'n2');
  await t.put('b', '', 'n2');
  assert.deepEqual(
    (await timelinesOf(t)).map(({ bases }) => bases[0]?.isLinked),
    [undefined, true],
  );
  assert.ok(requests <= 36 && uploaded < 5000, `${requests} requests, ${uploaded} bytes`);
  await t.stop('n2', 0);
});

test('a link yields the same state as the parts of its base backup', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  await t.waitFor(t.send(pb.Lease.methods.leaseGrant, { id: 1n, ttl: 100 }));
  await t.waitFor(t.send(pb.KV.methods.put, { key: utf8('a'), lease: 1n }));
  await t.logInAsRoot();
  const keepsGuard = t.intercepted((call, name) => call === 'remove' && GUARD.test(name) && Promise.reject(new Error('403')));
  await t.launch({ restores, place: keepsGuard }, 'n2');
  await t.stop('n2');
  const { name, index } = (await timelinesOf(t)).at(-1)?.bases[0] ?? assert.fail();
  const digest = async (): Promise<number> => {
    await t.rebuild({ position: { index } });
    return t.waitFor(digestStore(t.env, '/rebuilt'));
  };
  const fromParts = await digest();
  await t.target.remove(`${name}/files`);
  assert.equal(await digest(), fromParts);
});

test('the writes of a run that is killed during its upload are restored, and the next run does not lengthen the chain', async () => {
  const t = new BackupFixture();
  const keys = [t.env.random.bytes(32)];
  const revision = await killLinked(t, { keys });
  assert.equal((await t.rebuild({ revision }, { keys })).keys, 'a,b');
  const { name } = (await timelinesOf(t)).at(-1)?.bases[0] ?? assert.fail();
  assert.ok((await baseBackupSize(new Archive(t.target, { keys }), name)) > 0);
  await t.launch({ restores, keys }, 'n3');
  assert.equal(await t.keys('n3'), 'a,b');
  assert.deepEqual(await t.names(/link$/), [`${name}/link`]);
  await t.stop('n3');
});

test('a timeline has a guard for as long as it depends on its link', async () => {
  const t = new BackupFixture();
  await killLinked(t);
  const { id } = (await timelinesOf(t)).at(-1) ?? assert.fail();
  await t.waitFor(pruneTimeline(t.target, id, { keepMs: 0 }));
  await t.launch({ restores }, 'n3');
  await t.launch({ restores }, 'n4');
  await t.advance(2000);
  await t.stop('n4');
  assert.deepEqual(
    (await t.names(GUARD)).map((name) => name.split('/')[0]),
    [id],
  );
});

test('a run that loses its guard uploads a base backup before it acknowledges more', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  await t.put('a');
  let isFailing = true;
  const place = t.intercepted((call, name) => isFailing && isPart(call, name) && Promise.reject(new Error('503')));
  await t.launch({ restores, place }, 'n2');
  const guards = (await t.names()).filter((name) => /\/copy\/0{16}-/.test(name));
  assert.equal(guards.length, 1);
  for (const name of guards) await t.target.remove(name);
  await t.advance(11_000);

  await assert.rejects(t.put('b', '', 'n2'));
  isFailing = false;
  await t.advance(70_000);
  await t.put('c', '', 'n2');
  assert.match((await t.rebuild()).keys, /^a,(b,)?c$/);
});

test('a link that an earlier release has left of a removed timeline is no backup', async () => {
  const t = new BackupFixture();
  await killLinked(t);
  await t.launch({ restores }, 'n3');
  await t.stop('n3');
  for (const { id } of (await timelinesOf(t)).slice(0, -1))
    for (const name of await t.names(new RegExp(`^${id}`))) if (!name.endsWith('/link')) await t.target.remove(name);
  assert.equal((await timelinesOf(t)).length, 1);
  await t.launch({ restores }, 'n4');
  assert.equal(await t.keys('n4'), 'a,b');
  await t.stop('n4');
});

test('a standby follows a link', async () => {
  const t = new BackupFixture();
  const revision = await killLinked(t);
  const stop = new AbortController();
  const options = { env: t.env, place: t.target, member: hostConfig('standby'), signal: stop.signal, onProgress: () => {} };
  const { point } = await t.waitFor(followBackup({ ...options, onStatus: () => stop.abort() }));
  assert.equal(point.revision, revision);
});

test('a link whose timeline is missing is refused', async () => {
  const t = new BackupFixture();
  await killLinked(t);
  const [{ id } = assert.fail()] = await timelinesOf(t);
  for (const name of await t.names(new RegExp(`^${id}`))) await t.target.remove(name);
  await assert.rejects(t.launch({ restores }, 'n3'), new RegExp(`builds on position \\d+ of .*${id}, which is missing`));
});

test('a start whose target is emptied after its claim does not link', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  await t.put('a');
  let fences: number | undefined;
  const place = t.intercepted(async (call, name) => {
    if (call === 'put' && name.startsWith('runs/')) fences ??= 0;
    // The first of these listings belongs to the claim, and the second follows the restore.
    if (call === 'list' && name === 'runs/' && fences !== undefined && ++fences === 2)
      for (const each of await t.names()) await t.target.remove(each);
    if (isPart(call, name)) await t.env.timers.sleep(1000);
  });
  await t.launch({ restores, place }, 'n2');
  await t.put('b', '', 'n2');
  await t.stop('n2', 0);
  assert.equal((await t.rebuild()).keys, 'a,b');
});

test('retention keeps the timeline that a link leads to, until the link has expired', async () => {
  const t = new BackupFixture();
  const settings = { restores, keepMs: 100_000, everyMs: 10_000 };
  await t.launch(settings);
  await t.put('a');
  const first = await t.waitFor(chooseTimeline(t.target, Infinity));
  let isFailing = true;
  const place = t.intercepted((call, name) => isFailing && isPart(call, name) && Promise.reject(new Error('503')));
  await t.launch({ ...settings, place }, 'n2');
  await t.advance(110_000);
  const revision = await t.put('b', '', 'n2');
  assert.equal((await t.rebuild()).keys, 'a,b');

  isFailing = false;
  await t.advance(70_000);
  await t.stop('n2');
  await t.launch(settings, 'n3');
  await t.advance(10_000);
  const second = (await timelinesOf(t)).at(-2)?.id;
  assert.equal((await t.rebuild({ cluster: second, revision })).keys, 'a,b');
  await t.advance(70_000);
  assert.deepEqual(await t.names(new RegExp(`^${first}`)), []);
  assert.equal((await timelinesOf(t))[0]?.id, second);
  await t.stop('n3');
});

test('a successor removes the expired part of a replaced run', async () => {
  const t = new BackupFixture();
  const settings = { restores, keepMs: 100_000, everyMs: 20_000 };
  await t.launch(settings);
  for (let i = 0; i < 8; i++) await t.put('a').then(() => t.advance(10_000));
  await t.stop();
  const [before = assert.fail()] = await timelinesOf(t);
  await t.launch(settings, 'n2');
  await t.advance(70_000);
  const [after = assert.fail()] = await timelinesOf(t);
  assert.equal(after.id, before.id);
  assert.ok(after.first.index > before.first.index && after.bases.length > 1);
  await t.stop('n2');
});
