// Exhaustive crash testing. The workload writes, deletes ranges, flushes, compacts, ingests, and creates and drops
// keyspaces. It is crashed before each of its mutating file operations in turn.
//
// For each crash mode, the resulting disk image is opened and must equal the model after some number of units, where a
// unit is one atomic write. No durable unit may be missing, none may be partial, no orphaned file may remain, and the
// store must keep working.
import assert from 'node:assert/strict';
import { type Random, fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { type CrashMode, type MemoryEnv, type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import type { Engine, EngineOptions, Keyspace, ValueSeparation, WalMode } from '../engine.ts';
import { parseName } from '../file-names.ts';
import { openEngine } from '../open.ts';
import { TableFileWriter } from '../table/table-file.ts';
import { Model, type Operation, type Row, assertEqual, assertRows, drain, keyName, keyspaces, randomOperations, writeTo } from './model.ts';
import { firstSeed } from './scale.ts';

const modes: readonly CrashMode[] = ['lost', 'kept', 'torn', 'reordered'];
const UNITS = 20;

function options(env: MemoryEnv, wal: WalMode): EngineOptions & ValueSeparation {
  return { env, directory: '/data/db', keyspaces, wal, memtableBytes: 1024, blockBytes: 128, mergeFanIn: 1, separateValueBytes: 56 };
}

/** Returns the operations of a unit. They include the unit's number, so that a recovered store shows how far it got. */
function unitOperations(unit: number): Operation[] {
  const operations = randomOperations(seededRandom(unit), unit, 60);
  return [...operations, { keyspace: 'meta', key: 'unit', value: String(unit), version: undefined }];
}

/** These units are ingested as SSTables instead of being written. */
const INGESTED: ReadonlySet<number> = new Set([7, 13]);

function ingestOperations(unit: number): Operation[] {
  const keys = [...new Set(Array.from({ length: 8 }, (_, i) => keyName(seededRandom(unit * 100 + i))))].sort();
  const operations = keys.map((key): Operation => ({ keyspace: 'meta', key, value: `file ${unit}`, version: undefined }));
  return [...operations, { keyspace: 'meta', key: 'unit', value: String(unit), version: undefined }];
}

async function ingest(env: MemoryEnv, engine: Engine, unit: number): Promise<void> {
  await env.fs.makeDirectory('/in');
  const path = `/in/${String(unit).padStart(6, '0')}.sst`;
  await env.fs.removeFile(path).catch(() => {});
  const writer = await TableFileWriter.create({ env, path, blockBytes: 128 });
  for (const { key, value = '' } of ingestOperations(unit)) void writer.put(utf8(key), utf8(value));
  await writer.finish();
  await engine.ingest(engine.keyspace('meta'), [path]);
}

/** Two successive lifetimes of a temporary keyspace, in units. The version mode identifies which one a store has. */
const TEMPORARY = [
  { name: 'temp', versions: 'latest', from: 4, to: 9 },
  { name: 'temp', versions: 'caller', from: 11, to: 16 },
] as const;

/** Returns the unit's write to the temporary keyspace, if it has one. The value is the unit's number. */
function temporaryOperation(unit: number): Operation | undefined {
  const current = TEMPORARY.find(({ from, to }) => from <= unit && unit < to);
  if (current === undefined || INGESTED.has(unit)) return undefined;
  return { keyspace: 'temp', key: `k${unit}`, value: String(unit), version: current.versions === 'caller' ? unit : undefined };
}

const models: Model[] = [];

/** Returns the model after `units` units. It is cached, because thousands of images are compared with it. */
function modelAfter(units: number): Model {
  let model = models[units];
  if (model !== undefined) return model;
  model = new Model();
  for (let unit = 1; unit <= units; unit++) model.apply(INGESTED.has(unit) ? ingestOperations(unit) : unitOperations(unit));
  models[units] = model;
  return model;
}

interface Progress {
  issued: number;
  /** The number of units that the store has guaranteed to be durable. */
  durable: number;
  /** The same two counters for the four steps that create and drop the temporary keyspace. */
  temporaryIssued: number;
  temporaryDurable: number;
}

/** Returns the temporary keyspace if it exists. */
function temporary(engine: Engine): Keyspace | undefined {
  return engine.keyspaces().find(({ name }) => name === 'temp');
}

/** Creates or drops the temporary keyspace if one of its lifetimes starts or ends at this unit. */
async function createOrDrop(engine: Engine, unit: number, progress: Progress): Promise<void> {
  for (const [i, { name, versions, from, to }] of TEMPORARY.entries()) {
    const current = temporary(engine);
    if (unit === from && current === undefined) {
      progress.temporaryIssued = Math.max(progress.temporaryIssued, 2 * i + 1);
      await engine.createKeyspace({ name, versions });
      progress.temporaryDurable = Math.max(progress.temporaryDurable, 2 * i + 1);
    }
    if (unit === to && current?.versions === versions) {
      progress.temporaryIssued = Math.max(progress.temporaryIssued, 2 * i + 2);
      await engine.dropKeyspace(name);
      progress.temporaryDurable = Math.max(progress.temporaryDurable, 2 * i + 2);
    }
  }
}

/** Writes units until all are written or the disk crashes. */
async function runWorkload(env: MemoryEnv, engine: Engine, wal: WalMode, progress: Progress): Promise<void> {
  const random = seededRandom(99);
  for (let unit = progress.issued + 1; unit <= UNITS; unit++) {
    await createOrDrop(engine, unit, progress);
    progress.issued = unit;
    if (INGESTED.has(unit)) {
      await ingest(env, engine, unit);
      progress.durable = unit;
    } else await write(engine, unit, wal, progress, random);
    if (random.chance(0.1)) {
      await engine.flush();
      progress.durable = unit;
    }
    if (random.chance(0.05)) await engine.settle();
  }
  await engine.close();
  if (wal !== 'none') progress.durable = UNITS;
}

async function write(engine: Engine, unit: number, wal: WalMode, progress: Progress, random: Random): Promise<void> {
  const operations = unitOperations(unit);
  const extra = temporaryOperation(unit);
  const current = temporary(engine);
  if (extra !== undefined && current !== undefined && (current.versions === 'caller') === (extra.version !== undefined))
    operations.push(extra);
  if (wal === 'none') {
    const writer = engine.unlogged();
    writeTo(writer, engine, operations);
    await writer.commit();
    return;
  }
  const batch = engine.batch();
  writeTo(batch, engine, operations);
  const written = engine.write(batch);
  void written.then(
    () => (progress.durable = wal === 'sync' ? unit : progress.durable),
    () => {},
  );
  // Not waiting lets some units share a WAL record.
  if (random.chance(0.6)) await written;
}

/** Runs the workload and crashes it just before its `n`-th mutating operation. `ended` is true if it finished first. */
async function runUntil(n: number, wal: WalMode): Promise<{ fs: MemoryFileSystem; progress: Progress; ended: boolean }> {
  const env = createMemoryEnv({ seed: n + firstSeed });
  env.fs.onOperation = ({ mutation }) => (mutation === n ? 'crash' : undefined);
  const progress: Progress = { issued: 0, durable: 0, temporaryIssued: 0, temporaryDurable: 0 };
  let ended = false;
  try {
    const engine = await openEngine(options(env, wal));
    await runWorkload(env, engine, wal, progress);
    ended = true;
  } catch {
    // The engine failed because the disk crashed.
  }
  return { fs: env.fs, progress, ended };
}

const rows = new Map<string, readonly Row[]>();

/** Returns all rows of a keyspace in the model after `units` units. */
function rowsAfter(units: number, name: 'data' | 'meta'): readonly Row[] {
  const key = `${units}/${name}`;
  const known = rows.get(key) ?? modelAfter(units).rows(name, {});
  rows.set(key, known);
  return known;
}

async function assertNoOrphans(env: MemoryEnv, engine: Engine): Promise<void> {
  const kinds = (await env.fs.readDirectory('/data/db')).map((name) => parseName(name)?.kind);
  assert.equal(kinds.filter((kind) => kind === 'temporary').length, 0, 'temporary files');
  assert.equal(kinds.filter((kind) => kind === 'table').length, engine.stats().tables, 'every SSTable is in the manifest');
  assert.equal(kinds.filter((kind) => kind === 'values').length, engine.stats().valueFiles, 'every value file has a table');
}

/**
 * Checks that the temporary keyspace's existence agrees with the steps that were issued and acknowledged, and that it
 * holds exactly the writes of its own lifetime.
 */
function assertTemporary(engine: Engine, units: number, { temporaryIssued, temporaryDurable: temporaryPromised }: Progress): void {
  const current = temporary(engine);
  const steps = [0, 1, 2, 3, 4].filter((time) => time >= temporaryPromised && time <= temporaryIssued);
  const possible = steps.map((time) => (time % 2 === 0 ? undefined : TEMPORARY[(time - 1) / 2]?.versions));
  assert.ok(possible.includes(current?.versions), `the temporary keyspace is ${current?.versions}, not one of ${possible.join()}`);
  const bounds = TEMPORARY.find(({ versions }) => versions === current?.versions);
  if (current === undefined || bounds === undefined) return;
  const rows: [string, string][] = [];
  for (let unit = bounds.from; unit < Math.min(bounds.to, units + 1); unit++)
    if (temporaryOperation(unit) !== undefined) rows.push([`k${unit}`, String(unit)]);
  rows.sort(([a], [b]) => (a < b ? -1 : 1));
  assert.deepEqual(drain(current.iterator()), rows);
}

/**
 * How an image is checked. `quick` compares all rows, `thorough` uses every read method, and `goOn` also finishes the
 * workload and reopens the store.
 */
type Depth = 'quick' | 'thorough' | 'goOn';

async function assertRecovers(fs: MemoryFileSystem, seed: number, wal: WalMode, progress: Progress, depth: Depth): Promise<void> {
  const env = createMemoryEnv({ seed, fs });
  const engine = await openEngine(options(env, wal));
  await assertNoOrphans(env, engine);
  const unit = engine.keyspace('meta').getSync(utf8('unit'));
  const units = unit === undefined ? 0 : Number(fromUtf8(unit));
  assert.ok(units >= progress.durable, `${units} units were recovered, but ${progress.durable} were durable`);
  assert.ok(units <= progress.issued, `${units} units were recovered, but only ${progress.issued} were written`);
  assertTemporary(engine, units, progress);
  if (depth === 'quick') {
    for (const name of ['data', 'meta'] as const) assertRows(drain(engine.keyspace(name).iterator()), rowsAfter(units, name), name);
  } else await assertEqual(engine, modelAfter(units), Math.max(1, units), seededRandom(seed), ['data', 'meta']);
  if (depth === 'goOn') {
    await runWorkload(env, engine, wal, { ...progress, issued: units, durable: units });
    const again = await openEngine(options(env, wal));
    if (wal !== 'none') await assertEqual(again, modelAfter(UNITS), UNITS, seededRandom(seed), ['data', 'meta']);
    await again.close();
  } else await engine.close();
}

/** Crashes a second time, during recovery or soon after it. */
async function crashAgain(fs: MemoryFileSystem, seed: number, wal: WalMode, progress: Progress): Promise<MemoryFileSystem> {
  const random = seededRandom(seed);
  const env = createMemoryEnv({ seed, fs });
  const until = random.below(25);
  fs.onOperation = ({ mutation }) => (mutation === until ? 'crash' : undefined);
  try {
    const engine = await openEngine(options(env, wal));
    const unit = engine.keyspace('meta').getSync(utf8('unit'));
    const again = { ...progress, issued: unit === undefined ? 0 : Number(fromUtf8(unit)) };
    await runWorkload(env, engine, wal, again).finally(() =>
      Object.assign(progress, { ...again, issued: Math.max(progress.issued, again.issued) }),
    );
  } catch {
    // The engine failed because the disk crashed.
  }
  return fs.crash(modes[random.below(modes.length)] as CrashMode, random);
}

export interface CrashTask {
  readonly wal: WalMode;
  /** The task covers every `stride`-th operation, starting with this one. */
  readonly first: number;
  readonly stride: number;
  readonly images: number;
}

/**
 * Crashes the workload before each operation of the task, and checks `images` images per randomized crash mode.
 * Returns the number of images opened.
 */
export async function run({ wal, first, stride, images }: CrashTask): Promise<number> {
  let opened = 0;
  for (let n = first; ; n += stride) {
    const { fs, progress, ended } = await runUntil(n, wal);
    if (ended) return opened;
    const random = seededRandom(n + firstSeed - 1);
    for (const mode of modes) {
      const count = mode === 'torn' || mode === 'reordered' ? images : 1;
      for (let i = 0; i < count; i++) {
        try {
          const seed = n * 10 + modes.indexOf(mode);
          const depth = i > 0 ? 'quick' : n % 7 === 0 ? 'goOn' : 'thorough';
          await assertRecovers(fs.crash(mode, random), seed, wal, progress, depth);
          opened++;
          if (i > 0 || modes[n % modes.length] !== mode) continue;
          const later = { ...progress };
          await assertRecovers(await crashAgain(fs.crash(mode, random), seed, wal, later), seed, wal, later, 'thorough');
          opened++;
        } catch (error) {
          throw new Error(`WAL mode ${wal}, crash before operation ${n}, ${mode}, image ${i}`, { cause: error });
        }
      }
    }
  }
}
