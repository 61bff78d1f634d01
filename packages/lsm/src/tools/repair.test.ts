// Repair keeps all intact data, invents none, deletes no file, and can be interrupted at any point.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { type CrashMode, type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import type { Engine } from '../engine.ts';
import { openEngine } from '../open.ts';
import { FOOTER_BYTES, decodeFooter } from '../table/table-format.ts';
import { keyspaces } from '../test-support/model.ts';
import {
  DIRECTORY,
  UNITS,
  assertIntact,
  filesOf,
  makeStore,
  repair,
  replace,
  storeOptions,
  unitOperations,
} from '../test-support/fixture-store.ts';
import { verifyStore } from './verify.ts';

/** Every row that was ever written, as `keyspace/key=value`. */
const written = new Set<string>();
for (let unit = 1; unit <= UNITS; unit++)
  for (const { keyspace, key, value } of unitOperations(unit)) if (value !== undefined) written.add(`${keyspace}/${key}=${value}`);

function rowsOf(engine: Engine): string[] {
  const rows: string[] = [];
  for (const name of ['data', 'meta']) {
    const iterator = engine.keyspace(name).iterator();
    while (iterator.next()) rows.push(`${name}/${fromUtf8(iterator.key)}=${fromUtf8(iterator.value)}`);
    iterator.close();
  }
  return rows;
}

/** Asserts that the store opens, holds only rows that were written, and accepts writes. Returns its rows. */
async function assertWorks(fs: MemoryFileSystem): Promise<string[]> {
  const env = createMemoryEnv({ seed: 2, fs });
  assert.deepEqual((await verifyStore(env, DIRECTORY)).faults, []);
  const engine = await openEngine({ env, ...storeOptions });
  const rows = rowsOf(engine);
  for (const row of rows) assert.ok(written.has(row), row);
  const batch = engine.batch();
  batch.put(engine.keyspace('data'), utf8('new'), utf8('v'), UNITS + 1);
  batch.put(engine.keyspace('meta'), utf8('unit'), utf8('v'));
  await engine.write(batch);
  await engine.flush();
  assert.equal(engine.keyspace('meta').getSync(utf8('unit'))?.length, 1, 'the sequence number continues after the repair');
  await engine.close();
  return rows;
}

test('an intact store is left unchanged', async () => {
  const fs = (await makeStore())();
  const before = fs.dump();
  assert.deepEqual((await repair(fs)).faults, []);
  assert.equal(fs.dump(), before);
});

test('whichever byte is corrupt, repair yields a working store and preserves the original files', async () => {
  const store = await makeStore();
  const random = seededRandom(5);
  for (const [name, bytes] of await filesOf(store())) {
    for (let at = random.below(7); at < bytes.length; at += 7) {
      const fs = store();
      const corrupted = bytes.slice();
      corrupted[at] = (corrupted[at] as number) ^ (1 << random.below(8));
      await replace(fs, name, corrupted);
      const before = await filesOf(fs);
      const report = await repair(fs, { keyspaces });
      if (report.faults.length === 0) continue;
      const { lostDirectory, entries } = report;
      assert.ok(lostDirectory !== undefined && entries > 0, `byte ${at} of ${name}`);
      assert.deepEqual(await filesOf(fs, lostDirectory), before);
      assert.ok((await assertWorks(fs)).length > 0);
    }
  }
});

test('a store without a manifest is fully recovered if the caller names the keyspaces', async () => {
  const fs = (await makeStore())();
  await fs.removeFile(`${DIRECTORY}/manifest`);
  const before = fs.dump();
  await assert.rejects(repair(fs), { code: 'invalid' });
  assert.equal(fs.dump(), before);
  const report = await repair(fs, { keyspaces });
  assert.equal(report.lostBlocks + report.lostTables + report.lostLogBytes, 0);
  await assertIntact(fs);
});

