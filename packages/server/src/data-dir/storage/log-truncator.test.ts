// Tests that a member truncates its Raft log although it never runs for long, and that it bounds the replay after a crash.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import type { File } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Members } from '../../test-support/members.ts';
import { slowTest } from '../../test-support/tier.ts';
import { readWitness } from '../witness.ts';

test('the log of a single member stays bounded although no run lasts until a flush or a periodic truncation', async () => {
  const members = new Members(1);
  for (let run = 0; run < 10; run++) {
    const server = await members.waitFor(members.start('a', 'http://a:2380', 'a=http://a:2380', { snapshotCatchUpEntries: 0 }));
    const channel = members.channel('a');
    await members.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8('k'), value: new Uint8Array(700_000) })));
    channel.close();
    await members.stop(server);
  }
  // The runs have written five segments of 1 MiB.
  const segments = await members.waitFor(members.diskOf('a').readDirectory('/data/raft'));
  assert.ok(segments.length <= 3, segments.join(' '));
});

slowTest('100,000 small writes are flushed within ten seconds although the memtable has room, unless the store is far larger', async () => {
  const members = new Members(1);
  members.world.machineNamed('a', { memtableBytes: 128 << 20, segmentBytes: 1 << 20 });
  const server = await members.waitFor(members.start('a', 'http://a:2380', 'a=http://a:2380'));
  const channel = members.channel('a');
  const random = seededRandom(1);
  const flushedAfter = async (writes: number, valueBytes = 0): Promise<number> => {
    const puts = (): pb.RequestOp[] =>
      Array.from({ length: 100 }, (_, i) => ({
        request: { case: 'requestPut' as const, value: pb.PutRequest.create({ key: utf8(`k${i}`), value: random.bytes(valueBytes) }) },
      }));
    const put = (): Promise<unknown> => channel.unary(pb.KV.methods.txn, pb.TxnRequest.create({ success: puts() }));
    for (let done = 0; done < writes; done += 10_000) await members.waitFor(Promise.all(Array.from({ length: 100 }, put)));
    await members.time.advance(11_000);
    return (await members.waitFor(readWitness(members.diskOf('a'), '/data', undefined)))?.flushed?.revision ?? 0;
  };
  assert.equal(await flushedAfter(20_000), 1);
  assert.equal(await flushedAfter(80_000), 1001);
  assert.equal(await flushedAfter(100_000, 600), 2001);
  assert.equal(await flushedAfter(100_000), 2001);
  channel.close();
  await members.stop(server);
});

slowTest('the replay after a crash reads each block of the store about once', async () => {
  const members = new Members(1);
  members.world.machineNamed('a', { memtableBytes: 32 << 20, segmentBytes: 8 << 20 });
  const start = () => members.waitFor(members.start('a', 'http://a:2380', 'a=http://a:2380', { memoryLimitBytes: 1 << 30 }));
  const [keys, random] = [16_000, seededRandom(1)];
  const putOf = (i: number): pb.RequestOp => ({
    request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8(`k${(i * 7919) % keys}`), value: random.bytes(900) }) },
  });
  const writeAll = async (): Promise<void> => {
    const channel = members.channel('a');
    for (let done = 0; done < keys; done += 100) {
      const success = Array.from({ length: 100 }, (_, i) => putOf(done + i));
      await members.waitFor(channel.unary(pb.KV.methods.txn, pb.TxnRequest.create({ success })));
    }
    channel.close();
  };
  const first = await start();
  await writeAll();
  await members.stop(first);
  const second = await start();
  await writeAll();
  const disk = members.diskAfterCrash('a');
  await members.stop(second);
  members.setDisk('a', disk);
  let reads = 0;
  const counted = (file: File): File => {
    const readSync = file.readSync.bind(file);
    file.readSync = (...args) => {
      if (file.path.endsWith('.sst')) reads++;
      return readSync(...args);
    };
    return file;
  };
  const [open, openSync] = [disk.open.bind(disk), disk.openSync.bind(disk)];
  disk.open = async (...args) => counted(await open(...args));
  disk.openSync = (...args) => counted(openSync(...args));
  const third = await start();
  const channel = members.channel('a');
  const { kvs } = await members.waitFor(channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: utf8('k0') })));
  assert.equal(kvs[0]?.version, 2);
  // A block holds five of these values.
  assert.ok(reads > keys / 10 && reads < keys / 4, `${reads} reads`);
  channel.close();
  await members.stop(third);
});
