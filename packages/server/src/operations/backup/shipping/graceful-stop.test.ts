// Tests that a graceful stop leaves every acknowledged write in the backup, without the help of a quorum.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { RunningServer } from '../../../running-server.ts';
import { BackupFixture } from '../../../test-support/backup-fixture.ts';

const NAMES = ['a', 'b', 'c'];

/** Starts three members and writes one key through each, between two shipping rounds. */
async function withUnshippedWrites(t: BackupFixture): Promise<RunningServer[]> {
  const backup = { place: t.target, everyMs: 3_600_000, keepMs: 3_600_000 };
  const cluster = NAMES.map((name) => `${name}=http://${name}:2380`).join();
  const servers = await t.waitFor(Promise.all(NAMES.map((name) => t.members.start(name, `http://${name}:2380`, cluster, { backup }))));
  await t.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  await t.advance(2000);
  for (const name of NAMES) {
    const channel = t.members.channel(name);
    await t.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(name) })));
    channel.close();
  }
  assert.equal((await t.rebuild()).keys, '');
  return servers;
}

const stopAbruptly = (t: BackupFixture, servers: readonly RunningServer[]): Promise<unknown> =>
  t.waitFor(Promise.all(servers.map((server) => server.stop({ graceMs: 0 }))));

test('members that all stop at once ship every acknowledged write', async () => {
  const t = new BackupFixture();
  await t.members.stop(...(await withUnshippedWrites(t)));
  assert.equal((await t.rebuild()).keys, 'a,b,c');
  assert.doesNotMatch(t.members.warnings.join(), /backup/);
});

test('a member that stops long after it lost its quorum ships the writes that it acknowledged', async () => {
  const t = new BackupFixture();
  const servers = await withUnshippedWrites(t);
  await stopAbruptly(t, servers.slice(0, 2));
  await t.advance(20_000);
  await t.members.stop(...servers.slice(2));
  assert.equal((await t.rebuild()).keys, 'a,b,c');
});

test('a member of a cluster that has been replaced does not revive its timeline', async () => {
  const t = new BackupFixture();
  const servers = await withUnshippedWrites(t);
  await stopAbruptly(t, servers.slice(0, 2));
  t.members.setPartition('a', 'c', true);
  await t.advance(20_000);
  await t.start({}, 'a', { forceNewCluster: true });
  await t.put('new', '', 'a');
  await t.stop('a');
  await t.members.stop(...servers.slice(2));
  assert.match((await t.rebuild()).keys, /new/);
});
