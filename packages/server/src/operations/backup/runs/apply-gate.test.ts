// Tests the runs of a store that restores itself: its writes wait for the target, and a successor fences it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { codeOf, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { BackupSettings } from '../../../common/files/backup-target.ts';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';
import { listTimelines } from '../target/timelines.ts';
import { readHead, writeHead } from '../target/timeline-head.ts';
import { Archive } from '../target/archive.ts';
import { DirectoryBackupTarget } from '../target/directory-target.ts';

const restores = true;
const never = new Promise<never>(() => {});
const REPLACED = /a later start has taken this store over/;

const stopCode = async (t: BackupFixture, name: string): Promise<unknown> => codeOf(await t.waitFor(t.server(name).stopped));

/** Returns the keys that a start on an empty disk finds. */
async function nextKeys(t: BackupFixture, settings: Partial<BackupSettings> = {}): Promise<string> {
  await t.launch({ restores, ...settings }, 'next');
  const keys = await t.keys('next');
  await t.stop('next');
  return keys;
}

test('while the target hangs, a write is neither acknowledged nor read, and the store then recovers', async () => {
  const t = new BackupFixture();
  let hangs = false;
  await t.launch({ restores, place: t.intercepted(() => hangs && never) });
  await t.put('a');
  hangs = true;
  await assert.rejects(t.put('b'), /request timed out/);
  assert.equal(await t.keys(), 'a');
  hangs = false;
  await t.advance(20_000);
  await t.put('c');
  await t.stop('n1', 0);
  assert.equal(await nextKeys(t), 'a,b,c');
});

test('concurrent writes share an upload, and their segments are merged', async () => {
  const t = new BackupFixture();
  let uploads = 0;
  await t.launch({ restores, place: t.intercepted((call, name) => call === 'put' && /-s\w{8}$/.test(name) && uploads++) });
  uploads = 0;
  await t.waitFor(Promise.all(Array.from({ length: 50 }, (_, i) => t.send(pb.KV.methods.put, { key: utf8(`k${i}`) }))));
  assert.ok(uploads <= 2, `${uploads} uploads`);
  for (let sent = 0; sent < 300; sent++) await t.put('k');
  await t.advance(6000);
  assert.ok((await t.names(/segments/)).length < 130);
  await t.stop();
});

for (const waits of [true, false])
  test(`a replaced store stops, and never writes again, with waits: ${waits}`, async () => {
    const t = new BackupFixture();
    const reports: string[] = [];
    const onFailure: BackupSettings['onFailure'] = ({ isAtStop }) => void reports.push(isAtStop ? 'incomplete' : 'failed');
    await t.launch({ restores, waits, onFailure, onNotice: ({ kind }) => void reports.push(kind) });
    await t.put('a');
    await t.advance(5500);
    // Its claim stays, so that only a write can show the successor.
    await t.launch({ restores, place: { ...t.intercepted(() => {}), remove: () => Promise.resolve() } }, 'n2');
    if (waits) await assert.rejects(t.put('lost'), REPLACED);
    else await t.put('lost');
    assert.equal(await stopCode(t, 'n1'), 'replaced');
    assert.deepEqual(reports, waits ? ['replaced'] : ['replaced', 'incomplete']);
    await t.put('b', '', 'n2');
    await t.stop('n2', 0);
    assert.equal(await nextKeys(t), 'a,b');
  });

test('a claim that arrives a second time does not revive its run', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  const [claim = ''] = await t.names(/^runs/);
  const object = await t.target.get(claim);
  const remove = (name: string): Promise<void> => t.target.remove(name).then(() => t.target.put(claim, object));
  await t.launch({ restores, place: { ...t.intercepted(() => {}), remove } }, 'n2');
  await assert.rejects(t.put('lost'), REPLACED);
  await t.put('a', '', 'n2');
  await t.stop('n2');
});

