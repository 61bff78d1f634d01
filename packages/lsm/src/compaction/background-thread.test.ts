// Tests flushes and compactions on a real worker thread with real files. Results, failures and shutdown must be the
// same as when the work runs inline.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import os, { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { Worker } from 'node:worker_threads';
import { setEnvironmentData } from 'node:worker_threads';
import { seededRandom } from '@distrokv/base';
import { FsError, createNodeEnv } from '@distrokv/env';
import type { Engine, EngineOptions } from '../engine.ts';
import { CorruptError, LsmError } from '../errors.ts';
import { BackgroundThread } from './background-thread.ts';
import { unpackBounds, packBounds } from './background-work.ts';
import type { CompactionJob } from './compaction-work.ts';
import { openEngine } from '../open.ts';
import { serializeError, deserializeError } from './serialized-errors.ts';
import { Model, assertEqual, keyspaces, randomOperations, writeTo } from '../test-support/model.ts';
import { slowTest } from '../test-support/scale.ts';

function directoryFor(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-lsm-'));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function open(directory: string, options: Partial<EngineOptions> = {}): Promise<Engine> {
  const env = createNodeEnv();
  return openEngine({
    env,
    directory,
    keyspaces,
    wal: 'none',
    memtableBytes: 2048,
    mergeFanIn: 1,
    background: 'thread',
    codecs: ['none', 'lz4'],
    ...options,
  });
}

/** Writes one unit for each version from `first` to `last`, then flushes. */
async function fill(engine: Engine, model: Model, first: number, last: number): Promise<void> {
  const writer = engine.unlogged();
  for (let version = first; version <= last; version++) {
    const operations = randomOperations(seededRandom(version), version);
    model.apply(operations);
    writeTo(writer, engine, operations);
    await writer.commit();
  }
  await engine.flush();
}

const tablesIn = (directory: string): string[] => readdirSync(directory).filter((name) => name.endsWith('.sst'));

test('the engine reads the tables that the background thread flushed and compacted', async (t) => {
  const directory = directoryFor(t);
  const model = new Model();
  let engine = await open(directory);
  for (let i = 0; i < 5; i++) {
    await fill(engine, model, i * 100 + 1, (i + 1) * 100);
    model.retention = i * 80;
    engine.keyspace('data').setRetention(model.retention);
  }
  await engine.settle();
  assert.ok(engine.stats().merges > 3, `${engine.stats().merges} compactions`);
  await assertEqual(engine, model, 500, seededRandom(1));
  await engine.close();
  engine = await open(directory, { background: 'inline' });
  assert.equal(tablesIn(directory).length, engine.stats().tables);
  await assertEqual(engine, model, 500, seededRandom(2));
  await engine.close();
});

/** Returns the nice value of every thread of this process. */
function threadNiceValues(): number[] {
  return readdirSync('/proc/self/task').map((id) => {
    const stat = readFileSync(`/proc/self/task/${id}/stat`, 'latin1');
    // Skip the command name, which may contain anything. The state is field 3 and the nice value field 19
    // (proc_pid_stat(5)).
    return Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[16]);
  });
}

test(
  'on Linux the background thread has a lower priority than the event loop',
  { skip: process.platform !== 'linux' && 'Linux only' },
  async (t) => {
    const basePriority = os.getPriority();
    const deprioritizedThreads = (): number => threadNiceValues().filter((niceness) => niceness === Math.min(19, basePriority + 5)).length;
    const before = deprioritizedThreads();
    const engine = await open(directoryFor(t));
    await fill(engine, new Model(), 1, 100);
    assert.equal(deprioritizedThreads(), before + 1);
    assert.equal(os.getPriority(), basePriority, 'the priority of the main thread is unchanged');
    await engine.close();
  },
);

slowTest('closing cancels a compaction without losing data or leaving temporary files', async (t) => {
  const directory = directoryFor(t);
  const model = new Model();
  let engine = await open(directory, { mergeFanIn: 64 });
  await fill(engine, model, 1, 600);
  await engine.close();
  engine = await open(directory, { mergeBytesPerSecond: 64 << 10 });
  const settled = engine.settle().catch(() => {});
  await engine.close();
  await settled;
  assert.deepEqual(
    readdirSync(directory).filter((name) => name.endsWith('.tmp')),
    [],
  );
  engine = await open(directory);
  await assertEqual(engine, model, 600, seededRandom(1));
  await engine.close();
});

slowTest('lifting the budget hurries the compaction that the thread is running', async (t) => {
  const model = new Model();
  const engine = await open(directoryFor(t), { mergeFanIn: 64 });
  await fill(engine, model, 1, 200);
  // At this rate, it would take hours.
  engine.setBackgroundBudget?.(1);
  const compacted = engine.compact();
  while (!engine.tree().tables.some(({ isMerging }) => isMerging)) await setImmediate();
  engine.setBackgroundBudget?.(Infinity);
  await compacted;
  await assertEqual(engine, model, 200, seededRandom(1));
  await engine.close();
});

