// Interrupts a migration at each of its steps, which are its calls to etcd and its changes to the disk. The steps are
// counted in a run without faults, so a new one is covered by itself. That run loads a snapshot, replaces it because a
// role has changed, catches up through a compaction, gets ready, and cuts over.
//
// Whatever happens, the migration either retries or fails. A server can start only on a complete copy, and running the
// migration again completes it. Each fault hits a seeded sample of the steps, and all of them with DISTROKV_TEST_SCALE=100.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { type Env, MemoryFileSystem } from '@distrokv/env';
import { FollowedStore, checkState, runSteps } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { parseInitialCluster } from '../../common/config/config.ts';
import { hasStartedBefore } from '../../data-dir/data-directory.ts';
import { withEngine } from '../../data-dir/offline-engine.ts';
import type { BackupFixture } from '../../test-support/backup-fixture.ts';
import { member, migrateOptions, startSource } from '../../test-support/migration-fixture.ts';
import type { EtcdSource } from './etcd-source.ts';
import { migrateFromEtcd } from './migrate.ts';
import { isSoak } from '../../test-support/tier.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const STEPS_PER_FAULT = (isSoak ? 5 : 2) * Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const CALL_FAULTS = ['outage', 'refusal', 'stop'] as const;
const DISK_FAULTS = ['power loss', 'kill', 'disk error'] as const;
const CRASH_MODES = ['lost', 'torn', 'reordered'] as const;
const initialCluster = parseInitialCluster('new=http://new:2380,other=http://other:2380');

type Fault = (typeof CALL_FAULTS)[number] | (typeof DISK_FAULTS)[number];

class Outage extends Error {}

interface Scenario {
  readonly t: BackupFixture;
  readonly source: EtcdSource;
  /** The first snapshot that a run gets, and each later one. */
  readonly snapshots: readonly [pb.SnapshotResponse[], pb.SnapshotResponse[]];
}

async function createScenario(): Promise<Scenario> {
  const { t, source } = await startSource();
  const save = async (): Promise<pb.SnapshotResponse[]> => {
    const chunks = [];
    for await (const chunk of source.snapshot()) chunks.push({ ...chunk, blob: Buffer.from(chunk.blob) });
    return chunks;
  };
  const first = await t.waitFor(save());
  await t.waitFor(t.send(pb.Auth.methods.roleAdd, { name: 'late' }));
  const second = await t.waitFor(save());
  await t.waitFor(t.send(pb.Lease.methods.leaseGrant, { id: 4n, ttl: 2e8 }));
  await t.waitFor(t.send(pb.KV.methods.put, { key: utf8('k1'), lease: 4n }));
  await t.waitFor(t.send(pb.Lease.methods.leaseRevoke, { id: 2n }));
  await t.waitFor(t.send(pb.KV.methods.compact, { revision: 5 }));
  return { t, source, snapshots: [first, second] };
}

/** Runs a migration that is fenced once it is ready. `onCall` precedes each call to etcd, and each read of a stream. */
function migrate({ t, source, snapshots }: Scenario, env: Env, onCall: (stop: () => void) => void = () => {}): Promise<unknown> {
  const stop = new AbortController();
  let [isFenced, loads] = [false, 0];
  async function call<T>(send: () => Promise<T>): Promise<T> {
    onCall(() => stop.abort());
    return send();
  }
  const faulty: EtcdSource = {
    ...source,
    status: () => call(async () => ({ ...(await source.status()), isFenced })),
    reachMembers: () => call(() => source.reachMembers()),
    testFence: () => call(() => source.testFence()),
    async *snapshot() {
      for (const chunk of snapshots[loads++ === 0 ? 0 : 1]) yield call(async () => chunk);
    },
    changesAfter(revision, signal) {
      const watch = source.changesAfter(revision, signal);
      return { next: () => call(() => watch.next()) };
    },
    range: (request) => call(() => source.range(request)),
    leaseIds: () => call(() => source.leaseIds()),
    leaseTtl: (id) => call(() => source.leaseTtl(id)),
    isTemporary: (error) => error instanceof Outage,
  };
  return t.waitFor(
    migrateFromEtcd({
      ...migrateOptions(env, faulty),
      member: { ...member, initialCluster },
      signal: stop.signal,
      onStatus: ({ phase }) => (isFenced ||= phase === 'ready'),
    }),
  );
}

