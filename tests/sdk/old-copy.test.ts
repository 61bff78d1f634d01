// Tests a watch that outlives all members of its cluster, which start again with their data or on old copies of it.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { connect } from '@distrokv/kv';
import { READY, TestCluster } from '../support/cluster.ts';

const PATIENT = { connectTimeout: '60s', requestTimeout: '60s' } as const;

test('a watch continues after a restart of all members, and fails with compacted on old copies', async () => {
  await using cluster = await TestCluster.start(3);
  await using kv = await connect(cluster.endpoint(2), PATIENT);
  const watch = kv.watch();
  await watch.ready;
  const changes = watch[Symbol.asyncIterator]();
  const nextKey = async () => (await changes.next()).value?.key;

  /** The watch's member starts last, when the others have made the writes. */
  const restart = async (whileDown: (directory: string) => void, ...keys: string[]): Promise<void> => {
    await Promise.all(cluster.members.map((member) => cluster.kill(member)));
    for (const member of cluster.members) whileDown(cluster.dataDirectory(member));
    await Promise.all([0, 1].map((member) => cluster.launch(member).waitForOutput(READY)));
    await using writer = await connect(cluster.endpoints.slice(0, 2), PATIENT);
    for (const key of keys) await writer.set(key, '');
    await cluster.startAll();
  };
  // The sockets of the killed members' locks cannot be copied.
  const copy = (from: string, to: string) => fs.cpSync(from, to, { recursive: true, filter: (file) => !fs.lstatSync(file).isSocket() });

  await kv.set('kept', '');
  assert.equal(await nextKey(), 'kept');
  await restart((directory) => copy(directory, `${directory}.copy`), 'lost');
  assert.equal(await nextKey(), 'lost');
  const putBack = (directory: string): void => {
    fs.rmSync(directory, { recursive: true });
    fs.renameSync(`${directory}.copy`, directory);
  };
  await restart(putBack, 'first', 'second');
  await assert.rejects(nextKey(), { code: 'compacted' });
});
