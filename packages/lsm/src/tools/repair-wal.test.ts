// Repair recovers the WAL up to the first corruption, even if no manifest says which segment is the first live one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { FsError, type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { RECORD_HEADER_BYTES, readLog, salvageHeaderless } from '@distrokv/log-file';
import { MANIFEST_KIND } from '../log/manifest.ts';
import { openEngine } from '../open.ts';
import { WAL_KIND } from '../log/wal-segments.ts';
import { keyspaces } from '../test-support/model.ts';
import { seededTest } from '../test-support/seeds.ts';
import { DIRECTORY, assertIntact, filesOf, makeStore, repair, replace, storeOptions } from '../test-support/fixture-store.ts';
import { slowTest } from '../test-support/scale.ts';

test('a WAL without its first segment is not replayed', async () => {
  const env = createMemoryEnv({ seed: 1 });
  env.fs.onOperation = ({ path }) => (path.includes('.sst') ? 'no-space' : undefined);
  const engine = await openEngine({ env, ...storeOptions });
  for (let i = 0; i < 50; i++) {
    const batch = engine.batch();
    batch.put(engine.keyspace('meta'), utf8(`k${i}`), new Uint8Array(1000));
    await engine.write(batch);
  }
  const fs = env.fs.kill();
  await fs.removeFile(`${DIRECTORY}/000001.wal`);
  assert.ok((await repair(fs)).lostLogBytes > 10_000);
  const repaired = await openEngine({ env: createMemoryEnv({ seed: 2, fs }), ...storeOptions });
  assert.equal(repaired.keyspace('meta').count(), 0);
  await repaired.close();
});

test('repair reports how many WAL bytes a cleanly closed store has lost', async () => {
  const store = await makeStore();
  const [name, bytes] = [...(await filesOf(store()))].findLast(([each]) => each.endsWith('.wal')) as [string, Uint8Array];
  for (const keptBytes of [100, 0]) {
    const fs = store();
    if (keptBytes > 0) await replace(fs, name, bytes.subarray(0, keptBytes));
    else await fs.removeFile(`${DIRECTORY}/${name}`);
    const { faults, lostLogBytes } = await repair(fs);
    assert.equal(faults.length, 1);
    assert.ok(lostLogBytes >= bytes.length - keptBytes - RECORD_HEADER_BYTES, `${lostLogBytes} of ${bytes.length}`);
  }
});

test('a bad sector loses only the WAL records from that sector on', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions, memtableBytes: 1 << 20 });
  for (let i = 0; i < 30; i++) {
    const batch = engine.batch();
    batch.put(engine.keyspace('meta'), utf8(`k${i}`), new Uint8Array(1000));
    await engine.write(batch);
  }
  const fs = env.fs.kill();
  const open = fs.open.bind(fs);
  const readFile = fs.readFile.bind(fs);
  const bad = (path: string): Promise<never> => Promise.reject(new FsError('io', path, `cannot read ${path}: a bad sector`));
  fs.readFile = (path, maxBytes) => (path.endsWith('000001.wal') ? bad(path) : readFile(path, maxBytes));
  fs.open = async (path, mode) => {
    const file = await open(path, mode);
    const read = file.read.bind(file);
    if (path.endsWith('000001.wal'))
      file.read = (into, position) => (position <= 20_000 && 20_000 < position + into.length ? bad(path) : read(into, position));
    return file;
  };
  assert.ok((await repair(fs)).lostLogBytes > 10_000);
  const repaired = await openEngine({ env: createMemoryEnv({ seed: 2, fs }), ...storeOptions });
  const count = repaired.keyspace('meta').count();
  assert.ok(count >= 14 && count < 20, `${count} keys`);
  await repaired.close();
});

seededTest('without a manifest the whole WAL is recovered, even if obsolete segments are present', 40, async (random, seed) => {
  const env = createMemoryEnv({ seed });
  const options = { directory: DIRECTORY, keyspaces, wal: 'sync', memtableBytes: 4096 } as const;
  const engine = await openEngine({ env, ...options });
  const until = random.between(100, 700);
  env.fs.onOperation = ({ mutation }) => (mutation === until ? 'crash' : undefined);
  let acknowledged = 0;
  await assert.rejects(async () => {
    for (;;) {
      const batch = engine.batch();
      batch.put(engine.keyspace('meta'), utf8(`k${acknowledged}`), new Uint8Array(random.below(1000)));
      await engine.write(batch);
      acknowledged++;
    }
  });
  const fs = env.fs.crash('kept', random);
  await fs.removeFile(`${DIRECTORY}/manifest`);
  const segments = (await fs.readDirectory(DIRECTORY)).filter((name) => name.endsWith('.wal')).join();
  const report = await repair(fs, { keyspaces });
  assert.equal(report.lostLogBytes, 0, segments);
  const repaired = await openEngine({ env: createMemoryEnv({ seed, fs }), ...options });
  const count = repaired.keyspace('meta').count();
  assert.ok(count >= acknowledged, `${count} of ${acknowledged} writes were recovered from ${segments}`);
  await repaired.close();
});

