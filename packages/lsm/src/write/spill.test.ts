// Tests spilling: a unit that is larger than memory is flushed in parts and stays atomic on disk
// (tree/staged-changes.ts).
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { type MemoryEnv, type MemoryFileSystem, createMemoryEnv } from '@distrokv/env';
import type { Engine } from '../engine.ts';
import { parseName } from '../file-names.ts';
import { openEngine } from '../open.ts';
import { Model, type Operation, assertRows, drain, keyspaces, randomOperations, writeTo } from '../test-support/model.ts';
import { firstSeed, isSampled, isSoak } from '../test-support/scale.ts';

const MEMTABLE_BYTES = 1024;
const UNITS = 5;
/** A crash is injected before one in this many file operations. DISTROKV_TEST_SEED selects which ones. */
const CRASH_STRIDE = isSoak ? 5 : isSampled ? 75 : 11;

function open(env: MemoryEnv, directory = '/db'): Promise<Engine> {
  return openEngine({ env, directory, keyspaces, wal: 'none', memtableBytes: MEMTABLE_BYTES, blockBytes: 256, mergeFanIn: 1 });
}

/** Even-numbered units fill several memtables. Every unit deletes a range and ends by writing its own number. */
function operationsOf(unit: number): Operation[] {
  const count = unit % 2 === 0 ? 50 : 5;
  const keyOf = (i: number): string => `row/${String((i * 7 + unit) % 60).padStart(2, '0')}`;
  const valueOf = (i: number): string | undefined => (i % 4 === 0 ? undefined : `${unit}`.repeat(40));
  return [
    { keyspace: 'meta', key: 'a', range: { to: 'l' }, value: undefined, version: undefined },
    ...randomOperations(seededRandom(unit), unit),
    ...Array.from({ length: count }, (_, i): Operation => ({ keyspace: 'data', key: keyOf(i), value: valueOf(i), version: unit })),
    { keyspace: 'meta', key: 'unit', value: String(unit), version: undefined },
  ];
}

/** Writes the operations, spilling after each, and leaves the unit open. */
async function writeSpilling(engine: Engine, operations: readonly Operation[]): Promise<void> {
  const writer = engine.unlogged();
  for (const operation of operations) {
    writeTo(writer, engine, [operation]);
    await writer.spill();
  }
}

async function writeUnit(engine: Engine, unit: number): Promise<void> {
  await writeSpilling(engine, operationsOf(unit));
  await engine.unlogged().commit();
}

/** Asserts that the engine holds exactly a prefix of the units, and returns its length. */
function wholeUnits(engine: Engine): number {
  const units = Number(fromUtf8(engine.keyspace('meta').getSync(utf8('unit')) ?? utf8('0')));
  const model = new Model();
  for (let unit = 1; unit <= units; unit++) model.apply(operationsOf(unit));
  for (const name of ['data', 'meta'] as const) assertRows(drain(engine.keyspace(name).iterator()), model.rows(name, {}), name);
  return units;
}

async function assertNoStrayTables(env: MemoryEnv, engine: Engine): Promise<void> {
  const files = (await env.fs.readDirectory('/db')).filter((name) => parseName(name)?.kind === 'table');
  assert.equal(files.length, engine.stats().tables);
}

async function unitsAfterRestart(fs: MemoryFileSystem): Promise<number> {
  const env = createMemoryEnv({ seed: 1, fs });
  const engine = await open(env);
  await assertNoStrayTables(env, engine);
  const units = wholeUnits(engine);
  await engine.close();
  return units;
}

const bulk = (count: number, version: number): Operation[] =>
  Array.from({ length: count }, (_, i) => ({ keyspace: 'data', key: `row/${(i * 7919) % count}/bulk`, value: 'x'.repeat(40), version }));