test('a stale manifest causes no loss, because SSTables that it does not list are recovered too', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions, mergeFanIn: 1 });
  const manifests: Uint8Array[] = [];
  for (let i = 0; i < 20; i++) {
    const batch = engine.batch();
    batch.put(engine.keyspace('meta'), utf8(`k${i}`), utf8('v'));
    await engine.write(batch);
    await engine.flush();
    await engine.settle();
    manifests.push(await env.fs.readFile(`${DIRECTORY}/manifest`, 1 << 20));
  }
  await engine.close();
  for (const [i, manifest] of manifests.entries()) {
    const fs = env.fs.crash('kept', seededRandom(1));
    await replace(fs, 'manifest', manifest);
    await repair(fs);
    const repaired = await openEngine({ env: createMemoryEnv({ seed: 2, fs }), ...storeOptions });
    assert.equal(repaired.keyspace('meta').count(), 20, `the manifest after flush ${i + 1}`);
    await repaired.close();
  }
});

test('if a key was written twice at the same version, repair keeps the later value, with or without a manifest', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions });
  const data = engine.keyspace('data');
  for (const value of ['old', 'new', undefined]) {
    const batch = engine.batch();
    if (value !== undefined) batch.put(data, utf8('k'), utf8(value), 7);
    if (value === 'old') batch.put(data, utf8('gone'), utf8(value), 7);
    if (value === 'new') batch.delete(data, utf8('gone'), 7);
    batch.put(data, utf8('z'), utf8('v'), 7);
    await engine.write(batch);
    await engine.flush();
  }
  await engine.close();
  for (const file of ['000001.sst', 'manifest']) {
    const fs = env.fs.crash('kept', seededRandom(1));
    if (file === 'manifest') await fs.removeFile(`${DIRECTORY}/${file}`);
    else {
      const corrupted = (await fs.readFile(`${DIRECTORY}/${file}`, 1 << 20)).slice();
      corrupted[corrupted.length - 60] = (corrupted[corrupted.length - 60] as number) ^ 1;
      await replace(fs, file, corrupted);
    }
    assert.equal((await repair(fs, { keyspaces })).lostBlocks, 0);
    const repaired = await openEngine({ env: createMemoryEnv({ seed: 2, fs }), ...storeOptions });
    const repairedData = repaired.keyspace('data');
    assert.equal(fromUtf8(repairedData.getSync(utf8('k')) as Uint8Array), 'new', file);
    assert.equal(repairedData.getSync(utf8('gone')), undefined, file);
    await repaired.close();
  }
});

test('a read error that is not corruption aborts the repair, and no file is modified', async () => {
  const fs = (await makeStore())();
  const before = fs.dump();
  for (const code of ['permission', 'too-many-files'] as const) {
    fs.onOperation = ({ kind, path }) => (kind === 'open' && path.endsWith('000001.sst') ? code : undefined);
    await assert.rejects(repair(fs), { code });
    assert.equal(fs.dump(), before);
  }
});

test('keyspaces named by the caller complete those in a partial manifest', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions });
  const part = await env.fs.readFile(`${DIRECTORY}/manifest`, 1 << 20);
  const third = await engine.createKeyspace({ name: 'third', versions: 'latest' });
  for (const keyspace of [third, engine.keyspace('meta')]) {
    const batch = engine.batch();
    batch.put(keyspace, utf8('k'), utf8('v'));
    await engine.write(batch);
  }
  await engine.close();
  await replace(env.fs, 'manifest', part);
  await assert.rejects(repair(env.fs, { keyspaces: [{ name: 'third', versions: 'latest' }] }), { code: 'invalid' });
  const report = await repair(env.fs, { keyspaces: [...keyspaces, { name: 'third', versions: 'latest' }] });
  assert.deepEqual([report.entries, report.lostLogBytes], [2, 0]);
  const repaired = await openEngine({ env: createMemoryEnv({ seed: 2, fs: env.fs }), ...storeOptions });
  assert.deepEqual([repaired.keyspace('third').count(), repaired.keyspace('meta').count()], [1, 1]);
  await repaired.close();
});