test('the old process serves during the download, and a start that fails before its claim stops nobody', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  const isPart = (call: string, name: string): boolean => call === 'get' && /\.\d{6}$/.test(name);
  const failing = t.intercepted((call, name) => isPart(call, name) && Promise.reject(new Error('503')));
  await assert.rejects(t.launch({ restores, place: failing }, 'failing'), /cannot restore the backup: 503/);
  const readOnly = t.intercepted((call) => call === 'put' && Promise.reject(new Error('403')));
  await assert.rejects(t.launch({ restores, place: readOnly }, 'read-only'), /403/);
  await t.rebuild();
  await t.put('a');

  // One write comes during the download, and one just before the claim.
  const notices: string[] = [];
  let slowed: Promise<unknown> | undefined;
  const write = (key: string): Promise<unknown> => t.send(pb.KV.methods.put, { key: utf8(key) });
  const place = t.intercepted((call, name) => {
    if (isPart(call, name)) return (slowed ??= t.env.timers.sleep(11_000).then(() => write('b')));
    return call === 'put' && name.startsWith('runs/') && write('c');
  });
  await t.launch({ restores, place, onNotice: ({ message }) => void notices.push(message) }, 'n2');
  assert.equal(await t.keys('n2'), 'a,b,c');
  assert.match(notices.join(), /0% of the backup/);
  assert.equal(await stopCode(t, 'n1'), 'replaced');
  await t.stop('n2');
});

test('a start on a directory with a store rejects if it cannot write to the target', async () => {
  const t = new BackupFixture();
  await t.create();
  const place = t.intercepted((call, name) => call === 'put' && name.endsWith('/files') && Promise.reject(new Error('403')));
  await assert.rejects(t.launch({ restores, place }), { code: 'invalid-config', message: /no write could be kept.*403/ });
});

test('an emptied target is filled again before the next write is acknowledged', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  await t.put('a');
  for (const name of await t.names()) await t.target.remove(name);
  await t.put('b');
  await t.stop('n1', 0);
  assert.equal(await nextKeys(t), 'a,b');
});

test('without waiting, a clean stop fails if the backup lacks writes', async () => {
  const t = new BackupFixture();
  let isDown = false;
  await t.launch({ restores, waits: false, place: t.intercepted(() => isDown && Promise.reject(new Error('503'))) });
  isDown = true;
  await t.put('a');
  await t.stop();
  assert.equal(await stopCode(t, 'n1'), 'backup-incomplete');
});

test('a lease does not run out during a start, however long its upload takes', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  await t.waitFor(t.send(pb.Lease.methods.leaseGrant, { id: 1n, ttl: 10 }));
  await t.stop('n1', 0);
  const slow = t.intercepted((call, name) => call === 'put' && name.includes('/copy/') && t.env.timers.sleep(7000));
  await t.launch({ restores, place: slow }, 'n2');
  assert.ok((await t.waitFor(t.send(pb.Lease.methods.leaseTimeToLive, { id: 1n }, 'n2'))).ttl >= 9);
  await t.stop('n2');
});

test('an idle store with a lease and a TTL costs less than a dollar a month', async () => {
  const t = new BackupFixture();
  const prices = { put: 5e-6, list: 5e-6, get: 0.4e-6, remove: 0 };
  let dollars = 0;
  await t.launch({ restores, place: t.intercepted((call) => (dollars += prices[call])) });
  await t.waitFor(t.send(pb.Lease.methods.leaseGrant, { id: 1n, ttl: 250 }));
  await t.advance(10_000);
  dollars = 0;
  await t.advance(120_000);
  assert.ok(dollars * 30 * 720 < 1, `$${dollars * 30 * 720}`);
  await t.stop();
});

test('the first run takes over from a version that reads no claims, and goes on writing', async () => {
  const t = new BackupFixture();
  const archive = new Archive(t.target, { env: t.env });
  await t.start();
  const [{ id } = assert.fail()] = await listTimelines(archive);
  const markAsOld = async (): Promise<void> =>
    t.waitFor(writeHead(archive, id, { ...((await readHead(archive, id)) ?? assert.fail()), restoresItself: true }));
  await markAsOld();
  await t.launch({ restores }, 'n2');
  await t.put('new', '', 'n2');
  await t.stop('n2', 0);
  await t.put('old');
  await t.stop();
  await markAsOld();
  assert.equal(await nextKeys(t), 'new');
});

test('of two overlapping deployments that read no claims, the one that has lasted longer is restored', async () => {
  for (const [ended, survivor] of [
    ['n1', 'n2'],
    ['n2', 'n1'],
  ] as const) {
    const t = new BackupFixture();
    await t.start();
    await t.restoreInto('n2');
    await t.start({}, 'n2');
    for (const name of [ended, survivor]) {
      await t.put(name, '', name);
      await t.stop(name);
      await t.advance(1000);
    }
    const archive = new Archive(t.target, { env: t.env });
    for (const { id, head = assert.fail() } of await listTimelines(archive))
      await t.waitFor(writeHead(archive, id, { ...head, restoresItself: true }));
    assert.equal(await nextKeys(t), survivor);
  }
});

