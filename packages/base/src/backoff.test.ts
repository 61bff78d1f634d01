// Tests the delays of a backoff.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Backoff } from './backoff.ts';

const take = (backoff: Backoff, count: number) => Array.from({ length: count }, () => backoff.nextMs());

test('the delays double up to the maximum, and start again after a reset', () => {
  const backoff = new Backoff({ firstMs: 10, maxMs: 50 });
  assert.deepEqual([take(backoff, 5), backoff.failures], [[10, 20, 40, 50, 50], 5]);
  backoff.reset();
  assert.deepEqual([take(backoff, 2), backoff.failures], [[10, 20], 2]);
  backoff.reset(1);
  assert.deepEqual(take(backoff, 2), [1, 2]);
});

test('the maximum bounds the first delay too, and jitter does not add up', () => {
  assert.deepEqual(take(new Backoff({ firstMs: 100, maxMs: 30 }), 2), [30, 30]);
  assert.deepEqual(take(new Backoff({ firstMs: 10, maxMs: 100, factor: 3, jitter: (ms) => ms / 2 }), 4), [5, 15, 45, 50]);
});
