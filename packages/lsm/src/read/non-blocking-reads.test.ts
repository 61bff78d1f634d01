// Tests non-blocking (`patient`) reads. They must return the same results as blocking reads, whatever is written
// meanwhile, and must not block on a slow disk.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { fromUtf8, utf8 } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import type { Engine, KeyIterator, Keyspace, RangeOptions } from '../engine.ts';
import { openEngine } from '../open.ts';
import { Model, keyName, keyspaces, randomOperations, textOf, versionsOf, writeTo } from '../test-support/model.ts';
import { seededTest } from '../test-support/seeds.ts';
import { isSoak, slowTest } from '../test-support/scale.ts';

/** Returns an in-memory environment whose clock makes every read appear to take a millisecond, half of it for decoding. */
function slowEnv(seed: number): MemoryEnv {
  const env = createMemoryEnv({ seed });
  let ms = 0;
  return { ...env, clock: { ...env.clock, monotonicMs: () => (ms += 0.5) } };
}

/**
 * Reads the rest of a non-blocking iterator and closes it. Returns its rows and the number of waits, and calls
 * `beforeWait` before each wait.
 */
async function drain(keys: KeyIterator, beforeWait: () => Promise<void>): Promise<{ rows: (readonly [string, string])[]; waits: number }> {
  const rows: (readonly [string, string])[] = [];
  let waits = 0;
  for (let step = keys.advance(); step !== false; step = keys.advance()) {
    if (step === true) rows.push([fromUtf8(keys.key), fromUtf8(keys.value)]);
    else if (step !== undefined) {
      waits++;
      await beforeWait();
      await step;
    }
  }
  keys.close();
  return { rows, waits };
}

/** Asserts that a sample without a limit has each version in a range once, and knows which ones are live. */
async function assertCompleteSample(
  keyspace: Keyspace,
  model: Model,
  { from, to, keys }: { readonly from: number; readonly to: number; readonly keys: readonly string[] },
  wait: (ready: Promise<void>) => Promise<void>,
): Promise<void> {
  const [gte = '', lt = ''] = keys.toSorted();
  const expected = model.versions(keyspace.name, from, to).flatMap((text, i, texts) => {
    const [, key = '', value = ''] = /^(.*?)@\d+=(.*)$/s.exec(text) ?? [];
    const isLive = texts[i - 1]?.startsWith(`${key}@`) !== true && model.get(keyspace.name, key, to) !== undefined;
    return key < gte || key >= lt ? [] : [[key, value === 'undefined' ? 0 : value.length, isLive, 1].join()];
  });
  const sampled: string[] = [];
  const steps = keyspace.sampleVersions({ gte: utf8(gte), lt: utf8(lt), from, to, maxBlocks: Infinity }, (one) =>
    sampled.push([fromUtf8(one.key), one.valueLength, one.isLive, one.weight].join()),
  );
  for (const step of steps) if (step !== undefined) await wait(step);
  assert.deepEqual(sampled.sort(), expected.sort(), `a complete sample of [${gte}, ${lt}) from ${from} to ${to}`);
}

const SEEDS = isSoak ? 25 : 10;

