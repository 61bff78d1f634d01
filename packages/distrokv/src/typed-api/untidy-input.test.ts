// `strict` with input that its schema trims, lowers, coerces or completes. Whether a write succeeds must not depend on the spelling,
// bad input must be a SchemaError, and a mistake of the program must not.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { inspect, isDeepStrictEqual } from 'node:util';
import { runInThisContext } from 'node:vm';
import { type Codec, SchemaError, type StandardSchemaV1, json, strict } from '@distrokv/kv';
import { type } from 'arktype';
import * as fc from 'fast-check';
import * as v from 'valibot';
import { z } from 'zod';

const { cbor } = createRequire(import.meta.resolve('@distrokv/kv'))('./codecs/cbor.js') as { cbor: () => Codec<unknown> };

type Fields = Record<string, unknown>;
type Encode = (value: never) => unknown;

const words = fc.string({ unit: fc.constantFrom('a', 'B', ' ', ' ', '\t', 'ß', 'İ', 'e\u0301', '7'), maxLength: 4 });
const lists = fc.array(words, { maxLength: 3 });
const numbers = fc.oneof(fc.constantFrom(' 7', '07', '1e3', '', 'x', true, null, 0.2, 1.5), fc.integer({ min: -2, max: 2 }));
const punctuated = fc.string({ unit: fc.constantFrom('a', '7', '-', '!', ' ', '/'), maxLength: 6 });
const absent = fc.option(words, { nil: undefined });
const dates = fc.constantFrom<unknown>('2030-03-01', '2030-03-01T10:00:00+01:00', 0, 'soon', new Date(5));

const ZOD_FIELDS: readonly (readonly [z.ZodType, fc.Arbitrary<unknown>])[] = [
  [z.string().trim().toLowerCase(), words],
  [z.string().trim().min(2), words],
  [z.string().min(2).trim(), words],
  [z.string().max(2).toUpperCase(), words],
  [z.string().min(2).normalize(), words],
  [z.string().toLowerCase().default('none'), absent],
  [z.string().min(1).trim().optional(), absent],
  [z.array(z.string().min(1).trim()), lists],
  [
    z
      .array(z.string())
      .min(2)
      .overwrite((list) => [...new Set(list)]),
    lists,
  ],
  [z.record(z.string().trim(), z.string().toLowerCase()), fc.dictionary(words, words, { maxKeys: 2, noNullPrototype: true })],
  [z.record(z.string().min(1).trim(), z.string()), fc.dictionary(words, words, { maxKeys: 2, noNullPrototype: true })],
  [z.string().min(1).slugify(), punctuated],
  [
    z
      .string()
      .min(3)
      .overwrite((phone) => phone.replace(/\D/g, '')),
    punctuated,
  ],
  [
    z
      .string()
      .trim()
      .overwrite((title) => title.slice(0, 3)),
    punctuated,
  ],
  [z.string().overwrite((path) => path.replace(/\/$/, '')), punctuated],
  [
    z
      .array(z.string())
      .refine((tags) => new Set(tags).size === tags.length)
      .overwrite((tags) => tags.map((tag) => tag.toLowerCase())),
    fc.array(fc.constantFrom('A', 'a', 'b'), { maxLength: 3 }),
  ],
  [z.coerce.number().min(0), numbers],
  [z.number().positive().overwrite(Math.round), numbers],
  [z.coerce.string(), numbers],
  [z.coerce.boolean(), numbers],
  [z.coerce.date(), dates],
];
const OTHER_SCHEMAS: readonly (readonly [StandardSchemaV1, fc.Arbitrary<unknown>])[] = [
  [v.object({ a: v.pipe(v.string(), v.minLength(1), v.trim(), v.toLowerCase()) }), words],
  [v.object({ a: v.optional(v.pipe(v.string(), v.trim()), 'none') }), absent],
  [type({ a: type('string > 0').pipe((each) => each.trim()) }), words],
  [type({ a: 'string.lower = "none"' }), absent],
];

const codecOf = (schema: StandardSchemaV1, encode?: Encode, format?: Codec<unknown>): Codec<unknown> =>
  strict(schema, { encode: encode as (value: unknown) => unknown, format });

function outputOf(schema: StandardSchemaV1, input: unknown): unknown {
  const { value, issues } = schema['~standard'].validate(input) as { value?: unknown; issues?: unknown };
  return issues ? undefined : value;
}

/** The value is stored if the schema accepts it, and keeps its tidy form. Otherwise it is bad input. */
function assertStoredOrBad(codec: Codec<unknown>, value: unknown, expected: unknown, label: string): void {
  const message = `${label}: ${inspect(value)}`;
  if (expected === undefined) return assert.throws(() => codec.encode(value), SchemaError, message);
  assert.doesNotThrow(() => codec.encode(value), message);
  assert.equal(inspect(codec.decode(codec.encode(value))), inspect(expected), message);
}

