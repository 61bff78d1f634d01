// Tests the writes that sync themselves: when the log makes them, and what becomes of one that fails or is interrupted.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { clusterId, codeOf, logIndex, memberId, seededRandom, term } from '@distrokv/base';
import { type MemoryEnv, type MemoryFileSystem, createMemoryEnv, silentLogger } from '@distrokv/env';
import type { Entry } from '@distrokv/raft';
import { RaftLog, type RaftLogOptions } from './raft-log.ts';

const identity = { clusterId: clusterId(7n), memberId: memberId(1n) };
const MODES = ['lost', 'kept', 'torn', 'reordered'] as const;

function openLog(env: MemoryEnv, options: Partial<RaftLogOptions> = {}): Promise<RaftLog> {
  return RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, onFatal: assert.ifError, ...options });
}

const reopen = (fs: MemoryFileSystem): Promise<RaftLog> => openLog(createMemoryEnv({ seed: 2, fs }), { segmentBytes: 16 << 10 });

function append(log: RaftLog, sizes: readonly number[] = [700]): Promise<void> {
  const entries = sizes.map((bytes, i): Entry => {
    const index = logIndex(log.lastIndex() + 1 + i);
    return { index, term: term(1), kind: 'command', data: new Uint8Array(bytes).fill(index) };
  });
  return new Promise((onDurable) => log.write({ hardState: undefined, entries, onDurable }));
}

/** Opens a log whose next small write needs no preallocation. `calls` are those that it makes on its files from then on. */
async function openWarm(t: TestContext, options: Partial<RaftLogOptions> = {}): Promise<{ env: MemoryEnv; log: RaftLog; calls: string[] }> {
  const env = createMemoryEnv({ seed: 1 });
  const calls: string[] = [];
  const open = env.fs.open.bind(env.fs);
  t.mock.method(env.fs, 'open', async (...args: Parameters<typeof open>) => {
    const file = await open(...args);
    return new Proxy(file, {
      get(_, name: string) {
        if (/^(write|sync)/.test(name)) calls.push(name);
        const value: unknown = Reflect.get(file, name);
        return typeof value === 'function' ? (value.bind(file) as unknown) : value;
      },
    });
  });
  const log = await openLog(env, { segmentBytes: 16 << 10, ...options });
  while (log.reserve.bytes < log.reserve.wholeBytes) await log.topUp();
  await append(log);
  calls.length = 0;
  return { env, log, calls };
}

test('a lone batch takes one call, and anything else one sync', async (t) => {
  const { log, calls } = await openWarm(t, { segmentBytes: 8 << 20 });
  const callsOf = async (work: Promise<unknown>): Promise<string> => work.then(() => calls.splice(0).join(' '));
  assert.equal(await callsOf(append(log)), 'writeDurably');
  assert.equal(await callsOf(append(log, [50_000, 10, 50_000])), 'writeDurably');
  assert.equal(await callsOf(append(log, [300_000])), 'write write sync', 'the new zeros need a sync too');
  assert.equal(await callsOf(append(log, [1 << 20, 10, 10])), 'write write write sync', 'two batches');
  const probe = new Promise<void>((onDurable) => log.write({ hardState: undefined, entries: [], probesDisk: true, onDurable }));
  assert.equal(await callsOf(probe), 'sync');
  assert.equal(await callsOf(append(log)), 'writeDurably');
});

for (const [sync, expected] of [
  ['blocking', ['writeSync', 'sync']],
  ['periodic', ['writeSync']],
] as const)
  test(`a ${sync} write stays on the event loop`, async (t) => {
    const { log, calls } = await openWarm(t, { sync });
    await log.whenDurable(log.lastIndex());
    calls.length = 0;
    await append(log, [10]);
    assert.deepEqual(calls, expected);
  });

test('a slow durable write counts as a slow sync, also while it lasts', async (t) => {
  const { env, log, calls } = await openWarm(t);
  env.fs.delayBy((kind) => (kind === 'sync' ? env.timers.sleep(250) : undefined));
  for (let i = 0; i < 8; i++) {
    const appended = append(log, [10]);
    await env.time.advance(100);
    assert.equal(log.pendingMs, 100);
    await env.time.advance(150);
    await appended;
  }
  assert.deepEqual([new Set(calls), log.syncMs, log.syncs.sum], [new Set(['writeDurably']), 250, 2]);
});

