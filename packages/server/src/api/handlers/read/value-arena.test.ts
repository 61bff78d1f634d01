import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ValueArena } from './value-arena.ts';

test('an arena holds its copies until it is released, and can then be used again', () => {
  const arena = new ValueArena();
  for (const size of [1000, 100_000, 5]) {
    const values = Array.from({ length: 7 }, (_, i) => new Uint8Array(size).fill(i + 1));
    assert.deepEqual(
      values.map((value) => arena.copy(value, 0, size)),
      values,
    );
    arena.release();
    assert.equal(arena.isEmpty, true);
  }
});
