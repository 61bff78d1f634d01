// `where` and `scanLimit`, on the listings of a space and of an index, in an embedded and in a connected store.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Filter, KvError, type Page, type PagedListing, type Space, type Store, indexed, json, text } from '@distrokv/kv';
import { memoryStore } from '../testing/index.ts';
import { setUp } from '../test-support/store-fixture.ts';

type Item = [id: string, value: number];
type List = (options: Filter<number> & { readonly limit?: number; readonly reverse?: boolean }) => PagedListing<Item>;

const itemsUpTo = (count: number): Item[] => Array.from({ length: count }, (_, i) => [`id${String(i).padStart(3, '0')}`, i]);

async function filled(kv: Store, items: readonly Item[]) {
  const numbers = indexed(kv.space('numbers/', json<number>()), { version: 1, indexes: { value: { key: (value) => value } } });
  await kv.space('numbers/', json<number>()).setMany(items);
  await numbers.migrate();
  const lists: List[] = [(options) => numbers.list(options), (options) => numbers.by.value.list(options)];
  return { numbers, lists };
}

/** Pages to the end and back again, and checks each page on the way. */
async function checkPages(
  list: List,
  all: readonly Item[],
  matching: readonly number[],
  reverse: boolean,
  scanLimit?: number,
): Promise<void> {
  let examined = 0;
  const listing = list({ limit: 2, reverse, where: (value) => ++examined > 0 && matching.includes(value) });
  const wanted = (reverse ? all.toReversed() : all).filter(([, value]) => matching.includes(value));
  const read = async (cursor: string | undefined): Promise<Page<Item>> => {
    examined = 0;
    const page = await listing.page(cursor, { scanLimit });
    assert.ok(examined <= (scanLimit ?? Infinity));
    if (scanLimit !== undefined) return page;
    for (const each of [page.cursor, page.previous].filter((each) => each !== undefined))
      assert.ok(
        wanted.some(([id]) => Buffer.from(each, 'base64url').includes(id)),
        'a cursor has only the key of a result',
      );
    assert.ok(page.items.length === 2 || page.cursor === undefined);
    return page;
  };

  let page = await read(undefined);
  const forward = [...page.items];
  while (page.cursor !== undefined) forward.push(...(page = await read(page.cursor)).items);
  assert.deepEqual(forward, wanted);

  const backward = [...page.items];
  while (page.previous !== undefined) {
    page = await read(page.previous);
    const { items: next } = await listing.page(page.cursor);
    assert.deepEqual(next, backward.slice(0, 2));
    backward.unshift(...page.items);
  }
  assert.deepEqual(backward, wanted);
}

async function checkListings(kv: Store): Promise<void> {
  const all = itemsUpTo(8);
  for (const list of (await filled(kv, all)).lists) {
    const where = (value: number, id: string): boolean => value % 2 === 1 && id !== 'id003';
    assert.deepEqual(await list({ where, limit: 2 }).toArray(), [all[1], all[5]]);
    assert.deepEqual(await Array.fromAsync(list({ where, limit: 2, reverse: true })), [all[7], all[5]]);
    for (const matching of [[], [4], [2, 3, 5, 6], [0, 1, 7]])
      for (const reverse of [false, true])
        for (const scanLimit of [undefined, 1, 3]) await checkPages(list, all, matching, reverse, scanLimit);
  }
}

test('filtered pages of a connected store have each match once, in both directions', async (t) => checkListings((await setUp(t)).kv));

test('filtered pages of an embedded store have each match once, in both directions', async () => {
  await using kv = await memoryStore();
  await checkListings(kv);
});

test('a sparse page takes few requests, and scanLimit bounds what they fetch', async (t) => {
  const limits: number[] = [];
  const { kv } = await setUp(t, (path, send, request) => {
    if (path.endsWith('/Range')) limits.push((request as { readonly limit: number }).limit);
    return send();
  });
  const all = itemsUpTo(200);
  for (const list of (await filled(kv, all)).lists) {
    const listing = list({ limit: 1, where: (value) => value === 199 });
    limits.length = 0;
    assert.deepEqual([(await listing.page()).items, limits.splice(0).length], [[all[199]], 2]);
    const { items, cursor } = await listing.page(undefined, { scanLimit: 150 });
    assert.deepEqual([items, limits.reduce((sum, limit) => sum + limit)], [[], 150]);
    assert.deepEqual((await listing.page(cursor, { scanLimit: 50 })).items, [all[199]]);
  }
});

test('a call that does not apply where rejects it, and a listing passes on the errors of the function', async (t) => {
  const { kv } = await setUp(t);
  const { numbers, lists } = await filled(kv, itemsUpTo(2));
  const { value: index } = numbers.by;
  const options = { where: () => false } as never;
  const calls = [
    ...([kv, numbers] as Space<unknown>[]).flatMap((space) => [
      () => space.keys(options).toArray(),
      () => space.search('a', options).toArray(),
      () => space.count(options),
      () => space.clear(options),
      () => space.watch(options).ready,
      () => space.live(options),
    ]),
    () => index.find(1, options),
    () => index.count(options),
    () => index.clear(options),
    () => numbers.transaction((tx) => tx.list(options)),
    () => numbers.transaction((tx) => tx.by.value.list(options)),
    () => kv.queue('jobs', text).list('waiting', options).page(),
  ];
  for (const call of calls) await assert.rejects(async () => call(), /unknown option where/, String(call));

  const own = new KvError('unreadable', 'of the application');
  const throwing = {
    where(): never {
      throw own;
    },
    onUnreadable: () => assert.fail('the record is readable'),
  };
  for (const list of lists) {
    await assert.rejects(list(throwing).toArray(), own);
    await assert.rejects(list({ where: (async () => false) as never }).toArray(), /must be synchronous/);
    for (const scanLimit of [0, 1.5, Number.NaN]) await assert.rejects(list({}).page(undefined, { scanLimit }), /positive integer/);
  }
});

test('scanLimit also ends a page of jobs', async (t) => {
  const jobs = (await setUp(t)).kv.queue('jobs', text);
  for (const value of ['a', 'b']) await jobs.send(value, { id: value });
  const first = await jobs.list('waiting').page(undefined, { scanLimit: 1 });
  const second = await jobs.list('waiting').page(first.cursor, { scanLimit: 1 });
  assert.deepEqual([first.items.length, second.items.length, second.cursor], [1, 1, undefined]);
});
