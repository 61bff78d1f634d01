// Verification detects every changed byte that opening or reading the store would, and modifies nothing.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { promiseHooks } from 'node:v8';
import { concatBytes, seededRandom, utf8 } from '@distrokv/base';
import { MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { RECORD_HEADER_BYTES } from '@distrokv/log-file';
import { CODEC_NONE } from '../table/compression.ts';
import { PooledFile } from '../table/file-pool.ts';
import { openEngine } from '../open.ts';
import { FOOTER_BYTES, TRAILER_BYTES, decodeFooter, sealBlock } from '../table/table-format.ts';
import { DIRECTORY, filesOf, makeStore, replace, storeOptions } from '../test-support/fixture-store.ts';
import type { VerifyOptions, VerifyReport } from '../engine.ts';
import { verifyStore } from './verify.ts';
import { slowTest } from '../test-support/scale.ts';

function verify(fs: MemoryFileSystem, options?: VerifyOptions): Promise<VerifyReport> {
  return verifyStore(createMemoryEnv({ seed: 1, fs }), DIRECTORY, options);
}

test('an intact store has no faults and is left unchanged', async () => {
  const fs = (await makeStore())();
  const before = fs.dump();
  let [done, total] = [0, 0];
  const report = await verify(fs, { onProgress: ({ doneBytes, totalBytes }) => ([done, total] = [doneBytes, totalBytes]) });
  assert.deepEqual(report.faults, []);
  assert.equal(report.tables, 2);
  assert.equal(report.segments, 1);
  assert.equal(total, report.tableBytes);
  assert.ok(done > 0 && done <= total);
  assert.equal(fs.dump(), before);
});

slowTest('a changed byte is detected at any offset of any file', async () => {
  const store = await makeStore();
  const random = seededRandom(3);
  for (const [name, bytes] of await filesOf(store())) {
    const missed: number[] = [];
    for (let at = 0; at < bytes.length; at++) {
      const fs = store();
      const corrupted = bytes.slice();
      corrupted[at] = (corrupted[at] as number) ^ (1 << random.below(8));
      await replace(fs, name, corrupted);
      const { faults } = await verify(fs);
      if (faults.length === 0) missed.push(at);
      for (const { file, offset, advice } of faults) {
        assert.equal(file, `${DIRECTORY}/${name}`, `byte ${at} of ${name}`);
        assert.ok(offset <= bytes.length && advice.length > 0);
      }
    }
    // Only a change to the close marker goes undetected, because the marker holds no data.
    assert.deepEqual(missed.length, name.endsWith('.sst') ? 0 : RECORD_HEADER_BYTES, name);
  }
});

test('checksumsOnly detects a changed byte in an SSTable', async () => {
  const store = await makeStore();
  const [name, bytes] = [...(await filesOf(store()))].find(([each]) => each.endsWith('.sst')) as [string, Uint8Array];
  for (let at = 0; at < bytes.length; at += 3) {
    const fs = store();
    await replace(fs, name, bytes.with(at, (bytes[at] as number) ^ 4));
    assert.notDeepEqual((await verify(fs, { checksumsOnly: true })).faults, [], `byte ${at}`);
  }
});

test('several faults are reported in one run, each with its file', async () => {
  const fs = (await makeStore())();
  const files = await filesOf(fs);
  const [first, second] = [...files.keys()].filter((name) => name.endsWith('.sst')) as [string, string];
  const corrupted = (files.get(first) as Uint8Array).slice();
  corrupted[10] = 0xff;
  corrupted[300] = 0xff;
  await replace(fs, first, corrupted);
  await fs.removeFile(`${DIRECTORY}/${second}`);
  const { faults } = await verify(fs);
  assert.deepEqual(
    faults.map(({ file, what }) => `${file}: ${what}`),
    [
      `${DIRECTORY}/${second}: file is listed in the manifest but missing`,
      `${DIRECTORY}/${first}: block checksum mismatch`,
      `${DIRECTORY}/${first}: block checksum mismatch`,
    ],
  );
});

test('a read error is reported with its offset', async () => {
  const env = createMemoryEnv({ seed: 1, fs: (await makeStore())() });
  const engine = await openEngine({ env, ...storeOptions });
  let reads = 0;
  env.fs.onOperation = ({ kind }) => (kind === 'read' && reads++ % 2 === 1 ? 'io' : undefined);
  const { faults } = await engine.verify();
  env.fs.onOperation = undefined;
  assert.ok(faults.length > 0 && faults.every(({ kind, offset }) => kind === 'unreadable' && offset > 0));
  await engine.close();
});

test('a wrong Bloom filter is detected even if its checksum is valid', async () => {
  const fs = (await makeStore())();
  const [name, bytes] = [...(await filesOf(fs))].find(([each]) => each.endsWith('.sst')) as [string, Uint8Array];
  const { dataBytes, indexBytes, filterBytes } = decodeFooter(bytes.subarray(bytes.length - FOOTER_BYTES), name, bytes.length);
  const filter = bytes.slice(dataBytes + indexBytes, dataBytes + indexBytes + filterBytes).fill(0);
  sealBlock(filter, filterBytes - TRAILER_BYTES, CODEC_NONE, dataBytes + indexBytes);
  const forged = bytes.slice();
  forged.set(filter, dataBytes + indexBytes);
  await replace(fs, name, forged);
  const { faults } = await verify(fs);
  assert.ok(faults.length > 0 && faults.every(({ what }) => what === 'key is missing from the Bloom filter'));
});

test('an open engine can be verified, and verification can be canceled', async () => {
  const env = createMemoryEnv({ seed: 1, fs: (await makeStore())() });
  const engine = await openEngine({ env, ...storeOptions });
  assert.deepEqual((await engine.verify()).faults, []);
  const stopped = new AbortController();
  stopped.abort(new Error('enough'));
  await assert.rejects(engine.verify({ signal: stopped.signal }), /enough/);
  const batch = engine.batch();
  batch.put(engine.keyspace('meta'), utf8('k'), utf8('v'));
  const [name] = [...(await filesOf(env.fs)).keys()].filter((each) => each.endsWith('.sst'));
  const file = await env.fs.open(`${DIRECTORY}/${name}`, 'write');
  file.writeSync(Uint8Array.of(0xff), 20);
  const [{ faults }] = await Promise.all([engine.verify(), engine.write(batch)]);
  assert.deepEqual(
    faults.map((fault) => [fault.kind, fault.file, fault.offset]),
    [['corrupt', `${DIRECTORY}/${name}`, 0]],
  );
  await file.close();
  await engine.close();
});

/** Simulates a non-atomic read: the first `cut` bytes are from before `duringRead`, and the rest from after it. */
class SlowReads extends MemoryFileSystem {
  duringRead: (() => Promise<void>) | undefined;
  cut = 0;

  override async readFile(path: string, maxBytes: number): Promise<Uint8Array> {
    const before = await super.readFile(path, maxBytes);
    if (this.duringRead === undefined || !path.endsWith('.wal')) return before;
    await this.duringRead();
    const after = await super.readFile(path, maxBytes);
    return concatBytes([before.subarray(0, this.cut), after.subarray(this.cut)]);
  }
}

test('a WAL that is appended to or flushed during verification has no faults', async () => {
  const fs = new SlowReads();
  const env = createMemoryEnv({ seed: 1, fs });
  const engine = await openEngine({ env, ...storeOptions });
  const put = async (): Promise<void> => {
    const batch = engine.batch();
    batch.put(engine.keyspace('meta'), utf8('k'), new Uint8Array(100));
    await engine.write(batch);
  };
  const fill = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) await put();
  };
  await put();
  for (const duringRead of [fill, () => engine.flush(), () => fill().then(() => engine.flush())]) {
    fs.duringRead = duringRead;
    // Cut in the middle of the next record.
    fs.cut = engine.stats().walBytes + RECORD_HEADER_BYTES + 50;
    assert.deepEqual((await engine.verify()).faults, []);
    await put();
  }
  fs.duringRead = undefined;
  // Records that existed before verification started are checked to their last byte.
  fs.damage(`${DIRECTORY}/${(await fs.readDirectory(DIRECTORY)).findLast((name) => name.endsWith('.wal'))}`, (bytes) => {
    bytes[engine.stats().walBytes - 1] = 0xff;
  });
  assert.equal((await engine.verify()).faults.length, 1);
  await engine.close();
});

