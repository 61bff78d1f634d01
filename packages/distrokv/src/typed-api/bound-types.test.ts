// Crosses every call that takes bounds with every pair of types, one of the keys and one of the bound.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type Bounds,
  type Index,
  type ListOptions,
  type PagedListing,
  type Space,
  type Store,
  type TuplePart,
  indexed,
  json,
  text,
  tuple,
} from '@distrokv/kv';
import { memoryStore } from '../testing/index.ts';
import { setUp } from '../test-support/store-fixture.ts';
import { isSampled } from '../test-support/tier.ts';

/** For each type, a low and a high value. */
const TYPES: readonly (readonly [TuplePart, TuplePart])[] = [
  [Uint8Array.of(1), Uint8Array.of(2)],
  ['a', 'b'],
  [-1n, 2n ** 80n],
  [-1, 2],
  [false, true],
];
const WRONG_TYPE = { name: 'TypeError', message: /bound \w+ is an? \w+, but the keys have an? \w+ there; pass a bound of that type/ };

type Key = TuplePart[];
interface Target {
  count(bounds: Bounds<Key>): Promise<number>;
  list(options: ListOptions<Key>): PagedListing<unknown>;
}
/** Returns how many records the call has found. */
type Read = (bounds: Bounds<Key>) => Promise<number>;

function readsOf(target: Target, inTransaction: Read): Record<string, Read> {
  return {
    count: (bounds) => target.count(bounds),
    list: async (bounds) => (await target.list(bounds).toArray()).length,
    loop: async (bounds) => (await Array.fromAsync(target.list({ ...bounds, reverse: true }))).length,
    page: async (bounds) => (await target.list({ ...bounds, limit: 5 }).page()).items.length,
    inTransaction,
  };
}

function readsOfSpace(space: Space<string, Key>): Record<string, Read> {
  return {
    ...readsOf({ count: (bounds) => space.count(bounds), list: (options) => space.list(options) }, (bounds) =>
      space.transaction(async (tx) => (await tx.list(bounds)).length),
    ),
    keys: async (bounds) => (await space.keys(bounds).toArray()).length,
    async live(bounds) {
      await using live = await space.live(bounds);
      return live.size;
    },
    async watch(bounds) {
      await using watch = space.watch({ ...bounds, from: 1 });
      for await (const _ of watch) break;
      return 1;
    },
  };
}

interface Subject {
  readonly reads: Record<string, Read>;
  readonly clear: Read;
}

/** Each stores the keys under a new prefix. */
const SUBJECTS: Record<string, (kv: Store, prefix: `${string}/`, keys: readonly Key[]) => Promise<Subject>> = {
  async 'a space'(kv, prefix, keys) {
    const space = kv.space(prefix, text, tuple<Key>());
    await space.setMany(keys.map((key) => [key, '']));
    return { reads: readsOfSpace(space), clear: (bounds) => space.clear(bounds) };
  },
  async 'an indexed space'(kv, prefix, keys) {
    const space = indexed(kv.space(prefix, text, tuple<Key>()), { version: 1, indexes: {} });
    await space.migrate();
    await space.setMany(keys.map((key) => [key, '']));
    return { reads: {}, clear: (bounds) => space.clear(bounds) };
  },
  async 'an index'(kv, prefix, keys) {
    const table = indexed(kv.space(prefix, text), { version: 1, indexes: { at: { key: (value) => keys[Number(value)] as [TuplePart] } } });
    await table.migrate();
    await table.setMany(keys.map((_, i) => [`${i}`, `${i}`]));
    const index = table.by.at as Index<string, string, Key>;
    const reads = readsOf(index, (bounds) => table.transaction(async (tx) => (await tx.by.at.list(bounds as object)).length));
    return { reads, clear: (bounds) => index.clear(bounds) };
  },
};

