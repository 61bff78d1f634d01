// What becomes of the stored fields that a schema does not know. two-releases.test.ts crosses that with indexes and deployments.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { type Codec, type Space, type StandardSchemaV1, type Store, type Transaction, indexed, json, strict } from '@distrokv/kv';
import { type } from 'arktype';
import * as v from 'valibot';
import { z } from 'zod';
import { type Account, type Accounts, RECORD_CALLS } from '../test-support/record-calls.ts';
import { setUp } from '../test-support/store-fixture.ts';
import { memoryStore } from '../testing/memory-store.ts';

const { cbor } = createRequire(import.meta.resolve('@distrokv/kv'))('./codecs/cbor.js') as {
  cbor: (schema?: StandardSchemaV1) => Codec<unknown>;
};

const Person = z.object({ email: z.string(), logins: z.int() });

/** Stores `stored`, updates it through a codec, and returns what is stored then. */
async function afterUpdate<T>(kv: Store, codec: Codec<T>, stored: unknown, change: (old: T) => T, format = json()): Promise<unknown> {
  const raw = kv.space('records/', format);
  await raw.set('a', stored);
  await kv.space('records/', codec).update('a', (old) => change(old as T));
  return raw.get('a');
}

/** Like `afterUpdate`, with a call that has handed out no objects. */
async function afterSet<T>(kv: Store, codec: Codec<T>, stored: unknown, changed: T): Promise<unknown> {
  const raw = kv.space('records/', json());
  await raw.set('a', stored);
  await kv.space('records/', codec).set('a', changed, { ifRevision: (await raw.entry('a')).revision });
  return raw.get('a');
}

test('every call that changes a record keeps them, with each codec and library, and none stores those of its argument', async () => {
  await using kv = await memoryStore();
  const codecs: readonly (readonly [unknown, Codec<unknown>])[] = [
    [strict(Person), json()],
    [strict(Person, { format: cbor() }), cbor()],
    [json(Person), json()],
    [cbor(Person), cbor()],
    [strict(v.object({ email: v.string(), logins: v.number() })), json()],
    [strict(type({ '+': 'delete', email: 'string', logins: 'number' })), json()],
    [strict(z.preprocess((data: object) => ({ ...data }), Person)), json()],
  ];
  const fresh = { email: 'ada@X', logins: 0 };
  const stored = { ...fresh, plan: { name: 'pro' }, ['__proto__']: 'own' };
  for (const [i, [codec, format]] of codecs.entries()) {
    const [raw, accounts] = [kv.space('accounts/', format), kv.space('accounts/', codec as Codec<Account>)];
    for (const { name, effect, run } of RECORD_CALLS.filter(({ needsIndex }) => needsIndex !== true)) {
      await raw.set('ada', stored);
      await run(accounts as Accounts, 'ada', fresh);
      const wanted = { none: stored, login: { ...stored, logins: 1 }, replace: fresh, delete: undefined }[effect];
      assert.deepEqual(await raw.get('ada'), wanted, `${name} with codec ${i}`);
    }
    await raw.set('ada', { ...fresh, plan: 'pro' });
    assert.deepEqual(await accounts.update('ada', () => ({ ...fresh, plan: 'forged', password: 'secret' })), fresh);
    assert.deepEqual(await raw.get('ada'), { ...fresh, plan: 'pro' });
  }
});

test('they stay in nested objects and maps, and go with an object that is removed', async (t) => {
  const { kv } = await setUp(t);
  const Place = z.object({ city: z.string() });
  const Places = z.object({ home: Place, work: Place.optional(), trips: z.map(z.int(), Place), seen: z.set(Place) });
  const [old, moved] = [{ city: 'A', zip: 1 }, { city: 'B', zip: 1 }]; // prettier-ignore
  const stored = { home: old, work: old, trips: new Map([[1, old], [2, old]]), seen: new Set([old]) }; // prettier-ignore
  const change = ({ seen }: z.infer<typeof Places>) => ({ home: { city: 'B' }, trips: new Map([[2, { city: 'B' }]]), seen });
  assert.deepEqual(await afterUpdate(kv, strict(Places, { format: cbor() }), stored, change, cbor()), {
    home: moved,
    trips: new Map([[2, moved]]),
    seen: new Set([old]),
  });
});

