// Tests the verdicts of a migration, with changes at exact moments. A simulated member stands in for etcd, and
// tests/interop/migrate.test.ts runs against the real one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { ReplicatedState, checkState } from '@distrokv/mvcc';
import { etcdserverpb as pb, quotapb } from '@distrokv/proto';
import { promoteStandby } from '../backup/standby/standby-promotion.ts';
import { parseEndpointUrls, parseInitialCluster } from '../../common/config/config.ts';
import { hasStartedBefore } from '../../data-dir/data-directory.ts';
import { withEngine } from '../../data-dir/offline-engine.ts';
import type { BackupFixture } from '../../test-support/backup-fixture.ts';
import { member, migrateOptions, startSource } from '../../test-support/migration-fixture.ts';
import type { EtcdSource } from './etcd-source.ts';
import { type MigrateOptions, type Migrated, migrateFromEtcd } from './migrate.ts';
import { slowTest } from '../../test-support/tier.ts';

const { put, deleteRange } = pb.KV.methods;
const { leaseGrant, leaseRevoke } = pb.Lease.methods;

type Migrate = (overrides?: Partial<EtcdSource>, options?: Partial<MigrateOptions>) => Promise<Migrated>;

async function setUp(): Promise<{ t: BackupFixture; source: EtcdSource; migrate: Migrate }> {
  const { t, source } = await startSource();
  return {
    t,
    source,
    migrate: (overrides, options) =>
      t.waitFor(migrateFromEtcd({ ...migrateOptions(t.env, { ...source, ...overrides }), cutsOverNow: true, ...options })),
  };
}

test("a client's change fails a cutover without a fence, but the end of a lease does not", async () => {
  const { t, source, migrate } = await setUp();
  /** Makes a change just after the leases have been listed for the `nth` time. */
  const changeAt = (nth: number, change: () => Promise<unknown>): Promise<Migrated> =>
    migrate({
      async leaseIds() {
        const ids = await source.leaseIds();
        if (--nth === 0) await change();
        return ids;
      },
    });
  await assert.rejects(
    changeAt(2, () => t.send(put, { key: utf8('late') })),
    /modified during the cutover \(key "late", revision 5\)/,
  );
  await assert.rejects(
    changeAt(1, () => t.send(deleteRange, { key: utf8('k1') })),
    /\(key "k1", revision 6\)/,
  );
  await assert.rejects(
    changeAt(1, () => t.send(leaseGrant, { id: 4n, ttl: 1000 })),
    /\(lease 4 was granted\)/,
  );
  await assert.rejects(
    changeAt(1, () => t.send(pb.Auth.methods.roleAdd, { name: 'late' })),
    /\(users or roles\)/,
  );
  await assert.rejects(hasStartedBefore(t.env.fs, '/data'), /holds a migration from etcd/);
  await assert.rejects(promoteStandby({ env: t.env, dataDirectory: '/data', settingsOf: () => ({ member }) }), /holds a migration/);
  assert.deepEqual(await changeAt(1, () => t.send(leaseRevoke, { id: 2n })), {
    revision: 7,
    leases: 3,
    users: 0,
    isFenced: false,
    checksum: undefined,
  });
  assert.deepEqual(await changeAt(2, () => t.send(leaseRevoke, { id: 3n })), {
    revision: 8,
    leases: 2,
    users: 0,
    isFenced: false,
    checksum: undefined,
  });
  await t.stop();
});

slowTest('a copy that differs from its source names the difference', async () => {
  const { t, source, migrate } = await setUp();
  const reading = (change: (kvs: pb.RangeResponse['kvs']) => pb.RangeResponse['kvs']): Promise<Migrated> =>
    migrate({ range: async (request) => change((await source.range(request)) ?? []) });
  await assert.rejects(
    reading((kvs) => kvs.slice(0, 2)),
    /key "k3" is missing from etcd/,
  );
  await assert.rejects(
    reading((kvs) => [...kvs, ...kvs.map((kv) => ({ ...kv, key: utf8('z') }))]),
    /key "z" is missing from the copy/,
  );
  await assert.rejects(
    reading((kvs) => kvs.map((kv) => ({ ...kv, lease: 1n }))),
    /key "k2" has lease 2 instead of 1/,
  );
  await assert.rejects(
    reading((kvs) => kvs.map((kv) => ({ ...kv, value: kv.key }))),
    /key "k1" has another value/,
  );
  await assert.rejects(migrate({ status: async () => ({ ...(await source.status()), revision: 2 }) }), /at revision 2, but had reached 4/);
  await assert.rejects(migrate({ clusterId: 2n }), /follows etcd-1/);
  await t.put('k1');
  const kv = { key: utf8('k1'), value: utf8(''), createRevision: 2, modRevision: 5, version: 3, lease: 0n };
  const changesAfter: EtcdSource['changesAfter'] = async function* () {
    yield [{ type: 0, kv, prevKv: undefined }];
  };
  await assert.rejects(migrate({ changesAfter }), /key "k1" at revision 5 does not follow/);
  assert.equal((await migrate()).revision, 5);
  await t.stop();
});

