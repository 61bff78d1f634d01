// Pages of a listing by key, and `tx.list` backward. indexes.test.ts has the pages of an index.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { CursorError, type PagedListing, json, text } from '@distrokv/kv';
import { setUp } from '../test-support/store-fixture.ts';

const NAMES = ['a', 'b', 'b/?', 'c', 'd', 'é'];

async function allPages<T>(listing: PagedListing<T>): Promise<T[][]> {
  let page = await listing.page();
  const pages = [page.items];
  for (; page.cursor !== undefined; pages.push(page.items)) {
    assert.match(page.cursor, /^[\w-]+$/);
    page = await listing.page(page.cursor);
  }
  const back = [page.items];
  for (; page.previous !== undefined; back.unshift(page.items)) {
    page = await listing.page(page.previous);
    assert.deepEqual((await listing.page(page.cursor)).items, back[0]);
  }
  assert.deepEqual(back, pages);
  return pages;
}

test('pages cover a listing once in either direction and lead back, and the last has no cursor', async (t) => {
  const { kv } = await setUp(t);
  await kv.setMany(NAMES.map((name) => [name, name]));
  for (const reverse of [false, true])
    for (const limit of [1, 2, 4, 6, 7]) {
      const pages = await allPages(kv.keys({ limit, reverse }));
      assert.deepEqual([pages.flat(), pages.length], [reverse ? NAMES.toReversed() : NAMES, Math.ceil(NAMES.length / limit)]);
    }
  assert.deepEqual(await allPages(kv.list({ gt: 'b/?', lte: 'd' })), [[['c', 'c'], ['d', 'd']]]); // prettier-ignore
});

test('a cursor survives the deletion of its key and a compaction, and a watch continues after the page', async (t) => {
  const { kv, admin } = await setUp(t);
  await kv.setMany(NAMES.map((name) => [name, name]));
  const { cursor } = await kv.keys({ limit: 2 }).page(null);
  await kv.delete('b');
  const revision = await kv.set('c', 'new');
  await admin.compact(revision);
  const page = await kv.list({ limit: 2 }).page(cursor);
  assert.deepEqual([page.items.flat(), page.revision], [['b/?', 'b/?', 'c', 'new'], revision]);
  await kv.set('d', 'later');
  await using watch = kv.watch({ from: page.revision + 1 });
  assert.equal((await watch[Symbol.asyncIterator]().next()).value.value, 'later');
  assert.deepEqual(await kv.list({ gt: 'z', lt: 'a' }).page(), { items: [], revision: revision + 1, cursor: undefined });
  assert.equal((await kv.list({ at: revision }).page()).revision, revision);
});

test('the previous page is what precedes a page now, or the first page if nothing does', async (t) => {
  const { kv } = await setUp(t);
  for (const reverse of [false, true]) {
    const [a, b, c, d, e, f] = (reverse ? NAMES.toReversed() : NAMES) as [string, string, string, string, string, string];
    await kv.setMany(NAMES.map((name) => [name, name]));
    const names = kv.keys({ limit: 2, reverse });
    const second = await names.page((await names.page()).cursor);
    for (const name of [e, f]) await kv.delete(name);
    const third = await names.page(second.cursor);
    assert.deepEqual([third.items, (await names.page(third.previous)).items], [[], [c, d]]);
    await kv.delete(a);
    const short = await names.page(second.previous);
    assert.deepEqual([short.items, short.previous], [[b], undefined]);
    await kv.delete(b);
    assert.deepEqual(await names.page(second.previous), await names.page());
  }
});

test('a forged cursor stays within the bounds, and a malformed one is a TypeError', async (t) => {
  const { kv } = await setUp(t);
  const space = kv.space('m/', text);
  await kv.setMany([...NAMES, 'm', 'm0', 'z'].map((name) => [name, 'outside']));
  await space.setMany(NAMES.map((name) => [name, name >= 'b' && name < 'd' ? 'inside' : 'outside']));
  const random = seededRandom(1);
  for (const reverse of [false, true]) {
    const listing = space.list({ gte: 'b', lt: 'd', reverse });
    const seen = new Set<number>();
    for (const position of ['', '\0', ...NAMES, ...Array.from({ length: 30 }, () => random.bytes(random.below(4)))]) {
      for (const kind of reverse ? [2, 4] : [1, 3]) {
        const { items } = await listing.page(Buffer.concat([Uint8Array.of(kind), Buffer.from(position)]).toString('base64url'));
        assert.ok(items.every(([, value]) => value === 'inside'));
        seen.add(items.length);
      }
    }
    assert.equal(seen.size, 4);
    const opposite = space.list({ limit: 1, reverse: !reverse });
    const { cursor: next, previous } = await opposite.page((await opposite.page()).cursor);
    for (const cursor of [next, previous, '../', 'AQ=', 7]) {
      const error: unknown = await listing.page(cursor as string).catch((thrown: unknown) => thrown);
      assert.ok(error instanceof CursorError && error instanceof TypeError && error.name === 'TypeError' && !('code' in error));
    }
  }
  await assert.rejects(space.list({ limit: 0 }).page(), (error) => error instanceof TypeError && !(error instanceof CursorError));
});

test('a page is filled past the rows that onUnreadable skips', async (t) => {
  const { kv } = await setUp(t);
  await kv.setMany(['1', 'x', '2', 'x', '3'].map((value, i) => [`n/${i}`, value]));
  const pages = await allPages(kv.space('n/', json<number>()).list({ limit: 2, onUnreadable: () => undefined }));
  assert.deepEqual(
    pages.map((items) => items.map(([, value]) => value)),
    [[1, 2], [3]],
  );
});

test('tx.list goes backward over buffered writes, and conflicts only with keys in the part that it has seen', async (t) => {
  const { kv } = await setUp(t);
  await kv.setMany(['b', 'd', 'f', 'h'].map((name) => [`k/${name}`, '']));
  const space = kv.space('k/', text);
  for (const [concurrent, attempts, wanted] of [
    ['a', 1, 'gf'],
    ['z', 2, 'zg'],
  ] as const) {
    let runs = 0;
    const listed = await space.transaction(async (tx) => {
      tx.delete('h');
      tx.set('g', '');
      const pairs = await tx.list({ reverse: true, limit: 2 });
      if (++runs === 1) await space.set(concurrent, '');
      return pairs.map(([key]) => key).join('');
    });
    assert.deepEqual([runs, listed], [attempts, wanted]);
  }
});