test('they follow an unchanged item of a list, and a change that leaves their item in doubt rejects', async (t) => {
  const { kv } = await setUp(t);
  type Items = { sku: string }[];
  const codec = strict(z.array(z.object({ sku: z.string() })));
  const [a, b, c] = [{ sku: 'a' }, { sku: 'b' }, { sku: 'c' }];
  const gift = { ...b, gift: true };
  const cases: readonly (readonly [stored: Items, changed: Items, wanted?: Items])[] = [
    [[a, gift], [c, a, b], [c, a, gift]],
    [[a, gift], [b, a]],
    [[a, gift], [b], [gift]],
    [[a, gift], [a], [a]],
    [[a, gift], [c, b], [c, gift]],
    [[b, gift], [b, b, c], [b, gift, c]],
    [[gift, gift], [b], [gift]],
    [[a, gift], [a, c]],
    [[b, gift], [b]],
    [[gift, b], [b]],
  ]; // prettier-ignore
  for (const [stored, changed, wanted] of cases) {
    const updating = afterSet(kv, codec, stored, changed);
    if (wanted !== undefined) assert.deepEqual(await updating, wanted);
    else await assert.rejects(updating, { code: 'refused', message: /"records\/a" has the field "\d\.gift"/ });
  }
});

test('a field that the schema reads is not kept: one that was removed, renamed, or belongs to the new member of a union', async (t) => {
  const { kv } = await setUp(t);
  const optional = strict(z.object({ note: z.string().optional() }));
  assert.deepEqual(await afterUpdate(kv, optional, { note: 'a', plan: 1 }, () => ({})), { plan: 1 });

  const Contact = z.union([
    z.object({ fullName: z.string() }),
    z.object({ name: z.string() }).transform(({ name }) => ({ fullName: name })),
  ]);
  const storesOldName = strict(Contact, { encode: ({ fullName }) => ({ name: fullName }) });
  const rename = () => ({ fullName: 'Eve' });
  assert.deepEqual(await afterUpdate(kv, strict(Contact), { name: 'Ada', plan: 1 }, rename), { fullName: 'Eve', plan: 1 });
  assert.deepEqual(await afterUpdate(kv, storesOldName, { fullName: 'Ada', plan: 1 }, rename), { name: 'Eve', plan: 1 });

  const Order = z.union([z.object({ state: z.literal('open') }), z.object({ state: z.literal('paid'), by: z.string().optional() })]);
  const pay = () => ({ state: 'paid' as const });
  assert.deepEqual(await afterUpdate(kv, strict(Order), { state: 'open', by: 'a', plan: 1 }, pay), { state: 'paid', plan: 1 });
});

test('they are kept beside a computed default that the record lacks', async (t) => {
  const { kv } = await setUp(t);
  let count = 0;
  const codec = strict(z.object({ id: z.int().default(() => ++count) }));
  assert.deepEqual(await afterUpdate(kv, codec, { plan: 1 }, () => ({ id: 0 })), { id: 0, plan: 1 });
});

