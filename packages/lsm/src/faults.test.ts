// File system failures. The engine survives a full disk, treats a failed sync as fatal, and loses no acknowledged write
// to a failure of any one call (see test-support/fault-runs.ts).
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { type FsErrorCode, type FsOperationKind, type MemoryEnv, MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import { LsmError } from './errors.ts';
import { openEngine } from './open.ts';
import type { Engine, EngineOptions, WriteBatch } from './engine.ts';
import { MAX_FROZEN } from './options.ts';
import { failInTurn } from './test-support/fault-runs.ts';
import { Model, type Operation, assertEqual, drain, keyspaces, randomOperations, textOf, writeTo } from './test-support/model.ts';
import { isSampled, isSoak } from './test-support/scale.ts';

function open(env: MemoryEnv, options: Partial<EngineOptions> = {}): Promise<Engine> {
  return openEngine({ env, directory: '/db', keyspaces, wal: 'sync', memtableBytes: 1024, mergeFanIn: 1, ...options });
}

async function write(engine: Engine, operations: readonly Operation[]): Promise<void> {
  const batch = engine.batch();
  writeTo(batch, engine, operations);
  await engine.write(batch);
}

test('on a full disk reads keep working and nothing is lost, and writes resume when space is freed', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { wal: 'none' });
  const model = new Model();
  const unit = (version: number): Promise<void> | undefined => {
    const operations = randomOperations(seededRandom(version), version);
    model.apply(operations);
    writeTo(engine.unlogged(), engine, operations);
    return engine.unlogged().commit();
  };
  env.fs.onOperation = ({ kind, path }) => (kind === 'write' && path.includes('.sst') ? 'no-space' : undefined);
  let version = 1;
  let stall: Promise<void> | undefined;
  for (let isStalled = false; !isStalled;) {
    assert.ok(engine.stats().memtableBytes < 4096 * 2, 'the writer eventually stalls');
    stall = unit(version++);
    if (stall === undefined) continue;
    isStalled = true;
    void stall.then(() => (isStalled = false));
    await env.time.advance(60_000);
  }
  assert.ok(engine.isDiskFull);
  await assertEqual(engine, model, version, seededRandom(1));
  env.fs.onOperation = undefined;
  await env.time.advance(10_000);
  await stall;
  await engine.flush();
  await assertEqual(engine, model, version, seededRandom(2));
  await engine.close();
});

test('a logged write is rejected on a full disk and can be retried', async () => {
  for (const wal of ['sync', 'nosync'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    let engine = await open(env, { wal });
    const operation = { keyspace: 'data', key: 'k', value: 'v', version: 1 } as const;
    env.fs.onOperation = ({ kind }) => (kind === 'write' ? 'no-space' : undefined);
    for (let i = 0; i < 3; i++) await assert.rejects(write(engine, [operation]), { code: 'no-space' });
    assert.equal(engine.keyspace('data').getSync(utf8('k')), undefined);
    env.fs.onOperation = undefined;
    await write(engine, [operation]);
    await engine.close();
    engine = await open(env, { wal });
    assert.equal(textOf(engine.keyspace('data').getSync(utf8('k'))), 'v', wal);
    await engine.close();
  }
});

test('writes fail with too-many-files and its cause until file descriptors are available', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { memtableBytes: 8192 });
  const expected = { code: 'too-many-files', message: /^too many open files.*ulimit -n/ };
  const put = async (): Promise<void> => {
    const written = write(engine, [{ keyspace: 'meta', key: 'k', value: 'v'.repeat(300), version: undefined }]);
    written.catch(() => {});
    await env.time.advance(10_000);
    await written;
  };
  await put();
  env.fs.onOperation = ({ kind }) => (kind === 'open' ? 'too-many-files' : undefined);
  await assert.rejects(engine.flush(), expected);
  env.fs.onOperation = ({ kind, path }) => (kind === 'open' && path.includes('.sst') ? 'too-many-files' : undefined);
  await assert.rejects(
    async () => {
      for (let i = 0; i < 200; i++) await put();
    },
    (error: Error) => {
      assert.match(String((error.cause as Error).message), /^cannot open .*too many open files/);
      return error instanceof LsmError && error.code === expected.code && expected.message.test(error.message);
    },
  );
  env.fs.onOperation = undefined;
  await env.time.advance(10_000);
  await put();
  await engine.close();
});

