// Tests checkpoints. They are complete, consistent and independent of their source, and an incomplete one is never
// mistaken for a store.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom, utf8 } from '@distrokv/base';
import { type CrashMode, type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Engine, WalMode } from '../engine.ts';
import { openEngine } from '../open.ts';
import { Model, type Operation, assertEqual, keyspaces, randomOperations, textOf, writeTo } from '../test-support/model.ts';
import { seededTest } from '../test-support/seeds.ts';
import { slowTest } from '../test-support/scale.ts';

function open(env: MemoryEnv, directory: string, wal: WalMode = 'sync'): Promise<Engine> {
  return openEngine({ env, directory, keyspaces, wal, memtableBytes: 1024, blockBytes: 128, mergeFanIn: 1 });
}

/** Returns the operations of the write numbered `version`, which also store that number. */
function operationsOf(version: number): Operation[] {
  const operations = randomOperations(seededRandom(version), version);
  return [...operations, { keyspace: 'meta', key: 'last', value: String(version), version: undefined }];
}

async function write(engine: Engine, version: number): Promise<void> {
  const batch = engine.batch();
  writeTo(batch, engine, operationsOf(version));
  await engine.write(batch);
}

function modelAfter(versions: number): Model {
  const model = new Model();
  for (let version = 1; version <= versions; version++) model.apply(operationsOf(version));
  return model;
}

seededTest('a checkpoint holds a consistent state while it and its source are written independently', 10, async (random, seed) => {
  const env = createMemoryEnv({ seed });
  const engine = await open(env, '/db');
  const at = random.between(1, 60);
  for (let version = 1; version <= at; version++) await write(engine, version);
  if (random.chance(0.5)) engine.keyspace('data').setRetention(1);
  const made = engine.checkpoint('/copies/one');
  // Writes, flushes and compactions continue meanwhile. Any batch that gets into the checkpoint must be complete.
  for (let version = at + 1; version <= at + 40; version++) await write(engine, version);
  await made;
  await engine.flush();
  await engine.settle();
  await engine.close();
  const copy = await open(env, '/copies/one');
  const versions = Number(textOf(copy.keyspace('meta').getSync(utf8('last'))));
  assert.ok(versions >= at, `the checkpoint has ${versions} of ${at} versions`);
  const model = modelAfter(versions);
  model.retention = 1;
  await assertEqual(copy, model, versions, seededRandom(seed));
  await write(copy, at + 41);
  await copy.flush();
  await copy.settle();
  await copy.close();
  const reopened = await open(env, '/db');
  const whole = modelAfter(at + 40);
  whole.retention = 1;
  await assertEqual(reopened, whole, at + 40, seededRandom(seed));
  await reopened.close();
});

test('without a WAL, a checkpoint holds every committed unit', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, '/db', 'none');
  engine.unlogged().put(engine.keyspace('meta'), utf8('k'), utf8('v'));
  void engine.unlogged().commit();
  await engine.checkpoint('/copy');
  await engine.close();
  const copy = await open(env, '/copy', 'none');
  assert.equal(textOf(copy.keyspace('meta').getSync(utf8('k'))), 'v');
  await copy.close();
});

test('a checkpoint is durable when it resolves, and a non-empty directory is left untouched', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, '/db');
  await write(engine, 1);
  await engine.checkpoint('/copy');
  const before = env.fs.dump();
  await assert.rejects(engine.checkpoint('/copy'), { code: 'invalid' });
  assert.equal(env.fs.dump(), before);
  const after = createMemoryEnv({ seed: 2, fs: env.fs.crash('lost', seededRandom(1)) });
  const copy = await open(after, '/copy');
  await assertEqual(copy, modelAfter(1), 1, seededRandom(1));
  await copy.close();
});

test('a checkpoint is durable in a directory that the caller created and never synced', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, '/db');
  await write(engine, 1);
  // Taking a lock creates the directory without syncing its entry.
  for (const directory of ['/backups', '/backups/monday']) await (await env.fs.lock(directory)).release();
  assert.match(env.fs.dump(), /monday\/: .*entry unsynced/);
  await engine.checkpoint('/backups/monday');
  const after = createMemoryEnv({ seed: 2, fs: env.fs.crash('lost', seededRandom(1)) });
  const copy = await open(after, '/backups/monday');
  await assertEqual(copy, modelAfter(1), 1, seededRandom(1));
  await copy.close();
});