test('a transaction drops them if it deletes the record first, and rejects a write that could only be meant to', async (t) => {
  const { kv } = await setUp(t);
  const accounts: Space<Account> = kv.space('accounts/', strict(Person));
  await kv.set('accounts/ada', '{"email":"a","logins":0,"password":"secret"}', { ttl: '1h' });
  const writeBack = (change: (account: Account) => unknown, deletes = false): Promise<void> =>
    accounts.transaction(async (tx) => {
      const account = (await tx.get('ada')) as Account;
      change(account);
      if (deletes) tx.delete('ada');
      tx.set('ada', account, { ttl: 'keep' });
    });
  await assert.rejects(writeBack(Object), { name: 'TypeError', message: /call tx\.delete\(key\) before tx\.set/ });
  await writeBack((account) => Object.assign(account, { logins: 1 }));
  assert.equal(await kv.get('accounts/ada'), '{"email":"a","logins":1,"password":"secret"}');
  await kv.set('accounts/ada', '{"email":"a","logins":1,"password":"secret","plan":1}', { ttl: 'keep' });
  for (let run = 0; run < 2; run++) await writeBack((account) => Object.assign(account, { password: undefined }));
  assert.equal(await kv.get('accounts/ada'), '{"email":"a","logins":1,"plan":1}');
  await writeBack(Object, true);
  assert.equal(await kv.get('accounts/ada'), '{"email":"a","logins":1}');
  assert.notEqual((await accounts.entry('ada')).expires, undefined);
  await writeBack(Object);
});

test('every call that keeps them removes one that is set to undefined', async () => {
  await using kv = await memoryStore();
  const plain = kv.space('plain/', strict(Person));
  const withIndex = indexed(kv.space('indexed/', strict(Person)), { version: 1, indexes: {} });
  await withIndex.migrate();
  const fresh = { email: 'a', logins: 0 };
  const cleaned = { ...fresh, password: undefined };
  for (const [key, space] of [
    ['plain/a', plain],
    ['indexed/a', withIndex],
  ] as const) {
    const calls = [
      () => space.update('a', (old) => ({ ...(old as Account), password: undefined })),
      async () => space.set('a', cleaned, { ifRevision: (await space.entry('a')).revision }),
      () => (space as Space<Account>).transaction((tx) => tx.get('a').then(() => tx.set('a', cleaned))),
    ];
    for (const call of calls) {
      await kv.set(key, JSON.stringify({ ...fresh, password: 'secret', plan: 1 }));
      await call();
      assert.equal(await kv.get(key), JSON.stringify({ ...fresh, plan: 1 }));
    }
  }
});

test('they follow an object that has certainly moved, and a change that may have made it another one rejects', async (t) => {
  const { kv } = await setUp(t);
  const Thing = z.object({ id: z.int(), note: z.string().optional(), part: z.object({ size: z.int() }).optional() });
  const Payment = z.discriminatedUnion('type', [
    z.object({ type: z.literal('card'), last4: z.string() }),
    z.object({ type: z.literal('bank'), iban: z.string() }),
    z.object({ type: z.literal('cash') }),
  ]);
  const Board = z.object({ a: Thing, b: Thing, todo: z.array(Thing), done: z.array(Thing), pay: Payment }).partial();
  const codec = strict(Board) as Codec<object>;
  const [one, two, part] = [{ id: 1 }, { id: 2 }, { size: 1 }];
  const [oneX, twoX, partX] = [{ id: 1, x: 1 }, { id: 2, x: 2 }, { size: 1, x: 3 }]; // prettier-ignore
  const [card, bank] = [{ type: 'card', last4: '1', x: 1 }, { type: 'bank', iban: 'DE' }]; // prettier-ignore
  const cases: Record<string, readonly [stored: object, changed: object, wanted?: object]> = {
    'an edit': [{ a: oneX, b: twoX }, { a: { id: 3, note: 'n' }, b: two }, { a: { id: 3, note: 'n', x: 1 }, b: twoX }],
    'an edit that makes two equal': [{ a: oneX, b: twoX }, { a: { id: 2 }, b: two }, { a: { id: 2, x: 1 }, b: twoX }],
    'an edit within a member': [{ pay: card }, { pay: { type: 'card', last4: '2' } }, { pay: { ...card, last4: '2' } }],
    'a move to another list': [{ todo: [oneX, twoX], done: [] }, { todo: [two], done: [one] }, { todo: [twoX], done: [oneX] }],
    'a move to another key': [{ a: { ...oneX, part: partX } }, { b: { ...one, part } }, { b: { ...oneX, part: partX } }],
    'a removal beside something new': [{ a: oneX }, { pay: bank }, { pay: bank }],
    'a removal from one item': [{ todo: [oneX, twoX] }, { todo: [{ ...one, x: undefined }, two] }, { todo: [one, twoX] }],
    'a removal from an edited item': [{ todo: [oneX] }, { todo: [{ ...two, x: undefined }] }, { todo: [two] }],
    'a removal in a switch': [{ pay: card }, { pay: { ...bank, x: undefined } }, { pay: bank }],
    'a removal from one of two edited items': [{ todo: [oneX, twoX] }, { todo: [{ id: 3, x: undefined }, { id: 4 }] }],
    'a switch': [{ pay: card }, { pay: bank }],
    'a switch to fewer fields': [{ pay: card }, { pay: { type: 'cash' } }],
    'a switch to more fields': [{ pay: { type: 'cash', x: 1 } }, { pay: bank }],
    'a swap': [{ a: oneX, b: twoX }, { a: two, b: one }],
    'a swap of parents': [{ a: { ...one, part: partX }, b: { ...two, part } }, { a: { ...two, part }, b: { ...one, part } }],
    'a move onto it': [{ a: oneX, b: two }, { a: two }],
    'a move onto another': [{ a: oneX, b: two }, { b: one }],
    'a copy onto it': [{ a: oneX, b: twoX }, { a: two, b: two }],
    'a move that leaves a successor': [{ a: oneX, done: [] }, { a: two, done: [one] }],
    'a move with an edit': [{ todo: [oneX] }, { done: [{ ...one, note: 'n' }] }],
    'a move of one of two equals': [{ a: oneX, b: one }, { done: [one] }],
    'a new item with an equal part': [{ todo: [{ ...one, part: partX }] }, { todo: [{ ...two, part }] }],
  }; // prettier-ignore
  for (const [name, [stored, changed, wanted]] of Object.entries(cases)) {
    const updating = afterSet(kv, codec, stored, changed);
    if (wanted !== undefined) assert.deepEqual(await updating, wanted, name);
    else await assert.rejects(updating, { code: 'refused', message: /has the field "[\w.]+\.x"/ }, name);
  }
});

