// Tests the fence of `distrokv migrate` on every supported version of etcd.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createClient, etcdserverpb as pb, raiseAlarm } from '@distrokv/client';
import { outputOf } from '../support/cluster.ts';
import { type EtcdProgram, RealEtcd } from '../support/etcd.ts';
import { GuidedMigration } from '../support/migration.ts';
import { unless, unlessEtcd } from '../support/programs.ts';
import { isSoak } from '../support/tier.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

const timeout = HANG_MS;
const requestTimeoutMs = 60_000;
const NOSPACE = { memberID: 1n, alarm: pb.AlarmType.NOSPACE };
/** The test of the fence deletes an empty range at this key. */
const PROBE_KEY = Uint8Array.of(1);

/** Returns whether each member acknowledges a write. The write changes nothing, so the members cannot diverge. */
async function acceptsWrites({ endpoints }: RealEtcd): Promise<boolean[]> {
  const accepts = async (endpoint: string): Promise<boolean> => {
    await using client = createClient({ endpoints: [endpoint], requestTimeoutMs });
    // A read waits for a leader.
    await client.get('any', { waitsOutOutages: true });
    return await client.delete('missing').then(
      () => true,
      (error: Error) => {
        assert.match(error.message, /corrupt cluster/);
        return false;
      },
    );
  };
  return Promise.all(endpoints.map(accepts));
}

/** The fence works on etcd 3.6 as it does on 3.7. */
const programs: readonly EtcdProgram[] = isSoak ? ['etcd3.5', 'etcd3.6', 'etcd'] : ['etcd3.5', 'etcd'];

for (const program of programs) {
  const skip = program === 'etcd' ? unlessEtcd('3.7') : unless(program);
  const isFragile = program === 'etcd3.5';

  test(`a copy cuts over only while every member of ${program} rejects writes`, { skip, timeout }, async () => {
    await using etcd = (await RealEtcd.start(3, [], [], program)) ?? assert.fail();
    // The other members are found by their advertised URLs.
    const local = { endpoints: etcd.endpoints.slice(0, 1), requestTimeoutMs };
    await using source = createClient(local);
    await using migration = await GuidedMigration.create(local.endpoints, 1);
    await source.put(PROBE_KEY, 'kept');

    const fenced = await outputOf(migration.start('fence'));
    assert.match(fenced, /lifts the fence: --unfence, "etcdctl alarm disarm"/);
    assert.equal(fenced.includes('NOSPACE'), isFragile);
    assert.deepEqual(await acceptsWrites(etcd), [false, false, false]);
    await raiseAlarm(NOSPACE, local);
    await source.disarm(NOSPACE);
    // A restart restores the fence, but only on that member.
    await etcd.restart(0);
    assert.deepEqual(await acceptsWrites(etcd), [false, isFragile, isFragile]);

    const copy = migration.start('copy');
    if (isFragile) {
      await copy.waitForOutput('the fence does not hold');
      assert.match(copy.output, /member n[23] \(\w+\) accepts writes/);
      assert.match(await outputOf(migration.start('fence')), /an earlier fence had stopped working/);
    }
    assert.match(await outputOf(copy), /equals etcd at revision 2,/);
    assert.deepEqual(await acceptsWrites(etcd), [false, false, false]);
    assert.doesNotMatch(await outputOf(migration.start('unfence')), /Warning/);
    assert.deepEqual(await acceptsWrites(etcd), [true, true, true]);
    assert.equal((await source.get(PROBE_KEY)).count, 1);
  });
}

test('a member that is out of reach is named, and etcd is not fenced', { skip: unlessEtcd('3.5'), timeout }, async () => {
  await using etcd = (await RealEtcd.start(3)) ?? assert.fail();
  await using source = createClient({ endpoints: etcd.endpoints.slice(0, 1), requestTimeoutMs });
  await using migration = await GuidedMigration.create(source.endpoints, 1);
  const copy = migration.start('copy');
  await copy.waitForOutput('ready:');
  await etcd.kill(2, 'SIGTERM');
  await copy.waitForOutput("the fence cannot be tested on etcd's member n3");
  for (const step of ['dryRun', 'fence'] as const) assert.match(await outputOf(migration.start(step), 1), /member n3 .*member remove/);
  assert.deepEqual((await source.alarms()).alarms, []);
  await etcd.restart(2);
  await outputOf(migration.start('fence'));
  await outputOf(copy);
});

test('--unfence names the leases that have run out under the fence', { skip: unlessEtcd('3.5'), timeout }, async () => {
  await using etcd = (await RealEtcd.start()) ?? assert.fail();
  await using source = createClient({ endpoints: etcd.endpoints, requestTimeoutMs });
  await using migration = await GuidedMigration.create(etcd.endpoints, 1);
  await source.leaseGrant(3600, { id: 1n });
  // On a slow machine, a short lease may end before the fence is up.
  for (let ttl = 2; (await source.leases()).leases.length < 2; ttl *= 2) {
    if (ttl > 2) await outputOf(migration.start('unfence'));
    await source.leaseGrant(ttl, { id: 0xabn });
    await outputOf(migration.start('fence'));
  }
  await waitUntil('the lease has run out', async () => (await source.leaseTimeToLive(0xabn)).ttl <= 0);
  assert.match(await outputOf(migration.start('unfence')), /Warning: .* \(ab\)/);
});
