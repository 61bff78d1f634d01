// Corrupts a small store in many ways: each byte of each file is changed in turn, and each file is truncated, removed
// or replaced by another. The corruption must be either reported or harmless. Wrong data is never returned.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { RECORD_HEADER_BYTES } from '@distrokv/log-file';
import { openEngine } from './open.ts';
import { LsmError } from './errors.ts';
import { assertEqual, textOf } from './test-support/model.ts';
import { DIRECTORY, UNITS, filesOf, makeStore, modelAfter, replace, storeOptions } from './test-support/fixture-store.ts';
import { Table } from './table/table.ts';
import { verifyStore } from './tools/verify.ts';
import { isSoak } from './test-support/scale.ts';

/**
 * Opens a corrupt store and reads all of it. Returns true if the engine reported corruption. Otherwise the contents
 * must equal one of the store's states after at least `minUnits` units.
 */
async function isReported(fs: MemoryFileSystem, what: string, minUnits = UNITS): Promise<boolean> {
  const env = createMemoryEnv({ seed: 1, fs });
  try {
    const engine = await openEngine({ env, ...storeOptions });
    try {
      const units = Number(textOf(await engine.keyspace('meta').get(utf8('unit'))));
      assert.ok(units >= minUnits, `only ${units} units were recovered`);
      await assertEqual(engine, modelAfter(units), units, seededRandom(7));
    } finally {
      await engine.close();
    }
    return false;
  } catch (error) {
    if (error instanceof LsmError && (error.code === 'corrupt' || error.code === 'newer-format')) return true;
    throw new Error(`${what}: the corruption was neither reported nor harmless`, { cause: error });
  }
}

for (const codec of isSoak ? (['none', 'lz4'] as const) : (['lz4'] as const)) {
  test(`a changed byte at any offset of any file is reported or harmless (codec ${codec})`, async (t) => {
    const store = await makeStore(codec);
    const random = seededRandom(3);
    for (const [name, bytes] of await filesOf(store())) {
      let reported = 0;
      for (let at = 0; at < bytes.length; at++) {
        const fs = store();
        const corrupted = bytes.slice();
        corrupted[at] = (corrupted[at] as number) ^ (1 << random.below(8));
        await replace(fs, name, corrupted);
        if (await isReported(fs, `byte ${at} of ${name}`)) reported++;
      }
      t.diagnostic(`${name}: ${reported} of ${bytes.length} changed bytes reported`);
      // Only a change to the close marker at the end of a log goes unreported, because the marker holds no data.
      assert.equal(bytes.length - reported, name.endsWith('.sst') ? 0 : RECORD_HEADER_BYTES, name);
    }
  });
}

test('a truncated SSTable or manifest is reported, and a truncated WAL loses only whole records', async () => {
  const store = await makeStore();
  for (const [name, bytes] of await filesOf(store())) {
    for (let length = 0; length < bytes.length; length += 5) {
      const fs = store();
      await replace(fs, name, bytes.subarray(0, length));
      const what = `${name} truncated to ${length} of ${bytes.length} bytes`;
      if (name.endsWith('.wal')) await isReported(fs, what, 16);
      // The last two records of a manifest hold only the WAL's end position (four bytes) and the close marker.
      else assert.ok((await isReported(fs, what)) || (name === 'manifest' && length >= bytes.length - 2 * RECORD_HEADER_BYTES - 4), what);
    }
  }
});

test('a file that is missing or replaced by another is reported', async () => {
  const store = await makeStore();
  const files = await filesOf(store());
  const tables = [...files.keys()].filter((name) => name.endsWith('.sst'));
  assert.equal(tables.length, 2);
  for (const name of [...tables, 'manifest']) {
    const fs = store();
    await fs.removeFile(`${DIRECTORY}/${name}`);
    assert.ok(await isReported(fs, `${name} removed`));
  }
  for (const [name, bytes] of files) {
    for (const [other, otherBytes] of files) {
      if (name === other) continue;
      const fs = store();
      await replace(fs, name, otherBytes);
      assert.ok(bytes.length > 0 && (await isReported(fs, `${name} replaced by ${other}`)));
    }
  }
});

