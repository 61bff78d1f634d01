// On a full disk, reads and deletes keep working, even after a restart. Everything else resumes when space is freed.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type File, type MemoryEnv, MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import type { Engine, WalMode } from './engine.ts';
import { openEngine } from './open.ts';

function open(env: MemoryEnv, wal: WalMode): Promise<Engine> {
  return openEngine({ env, directory: '/db', keyspaces: [{ name: 'data', versions: 'latest' }], wal, memtableBytes: 32 << 10 });
}

/** Puts a value of `bytes` bytes, or deletes the key if `bytes` is omitted. */
function set(engine: Engine, key: string, bytes?: number): Promise<void> {
  const batch = engine.batch();
  if (bytes === undefined) batch.delete(engine.keyspace('data'), utf8(key));
  else batch.put(engine.keyspace('data'), utf8(key), new Uint8Array(bytes));
  return engine.write(batch);
}

function isWritten(write: Promise<void>): Promise<boolean> {
  return write.then(
    () => true,
    () => false,
  );
}

/** Grows `ballast` until the disk is completely full. */
function fill(ballast: File): void {
  for (let bytes = 64 << 10; bytes > 0; bytes >>>= 1) {
    try {
      for (;;) ballast.writeSync(new Uint8Array(bytes), ballast.size());
    } catch {
      // No chunk of this size fits any more. Continue with a smaller one.
    }
  }
}

test('a store on a full disk opens and serves reads and deletes, and puts resume when space is freed', async () => {
  for (const [wal, how] of [
    ['sync', 'close'],
    ['sync', 'kill'],
    ['nosync', 'close'],
    ['nosync', 'kill'],
  ] as const) {
    const what = `${wal}, ${how}`;
    let env = createMemoryEnv({ seed: 1, fs: new MemoryFileSystem({ capacityBytes: 1 << 20 }) });
    let engine = await open(env, wal);
    for (const key of ['a', 'b', 'c']) await set(engine, key, 10);
    fill(await env.fs.open('/ballast', 'create'));
    await assert.rejects(set(engine, 'd', 20_000), { code: 'no-space' });
    if (how === 'close') await engine.close();
    else env = createMemoryEnv({ seed: 2, fs: env.fs.kill() });
    const ballast = await env.fs.open('/ballast', 'write');
    fill(ballast);
    engine = await open(env, wal);
    fill(ballast);
    const data = engine.keyspace('data');
    assert.equal(data.getSync(utf8('a'))?.length, 10, what);
    await set(engine, 'a');
    await assert.rejects(set(engine, 'd', 20_000), { code: 'no-space' }, what);
    await set(engine, 'b');
    assert.equal(data.count(), 1);
    await ballast.truncate(0);
    await set(engine, 'd', 20_000);
    await engine.flush();
    await set(engine, 'e', 10);
    await engine.close();
    engine = await open(env, wal);
    assert.equal(engine.keyspace('data').count(), 3, what);
    await engine.close();
  }
});

test('deletes continue on a full disk after the WAL rotates to a new segment', async () => {
  for (const wal of ['sync', 'nosync'] as const) {
    const env = createMemoryEnv({ seed: 1, fs: new MemoryFileSystem({ capacityBytes: 1 << 20 }) });
    const engine = await open(env, wal);
    for (let i = 0; i < 30; i++) await set(engine, `${i}`, 100);
    await env.time.settle();
    const ballast = await env.fs.open('/ballast', 'create');
    fill(ballast);
    for (let i = 0; i < 30; i++) {
      await set(engine, `${i}`);
      if (i !== 10) continue;
      await assert.rejects(set(engine, 'more', 20_000), { code: 'no-space' });
      // Free enough for a segment's first record, which on a real disk shares a block with the header.
      await ballast.truncate(ballast.size() - 30);
      void engine.flush().catch(() => {});
      await env.time.settle();
    }
    assert.equal(engine.keyspace('data').count(), 0, wal);
    assert.ok(((await env.fs.sizeOf('/db/000002.wal')) ?? 0) > 500, wal);
    await engine.close();
  }
});