test('an object that is passed back keeps its own, edited or moved, and a copy that may be an edit rejects', async (t) => {
  const { kv } = await setUp(t);
  const Seat = z.object({ taken: z.boolean() });
  const Hall = z.object({ seats: z.array(Seat) });
  type Hall = z.infer<typeof Hall>;
  const definition = { version: 1, indexes: { size: { key: ({ seats }: Hall) => seats.length } } };
  const halls = indexed(kv.space('halls/', strict(Hall)), definition);
  await halls.migrate();
  const raw = indexed(kv.space('halls/', json<Hall>()), definition);
  type Change = (hall: Hall) => Hall;
  const calls: readonly ((change: Change) => Promise<unknown>)[] = [
    (change) => halls.update('a', (hall) => change(hall as Hall)),
    (change) => halls.transaction(async (tx) => tx.set('a', change((await tx.get('a')) as Hall))),
    (change) => halls.transaction(async (tx) => (await tx.by.size.list()).forEach(([key, hall]) => tx.set(key, change(hall)))),
    (change) =>
      halls.transaction(async (tx) => {
        const hall = { ...((await tx.get('a')) as Hall) };
        tx.set('a', hall);
        tx.set('a', change(hall));
      }),
  ];
  const flip = (seat: Hall['seats'][number]) => Object.assign(seat, { taken: !seat.taken });
  const flipCopy = (seat: Hall['seats'][number]) => flip({ ...seat });
  const seat = (taken: boolean, price: number) => ({ taken, price });
  const cases: readonly (readonly [(seats: Hall['seats']) => Hall['seats'], wanted?: unknown])[] = [
    [(seats) => seats.map(flip), [seat(false, 10), seat(true, 99)]],
    [(seats) => seats.toReversed(), [seat(false, 99), seat(true, 10)]],
    [(seats) => seats.map(flip).toReversed(), [seat(true, 99), seat(false, 10)]],
    [(seats) => [{ taken: true }, ...seats], [{ taken: true }, seat(true, 10), seat(false, 99)]],
    [(seats) => structuredClone(seats), [seat(true, 10), seat(false, 99)]],
    [(seats) => seats.map(flipCopy)],
    [(seats) => [...seats.map(flipCopy), { taken: false }]],
  ]; // prettier-ignore
  for (const call of calls)
    for (const [change, wanted] of cases) {
      await raw.set('a', { seats: [seat(true, 10), seat(false, 99)] });
      const changing = call(({ seats }) => ({ seats: change(seats) }));
      if (wanted === undefined) await assert.rejects(changing, { code: 'refused' }, String(change));
      else assert.deepEqual(await changing.then(() => raw.get('a')), { seats: wanted }, String(change));
    }
});