seededTest('non-blocking reads match the model during concurrent writes, flushes and compactions', SEEDS, async (random, seed) => {
  const engine = await openEngine({
    env: slowEnv(seed),
    directory: '/db',
    keyspaces,
    wal: 'none',
    blockBytes: [64, 256, 4096][random.below(3)] as number,
    blockCacheBytes: [0, 2000, 1 << 20][random.below(3)] as number,
    mergeFanIn: random.between(1, 4),
    separateValueBytes: seed % 2 === 0 ? 20 : Infinity,
  });
  const model = new Model();
  const writer = engine.unlogged();
  let version = 0;
  const write = async (units: number): Promise<void> => {
    for (; units > 0; units--) {
      const operations = randomOperations(random, ++version);
      writeTo(writer, engine, operations);
      model.apply(operations);
      await writer.commit();
      if (random.chance(0.02)) await engine.flush();
    }
  };
  let waits = 0;
  for (let round = 0; round < 20; round++) {
    await write(random.between(1, 60));
    if (random.chance(0.3)) await engine.settle();
    for (const name of ['data', 'meta']) {
      const keyspace = engine.keyspace(name);
      const range: RangeOptions = {
        reverse: random.chance(0.4),
        ...(name === 'data' && random.chance(0.6) ? { at: random.between(0, version) } : {}),
        ...(random.chance(0.3) ? { gte: utf8(keyName(random)) } : {}),
        ...(random.chance(0.3) ? { lt: utf8(keyName(random)) } : {}),
        ...(random.chance(0.2) ? { limit: random.below(10) } : {}),
      };
      const rows = model.rows(name, range).slice(0, range.limit);
      const found = await drain(keyspace.iterator({ ...range, patient: true }), () => write(random.below(2)));
      assert.deepEqual(found.rows, rows, `${name} ${JSON.stringify(range)}`);
      waits += found.waits;
      if (name === 'data') {
        const [from = 0, to = 0] = [random.between(0, version), random.between(0, version)].sort((a, b) => a - b);
        const versions = model.versions(name, from, to);
        const all = keyspace.allVersions({ from, to, patient: true });
        const wait = async (ready: Promise<void>): Promise<void> => {
          waits++;
          await write(random.below(2));
          await ready;
        };
        assert.deepEqual(await versionsOf(all, wait), versions, `from ${from} to ${to}`);
        if (round % 5 === 4) await assertCompleteSample(keyspace, model, { from, to, keys: [keyName(random), keyName(random)] }, wait);
      }
      for (let i = 0; i < 5; i++) {
        const key = keyName(random);
        const { at } = range;
        const value = model.get(name, key, at);
        const version = name === 'data' ? keyspace.getEntrySync(utf8(key), at)?.version : undefined;
        const pending = keyspace.getEntry(utf8(key), at);
        if (pending instanceof Promise) {
          waits++;
          await write(1);
        }
        const entry = await pending;
        assert.equal(textOf(entry?.value), value, `${name} ${key} at ${at}`);
        if (name === 'data') assert.equal(entry?.version, version);
      }
    }
  }
  assert.ok(waits > 0, 'no read had to wait');
  await engine.close();
});

async function withKeys(count: number, use: (engine: Engine, env: MemoryEnv) => Promise<void> | void): Promise<void> {
  const env = slowEnv(1);
  const engine = await openEngine({ env, directory: '/db', keyspaces, wal: 'none', blockBytes: 256, blockCacheBytes: 4000 });
  const writer = engine.unlogged();
  for (let i = 0; i < count; i++) writer.put(engine.keyspace('data'), utf8(String(i).padStart(6, '0')), new Uint8Array(50), 1);
  await writer.commit();
  await engine.flush();
  await use(engine, env);
  await engine.close();
}

test('a sequential scan rarely waits, because the read-ahead doubles each time', () =>
  withKeys(20_000, async (engine) => {
    const keyspace = engine.keyspace('data');
    for (let i = 0; i < 10; i++) keyspace.getSync(utf8(String(i * 1999).padStart(6, '0')));
    for (const reverse of [false, true]) {
      const { rows, waits } = await drain(keyspace.iterator({ patient: true, reverse }), async () => {});
      assert.equal(rows.length, 20_000);
      assert.ok(waits > 2 && waits < 60, `${waits} waits, ${reverse ? 'backward' : 'forward'}`);
    }
  }));

