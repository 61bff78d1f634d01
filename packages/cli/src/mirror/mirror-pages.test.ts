// Tests paging through keys of different shapes, and what that costs a server that counts every range.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY, type Random, compareBytes, equalBytes, partitionPoint, seededRandom, utf8 } from '@distrokv/base';
import { etcdserverpb as pb, mvccpb } from '@distrokv/client';
import { pairsWithPrefix } from './mirror-pages.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
/** Values of this size make pages of 20 keys, so that few keys are many pages. */
const value = new Uint8Array(200 << 10);

const shapes: Readonly<Record<string, (i: number, random: Random) => Uint8Array>> = {
  numbers: (i) => utf8(`app/${1e6 + i}`),
  folders: (i, random) => utf8(`/registry/pods/team-${random.below(50)}/deployment-${i}`),
  'extreme bytes': (_, random) => Uint8Array.from({ length: random.between(1, 14) }, () => random.between(-2, 1) & 0xff),
};

for (const [shape, keyOf] of Object.entries(shapes))
  test(`a scan of ${shape} yields every key once, at a cost that is linear in the keys (seed ${SEED})`, async () => {
    const random = seededRandom(SEED);
    const sorted = Array.from({ length: 10_000 }, (_, i) => keyOf(i, random)).sort(compareBytes);
    const keys = sorted.filter((key, i) => !equalBytes(key, sorted[i - 1] ?? EMPTY));
    const indexOf = (bound: Uint8Array): number => partitionPoint(keys, (key) => compareBytes(key, bound) < 0);
    for (const prefix of [EMPTY, (keys[random.below(keys.length)] ?? EMPTY).subarray(0, 2), (keys.at(-1) ?? EMPTY).subarray(0, 1)]) {
      let [counted, requests] = [0, 0];
      const found: Uint8Array[] = [];
      const scan = pairsWithPrefix(prefix, async (from, { rangeEnd, limit }) => {
        const [start, end] = [indexOf(from), equalBytes(rangeEnd, Uint8Array.of(0)) ? keys.length : indexOf(rangeEnd)];
        counted += end - start;
        requests++;
        const kvs = keys.slice(start, Math.min(end, start + limit)).map((key) => mvccpb.KeyValue.create({ key, value }));
        return pb.RangeResponse.create({ kvs, count: end - start, more: end - start > limit });
      });
      for await (const { key } of scan) found.push(key);
      const expected = keys.filter((key) => equalBytes(key.subarray(0, prefix.length), prefix));
      assert.deepEqual(found, expected);
      // Pages that extend to the end of the range would have each key counted about 200 times.
      assert.ok(counted <= 40 * found.length, `${counted} keys were counted for ${found.length}`);
      assert.ok(requests <= 20 + found.length / 5, `${requests} requests were made for ${found.length} keys`);
    }
  });
