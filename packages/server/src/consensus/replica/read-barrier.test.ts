// Which read index responses release which reads, when responses are slow or lost.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logIndex, seededRandom } from '@distrokv/base';
import { ReadBarrier } from './read-barrier.ts';

function setUp() {
  let nowMs = 0;
  const contexts: number[] = [];
  const outcomes: string[] = [];
  const readIndex = (context: number): 'asked' => {
    contexts.push(context);
    return 'asked';
  };
  const options = { random: seededRandom(1), timeoutMs: 7000, retryMs: 500, now: () => nowMs, readIndex, onServed: () => {} };
  const barrier = new ReadBarrier(options, logIndex(1));
  return {
    contexts,
    read(name: string): void {
      barrier.wait().then(
        () => outcomes.push(name),
        () => outcomes.push(`${name} failed`),
      );
      barrier.flush();
    },
    tick(count: number): void {
      for (let i = 0; i < count; i++) {
        nowMs += 100;
        barrier.tick();
      }
    },
    /** Answers the request with this position, and returns the reads that have ended since the last answer. */
    async answer(position: number): Promise<string[]> {
      barrier.onReadIndex(contexts[position] ?? assert.fail('there was no such request'), logIndex(1));
      await Promise.resolve();
      return outcomes.splice(0);
    },
  };
}

test('a response counts after its request has been repeated', async () => {
  const barrier = setUp();
  barrier.read('a');
  barrier.tick(12);
  assert.equal(barrier.contexts.length, 3);
  assert.deepEqual(await barrier.answer(0), ['a']);
  barrier.tick(12);
  assert.equal(barrier.contexts.length, 3, 'nothing is left to ask for');
});

test('a read does not wait for a slow round, and only a round that began after it releases it', async () => {
  const barrier = setUp();
  for (const name of ['a', 'b', 'c']) {
    barrier.read(name);
    barrier.tick(1);
  }
  assert.deepEqual(await barrier.answer(1), ['a', 'b']);
  assert.deepEqual(await barrier.answer(0), []);
  assert.deepEqual(await barrier.answer(2), ['c']);
});

test('reads that arrive just after a round has started share the next one', async () => {
  const barrier = setUp();
  for (const name of ['a', 'b', 'c']) barrier.read(name);
  assert.equal(barrier.contexts.length, 1);
  assert.deepEqual(await barrier.answer(0), ['a']);
  assert.deepEqual(await barrier.answer(1), ['b', 'c']);
});

test('requests are repeated only until their reads have expired', async () => {
  const barrier = setUp();
  barrier.read('a');
  barrier.tick(70);
  const { length } = barrier.contexts;
  barrier.tick(20);
  assert.equal(barrier.contexts.length, length);
  assert.deepEqual(await barrier.answer(0), ['a failed']);
});
