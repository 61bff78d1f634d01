// Tests, with a fake clock, when reads run synchronously and when they go to the thread pool or the next iteration.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { createNodeEnv } from '@distrokv/env';
import { DiskReadPolicy } from './disk-read-policy.ts';

/**
 * Creates a policy with a fake clock. The test sets the duration of each read and ends event-loop iterations by hand.
 */
function setUp(diskReads: () => number | undefined = () => undefined, onFirstSlowDisk?: () => void) {
  let nowMs = 0;
  let deferred: (() => void)[] = [];
  const { timers } = createNodeEnv();
  const policy = new DiskReadPolicy(
    { monotonicMs: () => nowMs, wallMs: () => 0 },
    { ...timers, defer: (callback) => void deferred.push(callback) },
    diskReads,
    onFirstSlowDisk,
  );
  return {
    /** Returns whether the read ran synchronously. */
    read: (ms: number, meanwhile = () => {}) => {
      if (policy.begin() !== 'now') return false;
      meanwhile();
      nowMs += ms;
      policy.end();
      return true;
    },
    /** Like `read`, for a read whose system call is followed by `decodeMs` of work. */
    readAndDecode: (ms: number, decodeMs: number) => {
      if (policy.begin() !== 'now') return false;
      nowMs += ms;
      policy.onReturned();
      nowMs += decodeMs;
      policy.end();
      return true;
    },
    isDiskSlow: () => policy.isDiskSlow(),
    wait: (ms: number) => void (nowMs += ms),
    endIteration: () => {
      const callbacks = deferred;
      deferred = [];
      assert.ok(callbacks.length <= 1, 'at most one callback is deferred per iteration');
      for (const callback of callbacks) callback();
    },
  };
}

test('fast reads run synchronously for up to 5 ms per event-loop iteration', () => {
  const { read, endIteration } = setUp();
  for (let iteration = 0; iteration < 3; iteration++) {
    let blocked = 0;
    for (let i = 0; i < 2000; i++) if (read(1 / 256)) blocked++;
    assert.equal(blocked, 1280);
    endIteration();
  }
});

test('the disk counts as slow after reads of a millisecond, but not after the single long reads of a fast disk or a busy machine', () => {
  const { read, wait, endIteration, isDiskSlow } = setUp();
  const readAlone = (ms: number): void => {
    wait(9000);
    assert.ok(read(ms));
    endIteration();
  };
  for (let i = 0; i < 20; i++) {
    readAlone(i % 4 < 3 ? 70 : 0.2);
    assert.equal(isDiskSlow(), false);
  }
  for (let i = 0; i < 20; i++) readAlone(i < 19 ? 8 : 0.2);
  assert.equal(isDiskSlow(), false);
  for (let i = 0; i < 32; i++) readAlone(1);
  assert.equal(isDiskSlow(), true);
  wait(10_000);
  assert.equal(isDiskSlow(), false);
});

test('a slow disk is reported once', (t) => {
  const report = t.mock.fn();
  const { read, wait, endIteration } = setUp(undefined, report);
  const counts = Array.from({ length: 6 }, () => {
    read(60);
    wait(60_000);
    endIteration();
    return report.mock.callCount();
  });
  assert.deepEqual(counts, [0, 0, 0, 1, 1, 1]);
});

test('a slow disk is noticed although most reads come from the page cache and are not fast', () => {
  let diskReads = 0;
  const { read, wait, endIteration, isDiskSlow } = setUp(() => diskReads);
  for (let i = 0; i < 160; i++) {
    wait(1000);
    assert.ok(i % 5 === 0 ? read(2, () => diskReads++) : read(0.1));
    endIteration();
  }
  assert.equal(isDiskSlow(), true);
  for (let i = 0; i < 20; i++) {
    wait(1000);
    assert.ok(read(i % 2 === 0 ? 2 : 0.1));
    endIteration();
  }
  assert.equal(isDiskSlow(), false, 'reads from the page cache do not keep it slow');
});