test('a directory sync that runs out of file descriptors is retried', async () => {
  for (const wal of ['sync', 'nosync', 'none'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    const engine = await open(env, { wal });
    const operations = randomOperations(seededRandom(1), 1);
    if (wal === 'none') {
      writeTo(engine.unlogged(), engine, operations);
      await engine.unlogged().commit();
    } else await write(engine, operations);
    let calls = 0;
    env.fs.onOperation = ({ kind }) => (kind === 'syncDirectory' && calls++ < 3 ? 'too-many-files' : undefined);
    // The flush is rejected if the WAL cannot rotate to a new segment.
    const flushed = engine.flush().catch(() => engine.flush());
    flushed.catch(() => {});
    await env.time.advance(10_000);
    await engine.flush();
    assert.ok(calls > 3, wal);
    const model = new Model();
    model.apply(operations);
    await assertEqual(engine, model, 1, seededRandom(1));
    await engine.close();
  }
});

test('creating a store tolerates a parent directory that cannot be synced, but not its own directory', async () => {
  for (const code of ['permission', 'unsupported'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    env.fs.onOperation = ({ kind, path }) => (kind === 'syncDirectory' && path === '/' ? code : undefined);
    await (await open(env)).close();
    env.fs.onOperation = ({ kind, path }) => (kind === 'syncDirectory' && path === '/other' ? code : undefined);
    await assert.rejects(open(env, { directory: '/other' }), { code: 'failed' });
  }
});

test('a write that arrives while a failed write is rolled back waits and is stored intact', async () => {
  const env = createMemoryEnv({ seed: 1 });
  let engine = await open(env, { wal: 'nosync' });
  const operation = (key: string): Operation => ({ keyspace: 'meta', key, value: 'v', version: undefined });
  await write(engine, [operation('before')]);
  env.fs.onOperation = ({ kind }) => (kind === 'write' ? 'no-space' : undefined);
  const rejected = assert.rejects(write(engine, [operation('refused')]), { code: 'no-space' });
  env.fs.onOperation = undefined;
  await write(engine, [operation('after')]);
  await rejected;
  await engine.close();
  engine = await open(env, { wal: 'nosync' });
  assert.deepEqual(drain(engine.keyspace('meta').iterator()), [
    ['after', 'v'],
    ['before', 'v'],
  ]);
  await engine.close();
});

test('with a synced WAL, deletes continue on a full disk in space reserved for them', async () => {
  const env = createMemoryEnv({ seed: 1, fs: new MemoryFileSystem({ capacityBytes: 64 << 10 }) });
  const ballast = await env.fs.open('/ballast', 'create');
  ballast.writeSync(new Uint8Array(32 << 10), 0);
  const options = { memtableBytes: 8 << 10 };
  let engine = await open(env, options);
  const meta = engine.keyspace('meta');
  const put = async (key: string): Promise<void> => {
    const batch = engine.batch();
    batch.put(meta, utf8(key), new Uint8Array(500));
    await engine.write(batch);
  };
  const remove = async (key: string): Promise<void> => {
    const batch = engine.batch();
    batch.delete(meta, utf8(key));
    await engine.write(batch);
  };
  let count = 0;
  await assert.rejects(
    async () => {
      for (;;) {
        const written = put(`k${count}`);
        written.catch(() => {});
        await env.time.advance(100);
        await written;
        count++;
      }
    },
    { code: 'no-space' },
  );
  assert.ok(count > 10, `${count} puts`);
  for (let i = 0; i < 8; i++) {
    await Promise.all([assert.rejects(put('more'), { code: 'no-space' }), remove(`k${i}`)]);
    assert.equal(meta.getSync(utf8(`k${i}`)), undefined);
  }
  assert.equal(meta.count(), count - 8);
  await ballast.truncate(0);
  for (let isRecovered = false; !isRecovered;) {
    const written = put('more').then(
      () => true,
      () => false,
    );
    await env.time.advance(10_000);
    isRecovered = await written;
  }
  await engine.close();
  engine = await open(env, options);
  assert.equal(engine.keyspace('meta').count(), count - 8 + 1);
  await engine.close();
});

test('while flushes lack space, deletes of unflushed keys are unlimited and other deletes fill only one more memtable', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { memtableBytes: 8 << 10 });
  const meta = engine.keyspace('meta');
  const key = (i: number): Uint8Array => utf8(`k${i}`);
  const write50 = async (add: (batch: WriteBatch, i: number) => void): Promise<boolean> => {
    const batch = engine.batch();
    for (let i = 0; i < 50; i++) add(batch, i);
    const written = engine.write(batch).then(
      () => true,
      () => false,
    );
    await env.time.advance(100);
    assert.ok(engine.stats().memtableBytes < 64 << 10);
    return written;
  };
  env.fs.onOperation = ({ kind, path }) => (kind === 'write' && path.includes('.sst') ? 'no-space' : undefined);
  const fill = async (): Promise<void> => {
    while (await write50((batch, i) => batch.put(meta, key(i), new Uint8Array(20))));
    assert.equal(engine.stats().frozenMemtables, MAX_FROZEN);
  };
  await fill();
  for (let i = 0; i < 100; i++) assert.ok(await write50((batch, j) => batch.delete(meta, key(j))));
  assert.equal(meta.count(), 0);
  await fill();
  let others = 0;
  while (await write50((batch, i) => batch.delete(meta, key(1000 + 50 * others + i)))) others++;
  assert.ok(others > 1);
  assert.equal(meta.count(), 50);
  env.fs.onOperation = undefined;
  await env.time.advance(10_000);
  await engine.flush();
  assert.deepEqual([meta.count(), engine.stats().frozenMemtables, engine.isDiskFull], [50, 0, false]);
  await engine.close();
});

