// Tests the rule of `strict` with real schema libraries. codecs.test.ts crosses `strict` with every call of a store.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { runInNewContext } from 'node:vm';
import { type Codec, SchemaError, type StandardSchemaV1, indexed, json, strict, text } from '@distrokv/kv';
import { type } from 'arktype';
import { Decimal } from 'decimal.js';
import * as fc from 'fast-check';
import * as v from 'valibot';
import { z } from 'zod';
import { setUp } from '../test-support/store-fixture.ts';

const { cbor } = createRequire(import.meta.resolve('@distrokv/kv'))('./codecs/cbor.js') as {
  cbor: (schema?: StandardSchemaV1) => Codec<unknown>;
};

const SECRET = 'hunter2';
const FORMATS = [json(), cbor()];
type Fields = Record<string, unknown>;

const toDecimal = (amount: string): Decimal => new Decimal(amount);
const newId = (): string => randomUUID();
const INVOICES = {
  zod: z.object({ id: z.string().default(newId), email: z.email().optional(), total: z.string().transform(toDecimal) }),
  valibot: v.object({
    id: v.optional(v.string(), newId),
    email: v.optional(v.pipe(v.string(), v.email())),
    total: v.pipe(v.string(), v.transform(toDecimal)),
  }),
  arktype: type({ id: type('string').default(newId), 'email?': 'string.email', total: type('string').pipe(toDecimal), '+': 'delete' }),
} as Record<string, StandardSchemaV1<unknown, Fields>>;
const encode = (invoice: Fields): Fields => ({ ...invoice, total: String(invoice['total']) });
const total = new Decimal('19.9');

/** Also checks that a logger would print no secret. */
function assertRejects(run: () => unknown, kind: typeof SchemaError | typeof TypeError, message: RegExp): void {
  assert.throws(run, (error: Error) => {
    assert.match(error.message, message);
    assert.equal(error.constructor, kind);
    return !inspect(error).includes(SECRET);
  });
}

