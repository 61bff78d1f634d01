// Crosses every codec with every call that stores or interprets a value: a value comes back equal, or its write is
// rejected. The tests in packages/kv/src/codecs cover each codec's own range of values.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Codec, type Space, type StandardSchemaV1, bytes, json, text, tuple } from '@distrokv/kv';
import { setUp } from './test-support/store-fixture.ts';

// The workspace does not export it, because only the published package has an entry point for it.
const { cbor } = (await import(new URL('codecs/cbor.js', import.meta.resolve('@distrokv/kv')).href)) as {
  cbor: (schema?: StandardSchemaV1) => Codec<unknown>;
};

function schemaOf<T>(parse: (value: never) => T | undefined): StandardSchemaV1<T> {
  const validate = (input: unknown) => {
    const value = parse(input as never);
    return value === undefined ? { issues: [{ message: 'invalid' }] } : { value };
  };
  return { '~standard': { version: 1, vendor: 'test', validate } };
}

const stock = schemaOf((count: number) => (count >= 0 ? count : undefined));
const user = schemaOf(({ name }: { name?: string }) => (name === undefined ? undefined : { name }));
const decimal: Codec<bigint> = { encode: (value) => text.encode(String(value)), decode: (stored) => BigInt(text.decode(stored)) };
/** Decodes in place, as a cipher may. */
const masked: Codec<string> = {
  encode: (value) => text.encode(value).map((byte) => byte ^ 1),
  decode(stored) {
    assert.equal(stored.buffer.byteLength, stored.length, 'the codec must own its input');
    stored.forEach((byte, i) => (stored[i] = byte ^ 1));
    return text.decode(stored);
  },
};

interface Sample {
  readonly codec: Codec<unknown>;
  /** How the codec reads a counter of 5. Without it, an increment must be rejected. */
  readonly five?: unknown;
}

const SAMPLES: Readonly<Record<string, Sample>> = {
  text: { codec: text, five: '5' },
  bytes: { codec: bytes, five: Uint8Array.of(0x35) },
  json: { codec: json(), five: 5 },
  'json with a schema of numbers': { codec: json(stock), five: 5 },
  'json with a schema of objects': { codec: json(user) },
  cbor: { codec: cbor() },
  'cbor with a schema': { codec: cbor(user) },
  tuple: { codec: tuple() },
  'a custom codec of decimals': { codec: decimal, five: 5n },
  'a custom codec that decodes in place': { codec: masked },
};

const INCREMENTS: Readonly<Record<string, (space: Space<unknown>, key: string, by: number) => Promise<unknown>>> = {
  increment: (space, key, by) => space.increment(key, by),
  'tx.increment': (space, key, by) => space.transaction(async (tx) => tx.increment(key, by)),
  'tx.increment twice': (space, key, by) => space.transaction(async (tx) => (tx.increment(key, by - 1), tx.increment(key))),
  'tx.increment after a delete': (space, key, by) => space.transaction(async (tx) => (tx.delete(key), tx.increment(key, by))),
};

test('a counter reads back as its count, or its increment is rejected', async (t) => {
  const { kv } = await setUp(t);
  for (const [name, { codec, five }] of Object.entries(SAMPLES))
    for (const [call, increment] of Object.entries(INCREMENTS)) {
      const space = kv.space(`${name}/`, codec);
      if (five !== undefined) await increment(space, call, 5);
      else await assert.rejects(increment(space, call, 5), { name: 'TypeError', message: /does not read 5 back/ }, `${call}, ${name}`);
      assert.deepEqual(await space.get(call), five, `${call}, ${name}`);
    }
});

test('a schema checks the count of each increment, and only a new counter gets the TTL', async (t) => {
  const { kv, advance } = await setUp(t);
  const space = kv.space('stock/', json(stock));
  const counts = [2, -1, -2, -1].map((by, i) =>
    space.increment('tea', by, { ttl: i === 0 ? '5s' : '1h' }).catch(({ name }: Error) => name),
  );
  assert.deepEqual(await Promise.all(counts), [2, 1, 'TypeError', 0]);
  const add = (key: string, by: number, ttl: '5s' | '1h'): Promise<void> => space.transaction(async (tx) => tx.increment(key, by, { ttl }));
  await assert.rejects(add('tea', -1, '1h'), TypeError);
  await Promise.all([add('tea', 1, '1h'), add('tea', 1, '1h'), add('milk', 1, '5s')]);
  assert.deepEqual(await space.getMany(['tea', 'milk']), [2, 1]);
  await advance(7000);
  assert.equal(await space.count(), 0);
});
