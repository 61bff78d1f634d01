// Tests that cached range summaries never change a response, and that they spare the scans that they are meant to.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, fromUtf8, seededRandom } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Command } from '../commands/table.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { type RangeFields, del, put, range } from '../test-support/requests.ts';
import { isSoak, slowTest } from '../test-support/tier.ts';

const keyOf = (n: number): string => `k/${String(n).padStart(5, '0')}`;
const all = (fields: RangeFields = {}): pb.RangeRequest => range('k/', { end: 'k0', ...fields });
const DESCEND = { sortOrder: pb.SortOrder.DESCEND };

async function storeWith(keys: number, seed = 1): Promise<StoreFixture> {
  const f = await StoreFixture.open(seed);
  await f.apply(...Array.from({ length: keys }, (_, n): Command => ({ kind: 'put', request: put(keyOf(n), 'v') })));
  return f;
}

/** A step visits a few hundred entries at most, so the number of steps measures how much of the range was read. */
function measure(f: StoreFixture, request: pb.RangeRequest): { response: pb.RangeResponse; steps: number } {
  const read = f.rangeSteps(request);
  for (let steps = 1; ; steps++) {
    const step = read.steps.next();
    if (step.done === true) return { response: read.toResponse(step.value), steps };
  }
}

test('after a few writes, a count or a first page does not scan the range again', async () => {
  const f = await storeWith(10_000);
  assert.ok(measure(f, all({ countOnly: true })).steps > 30);
  for (const [i, fields] of [{ countOnly: true }, { limit: 10 }, { limit: 10, ...DESCEND }].entries()) {
    await f.put(put('other'));
    await f.put(put(keyOf(500), 'updated'));
    await f.put(put(`k/new-${i}`));
    await f.del(del(keyOf(2 * i), { end: keyOf(2 * i + 2) }));
    const { response, steps } = measure(f, all(fields));
    assert.equal(response.count, 10_000 - (i + 1));
    assert.ok(steps <= 2, `${steps} steps`);
  }
});

slowTest('a range that overlaps a counted one is scanned only at its ends', async () => {
  const f = await storeWith(20_000);
  assert.ok(measure(f, range(keyOf(100), { end: 'k0', countOnly: true })).steps > 70);
  await f.del(del(keyOf(15_000)));
  for (const [from, to, fields] of [
    [95, 20_000, { limit: 10 }],
    [3000, 19_000, { limit: 10 }],
    [0, 17_777, { countOnly: true }],
  ] as const) {
    const { response, steps } = measure(f, range(keyOf(from), { end: keyOf(to), ...fields }));
    assert.deepEqual([response.count, response.kvs.length], [to - from - 1, 'limit' in fields ? 10 : 0]);
    assert.ok(steps <= 9, `${steps} steps`);
  }
});

slowTest('concurrent first pages of overlapping ranges share the work of counting', async () => {
  const f = await storeWith(20_000);
  let reads = Array.from({ length: 20 }, (_, i) => ({ from: 500 * i, read: f.rangeSteps(range(keyOf(500 * i), { end: 'k0', limit: 1 })) }));
  let steps = 0;
  while (reads.length > 0)
    reads = reads.filter(({ from, read }) => {
      // A turn in the server's scheduler lasts about this many steps.
      for (let turn = 0; turn < 16; turn++, steps++) {
        const step = read.steps.next();
        if (step.done !== true) continue;
        assert.equal(read.toResponse(step.value).count, 20_000 - from);
        return false;
      }
      return true;
    });
  assert.ok(steps < 300, `${steps} steps, where separate scans take about 1,200`);
});

test('the head of a queue is found without passing the deleted keys around it again', async () => {
  const f = await storeWith(10_000);
  await f.del(del('k/', { end: 'k0' }));
  assert.ok(measure(f, all({ limit: 1 })).steps > 30);
  for (const n of [9000, 5000, 20]) {
    await f.put(put(keyOf(n)));
    const { response, steps } = measure(f, all({ limit: 1 }));
    assert.deepEqual([response.kvs.map(({ key }) => fromUtf8(key)), response.count], [[keyOf(n)], 1]);
    assert.ok(steps <= 3, `${steps} steps`);
    await f.del(del(keyOf(n)));
    assert.equal(measure(f, all({ limit: 1 })).steps, 1);
  }
});