test('untidy input is stored in its tidy form, or is a SchemaError, whichever way it is encoded', async () => {
  const rows = [...ZOD_FIELDS.map(([a, values]) => [z.object({ a }), values] as const), ...OTHER_SCHEMAS];
  for (const [i, [schema, values]] of rows.entries())
    for (const a of await fc.sample(values, { seed: 124, numRuns: 60 })) {
      const value = a === undefined ? {} : { a };
      const output = outputOf(schema, value);
      const expected = output && isDeepStrictEqual(outputOf(schema, output), output) ? output : undefined;
      assertStoredOrBad(codecOf(schema), value, expected, `row ${i}`);
      assertStoredOrBad(codecOf(schema, undefined, cbor()), value, expected, `row ${i}, cbor`);
      assertStoredOrBad(
        codecOf(schema, (each: Fields) => ({ ...each })),
        value,
        expected,
        `row ${i}, encode`,
      );
      // `z.encode` fills in no default. It also tidies once more, which settles a value that one pass leaves untidy.
      const isUnsettled = output !== undefined && expected === undefined && outputOf(schema, output) !== undefined;
      if (schema instanceof z.ZodType && a !== undefined && !isUnsettled)
        assertStoredOrBad(
          codecOf(schema, (each) => z.encode(schema, each)),
          value,
          expected,
          `row ${i}, z.encode`,
        );
    }
});

test('the spelling does not matter in a field that is renamed or converted', async () => {
  const tidy = z.string().trim().toLowerCase();
  const renaming = z.codec(z.object({ e_mail: tidy }), z.object({ email: z.string() }), {
    decode: (stored) => ({ email: stored.e_mail }),
    encode: ({ email }) => ({ e_mail: email }),
  });
  const rows: readonly (readonly [z.ZodType, Encode, (word: string) => unknown])[] = [
    [renaming, ({ email }: Fields) => ({ e_mail: email }), (email) => ({ email })],
    [renaming, (user) => z.encode(renaming, user), (email) => ({ email })],
    [z.array(tidy).transform((tags) => new Set(tags)), (tags: Set<string>) => [...tags], (word) => new Set([word, 'b'])],
    [
      z.record(tidy, tidy).transform((all) => new Map(Object.entries(all))),
      Object.fromEntries,
      (word) =>
        new Map([
          [`k${word}`, word],
          ['9', 'a'],
          ['1', 'b'],
        ]),
    ],
    [z.string().transform((tags) => tags.split(',').map((tag) => tidy.parse(tag))), String, (word) => [word, 'b']],
  ];
  for (const [i, [schema, encode, valueOf]] of rows.entries())
    for (const word of await fc.sample(words, { seed: 124, numRuns: 60 }))
      assertStoredOrBad(codecOf(schema, encode), valueOf(word), schema.parse(encode(valueOf(word) as never)), `row ${i}`);
});

test('a mistake of the program is no SchemaError, however the input is spelled', async () => {
  const name = z.string().trim();
  const oneWay = z.object({ a: name.transform(String) });
  const promising = { '~standard': { version: 1, vendor: 'yup', validate: async (value: unknown) => ({ value }) } } as const;
  const rows: readonly (readonly [StandardSchemaV1, Encode | undefined, RegExp])[] = [
    [promising, undefined, /the schema returned a promise/],
    [z.object({ a: name.refine(async () => true) }), undefined, /the schema returned a promise/],
    [z.object({ a: name.transform(() => runInThisContext('misspelled') as unknown) }), undefined, /misspelled is not defined/],
    [z.object({ a: name, at: z.date().default(() => new Date(0)) }), undefined, /"at" when it is read back.*z\.coerce\.date\(\)/],
    [z.object({ a: name.transform((each) => each.length) }), undefined, /"a" when it is read back/],
    [z.object({ a: z.string().regex(/A/).trim().toLowerCase() }), undefined, /"a" when it is read back/],
    [
      z.object({
        a: z
          .string()
          .regex(/A/)
          .transform(() => ''),
      }),
      undefined,
      /"a" when it is read back/,
    ],
    [z.object({ a: z.string().transform((each) => each.replace('A', '&A')) }), undefined, /"a" would read back changed/],
    [z.object({ a: name }), async (each) => each, /encode returned a promise/],
    [z.object({ a: name }), (each: { b: Date }) => ({ a: each.b.toISOString() }), /encode throws a TypeError/],
    [oneWay, (each) => z.encode(oneWay, each), /encode has a mistake/],
    [z.object({ a: name }), ({ a }: { a: string }) => ({ a: a.toLowerCase() }), /"a" would read back changed/],
    [
      z.object({ b: name }).transform(({ b }) => ({ a: b })),
      ({ a }: { a: string }) => ({ b: a.toLowerCase() }),
      /"a" would read back changed/,
    ],
    [
      z.object({
        a: z
          .literal('yes')
          .catch('yes')
          .transform(() => 'on'),
      }),
      () => ({ a: 'no' }),
      /"a" would read back changed/,
    ],
    [z.object({ a: name.optional() }), () => ({}), /leaves out "a"/],
  ];
  for (const [schema, encode, message] of rows)
    for (const word of await fc.sample(words, { seed: 124, numRuns: 10 }))
      assert.throws(
        () => codecOf(schema, encode).encode({ a: `${word}A${word}` }),
        (error: Error) => error.constructor === TypeError && message.test(error.message),
        `${message}, ${inspect(word)}`,
      );
});

