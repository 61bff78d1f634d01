// Tests on whole members, in simulated time, that no read returns an expired key after a crash or without a quorum.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { browse, keyspb, etcdserverpb as pb } from '@distrokv/proto';
import type { OwnServer } from './running-server.ts';
import { BackupFixture } from './test-support/backup-fixture.ts';

const NO_BACKUP = { backup: undefined };

function putExpiring(t: BackupFixture, key: string, ttlMs: number): Promise<unknown> {
  return t.waitFor(t.send(keyspb.Keys.methods.write, { changes: [keyspb.KeyChange.create({ key: utf8(key), ttlMs, wallClock: true })] }));
}

test('without a quorum, a serializable read fails only if it would see an expired key', async () => {
  const t = new BackupFixture();
  await t.startCluster(['n1', 'n2', 'n3'], {}, NO_BACKUP);
  await t.put('live/config');
  await putExpiring(t, 'live/token', 3_600_000);
  await putExpiring(t, 'old/token', 15_000);
  const revision = await t.put('old/config');
  for (const name of ['n2', 'n3']) await t.stop(name, 0);
  await t.advance(20_000);

  const { range, txn } = pb.KV.methods;
  const folder = (name: string): pb.RangeRequest =>
    pb.RangeRequest.create({ key: utf8(`${name}/`), rangeEnd: utf8(`${name}0`), serializable: true });
  const inFolder = (name: string) => ({ prefix: utf8(`${name}/`), serializable: true });
  const reads: ((name: string) => Promise<unknown>)[] = [
    (name) => t.send(range, { key: utf8(`${name}/token`), serializable: true }),
    (name) => t.send(range, folder(name)),
    (name) => t.send(txn, { success: [{ request: { case: 'requestRange', value: folder(name) } }] }),
    (name) => t.send(browse.Browse.methods.list, inFolder(name)),
    (name) => t.send(browse.Browse.methods.count, inFolder(name)),
  ];
  for (const read of reads) {
    await t.waitFor(read('live'));
    await assert.rejects(t.waitFor(read('old')), /would see expired keys/, String(read));
  }
  const keysOf = async (request: pb.RangeRequest): Promise<string> =>
    (await t.waitFor(t.send(range, request))).kvs.map(({ key }) => fromUtf8(key)).join();
  assert.equal(await keysOf(folder('live')), 'live/config,live/token');
  assert.equal(await keysOf({ ...folder('old'), revision }), 'old/config,old/token');
});

test('the first read after a crash sees no key that has expired meanwhile, although sweeps ran while the log was replayed', async () => {
  const t = new BackupFixture();
  const sizes = { memtableBytes: 8 << 20, segmentBytes: 1 << 20 };
  t.members.world.machineNamed('n1', sizes);
  await t.launch({}, 'n1', NO_BACKUP);
  await putExpiring(t, 'session', 3_600_000);
  for (let i = 0; i < 12; i++) await t.put(`page/${i}`, 'x'.repeat(100_000));
  await putExpiring(t, 'token', 1000);
  const disk = t.members.diskAfterCrash('n1');
  await t.stop();
  await t.advance(3000);
  // With small memtables, the replay pauses for each flush.
  sizes.memtableBytes = 128 << 10;
  disk.delayBy((kind) => (kind === 'sync' ? t.members.time.timers.sleep(20) : undefined));
  t.members.setDisk('n1', disk);
  const firstRead = async (): Promise<unknown> => {
    const server = (await t.members.start('n1', 'http://n1:2380', 'n1=http://n1:2380')) as OwnServer;
    await server.ready;
    const channel = server.connect('member');
    return (await channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: utf8('token') }))).count;
  };
  assert.equal(await t.waitFor(firstRead()), 0);
});
