// A stress test of a `caller` keyspace. Puts, deletes, range deletes and ingestion run concurrently on a disk that is
// sometimes full, across closes, kills and crashes. A read as of any retained version must match the acknowledged
// writes.
import assert from 'node:assert/strict';
import { type Random, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import { isTransient } from '@distrokv/log-file';
import type { Engine, Keyspace, WalMode } from './engine.ts';
import { LsmError } from './errors.ts';
import { KeyspaceState } from './keys/keyspace-state.ts';
import { openEngine } from './open.ts';
import { TableFileWriter } from './table/table-file.ts';
import { randomOptions, oneOf } from './test-support/model-options.ts';
import { keyspaces, textOf } from './test-support/model.ts';
import { isSoak, scale } from './test-support/scale.ts';
import { seededTest } from './test-support/seeds.ts';

const KEYS = 60;
const STEPS = 60;
const INCARNATIONS = 3;

interface Entry {
  readonly key: number;
  readonly version: number;
  /** Undefined for a delete. */
  readonly value: string | undefined;
}

/** An atomic write: a batch or an ingested file. */
interface Unit {
  /** The highest version in the unit. */
  readonly version: number;
  readonly entries: readonly Entry[];
  readonly range?: { readonly from: number; readonly to: number } | undefined;
}

function keyOf(key: number): Uint8Array {
  return utf8(`key${String(key).padStart(2, '0')}`);
}

/** Returns a key that is written with the unit and never deleted, so that it shows whether the unit was applied. */
function markerKeyOf({ version }: Unit): Uint8Array {
  return utf8(`unit${version}`);
}

class History {
  version = 0;
  retention = 0;
  files = 0;
  readonly #acknowledged = new Set<Unit>();
  readonly #rejected = new Set<Unit>();
  /** The units that have been neither acknowledged nor rejected. */
  readonly #inFlight = new Set<Unit>();

  begin(unit: Unit): void {
    this.#inFlight.add(unit);
  }

  end(unit: Unit, isDone: boolean): void {
    this.#inFlight.delete(unit);
    (isDone ? this.#acknowledged : this.#rejected).add(unit);
  }

  /** After reopening, looks up which of the units that were in flight survived. That outcome is final. */
  resolveInFlight(data: Keyspace): void {
    for (const unit of this.#inFlight) this.end(unit, data.getSync(markerKeyOf(unit)) !== undefined);
    for (const unit of this.#rejected)
      assert.equal(data.getSync(markerKeyOf(unit)), undefined, `unit ${unit.version} was rejected and must be absent`);
  }

  valueOf(key: number, at: number): string | undefined {
    let found: Entry | undefined;
    for (const { entries } of this.#acknowledged)
      for (const entry of entries) if (entry.key === key && entry.version <= at && entry.version > (found?.version ?? -1)) found = entry;
    const written = found?.version ?? 0;
    for (const { range, version } of this.#acknowledged)
      if (range !== undefined && version <= at && version > written && range.from <= key && key < range.to) return undefined;
    return found?.value;
  }
}

/** One opening of the store and the workload that runs on it. */
class Incarnation {
  readonly #env: MemoryEnv;
  readonly #engine: Engine;
  readonly #data: Keyspace;
  readonly #history: History;
  readonly #random: Random;
  readonly #pending = new Set<Promise<void>>();
  readonly #unexpectedErrors: unknown[] = [];
  /** The highest version of the file that is being ingested. Later writes have higher versions. */
  #ingested = 0;
  #isIngesting = false;
  #isTerminated = false;

  constructor(env: MemoryEnv, engine: Engine, history: History, random: Random) {
    this.#env = env;
    this.#engine = engine;
    this.#data = engine.keyspace('data');
    this.#history = history;
    this.#random = random;
  }

  #spawn(work: () => Promise<unknown>): void {
    const done = work().then(
      () => {},
      (error: unknown) => {
        if (!this.#isTerminated && !isTransient(error)) this.#unexpectedErrors.push(error);
      },
    );
    this.#pending.add(done);
    void done.finally(() => this.#pending.delete(done));
  }

  async #track(unit: Unit, work: () => Promise<unknown>): Promise<void> {
    this.#history.begin(unit);
    try {
      await work();
      if (!this.#isTerminated) this.#history.end(unit, true);
    } catch (error) {
      const isRejected = isTransient(error) || (error instanceof LsmError && error.code === 'invalid');
      if (!isRejected) throw error;
      if (!this.#isTerminated) this.#history.end(unit, false);
    }
  }

  #write(): void {
    const data = this.#data;
    assert.ok(data instanceof KeyspaceState);
    if (this.#isIngesting && data.lastWritten < this.#ingested) return;
    const random = this.#random;
    const version = ++this.#history.version;
    const keys = new Set(Array.from({ length: random.between(1, 12) }, () => random.below(KEYS)));
    const entries = [...keys].map((key): Entry => ({
      key,
      version,
      value: random.chance(0.5) ? undefined : `${version} ${'x'.repeat(random.below(60))}`,
    }));
    const from = random.below(KEYS);
    const unit: Unit = { version, entries, range: random.chance(0.1) ? { from, to: random.between(from + 1, KEYS) } : undefined };
    const batch = this.#engine.batch();
    batch.put(data, markerKeyOf(unit), utf8('v'), version);
    for (const { key, value } of entries)
      if (value === undefined) batch.delete(data, keyOf(key), version);
      else batch.put(data, keyOf(key), utf8(value), version);
    if (unit.range !== undefined) batch.deleteRange(data, keyOf(unit.range.from), keyOf(unit.range.to), version);
    this.#spawn(() => this.#track(unit, () => this.#engine.write(batch)));
  }

  async #ingest(): Promise<void> {
    const [random, history] = [this.#random, this.#history];
    const lowest = history.version + 1;
    const version = (this.#ingested = history.version = random.between(lowest, lowest + 2));
    const path = `/in/${String(++history.files).padStart(6, '0')}.sst`;
    const entries: Entry[] = [];
    await this.#env.fs.makeDirectory('/in');
    const file = await TableFileWriter.create({ env: this.#env, path, blockBytes: 64 });
    for (let key = random.below(KEYS); key < KEYS && !random.chance(0.1); key++)
      for (let each = version; each >= lowest; each--) {
        if (random.chance(0.4)) continue;
        const value = random.chance(0.3) ? undefined : `file ${each}`;
        entries.push({ key, version: each, value });
        await (value === undefined ? file.delete(keyOf(key), each) : file.put(keyOf(key), utf8(value), each));
      }
    const unit: Unit = { version, entries };
    await file.put(markerKeyOf(unit), utf8('v'), version);
    await file.finish();
    await this.#track(unit, () => this.#engine.ingest(this.#data, [path]));
  }

  /** Runs one round of concurrent operations, while the disk sometimes runs out of space or file descriptors. */
  async run(): Promise<void> {
    const random = this.#random;
    const { fs, time, timers } = this.#env;
    const [chance, maxDelayIterations] = [oneOf(random, [0, 0.02, 0.1]), random.below(5)];
    let isFull = false;
    fs.delayBy(async () => {
      for (let iterations = random.below(maxDelayIterations + 1); iterations > 0; iterations--) await timers.yield();
    });
    fs.onOperation = ({ kind }) => {
      if (random.chance(chance / 4)) isFull = !isFull;
      if (kind === 'write' && (isFull || random.chance(chance))) return 'no-space';
      return kind === 'open' && random.chance(chance) ? 'too-many-files' : undefined;
    };
    for (let step = 0; step < STEPS; step++) {
      this.#write();
      if (!this.#isIngesting && random.chance(0.15)) {
        this.#isIngesting = true;
        this.#spawn(() => this.#ingest().finally(() => (this.#isIngesting = false)));
      }
      if (random.chance(0.3)) this.#spawn(() => this.#engine.flush());
      for (let iterations = random.below(12); iterations > 0; iterations--) await timers.yield();
      if (random.chance(0.1)) await time.advance(random.below(500));
    }
  }

  /**
   * Stops injecting faults and checks every key. Then it may raise the retention watermark, compacts, and checks again.
   */
  async quiesce(): Promise<void> {
    const [random, history] = [this.#random, this.#history];
    this.#env.fs.onOperation = undefined;
    while (this.#pending.size > 0) await this.#env.time.advance(100);
    assert.deepEqual(this.#unexpectedErrors, []);
    this.check();
    if (random.chance(0.5)) {
      history.retention = random.between(history.retention, history.version);
      this.#data.setRetention(history.retention);
    }
    this.#spawn(() => this.#engine.flush().then(() => this.#engine.settle()));
    while (this.#pending.size > 0) await this.#env.time.advance(100);
    this.check();
  }

  check(): void {
    const { retention, version } = this.#history;
    for (let key = 0; key < KEYS; key++)
      for (const at of [undefined, this.#random.between(retention, version)]) {
        const found = textOf(this.#data.getSync(keyOf(key), at));
        assert.equal(found, this.#history.valueOf(key, at ?? Infinity), `key ${key} as of ${at}`);
      }
  }

  /** Marks the engine as dead, so that results that it still delivers are ignored. */
  end(): void {
    this.#isTerminated = true;
  }
}

const SEEDS = (isSoak ? 12 : 6) * scale;

seededTest('reads as of any version match the acknowledged writes and ingestions on a faulty disk', SEEDS, async (random, seed) => {
  const history = new History();
  const wal = oneOf<WalMode>(random, ['sync', 'nosync']);
  let env = createMemoryEnv({ seed });
  for (let incarnation = 1; incarnation <= INCARNATIONS; incarnation++) {
    const engine = await openEngine({ env, directory: '/db', keyspaces, wal, ...randomOptions(random) });
    engine.keyspace('data').setRetention(history.retention);
    history.resolveInFlight(engine.keyspace('data'));
    const current = new Incarnation(env, engine, history, random);
    current.check();
    for (let rounds = random.between(1, 3); rounds > 0; rounds--) {
      await current.run();
      if (rounds > 1 || random.chance(0.5)) await current.quiesce();
    }
    current.end();
    const mode = random.chance(0.5) || wal === 'nosync' ? undefined : oneOf(random, ['lost', 'kept', 'torn', 'reordered'] as const);
    env = createMemoryEnv({ seed: seed + incarnation, fs: mode === undefined ? env.fs.kill() : env.fs.crash(mode, random) });
  }
});
