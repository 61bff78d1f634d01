// Tests the verdicts of a migration, with changes at exact moments. A simulated member stands in for etcd, and
// tests/interop/migrate.test.ts runs against the real one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import { ReplicatedState } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { promoteStandby } from '../backup/standby-promotion.ts';
import { parseEndpointUrls, parseInitialCluster, serverDefaults } from '../common/config.ts';
import { hasStartedBefore } from '../data-dir/data-directory.ts';
import { withEngine } from '../data-dir/offline-engine.ts';
import { BackupFixture } from '../test-support/backup-fixture.ts';
import type { EtcdSource } from './etcd-source.ts';
import { type Migrated, migrateFromEtcd } from './migrate.ts';

const ALL = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
const { put, range, deleteRange } = pb.KV.methods;
const { leaseGrant, leaseLeases, leaseRevoke, leaseTimeToLive } = pb.Lease.methods;
const member = {
  name: 'new',
  dataDirectory: '/data',
  initialCluster: parseInitialCluster('new=http://new:2380'),
  initialAdvertisePeerUrls: parseEndpointUrls('http://new:2380', 'peer'),
  initialClusterToken: serverDefaults.initialClusterToken,
};

type Migrate = (overrides?: Partial<EtcdSource>, settings?: Partial<typeof member>) => Promise<Migrated>;

async function setUp(): Promise<{ t: BackupFixture; source: EtcdSource; migrate: Migrate }> {
  const t = new BackupFixture();
  await t.start();
  const channel = t.members.channel('n1');
  for (const id of [1n, 2n, 3n]) {
    await t.waitFor(t.send(leaseGrant, { id, ttl: 1000 }));
    await t.waitFor(t.send(put, { key: utf8(`k${id}`), lease: id }));
  }
  const source: EtcdSource = {
    clusterId: 1n,
    mayDropDeletions: false,
    status: async () => ({
      isFenced: false,
      auth: await t.send(pb.Auth.methods.authStatus, {}),
      revision: (await t.send(range, ALL)).header?.revision ?? 0,
    }),
    snapshot() {
      const stream = channel.stream(pb.Maintenance.methods.snapshot);
      stream.send({});
      stream.finish();
      return stream.responses;
    },
    async *changesAfter(revision, signal) {
      const stream = channel.stream(pb.Watch.methods.watch, { signal });
      stream.send({
        requestUnion: { case: 'createRequest', value: pb.WatchCreateRequest.create({ ...ALL, startRevision: revision + 1 }) },
      });
      for await (const { events } of stream.responses) yield events;
    },
    range: async (request) => (await t.send(range, request)).kvs,
    leaseIds: async () => (await t.send(leaseLeases, {})).leases.map(({ id }) => id),
    leaseTtl: async (id) => (await t.send(leaseTimeToLive, { id })).grantedTTL,
    isTemporary: () => false,
  };
  const options = { env: t.env, cutsOverNow: true, signal: new AbortController().signal, logger: silentLogger };
  return {
    t,
    source,
    migrate: (overrides, settings) =>
      t.waitFor(
        migrateFromEtcd({
          ...options,
          member: { ...member, ...settings },
          source: { ...source, ...overrides },
          onProgress: () => {},
          onStatus: () => {},
        }),
      ),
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

test('a copy that differs from its source names the difference', async () => {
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

test('copies get the same cluster UUID only if their contents are equal', async () => {
  const uuidWith = async (value: string): Promise<unknown> => {
    const { t, migrate } = await setUp();
    await t.put('setting', value);
    await migrate({}, { initialCluster: parseInitialCluster('new=http://new:2380,other=http://other:2380') });
    await t.stop();
    return t.waitFor(withEngine(t.env, '/data/db', (engine) => new ReplicatedState(engine).cluster.uuid));
  };
  const right = await uuidWith('right');
  assert.deepEqual(await uuidWith('right'), right);
  assert.notDeepEqual(await uuidWith('wrong'), right);
});
