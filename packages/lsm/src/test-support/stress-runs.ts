// The stress test's workload. These all run concurrently: pipelined batches from one writer, ingestion of the same
// keys, creating and dropping keyspaces, long-lived snapshots and iterators, checkpoints, flushes and compactions. Disk
// calls are delayed and fail at random, and finally the engine is closed, killed or loses power mid-operation.
//
// Every read must see the store after some whole number of units (atomic writes). Durable writes must be present after
// reopening, and rejected writes must never be visible.
import assert from 'node:assert/strict';
import { type Random, fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { type CrashMode, FsError, type MemoryEnv, type MemoryFileSystem, type OperationHook, createMemoryEnv } from '@distrokv/env';
import { isTransient } from '@distrokv/log-file';
import type { Engine, KeyIterator, RangeOptions, Snapshot, WalMode } from '../engine.ts';
import { LsmError } from '../errors.ts';
import { openEngine } from '../open.ts';
import { TableFileWriter } from '../table/table-file.ts';
import { randomOptions, oneOf } from './model-options.ts';
import { type Operation, type Row, assertRows, drain, keyName, keyspaces, randomOperations, textOf, writeTo } from './model.ts';
import { type BulkWrite, History } from './stress-history.ts';

const INCARNATIONS = 4;
const STEPS = 90;
const allKeyspaces = [...keyspaces, { name: 'bulk', versions: 'latest' }] as const;

const expectedErrorCodes: readonly string[] = ['no-space', 'failed', 'closed', 'io', 'too-many-files'];

/** Returns whether an error is explained by the faulty disk or by the engine's shutdown. */
function isExpectedError(error: unknown): error is LsmError | FsError {
  return (error instanceof LsmError || error instanceof FsError) && expectedErrorCodes.includes(error.code);
}

/** Runs `work`, and returns undefined if it fails with an expected error. */
async function attempt<T>(work: () => T | Promise<T>): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    if (!isExpectedError(error)) throw error;
    return undefined;
  }
}

/**
 * Checks through every read method that a snapshot, or a quiescent engine, equals the model after some unit. Returns
 * that unit.
 */
async function assertConsistent(engine: Engine, history: History, random: Random, snapshot?: Snapshot): Promise<number> {
  const readOptions = snapshot === undefined ? {} : { snapshot };
  const unit = Number(textOf(engine.keyspace('meta').getSync(utf8('unit'), undefined, snapshot)) ?? 0);
  const model = history.modelAfter(unit);
  for (const name of ['data', 'meta']) {
    const keyspace = engine.keyspace(name);
    const ats = name === 'data' && history.retention <= unit ? [undefined, random.between(history.retention, unit)] : [undefined];
    for (const at of ats) {
      const range: RangeOptions = { reverse: random.chance(0.5), ...(at === undefined ? {} : { at }), ...readOptions };
      const rows = model.rows(name, range);
      const what = `${name} at ${at}, unit ${unit}`;
      assertRows(drain(keyspace.iterator(range)), rows, what);
      assert.equal(keyspace.count(range), rows.length, what);
      const keys = [...model.keysOf(name), 'none'];
      const many = await keyspace.getMany(
        keys.map((key) => utf8(key)),
        at,
        snapshot,
      );
      for (const [i, key] of keys.entries()) assert.equal(textOf(many[i]), model.get(name, key, at), `${what}, ${key}`);
    }
  }
  if (history.retention > 0)
    assert.throws(() => engine.keyspace('data').getSync(utf8('k/3'), history.retention - 1, snapshot), { code: 'compacted' });
  return unit;
}

/** A snapshot and an iterator, together with the contents that they showed when they were created. */
class PinnedSnapshot {
  readonly snapshot: Snapshot;
  readonly #engine: Engine;
  readonly #bulk: readonly Row[];
  readonly #unit: string | undefined;
  readonly #iterator: KeyIterator;
  readonly #rows: readonly Row[];
  #at = 0;
  /** The iterator is unusable after a failed step. */
  #hasFailed = false;

