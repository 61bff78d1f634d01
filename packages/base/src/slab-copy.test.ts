// A slab hands out separate zeroed arrays, also after its buffer has been transferred.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Slab } from './slab-copy.ts';

const LENGTHS = [0, 1, 64, 65, 2047, 2048, 2049, 8192, 9000];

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

  test(`${method} works after a transfer, which leaves other slabs alone`, () => {
    const [slab, other] = [new Slab(), new Slab()];
    for (const length of LENGTHS) {
      const [moved, kept] = [slab[method](100), other[method](100)];
      structuredClone(moved, { transfer: [moved.buffer as ArrayBuffer] });
      assert.deepEqual([moved.length, kept.length, slab[method](length).length], [0, 100, length]);
    }
  });
}
