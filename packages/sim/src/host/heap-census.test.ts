// Checks the comparison of two censuses, on heaps that are written out by hand.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Census, growthBetween } from './heap-census.ts';

const PLACE = 'Clock.#timers > Timer.cancel > closure';

/** A heap whose counted objects are all in one place. */
const censusOf = (counted: number[], others: number[] = []): Census => ({
  allIds: Uint32Array.from([...counted, ...others]),
  ids: Uint32Array.from(counted),
  placeOf: new Uint32Array(counted.length),
  places: PLACE,
  largest: new Uint32Array(),
});

test('a place grows by the objects that it has gained', () => {
  assert.deepEqual(growthBetween(censusOf([1, 2]), censusOf([2, 3, 4, 5])), [[PLACE, 2]]);
});

test('objects that replace others are no growth, even if other nodes have inherited the IDs of the dead', () => {
  assert.deepEqual(growthBetween(censusOf([1, 2]), censusOf([3, 4])), []);
  assert.deepEqual(growthBetween(censusOf([1, 2]), censusOf([3, 4], [1, 2])), []);
});
