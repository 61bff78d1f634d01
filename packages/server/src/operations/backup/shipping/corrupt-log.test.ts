// Tests that the backup continues if the leader's Raft log is corrupted before its entries have been shipped.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';

const NAMES = ['a', 'b', 'c'];
const VALUE = 'a value that is easy to find';

test('a leader that cannot read an entry for the backup recovers from its peers, and another member ships it', async () => {
  const t = new BackupFixture();
  const backup = { place: t.target, everyMs: 3_600_000, keepMs: 3_600_000 };
  const cluster = NAMES.map((name) => `${name}=http://${name}:2380`).join();
  const servers = await t.waitFor(Promise.all(NAMES.map((name) => t.members.start(name, `http://${name}:2380`, cluster, { backup }))));
  await t.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await t.advance(7000);
  const leader = t.members.world.leader?.name ?? assert.fail();
  const channel = t.members.channel(leader);
  // The later writes evict the first from the entry cache, and keep its corruption from looking like a torn write.
  for (const key of ['k1', 'k2', 'k3'])
    await t.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(key), value: utf8(VALUE) })));
  channel.close();
  assert.equal((await t.rebuild()).keys, '');
  t.members.diskOf(leader).damage('/data/raft/0000000000000001.raftlog', (bytes) => {
    bytes[Buffer.from(bytes).indexOf(VALUE)] = 0;
  });
  await t.advance(20_000);
  assert.ok(t.members.errors.includes(`${leader}: data directory is corrupt; restarting the member to recover from peers`));
  assert.equal((await t.rebuild()).keys, 'k1,k2,k3');
  await t.members.stop(...servers);
});
