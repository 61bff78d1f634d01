// The rule of `json(schema)` and `cbor(schema)`: a write stores the schema's output, or rejects. The tests with real schema libraries
// and classes are in distrokv/src/typed-api/schema-output.test.ts.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cbor } from './cbor.ts';
import type { Codec } from './codec.ts';
import { json } from './json.ts';

type Format = (schema?: unknown) => Codec<unknown>;

const FORMATS = [json, cbor] as Format[];
const USE_STRICT = { name: 'TypeError', message: /; replace (json|cbor)\(schema\) with strict\(schema, \{ encode/ };

const codecOf = (format: Format, parse: (input: never) => unknown): Codec<unknown> =>
  format({ '~standard': { version: 1, vendor: 'test', validate: (input: never) => ({ value: parse(input) }) } });

test('the output is stored, without what the schema strips, and with a default that it generates', () => {
  let lastId = 0;
  // A read finds the default in another position.
  const parse = ({ id, name }: { id?: number; name: string }) => (id === undefined ? { name: name.trim(), id: ++lastId } : { id, name });
  for (const format of FORMATS)
    assert.deepEqual(format().decode(codecOf(format, parse).encode({ name: ' Ada', password: 'secret' })), { name: 'Ada', id: lastId });
});

test('an output that a read would change is rejected by the name of its field, but its input is still read', () => {
  const rows: readonly (readonly [parse: (input: never) => unknown, input: unknown, field: string])[] = [
    [(items: { price: number }[]) => items.map(({ price }) => ({ price: 100 * price })), [{ price: 2 }], '"0.price"'],
    [({ old }: { old?: string }) => ({ name: old }), { old: 'Ada', password: 'secret' }, '"name"'],
    [({ name }: { name: string }) => ({ name: name.replaceAll('&', '&amp;') }), { name: 'A&B' }, '"name"'],
  ];
  for (const format of FORMATS)
    for (const [parse, input, field] of rows) {
      const codec = codecOf(format, parse);
      assert.throws(() => codec.encode(input), USE_STRICT);
      assert.throws(
        () => codec.encode(input),
        (error: Error) => error.message.includes(field),
      );
      assert.deepEqual(codec.decode(format().encode(input)), parse(input as never));
    }
  assert.throws(() => codecOf(json as Format, BigInt).encode('5'), USE_STRICT);
});

test('a default timestamp that toJSON omits is rejected, although the clock has not moved', () => {
  class Post {
    readonly title: string;
    readonly at: number;
    constructor({ title, at = 1000 }: { title: string; at?: number }) {
      [this.title, this.at] = [title, at];
    }
    toJSON(): object {
      return { title: this.title };
    }
  }
  assert.throws(() => codecOf(json as Format, (fields) => new Post(fields)).encode({ title: 'hi' }), { message: /^json: "at" may not/ });
});

test('an instance with visible state is stored, also if it refers to itself', () => {
  class Amount {
    readonly cents: number;
    readonly self = this;
    constructor(text: string) {
      this.cents = Math.round(100 * Number(text));
    }
    toJSON(): string {
      return (this.cents / 100).toFixed(2);
    }
  }
  const codec = codecOf(json as Format, ({ total }: { total: string }) => ({ total: new Amount(total) }));
  assert.deepEqual(json().decode(codec.encode({ total: '19.9', password: 'secret' })), { total: '19.90' });
});

test('toJSON hides a secret from a schema that keeps unknown fields', () => {
  const user = { name: 'Ada', password: 'secret', toJSON: () => ({ name: 'Ada' }) };
  assert.deepEqual(json().decode(codecOf(json as Format, (fields: object) => ({ ...fields })).encode(user)), { name: 'Ada' });
});

test('an output that keeps a field out of sight is rejected', () => {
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
  for (const format of FORMATS)
    for (const [name, make] of Object.entries(makers)) {
      const codec = codecOf(format, make);
      assert.throws(() => codec.encode({ name: 'Ada', token: 'T' }), USE_STRICT, name);
    }
});
