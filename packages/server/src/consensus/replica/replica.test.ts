// Tests replicas under message loss, leader failures and power failures. Every acknowledged command is applied exactly
// once, reads are linearizable, and requests that are pending during an election complete after it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberId, utf8 } from '@distrokv/base';
import type { GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Replicas } from '../../test-support/replicas.ts';
import { isSampled, isSoak, slowTest } from '../../test-support/tier.ts';

const SEEDS = Number(process.env['DISTROKV_TEST_SEEDS'] ?? (isSoak ? 8 : isSampled ? 1 : 4));
const FIRST_SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);

async function started(size: number, seed: number): Promise<Replicas> {
  const replicas = new Replicas(size, seed);
  for (const id of replicas.ids) await replicas.start(id);
  for (let i = 0; i < 100 && replicas.leader() === undefined; i++) await replicas.time.advance(100);
  assert.ok(replicas.leader() !== undefined, 'a leader within 10 s');
  return replicas;
}

function put(replicas: Replicas, id: number, key: string): Promise<pb.PutResponse> {
  return replicas.member(id).replica.propose({ kind: 'put', request: pb.PutRequest.create({ key: utf8(key), value: utf8(key) }) });
}

function versionsOf(replicas: Replicas, id: number): Map<string, number> {
  const { steps, toResponse } = replicas
    .member(id)
    .store.reads.rangeSteps(pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) }));
  for (;;) {
    const step = steps.next();
    if (step.done === true) return new Map(toResponse(step.value).kvs.map((kv) => [Buffer.from(kv.key).toString(), kv.version]));
  }
}

test('a single member becomes the leader immediately and serves requests', async () => {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  const acknowledged = put(replicas, 1, 'a');
  await replicas.time.settle();
  assert.equal((await acknowledged).header?.revision, 2);
  await replicas.member(1).replica.linearize();
});

test('a single member serves linearizable reads locally once it has reapplied its log', async () => {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  const acknowledged = put(replicas, 1, 'a');
  await replicas.time.settle();
  await acknowledged;
  await replicas.crash(1);
  await replicas.start(1);
  const { replica, store } = replicas.member(1);
  assert.deepEqual([store.state.revision, replica.isCurrent], [1, false]);
  await replicas.time.settle();
  assert.deepEqual([store.state.revision, replica.isCurrent], [2, true]);
  await replica.stop();
  assert.equal(replica.isCurrent, false);
});

test('after a restart, an election begins within a few ticks if all members are back, and otherwise after the timeout', async () => {
  for (const returning of [3, 2]) {
    const replicas = await started(3, 2);
    for (const id of replicas.ids) await replicas.crash(id);
    for (const id of replicas.ids.slice(0, returning)) await replicas.start(id);
    await replicas.time.advance(700);
    assert.equal(replicas.leader() !== undefined, returning === 3);
  }
});

test('a follower forwards a command to the leader, and every member can then read the write', async () => {
  const replicas = await started(3, 2);
  const follower = replicas.ids.find((id) => id !== replicas.leader()) as number;
  const acknowledged = put(replicas, follower, 'a');
  await replicas.time.advance(50);
  assert.equal((await acknowledged).header?.revision, 2);
  for (const id of replicas.ids) {
    const read = replicas.member(id).replica.linearize();
    await replicas.time.advance(50);
    await read;
    assert.deepEqual([...versionsOf(replicas, id)], [['a', 1]]);
  }
});

test('a command that a follower could not send to the leader is resent when the connection returns', async () => {
  const replicas = await started(3, 6);
  const follower = replicas.ids.find((id) => id !== replicas.leader()) as number;
  replicas.muted.add(follower);
  let isAcknowledged = false;
  void put(replicas, follower, 'a').then(() => (isAcknowledged = true));
  await replicas.time.advance(300);
  assert.equal(isAcknowledged, false);
  replicas.muted.clear();
  await replicas.time.advance(200);
  assert.equal(isAcknowledged, true);
  for (const id of replicas.ids) assert.deepEqual([...versionsOf(replicas, id)], [['a', 1]]);
});

test('a command in flight to a failed leader is applied exactly once by the next leader', async () => {
  const replicas = await started(3, 3);
  const leader = replicas.leader() as number;
  const follower = replicas.ids.find((id) => id !== leader) as number;
  replicas.isolated.add(leader);
  const responses = [1, 2, 3].map((i) => put(replicas, follower, `k${i}`));
  await replicas.time.advance(5000);
  await Promise.all(responses);
  replicas.isolated.clear();
  await replicas.time.advance(2000);
  for (const id of replicas.ids)
    assert.deepEqual(
      [...versionsOf(replicas, id)],
      [
        ['k1', 1],
        ['k2', 1],
        ['k3', 1],
      ],
    );
});

