// Tests that base backups continue when their temporary checkpoints cannot be removed.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Members } from '../../../test-support/members.ts';
import { DirectoryBackupTarget } from '../target/directory-target.ts';

test('a checkpoint that cannot be removed blocks neither base backups nor the next start', async () => {
  const members = new Members(1);
  const target = new DirectoryBackupTarget(createMemoryEnv({ seed: 9, time: members.time }), '/backup');
  const start = () =>
    members.start('n1', 'http://n1:2380', 'n1=http://n1:2380', { backup: { place: target, everyMs: 10_000, keepMs: 3_600_000 } });
  const server = await members.waitFor(start());
  members.diskOf('n1').onOperation = ({ kind, path }) =>
    kind === 'removeFile' && path.includes('snapshot.out') ? 'permission' : undefined;
  await members.waitFor(server.ready);
  const channel = members.channel('n1');
  for (let i = 0; i < 30; i++) {
    await members.waitFor(channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(`k${i}`) })));
    await members.time.advance(1000);
  }
  channel.close();
  assert.deepEqual(members.errors, []);
  assert.ok((await target.list('')).filter(({ name }) => name.endsWith('/files')).length >= 2);
  assert.match(members.warnings.join(), /failed to remove a temporary checkpoint/);
  await members.stop(server);
  await members.stop(await members.waitFor(start()));
});
