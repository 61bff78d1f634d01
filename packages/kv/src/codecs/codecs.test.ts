// The codecs in isolation: round trips, rejected input, and the sort order of tuples.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareBytes, hex, utf8 } from '@distrokv/base';
import fc from 'fast-check';
import { bytes } from './bytes.ts';
import { cbor } from './cbor.ts';
import type { Codec } from './codec.ts';
import { json } from './json.ts';
import type { StandardSchemaV1 } from './standard-schema.ts';
import { text } from './text.ts';
import { type TuplePart, tuple } from './tuple.ts';

const SEED = 23;

test('text round-trips, including a byte order mark, and rejects invalid Unicode', () => {
  const strings = fc.string({ unit: 'binary' });
  fc.assert(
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
  assert.deepEqual(json().decode(json().encode(Object.assign(new Error('a'), { code: 'E' }))), { code: 'E' });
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

test('a field that a schema strips is not stored, and a transformation is applied once', () => {
  const cases: readonly (readonly [parse: (input: never) => unknown, written: unknown, stored: unknown, read: unknown])[] = [
    [({ name }: { name: string }) => ({ name: name.trim() }), { name: ' Ada', password: 'a' }, { name: 'Ada' }, { name: 'Ada' }],
    [
      (items: { price: number }[]) => items.map(({ price }) => ({ price: 100 * price })),
      [{ price: 2, password: 'a' }],
      [{ price: 2 }],
      [{ price: 200 }],
    ],
    [({ old }: { old?: string }) => ({ name: old }), { old: 'Ada' }, { old: 'Ada' }, { name: 'Ada' }],
    [BigInt, '5', undefined, 5n],
  ];
  for (const make of [json, cbor] as ((schema?: unknown) => Codec<unknown>)[])
    for (const [parse, written, stored, read] of cases) {
      const schema = { '~standard': { version: 1, vendor: 'test', validate: (input: never) => ({ value: parse(input) }) } };
      const encoded = make(schema).encode(written);
      if (stored !== undefined) assert.deepEqual(make().decode(encoded), stored);
      assert.deepEqual([make(schema).decode(encoded), make(schema).decode(make().encode(written))], [read, read]);
    }
});

test('a result whose issues are null is a success', () => {
  const schema = { '~standard': { version: 1, vendor: 'test', validate: (value: unknown) => ({ value, issues: null }) } };
  const codec = (json as (schema: unknown) => Codec<unknown>)(schema);
  assert.equal(codec.decode(codec.encode(1)), 1);
});

test('an instance with private state is not stored, and no field that it may hold is stripped', () => {
  class Money {
    readonly #currency: string;
    readonly amount: number;
    constructor(amount: number, currency: string) {
      [this.amount, this.#currency] = [amount, currency];
    }
    toJSON(): string {
      return `${this.amount} ${this.#currency}`;
    }
  }
  const validate = ({ id = 7, price, currency }: { id?: number; price: number; currency: string }) => ({
    value: { id, price: new Money(price, currency) },
  });
  for (const make of [json, cbor] as ((schema?: unknown) => Codec<unknown>)[]) {
    const encoded = make({ '~standard': { version: 1, vendor: 'test', validate } }).encode({ price: 2, currency: 'EUR' });
    assert.deepEqual(make().decode(encoded), { price: 2, currency: 'EUR', id: 7 });
  }
});

test('a field that an instance keeps out of sight is not stripped', () => {
  type Fields = { name: string; token?: string };
  const [tokens, TOKEN] = [new WeakMap<object, unknown>(), Symbol('token')];
  // This is what compilers make of a private field.
  const setPrivate = (instance: object, value: unknown): unknown => tokens.set(instance, value);
  class Named {
    readonly name: string;
    constructor({ name }: Fields) {
      this.name = name;
    }
  }
  class Compiled extends Named {
    constructor(fields: Fields) {
      super(fields);
      setPrivate(this, fields.token);
    }
  }
  class Redacting extends Compiled {
    toJSON(): object {
      return { name: this.name };
    }
  }
  class HandWritten extends Named {
    constructor(fields: Fields) {
      super(fields);
      tokens.set(this, fields.token);
    }
    toJSON(): object {
      return { name: this.name };
    }
  }
  class Masking extends Compiled {
    toJSON(): object {
      return { name: this.name, token: '[redacted]' };
    }
  }
  const internal = (instance: object): Partial<Fields> => (tokens.get(instance) ?? tokens.set(instance, {}).get(instance)) as Fields;
  class Masked extends Named {
    toJSON(): object {
      return { name: this.name, token: '[redacted]' };
    }
  }
  class Indirect extends Masked {
    constructor(fields: Fields) {
      super(fields);
      internal(this).token = fields.token ?? '';
    }
  }
  class Viewer extends Named {
    static of(fields: Fields): Viewer {
      const viewer = new Viewer(fields);
      tokens.set(viewer, fields.token);
      return viewer;
    }
    get token(): unknown {
      return tokens.get(this);
    }
  }
  class Wrapper extends Named {
    readonly #fields: Fields;
    constructor(fields: Fields) {
      super(fields);
      this.#fields = fields;
    }
    get token(): unknown {
      return this.#fields.token;
    }
  }
  const makers: Record<string, (fields: Fields) => object> = {
    'a WeakMap': (fields) => new Compiled(fields),
    'a compiled private field beside a toJSON': (fields) => new Redacting(fields),
    'a compiled private field that toJSON masks': (fields) => new Masking(fields),
    'a WeakMap beside a toJSON': (fields) => new HandWritten(fields),
    'a WeakMap behind a function': (fields) => new Indirect(fields),
    'a getter that toJSON masks': (fields) => Object.defineProperty(new Masked(fields), 'token', { get: () => fields.token }),
    'a closure that toJSON masks': (fields) => Object.assign(new Masked(fields), { reveal: () => fields.token }),
    'a symbol that toJSON masks': (fields) => Object.assign(new Masked(fields), { [TOKEN]: fields.token }),
    'a hidden property that toJSON masks': (fields) => Object.defineProperty(new Masked(fields), 'token', { value: fields.token }),
    'a plain object that masks itself': ({ name, token }) => ({ name, token: { reveal: () => token, toJSON: () => '***' } }),
    'a WeakMap that a factory fills': (fields) => Viewer.of(fields),
    'a method of a plain object': ({ name, token }) => ({ name, reveal: () => token }),
    'the input itself': (fields) => new Wrapper(fields),
    'an instance that holds the input': (fields) => ({ name: fields.name, views: [new Wrapper(fields)] }),
    'a closure over the input': (fields) => ({ name: fields.name, reveal: () => fields.token }),
    'a symbol': (fields) => Object.assign(new Named(fields), { [TOKEN]: fields.token }),
    'a closure': (fields) => Object.assign(new Named(fields), { token: () => fields.token }),
    'a property that is not enumerable': (fields) => Object.defineProperty(new Named(fields), 'token', { value: fields.token }),
    'the message of an error': ({ name, token }) => Object.assign(new Error(token), { name }),
  };
  for (const [name, make] of Object.entries(makers)) {
    const codec = (json as (schema: unknown) => Codec<unknown>)({
      '~standard': { version: 1, vendor: 'test', validate: (fields: Fields) => ({ value: make(fields) }) },
    });
    assert.deepEqual(json().decode(codec.encode({ name: 'Ada', token: 'T' })), { name: 'Ada', token: 'T' }, name);
  }
});

test('a generated instance is stored once beside an instance with private state, and an unread field is stripped', () => {
  class Email {
    readonly #text: string;
    constructor(address: string) {
      this.#text = address;
    }
    toJSON(): string {
      return this.#text;
    }
  }
  let generated = 0;
  class Id {
    readonly number: number;
    constructor(given: number = ++generated) {
      this.number = given;
    }
    toJSON(): number {
      return this.number;
    }
  }
  const validate = ({ email, id }: { email: string; id?: number }): object => ({ value: { email: new Email(email), id: new Id(id) } });
  const codec = (json as (schema: unknown) => Codec<unknown>)({ '~standard': { version: 1, vendor: 'test', validate } });
  assert.deepEqual(json().decode(codec.encode({ email: 'ada@', password: 'secret' })), { email: 'ada@', id: 1 });
});

test('a default secret is not stored as its mask, and a generated ID beside it is stored', () => {
  class Secret {
    readonly kind = 'token';
    toJSON(): string {
      return '***';
    }
  }
  const wrappers: ((value: string) => object)[] = [
    (value) => Object.assign(new Secret(), { reveal: () => value }),
    (value) => Object.defineProperty(new Secret(), 'value', { value }),
    (value) => Object.assign(new Secret(), { inner: Object.defineProperty(new Secret(), 'value', { value }) }),
  ];
  for (const codecOf of [json, cbor] as ((schema?: unknown) => Codec<unknown>)[])
    // CBOR cannot encode an output with a function, so it stores no defaults for that one.
    for (const wrap of wrappers.slice(codecOf === cbor ? 1 : 0))
      for (const input of [{}, { token: undefined }]) {
        let generated = 0;
        const validate = ({ token = 'T', id = ++generated }): object => ({ value: { token: wrap(token), id } });
        const stored = codecOf({ '~standard': { version: 1, vendor: 'test', validate } }).encode(input);
        assert.equal(JSON.stringify(codecOf().decode(stored)), '{"id":1}');
      }
});

test('a timestamp is stored although the clock has not moved when the value is read back', () => {
  class Post {
    readonly #text: string;
    readonly at: number;
    constructor({ text: given, at = 1000 }: { text: string; at?: number }) {
      [this.#text, this.at] = [given, at];
    }
    toJSON(): object {
      return { text: this.#text, at: this.at };
    }
  }
  const validate = (fields: { text: string }): object => ({ value: new Post(fields) });
  const codec = (json as (schema: unknown) => Codec<unknown>)({ '~standard': { version: 1, vendor: 'test', validate } });
  assert.deepEqual(json().decode(codec.encode({ text: 'hi' })), { text: 'hi', at: 1000 });
});

test('a default timestamp is stored although toJSON omits it, but a derived secret is not', () => {
  class Post {
    readonly decrypted = 'secret';
    readonly title: string;
    readonly at: number;
    constructor({ title, at = 1000 }: { title: string; at?: number }) {
      [this.title, this.at] = [title.trim(), at];
    }
    toJSON(): object {
      return { title: this.title };
    }
  }
  const validate = (fields: { title: string }): object => ({ value: new Post(fields) });
  const codec = (json as (schema: unknown) => Codec<unknown>)({ '~standard': { version: 1, vendor: 'test', validate } });
  assert.deepEqual(json().decode(codec.encode({ title: ' hi', password: 'secret' })), { title: 'hi', at: 1000 });
});

test('a generated default is stored once, whatever else the output has', () => {
  class Model {
    constructor(fields: object) {
      Object.assign(this, fields);
    }
  }
  const shapes: Record<string, (fields: object) => object> = {
    'an undefined field': (fields) => ({ ...fields, nickname: undefined }),
    'an instance': (fields) => ({ ...fields, nickname: new Model({}) }),
    'a getter': (fields) => Object.defineProperty(fields, 'label', { get: () => assert.fail('a getter was called') }),
    'a class': (fields) => new Model(fields),
    'a cycle that toJSON hides': (fields) => {
      const part = new Model({ toJSON: () => 'part' });
      return { ...fields, nickname: Object.assign(part, { self: part }) };
    },
  };
  let lastId = 0;
  for (const make of [json, cbor] as ((schema?: unknown) => Codec<{ id?: number; card: string; nickname: null }>)[])
    for (const [name, shape] of Object.entries(shapes)) {
      if (make === cbor && name.includes('toJSON')) continue;
      const validate = ({ id = ++lastId, card }: { id?: number; card: string }) => ({ value: shape({ id, card: card.slice(-4) }) });
      const codec = make({ '~standard': { version: 1, vendor: 'test', validate } });
      const encoded = codec.encode({ card: '41111234', nickname: null });
      assert.equal(codec.decode(encoded).id, codec.decode(encoded).id, name);
      if (name === 'an undefined field') assert.equal(make().decode(encoded).card, '1234', name);
    }
});

test('a default that a transformation appends is stored, although a read finds it in another position', () => {
  let lastId = 0;
  const validate = ({ id, name }: { id?: number; name: string }) => ({ value: id === undefined ? { name, id: ++lastId } : { id, name } });
  const codec = (json as (schema: unknown) => Codec<unknown>)({ '~standard': { version: 1, vendor: 'test', validate } });
  assert.deepEqual(codec.decode(codec.encode({ name: 'Ada' })), { id: 1, name: 'Ada' });
});

test('the properties of an instance with private fields and no toJSON are not added to the input', () => {
  class Duration {
    readonly unit = 'ms';
    readonly #ms: number;
    constructor(ms: number) {
      this.#ms = ms;
    }
    valueOf(): number {
      return this.#ms;
    }
  }
  const validate = ({ time, unit }: { time: number; unit?: string }) => ({ value: new Duration(unit === 'ms' ? time : 1000 * time) });
  for (const make of [json, cbor] as ((schema?: unknown) => Codec<unknown>)[]) {
    const codec = make({ '~standard': { version: 1, vendor: 'test', validate } });
    assert.equal(Number(codec.decode(codec.encode({ time: 5 }))), 5000);
  }
});

test('a schema that moves or converts what it hides in an instance reads back unchanged', () => {
  class Cents {
    readonly #amount: number;
    constructor(amount: number) {
      this.#amount = amount;
    }
    toJSON(): number {
      return this.#amount;
    }
  }
  type Item = { name: string; price: number; version?: number };
  const migrate = ({ name, price, version }: Item) => ({ name, version: 2, price: new Cents(version === 2 ? price : 100 * price) });
  const validate = (items: Item[]) => ({ value: items.map(migrate).sort((a, b) => a.name.localeCompare(b.name)) });
  const codec = (json as (schema: unknown) => Codec<unknown>)({ '~standard': { version: 1, vendor: 'test', validate } });
  for (const version of [{}, { version: 1 }, { version: 2 }]) {
    const items = [
      { name: 'tv', price: 900, ...version },
      { name: 'pen', price: 2, ...version },
    ];
    assert.equal(JSON.stringify(codec.decode(codec.encode(items))), JSON.stringify(validate(items).value));
  }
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

test('tuples round-trip, and their encodings sort like their parts', () => {
  fc.assert(
    fc.property(parts, (value) => assert.deepEqual(codec.decode(codec.encode(value)), value)),
    { seed: SEED, numRuns: 500 },
  );
  fc.assert(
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

test('a key that is not a canonically encoded tuple is rejected', () => {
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
  fc.assert(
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