test('a restored directory gives way to a later write, also if no head shows that yet', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  await t.restoreInto('image');
  await t.put('a');
  await t.stop('n1', 0);
  await t.launch({ restores }, 'image');
  assert.equal(await t.keys('image'), 'a');
  await t.stop('image');
});

for (const bumpRevision of [undefined, 0])
  test(`an operator goes back behind the last write of a killed run, unless the restore records nothing: ${bumpRevision}`, async () => {
    const t = new BackupFixture();
    await t.launch({ restores });
    const revision = await t.put('a');
    await t.put('b');
    await t.stop('n1', 0);
    await t.restoreInto('laptop', { revision }, { bumpRevision });
    if (bumpRevision === 0) return assert.rejects(t.launch({ restores }, 'laptop'), /has writes that the data directory lacks/);
    await t.launch({ restores }, 'laptop');
    await t.stop('laptop');
    assert.equal(await nextKeys(t), 'a');
  });

test('a restore does not choose a rehearsal that production has outlasted', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.restoreInto('rehearsal');
  await t.start({}, 'rehearsal');
  await t.put('test', '', 'rehearsal');
  await t.stop('rehearsal');
  await t.advance(1000);
  await t.stop();
  await assert.rejects(t.rebuild(), /contains backups of several clusters/);
});

for (const hasGoneOn of [false, true])
  test(`a directory returns from another target, unless the first has gone on: ${hasGoneOn}`, async () => {
    const t = new BackupFixture();
    const other = new DirectoryBackupTarget(t.env, '/other');
    for (const [key, place] of Object.entries({ a: t.target, b: t.target, c: other })) {
      await t.launch({ restores, place });
      await t.put(key);
      await t.stop();
    }
    // The second of these has a higher number than the directory's run.
    for (const name of hasGoneOn ? ['n2', 'n3'] : []) await t.launch({ restores }, name).then(() => t.stop(name));
    if (hasGoneOn) return assert.rejects(t.launch({ restores }), /holds the backup of another store/);
    await t.launch({ restores });
    await t.stop();
    assert.equal(await nextKeys(t), 'a,b,c');
  });

test('a start that has its claim outlasts a failure of each kind of call', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  await t.put('a');
  let hasClaim = false;
  const failed = new Set<string>();
  const place = t.intercepted((call, name) => {
    const kind = `${call} ${/runs|copy|segments/.exec(name)?.[0]}`;
    if (hasClaim && !failed.has(kind) && failed.add(kind)) throw new Error('503');
    hasClaim ||= kind === 'put runs';
  });
  assert.equal(await nextKeys(t, { place }), 'a');
  assert.ok(failed.has('put copy'));
});

test('a seeded directory is set aside, also once the timeline that it began is gone', async () => {
  const t = new BackupFixture();
  await t.launch({}, 'n1', { backup: undefined });
  await t.put('seed');
  await t.stop();
  t.members.machine('copy').disk.replace(t.members.machine('n1').disk.copy());
  await t.launch({ restores });
  await t.put('a');
  await t.stop();
  await t.launch({ restores }, 'n2').then(() => t.stop('n2'));
  const earlier = await t.names(/^[0-9a-f]{32}/);
  await nextKeys(t);
  for (const name of earlier) await t.target.remove(name);
  t.members.forgetCommittedLog();
  await t.launch({ restores }, 'copy');
  assert.equal(await t.keys('copy'), 'a,seed');
  await t.stop('copy');
});

test('after its claim, a start reads only the head of each replaced timeline', async () => {
  const t = new BackupFixture();
  await t.launch({ restores }).then(() => t.stop());
  const [{ id } = assert.fail()] = await listTimelines(t.target);
  await t.launch({ restores }, 'n2').then(() => t.stop('n2'));
  let calls = 0;
  const counted = t.intercepted(
    (call, name) => (calls = call === 'put' && name.startsWith('runs/') ? 0 : calls + Number(name.startsWith(id))),
  );
  await t.launch({ restores, place: { ...counted, directories: () => new Archive(t.target).directories() } }, 'n3');
  // One read checks its key, and one belongs to retention.
  assert.ok(calls <= 2, `${calls} calls`);
  await t.stop('n3');
});

test('after a kill, the last acknowledged revision can be restored, and no later one', async () => {
  const t = new BackupFixture();
  await t.launch({ restores });
  await t.put('a');
  const revision = await t.put('b');
  await t.stop('n1', 0);
  assert.equal((await t.rebuild({ revision })).keys, 'a,b');
  await assert.rejects(t.rebuild({ revision: revision + 1 }), new RegExp(`before revision ${revision + 1}`));
});
