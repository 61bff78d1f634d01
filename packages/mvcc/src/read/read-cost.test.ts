// Tests that a read costs what it returns, in reads from value files and in scan steps, and that seeking past gaps of
// deleted keys never changes a response.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forceYields, fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { VALUE_PREFIX_BYTES } from '@distrokv/lsm';
import { browse, etcdserverpb as pb } from '@distrokv/proto';
import type { Command } from '../commands/table.ts';
import { runSteps } from '../steps.ts';
import { RecordHead } from '../storage/record.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { type RangeFields, del, put, range } from '../test-support/requests.ts';
import { listSteps } from './browse.ts';
import { isSoak, slowTest } from '../test-support/tier.ts';

const keyOf = (n: number): string => `k/${String(n).padStart(5, '0')}`;
const all = (fields: RangeFields = {}): pb.RangeRequest => range('k/', { end: 'k0', ...fields });
const DESCEND = { sortOrder: pb.SortOrder.DESCEND };
const putEach = (keys: number, value: string): Command[] =>
  Array.from({ length: keys }, (_, n) => ({ kind: 'put', request: put(keyOf(n), value) }));

test('the longest record header fits in the prefix of a separated value', () => {
  const head = new RecordHead();
  Object.assign(head, { createRevision: Number.MAX_SAFE_INTEGER, version: Number.MAX_SAFE_INTEGER, lease: -1n });
  assert.ok(head.write() <= VALUE_PREFIX_BYTES);
});

test('only the values that a request returns or compares are read', async () => {
  const f = await StoreFixture.open();
  for (let version = 0; version < 5; version++) await f.apply(...putEach(50, String(version).repeat(2000)));
  await f.flush();
  const valuesRead = async (work: () => unknown): Promise<number> => {
    await f.crashAndRecover(); // Empties the caches.
    let reads = 0;
    f.env.fs.onOperation = ({ kind, path }) => void (reads += Number(kind === 'read' && path.endsWith('.val')));
    await work();
    return reads;
  };
  const compare = (target: pb.CompareTarget, rangeEnd: string): pb.TxnRequest =>
    pb.TxnRequest.create({
      compare: [pb.Compare.create({ key: utf8(keyOf(1)), rangeEnd: utf8(rangeEnd), target, result: pb.CompareResult.GREATER })],
    });
  const list = (): unknown => {
    const scope = { spans: [{ from: utf8('k/'), to: utf8('k0') }], isPastDeadline: () => false };
    return runSteps(
      f.store.reads.walk(0, (kv, at) => listSteps({ kv, at, ...scope }, browse.ListRequest.create({ prefix: utf8('k/') }))).steps,
    );
  };
  const cases: readonly (readonly [string, number, () => unknown])[] = [
    ['a count', 0, () => assert.equal(f.range(all({ countOnly: true })).count, 50)],
    ['a key-only list', 0, () => assert.equal(f.range(all({ keysOnly: true })).kvs[7]?.version, 5)],
    ['a key-only get', 0, () => assert.equal(f.range(range(keyOf(3), { keysOnly: true })).kvs[0]?.version, 5)],
    ['a first page', 11, () => assert.equal(f.range(all({ limit: 10 })).count, 50)],
    ['a descending page', 11, () => assert.equal(f.range(all({ limit: 10, ...DESCEND })).count, 50)],
    ['a filtered list', 2, () => assert.equal(f.range(all({ minModRevision: f.store.state.revision - 1 })).kvs.length, 2)],
    ['a Browse list', 0, list],
    ['a compare of a revision', 0, () => f.txn(compare(pb.CompareTarget.MOD, ''))],
    ['a compare of a range', 0, () => f.txn(compare(pb.CompareTarget.VERSION, 'k0'))],
    ['a compare of a value', 1, () => f.txn(compare(pb.CompareTarget.VALUE, ''))],
    ['a put', 0, () => f.put(put(keyOf(4), 'small'))],
    ['a range delete', 0, () => f.del(del('k/', { end: 'k0' }))],
  ];
  for (const [what, expected, work] of cases) assert.equal(await valuesRead(work), expected, what);
});

function stepsOf(f: StoreFixture, request: pb.RangeRequest): number {
  const { steps } = f.rangeSteps(request);
  let count = 1;
  while (steps.next().done !== true) count++;
  return count;
}

test('a key with many versions does not end the step of a scan', async () => {
  const f = await StoreFixture.open();
  for (let version = 0; version < 40; version++) await f.apply(...putEach(200, String(version)));
  const steps = stepsOf(f, all());
  assert.ok(steps <= 10, `${steps} steps`);
  assert.deepEqual(
    f.range(all()).kvs.map(({ value }) => fromUtf8(value)),
    Array(200).fill('39'),
  );
});

test('a page that needs no count does not scan the rest of the range, and leaves no wrong count behind', async () => {
  const f = await StoreFixture.open();
  await f.apply(...putEach(3000, 'v'));
  for (const sortOrder of [pb.SortOrder.ASCEND, pb.SortOrder.DESCEND]) {
    const first = f.store.reads.rangeSteps(all({ limit: 10, sortOrder }), undefined, undefined, { skipsCount: true }).steps.next();
    assert.ok(first.done === true);
    assert.deepEqual([first.value.kvs.length, first.value.more, first.value.count], [10, true, 11]);
  }
  assert.equal(f.range(all({ limit: 10 })).count, 3000);
});