test('a unit of a hundred memtables takes the memory of a few, and leaves no replaced table behind', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  await writeUnit(engine, 1);
  await engine.flush();
  const rowsBefore = engine.keyspace('data').count();
  for (const operation of bulk(1200, 2)) {
    await writeSpilling(engine, [operation]);
    assert.ok(engine.stats().memtableBytes <= 4 * MEMTABLE_BYTES);
  }
  assert.ok(engine.stats().merges > 0, 'LSM compactions continue within the unit');
  await engine.unlogged().commit();
  await engine.flush();
  await engine.settle();
  assert.equal(engine.keyspace('data').count(), rowsBefore + 1200);
  const { tables } = engine.stats();
  await engine.close();
  assert.equal((await env.fs.readDirectory('/db')).filter((name) => parseName(name)?.kind === 'table').length, tables);
});

test('a crash while units spill leaves whole units only', async () => {
  for (let n = firstSeed % CRASH_STRIDE, hasEnded = false; !hasEnded; n += CRASH_STRIDE) {
    const env = createMemoryEnv({ seed: n });
    env.fs.onOperation = ({ mutation }) => (mutation === n ? 'crash' : undefined);
    let flushed = 0;
    const run = async (): Promise<void> => {
      const engine = await open(env);
      for (let unit = 1; unit <= UNITS; unit++) {
        await writeUnit(engine, unit);
        if (unit !== 2 && unit !== UNITS) continue;
        await engine.flush();
        flushed = unit;
      }
      await engine.close();
      hasEnded = true;
    };
    await run().catch((error: unknown) =>
      assert.ok(error instanceof Error && 'code' in error && error.code !== 'ERR_ASSERTION', String(error)),
    );
    const mode = (['lost', 'kept', 'torn', 'reordered'] as const)[n % 4] ?? 'lost';
    const units = await unitsAfterRestart(env.fs.crash(mode, seededRandom(n)));
    assert.ok(units >= flushed, `crash before operation ${n}: ${units} units were recovered, ${flushed} were flushed`);
  }
});

test('within a spilled unit, getFlushed and a clean close show nothing that a crash would lose', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  await writeUnit(engine, 1);
  await writeUnit(engine, 2);
  await engine.flush();
  let flushes = 0;
  engine.onFlush(() => flushes++);
  // Unit 3 shares a memtable with the start of the large unit.
  engine.unlogged().put(engine.keyspace('meta'), utf8('unit'), utf8('3'));
  await engine.unlogged().commit();
  await writeSpilling(engine, bulk(300, 4));
  await engine.settle();
  assert.deepEqual(await engine.keyspace('meta').getFlushed(utf8('unit')), utf8('2'));
  assert.equal(flushes, 0);
  await engine.close();
  assert.equal(await unitsAfterRestart(env.fs), 2);
});

test('a checkpoint requested within a spilled unit holds the whole unit', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  await writeUnit(engine, 1);
  const operations = operationsOf(2);
  await writeSpilling(engine, operations.slice(0, 30));
  const checkpoint = engine.checkpoint('/checkpoint');
  await writeSpilling(engine, operations.slice(30));
  await engine.unlogged().commit();
  await checkpoint;
  const copy = await open(env, '/checkpoint');
  assert.equal(wholeUnits(copy), 2);
  await Promise.all([copy.close(), engine.close()]);
});

test('when the disk fills within a spilled unit, the unit ends in memory and becomes durable once there is space', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await open(env);
  await writeUnit(engine, 1);
  const operations = operationsOf(2);
  await writeSpilling(engine, operations.slice(0, 25));
  env.fs.capacityBytes = 0;
  await writeSpilling(engine, operations.slice(25));
  const committed = engine.unlogged().commit();
  await assert.rejects(engine.flush(), { code: 'no-space' });
  assert.equal(wholeUnits(engine), 2);
  env.fs.capacityBytes = Infinity;
  await engine.flush();
  await committed;
  assert.equal(await unitsAfterRestart(env.fs.crash('lost', env.random)), 2);
});
