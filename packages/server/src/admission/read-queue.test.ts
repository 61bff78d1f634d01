// Tests the admission of reads in simulated time, with reads that grow step by step and clients that read on command.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedTime } from '@distrokv/env';
import type { ServerCall } from '@distrokv/grpc';
import { anonymousCall } from '../test-support/anonymous-call.ts';
import { type Read, type ReadKind, ReadQueue } from './read-queue.ts';

const MIB = 1 << 20;
const BUDGET_BYTES = 128 * MIB;

interface Reader {
  isStarted: boolean;
  isDone: boolean;
  isReset: boolean;
  bytes: number;
  progress: number;
  /** The client has read the response, or has canceled the call. */
  release: () => void;
}

class Fixture {
  readonly time = new SimulatedTime();
  readonly queue = new ReadQueue(this.time.timers, BUDGET_BYTES, ({ peer }) => ({
    flow: peer.split(':')[0] as string,
    isTenant: peer.startsWith('tenant'),
  }));
  /** The most that all reads and unread responses have held at once. */
  peakBytes = 0;
  readonly #holders = new Set<Reader>();

  /** Starts a read that grows by 1 MiB per millisecond. `peer` is the user, a colon and the connection. */
  read(kind: ReadKind, peer: string, mib: number): Reader {
    let [listener, isReleased] = [(): void => {}, false];
    const release = (): void => {
      if (!isReleased) listener();
      isReleased = true;
      this.#holders.delete(reader);
    };
    const reader: Reader = { isStarted: false, isDone: false, isReset: false, bytes: 0, progress: 0, release };
    const call: ServerCall = {
      ...anonymousCall,
      peer,
      unsentBytes: 1,
      get progress() {
        return reader.progress;
      },
      onRelease: (given) => void (listener = given),
      reset() {
        reader.isReset = true;
        release();
      },
    };
    const read: Read<undefined, void> = async (_request, _call, memory) => {
      reader.isStarted = true;
      this.#holders.add(reader);
      while (reader.bytes < mib * MIB && !isReleased) {
        await this.time.timers.sleep(1);
        reader.bytes += MIB;
        this.peakBytes = Math.max(
          this.peakBytes,
          [...this.#holders].reduce((sum, { bytes }) => sum + bytes, 0),
        );
        if (kind === 'point' || kind === 'stream') memory.reserve(reader.bytes);
        else await memory.grow(reader.bytes);
      }
      reader.isDone = true;
    };
    Promise.resolve(this.queue.admit(kind, undefined, call, read, read)).catch(() => {});
    return reader;
  }

  /** Advances time while the clients of `readers` read their responses. */
  async serve(readers: readonly Reader[], ms: number): Promise<void> {
    for (let i = 0; i < ms; i += 5) {
      await this.time.advance(5);
      for (const reader of readers) if (reader.isDone) reader.release();
    }
  }
}

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const doneOf = (readers: readonly Reader[]): number => readers.filter(({ isDone }) => isDone).length;

test('thirty large lists all finish within half of the budget and one response, and delay no other user', async () => {
  const f = new Fixture();
  const lists = times(30, (i) => f.read('scan', `shop:${i % 3}`, 40));
  await f.serve(lists, 100);
  const quiet = [f.read('scan', 'billing:0', 5), f.read('point', 'billing:0', 1), f.read('point', 'shop:0', 1)];
  await f.serve([...lists, ...quiet], 10);
  assert.equal(doneOf(quiet), 3);
  await f.serve(lists, 2000);
  assert.equal(doneOf(lists), 30);
  // Each read exceeds the share by at most one step.
  assert.ok(f.peakBytes <= BUDGET_BYTES / 2 + (30 + 40 + 7) * MIB, `${f.peakBytes / MIB} MiB`);
  assert.equal(f.queue.budget.usedBytes, 0);
});

test('a user who reads its responses slowly holds one oversized response, and delays those of others only briefly', async () => {
  const f = new Fixture();
  const unread = times(5, (i) => f.read('scan', `shop:${i}`, 200));
  await f.time.advance(300);
  const other = f.read('scan', 'billing:0', 200);
  for (let i = 0; i < 10; i++) await f.time.advance(1000).then(() => unread.forEach((reader) => reader.progress++));
  assert.deepEqual([doneOf(unread), other.isDone], [1, true]);
  for (const reader of [...unread, other]) reader.release();
  await f.time.advance(10);
  assert.deepEqual([doneOf(unread), f.queue.budget.usedBytes], [5, 0]);
});

test('a connection that reads no responses blocks itself, but not the other connections of its user', async () => {
  const f = new Fixture();
  const stuck = times(1000, () => f.read('point', 'shop:0', 1));
  await f.time.advance(100);
  assert.ok(f.peakBytes <= BUDGET_BYTES / 2 + 32 * MIB, `${f.peakBytes / MIB} MiB`);
  const healthy = times(3, () => f.read('point', 'shop:1', 1));
  await f.serve(healthy, 30);
  assert.equal(doneOf(healthy), 3);
  const canceled = stuck.splice(500);
  for (const reader of canceled) reader.release();
  await f.serve(stuck, 500);
  assert.deepEqual([doneOf(stuck), canceled.some(({ isStarted }) => isStarted)], [500, false]);
});

test("a tenant's unread responses are bounded, however many connections it has", async () => {
  for (const kind of ['point', 'scan', 'stream'] as const) {
    const f = new Fixture();
    for (const pauseMs of [5, 0])
      for (let i = 0; i < 200; i++) {
        f.read(kind, `tenant:${pauseMs}-${i}`, 1);
        if (pauseMs > 0) await f.time.advance(pauseMs);
      }
    await f.time.advance(1000);
    assert.ok(f.peakBytes < BUDGET_BYTES / 2, `${kind}: ${f.peakBytes / MIB} MiB`);
    const other = f.read(kind, 'other:1', 10);
    await f.time.advance(20);
    assert.ok(other.isDone, kind);
  }
});

test('unread streams of many clients stay near the budget, and are reset only if they keep another from starting', async () => {
  const f = new Fixture();
  const open = async (count: number): Promise<Reader[]> => {
    const readers = [];
    for (let i = 0; i < count; i++) {
      readers.push(f.read('stream', `client-${count}-${i}:1`, 2));
      await f.time.advance(5);
    }
    return readers;
  };
  await open(60);
  await f.time.advance(60_000);
  const later = await open(30);
  assert.equal(doneOf(later), 4, 'the first ones still hold their memory');
  await f.time.advance(5100);
  assert.equal(doneOf(later), 30);
  assert.ok(f.peakBytes < 1.25 * BUDGET_BYTES, `${f.peakBytes / MIB} MiB`);
});

test('a client can read several streams in step, whatever they hold', async () => {
  const f = new Fixture();
  const streams: Reader[] = [];
  for (let i = 0; i < 16; i++) {
    streams.push(f.read('stream', 'tenant:1', 10));
    await f.time.advance(20);
  }
  assert.ok(streams.every(({ isStarted }) => isStarted));
});

test('a response that is read from memory counts until it has been sent', () => {
  const { queue } = new Fixture();
  const read: Read<number, void> = (bytes, _call, memory) => memory.reserve(bytes);
  for (const bytes of [100, MIB]) void queue.admit('point', bytes, { ...anonymousCall, onRelease: () => {} }, read, read);
  assert.equal(queue.budget.usedBytes, 100 + MIB);
});

for (const kind of ['point', 'scan', 'txn', 'stream'] as const) {
  test(`a ${kind} that keeps other connections waiting is reset if it is unread, but not if it is read slowly`, async () => {
    const f = new Fixture();
    const readers = times(100, (i) => f.read(kind, `tenant:${i}`, 1));
    await f.time.advance(100);
    const [unread, ...slow] = readers.filter(({ isDone }) => isDone);
    for (let second = 0; second < 7; second++) {
      for (const reader of readers) if (reader !== unread) reader.progress++;
      await f.time.advance(1000);
    }
    assert.deepEqual([unread?.isReset, slow.length > 0, slow.some(({ isReset }) => isReset)], [true, true, false]);
  });

  if (kind !== 'stream')
    test(`one stalled connection of a tenant does not delay a ${kind} on another`, async () => {
      const f = new Fixture();
      times(3, () => f.read(kind, 'tenant:stalled', 60));
      await f.time.advance(500);
      assert.ok(f.read(kind, 'tenant:healthy', 0).isDone);
    });
}

test('the responses of writes are built a few at a time, and then neither wait for any client nor are reset', async () => {
  const f = new Fixture();
  times(30, () => f.read('txn', 'tenant:0', 40));
  times(30, (i) => f.read('scan', `frozen${i}:0`, 40));
  const writes = times(100, (i) => f.read('write', `tenant:${i % 2}`, 10));
  for (let ms = 0; ms < 3000 && !writes.every(({ isDone }) => isDone); ms++) {
    await f.time.advance(1);
    const buildingBytes = writes.reduce((sum, { isDone, bytes }) => sum + (isDone ? 0 : bytes), 0);
    assert.ok(buildingBytes < BUDGET_BYTES / 2, `${buildingBytes} bytes are being built`);
  }
  assert.ok(writes.every(({ isDone }) => isDone));
  await f.time.advance(300_000);
  assert.ok(!writes.some(({ isReset }) => isReset));
});

test('unread responses of users without a rate limit are reset while they fill the budget', async () => {
  const f = new Fixture();
  for (let i = 0; i < 300; i++) {
    f.read('point', `client-${i}:1`, 1);
    await f.time.advance(2);
  }
  await f.time.advance(7000);
  assert.ok(f.queue.budget.usedBytes < BUDGET_BYTES, `${f.queue.budget.usedBytes / MIB} MiB`);
});

test('a read that fails holds nothing, even if its call continues', async () => {
  const { queue } = new Fixture();
  const fail: Read<undefined, never> = (_request, _call, memory) => {
    memory.tryReserve(MIB);
    throw new Error('not ready');
  };
  for (const read of [fail, async (...args: Parameters<typeof fail>) => fail(...args)])
    await assert.rejects(async () => queue.admit('scan', undefined, { ...anonymousCall, onRelease: () => {} }, read, read));
  assert.equal(queue.budget.usedBytes, 0);
});
