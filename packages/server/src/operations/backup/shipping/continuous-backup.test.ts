// Tests that a failing backup is reported without blocking the member, and that every incarnation of a cluster has its
// own timeline.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY, memberId } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { ReplicatedState } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { parseEndpointUrls, parseInitialCluster, serverDefaults } from '../../../common/config/config.ts';
import { type Greeting, checkCluster } from '../../../consensus/peers/handshake.ts';
import { withEngine } from '../../../data-dir/offline-engine.ts';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';
import type { BackupPlace } from '../../../common/files/backup-target.ts';
import { planRestore } from '../restore/restore-plan.ts';
import { type RestoreBackupOptions, restoreBackup } from '../restore/point-in-time-restore.ts';
import { Archive } from '../target/archive.ts';
import { LogShipper, type LogShipperOptions } from './log-shipper.ts';
import { promoteStandby } from '../standby/standby-promotion.ts';
import { followBackup } from '../standby/standby.ts';
import { isSuperseded, listTimelines } from '../target/timelines.ts';
import { slowTest } from '../../../test-support/tier.ts';

const THREE_MEMBERS = ['a', 'b', 'c'].map((name) => `${name}=http://${name}:2380`).join();

/** Returns the options for a restore to a fresh disk on the machine `name`. */
function restoreOptions(t: BackupFixture, name: string, cluster = `${name}=http://${name}:2380`): Omit<RestoreBackupOptions, 'plan'> {
  const env = createMemoryEnv({ seed: 1, time: t.members.time });
  t.members.setDisk(name, env.fs);
  const member = {
    name,
    dataDirectory: '/data',
    initialCluster: parseInitialCluster(cluster),
    initialAdvertisePeerUrls: parseEndpointUrls(`http://${name}:2380`, 'peer'),
    initialClusterToken: serverDefaults.initialClusterToken,
  };
  return { env, member, place: t.target, onProgress: () => Promise.resolve() };
}

async function clusterWithBackup(): Promise<{ t: BackupFixture; plan: RestoreBackupOptions['plan'] }> {
  const t = new BackupFixture();
  await t.start();
  await t.put('before');
  await t.advance(6000);
  return { t, plan: await planRestore(t.target, {}) };
}

test('a hanging target is reported in the status and does not delay shutdown past its deadline', async () => {
  const t = new BackupFixture();
  const never = (): Promise<never> => new Promise(() => {});
  const target: BackupPlace = { title: 's3://silent', put: never, get: never, list: never, remove: never };
  await t.create();
  await t.start({ place: target });
  const problems = async (): Promise<string> => (await t.waitFor(t.send(pb.Maintenance.methods.status, {}))).errors.join('\n');
  await t.advance(15_000);
  assert.match(await problems(), /^the backup to s3:\/\/silent is 1\d s behind$/m);
  assert.match(await problems(), /^the log could not be backed up: s3:\/\/silent did not respond within 15 s\n/);
  await t.put('writes go on');
  const startMs = t.env.clock.monotonicMs();
  await t.stop();
  assert.ok(t.env.clock.monotonicMs() - startMs < 4000);
  assert.match(t.members.warnings.join(), /the last entries of the log are not in the backup/);
});

test('a restart keeps the log for a target that is still unreachable', async () => {
  const t = new BackupFixture();
  const settings = { snapshotCatchUpEntries: 2 };
  const fail = (): Promise<never> => Promise.reject(new Error('unreachable'));
  const place: BackupPlace = { title: 's3://away', put: fail, get: fail, list: fail, remove: fail };
  await t.start({}, 'n1', settings);
  await t.stop();
  await t.start({ place }, 'n1', settings);
  for (let i = 0; i < 8; i++) await t.put(`k${i}`, 'v'.repeat(400_000));
  await t.stop();
  await t.start({ place }, 'n1', settings);
  await t.advance(12_000);
  await t.stop();
  await t.start({}, 'n1', settings);
  await t.advance(12_000);
  await t.stop();
  const [timeline] = await listTimelines(t.target);
  assert.deepEqual([timeline?.gaps, timeline?.end.revision], [[], 9]);
});

test('a restore passes the revisions of another timeline that is ahead of the clock', async () => {
  const { t, plan } = await clusterWithBackup();
  await t.stop();
  const firstRevision = async (bumpRevision?: number): Promise<number> => {
    await t.waitFor(restoreBackup({ ...restoreOptions(t, 'new'), plan, bumpRevision }));
    t.members.forgetCommittedLog();
    await t.start({}, 'new');
    const revision = await t.put('next', '', 'new');
    await t.stop('new');
    return revision;
  };
  const ahead = await firstRevision(2e13);
  assert.match(t.members.warnings.join(), /until \S+, another recovery must start from data written after this one/);
  assert.ok((await firstRevision()) > ahead);
});

