// Tests lease expiry across elections, in simulated time: no lease expires early, and a new leader resumes the clock.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Replicas } from '../../test-support/replicas.ts';
import { ExpiryTask } from './expiry.ts';
import { isSampled, isSoak, slowTest } from '../../test-support/tier.ts';

const SEEDS = Number(process.env['DISTROKV_TEST_SEEDS'] ?? (isSoak ? 6 : isSampled ? 1 : 3));
const FIRST_SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const ELECTION_MS = 1000;
/** A lease may outlive its TTL by a lost tick, the interval between ticks, and the polling interval of these tests. */
const SLACK_MS = 2500;
/** The lease clock pauses for one election timeout with each new leader, including the first. */
const GRACE_MS = ELECTION_MS;

/** These tests have no key with a TTL, for which a follower would read the leader's clock. */
const SETTINGS = { logger: silentLogger, config: { electionMs: ELECTION_MS }, peers: { wallMs: () => assert.fail() } };

class LeaseCluster {
  readonly replicas: Replicas;
  readonly clocks: Map<number, ExpiryTask> = new Map();

  constructor(seed: number) {
    this.replicas = new Replicas(3, seed);
  }

  static async start(seed: number): Promise<LeaseCluster> {
    const cluster = new LeaseCluster(seed);
    for (const id of cluster.replicas.ids) await cluster.startMember(id);
    await cluster.until(() => cluster.replicas.leader() !== undefined);
    return cluster;
  }

  async startMember(id: number): Promise<void> {
    await this.replicas.start(id);
    const { env, replica, store } = this.replicas.member(id);
    const clock = new ExpiryTask({ env, replica, store, ...SETTINGS });
    clock.start();
    this.clocks.set(id, clock);
  }

  async crash(id: number): Promise<void> {
    this.clocks.get(id)?.stop();
    await this.replicas.crash(id);
  }

  get nowMs(): number {
    const running = this.replicas.ids.find((id) => this.replicas.isRunning(id)) as number;
    return this.replicas.member(running).env.clock.monotonicMs(); // All members share one simulated clock.
  }

  async until(condition: () => boolean): Promise<void> {
    for (let i = 0; i < 3000 && !condition(); i++) await this.replicas.time.advance(20);
    assert.ok(condition(), 'the condition holds within a minute');
  }

  /** Runs `work` on the current leader, and retries until it succeeds. */
  async onLeader<T>(work: (id: number) => Promise<T>): Promise<T> {
    for (let i = 0; i < 500; i++) {
      const leader = this.replicas.leader();
      const attempt =
        leader === undefined
          ? undefined
          : work(leader).then(
              (value) => ({ value }),
              () => undefined,
            );
      let result: { value: T } | undefined;
      void attempt?.then((outcome) => (result = outcome));
      for (let n = 0; n < 10 && !result; n++) await this.replicas.time.advance(20);
      if (result) return result.value;
    }
    throw new Error('no leader responded');
  }

  async grant(id: bigint, ttl: number): Promise<void> {
    await this.onLeader((leader) => this.replicas.member(leader).replica.propose({ kind: 'lease-grant', request: { id, ttl } }));
    const request = pb.PutRequest.create({ key: utf8(`k${id}`), lease: id });
    await this.onLeader((leader) => this.replicas.member(leader).replica.propose({ kind: 'put', request }));
  }

  /** Returns the TTL after the renewal, or 0 if the lease does not exist. */
  async renew(id: bigint): Promise<number> {
    return (await this.onLeader((leader) => this.replicas.member(leader).replica.propose({ kind: 'lease-renew', request: { id } }))).ttl;
  }

  isAlive(id: bigint): boolean {
    return this.replicas.ids.some((one) => this.replicas.isRunning(one) && this.replicas.member(one).store.leases.get(id) !== undefined);
  }
}

