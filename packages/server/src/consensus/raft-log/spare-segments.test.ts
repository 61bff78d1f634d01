// Tests the recycling of Raft log segments: the writes that it saves, the disk space that it holds, and crashes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, logIndex, memberId, seededRandom, term } from '@distrokv/base';
import { type MemoryEnv, type MemoryFileSystem, createMemoryEnv, silentLogger } from '@distrokv/env';
import type { Entry } from '@distrokv/raft';
import { RaftLog } from './raft-log.ts';
import { salvageRaftLog } from './salvage.ts';

const identity = { clusterId: clusterId(7n), memberId: memberId(1n) };

function openLog(env: MemoryEnv, segmentBytes: number, onFatal = (error: unknown): void => assert.fail(String(error))): Promise<RaftLog> {
  return RaftLog.open({ env, logger: silentLogger, directory: '/raft', identity, segmentBytes, recentBytes: 0, onFatal });
}

/** Entries have the same size, so the old records of a recycled file lie exactly where new ones would. */
function entryAt(index: number): Entry {
  return { index: logIndex(index), term: term(1), kind: 'command', data: Buffer.alloc(100, index) };
}

/** Appends an entry, and truncates the log to about `kept` entries. */
async function append(log: RaftLog, kept: number, recycle = true): Promise<void> {
  await new Promise<void>((onDurable) => log.write({ hardState: undefined, entries: [entryAt(log.lastIndex() + 1)], onDurable }));
  await log.compact(logIndex(Math.max(0, log.lastIndex() - kept)), { recycle });
}

const sparesOf = async ({ fs }: MemoryEnv): Promise<number> =>
  (await fs.readDirectory('/raft')).filter((name) => name.endsWith('.tmp')).length;

test('a log that recycles its segments writes its bytes about once instead of twice', async (t) => {
  const amplification = async (recycle: boolean): Promise<number> => {
    const env = createMemoryEnv({ seed: 1 });
    let written = 0;
    const open = env.fs.open.bind(env.fs);
    t.mock.method(env.fs, 'open', async (...args: Parameters<typeof open>) => {
      const file = await open(...args);
      const write = file.write.bind(file);
      file.write = (bytes, position) => {
        written += bytes.length;
        return write(bytes, position);
      };
      return file;
    });
    const log = await openLog(env, 8192);
    for (let i = 0; i < 2000; i++) await append(log, 10, recycle);
    return written / log.writtenBytes;
  };
  const [fresh, recycled] = [await amplification(false), await amplification(true)];
  assert.ok(fresh > 2 && recycled < 1.5, `${fresh} with new files, ${recycled} with recycled ones`);
});

test('at most two spares are kept, until a minute has passed, space is needed or the log closes', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const log = await openLog(env, 600);
  const releases = [
    () => env.time.advance(61_000).then(() => log.compact(logIndex(0), { recycle: true })),
    () => log.compact(logIndex(0), { recycle: false }),
    () => log.close(),
  ];
  for (const release of releases) {
    for (let i = 0; i < 30; i++) await append(log, Infinity);
    await append(log, 0);
    assert.equal(await sparesOf(env), 2);
    await release();
    assert.equal(await sparesOf(env), 0);
  }
});

/** Stops the disk at the given mutating operation. Returns undefined if there are fewer operations. */
async function crashAt(operation: number): Promise<{ readonly fs: MemoryFileSystem; readonly durable: number } | undefined> {
  const env = createMemoryEnv({ seed: 1 });
  const log = await openLog(env, 600, () => {});
  const stopped = new Promise<true>((resolve) => {
    let operations = 0;
    env.fs.onOperation = ({ mutation }) => {
      if (mutation === undefined || ++operations < operation) return undefined;
      resolve(true);
      return 'crash';
    };
  });
  const run = async (): Promise<false> => {
    for (let i = 1; i <= 28; i++) {
      await append(log, 2);
      // A segment that ends early still contains old records.
      if (i % 12 === 0) await log.endSegment();
    }
    return false;
  };
  return (await Promise.race([stopped, run().catch(() => true)])) ? { fs: env.fs, durable: log.lastIndex() } : undefined;
}

test('a crash after any operation on recycled segments loses no durable entry and revives no old one', async () => {
  for (let operation = 1; ; operation++) {
    const crashed = await crashAt(operation);
    if (crashed === undefined) return assert.ok(operation > 100, `${operation} operations`);
    for (const mode of ['lost', 'kept', 'torn', 'reordered'] as const) {
      const fs: MemoryFileSystem = crashed.fs.crash(mode, seededRandom(operation));
      const context: string = `operation ${operation}, ${mode}`;
      assert.deepEqual((await salvageRaftLog(fs, '/raft', logIndex(0))).faults, [], context);
      const log = await openLog(createMemoryEnv({ seed: 1, fs }), 600);
      const last = log.lastIndex();
      assert.ok(last === crashed.durable || last === crashed.durable + 1, `${context}: ${last} entries, ${crashed.durable} durable`);
      for (let index = log.firstIndex(); index <= last; index++)
        assert.deepEqual(log.entries(index, logIndex(index + 1), 1), [entryAt(index)], context);
    }
  }
});