test('a flush that lacks space is rejected and does not exceed the limit of frozen memtables', async () => {
  for (const wal of ['sync', 'nosync', 'none'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    const engine = await open(env, { wal });
    const meta = engine.keyspace('meta');
    env.fs.onOperation = ({ path }) => (path.includes('.sst') ? 'no-space' : undefined);
    for (let i = 0; i < 10; i++) {
      if (wal === 'none') {
        engine.unlogged().delete(meta, utf8(`k${i}`));
        void engine.unlogged().commit();
      } else {
        const batch = engine.batch();
        batch.delete(meta, utf8(`k${i}`));
        await engine.write(batch);
      }
      engine.flush().catch(() => {});
      await env.time.settle();
    }
    assert.ok(engine.stats().frozenMemtables <= MAX_FROZEN, wal);
    await assert.rejects(engine.flush(), { code: 'no-space' }, wal);
    env.fs.onOperation = undefined;
    await engine.close();
  }
});

test('an onFatal callback that throws neither blocks writers nor leaks the directory lock', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const onFatal = (): never => {
    throw new Error('the callback failed');
  };
  const engine = await open(env, { onFatal });
  env.fs.onOperation = ({ kind }) => (kind === 'sync' ? 'io' : undefined);
  const batch = engine.batch();
  batch.put(engine.keyspace('meta'), utf8('k'), utf8('v'));
  await assert.rejects(engine.write(batch), { code: 'failed' });
  env.fs.onOperation = undefined;
  await engine.close();
  await (await open(env)).close();
});

test('a WAL that has no space left for puts still has space for deletes', async () => {
  // Nothing is flushed: the log alone fills the disk.
  const env = createMemoryEnv({ seed: 1, fs: new MemoryFileSystem({ capacityBytes: 400 << 10 }) });
  const engine = await open(env, { memtableBytes: 1 << 20 });
  let count = 0;
  const put = (): Promise<void> => write(engine, [{ keyspace: 'meta', key: `k${count}`, value: 'v'.repeat(500), version: undefined }]);
  await assert.rejects(
    async () => {
      for (; ; count++) await put();
    },
    { code: 'no-space' },
  );
  assert.equal(engine.stats().flushes + engine.stats().frozenMemtables, 0);
  for (let i = 0; i < 50; i++) {
    await write(engine, [{ keyspace: 'meta', key: `k${i}`, value: undefined, version: undefined }]);
    await assert.rejects(put(), { code: 'no-space' });
  }
  assert.equal(engine.keyspace('meta').count(), count - 50);
  await engine.close();
});

for (const [what, pattern] of [
  ['log', /000001\.wal$/],
  ['next WAL segment', /000002\.wal$/],
  ['table', /\.sst\.tmp$/],
  ['manifest', /manifest$|manifest\.tmp$/],
] as const) {
  test(`a failed sync of the ${what} is fatal, even if later syncs succeed`, async () => {
    const env = createMemoryEnv({ seed: 1 });
    const fatal: Error[] = [];
    const engine = await open(env, { onFatal: (error) => fatal.push(error) });
    await write(engine, [{ keyspace: 'meta', key: 'before', value: 'v', version: undefined }]);
    let failures = 0;
    env.fs.onOperation = ({ kind, path }) => (kind === 'sync' && pattern.test(path) && failures++ === 0 ? 'io' : undefined);
    await assert.rejects(
      async () => {
        await write(engine, [{ keyspace: 'meta', key: 'after', value: 'v', version: undefined }]);
        await engine.flush();
      },
      { code: 'failed' },
    );
    await assert.rejects(write(engine, []), { code: 'failed' });
    await assert.rejects(engine.flush(), { code: 'failed' });
    assert.equal(fatal.length, 1);
    assert.equal(textOf(engine.keyspace('meta').getSync(utf8('before'))), 'v', 'reads still work');
    const isRejected = what === 'log';
    assert.equal(
      textOf(await engine.keyspace('meta').get(utf8('after'))),
      isRejected ? undefined : 'v',
      'an unsynced write is not visible',
    );
    assert.equal(drain(engine.keyspace('meta').iterator()).length, isRejected ? 1 : 2);
    assert.deepEqual((await engine.verify()).faults, [], 'verification still works');
    await engine.close();
  });
}