slowTest('commands beyond the queue limit are rejected immediately with "too many requests", until the queue drains', async () => {
  const replicas = new Replicas(3, 5);
  await replicas.start(1); // Only one of the three members runs, so commands stay queued.
  const { replica } = replicas.member(1);
  const value = new Uint8Array(1_000_000);
  const tooMany = 'resource-exhausted: etcdserver: too many requests';
  const putLarge = (): Promise<string> =>
    replica.propose({ kind: 'put', request: pb.PutRequest.create({ key: utf8('large'), value }) }).then(
      () => assert.fail('there is no majority'),
      ({ code, message }: GrpcError) => `${code}: ${message}`,
    );
  const capacity = Math.floor((64 << 20) / (value.length + 20));
  for (let round = 0; round < 2; round++) {
    const accepted = Array.from({ length: capacity }, putLarge);
    for (let i = 0; i < 3; i++) assert.equal(await putLarge(), tooMany, 'rejected without waiting for the queued commands');
    await replicas.time.advance(20_000);
    for (const error of await Promise.all(accepted)) assert.notEqual(error, tooMany);
  }
  assert.deepEqual(replicas.failures, []);
});

test('a partitioned leader steps down, requests without effect fail early, and those with an unknown outcome time out', async () => {
  const replicas = await started(3, 4);
  const old = replicas.leader() as number;
  replicas.isolated.add(old);
  const read = assert.rejects(replicas.member(old).replica.linearize(), { message: 'etcdserver: no leader' });
  const write = assert.rejects(put(replicas, old, 'lost'), { message: 'etcdserver: request timed out' });
  await replicas.time.advance(1200);
  assert.equal(replicas.member(old).replica.leader, undefined);
  const late = assert.rejects(put(replicas, old, 'late'), { message: 'etcdserver: no leader' });
  await replicas.time.advance(3500);
  await Promise.all([read, late]);
  await replicas.time.advance(3000);
  await write;
});

test('commands wait while there is no quorum, and complete when it returns', async () => {
  const replicas = await started(3, 5);
  const leader = replicas.leader() as number;
  for (const id of replicas.ids) if (id !== leader) await replicas.crash(id);
  const response = put(replicas, leader, 'waits');
  await replicas.time.advance(2000);
  for (const id of replicas.ids) if (id !== leader) await replicas.start(id);
  await replicas.time.advance(4000);
  await response;
});

test('leadership moves to the requested member or stays, and commands proposed during the transfer complete', async () => {
  const replicas = await started(3, 6);
  const old = replicas.leader() as number;
  const [next, other] = replicas.ids.filter((id) => id !== old) as [number, number];
  const move = (from: number, to: number): Promise<void> => replicas.member(from).replica.leadership.moveTo(memberId(BigInt(to)));
  await assert.rejects(move(next, other), { code: 'failed-precondition', message: 'etcdserver: not leader' });
  await assert.rejects(move(old, 99), { code: 'failed-precondition', message: 'etcdserver: bad leader transferee' });
  await move(old, old);
  const responses = replicas.ids.map((id) => put(replicas, id, `before/${id}`));
  const moved = move(old, next);
  responses.push(...replicas.ids.map((id) => put(replicas, id, `meanwhile/${id}`)));
  await replicas.time.advance(100);
  await Promise.all([moved, ...responses]);
  assert.equal(replicas.leader(), next);
  assert.equal(versionsOf(replicas, next).size, 6);

  await replicas.crash(other);
  const failed = assert.rejects(move(next, other), { message: 'etcdserver: request timed out, leader transfer took too long' });
  const response = put(replicas, next, 'after');
  await replicas.time.advance(2100);
  await Promise.all([failed, response]);
  assert.equal(replicas.leader(), next, 'the leader is unchanged, and accepted the command proposed during the transfer');
});

test('a leader transfers leadership before it stops, so writes continue without an election timeout', async () => {
  const replicas = await started(3, 7);
  const old = replicas.leader() as number;
  const follower = replicas.ids.find((id) => id !== old) as number;
  await replicas.time.advance(500);
  const handedOver = replicas.member(old).replica.leadership.transferBeforeStop();
  await replicas.time.advance(50);
  await handedOver;
  await replicas.crash(old);
  const response = put(replicas, follower, 'a');
  await replicas.time.advance(50);
  await response;
});