test('a change rejects if it moves an object and leaves an edited copy under its key', async (t) => {
  const Page = z.object({ title: z.string(), text: z.string() });
  const codec = strict(z.object({ page: Page, history: z.array(Page) }));
  const stored = { page: { title: 'a', text: 'a', x: 1 }, history: [] };
  const revising = afterUpdate((await setUp(t)).kv, codec, stored, ({ page }) => ({ page: { ...page, text: 'b' }, history: [page] }));
  await assert.rejects(revising, { code: 'refused' });
});

const Cart = z.object({ name: z.string(), items: z.array(z.object({ sku: z.string(), n: z.int() })) });
type Cart = z.infer<typeof Cart>;
type CartChange = (tx: Transaction<Cart>, a: Cart, b: Cart) => unknown;

/** Stores the carts `a` and `b`, reads and changes them in a transaction, and returns all that are stored then. */
async function afterTransaction(kv: Store, a: object, b: object, change: CartChange): Promise<unknown> {
  const raw = kv.space('carts/', json());
  await raw.delete('c');
  await raw.setMany(Object.entries({ a, b }));
  await kv.space('carts/', strict(Cart)).transaction(async (tx) => change(tx, (await tx.get('a')) as Cart, (await tx.get('b')) as Cart));
  return Object.fromEntries(await Array.fromAsync(raw.list()));
}

const [tea, cup, pot] = [{ sku: 'tea', n: 1, x: 1 }, { sku: 'cup', n: 1, x: 2 }, { sku: 'pot', n: 1, x: 3 }]; // prettier-ignore
const [ada, bob] = [{ name: 'Ada', items: [tea, cup], card: 'ada' }, { name: 'Bob', items: [pot], card: 'bob' }]; // prettier-ignore

test('an object that a transaction writes under another key brings its own, and gets none of that record', async (t) => {
  const { kv } = await setUp(t);
  const swap: CartChange = (tx, a, b) => [tx.set('a', b), tx.set('b', a)];
  const plain = { name: 'Eve', items: [] };
  const names = kv.space('carts/', strict(Cart.pick({ name: true })));
  assert.deepEqual(await afterTransaction(kv, ada, plain, swap), { a: plain, b: ada });
  const cases: readonly (readonly [CartChange, object])[] = [
    [swap, { a: bob, b: ada }],
    [(tx, a, b) => [tx.set('a', b), tx.set('a', a)], { a: ada, b: bob }],
    [(tx, a) => [tx.delete('a'), tx.set('c', a)], { b: bob, c: ada }],
    [(tx, a) => tx.set('c', Object.assign(a, { card: undefined })), { a: ada, b: bob, c: { name: 'Ada', items: [tea, cup] } }],
    [(tx, a) => tx.set('c', { ...a }), { a: ada, b: bob, c: { name: 'Ada', items: [tea, cup] } }],
    [(tx, a, b) => [b.items.push(...a.items.splice(0, 1)), tx.set('a', a), tx.set('b', b)], { a: { ...ada, items: [cup] }, b: { ...bob, items: [pot, tea] } }],
    [(tx, a, b) => [tx.set('a', { ...a, items: b.items }), tx.set('b', { ...b, items: a.items })], { a: { ...ada, items: [pot] }, b: { ...bob, items: [tea, cup] } }],
    [(tx) => ['a', 'b'].map((key) => tx.set(key, plain)), { a: { ...plain, card: 'ada' }, b: { ...plain, card: 'bob' } }],
    [(tx, a) => tx.in(names).set('b', a), { a: ada, b: { name: 'Ada' } }],
  ]; // prettier-ignore
  for (const [change, wanted] of cases) assert.deepEqual(await afterTransaction(kv, ada, bob, change), wanted, String(change));
});