test('advance skips a bounded number of invisible entries per call', () =>
  withKeys(5000, async (engine) => {
    const keyspace = engine.keyspace('data');
    for (const [range, patient] of [
      [{ at: 0 }, false],
      [{ at: 0 }, true],
      [{ at: 0, reverse: true }, false],
    ] as const) {
      const keys = keyspace.iterator({ ...range, patient });
      let steps = 0;
      for (let step = keys.advance(); step !== false; step = keys.advance()) {
        assert.notEqual(step, true);
        await step;
        steps++;
      }
      keys.close();
      assert.ok(steps >= 9, `${steps} steps`);
    }
    const keys = keyspace.iterator({ at: 0 });
    assert.equal(keys.next(), false, 'next skips all of them in one call');
    keys.close();
    const patient = keyspace.iterator({ patient: true });
    assert.throws(() => patient.next(), { code: 'invalid' });
    patient.close();
  }));

test('a large value is prefetched entirely in the background', () =>
  withKeys(0, async (engine, env) => {
    const writer = engine.unlogged();
    writer.put(engine.keyspace('data'), utf8('large'), new Uint8Array(1 << 20), 1);
    await writer.commit();
    await engine.flush();
    // After a slow read, the next 500 go to the background.
    await engine.keyspace('data').get(utf8('large'));
    const keys = engine.keyspace('data').iterator({ patient: true });
    let maxReads = 0;
    for (let step = keys.advance(); step !== true; step = keys.advance()) {
      let reads = 0;
      env.fs.onOperation = ({ kind }) => void (reads += kind === 'read' ? 1 : 0);
      await step;
      maxReads = Math.max(maxReads, reads);
    }
    env.fs.onOperation = undefined;
    keys.close();
    assert.ok(maxReads >= 4, `${maxReads} reads of 256 KiB`);
  }));

slowTest('a step does few synchronous reads, however many large invisible values it skips', () =>
  withKeys(0, async (engine, env) => {
    const [keyspace, writer] = [engine.keyspace('data'), engine.unlogged()];
    const key = (i: number): Uint8Array => utf8(`k${1000 + i}`);
    for (let i = 0; i < 120; i++) writer.put(keyspace, key(i), new Uint8Array(300_000), 1);
    for (let version = 1; version <= 120; version++) writer.put(keyspace, utf8('l'), new Uint8Array(300_000), version);
    await writer.commit();
    await engine.flush();
    writer.deleteRange(keyspace, key(0), key(120), 200);
    await writer.commit();
    await keyspace.get(utf8('l'));
    for (const range of [{}, { reverse: true }, { at: 1, gte: utf8('l') }]) {
      const keys = keyspace.iterator({ ...range, patient: true });
      let maxReads = 0;
      for (let step: unknown; step !== false;) {
        let reads = 0;
        env.fs.onOperation = ({ kind }) => void (reads += kind === 'read' ? 1 : 0);
        step = keys.advance();
        maxReads = Math.max(maxReads, reads);
        env.fs.onOperation = undefined;
        await step;
      }
      keys.close();
      assert.ok(maxReads < 20, `${maxReads} reads in one step: ${JSON.stringify(range)}`);
    }
  }),
);

test('skipping any number of versions of a key takes few steps in either direction', () =>
  withKeys(0, async (engine) => {
    const keyspace = engine.keyspace('data');
    const writer = engine.unlogged();
    for (let version = 1; version <= 20_000; version++) {
      if (version % 100 === 0) writer.delete(keyspace, utf8('b'), version);
      else writer.put(keyspace, utf8('b'), utf8(String(version)), version);
      if (version === 1) for (const key of ['a', 'c']) writer.put(keyspace, utf8(key), utf8('1'), version);
      await writer.commit();
      if (version % 7000 === 0) await engine.flush();
    }
    for (const at of [1, 3, 100, 5000, 7000, 7001, 13_999, 19_999, 20_000]) {
      for (const range of [{ at }, { at, reverse: true }]) {
        const rows = [['a', '1'], ...(at % 100 === 0 ? [] : [['b', String(at)]]), ['c', '1']];
        if (range.reverse) rows.reverse();
        for (const patient of [false, true]) {
          const keys = keyspace.iterator({ ...range, patient });
          const found: string[][] = [];
          let steps = 0;
          for (let step = keys.advance(); step !== false; step = keys.advance(), steps++) {
            if (step === true) found.push([fromUtf8(keys.key), fromUtf8(keys.value)]);
            else await step;
          }
          keys.close();
          assert.deepEqual(found, rows, JSON.stringify(range));
          assert.ok(steps < 30, `${steps} steps: ${JSON.stringify({ ...range, patient })}`);
        }
      }
    }
  }));