test('a checkpoint that fails leaves no files behind, and the engine keeps working', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, '/db');
  for (let version = 1; version <= 20; version++) await write(engine, version);
  await engine.flush();
  await engine.settle();
  let made = false;
  for (let n = 0; !made; n++) {
    let calls = 0;
    env.fs.onOperation = ({ path, kind }) => (path.startsWith('/copy') && kind !== 'removeFile' && calls++ === n ? 'no-space' : undefined);
    made = await engine.checkpoint('/copy').then(
      () => true,
      () => false,
    );
    env.fs.onOperation = undefined;
    assert.ok(n < 100);
    if (made) assert.ok(n > 5, `only ${n} calls were made to fail`);
    else if ((await env.fs.readDirectory('/')).includes('copy')) assert.deepEqual(await env.fs.readDirectory('/copy'), [], `call ${n}`);
  }
  await write(engine, 21);
  await engine.close();
});

test('of two concurrent checkpoints to one directory, exactly one succeeds and is complete', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const env = createMemoryEnv({ seed });
    const [few, many] = [await open(env, '/few'), await open(env, '/many')];
    for (let version = 1; version <= 12; version++) await write(many, version);
    await write(few, 1);
    for (const engine of [few, many]) {
      await engine.flush();
      await engine.settle();
    }
    await env.fs.makeDirectory('/copy');
    const outcomes = await Promise.allSettled([few, many].map((engine) => engine.checkpoint('/copy')));
    assert.deepEqual(outcomes.map(({ status }) => status).sort(), ['fulfilled', 'rejected'], `seed ${seed}`);
    const copy = await open(env, '/copy');
    const versions = outcomes[0]?.status === 'fulfilled' ? 1 : 12;
    await assertEqual(copy, modelAfter(versions), versions, seededRandom(seed));
    for (const engine of [copy, few, many]) await engine.close();
  }
});

test('a failed checkpoint removes the directory only if it created it', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env, '/db');
  await write(engine, 1);
  await env.fs.makeDirectory('/mine');
  env.fs.onOperation = ({ kind }) => (kind === 'link' ? 'other-file-system' : undefined);
  for (const directory of ['/mine', '/new']) await assert.rejects(engine.checkpoint(directory), { code: 'other-file-system' });
  assert.deepEqual(await env.fs.readDirectory('/'), ['db', 'mine']);
  assert.deepEqual(await env.fs.readDirectory('/mine'), []);
  await engine.close();
});

const modes: readonly CrashMode[] = ['lost', 'kept', 'torn', 'reordered'];

slowTest('a crash at any point leaves a complete checkpoint, or one that has no manifest and does not open', async () => {
  for (let n = 0, whole = 0; whole < 3; n++) {
    assert.ok(n < 200);
    const env = createMemoryEnv({ seed: n });
    const engine = await open(env, '/db');
    for (let version = 1; version <= 12; version++) await write(engine, version);
    await engine.flush();
    await engine.settle();
    let mutations = 0;
    env.fs.onOperation = ({ mutation }) => (mutation !== undefined && mutations++ === n ? 'crash' : undefined);
    await engine.checkpoint('/copy').then(
      () => whole++,
      () => {},
    );
    const random = seededRandom(n);
    for (const mode of [...modes, ...modes, ...modes]) {
      const after = createMemoryEnv({ seed: n, fs: env.fs.crash(mode, random) });
      try {
        const copy = await open(after, '/copy');
        // The directory is either empty, which opens as an empty store, or complete.
        const isEmpty = copy.stats().tables === 0;
        assert.ok(!(isEmpty && whole > 0));
        await assertEqual(copy, isEmpty ? new Model() : modelAfter(12), 12, seededRandom(n));
        await copy.close();
      } catch (error) {
        assert.ok(whole === 0 && error instanceof Error && 'code' in error && error.code === 'corrupt', String(error));
        assert.ok(!(await after.fs.readDirectory('/copy')).includes('manifest'), `${mode}: ${String(error)}`);
      }
    }
  }
});
