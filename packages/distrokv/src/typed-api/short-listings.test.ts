// Tests the fast path of an embedded store's listings against the regular path, on one member.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type Random, fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import type { Client } from '@distrokv/client';
import { type Codec, KvError, type ListOptions, type Store, bytes, json, storeOn, text } from '@distrokv/kv';
import { createInProcessClient } from '../embedded/in-process-client.ts';
import { clientEnv, createTestEnvironment, startMember, storeEnv } from '../testing/memory-member.ts';
import type { TestClock } from '../testing/test-clock.ts';

interface Stores {
  readonly fast: Store;
  readonly regular: Store;
  readonly client: Client;
  readonly clock: TestClock;
  /** How many reads the fast path has served, and how many it has left to a request. */
  readonly peeks: { served: number; declined: number };
}

async function setUp(t: TestContext): Promise<Stores> {
  const testEnv = createTestEnvironment();
  const server = await startMember(testEnv);
  await testEnv.time.until(server.ready);
  const client = createInProcessClient(server, { name: 'store', env: clientEnv(testEnv) });
  const parts = { env: storeEnv(testEnv), close: async () => {} };
  const peeks = { served: 0, declined: 0 };
  const peekRange: typeof server.peekRange = (range) => {
    const peeked = server.peekRange?.(range);
    peeks[peeked === undefined ? 'declined' : 'served']++;
    return peeked;
  };
  testEnv.host.stay?.begin();
  t.after(async () => {
    await client.close();
    await testEnv.time.until(server.stop({ graceMs: 0 }));
    testEnv.time.close();
    testEnv.host.stay?.end();
  });
  return { fast: storeOn(client, { ...parts, peekRange }), regular: storeOn(client, parts), client, clock: testEnv.time, peeks };
}

const keyAt = (i: number): string => `k${String(i).padStart(4, '0')}`;
const fill = (kv: Store, count: number, value = '1'): Promise<unknown> =>
  kv.setMany(Array.from({ length: count }, (_, i) => [`s/${keyAt(i)}`, value] as const));

function describeError(error: unknown): unknown {
  if (!(error instanceof KvError)) return String(error);
  const { code, message, key, revision } = error;
  return { code, message, key: key && [...key], revision };
}

type Use = 'array' | 'loop' | 'keys' | 'pages';

/** Returns all that an application can observe of a listing, in order. Its codecs destroy their input. */
async function observe(kv: Store, use: Use, bounds: ListOptions<string>, skips: boolean, hasOwnCodecs: boolean): Promise<unknown[]> {
  const seen: unknown[] = [];
  const logging = <T>(codec: Codec<T>): Codec<T> => ({
    encode: (value) => codec.encode(value),
    decode(input) {
      const copy = Uint8Array.from(input);
      seen.push(Buffer.from(copy).toString('latin1'));
      new Uint8Array(input.buffer).fill(0);
      return codec.decode(copy);
    },
  });
  const space = hasOwnCodecs ? kv.space('s/', logging(json()), logging(text)) : kv.space('s/', json());
  const options = skips ? { ...bounds, onUnreadable: (error: KvError) => seen.push(describeError(error)) } : bounds;
  try {
    if (use === 'array') seen.push(await space.list(options).toArray());
    if (use === 'keys') seen.push(await space.keys(options).toArray());
    if (use === 'loop') for await (const row of space.list(options)) seen.push(row);
    for (let i = 0, cursor: string | undefined; use === 'pages' && i < 4; i++) {
      const page = await space.list(options).page(cursor);
      seen.push(page);
      cursor = i === 2 ? page.previous : page.cursor;
    }
  } catch (error) {
    seen.push(describeError(error));
  }
  return seen;
}

async function change({ regular, client, clock }: Stores, random: Random): Promise<void> {
  const anyKey = (): string => `s/${keyAt(random.below(1200))}`;
  const valueOf = (length: number): string => JSON.stringify('é'.repeat(random.below(3)) + 'v'.repeat(length));
  const from = random.below(1200);
  const run = Array.from({ length: random.below(400) }, (_, i) => [`s/${keyAt(from + i)}`, valueOf(random.below(1500))] as const);
  await regular.setMany(run, random.chance(0.3) ? { ttl: '10d' } : {});
  if (random.chance(0.3)) await regular.set(anyKey(), valueOf(random.between(4000, 4200)));
  if (random.chance(0.3)) await regular.set(anyKey(), random.chance(0.5) ? '' : '{');
  if (random.chance(0.2)) await client.put(Uint8Array.of(...utf8(anyKey()), 0xff), '1');
  if (random.chance(0.3)) await regular.clear({ gte: anyKey(), lt: anyKey() });
  if (random.chance(0.8)) return;
  await regular.setMany(run.slice(0, 20), { ttl: '1s' });
  await clock.advance('2s');
}

