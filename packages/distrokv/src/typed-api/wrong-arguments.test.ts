// Crosses the calls that take a codec, a key or a value with the mistakes of a JavaScript caller. Each write is either rejected,
// or stores what the caller meant. tests/sdk/wrong-arguments.test.ts covers the engine and the adapters.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { type Client, etcdserverpb as pb } from '@distrokv/client';
import { type Codec, type Space, type Store, bytes, indexed, json, register, sessionStore, strict, text } from '@distrokv/kv';
import { keyspb } from '@distrokv/proto';
import * as v from 'valibot';
import { z } from 'zod';
import { setUp } from '../test-support/store-fixture.ts';
import { ACCESSES, SENDS } from '../test-support/value-calls.ts';

const TEXT = 'héllo';
const BYTES = text.encode(TEXT);
const NOT_BYTES = [
  42,
  true,
  {},
  { length: 2, width: 3 },
  [TEXT],
  [7, 300],
  [1.5],
  [-1],
  Uint16Array.of(1, 2),
  [new Date(5)],
  new Date(0),
  Promise.resolve(BYTES),
  new ArrayBuffer(2),
  json,
] as never[];
/** Each of these is stored as `BYTES`. */
const LIKE_BYTES = [
  [...BYTES],
  Array.from(BYTES, String),
  Object.assign({ length: BYTES.length }, BYTES),
  runInNewContext(`Uint8Array.of(${BYTES.join()})`),
] as never[];

const returning = (encoded: unknown): Codec<unknown> => ({ encode: () => encoded as Uint8Array, decode: (stored) => stored });

type Write = (kv: Store, codec: Codec<unknown>, value: unknown) => Promise<unknown>;
const inSpace =
  (write: (space: Space<unknown>, key: string, value: unknown) => Promise<unknown>): Write =>
  (kv, codec, value) =>
    write(kv.space('s/', codec), 'a', value);
const SPACE_WRITES = [
  ...ACCESSES.flatMap(({ name, write }) => (write ? [[name, write] as const] : [])),
  ['register', async (space: Space<unknown>, key: string, value: unknown) => register(space, key, value)] as const,
];
const WRITES: readonly (readonly [string, Write])[] = [
  ...SPACE_WRITES.map(([name, write]) => [name, inSpace(write)] as const),
  ...Object.entries(SENDS).map(([name, send]): [string, Write] => [name, (kv, codec, value) => send(kv, kv.queue('q', codec), value)]),
  [
    'indexed',
    inSpace((space, key, value) => {
      const table = indexed(space, { version: 1, indexes: {} });
      return table.migrate().then(() => table.set(key, value));
    }),
  ],
];

/** Returns how many stored values end in `BYTES`. */
async function countIntact(admin: Client): Promise<number> {
  const { kvs } = await admin.get('', { prefix: true });
  return kvs.filter(({ value }) => Buffer.from(value).toString().endsWith(TEXT)).length;
}

test('no write accepts a schema as its codec, and the error names strict', async (t) => {
  const { kv, count } = await setUp(t);
  const rows = [
    [z.object({ name: z.string() }), { name: 'Ada' }],
    [z.number(), 5],
    [z.array(z.number()), [-1]],
    [z.array(z.string()), []],
    [v.object({ name: v.string() }), { name: 'Ada' }],
  ] as const;
  for (const [schema, value] of rows)
    for (const [name, write] of WRITES)
      await assert.rejects(async () => write(kv, schema as never, value), { name: 'TypeError', message: /strict\(schema\)/ }, name);
  assert.equal((await count('s/')) + (await count('q/')), 0);
  await kv.space('s/', z.string() as never).set('a', TEXT as never);
  await assert.rejects(kv.space('s/', z.string() as never).get('a'), { code: 'unreadable', message: /strict\(schema\)/ });
  assert.equal(await kv.get('s/a'), TEXT);
});

