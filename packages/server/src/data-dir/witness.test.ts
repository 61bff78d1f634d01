// Tests when a running member rewrites the file WITNESS.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Members } from '../test-support/members.ts';

test('a member does not write its witness into a directory that has been emptied, as by kubeadm reset', async () => {
  const members = new Members(1);
  const server = await members.waitFor(members.start('a', 'http://a:2380', 'a=http://a:2380'));
  const [channel, disk] = [members.channel('a'), members.diskOf('a')];
  const hasWitnessAfterPut = async (): Promise<boolean> => {
    await members.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8('k') })));
    await members.time.advance(11_000);
    return (await members.waitFor(disk.readDirectory('/data'))).includes('WITNESS');
  };
  assert.equal(await hasWitnessAfterPut(), true);
  for (const name of ['VERSION', 'WITNESS']) await members.waitFor(disk.removeFile(`/data/${name}`));
  assert.equal(await hasWitnessAfterPut(), false);
  channel.close();
  await members.stop(server);
});