test('a slow read sends the following reads to the background, in proportion to its duration', () => {
  for (const [ms, expected] of [
    [0.04, 0],
    [0.1, 50],
    [1, 500],
    [10_000, 4096],
  ] as const) {
    const { read, endIteration } = setUp();
    assert.ok(read(ms));
    endIteration();
    let background = 0;
    while (!read(0)) background++;
    assert.equal(background, expected, `after ${ms} ms`);
  }
});

test('rare reads return from the background after a hundred times the duration of the slow one', () => {
  const { read, wait, endIteration } = setUp();
  assert.ok(read(4));
  endIteration();
  wait(390);
  assert.ok(!read(0));
  wait(10);
  assert.ok(read(0));
});

test('slow reads without disk activity send nothing to the background until there are too many in a row', () => {
  let diskReads: number | undefined = 7;
  const { read, endIteration } = setUp(() => diskReads);
  const slowReads = (count: number): boolean[] =>
    Array.from({ length: count }, () => {
      endIteration();
      return read(4);
    });
  for (let i = 0; i < 3; i++) {
    diskReads += 100; // Another thread has read from the disk.
    assert.ok(slowReads(7).every((blocked) => blocked));
    endIteration();
    assert.ok(read(0.003), 'a fast read runs synchronously');
  }
  assert.ok(slowReads(8).every((blocked) => blocked));
  assert.ok(!slowReads(1)[0], 'a disk that the OS does not count is detected');
  while (!read(0));
  endIteration();
  assert.ok(read(4, () => void (diskReads = 1000)));
  assert.ok(!slowReads(1)[0], 'a counted disk read is detected');
  while (!read(0));
  diskReads = undefined;
  assert.deepEqual(slowReads(2), [true, false], 'without a counter, every slow read is a disk read');
});

test('slow decoding uses up the budget of an iteration, but sends no read to the background', () => {
  const { readAndDecode, endIteration } = setUp();
  for (let iteration = 0; iteration < 20; iteration++) {
    let reads = 0;
    while (readAndDecode(1 / 256, 1)) reads++;
    assert.equal(reads, 5);
    endIteration();
  }
  assert.ok(readAndDecode(1, 0));
  assert.ok(!readAndDecode(0, 0), 'a slow system call still counts');
});

test('the slow reads of a process that has just started are not taken for a disk that the OS does not count', () => {
  const { read, endIteration } = setUp(() => 0);
  for (let i = 0; i < 1000; i++) {
    assert.ok(read(i % 4 === 0 ? 0.1 : 2), `read ${i}`);
    endIteration();
  }
});

test('reads that exceed the budget of an iteration wait for the next one', async () => {
  let nowMs = 0;
  const { timers } = createNodeEnv();
  const policy = new DiskReadPolicy({ monotonicMs: () => nowMs, wallMs: () => 0 }, timers, () => undefined);
  for (let iteration = 0; iteration < 3; iteration++) {
    let reads = 0;
    for (; policy.begin() === 'now'; reads++) {
      nowMs += 1 / 256;
      policy.end();
    }
    assert.equal(reads, 1280);
    assert.equal(policy.begin(), 'next-iteration');
    assert.equal(policy.nextIteration(), policy.nextIteration(), 'all waiters share one promise');
    await policy.nextIteration();
  }
});

test('page cache misses block for at most 2 µs per read on average, at any miss rate', () => {
  for (const missRate of [0.001, 0.01, 0.1, 0.5, 1]) {
    const { read, endIteration } = setUp();
    const random = seededRandom(7);
    let blockedOnMissMs = 0;
    const reads = 100_000;
    for (let i = 0; i < reads; i++) {
      const isMiss = random.chance(missRate);
      const ms = isMiss ? 0.06 + random.float() : 0.003;
      if (read(ms) && isMiss) blockedOnMissMs += ms;
      if (i % 100 === 0) endIteration();
    }
    assert.ok(
      blockedOnMissMs > 0 && blockedOnMissMs <= reads * 0.002 + 2,
      `blocked for ${blockedOnMissMs} ms at a miss rate of ${missRate}`,
    );
  }
});