test('members that were restored with different bumps reject each other, and name the cause', async () => {
  const { t, plan } = await clusterWithBackup();
  await t.stop();
  const greetingAfter = async (name: string, bumpRevision?: number): Promise<Greeting> => {
    const options = restoreOptions(t, name, THREE_MEMBERS);
    await t.waitFor(restoreBackup({ ...options, plan, bumpRevision }));
    const greetingOf = ({ cluster }: ReplicatedState): Greeting => ({
      number: 1,
      run: 1,
      clusterUuid: cluster.uuid ?? EMPTY,
      initialDigest: cluster.initialDigest,
    });
    return t.waitFor(withEngine(options.env, '/data/db', async (engine) => greetingOf(new ReplicatedState(engine))));
  };
  const [a, b, c] = [await greetingAfter('a'), await greetingAfter('b'), await greetingAfter('c', 0)];
  assert.equal(checkCluster(memberId(2n), b, a), undefined);
  assert.match(checkCluster(memberId(3n), c, a)?.why ?? '', /restore every member with the same version, --bump-revision/);
});

test('a restore accepts a new volume with certificates, and leaves them alone whether it fails or not', async () => {
  const { t, plan } = await clusterWithBackup();
  await t.stop();
  const options = { ...restoreOptions(t, 'new'), plan };
  const { fs } = options.env;
  for (const directory of ['lost+found', 'fixtures', '.shared']) await fs.makeDirectory(`/data/${directory}`);
  const files = ['lost+found/#12', 'fixtures/cert.pem', '.shared/notes', 'server.key'].map((name) => `/data/${name}`);
  for (const path of files) await (await fs.open(path, 'create')).close();
  const before = await fs.readDirectory('/data');
  const onProgress = (): Promise<void> => Promise.reject(new Error('interrupted'));
  await assert.rejects(t.waitFor(restoreBackup({ ...options, onProgress })), /interrupted/);
  assert.deepEqual(await fs.readDirectory('/data'), before);
  await t.waitFor(restoreBackup(options));
  for (const path of files) assert.equal(await fs.sizeOf(path), 0, path);
});

test('a restored cluster records its parent timeline and supersedes it only if the parent changes no more keys', async () => {
  const { t, plan } = await clusterWithBackup();
  await t.waitFor(restoreBackup({ ...restoreOptions(t, 'drill'), plan }));
  await t.start({}, 'drill');
  await t.advance(10_000);
  await t.stop('drill');
  // As in a rolling deployment, the parent has only been idle so far.
  assert.notEqual((await planRestore(t.target, {})).cluster, plan.cluster);
  t.members.forgetCommittedLog();
  await t.put('later');
  await t.stop();
  await assert.rejects(t.rebuild(), /several clusters/);
  await t.waitFor(restoreBackup({ ...restoreOptions(t, 'drill'), plan }));
  t.members.forgetCommittedLog();
  await t.start({}, 'drill');
  await t.put('real', '', 'drill');
  await t.stop('drill');
  assert.equal((await t.rebuild()).keys, 'before,real');
  const timelines = await listTimelines(t.target);
  const parent = { id: plan.cluster, index: plan.end.index };
  assert.deepEqual(
    timelines.map((each) => [each.head?.origin, each.head?.parent, isSuperseded(each, timelines)]),
    [
      ['first-start', undefined, true],
      ['restore', parent, true],
      ['restore', parent, false],
    ],
  );
});

test('a base backup whose leader never wrote a head is no sign of a fork, even if the log has moved past it', async () => {
  const { t } = await clusterWithBackup();
  await t.stop();
  for (const name of await t.names(/head$/)) await t.target.remove(name);
  const archive = new Archive(t.target);
  const options = {
    env: t.env,
    archive,
    timeline: (await listTimelines(archive))[0]?.id,
    store: { cluster: {} },
    log: { firstIndex: () => 1000, lastIndex: () => 2000, whenDurable: () => undefined },
    marks: { take: () => ({ index: 2000 }) },
  };
  const shipper = await t.waitFor(LogShipper.attach(options as unknown as LogShipperOptions));
  assert.deepEqual([shipper.base, shipper.end], [undefined, 2000]);
});

slowTest('members with empty disks join a restored member, and a forced new cluster gets its own timeline', async () => {
  const { t, plan } = await clusterWithBackup();
  await t.stop();
  await t.waitFor(restoreBackup({ ...restoreOptions(t, 'a', THREE_MEMBERS), plan }));
  const backup = { place: t.target, everyMs: 3_600_000, keepMs: 3_600_000 };
  const start = (name: string) =>
    t.members.start(name, `http://${name}:2380`, THREE_MEMBERS, { backup, initialClusterState: name === 'a' ? 'new' : 'existing' });
  const servers = await t.waitFor(Promise.all(['b', 'c', 'a'].map(start)));
  await t.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  for (const name of ['a', 'b', 'c']) {
    const channel = t.members.channel(name);
    const { count } = await t.waitFor(channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: Buffer.from('before') })));
    channel.close();
    assert.equal(count, 1, name);
  }
  await t.advance(8000);
  await t.members.stop(...servers);
  await t.start({}, 'b', { forceNewCluster: true });
  await t.stop('b');
  const [, restored, forced] = await listTimelines(t.target);
  assert.deepEqual(
    [restored?.head?.origin, forced?.head?.origin, forced?.head?.parent?.id],
    ['restore', 'forced-new-cluster', restored?.id],
  );
});

