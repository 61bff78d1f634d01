// Tests that the pages of a range hold each of its keys once.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareBytes, fromUtf8, utf8 } from './bytes.ts';
import { type PagedRange, rangePast, readPages } from './range-pages.ts';

const KEYS = ['a', 'b', 'b\0', 'b\0\0', 'ba', 'c', 'd'].map(utf8);

test('the pages of any size hold each key of the range once, in both directions', async () => {
  for (const isDescending of [false, true])
    for (let limit = 1; limit <= KEYS.length; limit++) {
      const read = async ({ key, rangeEnd }: PagedRange) => {
        const within = KEYS.filter((each) => compareBytes(key, each) <= 0 && compareBytes(each, rangeEnd) < 0);
        if (isDescending) within.reverse();
        return { kvs: within.slice(0, limit).map((each) => ({ key: each })), more: within.length > limit };
      };
      const pages = readPages({ key: utf8('b'), rangeEnd: utf8('d') }, read, (range, last) => rangePast(range, last, isDescending));
      const keys = (await Array.fromAsync(pages)).flatMap(({ kvs }) => kvs.map(({ key }) => fromUtf8(key)));
      assert.deepEqual(isDescending ? keys.reverse() : keys, ['b', 'b\0', 'b\0\0', 'ba', 'c']);
    }
});