  constructor(engine: Engine, random: Random) {
    this.#engine = engine;
    this.snapshot = engine.snapshot();
    const { snapshot } = this;
    this.#unit = textOf(engine.keyspace('meta').getSync(utf8('unit'), undefined, snapshot));
    this.#bulk = drain(engine.keyspace('bulk').iterator({ snapshot }));
    // The keyspace may be dropped while the iterator is open.
    const keyspace = oneOf(random, engine.keyspaces());
    this.#rows = drain(keyspace.iterator({ snapshot }));
    this.#iterator = keyspace.iterator({ snapshot });
  }

  async check(history: History, random: Random): Promise<void> {
    const unit = await assertConsistent(this.#engine, history, random, this.snapshot);
    assert.equal(String(unit), this.#unit ?? '0', 'a snapshot does not change');
    assertRows(drain(this.#engine.keyspace('bulk').iterator({ snapshot: this.snapshot })), this.#bulk, 'bulk');
  }

  /** Advances the iterator by `count` steps and checks each row. */
  step(count: number): void {
    for (let i = 0; i < count && !this.#hasFailed; i++) {
      this.#hasFailed = true;
      const hasNext = this.#iterator.next();
      this.#hasFailed = false;
      assert.deepEqual(hasNext ? [fromUtf8(this.#iterator.key), fromUtf8(this.#iterator.value)] : undefined, this.#rows[this.#at]);
      if (hasNext) this.#at++;
    }
  }

  close(): void {
    this.#iterator.close();
    this.snapshot.close();
  }
}

/**
 * Returns a fault injector. Calls fail at random and the disk is full for stretches. Sometimes reads or syncs fail with
 * I/O errors, which can be fatal to the engine. The disk crashes at mutation `stopsAt`.
 */
function faultyDisk(random: Random, stopsAt = Infinity): OperationHook {
  const chance = oneOf(random, [0, 0.02, 0.1]);
  const [isUnreadable, isFailing] = [random.chance(0.15), random.chance(0.05)];
  let isFull = false;
  return ({ kind, mutation = -1 }) => {
    if (mutation >= stopsAt) return 'crash';
    if (random.chance(chance / 4)) isFull = !isFull;
    if (isFull && (kind === 'write' || kind === 'link')) return 'no-space';
    if (!random.chance(chance)) return undefined;
    if (kind === 'open' || kind === 'syncDirectory') return 'too-many-files';
    if (kind === 'read') return isUnreadable ? 'io' : undefined;
    if (kind === 'sync') return isFailing ? 'io' : undefined;
    return kind === 'write' || kind === 'makeDirectory' || kind === 'rename' ? 'no-space' : undefined;
  };
}

/** A checkpoint and the range of unit counts that it may contain. */
interface Checkpoint {
  readonly directory: string;
  readonly from: number;
  readonly to: number;
}

class StressRun {
  readonly #env: MemoryEnv;
  readonly #engine: Engine;
  readonly #wal: WalMode;
  readonly #history: History;
  readonly #random: Random;
  readonly #pinned: PinnedSnapshot[] = [];
  /** The operations in flight. */
  readonly #pending = new Set<Promise<unknown>>();
  readonly #unexpectedErrors: unknown[] = [];
  readonly #checkpoints: Checkpoint[] = [];
  #isChangingKeyspace = false;
  /** Whether the unlogged writer must wait before its next unit. */
  #isStalled = false;

  constructor(env: MemoryEnv, engine: Engine, wal: WalMode, history: History, random: Random) {
    this.#env = env;
    this.#engine = engine;
    this.#wal = wal;
    this.#history = history;
    this.#random = random;
  }

  #spawn(work: () => unknown): void {
    const done = attempt(work).catch((error: unknown) => this.#unexpectedErrors.push(error));
    this.#pending.add(done);
    void done.finally(() => this.#pending.delete(done));
  }

  #write(): void {
    const history = this.#history;
    const version = history.issued + 1;
    const operations = [
      ...randomOperations(this.#random, version, 60),
      { keyspace: 'meta', key: 'unit', value: String(version), version: undefined },
    ];
    const bulk: BulkWrite = {
      key: keyName(this.#random),
      value: `unit ${version}`,
      startedAt: history.now++,
      acknowledgedAt: Infinity,
      isDurable: false,
    };
    const withBulk: Operation[] = [...operations, { keyspace: 'bulk', key: bulk.key, value: bulk.value, version: undefined }];
    if (this.#wal === 'none') {
      if (this.#isStalled) return;
      const writer = this.#engine.unlogged();
      try {
        writeTo(writer, this.#engine, withBulk);
      } catch (error) {
        if (!isExpectedError(error)) throw error;
        return;
      }
      history.add(operations);
      history.bulk.push({ ...bulk, acknowledgedAt: history.now++ });
      history.acknowledged = version;
      const stall = writer.commit();
      if (stall === undefined) return;
      this.#isStalled = true;
      this.#spawn(() => stall.finally(() => (this.#isStalled = false)));
      return;
    }
    const unit = history.add(operations);
    history.bulk.push(bulk);
    const batch = this.#engine.batch();
    writeTo(batch, this.#engine, withBulk);
    this.#spawn(async () => {
      try {
        await this.#engine.write(batch);
        bulk.acknowledgedAt = history.now++;
        history.acknowledged = Math.max(history.acknowledged, version);
        if (this.#wal !== 'sync') return;
        bulk.isDurable = true;
        history.durable = Math.max(history.durable, version);
      } catch (error) {
        if (!(error instanceof LsmError) || !isTransient(error)) throw error;
        unit.isRejected = true;
        history.bulk.splice(history.bulk.indexOf(bulk), 1);
      }
    });
  }

  async #ingest(): Promise<void> {
    const history = this.#history;
    const path = `/in/${String(++history.files).padStart(6, '0')}.sst`;
    await this.#env.fs.makeDirectory('/in');
    const keys = [...new Set(Array.from({ length: this.#random.between(1, 9) }, () => keyName(this.#random)))].sort();
    const value = `file ${history.now++}`;
    const writer = await TableFileWriter.create({ env: this.#env, path, blockBytes: 64 });
    try {
      for (const key of keys) void writer.put(utf8(key), utf8(value));
      await writer.finish();
    } catch (error) {
      await writer.abandon();
      throw error;
    }
    const startedAt = history.now++;
    const writes = keys.map((key): BulkWrite => ({ key, value, startedAt, acknowledgedAt: Infinity, isDurable: false }));
    history.bulk.push(...writes);
    try {
      await this.#engine.ingest(this.#engine.keyspace('bulk'), [path]);
    } catch (error) {
      // Nothing was ingested, unless the engine failed or was closed. In that case the outcome is unknown.
      if (isExpectedError(error) && error.code !== 'closed' && error.code !== 'failed')
        for (const write of writes) history.bulk.splice(history.bulk.indexOf(write), 1);
      throw error;
    }
    const acknowledgedAt = history.now++;
    for (const write of writes) Object.assign(write, { acknowledgedAt, isDurable: true });
  }

  async #createOrDrop(): Promise<void> {
    if (this.#isChangingKeyspace) return;
    this.#isChangingKeyspace = true;
    try {
      const existing = this.#engine.keyspaces().find(({ name }) => name === 'temp');
      if (existing !== undefined) return await this.#engine.dropKeyspace('temp');
      const temp = await this.#engine.createKeyspace({ name: 'temp', versions: 'latest' });
      assert.deepEqual(drain(temp.iterator()), [], 'a recreated keyspace is empty');
      if (this.#wal === 'none') return;
      const batch = this.#engine.batch();
      for (let i = 0; i < 20; i++) batch.put(temp, utf8(`t${i}`), utf8(String(this.#history.now)));
      await this.#engine.write(batch);
    } finally {
      this.#isChangingKeyspace = false;
    }
  }

  async #checkpoint(): Promise<void> {
    const { acknowledged } = this.#history;
    const directory = `/copy${this.#history.now++}`;
    await this.#engine.checkpoint(directory);
    this.#checkpoints.push({ directory, from: acknowledged, to: this.#history.issued });
  }

  /** Checks that the checkpoint opens and equals an allowed state of the store, then deletes its files. */
  async #verifyCheckpoint({ directory, from, to }: Checkpoint): Promise<void> {
    const checkpoint = await openEngine({
      env: this.#env,
      keyspaces: allKeyspaces,
      wal: 'sync',
      ...randomOptions(this.#random),
      directory,
      directoryIsLocked: true,
    });
    checkpoint.keyspace('data').setRetention(this.#history.retention);
    const unit = await assertConsistent(checkpoint, this.#history, this.#random);
    assert.ok(unit >= from && unit <= to, `the checkpoint has ${unit} units, expected ${from} to ${to}`);
    await checkpoint.close();
    for (const name of await this.#env.fs.readDirectory(directory)) await this.#env.fs.removeFile(`${directory}/${name}`);
  }

  #raiseRetention(): void {
    const history = this.#history;
    history.retention = this.#random.between(history.retention, Math.max(history.retention, history.durable));
    this.#engine.keyspace('data').setRetention(history.retention);
  }

  /** Writes one unit and starts a random selection of other operations. */
  #step(): void {
    const random = this.#random;
    this.#write();
    if (random.chance(0.05)) this.#spawn(() => this.#ingest());
    if (random.chance(0.05)) this.#spawn(() => this.#createOrDrop());
    if (random.chance(0.03)) this.#spawn(() => this.#checkpoint());
    if (random.chance(0.05)) this.#spawn(() => this.#flush());
    if (random.chance(0.03)) this.#spawn(() => this.#engine.settle());
    if (random.chance(0.01)) this.#spawn(() => this.#engine.compact());
    if (random.chance(0.02)) this.#spawn(() => this.#engine.verify());
    if (random.chance(0.03)) this.#spawn(() => this.#raiseRetention());
    if (random.chance(0.05)) this.#spawn(() => void this.#pinned.push(new PinnedSnapshot(this.#engine, random)));
    const pinned = this.#pinned[random.below(Math.max(1, this.#pinned.length))];
    if (pinned !== undefined) this.#spawn(() => pinned.step(random.below(6)));
    const key = utf8(keyName(random));
    this.#spawn(() => this.#engine.keyspace('bulk').get(key));
  }

  /** Flushes, and marks the writes that were acknowledged before the flush as durable. */
  async #flush(): Promise<void> {
    const { acknowledged, now } = this.#history;
    await this.#engine.flush();
    this.#history.markDurable(acknowledged, now);
  }

  /** Runs one round of the workload with `hook` injecting faults. */
  async run(hook: OperationHook): Promise<void> {
    const { fs, time } = this.#env;
    const random = this.#random;
    fs.onOperation = hook;
    for (let step = 0; step < STEPS; step++) {
      if (step % 20 === 0) this.#engine.setBackgroundBudget?.(step % 60 === 0 ? Infinity : 16 << 10);
      this.#step();
      for (let iterations = random.below(6); iterations > 0; iterations--) await this.#env.timers.yield();
      if (random.chance(0.1)) await time.advance(random.below(500));
    }
  }

  /** Stops injecting faults, waits for all operations, and checks the store, the snapshots and the checkpoints. */
  async quiesce(): Promise<void> {
    this.#env.fs.onOperation = undefined;
    await this.#settle();
    for (const checkpoint of this.#checkpoints.splice(0)) await this.#verifyCheckpoint(checkpoint);
    for (const pinned of this.#pinned) await pinned.check(this.#history, this.#random);
    while (this.#pinned.length > 3) this.#pinned.shift()?.close();
    await assertConsistent(this.#engine, this.#history, this.#random);
    assertBulk(this.#engine, this.#history, false);
    // Verification may fail with an expected error, which is not a fault.
    assert.deepEqual((await attempt(() => this.#engine.verify()))?.faults ?? [], []);
  }

  async #settle(isDone = (): boolean => true): Promise<void> {
    for (let elapsedMs = 0; this.#pending.size > 0 || !isDone(); elapsedMs += 100) {
      assert.ok(elapsedMs < 600_000, 'an operation never settled');
      await this.#env.time.advance(100);
    }
    if (this.#unexpectedErrors.length > 0) throw this.#unexpectedErrors[0];
  }

  /**
   * Closes, kills or crashes the engine with operations in flight. Resolves to the file system for the next
   * incarnation.
   */
  async terminate(how: Termination): Promise<MemoryFileSystem> {
    const { fs } = this.#env;
    if (how === 'close') fs.onOperation = undefined;
    const next = how === 'close' ? fs : how === 'kill' ? fs.kill() : fs.crash(oneOf(this.#random, crashModes), this.#random);
    let isClosed = false;
    this.#spawn(() => this.#engine.close().finally(() => (isClosed = true)));
    await this.#settle(() => isClosed);
    if (how !== 'crash' && this.#wal === 'nosync') this.#history.markDurable();
    return next;
  }
}

const crashModes: readonly CrashMode[] = ['lost', 'kept', 'torn', 'reordered'];
type Termination = 'close' | 'kill' | 'crash';

function assertBulk(engine: Engine, history: History, isCrashed: boolean): void {
  const bulk = engine.keyspace('bulk');
  for (const key of new Set(history.bulk.map((write) => write.key))) {
    const value = textOf(bulk.getSync(utf8(key)));
    const possible = history.possibleValues(key, isCrashed);
    assert.ok(possible.has(value), `bulk/${key} is ${value}, not one of ${[...possible].join()}`);
  }
}

/** Delays each disk call by up to a few event-loop iterations. */
function slowDisk(env: MemoryEnv, random: Random): void {
  const iterations = random.below(4);
  env.fs.delayBy(async () => {
    for (let i = random.below(iterations + 1); i >= 0; i--) await env.timers.yield();
  });
}

export async function run(seed: number): Promise<number> {
  const random = seededRandom(seed);
  const wal = oneOf(random, ['sync', 'nosync', 'none'] as const);
  const history = new History();
  let env = createMemoryEnv({ seed });
  for (let incarnation = 0; incarnation < INCARNATIONS; incarnation++) {
    const engine = await openEngine({ env, directory: '/db', keyspaces: allKeyspaces, wal, ...randomOptions(random) });
    engine.keyspace('data').setRetention(history.retention);
    const unit = await assertConsistent(engine, history, random);
    assert.ok(
      unit >= history.durable && unit <= history.issued,
      `${unit} units were recovered, expected ${history.durable} to ${history.issued}`,
    );
    assertBulk(engine, history, true);
    history.resetAfterOpen(engine, unit);
    slowDisk(env, random);
    const stress = new StressRun(env, engine, wal, history, random);
    for (let rounds = random.between(0, 2); rounds > 0; rounds--) {
      await stress.run(faultyDisk(random));
      await stress.quiesce();
    }
    const how = oneOf(random, ['close', 'kill', 'crash'] as const);
    await stress.run(faultyDisk(random, how === 'crash' ? env.fs.mutations + random.below(600) : Infinity));
    const fs = await stress.terminate(how);
    env = createMemoryEnv({ seed: seed + incarnation, fs });
  }
  return history.issued;
}
