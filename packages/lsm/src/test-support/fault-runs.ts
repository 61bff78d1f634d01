// Exhaustive fault injection. For every kind of file system call and every n, the n-th call fails, either once or from
// then on. A workload that exercises all of the engine must lose no acknowledged write and leave no orphaned file.
import assert from 'node:assert/strict';
import { seededRandom, utf8 } from '@distrokv/base';
import { type CrashMode, type FsErrorCode, type FsOperationKind, type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Engine } from '../engine.ts';
import { parseName } from '../file-names.ts';
import { openEngine } from '../open.ts';
import { TableFileWriter } from '../table/table-file.ts';
import { Model, type Operation, assertEqual, keyspaces, randomOperations, writeTo } from './model.ts';

function open(env: MemoryEnv): Promise<Engine> {
  return openEngine({ env, directory: '/db', keyspaces, wal: 'sync', memtableBytes: 1024, mergeFanIn: 1, separateValueBytes: 36 });
}

async function write(engine: Engine, operations: readonly Operation[]): Promise<void> {
  const batch = engine.batch();
  writeTo(batch, engine, operations);
  await engine.write(batch);
}

/** This version is ingested as an SSTable instead of being written. */
const INGESTED_VERSION = 10;

function operationsOf(version: number): Operation[] {
  if (version !== INGESTED_VERSION) return randomOperations(seededRandom(version), version);
  return ['k/3', 'kk/long-directory-name/1'].map((key) => ({ keyspace: 'data', key, value: 'from a file', version }));
}

async function ingest(env: MemoryEnv, engine: Engine): Promise<void> {
  await env.fs.makeDirectory('/in');
  const writer = await TableFileWriter.create({ env, path: '/in/000001.sst' });
  try {
    for (const { key, value = '', version } of operationsOf(INGESTED_VERSION)) void writer.put(utf8(key), utf8(value), version);
    await writer.finish();
  } catch (error) {
    await writer.abandon();
    throw error;
  }
  await engine.ingest(engine.keyspace('data'), ['/in/000001.sst']);
}

/** Closes and reopens the store with a torn record at the end of its WAL, as a crash could leave it. */
async function reopen(env: MemoryEnv, engine: Engine): Promise<Engine> {
  await engine.close();
  const segments = (await env.fs.readDirectory('/db')).filter((name) => parseName(name)?.kind === 'segment').sort();
  const file = await env.fs.open(`/db/${segments.at(-1)}`, 'write');
  file.writeSync(Uint8Array.of(9, 0, 0, 0, 7), file.size());
  await file.close();
  return open(env);
}

interface Outcome {
  /** The highest version that was acknowledged. */
  acknowledged: number;
  /** Whether the keyspace `temp` must exist, or undefined if either state is allowed. */
  tempExists: boolean | undefined;
}

/**
 * Writes 20 versions, interleaved with flushes, an ingestion, creating and dropping a keyspace, a checkpoint, a restart
 * and compactions. It stops at the first error.
 */
async function workload(env: MemoryEnv): Promise<Outcome> {
  const outcome: Outcome = { acknowledged: 0, tempExists: false };
  let engine: Engine | undefined;
  try {
    engine = await open(env);
    for (let version = 1; version <= 20; version++) {
      if (version === INGESTED_VERSION) await ingest(env, engine);
      else await write(engine, operationsOf(version));
      outcome.acknowledged = version;
      if (version % 5 === 0) await engine.flush();
      if (version === 6 || version === 16) {
        outcome.tempExists = undefined;
        // The flush edits the manifest concurrently.
        const edits = [
          engine.flush(),
          version === 6 ? engine.createKeyspace({ name: 'temp', versions: 'latest' }) : engine.dropKeyspace('temp'),
        ];
        await Promise.allSettled(edits);
        await edits[1];
        outcome.tempExists = version === 6;
      }
      if (version === 12) await engine.checkpoint('/copy');
      if (version === 8) engine = await reopen(env, engine);
    }
    await engine.settle();
  } catch {
    // An operation was rejected, or the engine failed.
  }
  await engine?.close().catch(() => {});
  return outcome;
}

/** How long a fault lasts. It has to end, because the engine retries indefinitely on a full disk. */
const FAULT_MS = 20_000;

const crashModes: readonly CrashMode[] = ['kept', 'lost', 'torn', 'reordered'];

/**
 * Runs the workload with its `n`-th call of `kind` failing, and later ones too if `persistent`. Then simulates a power
 * failure and checks the store. Returns false if the workload made too few calls.
 */
async function failNth(kind: FsOperationKind, code: FsErrorCode | 'short', n: number, persistent: boolean): Promise<boolean> {
  const env = createMemoryEnv({ seed: n + 1 });
  let calls = 0;
  env.fs.onOperation = (operation) => {
    if (operation.kind !== kind) return undefined;
    const call = calls++;
    return call === n || (persistent && call > n) ? code : undefined;
  };
  const working = workload(env);
  let isDone = false;
  void working.then(() => (isDone = true));
  // Advance the clock so that retry timers fire.
  for (let elapsedMs = 0; !isDone; elapsedMs += 100) {
    if (elapsedMs >= FAULT_MS) env.fs.onOperation = undefined;
    await env.time.advance(100);
  }
  const { acknowledged, tempExists } = await working;
  const mode = crashModes[n % crashModes.length];
  assert.ok(mode !== undefined);
  const after = createMemoryEnv({ seed: n + 2, fs: env.fs.crash(mode, seededRandom(n)) });
  const engine = await open(after);
  const kinds = (await after.fs.readDirectory('/db')).map((name) => parseName(name)?.kind);
  assert.equal(kinds.filter((kind) => kind === 'temporary').length, 0, 'no orphans');
  assert.equal(kinds.filter((kind) => kind === 'table').length, engine.stats().tables, 'no orphans');
  assert.equal(kinds.filter((kind) => kind === 'values').length, engine.stats().valueFiles, 'no orphans');
  const hasTemp = engine.keyspaces().some(({ name }) => name === 'temp');
  assert.equal(hasTemp, tempExists ?? hasTemp, 'the keyspace exists exactly if that was acknowledged');
  const model = new Model();
  const modelWithFailedWrite = new Model();
  for (let version = 1; version <= acknowledged; version++) {
    model.apply(operationsOf(version));
    modelWithFailedWrite.apply(operationsOf(version));
  }
  // A write that reported a failure may still be present, but only in its entirety.
  modelWithFailedWrite.apply(operationsOf(acknowledged + 1));
  const equals = (expected: Model): Promise<void> => assertEqual(engine, expected, acknowledged + 1, seededRandom(n), ['data', 'meta']);
  await equals(model).catch(() => equals(modelWithFailedWrite));
  await engine.close();
  return calls > n;
}

interface FaultTask {
  readonly kind: FsOperationKind;
  readonly code: FsErrorCode | 'short';
  /** Whether all later calls of the kind fail as well. */
  readonly persistent: boolean;
  /** The distance between the calls that fail. */
  readonly stride: number;
}

/** Fails each call of one kind in turn. Resolves to the number of calls that it failed. */
export async function failInTurn({ kind, code, persistent, stride }: FaultTask): Promise<number> {
  for (let n = 0; ; n += stride) {
    const wasInjected = await failNth(kind, code, n, persistent).catch((error: unknown) => {
      throw new Error(`call ${n} of ${kind}`, { cause: error });
    });
    if (!wasInjected) return n / stride;
  }
}
