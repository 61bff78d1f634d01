// What an operator sees of automatic membership. Its safety under faults is tested by the simulator's membership scenario.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import { DirectoryBackupTarget } from '../operations/backup/target/directory-target.ts';
import { listTimelines } from '../operations/backup/target/timelines.ts';
import type { BackupPlace, BackupSettings } from '../common/files/backup-target.ts';
import type { ServerConfig } from '../common/config/config.ts';
import { listDirectory, writeFileAtomically } from '../common/files/files.ts';
import type { RunningServer } from '../running-server.ts';
import { Members } from '../test-support/members.ts';
import { slowTest } from '../test-support/tier.ts';
import { Reconciler } from './reconciler.ts';

const SECRET = 'the secret of this test\n';
const KEY = utf8('key');
const lineOf = (name: string): string => `${name}=http://${name}:2380`;
const listOf = (...names: string[]): string => names.map(lineOf).join('\n');
const autoMembership = { membersFile: '/etc/members', secretFile: '/etc/secret', stopWaitMs: 5000 };

class Managed extends Members {
  /** Starts `name` with automatic membership, on an empty disk unless it `keepsDisk`. */
  async launch(name: string, file: string, settings: Partial<ServerConfig> & { keepsDisk?: true; secret?: string } = {}) {
    if (!settings.keepsDisk) this.setDisk(name, createMemoryEnv({ seed: 1, time: this.time }).fs);
    await this.write(name, 'secret', settings.secret ?? SECRET);
    await this.write(name, 'members', file);
    return await this.waitFor(this.start(name, `http://${name}:2380`, lineOf(name), { autoMembership, ...settings }));
  }

  async launchAll(names: string[], settings: Partial<ServerConfig> & { keepsDisk?: true } = {}): Promise<RunningServer[]> {
    const servers = [];
    for (const name of names) servers.push(await this.launch(name, listOf(...names), settings));
    await this.waitFor(Promise.all(servers.map(({ ready }) => ready)));
    return servers;
  }

  /** Starts a new single-member cluster without a members file, and waits for its first base backup. */
  async startUnmanaged(name: string, backup: BackupSettings): Promise<RunningServer> {
    this.setDisk(name, createMemoryEnv({ seed: 1, time: this.time }).fs);
    this.forgetCommittedLog();
    // Earlier releases start a cluster without looking at what else the target holds.
    const { place } = backup;
    const blind: BackupPlace = {
      title: place.title,
      put: (object, bytes) => place.put(object, bytes),
      get: (object) => place.get(object),
      list: (prefix) => place.list(prefix),
      remove: (object) => place.remove(object),
      directories: () => Promise.resolve([]),
    };
    const server = await this.waitFor(this.start(name, `http://${name}:2380`, lineOf(name), { backup: { ...backup, place: blind } }));
    await this.time.advance(6000);
    return server;
  }

  newBackup(): BackupSettings {
    return { place: new DirectoryBackupTarget(createMemoryEnv({ seed: 1, time: this.time }), '/backup'), everyMs: 1e9, keepMs: 1e9 };
  }

  /** Writes the key, waits until the backup has it, and returns its revision. */
  async putAndShip(name: string): Promise<number> {
    const { header } = await this.put(name);
    await this.time.advance(6000);
    return header?.revision ?? 0;
  }

  /** Checks that a recovery has kept the write at revision `kept`, and has moved past the revision `last`. */
  async assertRecovered(name: string, kept: number, last: number): Promise<void> {
    const read = (revision: number) => this.call(name, pb.KV.methods.range, pb.RangeRequest.create({ key: KEY, revision }));
    const { kvs, header } = await read(0);
    assert.equal(kvs[0]?.modRevision, kept);
    assert.ok((header?.revision ?? 0) > last);
    await assert.rejects(read(last > kept ? last : last + 1), { message: /compacted/ });
  }

  async write(name: string, file: string, text: string): Promise<void> {
    await this.diskOf(name).makeDirectory('/etc');
    await writeFileAtomically(this.diskOf(name), '/etc', file, text);
  }

  async call<Request, Response>(name: string, method: Method<Request, Response, 'unary'>, request: Request): Promise<Response> {
    const channel = this.channel(name);
    try {
      return await this.waitFor(channel.unary(method, request));
    } finally {
      channel.close();
    }
  }

  status(name: string): Promise<pb.StatusResponse> {
    return this.call(name, pb.Maintenance.methods.status, {});
  }

