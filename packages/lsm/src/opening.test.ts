// Opening a store leaves the expensive work for later: growing the disk reserve, and resuming compaction.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Engine } from './engine.ts';
import { RESERVE } from './file-names.ts';
import { openEngine } from './open.ts';
import { START_DELAY_MS } from './options.ts';
import { keyspaces } from './test-support/model.ts';

const MIB = 1 << 20;

function open(env: MemoryEnv, mergeFanIn: number): Promise<Engine> {
  return openEngine({ env, directory: '/db', keyspaces, wal: 'sync', memtableBytes: MIB, codecs: ['none'], mergeFanIn });
}

/** Returns a closed store of more than one memtable, in three overlapping runs. */
async function closedStore(): Promise<MemoryEnv> {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, 8);
  for (let run = 0; run < 3; run++) {
    const batch = engine.batch();
    for (let i = 0; i < 500; i++) batch.put(engine.keyspace('meta'), utf8(`key ${i}`), env.random.bytes(800));
    await engine.write(batch);
    await engine.flush();
  }
  await engine.close();
  return env;
}

async function reserveBytes(env: MemoryEnv): Promise<number> {
  return (await env.fs.sizeOf(`/db/${RESERVE}`)) ?? 0;
}

test('a store opens before its reserve is complete, and resumes compaction only some time later', async () => {
  const env = await closedStore();
  const engine = await open(env, 2);
  assert.ok((await reserveBytes(env)) < MIB);
  await env.time.advance(START_DELAY_MS / 10);
  assert.ok((await reserveBytes(env)) > MIB && engine.stats().merges === 0);
  await env.time.advance(START_DELAY_MS);
  assert.ok(engine.stats().merges > 0);
  await engine.close();
});

test('on a disk with little free space, the reserve is complete when the store has opened', async () => {
  const env = await closedStore();
  env.fs.capacityBytes = 64 * MIB;
  const engine = await open(env, 8);
  assert.ok((await reserveBytes(env)) > MIB);
  await engine.close();
});
