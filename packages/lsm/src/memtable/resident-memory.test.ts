// Tests that a memtable takes memory only as it fills.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Memtable } from './memtable.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

test('empty memtables take little memory, also after the process has freed some', () => {
  const [count, bytes] = [16, 16 << 20];
  // These lie between the memtables, so that malloc would reuse the memory of a freed one.
  const longLived = [];
  const before = process.memoryUsage.rss();
  for (let round = 0; round < 6; round++) {
    // The second collection waits for the memory that the first one frees on another thread.
    for (let i = 0; i < 2; i++) collect();
    const memtables = Array.from({ length: count }, () => {
      longLived.push(Buffer.allocUnsafeSlow(1 << 20));
      return new Memtable(bytes);
    });
    const grownBytes = process.memoryUsage.rss() - before;
    assert.ok(grownBytes < (memtables.length * bytes) / 4, `${count} empty memtables take ${grownBytes >> 20} MiB in round ${round}`);
  }
});