/** Crashes a store while it recycles its first segment, just before the new header is synced. */
async function crashWhileRecycling(seed: number): Promise<{ fs: MemoryFileSystem; acknowledged: number }> {
  const env = createMemoryEnv({ seed });
  const engine = await openEngine({ env, directory: DIRECTORY, keyspaces, wal: 'sync', memtableBytes: 4096 });
  let opened: string | undefined;
  env.fs.onOperation = ({ kind, path }) => {
    if (!path.endsWith('.wal')) return undefined;
    if (kind === 'open') opened = firstSegment(env.fs) === path ? path : undefined;
    return kind === 'sync' && path === opened ? 'crash' : undefined;
  };
  let acknowledged = 0;
  await assert.rejects(async () => {
    for (; ; acknowledged++) {
      const batch = engine.batch();
      batch.put(engine.keyspace('meta'), utf8(`k${acknowledged}`), new Uint8Array(500));
      await engine.write(batch);
    }
  });
  return { fs: env.fs, acknowledged };
}

function firstSegment(fs: MemoryFileSystem): string | undefined {
  return fs
    .files()
    .map(({ path }) => path)
    .filter((path) => path.endsWith('.wal'))
    .sort()[0];
}

slowTest('without a manifest, a recycled segment with a torn header causes no loss', async () => {
  let torn = 0;
  for (let seed = 1; seed <= 200; seed++) {
    const { fs: stopped, acknowledged } = await crashWhileRecycling(seed);
    const fs = stopped.crash('torn', seededRandom(seed));
    await fs.removeFile(`${DIRECTORY}/manifest`);
    const [spare, next] = [...(await filesOf(fs))].filter(([name]) => name.endsWith('.wal')) as [
      [string, Uint8Array],
      [string, Uint8Array],
    ];
    if (parseInt(next[0], 10) !== parseInt(spare[0], 10) + 1) continue;
    if (hasTornHeader(spare[1])) torn++;
    assert.equal((await repair(fs, { keyspaces })).lostLogBytes, 0, `seed ${seed}`);
    const repaired = await openEngine({ env: createMemoryEnv({ seed, fs }), ...storeOptions });
    assert.ok(repaired.keyspace('meta').count() >= acknowledged, `seed ${seed}`);
    await repaired.close();
  }
  assert.ok(torn >= 5, `${torn} headers were torn`);
});

/** Returns whether a segment's header is neither the old one nor the new one. */
function hasTornHeader(segment: Uint8Array): boolean {
  return salvageHeaderless(segment, WAL_KIND, new Uint8Array(8)) !== undefined;
}

test('a recycled segment whose rename was lost is not taken for the start of the WAL when the last manifest edit is corrupt', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, ...storeOptions, memtableBytes: 4096 });
  const put = (key: string): Promise<void> => {
    const batch = engine.batch();
    batch.put(engine.keyspace('meta'), utf8(key), new Uint8Array(100));
    return engine.write(batch);
  };
  await put('a');
  await engine.flush();
  env.fs.onOperation = ({ kind, path }) => (kind === 'rename' && path.endsWith('.wal') ? 'crash' : undefined);
  let acknowledged = 1;
  await assert.rejects(async () => {
    for (; ; acknowledged++) await put(`k${acknowledged}`);
  });
  const fs = env.fs.crash('kept', seededRandom(1));
  const path = `${DIRECTORY}/manifest`;
  const last = readLog(await fs.readFile(path, 1 << 20), MANIFEST_KIND, path)?.records.at(-1) as Uint8Array;
  fs.damage(path, (bytes) => void ((bytes[last.byteOffset] as number) ^= 1));
  await repair(fs);
  const repaired = await openEngine({ env: createMemoryEnv({ seed: 2, fs }), ...storeOptions });
  assert.ok(repaired.keyspace('meta').count() >= acknowledged);
  await repaired.close();
});

test('a corrupt header in the first segment causes no loss if its records can still be validated', async () => {
  const store = await makeStore();
  const [name, bytes] = [...(await filesOf(store()))].find(([each]) => each.endsWith('.wal')) as [string, Uint8Array];
  for (let at = 0; at < 28; at++) {
    const fs = store();
    const corrupted = bytes.slice();
    corrupted[at] = (corrupted[at] as number) ^ 0x40;
    await replace(fs, name, corrupted);
    const { faults, lostLogBytes } = await repair(fs);
    assert.equal(faults.length, 1);
    // These bytes hold the salt, without which the records' checksums cannot be verified.
    if (at >= 12 && at < 16) assert.equal(lostLogBytes, bytes.length, `byte ${at}`);
    else {
      assert.equal(lostLogBytes, 0, `byte ${at}`);
      await assertIntact(fs);
    }
  }
});
