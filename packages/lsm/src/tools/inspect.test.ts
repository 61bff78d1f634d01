// Tests inspecting a store while an engine has it open.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { inspectStore } from './inspect.ts';
import { openEngine } from '../open.ts';

test('an SSTable that is compacted away during inspection is not reported as unreadable', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({
    env,
    directory: '/db',
    keyspaces: [{ name: 'meta', versions: 'latest' }],
    wal: 'nosync',
    mergeFanIn: 1,
  });
  let isDone = false;
  const writing = (async () => {
    for (let i = 0; i < 100; i++) {
      const batch = engine.batch();
      batch.put(engine.keyspace('meta'), utf8(`k${i}`), utf8('v'));
      await engine.write(batch);
      await engine.flush();
    }
    isDone = true;
  })();
  while (!isDone) assert.deepEqual((await inspectStore(env, '/db')).unreadable, []);
  await writing;
  await engine.close();
});

test('Engine.tree agrees with inspectStore and marks the inputs of a compaction', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const keyspaces = [{ name: 'meta', versions: 'latest' }] as const;
  const engine = await openEngine({ env, directory: '/db', keyspaces, wal: 'nosync', mergeFanIn: 2 });
  const merging = new Set<number>();
  env.fs.onOperation = () => {
    for (const table of engine.tree().tables) if (table.isMerging) merging.add(table.number);
    return undefined;
  };
  for (let i = 0; i < 12; i++) {
    const batch = engine.batch();
    for (let k = 0; k < 200; k++) batch.put(engine.keyspace('meta'), utf8(`k${(i * 37 + k) % 500}`), utf8('v'.repeat(100)));
    await engine.write(batch);
    await engine.flush();
  }
  await engine.settle();
  env.fs.onOperation = undefined;
  const { tables, arrivedBytes, writtenBytes } = engine.tree();
  assert.ok(merging.size > 0 && tables.every(({ isMerging, number }) => !isMerging && !merging.has(number)));
  const outside = await inspectStore(env, '/db');
  assert.deepEqual(
    tables,
    outside.tables.map((table) => ({ ...table, isMerging: false })),
  );
  assert.equal(writtenBytes / arrivedBytes, outside.writeAmplification);
  await engine.close();
});

test('Engine.tree reports the progress of a compaction', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const keyspaces = [{ name: 'meta', versions: 'latest' }] as const;
  const engine = await openEngine({ env, directory: '/db', keyspaces, wal: 'nosync', mergeFanIn: 2 });
  for (let run = 0; run < 3; run++) {
    const batch = engine.batch();
    for (let k = 0; k < 10_000; k++) batch.put(engine.keyspace('meta'), utf8(`k${k}`), utf8(`v${run}`));
    await engine.write(batch);
    await engine.flush();
  }
  const seen: number[] = [];
  const settled = engine.settle().then(() => true);
  while (!(await Promise.race([settled, env.timers.yield()]))) {
    const { mergedPercent } = engine.tree();
    if (mergedPercent !== undefined && mergedPercent !== seen.at(-1)) seen.push(mergedPercent);
  }
  assert.ok(seen.length > 5 && (seen.at(-1) ?? 0) > 80, seen.join());
  assert.deepEqual(
    seen,
    [...seen].sort((a, b) => a - b),
  );
  assert.equal(engine.tree().mergedPercent, undefined);
  await engine.close();
});