for (const seed of [1, 2])
  test(`both paths give the same rows, errors, cursors and calls of codecs (seed ${seed})`, async (t) => {
    const stores = await setUp(t);
    const { fast, regular, peeks } = stores;
    const random = seededRandom(seed);
    const oneOf = <T>(...choices: T[]): T => choices[random.below(choices.length)] as T;
    const bound = (): string | undefined => (random.chance(0.25) ? keyAt(random.below(1200)) : undefined);
    await regular.setMany([
      ['s.', '1'],
      ['s0', '1'],
    ]);
    for (let round = 0; round < 12; round++) {
      await change(stores, random);
      for (let i = 0; i < 15; i++) {
        const limit = oneOf(undefined, 0, 1, 7, 99, 100, 101, 250);
        const bounds = { gt: bound(), gte: bound(), lt: bound(), prefix: bound()?.slice(0, 3) ?? '', limit, reverse: random.chance(0.4) };
        const how = [oneOf<Use>('array', 'loop', 'keys', 'pages'), bounds, random.chance(0.5), random.chance(0.5)] as const;
        assert.deepEqual(await observe(fast, ...how), await observe(regular, ...how), JSON.stringify({ round, how }));
      }
    }
    assert.ok(peeks.served > 50 && peeks.declined > 0, JSON.stringify(peeks));
  });

test('a listing keeps its revision while its codec writes and lists', async (t) => {
  const { fast, peeks } = await setUp(t);
  await fill(fast, 150);
  const calls: Promise<unknown>[] = [];
  const meddling: Codec<string> = {
    encode: utf8,
    decode(input) {
      if (calls.length < 6) calls.push(fill(fast, 160, '2'), fast.list({ reverse: true, limit: 50 }).toArray());
      return fromUtf8(input);
    },
  };
  const rows: unknown[] = [];
  for await (const row of fast.space('s/', meddling).list()) {
    rows.push(row);
    await Promise.all(calls);
  }
  assert.deepEqual(
    rows,
    Array.from({ length: 150 }, (_, i) => [keyAt(i), '1']),
  );
  assert.equal(peeks.served, 4);
});

test('bytes that a listing returns belong to the caller', async (t) => {
  const { fast } = await setUp(t);
  await fill(fast, 3);
  const space = fast.space('s/', bytes, bytes);
  for await (const row of space.list()) {
    assert.deepEqual(row[1], Uint8Array.of(0x31));
    for (const part of row) new Uint8Array(part.buffer).fill(0);
  }
  assert.deepEqual(await fast.list({ limit: 1 }).toArray(), [['s/k0000', '1']]);
});

test('a listing that is cancelled, or follows close, rejects before it decodes', async (t) => {
  const { fast, regular } = await setUp(t);
  await fill(fast, 3);
  for (const kv of [regular, fast]) {
    const space = kv.space('s/', { encode: utf8, decode: (): string => assert.fail('a row was decoded') });
    await assert.rejects(space.list({ signal: AbortSignal.abort() }).toArray(), { code: 'cancelled' });
    await kv.close();
    await assert.rejects(space.list()[Symbol.asyncIterator]().next(), { code: 'closed' });
  }
});

test('a loop of listings lets the event loop turn', async (t) => {
  const { fast, peeks } = await setUp(t);
  await fill(fast, 3);
  for (let round = 0; round < 3; round++) {
    const loop = { hasTurned: false };
    setImmediate(() => (loop.hasTurned = true));
    for (let listings = 0; !loop.hasTurned; listings++) {
      assert.ok(listings < 100, 'the event loop is starved');
      await fast.list().toArray();
    }
  }
  assert.equal(peeks.declined, 0);
});

test('a burst of listings is left to admission control', async (t) => {
  const { fast, peeks } = await setUp(t);
  await fill(fast, 3);
  const listings = await Promise.all(Array.from({ length: 200 }, () => fast.list().toArray()));
  assert.ok(listings.every((rows) => rows.length === 3));
  assert.equal(peeks.served, 16);
});
