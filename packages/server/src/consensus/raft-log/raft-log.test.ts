// Tests the Raft log with random overwriting writes, tiny segments, a tiny entry cache, and a crash after every
// operation.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type Random, clusterId, codeOf, logIndex, memberId, seededRandom, term, utf8 } from '@distrokv/base';
import { type CrashMode, type MemoryEnv, type MemoryFileSystem, createMemoryEnv, silentLogger } from '@distrokv/env';
import type { Entry, HardState } from '@distrokv/raft';
import { RaftLog } from './raft-log.ts';
import { isSampled, slowTest } from '../../test-support/tier.ts';

const identity = { clusterId: clusterId(7n), memberId: memberId(1n << 63n) };
const modes: readonly CrashMode[] = ['lost', 'kept', 'torn', 'reordered'];

function openLog(env: MemoryEnv, onFatal: (error: unknown) => void = (error) => assert.fail(String(error))): Promise<RaftLog> {
  return RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, segmentBytes: 600, recentBytes: 400, onFatal });
}

interface Write {
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
}

/** Generates writes like a member's: mostly appends, with an occasional vote or an overwrite by a new leader. */
function randomWrites(random: Random, count: number): Write[] {
  const writes: Write[] = [];
  let last = 0;
  let currentTerm = 1;
  for (let i = 0; i < count; i++) {
    let hardState: HardState | undefined;
    let first = last + 1;
    if (random.chance(0.2)) {
      currentTerm++;
      if (last > 0) first = random.between(Math.max(1, last - 12), last + 1);
      hardState = {
        term: term(currentTerm),
        vote: random.chance(0.5) ? memberId(3n) : undefined,
        commit: logIndex(Math.max(0, first - 1)),
      };
    }
    const size = random.between(hardState ? 0 : 1, 4);
    const entries = Array.from({ length: size }, (_, k): Entry => {
      const data = utf8(`${i}.${k} `.repeat(random.below(12)));
      return {
        index: logIndex(first + k),
        term: term(currentTerm),
        kind: data.length === 0 ? 'noop' : (i + k) % 7 === 0 ? 'config' : 'command',
        data,
      };
    });
    if (size > 0) last = first + size - 1;
    writes.push({ hardState, entries });
  }
  return writes;
}

/** The model: the contents that a log must have after `writes`. */
function expected(writes: readonly Write[]): { entries: Entry[]; hardState: HardState } {
  const entries: Entry[] = [];
  let hardState: HardState = { term: term(0), vote: undefined, commit: logIndex(0) };
  for (const write of writes) {
    hardState = write.hardState ?? hardState;
    if (write.entries[0]) entries.length = write.entries[0].index - 1;
    entries.push(...write.entries);
  }
  return { entries, hardState };
}

function contents(log: RaftLog): { entries: Entry[]; hardState: HardState } {
  const entries: Entry[] = [];
  for (let from = log.firstIndex(); from <= log.lastIndex(); from = logIndex(from + 1)) {
    const some = log.entries(from, logIndex(log.lastIndex() + 1), 100);
    assert.ok(some.length > 0 && some[0]?.index === from, `the log has entry ${from}`);
    entries.push(...some);
    from = logIndex(from + some.length - 1);
  }
  for (const entry of entries) assert.equal(log.termAt(entry.index), entry.term);
  assert.ok(log.lastConfigurationIndex() >= (entries.findLast(({ kind }) => kind === 'config')?.index ?? 0));
  return { entries, hardState: log.hardState };
}

const comparable = (state: { entries: Entry[]; hardState: HardState }): unknown => ({
  hardState: state.hardState,
  entries: state.entries.map((e) => `${e.index}/${e.term} ${e.kind} ${Buffer.from(e.data).toString()}`),
});

/**
 * Performs the writes in random groups, and calls `onDurable` with the number that are durable. Resolves when all of
 * them are.
 */
async function run(log: RaftLog, writes: readonly Write[], random: Random, onDurable: (count: number) => void): Promise<void> {
  let next = 0;
  while (next < writes.length) {
    const group = writes.slice(next, next + random.between(1, 3));
    await new Promise<void>((resolve) => {
      for (const write of group) {
        log.write({
          ...write,
          onDurable: () => {
            onDurable(++next);
            if (write === group.at(-1)) resolve();
          },
        });
      }
    });
  }
}

