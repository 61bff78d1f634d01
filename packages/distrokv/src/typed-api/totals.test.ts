// `sum` and `totals` of an index are exact and at one revision, or they reject.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { type IndexSums, type Store, indexed, json, text } from '@distrokv/kv';
import { memoryStore } from '../testing/index.ts';
import { setUp } from '../test-support/store-fixture.ts';

type Sale = { readonly shop: string; readonly day: number; readonly cents: number };

const revenue = { key: (sale: Sale): [string, number, number] => [sale.shop, sale.day, sale.cents], sum: 'number' } as const;
const salesIn = (kv: Store) => indexed(kv.space('sales/', json<Sale>()), { version: 1, indexes: { revenue } });
const sumOf = (sales: readonly Sale[]): number => sales.reduce((sum, { cents }) => sum + cents, 0);
const sale = (cents: number): Sale => ({ shop: 'a', day: 1, cents });

/** The names start alike, and one has the byte that ends a part. */
const SHOPS = ['a', 'a\0', 'ab', 'é'] as const;

async function checkAgainstRecords(kv: Store): Promise<void> {
  const random = seededRandom(1);
  const below = (end: number): number => Math.floor(random.float() * end);
  const all = Array.from({ length: 150 }, (): Sale => ({ shop: SHOPS[below(4)] as string, day: below(3) - 1, cents: below(20) - 5 }));
  await kv.space('sales/', json<Sale>()).setMany(all.map((each, i) => [`${i}`, each]));
  const sales = salesIn(kv);
  const index = sales.by.revenue;
  await assert.rejects(index.sum(), { kind: 'incomplete' });
  await sales.migrate();

  const groups = SHOPS.flatMap((shop) =>
    [-1, 0, 1].map((day) => {
      const some = all.filter((each) => each.shop === shop && each.day === day);
      return { key: [shop, day], count: some.length, sum: sumOf(some) };
    }),
  );
  assert.deepEqual(await index.totals({ groupBy: 2 }), groups);
  assert.deepEqual(await index.totals({ gte: ['a', 1], lt: ['ab'], groupBy: 2 }), groups.slice(2, 6));
  assert.equal(await index.sum({ prefix: ['a'] }), sumOf(all.filter(({ shop }) => shop === 'a')));
  assert.deepEqual([await index.sum({ prefix: ['none'] }), await index.totals({ prefix: ['none'], groupBy: 1 })], [0, []]);

  const revision = await sales.set('new', sale(1000));
  assert.deepEqual([await index.sum({ at: revision - 1 }), await index.sum()], [sumOf(all), sumOf(all) + 1000]);
}

test('the totals of a connected store are those of its records', async (t) => checkAgainstRecords((await setUp(t)).kv));

test('the totals of an embedded store are those of its records', async () => {
  await using kv = await memoryStore();
  await checkAgainstRecords(kv);
});

test('a sum sees one revision while an amount moves to a part of the index that it has not read yet', async (t) => {
  let afterRange = (): Promise<unknown> => Promise.resolve();
  const { kv, connect } = await setUp(t, async (path, send) => {
    const response = await send();
    if (path.endsWith('/Range')) await afterRange();
    return response;
  });
  await kv.space('sales/', json<Sale>()).setMany(Array.from({ length: 120 }, (_, i) => [`${i}`, sale(1)]));
  const sales = salesIn(kv);
  await sales.migrate();
  afterRange = () => salesIn(connect()).set('0', { ...sale(1), shop: 'z' });
  assert.equal(await sales.by.revenue.sum(), 120);
});

test('a record that has expired is not added, although its entry outlives it', async (t) => {
  const { kv, advance, count, until } = await setUp(t);
  const sales = salesIn(kv);
  await sales.migrate();
  await sales.set('kept', sale(1), { ttl: '1d' });
  await sales.set('brief', sale(10), { ttl: '2s' });
  await advance(1900);
  await until(async () => (await count('sales/')) === 1);
  assert.equal(await count('sales.index/by/'), 2);
  assert.deepEqual(await sales.by.revenue.totals({ groupBy: 1 }), [{ key: ['a'], count: 1, sum: 1 }]);
});

test('a sum is exact beyond the safe integers, or rejects', async (t) => {
  const { kv } = await setUp(t);
  const amounts = indexed(kv.space('amounts/', text), {
    version: 1,
    indexes: {
      number: { key: (digits) => Number(digits), sum: 'number' },
      widened: { key: (digits) => Number(digits), sum: 'bigint' },
      bigint: { key: (digits) => BigInt(digits) * 10n ** 20n, sum: 'bigint', unique: true },
    },
  });
  await amounts.migrate();
  const { number, widened, bigint } = amounts.by;
  assert.equal(await bigint.sum(), 0n);
  const most = BigInt(Number.MAX_SAFE_INTEGER);
  await amounts.setMany([-most, 1n - most, most].map((amount, i) => [`${i}`, `${amount}`]));
  assert.equal(await number.sum(), Number(1n - most));
  await assert.rejects(number.sum({ lt: 0 }), { code: 'too-large', message: /sum: 'bigint'/ });
  assert.deepEqual([await widened.sum({ lt: 0 }), await bigint.sum()], [1n - 2n * most, (1n - most) * 10n ** 20n]);
});

test('whatever is not a sum of whole amounts rejects', async (t) => {
  const { kv } = await setUp(t);
  const space = kv.space('sales/', json<Sale>());
  const sales = indexed(space, {
    version: 1,
    indexes: { revenue, day: { key: ({ day }) => day }, date: { key: ({ shop, day }) => [shop, new Date(day)], sum: 'number' } },
  });
  await sales.migrate();
  await sales.set('whole', sale(1));
  const untyped = sales.by as unknown as Record<keyof typeof sales.by, IndexSums<unknown>>;
  await assert.rejects(untyped.day.sum(), { name: 'TypeError', message: /no amounts/ });
  await assert.rejects(untyped.date.totals({ groupBy: 1 }), { name: 'TypeError', message: /ends in a date/ });
  await assert.rejects(untyped.revenue.sum({ gte: ['a', '1'] }), /part 2 of the bound gte is a string/);
  await assert.rejects(untyped.revenue.totals({ groupBy: 3 }), /only 3 parts/);
  for (const name of ['key', 'gt', 'lte', 'where']) await assert.rejects(untyped.revenue.sum({ [name]: ['a'] }), /unknown option/);
  assert.throws(() => indexed(space, { version: 1, indexes: { a: { keys: () => [1], sum: 'number' } as never } }), /needs a function key/);
  await sales.set('fraction', sale(0.5));
  await assert.rejects(sales.by.revenue.sum(), { code: 'unreadable', message: /"sales\/fraction"/ });
});