slowTest('corruption found by the background thread is fatal to the engine', async (t) => {
  const directory = directoryFor(t);
  let engine = await open(directory, { mergeFanIn: 64 });
  await fill(engine, new Model(), 1, 100);
  await engine.close();
  for (const name of tablesIn(directory)) {
    const bytes = readFileSync(join(directory, name));
    bytes[10] = (bytes[10] as number) ^ 1;
    writeFileSync(join(directory, name), bytes);
  }
  const fatal: Error[] = [];
  engine = await open(directory, { onFatal: (error) => fatal.push(error) });
  await assert.rejects(engine.settle(), { code: 'failed' });
  assert.deepEqual(
    fatal.map((error) => error instanceof LsmError && error.code),
    ['corrupt'],
  );
  await engine.close();
});

slowTest('a thread crash during a flush is fatal, and the data is recovered from the WAL', async (t) => {
  const directory = directoryFor(t);
  const model = new Model();
  const fatal: Error[] = [];
  const options = { wal: 'nosync', memtableBytes: 256 << 10 } as const;
  let engine = await open(directory, { ...options, onFatal: (error) => fatal.push(error) });
  const started = once(process, 'worker');
  let version = 0;
  const writeUntil = async (shouldStop: () => boolean): Promise<void> => {
    while (!shouldStop()) {
      const operations = randomOperations(seededRandom(++version), version);
      const batch = engine.batch();
      writeTo(batch, engine, operations);
      await engine.write(batch);
      model.apply(operations);
    }
  };
  await writeUntil(() => engine.stats().frozenMemtables > 0);
  const [thread] = (await started) as [Worker];
  await thread.terminate();
  // Either the flush in flight or the next one fails.
  await assert.rejects(engine.flush(), { code: 'failed' });
  await assert.rejects(
    writeUntil(() => false),
    { code: 'failed' },
  );
  assert.match(fatal.map((error) => error.message).join(), /storage engine background thread exited unexpectedly/);
  await assertEqual(engine, model, version, seededRandom(1));
  await engine.close();
  engine = await open(directory, options);
  await assertEqual(engine, model, version, seededRandom(2));
  assert.deepEqual(
    readdirSync(directory).filter((name) => name.endsWith('.tmp')),
    [],
  );
  await engine.close();
});

const job: CompactionJob = {
  kind: 'compaction',
  directory: '/nowhere',
  blockBytes: 64,
  tableBytes: 64,
  bytesPerSecond: 1,
  inputs: [],
  above: [],
  progress: new Uint8Array(1),
  below: [],
  watermarks: new Map(),
  rangeTombstones: [],
  encoding: { codec: 'none', valueCodec: 'none', separateValueBytes: Infinity },
  relocate: new Set(),
  firstNumber: 1,
  endNumber: 2,
};

test('a thread crash fails the job in flight and all later jobs', async () => {
  for (const code of ['throw new Error("planted")', 'process.exit(3)', '']) {
    const thread = new BackgroundThread(new URL(`data:text/javascript,${code}`));
    await assert.rejects(thread.run(job), /storage engine background thread exited unexpectedly/);
    await assert.rejects(thread.run(job), /storage engine background thread exited unexpectedly/);
    await thread.stop();
  }
});

test('a thread that could not start for lack of file handles is restarted for the next job', async (t) => {
  const entry = `import { getEnvironmentData, parentPort } from 'node:worker_threads';
    if (getEnvironmentData('hasNoHandles')) throw new Error('Cannot read package config: too many open files.');
    parentPort.on('message', ({ id }) => parentPort.postMessage({ id, added: [] }));`;
  const thread = new BackgroundThread(new URL(`data:text/javascript,${encodeURIComponent(entry)}`));
  t.after(() => setEnvironmentData('hasNoHandles', false));
  setEnvironmentData('hasNoHandles', true);
  for (let i = 0; i < 2; i++) await assert.rejects(thread.run(job), { code: 'too-many-files' });
  setEnvironmentData('hasNoHandles', false);
  assert.deepEqual(await thread.run(job), []);
  await thread.stop();
});

test('serialized errors keep their class and code', () => {
  for (const error of [new FsError('no-space', '/a', 'full'), new LsmError('closed', 'bad'), new CorruptError('/a', 7, 'bad')]) {
    assert.deepEqual(deserializeError(serializeError(error)), error);
  }
  const other = deserializeError(serializeError(new RangeError('odd')));
  assert.ok(other instanceof LsmError && other.code === 'failed' && other.message === 'odd');
});

test('the bounds of any number of tables pack into two arrays and survive a structured clone', () => {
  const bounds = Array.from({ length: 300 }, (_, i) => ({
    smallestKey: new Uint8Array(i % 7).fill(i),
    largestKey: new Uint8Array(i % 5).fill(i),
  }));
  const packed = structuredClone(packBounds(bounds));
  assert.deepEqual(
    Object.values(packed).map(({ length }) => length),
    [bounds.reduce((sum, { smallestKey: a, largestKey: b }) => sum + a.length + b.length, 0), 600],
  );
  assert.deepEqual(unpackBounds(packed), bounds);
  assert.deepEqual(unpackBounds(packBounds([])), []);
});