test('an object keeps them although the transaction reads its key again', async (t) => {
  const { kv } = await setUp(t);
  const rereads: readonly CartChange[] = [
    (tx) => tx.get('a'),
    (tx) => tx.list(),
    (tx, a) => {
      tx.set('a', a);
      return tx.get('a');
    },
  ];
  const jam = { sku: 'jam', n: 1 };
  for (const reread of rereads) {
    const stored = await afterTransaction(kv, ada, bob, async (tx, a, b) => {
      await reread(tx, a, b);
      for (const item of a.items) item.n++;
      tx.set('a', { ...a, items: [...a.items, jam] });
    });
    assert.deepEqual(stored, { a: { ...ada, items: [{ ...tea, n: 2 }, { ...cup, n: 2 }, jam] }, b: bob }, String(reread)); // prettier-ignore
  }
  const overwrite: CartChange = async (tx, a) => {
    tx.set('a', (await tx.get('a')) as Cart);
    tx.set('a', Object.assign(a, { items: a.items.toReversed() }));
  };
  assert.deepEqual(await afterTransaction(kv, ada, bob, overwrite), { a: { ...ada, items: [cup, tea] }, b: bob });
});

test('a new item may be a copy of a removed one only if they share a value or a position', async (t) => {
  const { kv } = await setUp(t);
  const replace = (item: Cart['items'][number]) =>
    afterUpdate(kv, strict(Cart), ada, (cart) => {
      cart.items.shift();
      cart.items.push(item);
      return cart;
    });
  assert.deepEqual(await replace({ sku: 'jam', n: 2 }), { ...ada, items: [cup, { sku: 'jam', n: 2 }] });
  await assert.rejects(replace({ sku: 'tea', n: 2 }), { code: 'refused' });
  const counts = strict(z.array(z.object({ n: z.int() })));
  const double = (old: { n: number }[]) => old.map(({ n }) => ({ n: 2 * n }));
  await assert.rejects(afterUpdate(kv, counts, [{ n: 1, x: 1 }], double), { code: 'refused' });
  const nested = strict(z.array(z.object({ item: Cart.shape.items.element })));
  const raise = (old: { item: Cart['items'][number] }[]) => old.map(({ item }) => ({ item: { ...item, n: 2 } }));
  await assert.rejects(afterUpdate(kv, nested, [{ item: { sku: 'tea', n: 1 }, x: 1 }], raise), { code: 'refused' });
  const parts = strict(z.array(z.object({ id: z.int(), part: z.object({ size: z.int() }) })));
  const resize = (old: { id: number }[]) => old.map(({ id }) => ({ id, part: { size: 2 } }));
  await assert.rejects(afterUpdate(kv, parts, [{ id: 1, part: { size: 1, x: 1 } }], resize), { code: 'refused' });
  const cleaned = { id: 1, part: { size: 2, x: undefined } };
  assert.deepEqual(await afterUpdate(kv, parts, [{ id: 1, part: { size: 1, x: 1 } }], () => [cleaned]), [{ id: 1, part: { size: 2 } }]);
});