test('a lease expires on every member within 500 ms after its TTL, whatever the TTL', async () => {
  const cluster = await LeaseCluster.start(1);
  for (const ttl of [2, 5, 45]) {
    const requestedMs = cluster.nowMs;
    await cluster.grant(BigInt(ttl), ttl);
    const grantedMs = cluster.nowMs;
    await cluster.until(() => !cluster.isAlive(BigInt(ttl)));
    assert.ok(cluster.nowMs - requestedMs >= ttl * 1000, `TTL ${ttl} s: the lease lived for ${cluster.nowMs - requestedMs} ms`);
    assert.ok(cluster.nowMs - grantedMs <= ttl * 1000 + 500, `TTL ${ttl} s: the lease lived for ${cluster.nowMs - grantedMs} ms`);
  }
});

test('a lease with the maximum TTL does not disturb the expiry of others', async () => {
  const cluster = await LeaseCluster.start(1);
  await cluster.grant(1n, 9_000_000_000);
  await cluster.grant(2n, 2);
  await cluster.until(() => !cluster.isAlive(2n));
  assert.ok(cluster.isAlive(1n));
  assert.deepEqual(cluster.replicas.failures, []);
});

test('reliability 38: a leader change neither expires a lease early nor resets its TTL (etcd #13508)', async () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const cluster = await LeaseCluster.start(seed);
    const requestedMs = cluster.nowMs;
    await cluster.grant(1n, 20);
    await cluster.replicas.time.advance(15_000);
    await cluster.crash(cluster.replicas.leader() as number);
    const crashedMs = cluster.nowMs;
    await cluster.until(() => cluster.replicas.leader() !== undefined);
    const pauseMs = cluster.nowMs - crashedMs;
    await cluster.until(() => !cluster.isAlive(1n));
    const livedMs = cluster.nowMs - requestedMs;
    assert.ok(livedMs >= 20_000, `seed ${seed}: the lease expired early, after ${livedMs} ms`);
    assert.ok(
      livedMs <= 20_000 + pauseMs + 2 * GRACE_MS + SLACK_MS,
      `seed ${seed}: the TTL was reset: the lease lived for ${livedMs} ms, ${pauseMs} ms of them without a leader`,
    );
  }
});

test('a new leader waits one election timeout before it advances the lease clock', async () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const cluster = await LeaseCluster.start(200 + seed);
    await cluster.grant(1n, 60);
    await cluster.replicas.time.advance(3000 + 100 * (seed % 10));
    await cluster.crash(cluster.replicas.leader() as number);
    await cluster.until(() => cluster.replicas.leader() !== undefined);
    const { store } = cluster.replicas.member(cluster.replicas.leader() as number);
    const [foundMs, clockMs] = [cluster.nowMs, store.state.leaseClockMs];
    await cluster.until(() => store.state.leaseClockMs > clockMs);
    const waitedMs = cluster.nowMs - foundMs;
    assert.ok(waitedMs >= ELECTION_MS && waitedMs <= ELECTION_MS + SLACK_MS, `seed ${seed}: the leader waited for ${waitedMs} ms`);
    assert.ok(store.state.leaseClockMs - clockMs <= waitedMs - ELECTION_MS, `seed ${seed}: the grace period does not advance the clock`);
  }
});

slowTest('a long lease neither expires early nor is reset across four leader changes', async () => {
  for (let seed = 1; seed <= (isSoak ? 2 : 1); seed++) {
    const cluster = await LeaseCluster.start(300 + seed);
    const requestedMs = cluster.nowMs;
    await cluster.grant(1n, 300);
    let leaderlessMs = 0;
    for (let change = 0; change < 4; change++) {
      await cluster.replicas.time.advance(50_000);
      const leader = cluster.replicas.leader() as number;
      await cluster.crash(leader);
      const crashedMs = cluster.nowMs;
      await cluster.until(() => cluster.replicas.leader() !== undefined);
      leaderlessMs += cluster.nowMs - crashedMs;
      await cluster.startMember(leader);
    }
    await cluster.replicas.time.advance(299_000 - (cluster.nowMs - requestedMs));
    for (const id of cluster.replicas.ids)
      assert.ok(cluster.replicas.member(id).store.leases.get(1n), `seed ${seed}: member ${id} still has the lease`);
    await cluster.until(() => !cluster.isAlive(1n));
    const livedMs = cluster.nowMs - requestedMs;
    assert.ok(
      livedMs >= 300_000 && livedMs <= 300_000 + leaderlessMs + 5 * GRACE_MS + SLACK_MS + 4 * 1000,
      `seed ${seed}: ${livedMs} ms, ${leaderlessMs} without a leader`,
    );
  }
});

