// Tests a cluster with a full disk: which member raises the alarm, which requests are rejected, and how it recovers.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, memberId, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../common/config/config.ts';
import { Replicas } from '../../test-support/replicas.ts';
import { type ServedKv, servedKv, serviceContext } from '../../test-support/service-context.ts';
import { activeAlarms } from '../handlers/maintenance/alarms.ts';
import type { ServiceContext } from '../handlers/context.ts';
import { NospaceAlarm } from './nospace-alarm.ts';
import { anonymousCall } from '../../test-support/anonymous-call.ts';

interface ServedMember {
  readonly context: ServiceContext;
  readonly kv: ServedKv;
  readonly alarm: NospaceAlarm;
}

function serve(replicas: Replicas, id: number): ServedMember {
  const config = { dataDirectory: '/', quotaBytes: Infinity, maxTxnOps: 128 } as ServerConfig;
  const ids = { clusterId: clusterId(1n), memberId: memberId(BigInt(id)) };
  const onFatal = (error: unknown): void => assert.fail(String(error));
  const context = serviceContext({ ...replicas.member(id), config, logger: silentLogger, ...ids, onFatal });
  const alarm = new NospaceAlarm(context);
  void alarm.start();
  return { context, alarm, kv: servedKv(context) };
}

async function cluster(size: number, seed: number): Promise<{ replicas: Replicas; leader: number; members: Map<number, ServedMember> }> {
  const replicas = new Replicas(size, seed);
  for (const id of replicas.ids) await replicas.start(id);
  while (replicas.leader() === undefined) await replicas.time.advance(50);
  const members = new Map(replicas.ids.map((id) => [id, serve(replicas, id)]));
  await replicas.time.advance(5000);
  return { replicas, members, leader: replicas.leader() as number };
}

/** Returns 'done', the error code, or 'waits' if `work` has not settled within a second. */
async function outcome(replicas: Replicas, work: () => Promise<unknown>): Promise<string> {
  let result = 'waits';
  void (async () => work())().then(
    () => (result = 'done'),
    (error: unknown) => (result = String((error as { code?: unknown }).code)),
  );
  await replicas.time.advance(1000);
  return result;
}

const put = ({ kv }: ServedMember): Promise<unknown> => kv.put(pb.PutRequest.create({ key: utf8('k'), value: utf8('v') }), anonymousCall);
const del = ({ kv }: ServedMember): Promise<unknown> => kv.deleteRange(pb.DeleteRangeRequest.create({ key: utf8('k') }), anonymousCall);
const alarmsAt = ({ context }: ServedMember): bigint[] => activeAlarms(context, pb.AlarmType.NOSPACE).map((one) => one.memberID);

function fill(replicas: Replicas, ids: readonly number[], isFull: boolean): void {
  for (const id of ids) replicas.member(id).env.fs.capacityBytes = isFull ? 0 : Infinity;
}

test('all members see a NOSPACE alarm within a second, reject puts, allow deletes, and recover when space is freed', async () => {
  const { replicas, members, leader } = await cluster(3, 1);
  for (const full of [[leader], replicas.ids.filter((id) => id !== leader).slice(0, 1), replicas.ids]) {
    const label = `full: ${full.join()}`;
    fill(replicas, full, true);
    await replicas.time.advance(1000);
    for (const [id, member] of members) {
      assert.deepEqual(new Set(alarmsAt(member)), new Set(full.map(BigInt)), `${label}, at ${id}`);
      assert.equal(await outcome(replicas, () => put(member)), 'no-space', label);
      assert.equal(await outcome(replicas, () => del(member)), 'done', label);
    }
    fill(replicas, full, false);
    await replicas.time.advance(5000);
    for (const member of members.values()) assert.equal(await outcome(replicas, () => put(member)), 'done', `after ${label}`);
    // Otherwise the next round would count as a recurrence, and recovery would back off.
    await replicas.time.advance(60_000);
  }
  assert.deepEqual(replicas.failures, []);
});

test("after a full member's alarm is disarmed manually, the others continue, and it catches up when space is freed", async () => {
  const { replicas, members, leader } = await cluster(3, 7);
  const full = replicas.ids.find((id) => id !== leader) as number;
  fill(replicas, [full], true);
  await replicas.time.advance(1000);
  const request = { action: pb.AlarmAction.DEACTIVATE, memberID: BigInt(full), alarm: pb.AlarmType.NOSPACE };
  const { replica, store } = replicas.member(leader);
  assert.equal(await outcome(replicas, () => replica.propose({ kind: 'alarm', request })), 'done');
  for (let i = 0; i < 20; i++) {
    const large = pb.PutRequest.create({ key: utf8(`k${i}`), value: new Uint8Array(1000) });
    assert.equal(await outcome(replicas, () => (members.get(leader) as ServedMember).kv.put(large, anonymousCall)), 'done');
  }
  assert.equal(await outcome(replicas, () => put(members.get(full) as ServedMember)), 'no-space');
  assert.deepEqual([alarmsAt(members.get(leader) as ServedMember), alarmsAt(members.get(full) as ServedMember)], [[], [BigInt(full)]]);
  assert.ok(replicas.member(full).space.reserve.isUsedUp && replicas.leader() === leader);
  fill(replicas, [full], false);
  await replicas.time.advance(5000);
  assert.equal(replicas.member(full).store.state.revision, store.state.revision);
  assert.deepEqual(alarmsAt(members.get(full) as ServedMember), []);
  fill(replicas, [full], true);
  await replicas.time.advance(1000);
  assert.deepEqual(alarmsAt(members.get(leader) as ServedMember), [BigInt(full)]);
});