test('a missing last WAL segment is reported, and no file is modified', async () => {
  for (const isFlushed of [false, true]) {
    const env = createMemoryEnv({ seed: 1 });
    const engine = await openEngine({ env, ...storeOptions });
    for (const key of ['a', 'b']) {
      const batch = engine.batch();
      batch.put(engine.keyspace('meta'), utf8(key), utf8('v'));
      await engine.write(batch);
      if (isFlushed) await engine.flush();
    }
    await engine.checkpoint('/copy');
    await engine.close();
    const last = (await env.fs.readDirectory(DIRECTORY)).findLast((name) => name.endsWith('.wal'));
    await env.fs.removeFile(`${DIRECTORY}/${last}`);
    const before = env.fs.dump();
    assert.equal((await verifyStore(env, DIRECTORY)).faults.length, 1);
    await assert.rejects(openEngine({ env, ...storeOptions }), { code: 'corrupt' });
    assert.equal(env.fs.dump(), before);
    // A checkpoint never had a WAL, so the absence of one is not a fault.
    assert.deepEqual((await verifyStore(env, '/copy')).faults, []);
  }
});

test('a WAL that lost its tail after a clean close is reported, although its remaining records are valid', async () => {
  const store = await makeStore();
  const log = [...(await filesOf(store())).keys()].find((name) => name.endsWith('.wal')) as string;
  const bytes = await store().readFile(`${DIRECTORY}/${log}`, 1 << 20);
  for (const keptBytes of [0, bytes.length - 2 * RECORD_HEADER_BYTES]) {
    for (const corrupted of [bytes.subarray(0, keptBytes), bytes.map((byte, at) => (at < keptBytes ? byte : 0))]) {
      const fs = store();
      await replace(fs, log, corrupted);
      assert.ok(await isReported(fs, `${log} up to byte ${keptBytes} of ${bytes.length}`));
    }
  }
});

test('a gap between WAL segments is reported, and no file is modified', async () => {
  const env = createMemoryEnv({ seed: 1 });
  for (let i = 0; i < 3; i++) {
    const engine = await openEngine({ env, ...storeOptions });
    const batch = engine.batch();
    batch.put(engine.keyspace('meta'), utf8(`k${i}`), utf8('v'));
    await engine.write(batch);
    await engine.close();
  }
  await env.fs.removeFile(`${DIRECTORY}/000002.wal`);
  const before = env.fs.dump();
  await assert.rejects(openEngine({ env, ...storeOptions }), { code: 'corrupt' });
  assert.equal(env.fs.dump(), before);
});

test('a WAL segment other than the last that is truncated at any offset is reported, and no file is modified', async () => {
  const env = createMemoryEnv({ seed: 1 });
  for (let i = 0; i < 2; i++) {
    const engine = await openEngine({ env, ...storeOptions });
    for (const key of ['a', 'b', 'c']) {
      const batch = engine.batch();
      batch.put(engine.keyspace('meta'), utf8(`${key}${i}`), utf8('v'));
      await engine.write(batch);
    }
    await engine.close();
  }
  const bytes = await env.fs.readFile(`${DIRECTORY}/000001.wal`, 1 << 20);
  for (let length = 0; length < bytes.length; length++) {
    await replace(env.fs, '000001.wal', bytes.subarray(0, length));
    const before = env.fs.dump();
    await assert.rejects(openEngine({ env, ...storeOptions }), { code: 'corrupt' }, `truncated to ${length} bytes`);
    assert.equal(env.fs.dump(), before);
  }
  await replace(env.fs, '000001.wal', bytes);
  await (await openEngine({ env, ...storeOptions })).close();
});

test('a block overwritten by another block of the same size is reported', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions });
  const meta = engine.keyspace('meta');
  const keys = Array.from({ length: 1000 }, (_, i) => utf8(`k${1000 + i}`));
  const batch = engine.batch();
  for (const key of keys) batch.put(meta, key, new Uint8Array(100));
  await engine.write(batch);
  await engine.flush();
  const [[name, bytes]] = [...(await filesOf(env.fs))].filter(([each]) => each.endsWith('.sst')) as [[string, Uint8Array]];
  const table = await Table.openStandalone(env.fs, DIRECTORY, 1, bytes.length);
  const page = await table.readIndex(0);
  await table.close();
  const [first, second, byteLength] = [page.offset(1), page.offset(2), page.byteLength(1)];
  assert.equal(page.byteLength(2), byteLength);
  const corrupted = bytes.slice();
  corrupted.copyWithin(first, second, second + byteLength);
  await replace(env.fs, name, corrupted);
  const read = keys.map((key) => {
    try {
      return meta.getSync(key);
    } catch (error) {
      return (error as LsmError).code;
    }
  });
  assert.ok(!read.includes(undefined) && read.includes('corrupt'));
  await engine.close();
});

test('unrelated files in the directory are left alone', async () => {
  const fs = (await makeStore())();
  await replace(fs, 'notes.txt', utf8('mine'));
  assert.equal(await isReported(fs, 'an unrelated file'), false);
  assert.equal(await fs.sizeOf(`${DIRECTORY}/notes.txt`), 4);
});