test('random writes read back from memory, from disk, and after a clean restart', async () => {
  for (let seed = 1; seed <= 30; seed++) {
    const random = seededRandom(seed);
    const writes = randomWrites(random, 60);
    const env = createMemoryEnv({ seed });
    const log = await openLog(env);
    await run(log, writes, random, () => {});
    assert.deepEqual(comparable(contents(log)), comparable(expected(writes)), `seed ${seed}`);
    await log.close();
    const reopened = await openLog(env);
    assert.deepEqual(comparable(contents(reopened)), comparable(expected(writes)), `seed ${seed}, after reopening`);
    assert.deepEqual(reopened.identity, identity);
  }
});

test('wherever a crash interrupts the start of a segment, the loss of the newest one is noticed once it has a reported write', async () => {
  const entryAt = (index: number): Entry => ({ index: logIndex(index), term: term(1), kind: 'command', data: new Uint8Array(400) });
  const append = (log: RaftLog): Promise<void> =>
    new Promise((onDurable) => log.write({ hardState: undefined, entries: [entryAt(log.lastIndex() + 1)], onDurable }));
  const env = createMemoryEnv({ seed: 1 });
  const log = await openLog(env);
  const random = seededRandom(1);
  const disks: MemoryFileSystem[] = [];
  env.fs.onOperation = () => void disks.push(...modes.map((mode) => env.fs.copy(random).crash(mode, random)));
  for (let i = 0; i < 3; i++) await append(log);
  env.fs.onOperation = undefined;
  for (const fs of disks) {
    await append(await openLog(createMemoryEnv({ seed: 2, fs })));
    const killed = fs.kill();
    const [newest, ...older] = (await killed.readDirectory('/raft')).toSorted().reverse();
    await killed.removeFile(`/raft/${newest}`);
    if (older.length > 0) await assert.rejects(openLog(createMemoryEnv({ seed: 3, fs: killed })), /segment is missing/);
  }
});

slowTest('entries can be read from any index of a long segment that was reopened repeatedly', async () => {
  const random = seededRandom(1);
  const writes = randomWrites(random, 1500);
  const env = createMemoryEnv({ seed: 1 });
  const open = (): Promise<RaftLog> =>
    RaftLog.open({
      env,
      logger: silentLogger,
      directory: '/raft',
      identity,
      segmentBytes: 1 << 20,
      recentBytes: 400,
      onFatal: assert.ifError,
    });
  // Without overwrites, consecutive batches share one run in the segment's index.
  const last = expected(writes).entries.at(-1) as Entry;
  for (let i = 1; i <= 600; i++)
    writes.push({
      hardState: undefined,
      entries: [{ ...last, index: logIndex(last.index + i), kind: 'command', data: utf8(`${i} `.repeat(20)) }],
    });
  let log = await open();
  for (let from = 0; from < writes.length; from += 100) {
    await run(log, writes.slice(from, from + 100), random, () => {});
    await log.close();
    log = await open();
  }
  const { entries, hardState } = expected(writes);
  for (const { index } of entries) {
    const read = [...log.entries(index, logIndex(Math.min(index + 300, entries.length + 1)), random.chance(0.5) ? 1000 : 1 << 20)];
    assert.ok(read.length > 0);
    assert.deepEqual(
      comparable({ entries: read.slice(-3), hardState }),
      comparable({ entries: entries.slice(index - 1, index - 1 + read.length).slice(-3), hardState }),
    );
  }
  assert.deepEqual(comparable(contents(log)), comparable({ entries, hardState }));
});

test('many small writes retain almost no memory', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const heapBytes = async (): Promise<number> => {
    collect();
    // The test runner keeps a table of all promises, up to 3 MB here. It drops collected promises in the next
    // event-loop iteration.
    await turn();
    await turn();
    collect();
    return process.memoryUsage().heapUsed;
  };
  const env = createMemoryEnv({ seed: 1 });
  const log = await RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, recentBytes: 400, onFatal: assert.ifError });
  const data = utf8('a renewal');
  const write = async (count: number): Promise<void> => {
    for (let left = count; left > 0; left -= 1000) {
      const first = log.lastIndex() + 1;
      const writes = Array.from({ length: 1000 }, (_, i) => [
        { index: logIndex(first + i), term: term(1), kind: 'command', data } as const,
      ]);
      await Promise.all(writes.map((entries) => new Promise<void>((onDurable) => log.write({ hardState: undefined, entries, onDurable }))));
    }
  };
  await write(10_000);
  const before = await heapBytes();
  await write(100_000);
  const grown = (await heapBytes()) - before;
  assert.ok(grown < 1 << 20, `${grown} bytes`);
  await log.close();
});

