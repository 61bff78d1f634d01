// The model test's workload: long random sequences of operations, applied to both the engine and a sorted map. The
// options (model-options.ts) are tiny, so that flushes and compactions are frequent.
import assert from 'node:assert/strict';
import { type Random, seededRandom, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Engine, Snapshot, WalMode } from '../engine.ts';
import { openEngine } from '../open.ts';
import { TableFileWriter } from '../table/table-file.ts';
import { type OptionSet, randomOptions, oneOf } from './model-options.ts';
import { Model, type Operation, assertEqual, keyName, keyspaces, randomOperations, textOf, writeTo } from './model.ts';

const MAX_OPERATIONS_PER_STEP = 9;

const store = { directory: '/db', keyspaces } as const;

/** Writes one batch or unlogged unit. The caller does not always await the result immediately. */
function writeOne(engine: Engine, wal: WalMode, operations: readonly Operation[], model: Model): Promise<void> {
  model.apply(operations);
  if (wal === 'none') {
    const writer = engine.unlogged();
    writeTo(writer, engine, operations);
    return writer.commit() ?? Promise.resolve();
  }
  const batch = engine.batch();
  writeTo(batch, engine, operations);
  return engine.write(batch);
}

/** Builds one or two SSTables of random keys and ingests them. */
async function ingestOne(env: MemoryEnv, engine: Engine, version: number, model: Model, random: Random): Promise<void> {
  const keyspace = oneOf(random, model.names);
  const at = model.versionsOf(keyspace) === 'caller' ? version : undefined;
  const keys = [...new Set(Array.from({ length: random.between(1, 12) }, () => keyName(random)))].sort();
  const operations = keys.map((key): Operation => ({
    keyspace,
    key,
    value: random.chance(0.2) ? undefined : `file ${version}`,
    version: at,
  }));
  const cut = random.below(keys.length);
  const files: string[] = [];
  await env.fs.makeDirectory('/in');
  for (const [i, part] of [operations.slice(0, cut), operations.slice(cut)].entries()) {
    if (part.length === 0) continue;
    // File names are never reused, because a crash may resurrect deleted files.
    const path = `/in/${String(version * 10 + i).padStart(6, '0')}.sst`;
    const writer = await TableFileWriter.create({ env, path, blockBytes: 64 });
    for (const { key, value } of part) void (value === undefined ? writer.delete(utf8(key), at) : writer.put(utf8(key), utf8(value), at));
    files.push((await writer.finish()).path);
  }
  await engine.ingest(engine.keyspace(keyspace), files);
  for (const path of files) await env.fs.removeFile(path);
  model.apply(operations);
}

/** Drops the keyspace `temp` if it exists, and creates it otherwise. */
async function createOrDrop(engine: Engine, model: Model, random: Random): Promise<void> {
  if (model.names.includes('temp')) {
    await engine.dropKeyspace('temp');
    model.drop('temp');
  } else {
    const versions = random.chance(0.5) ? 'caller' : 'latest';
    await engine.createKeyspace({ name: 'temp', versions });
    model.create('temp', versions);
  }
}

/** Creates a checkpoint and checks that it opens as a store with the same contents. */
async function checkpoint(env: MemoryEnv, engine: Engine, model: Model, version: number, random: Random): Promise<void> {
  const directory = `/copy${version}`;
  await engine.checkpoint(directory);
  const copy = await openEngine({ env, keyspaces, wal: 'sync', ...randomOptions(random), directory, directoryIsLocked: true });
  copy.keyspace('data').setRetention(model.retention);
  await assertEqual(copy, model, version, random);
  await copy.close();
  for (const name of await env.fs.readDirectory(directory)) await env.fs.removeFile(`${directory}/${name}`);
}

/**
 * A check that is cheap enough for every step. It reads only old versions, because a batch that is still waiting for
 * the WAL may not be visible.
 */