test('reliability 37: an isolated former leader does not expire a lease that is renewed with the new leader (etcd #15247)', async () => {
  const cluster = await LeaseCluster.start(7);
  await cluster.grant(1n, 4);
  const old = cluster.replicas.leader() as number;
  cluster.replicas.isolated.add(old);
  await cluster.until(() => cluster.replicas.leader() !== undefined && cluster.replicas.leader() !== old);
  for (let i = 0; i < 10; i++) {
    assert.equal(await cluster.renew(1n), 4);
    await cluster.replicas.time.advance(1500);
  }
  cluster.replicas.isolated.clear();
  await cluster.renew(1n);
  await cluster.replicas.time.advance(3000);
  for (const id of cluster.replicas.ids) assert.ok(cluster.replicas.member(id).store.leases.get(1n), `member ${id} has the lease`);
});

test('with random crashes and restarts, no lease expires before its TTL after the last renewal', async () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const cluster = await LeaseCluster.start(100 + seed);
    const { random } = cluster.replicas;
    /** For each lease, a lower bound on the time of its last renewal. */
    const renewals = new Map<bigint, { readonly atMs: number; readonly ttlMs: number }>();
    for (let id = 1n; id <= 6n; id++) {
      const ttl = random.between(3, 12);
      await cluster.grant(id, ttl);
      renewals.set(id, { atMs: cluster.nowMs - 250, ttlMs: ttl * 1000 });
    }
    for (let i = 0; i < 25; i++) {
      const down = cluster.replicas.ids.find((id) => !cluster.replicas.isRunning(id));
      if (down !== undefined && random.chance(0.5)) await cluster.startMember(down);
      else if (down === undefined && random.chance(0.3)) await cluster.crash(cluster.replicas.ids[random.below(3)] as number);
      const id = BigInt(random.between(1, 6));
      const requestedMs = cluster.nowMs;
      const renewal = renewals.get(id);
      if (renewal && random.chance(0.5)) {
        const ttl = await cluster.renew(id);
        if (ttl > 0) renewals.set(id, { ...renewal, atMs: requestedMs });
        else {
          assert.ok(
            cluster.nowMs - renewal.atMs >= renewal.ttlMs,
            `seed ${seed}: lease ${id} expired ${cluster.nowMs - renewal.atMs} ms after its renewal`,
          );
          renewals.delete(id);
        }
      }
      await cluster.replicas.time.advance(random.between(50, 2500));
      for (const [alive, { atMs, ttlMs }] of renewals)
        if (!cluster.isAlive(alive)) assert.ok(cluster.nowMs - atMs >= ttlMs, `seed ${seed}: lease ${alive} expired early`);
    }
    assert.deepEqual(cluster.replicas.failures, []);
  }
});

slowTest('expiry keeps up when 1,000 of many leases expire each second', async () => {
  const cluster = new Replicas(1, 1);
  await cluster.start(1);
  await cluster.time.settle();
  const { env, replica, store } = cluster.member(1);
  const count = 20_000 * Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
  for (let id = 1; id <= count; id += 500) {
    const grants = Array.from({ length: 500 }, (_, i) =>
      replica.propose({ kind: 'lease-grant', request: { id: BigInt(id + i), ttl: 2 + Math.floor((id + i) / 1000) } }),
    );
    await cluster.time.settle();
    await Promise.all(grants);
  }
  assert.equal(store.leases.size, count);
  const clock = new ExpiryTask({ env, replica, store, ...SETTINGS });
  clock.start();
  for (let second = 1; second <= 12; second++) await cluster.time.advance(1000);
  const left = store.leases.size;
  assert.ok(left <= count - 6000 && left >= count - 12_000, `${count - left} leases have expired after 12 s`);
});
