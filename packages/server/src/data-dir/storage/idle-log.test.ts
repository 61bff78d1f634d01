// Tests that a member without followers leaves no large Raft log for its next start to read.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Members } from '../../test-support/members.ts';

const value = seededRandom(1).bytes(1 << 20);

test('a stop keeps a small log and drops a large one, and the member then continues from its store', async (t) => {
  const members = new Members(1);
  t.after(() => members.world.close());
  let keys = 0;
  /** Starts the member, writes, stops it, cuts the power, and returns the names of the log's segments. */
  const run = async (puts: number): Promise<string[]> => {
    const server = await members.waitFor(members.start('n1', 'http://n1:2380', 'n1=http://n1:2380'));
    await members.waitFor(server.ready);
    const channel = members.channel('n1');
    const all = pb.RangeRequest.create({ key: utf8('k'), rangeEnd: utf8('l'), countOnly: true });
    assert.equal((await members.waitFor(channel.unary(pb.KV.methods.range, all))).count, keys);
    for (let i = 0; i < puts; i++)
      await members.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(`k${keys++}`), value })));
    channel.close();
    await members.stop(server);
    members.setDisk('n1', members.diskAfterCrash('n1'));
    return (await members.diskOf('n1').readDirectory('/data/raft')).filter((name) => name.endsWith('.raftlog')).sort();
  };
  assert.equal((await run(1))[0], '0000000000000001.raftlog');
  const [empty, ...others] = await run(8);
  assert.deepEqual(others, []);
  assert.equal((await run(1))[0], empty);
  await run(0);
});
