// Tests what the clients of a member see while it stops.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Members } from './test-support/members.ts';

async function startMember(seed: number) {
  const members = new Members(seed);
  const server = await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380'));
  await members.waitFor(server.ready);
  const channel = members.channel('n1');
  const put = (key: string, bytes: number) =>
    channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(key), value: new Uint8Array(bytes) }));
  await members.waitFor(put('first', 1));
  return { members, server, channel, put };
}

test('the writes that are queued when a member starts to stop are served', async () => {
  const { members, server, channel, put } = await startMember(1);
  const heal = members.machine('n1').disk.hangUntilHealed();
  // They exceed the window of their sender.
  const puts = Promise.all(Array.from({ length: 24 }, (_, i) => put(`key-${i}`, 100_000)));
  puts.catch(() => {});
  await members.time.advance(500);
  const stopped = server.stop();
  // The stop has given up waiting for its flush by then, and is in its grace period.
  await members.time.advance(3300);
  heal();
  await members.waitFor(Promise.all([puts, stopped]));
  channel.close();
});

test('a member flushes its memtable before it closes its ports', async () => {
  const { members, server, channel } = await startMember(2);
  const files = () => members.diskOf('n1').files();
  const countTables = () => files().filter(({ path, bytes }) => path.endsWith('.sst') && bytes > 0).length;
  const read = () => channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key: utf8('first') }));
  const before = countTables();
  members.machine('n1').disk.callMs = 100;
  const stopped = server.stop();
  const readUntilClosed = async () => {
    for (;;) await read();
  };
  assert.ok((await members.waitFor(readUntilClosed().catch(countTables))) > before);
  await members.waitFor(stopped);
  channel.close();
});
