// Tests the estimate of a range delete's cost.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands/table.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { del, put } from '../test-support/requests.ts';
import { LARGE_DELETE_KEYS } from './range-cost.ts';

const keyOf = (i: number): string => `k${String(i).padStart(5, '0')}`;

test('the keys of range deletes are counted up to a limit, and a range of deleted keys is small again', async () => {
  const f = await StoreFixture.open();
  await f.apply(...Array.from({ length: 20_000 }, (_, i): Command => ({ kind: 'put', request: put(keyOf(i)) })));
  const count = (...ranges: [number, number][]): number =>
    f.store.reads.countKeys(ranges.map(([from, to]) => del(keyOf(from), { end: keyOf(to) })));
  assert.deepEqual([count([0, 10]), count([0, 10], [50, 70]), count([10, 0]), count([0, 20_000])], [10, 30, 0, LARGE_DELETE_KEYS]);
  // The second delete passes the keys that the first has removed, and records the gap.
  for (const end of [19_000, 19_005]) await f.del(del(keyOf(0), { end: keyOf(end) }));
  assert.ok(count([0, 19_010]) < LARGE_DELETE_KEYS);
});

test('previous values count only if they are requested', async () => {
  const f = await StoreFixture.open();
  await f.put(put('a', 'x'.repeat(10 << 12)));
  const count = (prevKv: boolean): number => f.store.reads.countKeys([{ ...del('a', { end: 'b' }), prevKv }]);
  assert.deepEqual([count(false), count(true)], [1, 11]);
});