test('a manifest edit that was queued behind a failed sync is not acknowledged', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const env = createMemoryEnv({ seed });
    const engine = await open(env);
    let failures = 0;
    env.fs.onOperation = ({ kind, path }) => (kind === 'sync' && path.includes('manifest') && failures++ === 0 ? 'io' : undefined);
    const creations = ['one', 'two'].map((name) => engine.createKeyspace({ name, versions: 'latest' }));
    for (const { status } of await Promise.allSettled(creations)) assert.equal(status, 'rejected');
    // Data that was in the page cache when the sync failed is lost, even if later syncs succeed.
    const afterCrash = createMemoryEnv({ seed, fs: env.fs.crash('lost', seededRandom(seed)) });
    await (await open(afterCrash)).close();
  }
});

test('a WAL sync failure while a large group is being applied is reported only to its writer', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, { memtableBytes: 4 << 20 });
  const batch = engine.batch();
  for (let i = 0; i < 10_000; i++) batch.put(engine.keyspace('meta'), utf8(String(i)), utf8('v'));
  env.fs.onOperation = ({ kind, path }) => (kind === 'sync' && path.endsWith('.wal') ? 'io' : undefined);
  // An unhandled rejection would end the process and fail this test.
  await assert.rejects(engine.write(batch), { code: 'failed' });
  await engine.close();
});

test('an engine can be closed on a full disk', async () => {
  for (const wal of ['sync', 'nosync', 'none'] as const) {
    const env = createMemoryEnv({ seed: 1 });
    let engine = await open(env, { wal });
    if (wal === 'none') {
      engine.unlogged().put(engine.keyspace('meta'), utf8('k'), utf8('v'));
      await engine.unlogged().commit();
      await engine.flush();
    } else await write(engine, [{ keyspace: 'meta', key: 'k', value: 'v', version: undefined }]);
    env.fs.onOperation = ({ kind }) => (kind === 'write' ? 'no-space' : undefined);
    await engine.close();
    env.fs.onOperation = undefined;
    engine = await open(env, { wal });
    assert.equal(textOf(engine.keyspace('meta').getSync(utf8('k'))), 'v', wal);
    await engine.close();
  }
});

const faults: readonly (readonly [FsOperationKind, readonly (FsErrorCode | 'short')[]])[] = [
  ['open', ['io', 'too-many-files', 'no-space']],
  // A failing write may be partial, so this also covers short writes.
  ['write', ['io', 'no-space']],
  ['read', ['io', 'short']],
  ['readFile', ['io', 'too-many-files']],
  ['truncate', ['io', 'no-space']],
  ['sync', ['io', 'no-space']],
  ['syncDirectory', ['io', 'too-many-files', 'no-space']],
  ['rename', ['io', 'no-space']],
  ['removeFile', ['io', 'no-space']],
  ['link', ['io', 'no-space']],
  ['makeDirectory', ['io', 'no-space']],
  ['readDirectory', ['io', 'too-many-files']],
  ['sizeOf', ['io']],
  ['close', ['io', 'no-space']],
];

/** The workload makes hundreds of each of these calls. CI fails all of them only with the first code of the kind. */
const frequentKinds: readonly FsOperationKind[] = ['open', 'write', 'read', 'close'];

for (const [kind, codes] of faults)
  for (const code of isSampled ? codes.slice(0, 1) : codes) {
    const isExhaustive = isSoak || code === codes[0] || !frequentKinds.includes(kind);
    // The stride is odd, so that every crash mode is used.
    const stride = isSampled ? 47 : isExhaustive ? 1 : 5;
    for (const persistent of [false, true])
      test(`no acknowledged write is lost if any one ${kind} call${persistent ? ' and every later one' : ''} fails with ${code}`, async (t) => {
        const count = await failInTurn({ kind, code, persistent, stride });
        t.diagnostic(`${count} calls failed in turn`);
        assert.ok(count > 0, `the workload calls ${kind}`);
      });
  }