test('a rejected put adds nothing to the log', async () => {
  const { replicas, members, leader } = await cluster(3, 2);
  // Use a follower. A full leader would transfer leadership, and its successor would append an entry.
  const [full, other] = replicas.ids.filter((id) => id !== leader) as [number, number];
  fill(replicas, [full], true);
  await replicas.time.advance(1000);
  const before = replicas.member(other).replica.status.lastIndex;
  for (let i = 0; i < 10; i++) assert.equal(await outcome(replicas, () => put(members.get(other) as ServedMember)), 'no-space');
  assert.equal(replicas.member(other).replica.status.lastIndex, before);
});

test('an isolated member with a full disk reports its own alarm', async () => {
  const { replicas, members, leader } = await cluster(3, 3);
  const isolatedId = replicas.ids.find((id) => id !== leader) as number;
  replicas.isolated.add(isolatedId);
  fill(replicas, [isolatedId], true);
  await replicas.time.advance(1000);
  assert.deepEqual(alarmsAt(members.get(isolatedId) as ServedMember), [BigInt(isolatedId)]);
  assert.deepEqual(alarmsAt(members.get(leader) as ServedMember), []);
});

test('a leader with a full disk transfers leadership, and does not campaign while others can lead', async () => {
  const { replicas, leader } = await cluster(3, 4);
  fill(replicas, [leader], true);
  await replicas.time.advance(3000);
  const next = replicas.leader();
  assert.ok(next !== undefined && next !== leader, `leader ${leader} was followed by ${next}`);
  for (let i = 0; i < 5; i++) {
    const previous = replicas.leader() as number;
    replicas.isolated.add(previous);
    await replicas.time.advance(5000);
    assert.notEqual(replicas.leader(), leader);
    replicas.isolated.clear();
    await replicas.time.advance(3000);
  }
  const [other] = replicas.ids.filter((id) => id !== leader);
  fill(replicas, [other as number], true);
  await replicas.time.advance(1000);
  // With the third member isolated, the two full members must still elect a leader.
  replicas.isolated.add(replicas.ids.find((id) => id !== leader && id !== other) as number);
  await replicas.time.advance(10_000);
  assert.ok(replicas.leader() !== undefined);
});

test('a manually raised alarm stays active, even across a restart', async () => {
  const { replicas, members } = await cluster(1, 5);
  const { context, alarm } = members.get(1) as ServedMember;
  const request = { action: pb.AlarmAction.ACTIVATE, memberID: 1n, alarm: pb.AlarmType.NOSPACE };
  await replicas.time.advance(10_000); // Until then, the alarm could have been proposed before a restart.
  assert.equal(await outcome(replicas, () => context.replica.propose({ kind: 'alarm', request })), 'done');
  await replicas.time.advance(10_000);
  assert.deepEqual(alarmsAt(members.get(1) as ServedMember), [1n]);
  alarm.stop();
  await replicas.crash(1);
  await replicas.start(1);
  await replicas.time.advance(100);
  const restarted = serve(replicas, 1);
  await replicas.time.advance(10_000);
  assert.deepEqual(alarmsAt(restarted), [1n]);
  const disarm = { ...request, action: pb.AlarmAction.DEACTIVATE };
  assert.equal(await outcome(replicas, () => restarted.context.replica.propose({ kind: 'alarm', request: disarm })), 'done');
  fill(replicas, [1], true);
  await replicas.time.advance(1000);
  assert.deepEqual(alarmsAt(restarted), [1n]);
  fill(replicas, [1], false);
  await replicas.time.advance(5000);
  assert.deepEqual(alarmsAt(restarted), []);
});

async function stoppedWithManualAlarm() {
  const { replicas, members } = await cluster(1, 5);
  const { context, alarm } = members.get(1) as ServedMember;
  const change = (action: pb.AlarmAction) => () =>
    context.replica.propose({ kind: 'alarm', request: { action, memberID: 1n, alarm: pb.AlarmType.NOSPACE } });
  await replicas.time.advance(10_000);
  assert.equal(await outcome(replicas, change(pb.AlarmAction.ACTIVATE)), 'done');
  await replicas.time.advance(2000);
  alarm.stop();
  return { replicas, context, change };
}

