import assert from 'node:assert/strict';
import { test } from 'node:test';
import { copyRange } from './byte-ranges.ts';

const numbered = (length: number): Uint8Array => Uint8Array.from({ length }, (_, n) => n + 1);

test('copyRange copies exactly the range, also from and to shared memory', () => {
  for (const length of [0, 1, 64, 65, 200])
    for (const Memory of [ArrayBuffer, SharedArrayBuffer]) {
      const into = new Uint8Array(new Memory(length + 2));
      assert.equal(copyRange(numbered(length), 0, length, into, 1), length + 1);
      const back = new Uint8Array(length + 2).fill(255);
      copyRange(into, 0, into.length, back, 0);
      assert.deepEqual([...back], [0, ...numbered(length), 0]);
    }
});

test('copyRange moves a long range within one array in either direction', () => {
  for (const at of [0, 9, 11, 20]) {
    const bytes = numbered(120);
    copyRange(bytes, 10, 110, bytes, at);
    assert.deepEqual(bytes, numbered(120).copyWithin(at, 10, 110));
  }
});

test('copyRange rejects a long range that does not fit, and writes nothing', () => {
  const into = new Uint8Array(100);
  assert.throws(() => copyRange(numbered(99), 0, 100, into, 0), RangeError);
  assert.throws(() => copyRange(numbered(100), 0, 100, into, 1), RangeError);
  assert.deepEqual(into, new Uint8Array(100));
});