test('a schema that shortens every string is a mistake of the program', () => {
  for (const schema of [
    z
      .string()
      .length(8)
      .transform((card) => card.slice(-4)),
    z.string().transform((id) => id.slice(1)),
  ])
    assert.throws(
      () => codecOf(schema).encode('41111234'),
      (error: Error) => error.constructor === TypeError,
    );
});

test('a misspelled method looks like a value of the wrong type, so it is a SchemaError that holds the cause', () => {
  const misspelled = (each: unknown): string => (each as { toLowercase(): string }).toLowercase();
  for (const [codec, value] of [
    [codecOf(z.string().transform(misspelled)), 'a'],
    [
      codecOf(
        z.url().transform((url) => new URL(url)),
        misspelled,
      ),
      new URL('https://example.com'),
    ],
  ] as const)
    assert.throws(
      () => codec.encode(value),
      (error) => error instanceof SchemaError && /toLowercase is not a function/.test(inspect(error.issues)),
    );
});

test('encode may not lower a renamed field, whatever the other fields hold', () => {
  for (const [stored, prefix] of [
    [z.string(), ''],
    [z.string().lowercase(), ''],
    [z.string(), 'id:'],
  ] as const) {
    const schema = z.object({ b: stored, note: z.string() }).transform(({ b, note }) => ({ a: b.slice(prefix.length), note }));
    const codec = codecOf(schema, ({ a, note }: { a: string; note: string }) => ({ b: prefix + a.toLowerCase(), note }));
    for (const note of ['', 'AbC', 'AbC x', 'abc'])
      assert.throws(() => codec.encode({ a: 'AbC', note }), /"a" would read back changed/, note);
  }
});

test('what a request can hold and the format cannot is a SchemaError', () => {
  const rows = [
    ['1e999', json()],
    ['"\\ud800"', cbor()],
    ['{"\\ud800":1}', cbor()],
    ['['.repeat(1001) + ']'.repeat(1001), json()],
  ] as const;
  for (const [body, format] of rows)
    assert.throws(() => strict(z.unknown(), { format }).encode({ a: JSON.parse(body) as unknown }), SchemaError);
});

test('encode may omit a field that the schema restores, unless that may be a reading of the clock', () => {
  const NONE = new (class Option {})();
  const write = (restore: () => unknown, a = restore()): Uint8Array =>
    codecOf(z.object({ a: z.unknown().default(restore) }), () => ({})).encode({ a });
  for (const restore of [() => NONE, () => 'free', () => 0, () => [], () => ({ tag: 'None' })])
    assert.deepEqual(json().decode(write(restore)), {});
  assert.throws(() => write(() => 'free', 'pro'), /leaves out "a"/);
  const now = new Date('2030-03-01T09:00:00Z');
  for (const restore of [() => new Date(now), () => now.getTime(), () => now.toISOString(), () => ({ at: new Date(now) })])
    assert.throws(() => write(restore), /leaves out "a"/);
});

test('a map may change its order only as an object does', () => {
  const schema = z.record(z.string(), z.int()).transform((all) => new Map(Object.entries(all)));
  const write = (encode: Encode, ...ids: string[]): Uint8Array => codecOf(schema, encode).encode(new Map(ids.map((id) => [id, 1])));
  assert.deepEqual(json().decode(write(Object.fromEntries, 'b', '1042', 'a', '17')), { 17: 1, 1042: 1, a: 1, b: 1 });
  assert.throws(() => write((map: Map<string, number>) => Object.fromEntries([...map].reverse()), 'b', 'a'), /would read back changed/);
  assert.throws(
    () => write((map: Map<string, number>) => Object.fromEntries([...map].slice(0, 1)), '1042', '17'),
    /would read back changed/,
  );
});