slowTest('paging backward through a range costs about as much as paging forward', async () => {
  const stepsToList = async (isDescending: boolean): Promise<number> => {
    const f = await storeWith(10_000);
    let [request, total] = [all({ limit: 500, ...(isDescending && DESCEND) }), 0];
    for (let remaining = 10_000; remaining > 0; remaining -= 500) {
      const { response, steps } = measure(f, request);
      assert.equal(response.count, remaining);
      const last = response.kvs.at(-1)?.key ?? assert.fail();
      request = isDescending ? { ...request, rangeEnd: last } : { ...request, key: Buffer.concat([last, Uint8Array.of(0)]) };
      total += steps;
    }
    return total;
  };
  const [forward, backward] = [await stepsToList(false), await stepsToList(true)];
  assert.ok(backward <= 1.2 * forward, `${backward} steps backward, ${forward} forward`);
});

test('a page that is sorted without a sort order does not falsify the count of the range after it', async () => {
  const f = await storeWith(2000);
  for (const n of [0, 10]) await f.put(put(keyOf(n), 'newer'));
  const { kvs } = f.range(all({ limit: 10, sortTarget: pb.SortTarget.MOD }));
  assert.equal(fromUtf8(kvs.at(-1)?.key ?? assert.fail()), keyOf(0));
  assert.equal(f.range(range(`${keyOf(0)}\0`, { end: 'k0', countOnly: true })).count, 1999);
});

/** Computes the response from all keys of the range. */
function expected(f: StoreFixture, request: pb.RangeRequest): Pick<pb.RangeResponse, 'kvs' | 'more' | 'count'> {
  const live = f.liveKeys(request);
  const kvs = request.countOnly ? [] : live.filter(({ modRevision }) => modRevision >= request.minModRevision);
  if (request.sortOrder === pb.SortOrder.DESCEND) kvs.reverse();
  const limit = request.limit || Infinity;
  return { kvs: kvs.slice(0, limit), more: kvs.length > limit, count: live.length };
}

function streamed(f: StoreFixture, request: pb.RangeRequest): Pick<pb.RangeResponse, 'kvs' | 'more' | 'count'> {
  const { chunks } = f.store.reads.rangeChunks(request, 4096);
  const kvs = [];
  for (let step = chunks.next(); ; step = chunks.next()) {
    if (step.done === true) return { ...step.value, kvs: [...kvs, ...step.value.kvs] };
    if (Array.isArray(step.value)) kvs.push(...step.value);
  }
}

async function changeRandomly(f: StoreFixture, random: Random): Promise<void> {
  // Half of the changes are near the start of the range, where they move its first key.
  const n = random.below(random.chance(0.5) ? 8 : 1600);
  const roll = random.float();
  const { revision, compactRevision } = f.store.state;
  if (roll < 0.45) await f.put(put(keyOf(n), String(revision)));
  else if (roll < 0.7) await f.del(del(keyOf(n)));
  else if (roll < 0.8) await f.del(del(keyOf(n), { end: keyOf(n + (random.chance(0.03) ? 1600 : 5)) }));
  else if (roll < 0.88) await f.put(put('other'));
  else if (roll < 0.94) {
    await f.grant(7n, 60);
    await f.put(put(keyOf(n), 'leased', { lease: 7n }));
    f.range(all({ limit: 1 }));
    await f.revoke(7n);
  } else if (roll < 0.97) await f.flush();
  else if (revision > compactRevision) await f.compact(Math.max(compactRevision + 1, revision - random.below(4)));
}

for (const seed of isSoak ? [1, 2, 3] : [1])
  test(`responses are exact across writes, past revisions and history compaction (seed ${seed})`, async () => {
    const random = seededRandom(seed);
    const f = await storeWith(1500, seed);
    for (let round = 0; round < 120; round++) {
      for (let changes = random.below(4); changes > 0; changes--) await changeRandomly(f, random);
      const { revision, compactRevision } = f.store.state;
      let request = all({
        revision: random.chance(0.3) ? Math.max(compactRevision, revision - random.below(6)) : revision,
        limit: [0, 1, 1, 40][random.below(4)] as number,
        countOnly: random.chance(0.15),
        minModRevision: random.chance(0.15) ? 1000 : 0,
        sortOrder: [pb.SortOrder.NONE, pb.SortOrder.ASCEND, pb.SortOrder.DESCEND][random.below(3)] as pb.SortOrder,
      });
      const isDescending = request.sortOrder === pb.SortOrder.DESCEND;
      for (let page = 0; page < 2; page++) {
        const isStreamed = !isDescending && request.minModRevision === 0 && random.chance(0.3);
        const { kvs, more, count } = isStreamed ? streamed(f, request) : f.range(request);
        assert.deepEqual({ kvs, more, count }, expected(f, request), `round ${round}, page ${page}`);
        const last = kvs.at(-1)?.key;
        if (!more || last === undefined) break;
        request = isDescending ? { ...request, rangeEnd: last } : { ...request, key: Buffer.concat([last, Uint8Array.of(0)]) };
      }
    }
  });
