// A slab hands out separate zeroed arrays, whose buffer cannot be transferred.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY } from './bytes.ts';
import { Slab } from './slab-copy.ts';

const LENGTHS = [0, 1, 64, 65, 2047, 2048, 2049, 8192, 9000];

/** Node throws for a buffer that must not be transferred. */
function attemptTransfer(bytes: Uint8Array): void {
  try {
    structuredClone(bytes, { transfer: [bytes.buffer as ArrayBuffer] });
  } catch (error) {
    assert.equal((error as Error).name, 'DataCloneError');
  }
}

test('no transfer detaches the shared empty array', () => {
  attemptTransfer(EMPTY);
  assert.deepEqual(EMPTY.slice(), new Uint8Array(0));
});

for (const method of ['allocate', 'allocateOffHeap'] as const) {
  test(`${method} returns zeroed arrays that do not overlap`, () => {
    const slab = new Slab();
    const arrays = [...LENGTHS, ...LENGTHS, ...LENGTHS].map((length, i) => {
      const array = slab[method](length);
      assert.deepEqual(array, new Uint8Array(length));
      return array.fill(i + 1);
    });
    for (const [i, array] of arrays.entries()) assert.deepEqual(array, new Uint8Array(array.length).fill(i + 1));
  });

  test(`no transfer empties the other arrays of ${method}`, () => {
    const slab = new Slab();
    const [moved, kept] = [slab[method](100), slab[method](100)];
    attemptTransfer(moved);
    assert.equal(kept.length, 100);
  });
}
