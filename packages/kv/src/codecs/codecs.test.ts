// The codecs in isolation: round trips, rejected input, and the sort order of tuples.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { compareBytes, hex, utf8 } from '@distrokv/base';
import * as fc from 'fast-check';
import { bytes } from './bytes.ts';
import { cbor } from './cbor.ts';
import type { Codec } from './codec.ts';
import { json } from './json.ts';
import type { StandardSchemaV1 } from './standard-schema.ts';
import { text } from './text.ts';
import { type TuplePart, tuple } from './tuple.ts';

const SEED = 23;

test('text round-trips, including a byte order mark, and rejects invalid Unicode', async () => {
  const strings = fc.string({ unit: 'binary' });
  await fc.assert(
    fc.property(strings, (value) => assert.equal(text.decode(text.encode(value)), value)),
    { seed: SEED },
  );
  assert.equal(text.decode(text.encode('\uFEFFa')), '\uFEFFa');
  assert.throws(() => text.encode('\uD800'), TypeError);
  assert.throws(() => text.encode(undefined as never), TypeError);
  assert.throws(() => text.decode(Uint8Array.of(0xff)), TypeError);
});

test('bytes decodes to a copy and rejects other types', () => {
  const stored = Uint8Array.of(9, 1, 2, 9).subarray(1, 3);
  const read = bytes.decode(stored);
  assert.deepEqual([read, read.buffer.byteLength], [Uint8Array.of(1, 2), 2]);
  assert.throws(() => bytes.encode('text' as never), TypeError);
});

test('json rejects values that would not round-trip', () => {
  const any = json<unknown>();
  assert.deepEqual(any.decode(any.encode([1, null, { a: 'x' }])), [1, null, { a: 'x' }]);
  for (const value of [undefined, () => 1, 1n, Number.NaN, { a: { b: Infinity } }, [1, undefined]])
    assert.throws(() => any.encode(value), TypeError);
  for (const [value, kind] of [
    [new Map([[1, 2]]), 'a Map'],
    [{ user: Promise.resolve(1) }, 'a Promise \\(in user\\)'],
    [[new Error('a')], 'an Error'],
  ] as const)
    assert.throws(() => any.encode(value), { name: 'TypeError', message: new RegExp(`^JSON cannot represent ${kind}`) });
  assert.deepEqual(any.decode(any.encode({ a: {}, b: new (class Empty {})() })), { a: {}, b: {} });
  assert.throws(() => any.decode(utf8('{')), SyntaxError);
});

test('json rejects an invalid date and a function in an array, and follows toJSON', () => {
  for (const value of [new Date(Number.NaN), [() => 1], { toJSON: () => [Infinity] }])
    assert.throws(() => json().encode({ value }), { name: 'TypeError', message: /^JSON cannot represent/ });
  const written = { date: new Date(0), url: new URL('http://localhost/'), omitted: undefined };
  assert.deepEqual(json().decode(json().encode(written)), { date: '1970-01-01T00:00:00.000Z', url: 'http://localhost/' });
});

test('an instance is stored as its properties without a call of its getters, unless it has only private fields', () => {
  class Sealed {
    readonly #cents = 1250;
    get cents(): number {
      return assert.fail(`the getter of ${this.#cents} was called`);
    }
  }
  class Named extends Sealed {
    readonly name = 'Ada';
  }
  for (const each of [json(), cbor()]) {
    for (const value of [new Sealed(), new (class extends Sealed {})()])
      assert.throws(() => each.encode({ value }), { name: 'TypeError', message: /with only private fields/ });
    assert.deepEqual(each.decode(each.encode(new Named())), { name: 'Ada' });
  }
});

test('json keeps the message of an error beside its properties, and rejects a cycle through one', () => {
  for (const made of [new Error('a', { cause: 1n }), runInNewContext('new RangeError("a")') as Error]) {
    const error = Object.assign(made, { code: 'E' });
    assert.deepEqual(json().decode(json().encode({ error })), { error: { message: 'a', code: 'E' } });
    assert.throws(() => json().encode(Object.assign(error, { self: error })), { name: 'TypeError', message: /circular/ });
  }
});

test('cbor rejects a date whose zone it would lose', () => {
  class Zoned extends Date {
    readonly #zone = 'Europe/Berlin';
    get zone(): string {
      return this.#zone;
    }
  }
  for (const date of [new Zoned(5), Object.assign(new Date(5), { zone: 'Europe/Berlin' })])
    assert.throws(() => cbor().encode({ date }), { name: 'TypeError', message: /such as a zone/ });
  assert.deepEqual(cbor().decode(cbor().encode(new (class extends Date {})(5))), new Date(5));
});

/** A schema like those of Zod or Valibot: a required name, and a visit count that defaults to 0. */
const userSchema: StandardSchemaV1<{ name: string; visits?: number }, { name: string; visits: number }> = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate(value) {
      const { name, ...rest } = value as { name: unknown };
      if (typeof name !== 'string') return { issues: [{ message: 'expected a string', path: ['name'] }] };
      return { value: { visits: 0, ...rest, name } };
    },
  },
};