test('a restored data directory rejects flags that describe a different cluster or member', async () => {
  const { t, plan } = await clusterWithBackup();
  await t.stop();
  await t.waitFor(restoreBackup({ ...restoreOptions(t, 'a'), plan }));
  await assert.rejects(
    t.waitFor(t.members.start('a', 'http://a:2380', THREE_MEMBERS)),
    /was restored as a cluster of 1 .* but --initial-cluster lists 3 members/,
  );
  const asA = restoreOptions(t, 'a', THREE_MEMBERS);
  await t.waitFor(restoreBackup({ ...asA, plan }));
  t.members.setDisk('b', t.members.diskOf('a'));
  await assert.rejects(
    t.waitFor(t.members.start('b', 'http://b:2380', THREE_MEMBERS)),
    /restored as the member at http:\/\/a:2380, but is being started as the member at http:\/\/b:2380/,
  );
  await assert.rejects(
    t.waitFor(t.members.start('b', 'http://b:2380', 'b=http://b:2380')),
    /and an --initial-cluster that lists all members;/,
  );
});

test('a standby follows the backup, resumes after a crash, skips a gap, and starts with the original revisions', async () => {
  const { t } = await clusterWithBackup();
  const options = { ...restoreOptions(t, 'standby'), onProgress: () => {} };
  let status = { revision: 0, timeMs: 0 };
  const killed = followBackup({ ...options, signal: new AbortController().signal, onStatus: (now) => (status = now) });
  killed.catch(() => {});
  await t.put('followed');
  await t.advance(7000);
  assert.equal(status.revision, 3);
  assert.ok(t.env.clock.wallMs() - status.timeMs < 7000);
  await assert.rejects(t.start({}, 'standby'), /is a standby that follows a backup/);

  const fs = t.members.diskAfterCrash('standby');
  t.members.setDisk('standby', fs);
  await t.put('in a gap');
  await t.stop();
  for (const name of await t.names(/segments/)) await t.target.remove(name);
  const stop = new AbortController();
  const env = createMemoryEnv({ seed: 2, time: t.members.time, fs });
  const following = followBackup({ ...options, env, signal: stop.signal, onStatus: (now) => (status = now) });
  await t.advance(3000);
  await t.start({ everyMs: 1 });
  const revision = await t.put('last');
  await t.stop();
  stop.abort();
  assert.equal((await t.waitFor(following)).revision, revision);
  await t.start({}, 'standby');
  const all = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), revision: 4 };
  assert.equal((await t.waitFor(t.send(pb.KV.methods.range, all, 'standby'))).count, 3);
  await t.stop('standby');
});

test('a standby reports writes that it cannot decrypt, reloads its keys, and fails over without the target', async () => {
  const t = new BackupFixture();
  const [oldKey, newKey] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)];
  await t.start({ keys: [oldKey] });
  const options = { ...restoreOptions(t, 'standby'), place: new Archive(t.target, { keys: [oldKey] }), onStatus: () => {} };
  const follow = (...keys: Uint8Array[]): ReturnType<typeof followBackup> => {
    const stop = new AbortController();
    t.env.timers.after(2000, () => stop.abort());
    return t.waitFor(followBackup({ ...options, onProgress: () => {}, signal: stop.signal, reloadKeys: () => keys }));
  };
  const promote = (): Promise<unknown> =>
    t.waitFor(promoteStandby({ env: options.env, dataDirectory: '/data', settingsOf: (recorded) => recorded ?? assert.fail() }));
  await assert.rejects(promote(), /is not a standby/);
  await follow(oldKey);
  await t.stop();
  await t.start({ keys: [newKey, oldKey] });
  const revision = await t.put('rotated');
  await t.stop();
  assert.equal((await follow(oldKey)).lacksWrites, true);
  await assert.rejects(promote(), /pass --allow-incomplete/);
  assert.equal((await follow(newKey, oldKey)).revision, revision);

  for (const name of await t.names()) await t.target.remove(name);
  const { lacksWrites, point } = await follow(newKey);
  assert.deepEqual([lacksWrites, point.revision], [false, revision]);
  assert.match(point.shortfall ?? '', /missing from the target/);
  await t.start({}, 'standby');
  await t.stop('standby');
  await assert.rejects(follow(newKey), /belongs to a member/);
  await assert.rejects(promote(), /belongs to a member/);
});