test('a manual alarm that was disarmed just before a restart does not make the next alarm manual', async () => {
  const { replicas, change } = await stoppedWithManualAlarm();
  assert.equal(await outcome(replicas, change(pb.AlarmAction.DEACTIVATE)), 'done');
  const restarted = serve(replicas, 1);
  await replicas.time.advance(2000);
  restarted.alarm.raise();
  await replicas.time.advance(5000);
  assert.deepEqual(alarmsAt(restarted), []);
});

test('a manual alarm survives the replay of an earlier disarming', async () => {
  const { replicas, context, change } = await stoppedWithManualAlarm();
  // A starting member applies these commands before it passes its first read barrier.
  const replayed = Promise.withResolvers<void>();
  const linearize = context.replica.linearize.bind(context.replica);
  context.replica.linearize = () => replayed.promise.then(() => linearize());
  const restarted = serve(replicas, 1);
  for (const action of [pb.AlarmAction.DEACTIVATE, pb.AlarmAction.ACTIVATE]) {
    assert.equal(await outcome(replicas, change(action)), 'done');
    await replicas.time.advance(1000);
  }
  replayed.resolve();
  await replicas.time.advance(15_000);
  assert.deepEqual(alarmsAt(restarted), [1n]);
});

test('an alarm that was proposed before a restart and committed after it is disarmed automatically', async () => {
  const { replicas, members, leader } = await cluster(3, 6);
  const id = replicas.ids.find((each) => each !== leader) as number;
  members.get(id)?.alarm.stop();
  await replicas.crash(id);
  await replicas.start(id);
  const restarted = serve(replicas, id);
  const request = { action: pb.AlarmAction.ACTIVATE, memberID: BigInt(id), alarm: pb.AlarmType.NOSPACE };
  const { replica } = (members.get(leader) as ServedMember).context;
  assert.equal(await outcome(replicas, () => replica.propose({ kind: 'alarm', request })), 'done');
  await replicas.time.advance(5000);
  assert.deepEqual(alarmsAt(restarted), []);
});

test('an alarm that is raised again just after it was disarmed does not count as manual', async () => {
  const { replicas, members } = await cluster(1, 5);
  const member = members.get(1) as ServedMember;
  await replicas.time.advance(10_000);
  member.alarm.raise();
  await replicas.time.advance(100);
  while (alarmsAt(member).length > 0) await replicas.time.advance(10);
  // The new alarm is committed only after the next periodic check, which is the first to run since the disarming.
  replicas.member(1).env.fs.delayBy((kind) => (kind === 'sync' ? replicas.time.timers.sleep(1500) : undefined));
  member.alarm.raise();
  while (alarmsAt(member).length === 0) await replicas.time.advance(10);
  await replicas.time.advance(10_000);
  assert.deepEqual(alarmsAt(member), []);
});

test('low disk space limits the proposals in flight, and queued puts are rejected when the disk fills up', async () => {
  const { replicas, members } = await cluster(1, 6);
  const { env, replica } = replicas.member(1);
  const { kv } = members.get(1) as ServedMember;
  const syncs = Promise.withResolvers<void>();
  env.fs.delayBy((kind, path) => (kind === 'sync' && path.startsWith('/raft') ? syncs.promise : undefined));
  replica.diskStatus = 'short';
  const outcomes: string[] = [];
  const record = (work: Promise<unknown>, done: string): void =>
    void work.then(
      () => outcomes.push(done),
      (error: unknown) => outcomes.push(String((error as { code?: unknown }).code)),
    );
  for (let i = 0; i < 20; i++)
    record(kv.put(pb.PutRequest.create({ key: utf8(`k${i}`), value: new Uint8Array(500_000) }), anonymousCall), 'put');
  record(kv.deleteRange(pb.DeleteRangeRequest.create({ key: utf8('k') }), anonymousCall), 'deleted');
  await replicas.time.advance(500);
  replica.diskStatus = 'full';
  await replicas.time.advance(500);
  assert.deepEqual(outcomes, Array<string>(18).fill('no-space'));
  syncs.resolve();
  await replicas.time.advance(1000);
  assert.deepEqual(outcomes.slice(18).sort(), ['deleted', 'put', 'put']);
});

test('an I/O error while probing for free space stops the member', async () => {
  const { replicas } = await cluster(1, 8);
  replicas.member(1).env.fs.onOperation = ({ kind }) => (kind === 'write' || kind === 'truncate' ? 'io' : undefined);
  fill(replicas, [1], true);
  await replicas.time.advance(1000);
  fill(replicas, [1], false);
  await replicas.time.advance(5000);
  assert.ok(replicas.failures.length > 0);
});