  put(name: string): Promise<pb.PutResponse> {
    return this.call(name, pb.KV.methods.put, pb.PutRequest.create({ key: KEY }));
  }

  async hasKey(name: string): Promise<boolean> {
    return (await this.call(name, pb.KV.methods.range, pb.RangeRequest.create({ key: KEY }))).count === 1;
  }
}

test('the mode is rejected without a way to authenticate peers, with manual settings, or with invalid files', async () => {
  const members = new Managed(1);
  const rejects = (file: string, settings: Parameters<Managed['launch']>[2], message: RegExp): Promise<void> =>
    assert.rejects(members.launch('a', file, settings), { code: 'invalid-config', message });
  await rejects(listOf('a'), { autoMembership: { membersFile: '/etc/members' } }, /set --peer-secret-file, or use https/);
  await rejects(listOf('a'), { secret: 'short' }, /^peer-secret-file: .* shorter than 16 bytes/);
  await rejects(listOf('a'), { initialClusterState: 'existing' }, /replaces --initial-cluster/);
  await rejects('a', {}, /^members-file: \/etc\/members: line 1: /);
});

test('a step ends with its member, which stops to install a snapshot', async (t) => {
  const step = t.mock.method(Reconciler.prototype, 'step');
  const members = new Managed(3);
  await members.launchAll(['a', 'b']);
  await members.time.advance(10_000);
  const calls = step.mock.calls.map((call) => ({
    reconciler: call.this as Reconciler,
    member: call.arguments[0],
    stopped: call.arguments[1],
  }));
  const running = new Map(calls.map(({ member }) => [member.replica.id, member]));
  for (const { member, stopped } of calls) assert.equal(stopped.aborted, running.get(member.replica.id) !== member);

  const { reconciler, member, stopped } = calls.find((call) => call.stopped.aborted) ?? assert.fail('no member has been replaced');
  t.mock.getter(member.store, 'members', () => assert.fail('the member has stopped'));
  assert.equal(await members.waitFor(reconciler.step(member, stopped)), undefined);
  await assert.rejects(members.waitFor(reconciler.step(member, new AbortController().signal)), /the member has stopped/);
});