test('the leadership transfer before stopping has no effect on a single member or a follower', async () => {
  const alone = new Replicas(1, 1);
  await alone.start(1);
  await alone.member(1).replica.leadership.transferBeforeStop();
  const replicas = await started(3, 8);
  const leader = replicas.leader();
  for (const id of replicas.ids) if (id !== leader) await replicas.member(id).replica.leadership.transferBeforeStop();
  assert.equal(replicas.leader(), leader);
});

test('requests to a single member time out when its disk hangs', async () => {
  const replicas = new Replicas(1, 9);
  await replicas.start(1);
  await replicas.time.settle();
  replicas
    .member(1)
    .env.fs.delayBy((kind, path) => (kind === 'sync' && path.startsWith('/raft') ? new Promise<never>(() => {}) : undefined));
  const outcomes: string[] = [];
  for (const key of ['a', 'b', 'c']) {
    put(replicas, 1, key).catch((error: unknown) => outcomes.push((error as Error).message));
    await replicas.time.settle();
  }
  await replicas.time.advance(7500);
  assert.deepEqual(outcomes, Array<string>(3).fill('etcdserver: request timed out'));
});

test('a member with no disk space for SSTables can still serve reads and stop', async () => {
  const replicas = new Replicas(1, 6);
  await replicas.start(1);
  const { env, replica } = replicas.member(1);
  env.fs.onOperation = ({ kind, path }) => (kind === 'write' && path.startsWith('/db') ? 'no-space' : undefined);
  const outcomes: string[] = [];
  for (let i = 0; i < 400; i++) {
    const request = pb.PutRequest.create({ key: utf8(`k${i}`), value: new Uint8Array(500) });
    replica.propose({ kind: 'put', request }).then(
      () => outcomes.push('done'),
      () => outcomes.push('stopped'),
    );
    await replicas.time.settle();
  }
  await replicas.time.advance(1000);
  assert.ok(versionsOf(replicas, 1).size >= outcomes.length);
  assert.ok(outcomes.length > 50 && outcomes.length < 400, `${outcomes.length} puts completed before the write stall`);
  await replica.stop();
  await replicas.time.settle();
  assert.deepEqual([outcomes.length, replicas.failures], [400, []]);
});

/** Runs random puts under random faults, and returns the keys whose puts were acknowledged. */
async function chaos(replicas: Replicas, keys: Set<string>): Promise<Set<string>> {
  const acknowledged = new Set<string>();
  const { random } = replicas;
  replicas.lossRate = random.float() * 0.2;
  for (let step = 0; step < 120; step++) {
    for (const id of replicas.ids) {
      if (!replicas.isRunning(id)) continue;
      for (let n = random.below(3); n > 0; n--) {
        const key = `${step}.${id}.${n}`;
        keys.add(key);
        put(replicas, id, key).then(
          () => acknowledged.add(key),
          () => {}, // The outcome is unknown.
        );
      }
    }
    await replicas.time.advance(random.between(1, 300));
    const down = replicas.ids.filter((id) => !replicas.isRunning(id));
    if (down.length > 0 && random.chance(0.2)) await replicas.start(down[0] as number);
    else if (down.length === 0 && random.chance(0.08)) await replicas.crash(random.between(1, 3));
    if (random.chance(0.05)) replicas.isolated.add(random.between(1, 3));
    if (random.chance(0.1)) replicas.isolated.clear();
  }
  return acknowledged;
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
  test(`under random faults, every acknowledged put is applied exactly once on every member (seed ${seed})`, async () => {
    const replicas = await started(3, seed);
    const keys = new Set<string>();
    const acknowledged = await chaos(replicas, keys);
    replicas.isolated.clear();
    replicas.lossRate = 0;
    for (const id of replicas.ids) if (!replicas.isRunning(id)) await replicas.start(id);
    await replicas.time.advance(15_000);
    assert.deepEqual(replicas.failures, []);
    const [first, ...others] = replicas.ids.map((id) => versionsOf(replicas, id));
    assert.ok(first && acknowledged.size > 50, `${acknowledged.size} acknowledged`);
    for (const other of others) assert.deepEqual(other, first, 'all members are equal');
    for (const key of acknowledged) assert.equal(first.get(key), 1, `${key} was acknowledged`);
    for (const [key, version] of first) assert.ok(keys.has(key) && version === 1, `${key} was applied once`);
  });
}