test('a crash after any operation loses no durable write and exposes nothing that was not written', async () => {
  let images = 0;
  for (let seed = 1; seed <= (isSampled ? 1 : 3); seed++) {
    const writes = randomWrites(seededRandom(seed), 25);
    for (let operation = 1; ; operation++) {
      const crashed = await crashAt(seed, writes, operation);
      if (!crashed) break;
      for (const mode of modes) {
        const random = seededRandom(seed * 1000 + operation);
        await checkImage(crashed.fs.crash(mode, random), writes, crashed.durable, `seed ${seed}, operation ${operation}, ${mode}`);
        images++;
      }
    }
  }
  assert.ok(images > (isSampled ? 100 : 500), `${images} images`);
});

/**
 * Runs the writes and crashes at the given mutating file operation. Returns undefined if there are fewer operations.
 */
async function crashAt(
  seed: number,
  writes: readonly Write[],
  operation: number,
): Promise<{ fs: MemoryFileSystem; durable: number } | undefined> {
  const env = createMemoryEnv({ seed });
  let durable = 0;
  const stopped = new Promise<true>((resolve) => {
    env.fs.onOperation = ({ mutation }) => {
      if (mutation === undefined || mutation < operation) return undefined;
      resolve(true);
      return 'crash';
    };
  });
  const done = (async () => {
    const log = await openLog(env, () => {});
    await run(log, writes, seededRandom(seed), (count) => (durable = count));
    return false;
  })();
  const ended = await Promise.race([stopped, done.catch(() => true)]);
  return ended ? { fs: env.fs, durable } : undefined;
}

async function checkImage(fs: MemoryFileSystem, writes: readonly Write[], durable: number, context: string): Promise<void> {
  const log = await openLog(createMemoryEnv({ seed: 1, fs }));
  const found = JSON.stringify(comparable(contents(log)), (_, v: unknown) => (typeof v === 'bigint' ? `${v}n` : v));
  const possible = new Set<string>();
  for (let n = durable; n <= writes.length; n++) {
    possible.add(JSON.stringify(comparable(expected(writes.slice(0, n))), (_, v: unknown) => (typeof v === 'bigint' ? `${v}n` : v)));
  }
  assert.ok(possible.has(found), `${context}: expected the state after at least ${durable} writes, but found\n${found}`);
  // The recovered log accepts further writes.
  const next: Entry = { index: logIndex(log.lastIndex() + 1), term: term(99), kind: 'command', data: utf8('next') };
  await run(log, [{ hardState: undefined, entries: [next] }], seededRandom(1), () => {});
  assert.equal(log.lastIndex(), next.index);
  assert.deepEqual(log.entries(next.index, logIndex(next.index + 1), 1), [next]);
}

test('log truncation deletes whole segments up to the index, and keeps the term of the preceding entry', async () => {
  const env = createMemoryEnv({ seed: 5 });
  const log = await openLog(env);
  const writes = randomWrites(seededRandom(5), 80);
  await run(log, writes, seededRandom(5), () => {});
  const { entries } = expected(writes);
  await log.compact(logIndex(30));
  const first = log.firstIndex();
  assert.ok(first > 1 && first <= 31, `the log starts at ${first}`);
  assert.equal(log.termAt(logIndex(first - 1)), entries[first - 2]?.term);
  assert.equal(log.termAt(logIndex(first - 2)), undefined);
  await log.close();
  const reopened = await openLog(env);
  assert.equal(reopened.firstIndex(), first);
  assert.deepEqual(comparable(contents(reopened)), comparable({ ...expected(writes), entries: entries.slice(first - 1) }));
});