test('deletes have space after a large record, and when the disk fills up repeatedly', async () => {
  for (const wal of ['sync', 'nosync'] as const) {
    const env = createMemoryEnv({ seed: 1, fs: new MemoryFileSystem({ capacityBytes: 1 << 20 }) });
    const engine = await openEngine({
      env,
      directory: '/db',
      keyspaces: [{ name: 'data', versions: 'latest' }],
      wal,
      memtableBytes: 128 << 10,
    });
    for (const key of ['a', 'b', 'c', 'd']) await set(engine, key, 10);
    await set(engine, 'e', 40_000);
    await env.time.settle();
    const ballast = await env.fs.open('/ballast', 'create');
    for (const key of ['a', 'b', 'c', 'd']) {
      fill(ballast);
      while (await isWritten(set(engine, 'more', 100)));
      await set(engine, key);
      await ballast.truncate(0);
      await set(engine, 'more', 10);
      await env.time.settle();
    }
    assert.equal(engine.keyspace('data').count(), 2, wal);
    await engine.close();
  }
});

test('deletes have space right after a flush, and after reopening with smaller memtables', async () => {
  for (const wal of ['sync', 'nosync'] as const) {
    const env = createMemoryEnv({ seed: 1, fs: new MemoryFileSystem({ capacityBytes: 1 << 20 }) });
    const openWith = (memtableBytes: number): Promise<Engine> =>
      openEngine({ env, directory: '/db', keyspaces: [{ name: 'data', versions: 'latest' }], wal, memtableBytes });
    let engine = await openWith(256 << 10);
    for (const key of ['a', 'b', 'c', 'd']) await set(engine, key, 25_000);
    const ballast = await env.fs.open('/ballast', 'create');
    fill(ballast);
    while (await isWritten(set(engine, 'more', 100)));
    await engine.close();
    engine = await openWith(32 << 10);
    fill(ballast);
    await set(engine, 'a');
    await ballast.truncate(0);
    await set(engine, 'more', 10);
    await engine.flush();
    fill(ballast);
    await set(engine, 'b');
    await set(engine, 'c');
    assert.equal(engine.keyspace('data').count(), 2, wal);
    await engine.close();
  }
});

