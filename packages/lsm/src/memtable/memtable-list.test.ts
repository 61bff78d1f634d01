// Tests which buffers of flushed memtables are reused, and how they are counted.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { Memtables } from './memtable-list.ts';
import { PendingEntry } from './pending-entry.ts';

/** The size of a memtable under a low memory limit. */
const LIMIT_BYTES = 16 << 20;
const VALUE = new Uint8Array(10_000);

/** Fills `share` of the active memtable and flushes it. Returns the buffer that it used. */
function fillAndFlush(memtables: Memtables, share: number): ArrayBufferLike {
  const { active } = memtables;
  for (let i = 0; active.byteLength < share * LIMIT_BYTES; i++) active.insert(PendingEntry.of(1, utf8(`key ${i}`), i + 1, VALUE));
  active.publish();
  const { arena } = active.share();
  memtables.freeze(0);
  memtables.removeFlushed();
  return arena;
}

test('under a trickle of writes, an idle engine alternates between two buffers', () => {
  const memtables = new Memtables(LIMIT_BYTES, 0, []);
  const buffers = new Set<ArrayBufferLike>();
  for (let flush = 0; flush < 10; flush++) {
    memtables.releaseIdleMemory();
    buffers.add(fillAndFlush(memtables, 0.3));
    assert.ok(memtables.activeBytes < 0.01 * LIMIT_BYTES, 'a lightly used buffer is no reason to flush again');
  }
  assert.equal(buffers.size, 2);
  assert.equal(Math.round((10 * memtables.residentBytes) / LIMIT_BYTES), 6);
});

test('an idle engine gives up the buffers that a burst has filled, even if their last memtable was small', () => {
  const memtables = new Memtables(LIMIT_BYTES, 0, []);
  for (const share of [1, 1, 0.1]) fillAndFlush(memtables, share);
  assert.ok(memtables.residentBytes >= 2 * LIMIT_BYTES);
  memtables.releaseIdleMemory();
  assert.ok(memtables.activeBytes >= LIMIT_BYTES, 'the active buffer is worth a flush');
  fillAndFlush(memtables, 0.01);
  assert.ok(memtables.residentBytes < 0.01 * LIMIT_BYTES);
});