function assertRandomRead(engine: Engine, model: Model, version: number, random: Random): void {
  if (model.retention > version - 50) return;
  const at = random.between(model.retention, version - 50);
  const key = keyName(random);
  assert.equal(textOf(engine.keyspace('data').getSync(utf8(key), at)), model.get('data', key, at), `data/${key} at ${at}`);
}

/** Raises the retention watermark to a random version, at most the current one. */
function raiseRetention(engine: Engine, model: Model, version: number, random: Random): void {
  model.retention = random.between(model.retention, version);
  engine.keyspace('data').setRetention(model.retention);
}

interface PinnedSnapshot {
  readonly snapshot: Snapshot;
  readonly model: Model;
}

/**
 * Runs one sequence of random operations. The store is occasionally reopened or crashed, half of the time with
 * different options, and is also read through old snapshots. Resolves to the number of puts, deletes and range deletes.
 */
async function runSequence(random: Random, seed: number, { wal, options }: OptionSet, steps: number): Promise<number> {
  let env = createMemoryEnv({ seed });
  const model = new Model();
  let engine = await openEngine({ env, ...store, wal, ...options });
  const pending: Promise<void>[] = [];
  const awaitPending = async (): Promise<void> => void (await Promise.all(pending.splice(0)));
  let pinned: PinnedSnapshot | undefined;
  let count = 0;
  for (let version = 1; version <= steps; version++) {
    if (random.chance(0.007)) {
      await awaitPending();
      await ingestOne(env, engine, version, model, random);
    } else {
      const operations = randomOperations(random, version, 40, model.modes, MAX_OPERATIONS_PER_STEP);
      pending.push(writeOne(engine, wal, operations, model));
      count += operations.length;
    }
    if (random.chance(wal === 'none' ? 1 : 0.3)) await awaitPending();
    if (random.chance(0.03)) await engine.flush();
    if (random.chance(0.005)) await engine.settle();
    if (random.chance(0.004)) raiseRetention(engine, model, version, random);
    if (random.chance(0.004)) {
      await awaitPending();
      if (model.names.includes('temp')) pinned?.model.drop('temp');
      await createOrDrop(engine, model, random);
    }
    if (random.chance(0.015)) {
      const isCrash = random.chance(0.3);
      await awaitPending();
      if (wal === 'none' || (wal === 'nosync' && isCrash)) await engine.flush();
      pinned?.snapshot.close();
      pinned = undefined;
      if (isCrash)
        env = createMemoryEnv({
          seed: seed + version,
          fs: env.fs.crash(oneOf(random, ['lost', 'kept', 'torn', 'reordered'] as const), random),
        });
      else await engine.close();
      engine = await openEngine({ env, ...store, wal, ...(random.chance(0.5) ? options : randomOptions(random)) });
      // The watermark may have been raised after the last flush, and so lost.
      engine.keyspace('data').setRetention(model.retention);
    }
    assertRandomRead(engine, model, version, random);
    if (random.chance(0.001)) {
      await awaitPending();
      await checkpoint(env, engine, model, version, random);
    }
    if (random.chance(0.005)) {
      await awaitPending();
      await assertEqual(engine, model, version, seededRandom(seed * 1000 + version));
      if (pinned !== undefined) {
        pinned.model.retention = model.retention;
        await assertEqual(engine, pinned.model, version, random, pinned.snapshot);
      }
      if (random.chance(0.3)) {
        pinned?.snapshot.close();
        pinned = { snapshot: engine.snapshot(), model: model.copy() };
      }
    }
  }
  await awaitPending();
  await engine.settle();
  pinned?.snapshot.close();
  await assertEqual(engine, model, steps, random);
  await engine.close();
  return count;
}

export async function run(seed: number, options: OptionSet, steps: number): Promise<number> {
  try {
    return await runSequence(seededRandom(seed), seed, options, steps);
  } catch (error) {
    throw new Error(`seed ${seed}, ${options.name}`, { cause: error });
  }
}