slowTest('a crash during log truncation leaves no gap between the remaining segments', async () => {
  const writes = randomWrites(seededRandom(5), 80);
  for (let operation = 1, images = 1; images > 0; operation++) {
    images = 0;
    for (const [mode, seed] of modes.flatMap((each) => [1, 2, 3].map((n) => [each, n] as const))) {
      const env = createMemoryEnv({ seed: 5 });
      const log = await openLog(env);
      await run(log, writes, seededRandom(5), () => {});
      let operations = 0;
      let image: MemoryFileSystem | undefined;
      env.fs.onOperation = ({ mutation }) => {
        if (mutation !== undefined && ++operations === operation) image = env.fs.crash(mode, seededRandom(seed));
        return undefined;
      };
      await log.compact(logIndex(60)).catch((error: unknown) => {
        if (!image) throw error;
      });
      if (!image) continue;
      images++;
      const reopened = await openLog(createMemoryEnv({ seed: 1, fs: image }));
      assert.equal(reopened.lastIndex(), expected(writes).entries.length, `operation ${operation}, ${mode} ${seed}`);
    }
    assert.ok(images > 0 || operation > 5, 'several segments are deleted');
  }
});

test('any flipped bit in a cleanly closed log is either detected or harmless', async () => {
  const env = createMemoryEnv({ seed: 6 });
  const log = await openLog(env);
  const writes = randomWrites(seededRandom(6), 30);
  await run(log, writes, seededRandom(6), () => {});
  await log.close();
  const random = seededRandom(6);
  let rejected = 0;
  for (const name of await env.fs.readDirectory('/raft')) {
    const size = (await env.fs.sizeOf(`/raft/${name}`)) as number;
    for (let at = 0; at < size; at += 3) {
      const copy = await copyOf(env.fs);
      const file = await copy.open(`/raft/${name}`, 'write');
      const byte = new Uint8Array(1);
      file.readSync(byte, at);
      file.writeSync(Uint8Array.of((byte[0] as number) ^ (1 << random.below(8))), at);
      await file.close();
      const opened = await openLog(createMemoryEnv({ seed: 1, fs: copy })).catch(() => undefined);
      if (!opened) rejected++;
      else assert.deepEqual(comparable(contents(opened)), comparable(expected(writes)), `${name}, byte ${at}: the contents are unchanged`);
    }
  }
  assert.ok(rejected > 100, `${rejected} rejected`);
});

async function copyOf(fs: MemoryFileSystem): Promise<MemoryFileSystem> {
  const copy = createMemoryEnv({ seed: 2 }).fs;
  await copy.makeDirectory('/raft');
  for (const name of await fs.readDirectory('/raft')) {
    const file = await copy.open(`/raft/${name}`, 'create');
    file.writeSync(await fs.readFile(`/raft/${name}`, 1 << 20), 0);
    await file.close();
  }
  return copy;
}

test('a failed sync is fatal, and nothing is reported durable after it', async () => {
  const env = createMemoryEnv({ seed: 8 });
  const failures: unknown[] = [];
  const log = await openLog(env, (error) => failures.push(error));
  let fail = true;
  env.fs.onOperation = ({ kind }) => (fail && kind === 'sync' ? 'io' : undefined);
  let durable = 0;
  const entry = (i: number): Entry => ({ index: logIndex(i), term: term(1), kind: 'command', data: utf8('x') });
  log.write({ hardState: undefined, entries: [entry(1)], onDurable: () => durable++ });
  await env.time.settle();
  fail = false;
  log.write({ hardState: undefined, entries: [entry(2)], onDurable: () => durable++ });
  await env.time.settle();
  assert.deepEqual([durable, failures.length], [0, 1]);
});

test('a write on a full disk waits, and completes intact once space is freed', async () => {
  const env = createMemoryEnv({ seed: 9 });
  const log = await openLog(env);
  let full = true;
  env.fs.onOperation = ({ kind }) => (full && kind === 'write' ? 'no-space' : undefined);
  let durable = 0;
  const entries: Entry[] = [{ index: logIndex(1), term: term(1), kind: 'command', data: utf8('waits') }];
  log.write({ hardState: undefined, entries, onDurable: () => durable++ });
  await env.time.advance(2000);
  assert.equal(durable, 0);
  full = false;
  await env.time.advance(1000);
  assert.equal(durable, 1);
  assert.deepEqual(log.entries(logIndex(1), logIndex(2), 100), entries);
});