test('stalled deletes are admitted when the flush that they wait for finds the disk full', async () => {
  for (const wal of ['sync', 'nosync'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    env.fs.onOperation = ({ path }) => (path.endsWith('.sst.tmp') ? 'no-space' : undefined);
    let engine = await open(env, wal);
    for (let i = 0; i < 2; i++) await set(engine, `${i}`, 40_000);
    await assert.rejects(set(engine, '2', 40_000), { code: 'no-space' });
    await engine.close();
    env.fs.delayBy((_, path) => (path.endsWith('.sst.tmp') ? env.timers.sleep(50) : undefined));
    engine = await open(env, wal);
    const deleted = set(engine, '0');
    await env.time.advance(100);
    await deleted;
    assert.equal(engine.keyspace('data').count(), 1, wal);
    const closed = engine.close();
    await env.time.advance(1000);
    await closed;
  }
});

test('if a new segment cannot be created at startup, the WAL continues in the last one without loss', async () => {
  for (const wal of ['sync', 'nosync'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    env.fs.onOperation = ({ kind, path }) => (kind === 'write' && path.endsWith('000002.wal') ? 'no-space' : undefined);
    let engine = await open(env, wal);
    // This is more than one memtable holds.
    for (let i = 0; i < 2; i++) await set(engine, `${i}`, 20_000);
    await engine.close();
    engine = await open(env, wal);
    assert.equal(engine.keyspace('data').count(), 2, wal);
    await set(engine, '2', 10);
    await env.time.advance(1000);
    const killed = createMemoryEnv({ seed: 2, fs: env.fs.kill() });
    engine = await open(killed, wal);
    await set(engine, '3', 10);
    await engine.flush();
    await engine.close();
    engine = await open(killed, wal);
    assert.equal(engine.keyspace('data').count(), 4, wal);
    await engine.close();
  }
});

test('a segment that follows a torn one is not replayed after the WAL has continued in the torn one', async () => {
  let env = createMemoryEnv({ seed: 1 });
  env.fs.onOperation = ({ path }) => (path.endsWith('.sst.tmp') ? 'no-space' : undefined);
  const before = await open(env, 'nosync');
  const lengths: number[] = [];
  while ((await env.fs.sizeOf('/db/000002.wal')) === undefined || before.stats().walBytes - (lengths.at(-1) as number) < 5000) {
    lengths.push((await env.fs.sizeOf('/db/000001.wal')) as number);
    await set(before, 'key', 1000);
  }
  env = createMemoryEnv({ seed: 2, fs: env.fs.kill() });
  // Drop the last three writes of the first segment, as a power failure could.
  const segmentBytes = (await env.fs.sizeOf('/db/000001.wal')) as number;
  const torn = await env.fs.open('/db/000001.wal', 'write');
  await torn.truncate(lengths.findLast((bytes) => bytes < segmentBytes - 2500) as number);
  await torn.close();
  // Recovery may empty the second segment, but cannot start it again.
  let opens = 0;
  env.fs.onOperation = ({ kind, path }) => (kind === 'open' && path.endsWith('000002.wal') && ++opens > 1 ? 'too-many-files' : undefined);
  const engine = await open(env, 'sync');
  while (engine.stats().walBytes < segmentBytes) await set(engine, 'key', 1000);
  assert.equal(engine.stats().walBytes, segmentBytes);
  await set(engine, 'key');
  env = createMemoryEnv({ seed: 3, fs: env.fs.kill() });
  const after = await open(env, 'sync');
  assert.equal(after.keyspace('data').getSync(utf8('key')), undefined);
  await after.close();
});

test('a next segment that failed to start is not created again over the existing one', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, 'sync');
  await set(engine, 'a', 10);
  let writes = 0;
  let hasSpaceForHeader = true;
  env.fs.onOperation = ({ kind, path }) =>
    kind === 'write' && path.endsWith('000002.wal') && (writes++ > 0 || !hasSpaceForHeader) ? 'no-space' : undefined;
  await assert.rejects(engine.flush(), { code: 'no-space' });
  hasSpaceForHeader = false;
  // Fill enough of the memtable that the engine prepares the next segment.
  await set(engine, 'b', 10_000);
  await env.time.settle();
  env.fs.onOperation = undefined;
  await engine.flush();
  await set(engine, 'c', 10);
  const after = await open(createMemoryEnv({ seed: 2, fs: env.fs.kill() }), 'sync');
  assert.equal(after.keyspace('data').count(), 3);
  await after.close();
});

test('an unlogged writer is notified of a full disk, can still delete, and is notified when space is freed', async () => {
  const env = createMemoryEnv({ seed: 1, fs: new MemoryFileSystem({ capacityBytes: 1 << 20 }) });
  const engine = await open(env, 'none');
  const notifications: boolean[] = [];
  engine.onDiskFull((isFull) => notifications.push(isFull));
  const data = engine.keyspace('data');
  const writer = engine.unlogged();
  let count = 0;
  while (!engine.isDiskFull) {
    writer.put(data, utf8(`k${count++}`), new Uint8Array(1000));
    const stall = writer.commit();
    await env.time.advance(50);
    await stall;
  }
  assert.ok(count > 800, `${count} puts`);
  assert.deepEqual(notifications, [true]);
  writer.deleteRange(data, utf8('k'), undefined);
  await writer.commit();
  await env.time.advance(2000);
  assert.deepEqual([engine.isDiskFull, notifications, engine.stats().tableBytes], [false, [true, false], 0]);
  await engine.close();
});