test('verifying a directory without a store is an error', async () => {
  const env = createMemoryEnv({ seed: 1 });
  await env.fs.makeDirectory(DIRECTORY);
  await assert.rejects(verifyStore(env, DIRECTORY), { code: 'invalid' });
});

test('checking the checksums of an SSTable reads into one buffer, and needs no promise for each block', async (t) => {
  const [blocks, blockBytes] = [1000, 4096];
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions, blockBytes, memtableBytes: 8 << 20, separateValueBytes: Infinity });
  t.after(() => engine.close());
  const batch = engine.batch();
  for (let i = 0; i < blocks; i++) batch.put(engine.keyspace('meta'), utf8(`key ${i}`), new Uint8Array(blockBytes));
  await engine.write(batch);
  await engine.flush();
  const read = t.mock.method(PooledFile.prototype, 'read');
  let promises = 0;
  const stopCounting = promiseHooks.onInit(() => promises++);
  const { faults, tableBytes } = await engine.verify({ checksumsOnly: true }).finally(() => stopCounting());
  const buffers = new Set(read.mock.calls.map(({ arguments: [into] }) => into.buffer));
  assert.deepEqual(faults, []);
  assert.ok([...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0) < tableBytes / 2);
  assert.ok(promises < blocks, `${promises} promises`);
});
