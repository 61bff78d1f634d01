// Tests fairness through the services of three replicas, in simulated time, on disks of limited bandwidth.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, memberId, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import type { Steps } from '@distrokv/mvcc';
import { etcdserverpb as pb, quotapb } from '@distrokv/proto';
import type { Credentials } from '../common/network/credentials.ts';
import { Principal } from '../api/auth/principal.ts';
import { anonymousCall } from '../test-support/anonymous-call.ts';
import { Replicas } from '../test-support/replicas.ts';
import { type ServedKv, servedKv, serviceContext } from '../test-support/service-context.ts';
import { type AdmissionContext, AdmissionController } from './controller.ts';
import { slowTest } from '../test-support/tier.ts';

/** A put takes about one millisecond of disk time. */
const LOG_BYTES_PER_MS = 10;
const FLOOD = 3000;

async function startCluster(seed: number) {
  const replicas = new Replicas(3, seed);
  for (const id of replicas.ids) await replicas.start(id);
  await replicas.time.advance(5000);
  const services = new Map<number, ServedKv>();
  for (const id of replicas.ids) {
    await replicas.catchUp(id);
    const member = replicas.member(id);
    const context = serviceContext({
      ...member,
      config: { quotaBytes: Infinity },
      logger: silentLogger,
      clusterId: clusterId(1n),
      memberId: memberId(1n),
    });
    services.set(id, servedKv(context));
    let syncedBytes = member.log.writtenBytes;
    member.env.fs.delayBy((kind, path) => {
      if (kind !== 'sync' || !path.startsWith('/raft')) return undefined;
      const bytes = member.log.writtenBytes - syncedBytes;
      syncedBytes += bytes;
      return replicas.time.timers.sleep(1 + bytes / LOG_BYTES_PER_MS);
    });
  }
  const put = async (id: number, peer: string, key = 'k', call = {}): Promise<unknown> =>
    services.get(id)?.put(pb.PutRequest.create({ key: utf8(key), value: utf8('v') }), { ...anonymousCall, ...call, peer });
  const leader = replicas.leader() as number;
  return { replicas, put, leader, follower: (leader % 3) + 1 };
}

for (const flooded of ['leader', 'follower'] as const)
  slowTest(`a flood on the ${flooded} delays neither quiet clients of any member nor lease renewals`, async () => {
    const { replicas, put, ...members } = await startCluster(1);
    const { time } = replicas;
    let isRunning = true;
    const repeat = async (work: () => Promise<unknown>, latenciesMs: number[] = []): Promise<void> => {
      for (let startMs = time.monotonicMs(); isRunning; startMs = time.monotonicMs()) {
        await work();
        latenciesMs.push(time.monotonicMs() - startMs);
      }
    };
    const [floodMs, quietMs]: [number[], number[]] = [[], []];
    const clients = Array.from({ length: FLOOD }, () => repeat(() => put(members[flooded], 'flood'), floodMs));
    await time.advance(3000);
    floodMs.length = 0;
    for (const id of replicas.ids) clients.push(repeat(() => put(id, 'quiet'), quietMs));
    clients.push(repeat(() => replicas.member(members[flooded]).replica.propose({ kind: 'lease-renew', request: { id: 1n } }), quietMs));
    await time.advance(3000);
    isRunning = false;
    await time.advance(5000);
    await Promise.all(clients);
    const [quiet, flood] = [quietMs, floodMs].map((all) => all.toSorted((a, b) => a - b)[all.length >> 1]) as [number, number];
    assert.ok(quiet < flood / 5, `the median was ${quiet} ms for the quiet clients and ${flood} ms for the flood`);
    assert.deepEqual(replicas.failures, []);
  });

test('queued writes of a client that does not wait out outages fail with "no leader" when the member is cut off, and are never applied', async () => {
  const { replicas, put, leader, follower } = await startCluster(2);
  replicas.isolated.add(follower);
  const outcomes = Array.from({ length: FLOOD }, () =>
    put(follower, 'flood', 'k', { isOwnProcess: true }).catch((error: Error) => error.message),
  );
  await replicas.time.advance(8000);
  assert.equal((await Promise.all(outcomes)).at(-1), 'etcdserver: no leader');
  replicas.isolated.clear();
  await replicas.time.advance(3000);
  assert.equal(replicas.member(leader).store.state.revision, 1);
});

test('all connections of a user are one flow, and anonymous connections are separate flows', async () => {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  const member = replicas.member(1);
  const identify = ({ peerCommonName = '' }: Credentials): Principal => new Principal(member.store.auth, peerCommonName);
  const countFlows = (isOn: boolean, calls: readonly (readonly [peer: string, user: string])[]): number => {
    const context = { ...member, config: {}, store: { auth: { isOn } }, auth: { authenticator: { identify } } };
    const { flowOf } = new AdmissionController(context as unknown as AdmissionContext);
    return new Set(calls.map(([peer, peerCommonName]) => flowOf({ ...anonymousCall, peer, peerCommonName }))).size;
  };
  const calls = [
    ['h:1', 'ann'],
    ['h:2', 'ann'],
    ['h:3', ''],
    ['h:4', ''],
    ['h:5', 'h:4'],
  ] as const;
  assert.deepEqual([countFlows(true, calls), countFlows(false, calls)], [4, 5]);
});

/** A controller on a clock that only work advances, with a rate limit for the user `shop`. */
async function metered() {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  const member = replicas.member(1);
  member.store.rateLimits.set(quotapb.RateLimit.create({ user: 'shop', requestsPerSecond: 1000 }));
  const identify = ({ peerCommonName = '' }: Credentials): Principal => new Principal(member.store.auth, peerCommonName);
  const time = { nowMs: 0 };
  const env = { clock: { monotonicMs: () => time.nowMs }, timers: { defer: setImmediate, sleep: () => assert.fail('work is delayed') } };
  const store = { auth: { isOn: true }, rateLimits: member.store.rateLimits };
  const context = { ...member, env, config: {}, store, auth: { authenticator: { identify } } };
  return { admission: new AdmissionController(context as unknown as AdmissionContext), time };
}

test('the long reads of a user with a rate limit are not throttled, and do not throttle its writes', async () => {
  const { admission, time } = await metered();
  function* longRead(): Steps<void> {
    for (let i = 0; i < 10; i++, time.nowMs += 100) yield;
  }
  await admission.runAsync(longRead(), { ...anonymousCall, peerCommonName: 'shop' });
  assert.equal(admission.senders.ofUser('shop').throttleMs, 0);
});

test("only a user with a rate limit is throttled, to a quarter of the log's time and for at most 2 s", async () => {
  const { senders } = (await metered()).admission;
  const throttleAfter = (user: string, ms: number): number => {
    senders.ofUser(user).charge(ms);
    return senders.ofUser(user).throttleMs;
  };
  assert.deepEqual([throttleAfter('shop', 30), throttleAfter('shop', 100), throttleAfter('shop', 60_000)], [0, 400, 2000]);
  assert.equal(throttleAfter('search', 60_000), 0);
});
