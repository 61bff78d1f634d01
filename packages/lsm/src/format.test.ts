// Checks that the hex dumps in packages/lsm/FORMAT.md match what the engine writes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import type { Engine } from './engine.ts';
import { openEngine } from './open.ts';
import { assertDumps } from './test-support/hex-dumps.ts';

/** Builds and closes one of the documentation's example stores. */
async function buildStore(build: (engine: Engine) => Promise<void>): Promise<MemoryFileSystem> {
  const env = createMemoryEnv({ seed: 1 });
  const keyspaces = [
    { name: 'data', versions: 'caller' },
    { name: 'meta', versions: 'latest' },
  ] as const;
  const engine = await openEngine({ env, directory: '/db', wal: 'sync', keyspaces, separateValueBytes: 40 });
  await build(engine);
  await engine.close();
  return env.fs;
}

/** The example that most of the page uses. */
async function writeBasicExample(engine: Engine): Promise<void> {
  const [data, meta] = [engine.keyspace('data'), engine.keyspace('meta')];
  const first = engine.batch();
  first.put(data, utf8('apple'), utf8('red'), 7);
  first.put(data, utf8('apricot'), utf8('orange'), 7);
  first.delete(data, utf8('banana'), 7);
  await engine.write(first);
  await engine.flush();
  const second = engine.batch();
  second.put(data, utf8('cherry'), utf8('dark'), 8);
  second.put(meta, utf8('n'), utf8('8'));
  await engine.write(second);
}

/** The example with one flushed range delete, one in the WAL, and a keyspace that was created and dropped. */
async function writeRangeDeleteExample(engine: Engine): Promise<void> {
  const data = engine.keyspace('data');
  for (const write of [
    (batch: ReturnType<Engine['batch']>) => batch.put(data, utf8('apple'), utf8('red'), 1),
    (batch: ReturnType<Engine['batch']>) => batch.deleteRange(data, utf8('a'), utf8('b'), 2),
  ]) {
    const batch = engine.batch();
    write(batch);
    await engine.write(batch);
    await engine.flush();
  }
  const last = engine.batch();
  last.deleteRange(data, utf8('c'), undefined, 3);
  await engine.write(last);
  await engine.createKeyspace({ name: 'tmp', versions: 'latest' });
  await engine.dropKeyspace('tmp');
}

async function writeSeparatedExample(engine: Engine): Promise<void> {
  const batch = engine.batch();
  batch.put(engine.keyspace('data'), utf8('a'), utf8('0123456789'.repeat(4)), 7);
  await engine.write(batch);
  await engine.flush();
}

test('the examples in the format documentation match what the engine writes', async () => {
  const stores = new Map([
    ['', await buildStore(writeBasicExample)],
    ['values/', await buildStore(writeSeparatedExample)],
    ['ranges/', await buildStore(writeRangeDeleteExample)],
  ]);
  assert.deepEqual(await stores.get('')?.readDirectory('/db'), ['000001.sst', '000002.wal', 'LOCK', 'manifest', 'reserve']);
  await assertDumps((name) => {
    const slash = name.indexOf('/') + 1;
    const fs = stores.get(name.slice(0, slash));
    assert.ok(fs !== undefined, `no example store for ${name}`);
    return fs.readFile(`/db/${name.slice(slash)}`, 4096);
  });
});