test('a wait for an applied entry ends with its sync, or with the error of a full or failed disk', async () => {
  for (const code of [undefined, 'no-space', 'io'] as const) {
    const env = createMemoryEnv({ seed: 9 });
    const log = await openLog(env, () => {});
    env.fs.onOperation = ({ kind }) => (kind === 'write' ? code : undefined);
    const index = logIndex(1);
    log.write({ hardState: undefined, entries: [{ index, term: term(1), kind: 'command', data: utf8('x') }], onDurable: () => {} });
    for (let attempt = 0; attempt < 2; attempt++) {
      const outcome = log.whenDurable(index).then(() => log.lastIndex(), codeOf);
      await env.time.advance(1000);
      assert.equal(await outcome, code ?? index);
    }
  }
});

/** Opens a log with a full reserve, and then fills the rest of the disk. */
async function openFull(seed: number): Promise<{ env: MemoryEnv; log: RaftLog; add: (bytes: number) => Promise<boolean> }> {
  const env = createMemoryEnv({ seed });
  const log = await openLarger(env);
  while (log.reserve.bytes < log.reserve.wholeBytes) assert.ok(await log.topUp());
  env.fs.capacityBytes = env.fs.usedBytes;
  return { env, log, add: (bytes) => add(env, log, bytes) };
}

function openLarger(env: MemoryEnv): Promise<RaftLog> {
  const onFatal = (error: unknown): void => assert.fail(String(error));
  return RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, segmentBytes: 64 << 10, recentBytes: 400, onFatal });
}

/** Writes an entry of `bytes` bytes, and returns whether it became durable within a second. */
async function add(env: MemoryEnv, log: RaftLog, bytes: number): Promise<boolean> {
  let isDurable = false;
  const entry: Entry = { index: logIndex(log.lastIndex() + 1), term: term(1), kind: 'command', data: new Uint8Array(bytes) };
  log.write({ hardState: undefined, entries: [entry], onDurable: () => (isDurable = true) });
  await env.time.advance(1000);
  return isDurable;
}

test('on a full disk the log writes into its reserve, even after a restart, and blocks only when that is exhausted', async () => {
  for (const shutdown of ['close', 'kill', 'crash'] as const) {
    const { env, log, add: write } = await openFull(1);
    let isFull = false;
    log.onFull(() => (isFull = true));
    for (let i = 0; i < 20; i++) assert.ok(await write(200), shutdown);
    assert.deepEqual([isFull, await log.topUp()], [true, false]);
    const left = log.reserve.bytes;
    if (shutdown === 'close') await log.close();
    const fs = shutdown === 'crash' ? env.fs.crash('lost', seededRandom(1)) : env.fs.kill();
    const next = createMemoryEnv({ seed: 2, fs });
    const reopened = await openLarger(next);
    assert.ok(
      reopened.reserve.bytes > left - 100,
      `${shutdown}: the reserve had ${left} bytes before and has ${reopened.reserve.bytes} now`,
    );
    let written = 20;
    while (await add(next, reopened, 200)) written++;
    assert.deepEqual([reopened.reserve.isUsedUp, reopened.lastIndex()], [true, written], shutdown);
    assert.ok(written > 30, shutdown);
    next.fs.capacityBytes = Infinity;
    await next.time.advance(1000);
    assert.deepEqual([reopened.reserve.isUsedUp, reopened.lastIndex()], [false, written + 1], shutdown);
  }
});

test('on a full disk, ending and deleting a segment frees its space and restores the reserve', async () => {
  const { env, log, add: write } = await openFull(3);
  for (let i = 0; i < 30; i++) assert.ok(await write(200));
  const last = log.lastIndex();
  const ending = log.endSegment();
  await env.time.settle();
  await ending;
  await log.compact(last);
  assert.equal(log.firstIndex(), last + 1);
  await log.topUp();
  assert.equal(log.reserve.bytes, log.reserve.wholeBytes);
  assert.ok(await write(200));
  const reopened = await openLarger(createMemoryEnv({ seed: 2, fs: env.fs.crash('lost', seededRandom(1)) }));
  assert.deepEqual([reopened.firstIndex(), reopened.lastIndex()], [last + 1, last + 1]);
});

test('the log continues in the current segment if there is no space for a new one', async () => {
  const { env, log, add: write } = await openFull(4);
  env.fs.onOperation = ({ kind, path }) => (kind === 'write' && path.endsWith('2.raftlog.tmp') ? 'no-space' : undefined);
  const ending = log.endSegment();
  await env.time.settle();
  await ending;
  assert.ok(await write(200));
  assert.deepEqual(await env.fs.readDirectory('/raft'), ['0000000000000001.raftlog']);
});

