// Tests that a member truncates its Raft log although it never runs for long.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Members } from '../../test-support/members.ts';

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