test('repair compresses the SSTables that it writes', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions });
  const batch = engine.batch();
  for (let key = 0; key < 100; key++) batch.put(engine.keyspace('meta'), utf8(`k${key}`), new Uint8Array(1000));
  await engine.write(batch);
  await engine.close();
  await env.fs.removeFile(`${DIRECTORY}/manifest`);
  assert.equal((await repair(env.fs, { keyspaces })).entries, 100);
  const bytes = [...(await filesOf(env.fs)).values()].reduce((sum, { length }) => sum + length, 0);
  assert.ok(bytes < 20_000, `${bytes} bytes`);
});

test('a corrupt block loses only its own entries', async () => {
  const fs = (await makeStore())();
  const intact = await openEngine({ env: createMemoryEnv({ seed: 3, fs: (await makeStore())() }), ...storeOptions });
  const all = rowsOf(intact);
  await intact.close();
  const [name, bytes] = [...(await filesOf(fs))].find(([each]) => each.endsWith('.sst')) as [string, Uint8Array];
  const corrupted = bytes.slice();
  corrupted[3] = 0xff;
  await replace(fs, name, corrupted);
  const report = await repair(fs);
  assert.deepEqual([report.lostBlocks, report.lostTables, report.lostLogBytes], [1, 0, 0]);
  const rows = await assertWorks(fs);
  assert.ok(rows.length > all.length / 2, `${rows.length} of ${all.length} rows`);
  const isNamed = (row: string): boolean => {
    const [, space, key = ''] = /^(\w+)\/([^=]*)=/.exec(row) ?? [];
    return (report.lostRanges ?? []).some(
      ({ keyspace, first = utf8(key), last = utf8(key) }) => keyspace === space && fromUtf8(first) <= key && key <= fromUtf8(last),
    );
  };
  assert.ok(all.every((row) => rows.includes(row) || isNamed(row)) && !all.every(isNamed), 'the lost range is narrow, and complete');
});

test('data blocks are recovered without the index, properties or footer of their SSTable', async () => {
  const random = seededRandom(6);
  // Some blocks are compressed, and some are not.
  const store = await makeStore('lz4');
  for (const [name, bytes] of await filesOf(store())) {
    if (!name.endsWith('.sst')) continue;
    const { dataBytes } = decodeFooter(bytes.subarray(bytes.length - FOOTER_BYTES), name, bytes.length);
    for (let at = dataBytes + random.below(9); at < bytes.length; at += random.between(10, 90)) {
      const fs = store();
      const corrupted = bytes.slice();
      corrupted[at] = (corrupted[at] as number) ^ (1 << random.below(8));
      await replace(fs, name, corrupted);
      const report = await repair(fs);
      assert.deepEqual([report.lostBlocks, report.lostTables, report.faults.length > 0], [0, 0, true], `byte ${at} of ${name}`);
      await assertIntact(fs);
    }
  }
});

test('a footer zeroed up to its magic number counts as corruption, not as a newer format', async () => {
  const fs = (await makeStore())();
  const [name, bytes] = [...(await filesOf(fs))].find(([each]) => each.endsWith('.sst')) as [string, Uint8Array];
  const { dataBytes } = decodeFooter(bytes.subarray(bytes.length - FOOTER_BYTES), name, bytes.length);
  await replace(fs, name, bytes.slice().fill(0, dataBytes, -8));
  assert.equal((await repair(fs)).lostTables, 0);
  await assertIntact(fs);
});