test('the state recovered after a kill or a failed sync survives a subsequent power failure', async () => {
  const writes = randomWrites(seededRandom(5), 30);
  for (const fails of [false, true]) {
    for (let n = 0, wasInjected = true; wasInjected; n++) {
      const env = createMemoryEnv({ seed: n });
      wasInjected = false;
      env.fs.onOperation = ({ kind, mutation }) => {
        if (mutation === undefined || mutation < n || wasInjected || (fails && kind !== 'sync')) return undefined;
        wasInjected = true;
        return fails ? 'io' : 'crash';
      };
      const log = await openLog(env, () => {}).catch(() => undefined);
      if (log) void run(log, writes, seededRandom(n), () => {});
      await env.time.settle();
      let fs = env.fs.kill();
      const next = await openLog(createMemoryEnv({ seed: n, fs }));
      const recovered = comparable(contents(next));
      fs = fs.crash('lost', seededRandom(n));
      assert.deepEqual(
        comparable(contents(await openLog(createMemoryEnv({ seed: n, fs })))),
        recovered,
        `${fails ? 'sync failed' : 'killed'} at ${n}`,
      );
    }
  }
});

test('closing a log after a failed sync does not mark it as synced', async () => {
  const entry = (i: number): Entry => ({ index: logIndex(i), term: term(1), kind: 'command', data: utf8('x'.repeat(3000)) });
  for (let seed = 0; seed < 8; seed++) {
    const env = createMemoryEnv({ seed });
    const log = await openLog(env, () => {});
    await run(log, [{ hardState: undefined, entries: [entry(1)] }], seededRandom(seed), () => {});
    let failures = 0;
    env.fs.onOperation = ({ kind }) => (kind === 'sync' && failures++ === 0 ? 'io' : undefined);
    log.write({ hardState: undefined, entries: [entry(2)], onDurable: () => assert.fail('the write must not be reported durable') });
    await env.time.settle();
    await log.close();
    // Data that was only in the page cache is lost in the power failure. It was never acknowledged.
    const reopened = await openLog(createMemoryEnv({ seed, fs: env.fs.crash('lost', seededRandom(seed)) }));
    assert.ok(reopened.lastIndex() >= 1, `seed ${seed}`);
  }
});

test('close waits for a log truncation in progress', async () => {
  const env = createMemoryEnv({ seed: 5 });
  const log = await openLog(env);
  await run(log, randomWrites(seededRandom(5), 80), seededRandom(5), () => {});
  const compacting = log.compact(logIndex(60));
  await log.close();
  env.fs.onOperation = () => assert.fail('file operation after close');
  await compacting;
});

test('the log opens after a power failure right after a segment has ended, whatever its preallocated space contains', async () => {
  for (let seed = 1; seed <= 60; seed++) {
    const env = createMemoryEnv({ seed });
    const log = await openLog(env);
    const writes = randomWrites(seededRandom(seed), 3);
    await run(log, writes, seededRandom(seed), () => {});
    // The second segment ends with preallocated space that no write has synced.
    for (let i = 0; i < 2; i++) await log.endSegment();
    const reopened = await openLog(createMemoryEnv({ seed, fs: env.fs.crash('torn', seededRandom(seed)) }));
    assert.deepEqual(comparable(contents(reopened)), comparable(expected(writes)), `seed ${seed}`);
  }
});

test('a short read while recovering a long segment fails the recovery without truncating the log', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const open = (): Promise<RaftLog> => RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, onFatal: () => {} });
  const written = await open();
  for (let index = 1; index <= 40; index++) {
    const entries: Entry[] = [{ index: logIndex(index), term: term(1), kind: 'command', data: new Uint8Array(100_000).fill(index) }];
    await new Promise<void>((onDurable) => written.write({ hardState: undefined, entries, onDurable }));
  }
  await written.close();

  let reads = 0;
  env.fs.onOperation = ({ kind }) => (kind === 'read' && ++reads === 3 ? 'short' : undefined);
  await assert.rejects(open(), { code: 'io', message: /raftlog: unexpected end of file at byte/ });
  const found = await open();
  assert.equal(found.lastIndex(), 40);
  await found.close();
});