test('a schema validates on write and on read, and its output is what is stored', () => {
  const users = json(userSchema);
  assert.deepEqual(users.decode(utf8('{"name":"Ada"}')), { name: 'Ada', visits: 0 });
  assert.throws(() => users.decode(utf8('{"name":7}')), { name: 'TypeError', message: 'name: expected a string' });
  assert.throws(() => users.encode({ name: 7 } as never), { name: 'TypeError' });
  assert.equal(Buffer.from(users.encode({ name: 'Ada' } as never)).toString(), '{"visits":0,"name":"Ada"}');
  const asyncSchema = { '~standard': { ...userSchema['~standard'], validate: async () => ({ value: 1 }) } };
  assert.throws(() => json(asyncSchema as unknown as StandardSchemaV1<number>).encode(1), /asynchronous schemas are not supported/);
});

test('a result whose issues are null is a success', () => {
  const schema = { '~standard': { version: 1, vendor: 'test', validate: (value: unknown) => ({ value, issues: null }) } };
  const codec = (json as (schema: unknown) => Codec<unknown>)(schema);
  assert.equal(codec.decode(codec.encode(1)), 1);
});

const part = fc.oneof(
  fc.string({ unit: 'binary', maxLength: 4 }),
  fc.double({ noNaN: true }).map((value) => (value === 0 ? 0 : value)),
  fc.bigInt({ min: -(2n ** 80n), max: 2n ** 80n }),
  fc.bigInt({ min: -300n, max: 300n }),
  fc.boolean(),
  fc.uint8Array({ maxLength: 3 }),
);
const parts = fc.array(part, { maxLength: 3 });
const codec = tuple<TuplePart[]>();

const typeRank = (value: TuplePart): number =>
  value instanceof Uint8Array ? 0 : ['string', 'bigint', 'number', 'boolean'].indexOf(typeof value) + 1;

function compareParts(a: TuplePart, b: TuplePart): number {
  if (typeRank(a) !== typeRank(b)) return typeRank(a) - typeRank(b);
  if (a instanceof Uint8Array) return compareBytes(a, b as Uint8Array);
  if (typeof a === 'string') return compareBytes(utf8(a), utf8(b as string));
  return a < b ? -1 : a > b ? 1 : 0;
}

function compareTuples(a: readonly TuplePart[], b: readonly TuplePart[]): number {
  for (let i = 0; i < Math.min(a.length, b.length); i++) {
    const order = compareParts(a[i] as TuplePart, b[i] as TuplePart);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

test('tuples round-trip, and their encodings sort like their parts', async () => {
  await fc.assert(
    fc.property(parts, (value) => assert.deepEqual(codec.decode(codec.encode(value)), value)),
    { seed: SEED, numRuns: 500 },
  );
  await fc.assert(
    fc.property(parts, parts, (a, b) => {
      assert.equal(Math.sign(compareBytes(codec.encode(a), codec.encode(b))), Math.sign(compareTuples(a, b)));
    }),
    { seed: SEED, numRuns: 2000 },
  );
});

test('tuples match the FoundationDB encoding', () => {
  // The examples come from FoundationDB's design document and the tests of its bindings.
  const written: readonly (readonly [TuplePart, string])[] = [
    [Uint8Array.from(Buffer.from('foo\x00bar', 'latin1')), '01666f6f00ff62617200'],
    ['F\u00d4O\u0000bar', '0246c3944f00ff62617200'],
    [0n, '14'],
    [-5551212n, '11ab4b93'],
    [255n, '15ff'],
    [-1n, '13fe'],
    [2n ** 64n, '1d09010000000000000000'],
    [-(2n ** 64n), '0bf6feffffffffffffffff'],
    [-42, '213fbaffffffffffff'],
    [1.5, '21bff8000000000000'],
    [true, '27'],
    [false, '26'],
  ];
  for (const [value, expected] of written) assert.equal(hex(codec.encode([value])), expected);
});

test('a key that is not a canonically encoded tuple is rejected', async () => {
  const minusZero = Uint8Array.from(Buffer.from('217fffffffffffffff', 'hex'));
  for (const stored of [
    utf8('ada'),
    Uint8Array.of(2, 65),
    Uint8Array.of(0x16, 0, 1),
    Uint8Array.of(0x16, 1),
    Uint8Array.of(0x21, 1),
    minusZero,
  ])
    assert.throws(() => codec.decode(stored), TypeError, hex(stored));
  assert.throws(() => codec.encode([Number.NaN]), TypeError);
  assert.throws(() => codec.encode('ada' as never), TypeError);
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 12 }), (stored) => {
      let read: TuplePart[];
      try {
        read = codec.decode(stored);
      } catch {
        return;
      }
      assert.deepEqual(codec.encode(read), stored);
    }),
    { seed: SEED, numRuns: 2000 },
  );
});