test('transient read errors lose nothing, and a persistently unreadable block loses only that block', async () => {
  const store = await makeStore();
  const broken = async (): Promise<MemoryFileSystem> => {
    const fs = store();
    await fs.removeFile(`${DIRECTORY}/manifest`);
    return fs;
  };
  let reads = 0;
  const counted = await broken();
  counted.onOperation = ({ kind }) => void (kind === 'read' && reads++);
  const { entries } = await repair(counted, { keyspaces });
  for (const times of [1, 3]) {
    let lostBlocks = 0;
    for (let first = 0; first < reads; first++) {
      const fs = await broken();
      let read = 0;
      fs.onOperation = ({ kind }) => (kind === 'read' && read++ >= first && read <= first + times ? 'io' : undefined);
      const report = await repair(fs, { keyspaces });
      lostBlocks += report.lostBlocks;
      assert.equal(report.entries === entries, report.lostBlocks + report.lostTables === 0, `read ${first}`);
    }
    assert.equal(lostBlocks > 0, times > 1);
  }
});

test('a truncated SSTable is recovered up to its first corrupt block', async () => {
  const fs = (await makeStore())();
  const [name, bytes] = [...(await filesOf(fs))].find(([each]) => each.endsWith('.sst')) as [string, Uint8Array];
  const { dataBytes } = decodeFooter(bytes.subarray(bytes.length - FOOTER_BYTES), name, bytes.length);
  const corrupted = bytes.slice(0, dataBytes + 7);
  corrupted[dataBytes >>> 1] = (corrupted[dataBytes >>> 1] as number) ^ 1;
  await replace(fs, name, corrupted);
  const report = await repair(fs);
  assert.deepEqual([report.lostBlocks, report.lostTables], [1, 0]);
  await assertWorks(fs);
});

test('WAL records after a corrupt one are not replayed and are reported as lost', async () => {
  const fs = (await makeStore())();
  const [name, bytes] = [...(await filesOf(fs))].find(([each]) => each.endsWith('.wal')) as [string, Uint8Array];
  const corrupted = bytes.slice();
  corrupted[60] = (corrupted[60] as number) ^ 1;
  await replace(fs, name, corrupted);
  const report = await repair(fs);
  assert.equal(report.lostLogBytes, bytes.length - 52);
  assert.ok((await assertWorks(fs)).includes('meta/unit=16'));
});

test('a store written by a later release is not modified', async () => {
  const fs = (await makeStore())();
  const [name, bytes] = [...(await filesOf(fs))].find(([each]) => each.endsWith('.sst')) as [string, Uint8Array];
  const newer = bytes.slice();
  // Change the format version and the checksum.
  newer[bytes.length - 12] = 99;
  newer[bytes.length - 16] = 99;
  await replace(fs, name, newer);
  const before = fs.dump();
  await assert.rejects(repair(fs), { code: 'newer-format' });
  assert.equal(fs.dump(), before);
});

test('a repair that a crash interrupts is completed by the next one, without loss', async () => {
  const store = await makeStore();
  const modes: readonly CrashMode[] = ['lost', 'kept', 'torn', 'reordered'];
  for (let n = 0, isDone = false; !isDone; n++) {
    for (const mode of modes) {
      const fs = store();
      await fs.removeFile(`${DIRECTORY}/manifest`);
      const start = fs.mutations;
      fs.onOperation = ({ mutation }) => (mutation === start + n ? 'crash' : undefined);
      isDone = await repair(fs, { keyspaces }).then(
        () => true,
        () => false,
      );
      const after = fs.crash(mode, seededRandom(n));
      await repair(after, { keyspaces });
      await assertIntact(after);
    }
  }
});

