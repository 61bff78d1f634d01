// What becomes of the stored fields that a schema does not know. two-releases.test.ts crosses that with indexes and deployments.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { type Codec, type Space, type StandardSchemaV1, type Store, indexed, json, strict } from '@distrokv/kv';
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
    [[a, gift], [b, a], [gift, a]],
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
    const updating = afterUpdate(kv, codec, stored, () => changed);
    if (wanted !== undefined) assert.deepEqual(await updating, wanted);
    else await assert.rejects(updating, { code: 'refused', message: /"records\/a" has the field "gift"/ });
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
  await writeBack(Object, true);
  assert.equal(await kv.get('accounts/ada'), '{"email":"a","logins":1}');
  assert.notEqual((await accounts.entry('ada')).expires, undefined);
  await writeBack(Object);
});

test('a rewrite keeps them, and removes a field that its schema has', async (t) => {
  const { kv } = await setUp(t);
  await kv.set('products/tea', '{"price":2,"origin":"Assam"}');
  const space = kv.space('products/', strict(z.object({ price: z.int().optional(), cents: z.int().optional() })));
  await indexed(space, { version: 1, indexes: {}, rewrite: ({ price = 0, cents = 100 * price }) => ({ cents }) }).migrate();
  assert.equal(await kv.get('products/tea'), '{"cents":200,"origin":"Assam"}');
});