test('a non-blocking count equals a blocking count and yields to the event loop', () =>
  withKeys(5000, async (engine) => {
    const keyspace = engine.keyspace('data');
    for (const range of [{}, { at: 0 }, { gte: utf8('001000'), limit: 2000, reverse: true }] as const) {
      const expected = keyspace.count(range);
      let counted: number | undefined;
      const counting = keyspace.count({ ...range, patient: true }).then((count) => (counted = count));
      let iterations = 0;
      for (; counted === undefined; iterations++) await setImmediate();
      assert.equal(await counting, expected);
      assert.ok(iterations >= 4, `${iterations} event-loop iterations`);
    }
    await assert.rejects(keyspace.count({ limit: -1, patient: true }), { code: 'invalid' });
  }));

test('getMany reports failed synchronous and background reads without an unhandled rejection', () =>
  withKeys(100, async (engine, env) => {
    const keyspace = engine.keyspace('data');
    // After a slow read, the next 500 go to the background. Then a synchronous read is tried again.
    await keyspace.get(utf8('000000'));
    env.fs.onOperation = ({ kind }) => (kind === 'read' ? 'io' : undefined);
    const keys = Array.from({ length: 1000 }, () => utf8('000099'));
    await assert.rejects(keyspace.getMany(keys), { code: 'io' });
    // An unhandled rejection would surface here and fail the test.
    await setImmediate();
    env.fs.onOperation = undefined;
    assert.equal((await keyspace.getMany(keys)).length, 1000);
  }));

slowTest('background reads allocate memory for only a few blocks at a time', () =>
  withKeys(20_000, async (engine) => {
    const keys = Array.from({ length: 20_000 }, (_, i) => utf8(String(i).padStart(6, '0')));
    let values: (Uint8Array | undefined)[] | undefined;
    const reading = engine
      .keyspace('data')
      .getMany(keys)
      .then((found) => (values = found));
    let peakBytes = 0;
    for (; values === undefined; await setImmediate()) peakBytes = Math.max(peakBytes, engine.stats().heldBlockBytes);
    assert.ok((await reading).every((value) => value?.length === 50));
    assert.ok(peakBytes > 50_000 && peakBytes <= 300_000, `held up to ${peakBytes} bytes while reading a million`);
    assert.equal(engine.stats().heldBlockBytes, 0);
  }),
);

slowTest('a sample reads a bounded number of blocks, and waits for many of them at once', async () => {
  const engine = await openEngine({ env: slowEnv(1), directory: '/db', keyspaces, wal: 'none', blockBytes: 64 });
  const [data, writer] = [engine.keyspace('data'), engine.unlogged()];
  for (let i = 0; i < 40_000; i++) writer.put(data, utf8(`key${1e6 + i}`), new Uint8Array(60), 1);
  await writer.commit();
  await engine.flush();
  let [sampled, keys, waits] = [0, 0, 0];
  const steps = data.sampleVersions({ maxBlocks: 400 }, ({ weight }) => ([sampled, keys] = [sampled + 1, keys + weight]));
  for (const step of steps) {
    if (step !== undefined) waits++;
    await step;
  }
  assert.ok(sampled <= 404 && Math.abs(keys - 40_000) < 800, `${sampled} entries stand for ${keys}`);
  assert.ok(waits > 0 && waits < 100, `${waits} waits`);
  await engine.close();
});