test('the count of a few keys with many versions is cached', async () => {
  const f = await StoreFixture.open();
  for (let version = 0; version < 20; version++) await f.apply(...putEach(100, String(version)));
  assert.equal(f.range(all({ countOnly: true })).count, 100);
  assert.deepEqual(
    [...f.store.reads.caches.summaries.all()].map(({ count }) => count),
    [100],
  );
});

test('the pass that measures a range reads no value', async () => {
  const f = await StoreFixture.open();
  await f.apply(...putEach(50, 'v'.repeat(2000)));
  await f.flush();
  await f.crashAndRecover();
  let [reads, bytes] = [0, 0];
  f.env.fs.onOperation = ({ kind, path }) => void (reads += Number(kind === 'read' && path.endsWith('.val')));
  const { first, close } = f.store.reads.rangeTwice(all(), 1 << 20, { measure: (_pair, valueBytes) => void (bytes += valueBytes) });
  for (const step of first) await step;
  close();
  assert.deepEqual([reads, bytes], [0, 100_000]);
});

test('deleted keys are scanned once, wherever they lie and whichever range crosses them next', async () => {
  const f = await StoreFixture.open();
  await f.apply(...putEach(30_000, 'v'));
  for (const n of [0, 10_000, 20_000]) await f.del(del(keyOf(n + 1), { end: keyOf(n + 9999) }));
  assert.ok(stepsOf(f, all()) > 100);
  await f.put(put('other'));
  for (const request of [all(), all(DESCEND), range(keyOf(5), { end: keyOf(25_000) }), all({ limit: 1, ...DESCEND })]) {
    const steps = stepsOf(f, request);
    assert.ok(steps <= 8, `${steps} steps`);
  }
});

slowTest('a scan that meets a new key in a gap still skips the rest of that gap', async () => {
  for (const request of [all(), all(DESCEND)]) {
    const f = await StoreFixture.open();
    await f.apply(...putEach(30_000, 'v'));
    await f.del(del('k/', { end: 'k0' }));
    stepsOf(f, all());
    for (const n of [2000, 28_000]) await f.put(put(keyOf(n)));
    const steps = stepsOf(f, request);
    assert.ok(steps <= 8, `${steps} steps`);
  }
});

for (const seed of isSoak ? [1, 2, 3] : [1])
  test(`scans are exact while keys appear in gaps, also within a transaction or a log entry (seed ${seed})`, async () => {
    const random = seededRandom(seed);
    const f = await StoreFixture.open(seed);
    await f.apply(...putEach(4000, 'v'));
    await f.del(del('k/', { end: 'k0' }));
    for (let round = 0; round < 100; round++) {
      const [from, to] = [keyOf(random.below(500)), keyOf(4000 - random.below(500))];
      let request = range(from, { end: to, limit: random.below(3), ...(random.chance(0.5) && DESCEND) });
      const keyInGap = (): string => keyOf(random.below(4000));
      const read = { request: { case: 'requestRange', value: request } } as const;
      const txn = pb.TxnRequest.create({ success: [read, { request: { case: 'requestPut', value: put(keyInGap()) } }, read] });
      let response: pb.RangeResponse | undefined;
      if (random.chance(0.4)) {
        const results = await f.apply({ kind: 'put', request: put(keyInGap()) }, { kind: 'txn', request: txn });
        response = (results[1] as pb.TxnResponse).responses[2]?.response?.value as pb.RangeResponse;
      } else if (random.chance(0.3)) request = { ...request, revision: f.store.state.revision - random.below(2) };
      response ??= f.range(request);
      const live = f.liveKeys(request).map(({ key }) => fromUtf8(key));
      if (request.sortOrder === pb.SortOrder.DESCEND) live.reverse();
      const found = response.kvs.map(({ key }) => fromUtf8(key));
      assert.deepEqual([found, response.count], [live.slice(0, request.limit || Infinity), live.length], `round ${round}`);
      if (random.chance(0.4)) await f.del(del('k/', { end: 'k0' }));
    }
  });

test('keys with many versions are counted in shorter segments', async () => {
  const f = await StoreFixture.open();
  for (let version = 0; version < 10; version++) await f.apply(...putEach(700, String(version)));
  await f.flush();
  assert.equal(f.range(all({ limit: 1 })).count, 700);
  const counts = [...f.store.reads.caches.segments.all()].map(({ count }) => count);
  assert.ok(counts.length >= 3 && counts.every((count) => count < 250), `segments of ${counts.join(', ')} keys`);
  assert.equal(f.range(range(keyOf(123), { end: keyOf(678), limit: 1 })).count, 555);
});

test('a page leaves out the keys that lack a text, and one that ends early tells where to continue', async (t) => {
  const f = await StoreFixture.open();
  await f.apply(...putEach(300, 'v'));
  const read = (fields: RangeFields): [string[], boolean] => {
    const hints = { skipsCount: true, keyContains: utf8('77') };
    const { kvs, more } = runSteps(f.store.reads.rangeSteps(all(fields), undefined, undefined, hints).steps);
    return [kvs.map(({ key }) => fromUtf8(key)), more];
  };
  assert.deepEqual(read({ limit: 3 }), [[77, 177, 277].map(keyOf), false]);
  assert.deepEqual(read({ limit: 2, ...DESCEND }), [[277, 177].map(keyOf), true]);
  assert.equal(f.range(all({ limit: 3 })).count, 300);
  forceYields((point) => point === 'step');
  t.after(() => forceYields(undefined));
  assert.deepEqual(read({ limit: 3 }), [[keyOf(1)], true]);
});