test('they stay with items that differ only in dates which were stored in another form', async (t) => {
  const { kv } = await setUp(t);
  const Visits = z.array(z.object({ at: z.coerce.date() }));
  const visits = [{ at: '2030-03-02T09:00:00Z', x: 1 }, { at: '2030-03-01', x: 2 }, { at: 0, x: 3 }]; // prettier-ignore
  const wanted = visits.map(({ at, x }) => ({ at: new Date(at).toJSON(), x }));
  const counter = strict(z.object({ n: z.int(), visits: Visits }));
  assert.deepEqual(await afterUpdate(kv, counter, { n: 1, visits }, (old) => ({ ...old, n: 2 })), { n: 2, visits: wanted });
  const sorted = strict(Visits.transform((all) => all.toSorted((x, y) => +x.at - +y.at)));
  assert.deepEqual(await afterUpdate(kv, sorted, visits, (old) => old), wanted.toReversed());
});

test('ordinary edits under keys are not refused', async (t) => {
  const { kv } = await setUp(t);
  const scores = strict(z.record(z.string(), z.object({ n: z.int() })));
  const stored = { ada: { n: 1, x: 1 }, bob: { n: 2, x: 2 } };
  const raised = await afterUpdate(kv, scores, stored, (old) => {
    for (const score of Object.values(old)) score.n++;
    return old;
  });
  assert.deepEqual(raised, { ada: { n: 2, x: 1 }, bob: { n: 3, x: 2 } });
  assert.deepEqual(await afterUpdate(kv, scores, stored, ({ bob }) => ({ bob: bob as { n: number }, eve: { n: 9 } })), {
    bob: stored.bob,
    eve: { n: 9 },
  });

  let count = 0;
  const codec = strict(z.object({ n: z.int(), items: z.array(z.object({ id: z.int().default(() => ++count) })) }));
  assert.deepEqual(await afterUpdate(kv, codec, { n: 1, items: [{ x: 1 }] }, (old) => ({ ...old, n: 2 })), {
    n: 2,
    items: [{ id: 1, x: 1 }],
  });
});

test('they follow the items that a schema sorts, or the change rejects', async (t) => {
  const { kv } = await setUp(t);
  const Item = z.object({ id: z.string().toLowerCase() });
  const codec = strict(z.array(Item).transform((items) => items.toSorted((x, y) => x.id.localeCompare(y.id))));
  const [b, c] = [{ id: 'b', x: 1 }, { id: 'c', x: 2 }]; // prettier-ignore
  assert.deepEqual(await afterUpdate(kv, codec, [c, b], (old) => old), [b, c]);
  assert.deepEqual(await afterUpdate(kv, codec, [b, c], (old) => [...old, { id: 'a' }]), [{ id: 'a' }, b, c]);
  const swapCopies = (old: { id: string }[]) => old.map(({ id }) => ({ id: id === 'b' ? 'c' : 'b' }));
  await assert.rejects(afterUpdate(kv, codec, [b, c], swapCopies), { code: 'refused' });
  await assert.rejects(
    afterUpdate(
      kv,
      codec,
      [
        { ...c, id: 'C' },
        { ...b, id: 'B' },
      ],
      (old) => old,
    ),
    { code: 'refused' },
  );
});

test('they go with a parent that is removed, although a default takes its place', async (t) => {
  const { kv } = await setUp(t);
  const codec = strict(z.object({ p: z.object({ e: z.string() }).default({ e: 'a' }) })) as Codec<object>;
  for (const changed of [{ p: undefined }, {}])
    assert.deepEqual(await afterUpdate(kv, codec, { p: { e: 'a', pw: 'S' } }, () => changed), { p: { e: 'a' } });
  assert.deepEqual(await afterSet(kv, codec, { p: { e: 'a', pw: 'S' } }, { p: undefined }), { p: { e: 'a' } });
});

test('one is kept although the schema renames a field of the same name elsewhere', async (t) => {
  const { kv } = await setUp(t);
  const pet = z.object({ kind: z.string() });
  const Old = z.object({ name: z.string(), pet }).transform(({ name, ...rest }) => ({ fullName: name, ...rest }));
  const codec = strict(z.union([z.object({ fullName: z.string(), pet }), Old]));
  const tom = { kind: 'cat', name: 'Tom' };
  assert.deepEqual(await afterUpdate(kv, codec, { name: 'Ada', pet: tom }, (old) => old), { fullName: 'Ada', pet: tom });
});

