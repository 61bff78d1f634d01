// Compares a sorted set of several chunks with an array.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { SortedStrings } from './sorted-strings.ts';

test('ranges are exact in both directions while the set grows and shrinks', () => {
  const random = seededRandom(1);
  const any = (): string => String(random.below(4000)).padStart(4, '0');
  const set = new SortedStrings('2000');
  const model = new Set(['2000']);
  const check = (): void => {
    const range = { from: random.chance(0.2) ? '' : any(), to: random.chance(0.2) ? undefined : any() };
    const expected = [...model].filter((item) => item >= range.from && (range.to === undefined || item < range.to)).sort();
    assert.deepEqual([...set.within(range, false)], expected);
    assert.deepEqual([...set.within(range, true)], expected.reverse());
  };
  for (let i = 0; i < 4000; i++) {
    const item = any();
    assert.equal(set.add(item), !model.has(item));
    model.add(item);
    if (i % 100 === 0) check();
  }
  assert.equal(set.delete('none'), false);
  for (const [i, item] of [...model].entries()) {
    if (i % 100 === 0) check();
    assert.ok(!set.isEmpty && set.delete(item));
    model.delete(item);
  }
  assert.ok(set.isEmpty);
});