for (const [library, schema] of Object.entries(INVOICES)) {
  test(`${library}: strict stores the encoded output, which json(schema) and cbor(schema) read too`, () => {
    for (const format of [json as typeof cbor, cbor]) {
      const codec = strict(schema, { encode, format: format() });
      const stored = codec.encode({ total, password: SECRET });
      const read = codec.decode(stored);
      assert.deepEqual(format().decode(stored), { id: read['id'], total: '19.9' });
      assert.deepEqual(format(schema).decode(codec.encode(read)), read);
      assert.deepEqual(codec.decode(format().encode({ id: 'a', total: '19.9' })), { id: 'a', total });
    }
  });

  test(`${library}: an error of strict names the field, and never its value`, () => {
    const codec = strict(schema, { encode });
    assertRejects(() => codec.encode({ total, email: SECRET }), SchemaError, /rejects "email"/);
    assertRejects(() => codec.encode({ total: SECRET }), SchemaError, /the schema threw an error/);
    assertRejects(() => codec.encode(null as never), SchemaError, /encode threw an error/);
    assertRejects(() => codec.decode(json().encode({ total: '1', email: SECRET })), SchemaError, /rejects "email"/);
    assertRejects(() => codec.decode(text.encode(SECRET)), TypeError, /not in the codec's format/);
    assertRejects(() => strict(schema).encode({ total: '1' }), TypeError, /"total" is not plain data; pass an encode function/);
  });

  test(`${library}: encode may leave out only the fields that the schema strips`, () => {
    const without = (name: string): Codec<Fields> =>
      strict(schema, { encode: (invoice) => encode(Object.fromEntries(Object.entries(invoice).filter(([each]) => each !== name))) });
    assertRejects(() => without('email').encode({ total, email: 'ada@example.com' }), TypeError, /leaves out "email"/);
    assertRejects(() => without('id').encode({ total }), TypeError, /leaves out "id"/);
    assert.deepEqual(json().decode(without('password').encode({ id: 'a', total, password: SECRET })), { id: 'a', total: '19.9' });
  });
}

test('encode can undo a renaming and omit a derived field, but cannot forget a renamed one', () => {
  const schema = z
    .strictObject({ n: z.number(), memo: z.string().optional() })
    .transform(({ n, memo }) => ({ n, twice: 2 * n, note: memo }));
  const value = { n: 2, twice: 4, note: 'a' };
  assert.equal(text.decode(strict(schema, { encode: ({ n, note }) => ({ n, memo: note }) }).encode(value)), '{"n":2,"memo":"a"}');
  assertRejects(() => strict(schema, { encode: ({ n }) => ({ n }) }).encode(value), TypeError, /"note" would read back changed/);
});

test('encode cannot forget a field that is unknown or preprocessed, nor an instance in a list', () => {
  const note = z.object({ id: z.int(), note: z.string().optional() });
  for (const schema of [z.looseObject({ id: z.int() }), z.preprocess((each) => ({ ...(each as object) }), note)] as z.ZodType<Fields>[])
    assertRejects(() => strict(schema, { encode: ({ id }) => ({ id }) }).encode({ id: 1, note: 'a' }), TypeError, /leaves out "note"/);
  const amounts = strict(z.array(z.string().transform(toDecimal)), { encode: (list) => list.slice(1).map(String) });
  assertRejects(() => amounts.encode([total, total]), TypeError, /leaves out an item/);
});

test('an encode that is not the inverse of its schema rejects, but the schema may still normalize a field', () => {
  const write = (field: z.ZodType, back: (value: never) => unknown, a: unknown): string =>
    text.decode(strict(z.object({ a: field }), { encode: (value) => ({ a: back(value.a as never) }) }).encode({ a }));
  const renaming = z.object({ send_mail: z.boolean().default(true) }).transform((each) => ({ sendMail: each.send_mail }));
  const list = z.string().transform((tags) => tags.split(','));
  const same = (value: unknown): unknown => value;
  assertRejects(() => write(renaming, same, { sendMail: false }), TypeError, /"a.sendMail" would read back changed/);
  assertRejects(() => write(z.coerce.boolean(), String, false), TypeError, /"a" would read back changed/);
  assertRejects(() => write(list, String, ['a,b', 'c']), TypeError, /"a" would read back changed/);
  assert.equal(write(list, String, ['a', 'c']), '{"a":"a,c"}');
  assert.equal(write(z.array(z.object({ name: z.string().trim() })), same, [{ name: ' Ada', password: SECRET }]), '{"a":[{"name":"Ada"}]}');
});

test('the issues of z.encode, and the error of a transformation, become those of a SchemaError', async (t) => {
  const { kv } = await setUp(t);
  const schema = z.object({ email: z.email() });
  assertRejects(() => strict(schema, { encode: (user) => z.encode(schema, user) }).encode({ email: SECRET }), SchemaError, /"email"/);
  for (const each of Object.values(INVOICES))
    await assert.rejects(kv.space('a/', strict(each, { encode })).set('a', { total: 'x' }), ({ issues }: SchemaError) =>
      /DecimalError/.test(issues[0]?.message ?? ''),
    );
});

test('strict rejects an output that would not read back equal', () => {
  const cycle: Fields = {};
  cycle['self'] = cycle;
  const rows: readonly (readonly [z.ZodType, unknown, RegExp])[] = [
    [z.number().transform((n) => 100 * n), 2, /"a.0" would read back changed/],
    [z.date(), new Date(0), /would reject "a.0" when it is read back.*cbor/],
    [z.unknown(), new Date(0), /"a.0" would read back changed/],
    [z.unknown(), Uint8Array.of(1), /"a.0" would read back changed/],
    [z.unknown(), 1n, /the BigInt in "a.0"; pass format: cbor/],
    [z.unknown(), new Set([SECRET]), /the Set in "a.0"/],
    [z.unknown(), { toJSON: () => SECRET }, /"a.0.toJSON" is not plain data/],
    [z.unknown(), new (class extends Map {})(), /"a.0" is not plain data/],
    [z.unknown(), Object.assign(new Date(0), { zone: 'UTC' }), /"a.0" is not plain data/],
    [z.unknown(), cycle, /"a.0.self" is circular/],
  ];
  for (const [field, value, message] of rows)
    assertRejects(() => strict(z.object({ a: z.array(field) })).encode({ a: [value] }), TypeError, message);
  assertRejects(() => strict(z.unknown()).encode({ a: [Number.NaN] }), SchemaError, /the Number in "a.0"/);
});

test('strict with cbor keeps any plain data, and with json rejects what it cannot keep', async () => {
  const values = fc.anything({
    withBigInt: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
    values: [fc.string(), fc.integer(), fc.constant(null), fc.date({ min: new Date(0), max: new Date(2 ** 42), noInvalidDate: true })],
  });
  for (const [i, format] of FORMATS.entries())
    for (const value of await fc.sample(values, { seed: 1, numRuns: 300 })) {
      const codec = strict(z.unknown(), { format });
      try {
        assert.deepEqual(codec.decode(codec.encode(value)), value);
      } catch (error) {
        if (i > 0 || !(error instanceof TypeError)) throw error;
      }
    }
});

test('strict accepts the data of another realm', () => {
  const codec = strict(z.unknown(), { format: cbor() });
  const foreign: unknown = runInNewContext('({ list: [new Date(5)], set: new Set([1]) })');
  assert.deepEqual(codec.decode(codec.encode(foreign)), { list: [new Date(5)], set: new Set([1]) });
});

test('strict checks its arguments', () => {
  assert.throws(() => strict(undefined as never), /expected a Standard Schema/);
  assert.throws(() => strict(z.string(), { format: cbor as never }), /such as json\(\) or cbor\(\)/);
  assert.throws(() => strict(z.string(), { encode: true as never }), /expected encode to be a function/);
  assert.throws(() => strict(z.string(), { formats: json() } as never), /unknown option formats/);
});

test('an indexed space switches to strict with its keys and entries', async (t) => {
  const { kv } = await setUp(t);
  const [Key, Post] = [z.object({ blog: z.string(), n: z.int() }), z.object({ created: z.coerce.date() })];
  const definition = { version: 1, indexes: { created: { key: (post: { created: Date }) => post.created } } };
  const [before, after] = [
    indexed(kv.space('p/', json(Post), json(Key)), definition),
    indexed(kv.space('p/', strict(Post), strict(Key)), definition),
  ];
  await before.migrate();
  await before.set({ n: 1, blog: 'a' }, { created: new Date(1) });
  await after.migrate();
  await after.update({ n: 1, blog: 'a' }, (post) => ({ created: new Date(Number(post?.created) + 1) }));
  assert.deepEqual(await after.by.created.list().toArray(), [[{ n: 1, blog: 'a' }, { created: new Date(2) }]]);
});

test('a subclass of Date switches no schema off', () => {
  class UtcDate extends Date {}
  let nowMs = 0;
  const now = (): Date => new UtcDate(++nowMs);
  // The first is read back as the subclass, as under fake timers, and the second as a Date.
  for (const date of [z.coerce.date().transform((at): Date => new UtcDate(at)), z.coerce.date()]) {
    const schema: StandardSchemaV1 = z.object({
      id: z.string().default(newId),
      created: date.default(now),
      meta: z.object({ at: date.default(now) }).prefault({}),
    });
    for (const codec of [json(schema), cbor(schema), ...FORMATS.map((format) => strict(schema, { format }))]) {
      const stored = codec.encode({ password: SECRET });
      assert.deepEqual(codec.decode(stored), codec.decode(stored));
      assert.ok(!Buffer.from(stored).includes(SECRET));
    }
  }
});

test('no codec silently loses the zone that a subclass of Date hides in a property', () => {
  for (const property of [Symbol('zone'), 'zone']) {
    class ZonedDate extends Date {
      constructor(text: string) {
        const [time = '', zone = 'UTC'] = text.split(' ');
        super(time);
        Object.defineProperty(this, property, { value: zone, enumerable: property !== 'zone' });
      }
    }
    const schema: StandardSchemaV1 = z.object({ start: z.string().transform((start) => new ZonedDate(start)) });
    const meeting = { start: '2030-03-01T09:00:00.000Z Europe/Berlin' };
    for (const codec of [json(schema), cbor(schema), strict(schema)])
      assertRejects(() => codec.encode(meeting), TypeError, /"start"|cannot be stored/);
  }
});