test('an etcd that was restored from a DistroKV snapshot is copied with its leases for TTLs, and the usage of its quotas', async () => {
  const { t, source, migrate } = await setUp();
  // The lease that stands for a TTL of 1,000 seconds in a snapshot.
  const id = 0x7e57a100000003e8n;
  await t.waitFor(t.send(leaseGrant, { id, ttl: 1000 }));
  await t.waitFor(t.send(put, { key: utf8('expiring'), lease: id }));
  await t.waitFor(t.send(quotapb.Quotas.methods.setQuota, { prefix: utf8('k'), maxKeys: 10 }));
  let hasChanged = false;
  const status: EtcdSource['status'] = async () => {
    if (!hasChanged) {
      hasChanged = true;
      for (const key of ['k1', 'k4', 'k5']) await t.send(put, { key: utf8(key), value: utf8('four') });
      await t.send(deleteRange, { key: utf8('k2') });
    }
    return source.status();
  };
  await migrate({ status });
  await t.stop();
  const copied = withEngine(t.env, '/data/db', (engine) => {
    const { leases, quotas } = new ReplicatedState(engine);
    return [leases.get(id)?.ttl, quotas.list().map(({ usedKeys, usedBytes }) => [usedKeys, usedBytes]), checkState(engine)];
  });
  assert.deepEqual(await t.waitFor(copied), [1000, [[4, 20]], []]);
});

slowTest('copies get the same cluster UUID only if their contents are equal', async () => {
  const uuidWith = async (value: string): Promise<unknown> => {
    const { t, migrate } = await setUp();
    await t.put('setting', value);
    await migrate({}, { member: { ...member, initialCluster: parseInitialCluster('new=http://new:2380,other=http://other:2380') } });
    await t.stop();
    return t.waitFor(withEngine(t.env, '/data/db', (engine) => new ReplicatedState(engine).cluster.uuid));
  };
  const right = await uuidWith('right');
  assert.deepEqual(await uuidWith('right'), right);
  assert.notDeepEqual(await uuidWith('wrong'), right);
});

test('the cutover reads a fixed number of leases, and still notices an ID that was granted again', async () => {
  const { t, source, migrate } = await setUp();
  const ids = Array.from({ length: 600 }, (_, i) => BigInt(100 + i));
  await t.waitFor(Promise.all(ids.map((id) => t.send(leaseGrant, { id, ttl: 1000 }))));
  let [isReady, isFenced, reads] = [false, false, 0];
  const changeAndFence = async (): Promise<void> => {
    for (const id of [100n, 698n, 699n]) await t.send(leaseRevoke, { id });
    for (const id of [100n, 699n, 700n]) await t.send(leaseGrant, { id, ttl: 2000 });
    await t.send(put, { key: utf8('joins'), lease: 699n });
    isFenced = true;
  };
  const overrides: Partial<EtcdSource> = {
    async status() {
      if (isReady && !isFenced) await changeAndFence();
      return { ...(await source.status()), isFenced };
    },
    leaseTtl(id) {
      if (isFenced) reads++;
      return source.leaseTtl(id);
    },
  };
  const { leases } = await migrate(overrides, { cutsOverNow: false, onStatus: ({ phase }) => (isReady = phase === 'ready') });
  await t.stop();
  assert.deepEqual([leases, reads], [603, 256 + 2]);
  const copied = await t.waitFor(withEngine(t.env, '/data/db', (engine) => new ReplicatedState(engine).leases));
  assert.deepEqual(
    [100n, 697n, 698n, 699n, 700n].map((id) => copied.get(id)?.ttl),
    [2000, 1000, undefined, 2000, 2000],
  );
});

test('a fenced cutover starts over after a write that the fence let through, and fails if a member is at another revision', async () => {
  const { t, source, migrate } = await setUp();
  const status: EtcdSource['status'] = async () => ({ ...(await source.status()), isFenced: true });
  await assert.rejects(
    migrate({ status, testFence: async () => new Map([...(await source.testFence()), ['n2', 5]]) }),
    /its member n2 is at revision 5, and the copy at 4/,
  );
  for (const nth of [1, 2]) {
    let [tests, written] = [0, 0];
    const testFence: EtcdSource['testFence'] = async () => {
      if (++tests === nth) written = (await t.send(put, { key: utf8('late') })).header?.revision ?? 0;
      return source.testFence();
    };
    assert.equal((await migrate({ status, testFence })).revision, written);
  }
  await t.stop();
});

test('the new members elect a leader without waiting for an election timeout', async () => {
  const { t, migrate } = await setUp();
  const [names, cluster, electionMs] = [['a', 'b'], 'a=http://a:2380,b=http://b:2380', 10_000];
  for (const name of names) {
    const initialAdvertisePeerUrls = parseEndpointUrls(`http://${name}:2380`, 'peer');
    const settings = { ...member, name, initialAdvertisePeerUrls, initialCluster: parseInitialCluster(cluster) };
    await migrate({}, { env: { ...t.env, fs: t.members.diskOf(name) }, member: settings });
  }
  await t.stop();
  const startMs = t.env.clock.monotonicMs();
  const servers = await t.waitFor(Promise.all(names.map((name) => t.members.start(name, `http://${name}:2380`, cluster, { electionMs }))));
  await t.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  assert.ok(t.env.clock.monotonicMs() - startMs < electionMs / 2);
  await t.members.stop(...servers);
});