test('no write accepts what is no codec, or a codec that returns no bytes', async (t) => {
  const { kv, count } = await setUp(t);
  const codecs = [
    undefined,
    null,
    json,
    strict,
    JSON,
    'json',
    Promise.resolve(json()),
    ...[undefined, null, '\ud800', ...NOT_BYTES].map(returning),
  ];
  for (const [i, codec] of codecs.entries())
    for (const [name, write] of WRITES) await assert.rejects(async () => write(kv, codec as never, TEXT), TypeError, `${name}, ${i}`);
  assert.throws(() => kv.space(json() as never, 's/' as never), TypeError);
  assert.throws(() => kv.queue(json() as never, 'q' as never), TypeError);
  assert.equal((await count('s/')) + (await count('q/')), 0);
});

test('no write accepts a value that its codec cannot keep', async (t) => {
  const { kv, count } = await setUp(t);
  const rows = [
    [text, [5, {}, BYTES]],
    [bytes, [TEXT, {}]],
    [json(), [json, new Map([[1, 2]])]],
    [strict(z.unknown()), [json]],
  ] as [Codec<unknown>, unknown[]][];
  for (const [codec, values] of rows)
    for (const value of [undefined, Promise.resolve(TEXT), ...values])
      for (const [name, write] of WRITES) await assert.rejects(async () => write(kv, codec, value), TypeError, name);
  const sessions = sessionStore({ Store: Object }, kv) as { set(id: unknown, data: unknown, done: (error: unknown) => void): void };
  for (const [id, data] of [
    ['a', undefined],
    ['a', Promise.resolve({})],
    [{}, 'a'],
  ])
    assert.ok((await new Promise((resolve) => sessions.set(id, data, resolve))) instanceof TypeError);
  assert.equal((await count('s/')) + (await count('q/')) + (await count('sessions/')), 0);
});

test('every write stores the string or the bytes that a codec returns', async (t) => {
  const utf8 = z.codec(z.instanceof(Uint8Array), z.string(), {
    decode: (stored) => text.decode(stored),
    encode: (each) => new Uint8Array(text.encode(each)),
  });
  for (const [name, write] of WRITES) {
    const { kv, admin } = await setUp(t);
    for (const [i, codec] of [utf8 as never, ...[TEXT, ...LIKE_BYTES].map(returning)].entries()) {
      const written = await write(kv, codec, TEXT);
      assert.equal(await countIntact(admin), 1, `${name}, ${i}`);
      if (name === 'register') await (written as AsyncDisposable)[Symbol.asyncDispose]();
      await Promise.all((['s/', 'q/'] as const).map((prefix) => admin.delete(prefix, { prefix: true })));
    }
  }
});

test('a result that a schema encodes fails its job, and one that is encoded as a string is kept', async (t) => {
  const { kv, until } = await setUp(t);
  const [bare, kept] = [z.object({ id: z.int() }) as never, returning(TEXT)].map((results, i) => kv.queue(`q${i}`, text, { results }));
  assert.ok(bare && kept);
  await using _bare = bare.work(() => ({ id: 1 }));
  await using _kept = kept.work(() => ({}));
  await bare.send('a');
  assert.deepEqual((await kept.wait(await kept.send('a')))?.result, BYTES);
  await until(async () => (await bare.counts()).dead === 1);
});

test('no write accepts a key that would overwrite others', async (t) => {
  const { kv, count } = await setUp(t);
  for (const [name, write] of SPACE_WRITES) {
    for (const key of [undefined, null, ...NOT_BYTES] as never[])
      await assert.rejects(write(kv.space('s/', json()), key, 1), TypeError, name);
    for (const codec of ['ada', '107', ...NOT_BYTES].map(returning))
      await assert.rejects(write(kv.space('s/', json(), codec as Codec<string>), 'ada', 1), TypeError, name);
  }
  assert.equal(await count('s/'), 0);
  await kv.space('s/', text, bytes).set(BYTES, 'bytes');
  for (const encoded of LIKE_BYTES) assert.equal(await kv.space('s/', text, returning(encoded)).get('a'), 'bytes');
});

