// Tests that a backup makes few requests while nothing is written, and is as current as ever once something is.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';
import { slowTest } from '../../../test-support/tier.ts';
import { listTimelines } from '../target/timelines.ts';

const MINUTE_MS = 60_000;
/** Its clock adds four entries a second to the log. */
const WITH_TTL = keyspb.WriteRequest.create({ changes: [keyspb.KeyChange.create({ key: utf8('ttl'), value: utf8('v'), ttlMs: 1e8 })] });

/** Starts a member, and returns the calls that S3 would bill at the rate of a write. */
async function startCounting(t: BackupFixture): Promise<string[]> {
  const billed: string[] = [];
  await t.start({ place: t.intercepted((call, name) => (call === 'put' || call === 'list') && billed.push(name)) });
  return billed;
}

for (const hasTimers of [false, true])
  test(`an idle store ${hasTimers ? 'with a TTL and a lease ' : ''}writes its head once a minute, and nothing else`, async () => {
    const t = new BackupFixture();
    const billed = await startCounting(t);
    await t.put('a');
    const lease = hasTimers ? await t.waitFor(t.send(pb.Lease.methods.leaseGrant, { ttl: 60 })) : undefined;
    if (hasTimers) await t.waitFor(t.send(keyspb.Keys.methods.write, WITH_TTL));
    await t.advance(15_000);
    billed.length = 0;
    const channel = t.members.channel('n1');
    const renewals = channel.stream(pb.Lease.methods.leaseKeepAlive);
    for (let i = 0; i < 9; i++) {
      if (lease) void renewals.send({ id: lease.id });
      await t.advance(20_000);
    }
    channel.close();
    assert.deepEqual(
      billed.map((name) => name.slice(33)),
      ['head', 'head', 'head'],
    );
    assert.deepEqual((await t.waitFor(t.send(pb.Maintenance.methods.status, {}))).errors, []);
    const [timeline] = await listTimelines(t.target);
    assert.ok(t.env.clock.wallMs() - (timeline?.end.timeMs ?? 0) <= MINUTE_MS);
    await t.stop();
  });

test('every kind of write reaches the backup of an idle store within five seconds', async () => {
  const t = new BackupFixture();
  await t.start();
  const writes = [
    () => t.put('a'),
    () => t.waitFor(t.send(pb.Auth.methods.roleAdd, { name: 'reader' })),
    () => t.waitFor(t.send(pb.Lease.methods.leaseGrant, { ttl: 3600 })),
  ];
  for (const write of writes) {
    await t.advance(22_000);
    await write();
    const { appliedIndex } = t.members.machine('n1').store.state;
    await t.advance(5000);
    assert.ok((await t.rebuild()).position.index >= appliedIndex);
  }
  await t.stop();
});

test('a key that expires in an idle store leaves the backup', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.waitFor(t.send(keyspb.Keys.methods.write, { changes: WITH_TTL.changes.map((change) => ({ ...change, ttlMs: 20_000 })) }));
  await t.advance(26_000);
  assert.equal((await t.rebuild()).keys, '');
  await t.stop();
});

test('an idle leader refills an emptied target within about a minute', async () => {
  const t = new BackupFixture();
  await t.start();
  await t.put('a');
  await t.advance(20_000);
  for (const name of await t.names()) await t.target.remove(name);
  await t.advance(MINUTE_MS + 10_000);
  assert.equal((await t.rebuild()).keys, 'a');
  await t.stop();
});

slowTest('the ticks of half an idle hour cost few requests, and never outgrow the log that a follower keeps', async () => {
  const t = new BackupFixture();
  const billed = await startCounting(t);
  await t.waitFor(t.send(keyspb.Keys.methods.write, WITH_TTL));
  await t.advance(15_000);
  billed.length = 0;
  for (let minute = 0; minute < 30; minute++) {
    await t.advance(MINUTE_MS);
    const [timeline] = await listTimelines(t.target);
    assert.ok(t.members.machine('n1').store.state.appliedIndex - (timeline?.end.index ?? 0) < 5000);
  }
  assert.ok(billed.length <= 2 * 30, `${billed.length} requests`);
  await t.stop();
});