test('the work of an update grows linearly with the items that have one', async (t) => {
  const { kv } = await setUp(t);
  let reads = 0;
  const counted = (item: object): object =>
    new Proxy(item, {
      get(target, name): unknown {
        reads++;
        return Reflect.get(target, name);
      },
    });
  const format = {
    encode: (data: unknown) => json().encode(data),
    decode: (bytes: Uint8Array) => (json().decode(bytes) as object[]).map(counted),
  };
  const codec = strict(z.array(z.object({ id: z.int() })), { format });
  const readsFor = async (length: number): Promise<number> => {
    const items = Array.from({ length }, (_, id) => ({ id, x: id }));
    reads = 0;
    assert.deepEqual(await afterUpdate(kv, codec, items, (old) => old.toReversed()), items.toReversed());
    return reads;
  };
  assert.ok((await readsFor(400)) < 5 * (await readsFor(100)));
});

test('an update of a record without them applies the schema no more often than a read and a write do', async (t) => {
  const { kv } = await setUp(t);
  let runs = 0;
  const accounts = kv.space('accounts/', strict(Person.refine(() => ++runs)));
  await accounts.set('ada', { email: 'a', logins: 0 });
  const ofWrite = runs;
  await accounts.update('ada', () => ({ email: 'a', logins: 1 }));
  // It reads the old value, and the new one that it returns.
  assert.equal(runs - ofWrite, ofWrite + 2);
});

test('a transaction that finds them only in a later record still knows where its earlier objects came from', async (t) => {
  const { kv } = await setUp(t);
  const raw = kv.space('people/', json());
  const people = kv.space('people/', json(Person));
  await raw.set('ada', { email: 'a', logins: 0 });
  await raw.set('bob', { email: 'b', logins: 0, plan: 'pro' });
  await people.transaction(async (tx) => {
    const ada = (await tx.get('ada')) ?? assert.fail();
    tx.set('ada', { ...ada, logins: 1 });
    const bob = (await tx.get('bob')) ?? assert.fail();
    tx.set('bob', ada);
    tx.set('ada', bob);
  });
  assert.deepEqual(await raw.getMany(['ada', 'bob']), [
    { email: 'b', logins: 0, plan: 'pro' },
    { email: 'a', logins: 0 },
  ]);
});

test('a rewrite must remove each by name, or nothing changes, and a rollback without a rewrite keeps them', async (t) => {
  const { kv } = await setUp(t);
  await kv.set('products/cup', '{"price":1}');
  await kv.set('products/tea', '{"price":2,"origin":"Assam"}');
  const Product = z.object({ price: z.int().optional(), cents: z.int().optional() });
  const space = kv.space('products/', strict(Product));
  const inCents = ({ price = 0, cents = 100 * price }: z.infer<typeof Product>) => ({ cents });
  const stored = () => kv.getMany(['products/cup', 'products/tea']);
  const before = await stored();

  const silent = indexed(space, { version: 1, indexes: {}, rewrite: inCents });
  const rejection = { name: 'TypeError', message: /"products\/tea" has the field "origin".* add it to the schema.* set it to undefined/ };
  await assert.rejects(silent.migrate({ dryRun: true }), rejection);
  await assert.rejects(silent.migrate({ onUnreadable: () => undefined }), rejection);
  assert.deepEqual(await stored(), before);

  const newer = kv.space('products/', strict(Product.extend({ origin: z.string().optional() })));
  await indexed(newer, { version: 1, indexes: {}, rewrite: (old) => ({ ...inCents(old), origin: old.origin }) }).migrate();
  await indexed(space, { version: 2, indexes: {} }).migrate();
  assert.equal(await kv.get('products/tea'), '{"cents":200,"origin":"Assam"}');
  await indexed(space, { version: 3, indexes: {}, rewrite: (old) => ({ ...old, origin: undefined }) }).migrate();
  assert.equal(await kv.get('products/tea'), '{"cents":200}');
});