test('a power failure at any operation keeps every reported write', async (t) => {
  const { env, log, calls } = await openWarm(t);
  const random = seededRandom(1);
  const images: { fs: MemoryFileSystem; reported: number }[] = [];
  const losePower = (): undefined =>
    void images.push(...MODES.map((mode) => ({ fs: env.fs.copy(random).crash(mode, random), reported: log.lastIndex() })));
  env.fs.onOperation = losePower;
  for (let i = 0; i < 30; i++) await append(log);
  losePower();
  assert.ok(calls.filter((call) => call === 'writeDurably').length >= 15 && calls.includes('sync'));
  for (const { fs, reported } of images) assert.ok((await reopen(fs)).lastIndex() >= reported);
});

for (const half of ['write', 'sync'] as const) {
  test(`a durable write whose ${half} fails is a failed sync, after which the log writes nothing`, async (t) => {
    const failures: unknown[] = [];
    const { env, log, calls } = await openWarm(t, { onFatal: (error) => failures.push(codeOf(error)) });
    env.fs.onOperation = ({ kind }) => (kind === half ? 'io' : undefined);
    void append(log).then(() => assert.fail('the write is reported'));
    await env.time.settle();
    env.fs.onOperation = undefined;
    await log.close();
    assert.deepEqual([failures, calls], [['failed'], ['writeDurably']]);
    assert.ok((await reopen(env.fs.crash('lost', seededRandom(1)))).lastIndex() >= 1);
  });

  test(`a durable write whose ${half} finds the disk full waits for space, and is then written again`, async (t) => {
    const { env, log, calls } = await openWarm(t);
    env.fs.onOperation = ({ kind }) => {
      if (kind !== half) return undefined;
      env.fs.onOperation = (later) => (later.kind === 'write' ? 'no-space' : undefined);
      return 'no-space';
    };
    const appended = append(log, [3000]);
    await env.time.advance(2000);
    assert.deepEqual([calls[0], log.lastIndex(), log.reserve.isUsedUp], ['writeDurably', 1, true]);
    env.fs.onOperation = undefined;
    await env.time.advance(1000);
    await appended;
    const reopened = await reopen(env.fs.crash('lost', seededRandom(1)));
    assert.deepEqual([...(reopened.entries(logIndex(2), logIndex(3), Infinity)[0]?.data ?? [])], Array(3000).fill(2));
  });
}

test('a start does not write the reserve again, even in a recycled segment', async (t) => {
  const { env, log } = await openWarm(t);
  for (let i = 0; i < 100; i++) await append(log).then(() => log.compact(log.lastIndex(), { recycle: true }));
  await log.close();
  const kinds: string[] = [];
  const fs = env.fs.kill();
  fs.onOperation = ({ kind }) => void kinds.push(kind);
  const { reserve } = await reopen(fs);
  const writes = kinds.filter((kind) => kind === 'write').length;
  assert.deepEqual([writes, reserve.bytes], [1, reserve.wholeBytes], 'only the close marker is written again');
});

test('wherever a start fails to erase a torn record, the next one erases it from the disk', async (t) => {
  const { env, log } = await openWarm(t);
  const path = '/raft/0000000000000001.raftlog';
  const end = log.newestBytes;
  const torn = env.fs.crash('lost', seededRandom(1));
  torn.damage(path, (bytes) => void bytes.fill(7, end + 600, end + 1800));
  for (const fault of ['io', 'crash'] as const)
    for (let n = 0, wasInjected = true; wasInjected; n++) {
      const random = seededRandom(n);
      const first = torn.copy(random);
      const firstMutation = first.mutations;
      wasInjected = false;
      first.onOperation = ({ mutation }) => {
        if (mutation !== firstMutation + n) return undefined;
        wasInjected = true;
        return fault;
      };
      await reopen(first).catch(() => {});
      const second = first.kill();
      await reopen(second);
      const tail = (await second.crash('lost', random).readFile(path, 1 << 20)).subarray(end + 1);
      assert.equal(tail.indexOf(7), -1, `${fault} at ${n}`);
    }
});
