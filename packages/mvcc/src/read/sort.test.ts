// Tests that the stepwise sort matches the built-in sort and that its steps are short.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { type Order, sortSteps } from './sort.ts';
import { runSteps } from '../steps.ts';

interface Item {
  readonly rank: number;
  readonly index: number;
}

const byRank: Order<Item> = { compare: (a, b) => a.rank - b.rank, bytesOf: () => 0 };

test('the result matches the built-in stable sort', () => {
  const random = seededRandom(6);
  for (const count of [0, 1, 2, 3, 7, 8, 9, 255, 256, 257, 1000, 4097])
    for (const ranks of [1, 2, 10, count + 1]) {
      const items = Array.from({ length: count }, (_, index): Item => ({ rank: random.below(ranks), index }));
      const expected = items.toSorted(byRank.compare);
      assert.deepEqual(runSteps(sortSteps(items, byRank)), expected, `${count} items of ${ranks} ranks`);
    }
  for (const sign of [1, -1]) {
    const items = Array.from({ length: 1000 }, (_, index): Item => ({ rank: sign * index, index }));
    assert.deepEqual(runSteps(sortSteps(items, byRank)), items.toSorted(byRank.compare));
  }
});

test('a step makes at most 256 comparisons, and fewer for large items', () => {
  const random = seededRandom(7);
  const items = Array.from({ length: 50_000 }, (_, index): Item => ({ rank: random.below(1_000_000), index }));
  for (const [bytes, maxComparisons] of [
    [0, 256],
    [1 << 20, 1],
  ] as const) {
    let compared = 0;
    const steps = sortSteps(items.slice(0, bytes === 0 ? 50_000 : 1000), {
      compare: (a, b) => {
        compared++;
        return a.rank - b.rank;
      },
      bytesOf: () => bytes,
    });
    for (let step = steps.next(); step.done !== true; step = steps.next()) {
      assert.ok(compared <= maxComparisons, `${compared} comparisons in a step`);
      compared = 0;
    }
  }
});