for (const [name, create] of Object.entries(SUBJECTS)) {
  test(`${name} refuses a bound of another type than its keys, in any part`, async (t) => {
    const { kv } = await setUp(t);
    for (const [i, [low, high]] of TYPES.entries()) {
      if (isSampled && i !== 1) continue;
      const head = i % 2 === 0 ? [] : ['room'];
      const { reads, clear } = await create(kv, `s${i}/`, [[...head, low], [...head, high]]); // prettier-ignore
      for (const [method, call] of Object.entries({ ...reads, clear })) {
        for (const [j, [other]] of TYPES.entries()) {
          // The types are listed in their order, so this range has all the keys.
          const bound = `${j > i ? 'lt' : 'gt'}${j % 2 === 0 ? '' : 'e'}`;
          if (j !== i) await assert.rejects(call({ [bound]: [...head, other] }), WRONG_TYPE, `${method}, ${i}, ${j}`);
        }
        assert.equal(await call({ lt: [...head, high] }), 1, `${method}, ${i}`);
      }
    }
  });

  test(`${name} with keys of several types is read in their order, and cleared within one type`, async (t) => {
    const { kv } = await setUp(t);
    const { reads, clear } = await create(kv, 's/', [['a'], [1], [2]]);
    for (const [method, read] of Object.entries(reads)) if (method !== 'watch') assert.equal(await read({ lt: [2] }), 2, method);
    await assert.rejects(clear({ lt: [2] }), { name: 'TypeError', message: /some keys in the range have a string.*bound both ends/ });
    assert.equal(await clear({ gte: [-Infinity], lt: [2] }), 1);
  });

  test(`${name} takes a range of one type while only keys of another type exist`, async (t) => {
    const { reads, clear } = await create((await setUp(t)).kv, 's/', [['ada', 'profile']]);
    const selections = [{ gte: ['ada', -Infinity], lt: ['ada', 5] }, { prefix: ['ada'], gte: ['ada', 0] }, { prefix: ['ada', 5] }];
    for (const [method, call] of Object.entries({ ...reads, clear }))
      for (const bounds of selections) if (method !== 'watch') assert.equal(await call(bounds), 0, method);
  });

  test(`${name} refuses another spelling of its keys, even in a range that is empty`, async (t) => {
    const { kv } = await setUp(t);
    const mistakes: readonly (readonly [stored: Key, Bounds<Key>])[] = [
      [[9], { gte: ['9'], lte: ['10'] }],
      [[42, 1], { prefix: ['42'] }],
      [['2030-01-01T00:00:00.000Z'], { gte: [0], lt: [2e12] }],
      [['2030-01-01T00:00:00.000Z'], { gte: [0], lt: ['2031'] }],
      [['a', 42n], { prefix: ['a', 42] }],
      [[true], { prefix: ['true'] }],
    ];
    for (const [i, [stored, bounds]] of mistakes.slice(0, isSampled ? 3 : undefined).entries()) {
      const { reads, clear } = await create(kv, `s${i}/`, [stored]);
      for (const [method, call] of Object.entries({ ...reads, clear }))
        await assert.rejects(call(bounds), { name: 'TypeError', message: /pass a bound of that type|empty range/ }, `${method}, ${i}`);
    }
  });
}

test('a date does not clear an index whose dates JSON has turned into strings, even beside a write', async (t) => {
  const { kv, now } = await setUp(t);
  const bookings = indexed(kv.space('bookings/', json()), {
    version: 1,
    indexes: { end: { key: (booking) => (booking as { end: Date | string }).end } },
  });
  await bookings.migrate();
  await bookings.setMany([-1000, 1000].map((ms) => [`${ms}`, { end: new Date(now() + ms) }]));
  const clearing = assert.rejects(bookings.by.end.clear({ lt: new Date(now()) }), { name: 'TypeError', message: /toISOString/ });
  await Promise.all([clearing, bookings.touch('1000', '1h')]);
  assert.equal(await bookings.by.end.clear({ lt: new Date(now()).toISOString() }), 1);
  assert.deepEqual(await bookings.keys().toArray(), ['1000']);
});

test('a lookup refuses a date for keys that are its text, also from the memory of an embedded store', async () => {
  await using kv = await memoryStore();
  const days = indexed(kv.space('days/', text), { version: 1, indexes: { day: { key: (day): string | Date => day, unique: true } } });
  await days.migrate();
  await days.set('a', new Date(0).toISOString());
  assert.equal(await days.by.day.find('never'), undefined);
  await assert.rejects(days.by.day.find(new Date(0)), WRONG_TYPE);
  await assert.rejects(days.by.day.count({ key: new Date(0) }), WRONG_TYPE);
});

test('a sentinel that no record has counts as none, and a range of numbers beside a date is cleared twice', async (t) => {
  const { kv } = await setUp(t);
  const indexOf = async (name: string, stored: string): Promise<Index<string, string, string | number>> => {
    const table = indexed(kv.space(`${name}/`, text), { version: 1, indexes: { at: { key: (value): string | number => value } } });
    await table.migrate();
    await table.set('a', stored);
    return table.by.at;
  };
  assert.equal(await (await indexOf('due', '2027-01-01')).count({ key: Infinity }), 0);
  const parents = await indexOf('parent', '42');
  assert.equal(await parents.count({ key: 0 }), 0);
  await assert.rejects(parents.count({ key: 42 }), WRONG_TYPE);
  await assert.rejects((await indexOf('zero', '0')).count({ key: 0 }), WRONG_TYPE);

  const space = kv.space('s/', text, tuple<Key>());
  await space.setMany([[['ada', '2027-01'], ''], [['ada', 1], '']]); // prettier-ignore
  for (const cleared of [1, 0]) assert.equal(await space.clear({ gte: ['ada', 0], lt: ['ada', 9] }), cleared);
});

test('a watch of an empty space refuses its bound at the first event of another type', async (t) => {
  const space = (await setUp(t)).kv.space('s/', text, tuple<Key>());
  await using watch = space.watch({ lt: [5] });
  await watch.ready;
  await space.set(['7'], '');
  await assert.rejects(watch[Symbol.asyncIterator]().next(), WRONG_TYPE);
});

test('a read makes no further request once a key has had the types of its bound', async (t) => {
  let requests = 0;
  const { kv } = await setUp(t, (_path, send) => {
    requests++;
    return send();
  });
  const space = kv.space('s/', text, tuple<Key>());
  await space.set(['room', 1], '');
  requests = 0;
  await space.list({ gt: ['room', 0] }).toArray();
  await space.list({ gt: ['room', 1] }).toArray();
  await space.count({ lt: ['room', 1] });
  await space.count({ prefix: ['hall', 2] });
  await space.count({ prefix: ['hall'] });
  assert.equal(requests, 5);
});