/** Returns what a server would find in the data directory, or undefined if it would not take that for its store. */
async function servedState({ t }: Scenario, fs: MemoryFileSystem): Promise<unknown> {
  const env = { ...t.env, fs: fs.copy(seededRandom(0)) };
  if (!(await t.waitFor(hasStartedBefore(env.fs, '/data').catch(() => false)))) return undefined;
  const state = withEngine(env, '/data/db', (engine) => {
    const store = new FollowedStore(engine);
    runSteps(store.sumVersions());
    return [store.state, store.checksum, store.cluster.uuid, store.cluster.initialDigest, checkState(engine)];
  });
  return t.waitFor(state);
}

/** Resolves to whether the migration has succeeded, and to the disk as the next process finds it. */
async function interrupt(scenario: Scenario, fault: Fault, step: number): Promise<{ isDone: boolean; fs: MemoryFileSystem }> {
  const random = seededRandom(SEED + step);
  const fs = new MemoryFileSystem({ random });
  let calls = 0;
  const onCall = (stop: () => void): void => {
    if (calls++ !== step) return;
    if (fault === 'outage') throw new Outage();
    if (fault === 'refusal') throw new Error('refused');
    if (fault === 'stop') stop();
  };
  if (DISK_FAULTS.some((each) => each === fault))
    fs.onOperation = ({ mutation }) => (mutation !== step ? undefined : fault === 'disk error' ? 'io' : 'crash');
  const isDone = await migrate(scenario, { ...scenario.t.env, fs }, onCall).then(
    () => true,
    (error: Error) => {
      assert.doesNotMatch(`${error.name}: ${error.message}`, /^(Assertion|Type)Error|simulated time/);
      return false;
    },
  );
  fs.onOperation = undefined;
  return { isDone, fs: fault === 'power loss' ? fs.crash(CRASH_MODES[random.below(CRASH_MODES.length)] ?? 'lost', random) : fs.kill() };
}

test(`a migration that is interrupted at any step retries or fails, and can be completed (seed ${SEED})`, async (context) => {
  const scenario = await createScenario();
  const { t } = scenario;
  const [whole, random] = [new MemoryFileSystem(), seededRandom(SEED)];
  let calls = 0;
  await migrate(scenario, { ...t.env, fs: whole }, () => calls++);
  const expected = (await servedState(scenario, whole)) ?? assert.fail('the run without faults has left no store');
  const faults = [...CALL_FAULTS.map((fault) => [fault, calls] as const), ...DISK_FAULTS.map((fault) => [fault, whole.mutations] as const)];
  for (const [fault, steps] of faults) {
    const sample = Array.from({ length: steps }, (_, step) => step);
    while (sample.length > STEPS_PER_FAULT) sample.splice(random.below(sample.length), 1);
    let retried = 0;
    for (const step of sample) {
      const where = `${fault} at step ${step}`;
      const { isDone, fs } = await interrupt(scenario, fault, step);
      const served = await servedState(scenario, fs);
      if (isDone || served !== undefined) assert.deepEqual(served, expected, where);
      assert.ok(isDone || fault !== 'outage', `${where} is waited out`);
      if (isDone) retried++;
      else {
        await assert.doesNotReject(migrate(scenario, { ...t.env, fs }), where);
        assert.deepEqual(await servedState(scenario, fs), expected, where);
      }
    }
    context.diagnostic(`${fault}: ${sample.length} of ${steps} steps, of which ${retried} completed and the others failed`);
  }
  await t.stop();
});

test('an outage during the first load is waited out', async () => {
  const scenario = await createScenario();
  assert.ok((await interrupt(scenario, 'outage', 0)).isDone);
  await scenario.t.stop();
});