test('a waiting process is alive but not ready, tells clients why, and stops cleanly', async () => {
  const members = new Managed(2);
  const a = await members.launch('a', listOf('a', 'b'));
  const b = await members.launch('b', listOf('a', 'b'), { secret: 'the secret of another cluster' });
  await members.time.advance(5000);
  assert.deepEqual([await members.httpStatus('a', 'GET /livez'), await members.httpStatus('a', 'GET /readyz')], [200, 503]);
  await assert.rejects(members.put('a'), {
    code: 'unavailable',
    message: /to respond: b \(the peer secret or --initial-cluster-token differs/,
  });
  await members.stop(a, b);
  assert.equal(await a.stopped, undefined);
});

slowTest('status reports a pending change, a broken file and a voter that has been gone for long', async () => {
  const members = new Managed(3);
  const [a, b, c] = (await members.launchAll(['a', 'b', 'c'], { heartbeatMs: 1000, electionMs: 5000 })) as [
    RunningServer,
    RunningServer,
    RunningServer,
  ];
  await members.stop(c);
  for (const name of ['a', 'b']) await members.write(name, 'members', listOf('a', 'b', 'c', 'd'));
  await members.time.advance(5000);
  await members.write('a', 'members', '');
  await members.time.advance(5000);
  const { membershipProgress, warnings } = await members.status('a');
  assert.match(membershipProgress.join(), /^waiting to add d \(/);
  assert.match(warnings[0] ?? '', /^member a cannot reach c: /);
  assert.match(warnings.slice(1).join(), /^members-file: .* no member is listed.* its previous contents stay in effect$/);
  const add = pb.MemberAddRequest.create({ peerURLs: ['http://e:2380'] });
  await assert.rejects(members.call('a', pb.Cluster.methods.memberAdd, add), { message: /add the member to the members file/ });
  for (const name of ['a', 'b']) await members.write(name, 'members', listOf('a', 'b', 'c'));
  await members.time.advance(300_000);
  assert.match((await members.status('b')).warnings.slice(1).join(), /^voter c has been unreachable for over 5 minutes/);

  // With c gone, a delays its shutdown for the sake of b, but no longer than it is allowed to.
  const startMs = members.time.monotonicMs();
  await members.stop(a);
  assert.ok(members.time.monotonicMs() - startMs >= autoMembership.stopWaitMs);
  await members.stop(b);
});

test('a cluster enters the mode by a rolling restart, and then replaces a lost disk', async () => {
  const members = new Managed(4);
  const names = ['a', 'b', 'c'];
  const servers = await members.waitFor(
    Promise.all(names.map((name) => members.start(name, `http://${name}:2380`, names.map(lineOf).join()))),
  );
  await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await members.put('a');
  for (const [i, name] of names.entries()) {
    const before = servers[i] as RunningServer;
    await members.stop(before);
    const after = (servers[i] = await members.launch(name, listOf(...names), { keepsDisk: true }));
    await members.waitFor(after.ready);
    assert.equal(after.memberId, before.memberId);
  }
  await members.stop(servers.pop() as RunningServer);
  const c = await members.launch('c', listOf(...names));
  await members.waitFor(c.ready);
  assert.ok(await members.hasKey('c'));
  await members.stop(...servers, c);
});

test('a backup is not restored while its cluster is running, and a member of an intact cluster is not taken over', async () => {
  const members = new Managed(5);
  const backup = members.newBackup();
  const [old] = (await members.launchAll(['old'], { backup })) as [RunningServer];
  const revision = (await members.put('old')).header?.revision ?? 0;
  const a = await members.launch('a', `restore: true\n${listOf('a')}`, { backup });
  await members.time.advance(40_000);
  await assert.rejects(members.put('a'), { message: /once no cluster is writing to it/ });
  await members.stop(old);
  await members.waitFor(a.ready);
  assert.ok(await members.hasKey('a'));
  assert.ok(((await members.put('a')).header?.revision ?? 0) > revision + 1, 'no revision is assigned twice');

  // The old cluster is intact, so its member is never taken over.
  await members.write('a', 'members', listOf('a', 'old'));
  const returned = await members.launch('old', listOf('a', 'old'), { keepsDisk: true });
  await members.time.advance(10_000);
  assert.match((await members.status('a')).warnings.join(), /old is a member of another cluster/);
  assert.deepEqual([returned.memberId, await listDirectory(members.diskOf('old'), '/data/damaged')], [old.memberId, []]);
  await members.stop(a, returned);
});

test('a survivor of an earlier cluster joins its successor, and keeps its former data', async () => {
  const members = new Managed(6);
  const [a, b] = (await members.launchAll(['a', 'b'])) as [RunningServer, RunningServer];
  await members.put('a');
  await members.stop(a, b);
  const [successor] = (await members.launchAll(['a'])) as [RunningServer];
  await members.write('a', 'members', listOf('a', 'b'));
  const survivor = await members.launch('b', listOf('a', 'b'), { keepsDisk: true });
  await members.waitFor(survivor.ready);
  assert.equal(survivor.clusterId, successor.clusterId);
  assert.deepEqual((await listDirectory(members.diskOf('b'), '/data/damaged/1')).sort(), ['db', 'raft']);
  await members.stop(successor, survivor);
});

for (const [damaged, source] of [
  ['no object', 'the whole backup'],
  ['the last segment', 'the intact part of the backup'],
  ['the base backup', 'its own data'],
] as const)
  slowTest(`if ${damaged} is corrupt, a lagging survivor recovers from ${source}, and ignores another cluster in the target`, async () => {
    const members = new Managed(7);
    const backup = members.newBackup();
    const [a, b, c] = (await members.launchAll(['a', 'b', 'c'], { backup })) as [RunningServer, RunningServer, RunningServer];
    const own = await members.putAndShip('a');
    await members.stop(c);
    const intact = await members.putAndShip('a');
    const earlier = new Set((await members.waitFor(backup.place.list(''))).map(({ name }) => name));
    const last = await members.putAndShip('a');
    await members.stop(a, b);
    for (const { name } of await members.waitFor(backup.place.list(''))) {
      const isDamaged = { 'no object': false, 'the last segment': !earlier.has(name), 'the base backup': name.includes('/copy/') };
      if (isDamaged[damaged]) await members.waitFor(backup.place.put(name, utf8('garbage')));
    }
    const servers = [await members.startUnmanaged('other', backup)];
    const file = `restore: true\n${listOf('a', 'b', 'c')}`;
    for (const name of ['a', 'b']) servers.push(await members.launch(name, file, { backup }));
    servers.push(await members.launch('c', file, { backup, keepsDisk: true }));
    await members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
    await members.assertRecovered('c', { 'no object': last, 'the last segment': intact, 'the base backup': own }[damaged], last);
    assert.deepEqual((await listDirectory(members.diskOf('c'), '/data/damaged/1')).sort(), ['db', 'raft']);
    assert.deepEqual(await listDirectory(members.diskOf('c'), '/data/recovery.tmp'), []);
    await members.stop(...servers);
  });

slowTest('a restore finds its timeline by the member names, or else by the members file', async () => {
  const members = new Managed(8);
  const backup = members.newBackup();
  const other = await members.startUnmanaged('other', backup);
  const first = await members.startUnmanaged('a', backup);
  const revision = await members.putAndShip('a');
  await members.stop(first);
  const [, timeline] = await members.waitFor(listTimelines(backup.place));
  const file = `restore: true\n${listOf('a')}`;
  const second = await members.launch('a', file, { backup });
  await members.waitFor(second.ready);
  await members.assertRecovered('a', revision, revision);
  const later = await members.putAndShip('a');
  await members.stop(second, other);

  await members.stop(await members.startUnmanaged('a', backup));
  const third = await members.launch('a', file, { backup });
  await members.time.advance(5000);
  await assert.rejects(members.put('a'), { message: /several clusters: name one in the members file/ });
  await members.write('a', 'members', `timeline: ${timeline?.id}\n${file}`);
  await members.waitFor(third.ready);
  await members.assertRecovered('a', later, later);
  await members.stop(third);
});

test('without --stop-wait, members that all stop at once wait only if a members file shows a shorter list', async () => {
  const members = new Managed(9);
  const names = ['a', 'b', 'c'];
  const settings = { autoMembership: { ...autoMembership, stopWaitMs: undefined } };
  const first = await members.launchAll(names, settings);
  await members.put('a');
  const startMs = members.time.monotonicMs();
  await members.stop(...first);
  assert.ok(members.time.monotonicMs() - startMs < 15_000);

  const second = await members.launchAll(names, { ...settings, keepsDisk: true });
  for (const name of names) await members.write(name, 'members', listOf('a'));
  await members.waitFor(Promise.race(second.map((server) => server.stop())));
  const remaining = await members.launchAll(['a'], { ...settings, keepsDisk: true });
  await members.stop(...second);
  assert.ok(await members.hasKey('a'));
  await members.stop(...remaining);
});

slowTest('a second recovery from the same data, without a backup, starts beyond the first', async () => {
  const members = new Managed(10);
  const servers = await members.launchAll(['a', 'b']);
  let last = await members.putAndShip('a');
  await members.stop(...servers);
  const disks = { a: members.diskOf('a'), b: members.diskOf('b') };
  const file = `restore: true\n${listOf('a', 'b')}`;
  for (const [survivor, lost] of [
    ['a', 'b'],
    ['b', 'a'],
  ] as const) {
    members.setDisk(survivor, disks[survivor]);
    const recovered = [await members.launch(lost, file), await members.launch(survivor, file, { keepsDisk: true })];
    await members.waitFor(Promise.all(recovered.map(({ ready }) => ready)));
    const revision = await members.putAndShip(survivor);
    assert.ok(revision > last, `${revision} follows ${last}`);
    last = revision;
    await members.stop(...recovered);
  }
});

test('a removed member that is added again keeps its data until it has a snapshot', async () => {
  const members = new Managed(11);
  const [a, b, c] = (await members.launchAll(['a', 'b', 'c'])) as [RunningServer, RunningServer, RunningServer];
  await members.putAndShip('a');
  const disk = members.diskOf('c');
  const kept = async (): Promise<string[]> => (await listDirectory(disk, '/data')).filter((name) => name.startsWith('replaced-by-'));
  const formerId = c.memberId;
  await members.call('a', pb.Cluster.methods.memberRemove, pb.MemberRemoveRequest.create({ id: formerId }));
  for (let i = 0; i < 1000 && (await kept()).length === 0; i++) await members.time.advance(10);
  assert.notDeepEqual(await listDirectory(disk, `/data/${(await kept()).join()}/db`), []);
  assert.equal((await kept()).length, 1);
  await members.time.advance(10_000);
  assert.ok(await members.hasKey('c'));
  assert.deepEqual(await kept(), []);
  await members.stop(a, b, c);
});
