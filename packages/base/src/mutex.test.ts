// Tests the order of a mutex's operations, and that a failure stays with its caller.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Mutex } from './mutex.ts';

test('operations run one at a time, in order, also after a failure', async () => {
  const mutex = new Mutex();
  const events: string[] = [];
  const run = (name: string) =>
    mutex.run(async () => {
      events.push(`${name} starts`);
      await nextTurn();
      events.push(`${name} ends`);
      if (name === 'a') throw new Error('a failed');
      return name;
    });
  const [first, second] = [run('a'), run('b')];
  await assert.rejects(first, /a failed/);
  assert.equal(await second, 'b');
  assert.deepEqual(events, ['a starts', 'a ends', 'b starts', 'b ends']);
});

test('idle also waits for an operation that is added meanwhile', async () => {
  const mutex = new Mutex();
  let hasEnded = false;
  const later = async () => {
    await nextTurn();
    hasEnded = true;
  };
  void mutex.run(async () => {
    await nextTurn();
    void mutex.run(later);
  });
  await mutex.idle();
  assert.ok(hasEnded);
});
