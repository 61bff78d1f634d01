// Tests that sealed log segments keep a rollback possible, and that the log of 0.8.0 comes to be sealed.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { TestCluster, distrokv } from '../support/cluster.ts';
import { RELEASE_0_8, releasedProgram } from '../support/released.ts';

test('two releases take turns on the log of a killed member, and the loss of its newest segment is then noticed', async (t) => {
  const previous = releasedProgram(RELEASE_0_8);
  if ('missing' in previous) return t.skip(previous.missing);
  await using cluster = await TestCluster.start(1, ['--hold-feature-level']);
  await using client = createClient({ endpoints: cluster.endpoints, requestTimeoutMs: 60_000 });
  const raft = path.join(cluster.dataDirectory(0), 'raft');
  const newest = (): string => fs.readdirSync(raft).findLast((name) => name.endsWith('.raftlog')) ?? '';
  for (const next of [previous.program, distrokv]) {
    for (const before = newest(); newest() === before;) await client.put('large', 'x'.repeat(1 << 20));
    const { header } = await client.put('last', next);
    await cluster.kill(0);
    cluster.program = next;
    await cluster.startAll();
    assert.equal((await client.get('last')).kvs[0]?.modRevision, header?.revision);
  }
  await cluster.kill(0);
  fs.rmSync(path.join(raft, newest()));
  await assert.rejects(cluster.startAll(), /exited before [^]*raftlog: segment is missing/);
});