test('an interrupted or failed repair does not resurrect keys removed by a range delete in the WAL', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions });
  const data = engine.keyspace('data');
  const before = engine.batch();
  for (let key = 0; key < 50; key++) before.put(data, utf8(`k${key}`), utf8('v'), 1);
  await engine.write(before);
  await engine.flush();
  const after = engine.batch();
  after.deleteRange(data, utf8('k'), utf8('l'), 2);
  after.put(data, utf8('z'), utf8('v'), 2);
  await engine.write(after);
  await engine.close();
  const bytes = (await env.fs.readFile(`${DIRECTORY}/000001.sst`, 1 << 20)).slice();
  bytes[bytes.length - 60] = (bytes[bytes.length - 60] as number) ^ 1;
  await replace(env.fs, '000001.sst', bytes);
  for (const fault of ['crash', 'no-space'] as const) {
    for (let n = 0, isDone = false; !isDone; n++) {
      let fs = env.fs.crash('kept', seededRandom(n));
      const files = await filesOf(fs);
      const start = fs.mutations;
      let failed = '';
      fs.onOperation = ({ mutation, kind }) => {
        if (mutation !== start + n) return undefined;
        failed = kind;
        return fault;
      };
      isDone = await repair(fs).then(
        () => true,
        () => false,
      );
      fs.onOperation = undefined;
      if (fault === 'crash') fs = fs.crash('torn', seededRandom(n));
      // A real full disk fails neither syncs nor removals.
      else if (!isDone && !/sync|remove/.test(failed))
        assert.deepEqual(await filesOf(fs), files, `the failure at step ${n} left files behind`);
      await repair(fs);
      const repaired = await openEngine({ env: createMemoryEnv({ seed: 2, fs }), ...storeOptions });
      assert.equal(repaired.keyspace('data').count(), 1, `${fault} at step ${n}`);
      await repaired.close();
    }
  }
});

test('repair preserves the range deletes and dropped keyspaces that the manifest records', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions });
  const [data, gone] = [engine.keyspace('data'), await engine.createKeyspace({ name: 'gone', versions: 'latest' })];
  const batch = engine.batch();
  for (let key = 0; key < 50; key++) batch.put(data, utf8(`k${String(key).padStart(2, '0')}`), utf8('v'.repeat(50)), 1);
  batch.put(gone, utf8('k'), utf8('v'));
  await engine.write(batch);
  await engine.flush();
  for (const [from, to, version] of [
    ['k10', 'k20', 2],
    ['k30', 'k40', 3],
  ] as const) {
    const deleting = engine.batch();
    deleting.deleteRange(data, utf8(from), utf8(to), version);
    await engine.write(deleting);
    if (version === 2) await engine.flush();
  }
  await engine.dropKeyspace('gone');
  await engine.close();
  const table = [...(await filesOf(env.fs)).keys()].find((name) => name.endsWith('.sst')) as string;
  const bytes = (await filesOf(env.fs)).get(table) as Uint8Array;
  const corrupted = bytes.slice();
  corrupted[3] = (corrupted[3] as number) ^ 1;
  await replace(env.fs, table, corrupted);
  assert.ok((await repair(env.fs)).lostBlocks > 0);
  const repaired = await openEngine({ env: createMemoryEnv({ seed: 2, fs: env.fs }), ...storeOptions });
  assert.deepEqual(
    repaired.keyspaces().map(({ name }) => name),
    ['data', 'meta'],
  );
  const repairedData = repaired.keyspace('data');
  assert.ok(repairedData.count() > 10);
  assert.equal(repairedData.count({ gte: utf8('k10'), lt: utf8('k20') }) + repairedData.count({ gte: utf8('k30'), lt: utf8('k40') }), 0);
  assert.equal(repairedData.count({ gte: utf8('k10'), lt: utf8('k20'), at: 1 }), 10, 'older versions are still readable');
  await repaired.close();
});

test('data of an unknown keyspace is kept under a generated name, and its ID is not reused', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions });
  const third = await engine.createKeyspace({ name: 'third', versions: 'latest' });
  const batch = engine.batch();
  batch.put(third, utf8('k'), utf8('v'));
  await engine.write(batch);
  await engine.flush();
  await engine.close();
  await env.fs.removeFile(`${DIRECTORY}/manifest`);
  await repair(env.fs, { keyspaces });
  const repaired = await openEngine({ env: createMemoryEnv({ seed: 2, fs: env.fs }), ...storeOptions });
  const made = await repaired.createKeyspace({ name: 'fourth', versions: 'latest' });
  assert.equal(made.count(), 0);
  assert.equal(repaired.keyspace('lost-3').count(), 1);
  await repaired.close();
});