test('a codec that returns no Uint8Array works if it reads its values back', async (t) => {
  const { kv, client } = await setUp(t);
  const short = { encode: (n: number) => [n >> 8, n], decode: (stored: Uint8Array) => Buffer.from(stored).readUInt16BE() };
  const rows: readonly (readonly [unknown, unknown])[] = [
    [short, 300],
    [z.codec(z.any(), z.number(), short), 300],
    [{ encode: (flags: unknown[]) => flags, decode: ([a, b]: Uint8Array) => [a === 1, b === 1] }, [true, false]],
    [{ encode: (ip: string) => ip.split('.'), decode: (stored: Uint8Array) => stored.join('.') }, '10.0.200.1'],
    [{ encode: (n: number) => ['v', n], decode: (stored: Uint8Array) => stored[1] }, 7],
    [{ encode: () => new ArrayBuffer(0), decode: () => true }, true],
    [{ encode: () => ({}), decode: () => true }, true],
  ];
  for (const [i, [codec, value]] of rows.entries()) {
    const space = kv.space(`${i}/`, codec as Codec<unknown>, codec as Codec<unknown>);
    await space.set(value, value);
    assert.deepEqual([await space.get(value), await space.keys().toArray()], [value, [value]], `row ${i}`);
  }
  await client.put('flags', [true, false] as never);
  assert.deepEqual([...((await client.get('flags')).kvs[0]?.value ?? [])], [1, 0]);
});

test('the error for a key that is encoded as a string names the code that reaches the stored records', async (t) => {
  const { kv } = await setUp(t);
  // Such a codec has stored the key `1a7` as these bytes.
  await kv.space('s/', text, bytes).set(Uint8Array.of(1, 0, 7), 'old');
  const error = await kv
    .space('s/', text, returning('1a7'))
    .get('1a7')
    .catch((thrown: Error) => thrown.message);
  const advised = /Uint8Array\.from\(.*\)(?= to reach)/.exec(String(error))?.[0] ?? '';
  assert.equal(await kv.space('s/', text, returning(runInNewContext(advised, { s: '1a7' }))).get('1a7'), 'old');
});

const putOf = (fields: object): pb.RequestOp => ({
  request: { case: 'requestPut', value: pb.PutRequest.create({ key: BYTES, ...fields }) },
});
const nested = (operation: pb.RequestOp): pb.RequestOp => ({
  request: { case: 'requestTxn', value: pb.TxnRequest.create({ success: [operation] }) },
});
type ClientCall = (client: Client, argument: never) => Promise<unknown>;

/** These take a string too. */
const CLIENT_CALLS: Readonly<Record<string, ClientCall>> = {
  'put, value': (client, value) => client.put('a', value),
  'put, key': (client, key) => client.put(key, 'a'),
  'delete, prefix': (client, key) => client.delete(key, { prefix: true }),
  'delete, end': (client, rangeEnd) => client.delete('a', { rangeEnd }),
  elect: (client, value) => client.elect('e', value),
  lock: (client, name) => client.lock(name),
  setQuota: (client, prefix) => client.setQuota(prefix, { maxKeys: 1 }),
};
const REQUESTS: Readonly<Record<string, ClientCall>> = {
  'txn, value': (client, value) => client.txn({ success: [putOf({ value })] }),
  'txn, key': (client, key) => client.txn({ failure: [putOf({ key })] }),
  'txn, nested': (client, value) => client.txn({ success: [nested(putOf({ value }))] }),
  'txn, compared key': (client, key) => client.txn({ compare: [pb.Compare.create({ key })], success: [putOf({})] }),
  'txn, compared value': (client, value) =>
    client.txn({ compare: [pb.Compare.create({ key: BYTES, targetUnion: { case: 'value', value } })] }),
  'write, change': (client, value) => client.write({ changes: [keyspb.KeyChange.create({ key: BYTES, value })] }),
  'write, txn': (client, value) => client.write({ txn: pb.TxnRequest.create({ success: [putOf({ value })] }) }),
};

test('the low-level client sends only bytes', async (t) => {
  const { client, count } = await setUp(t);
  for (const [calls, wrong] of [
    [CLIENT_CALLS, NOT_BYTES],
    [REQUESTS, [TEXT as never, ...NOT_BYTES]],
  ] as const)
    for (const [name, call] of Object.entries(calls))
      for (const [i, argument] of wrong.entries())
        await assert.rejects(async () => call(client, argument), /Uint8Array, got/, `${name}, ${i}`);
  assert.equal(await count(''), 0);
  for (const value of LIKE_BYTES) {
    await Promise.all([client.put('a', value), client.txn({ success: [putOf({ value })] })]);
    assert.equal(await countIntact(client), 2);
    await client.delete('', { prefix: true });
  }
});
