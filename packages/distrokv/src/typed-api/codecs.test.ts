// Crosses every codec with every call that stores or interprets a value: a value comes back equal, or its write is
// rejected. The tests in packages/kv/src/codecs cover each codec's own range of values.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import {
  type Codec,
  type Job,
  type KvError,
  type Space,
  type StandardSchemaV1,
  SchemaError,
  bytes,
  json,
  strict,
  text,
  tuple,
} from '@distrokv/kv';
import * as fc from 'fast-check';
import { z } from 'zod';
import { setUp } from '../test-support/store-fixture.ts';
import { slowTest } from '../test-support/tier.ts';
import { ACCESSES, SENDS } from '../test-support/value-calls.ts';

// The workspace does not export it, because only the published package has an entry point for it.
const { cbor } = createRequire(import.meta.resolve('@distrokv/kv'))('./codecs/cbor.js') as {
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
  readonly value: unknown;
  /** A value that the codec cannot keep. */
  readonly invalid: unknown;
  /** How the codec reads a counter of 5. Without it, an increment must be rejected. */
  readonly five?: unknown;
}

class Money {
  readonly #cents = 1250;
  get cents(): number {
    return this.#cents;
  }
}

const LONG = 'é'.repeat(100);
const RICH = { at: new Date(1), none: new Uint8Array(0), error: Object.assign(new Error(LONG), { code: 'E' }), map: new Map([[1n, -0]]) };

const SAMPLES: Readonly<Record<string, Sample>> = {
  text: { codec: text, value: LONG, invalid: '\ud800', five: '5' },
  'empty text': { codec: text, value: '', invalid: 5, five: '5' },
  bytes: { codec: bytes, value: new Uint8Array(100).fill(255), invalid: 'a', five: Uint8Array.of(0x35) },
  json: { codec: json(), value: { list: [null, LONG] }, invalid: new Money(), five: 5 },
  'json of null': { codec: json(), value: null, invalid: Number.NaN, five: 5 },
  'json with a schema of numbers': { codec: json(stock), value: 0, invalid: -1, five: 5 },
  'json with a schema of objects': { codec: json(user), value: { name: 'Ada' }, invalid: {} },
  cbor: { codec: cbor(), value: RICH, invalid: new Money() },
  'cbor with a schema': { codec: cbor(user), value: { name: 'Ada' }, invalid: {} },
  'strict of numbers': { codec: strict(stock), value: 0, invalid: -1, five: 5 },
  'strict with encode': { codec: strict(z.int().transform(BigInt), { encode: Number }), value: 7n, invalid: 0.5, five: 5n },
  'strict with cbor': { codec: strict(z.object({ at: z.date() }), { format: cbor() }), value: { at: new Date(1) }, invalid: {} },
  tuple: { codec: tuple(), value: ['a\0', 1.5, -1n, false, Uint8Array.of(0)], invalid: [null] },
  'a custom codec of decimals': { codec: decimal, value: 2n ** 70n, invalid: Object.create(null), five: 5n },
  'a custom codec that decodes in place': { codec: masked, value: LONG, invalid: 5 },
};

for (const [name, { codec, value, invalid }] of Object.entries(SAMPLES)) {
  test(`${name}: each read of a space returns what each write stored`, async (t) => {
    const space = (await setUp(t)).kv.space('s/', codec);
    for (const { name: key, write } of ACCESSES) {
      if (write === undefined) continue;
      await assert.rejects(write(space, key, invalid), TypeError, key);
      assert.equal(await space.get(key), undefined);
      await write(space, key, value);
      const { revision } = await space.entry(key);
      for (const { name: call, read } of ACCESSES) if (read) assert.deepEqual(await read(space, key, revision), value, `${key}, ${call}`);
    }
  });

  slowTest(`${name}: a job keeps its value through a retry, its death and its result`, async (t) => {
    const { kv, until } = await setUp(t);
    for (const [call, send] of Object.entries(SENDS)) {
      const queue = kv.queue(call, codec, { results: codec });
      await assert.rejects(send(kv, queue, invalid), TypeError, call);
      await send(kv, queue, value);
      const [seen, ids] = [[] as unknown[], new Set<string>()];
      const handler = async (received: unknown, { id }: Job): Promise<unknown> => {
        await queue.unschedule('a');
        // The schedule may have sent a second job by now.
        if ([...ids.add(id)][0] === id && seen.push(received) <= 2) throw new Error('failed');
        return value;
      };
      await using _worker = queue.work(handler, { attempts: 2 });
      await until(async () => (await queue.counts()).dead === 1);
      const [id = ''] = ids;
      const reported = [(await queue.get(id))?.value, (await queue.list('dead').toArray())[0]?.value, await queue.dead.get(id)];
      await queue.retry(id);
      await until(async () => (await queue.get(id))?.state === 'done');
      assert.deepEqual([...seen, ...reported, (await queue.wait(id))?.result], new Array(7).fill(value), call);
    }
  });
}

const INCREMENTS: Readonly<Record<string, (space: Space<unknown>, key: string, by: number) => Promise<unknown>>> = {
  increment: (space, key, by) => space.increment(key, by),
  'tx.increment': (space, key, by) => space.transaction(async (tx) => tx.increment(key, by)),
  'tx.increment twice': (space, key, by) =>
    space.transaction(async (tx) => {
      tx.increment(key, by - 1);
      return tx.increment(key);
    }),
  'tx.increment after a delete': (space, key, by) =>
    space.transaction(async (tx) => {
      tx.delete(key);
      return tx.increment(key, by);
    }),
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

test('a schema that rejects an amount checks the count instead, and only a new counter gets the TTL', async (t) => {
  const { kv, advance } = await setUp(t);
  const space = kv.space('stock/', json(stock));
  const counts = [2, -1, -2, -1].map((by, i) =>
    space.increment('tea', by, { ttl: i === 0 ? '5m' : '1d' }).catch(({ name }: Error) => name),
  );
  assert.deepEqual(await Promise.all(counts), [2, 1, 'TypeError', 0]);
  const add = (key: string, by: number, ttl: '5m' | '1d'): Promise<void> => space.transaction(async (tx) => tx.increment(key, by, { ttl }));
  await assert.rejects(add('tea', -1, '1d'), TypeError);
  await Promise.all([add('tea', 1, '1d'), add('tea', 1, '1d'), add('milk', 1, '5m')]);
  assert.deepEqual(await space.getMany(['tea', 'milk']), [2, 1]);
  await advance(310_000);
  assert.equal(await space.count(), 0);
});

test('no write stores a field that the schema strips, and keys keep their bytes', async (t) => {
  const { kv, admin } = await setUp(t);
  const secret = { name: 'Ada', password: 'secret' };
  for (const codec of [json(user), cbor(user)] as Codec<unknown>[]) {
    const space = kv.space('s/', codec);
    for (const { name, write } of ACCESSES) await write?.(space, name, secret);
    for (const [name, send] of Object.entries(SENDS)) await send(kv, kv.queue(name, codec), secret);
    assert.deepEqual(await space.update('a', () => secret), { name: 'Ada' });
    const { kvs } = await admin.get('', { prefix: true });
    await kv.clear({});
    assert.deepEqual([kvs.length > 8, kvs.filter(({ value }) => Buffer.from(value).includes('secret'))], [true, []]);
  }
  await kv.set('keys/{"id":1,"name":"Ada"}', 'found');
  assert.equal(await kv.space('keys/', text, json(user)).get({ id: 1, name: 'Ada' } as never), 'found');
});

test('increments away from the bounds of a schema do not conflict, and need no read', async (t) => {
  const paths: string[] = [];
  const { kv } = await setUp(t, (path, send) => {
    paths.push(path);
    return send();
  });
  const counters = kv.space('c/', json(z.number().min(0)));
  let runs = 0;
  const addToAll = (by: number, count = 200): Promise<void> =>
    counters.transaction(async (tx) => {
      runs++;
      for (let i = 0; i < count; i++) tx.increment(`${i}`, by);
    });
  await Promise.all([addToAll(1), addToAll(1), counters.increment('0')]);
  assert.deepEqual(
    paths.filter((path) => path.startsWith('/etcdserverpb.KV/')),
    [],
  );
  await Promise.all([addToAll(-1, 128), addToAll(-1, 128)]);
  await assert.rejects(addToAll(-1, 128), /minimum of 0/);
  assert.deepEqual([runs, await counters.getMany(['0', '127', '199'])], [5, [1, 0, 2]]);
});

const BOUNDED_INCREMENTS = Object.entries({
  increment: (space: Space<number>, by: number) => space.increment('n', by),
  'tx.increment': (space: Space<number>, by: number) => space.transaction(async (tx) => tx.increment('n', by)),
});

test('concurrent increments stop at either bound of a schema, also those of two stores', async (t) => {
  const { kv, connect } = await setUp(t);
  const spaces = [kv, connect()].map((store) => store.space('c/', json(z.number().min(0).max(20))));
  for (const [name, increment] of BOUNDED_INCREMENTS)
    for (const by of [-1, 1]) {
      await kv.set('c/n', '10');
      const results = await Promise.allSettled(Array.from({ length: 30 }, (_, i) => increment(spaces[i % 2] as Space<number>, by)));
      const accepted = results.filter(({ status }) => status === 'fulfilled').length;
      assert.deepEqual([accepted, await spaces[0]?.get('n')], [10, 10 + 10 * by], `${name}(${by})`);
    }
});

test('a transaction that has no room for the guard of a bounded counter is too large', async (t) => {
  const { kv } = await setUp(t);
  const space = kv.space('c/', strict(z.int().min(0)));
  await space.set('n', 5000);
  const order = (reads: number): Promise<void> =>
    space.transaction(async (tx) => {
      await Promise.all(Array.from({ length: reads }, (_, i) => tx.get(`${i}`)));
      tx.increment('n', -1);
    });
  await order(127);
  await assert.rejects(order(128), { code: 'too-large', maybeApplied: false });
  assert.equal(await space.get('n'), 4999);
  await space.transaction(async (tx) => {
    await Promise.all(Array.from({ length: 127 }, (_, i) => tx.get(`${i}`)));
    if (await tx.get('n')) tx.increment('n', -1);
  });
  assert.equal(await space.get('n'), 4998, 'a counter that was read needs no guard');
});

test('a counter that was read as absent keeps its bound, although it comes and goes before the commit', async (t) => {
  let meanwhile: (() => Promise<unknown>) | undefined;
  const { kv, connect } = await setUp(t, async (path, send) => {
    if (path.endsWith('Keys/Write')) await meanwhile?.();
    return send();
  });
  const [space, other] = [kv.space('c/', strict(z.int().min(0))), connect()];
  const taking = space.transaction(async (tx) => {
    await tx.get('n');
    if (meanwhile === undefined) await other.set('c/n', '5');
    meanwhile = () => other.delete('c/n');
    tx.increment('n', -1);
  });
  await assert.rejects(taking, SchemaError);
  assert.equal(await kv.get('c/n'), undefined);
});

test('setMany refuses too many keys before it has read them all', async (t) => {
  const { kv } = await setUp(t);
  let taken = 0;
  function* pairs(count: number): Generator<[string, string]> {
    for (taken = 0; taken < count; taken++) yield [`${taken}`, ''];
  }
  await assert.rejects(kv.setMany(pairs(20_000)), { code: 'too-large', reason: 'operation-count' });
  assert.deepEqual([taken, await kv.count()], [4096, 0]);
  await kv.setMany(pairs(4096));
  assert.equal(await kv.count(), 4096);
});

test('a count that is out of bounds can move back, but no further out', async (t) => {
  const { kv } = await setUp(t);
  const rows = [
    [z.number().min(0), -20, 1],
    [z.number().min(0).max(100), -20, 1],
    [z.number().min(0).max(100), 120, -1],
    [z.number().min(1).max(100), 120, -5],
    [z.number().min(10), 5, 1],
    [z.number().min(10).max(100), 150, -1],
    [z.number().min(10).max(100), 3, 1],
  ] as const;
  for (const [name, increment] of BOUNDED_INCREMENTS)
    for (const [schema, count, back] of rows) {
      const space = kv.space('c/', json(schema));
      await kv.set('c/n', `${count}`);
      await assert.rejects(increment(space, -back), TypeError, `${name}, ${count}`);
      await increment(space, back);
      assert.equal(await kv.get('c/n'), `${count + back}`, name);
    }
});

test('a bound holds in a transaction that also increments the key without the schema', async (t) => {
  const { kv } = await setUp(t);
  const take = kv.space('c/', json(z.number().min(0))).transaction(async (tx) => {
    tx.in(kv).increment('c/n');
    tx.increment('n', -10);
  });
  await assert.rejects(take, TypeError);
});

test('a bounded count that goes up and down shares commits', async (t) => {
  const { kv } = await setUp(t);
  const gauge = kv.space('c/', json(z.number().min(0)));
  const counts = await Promise.all(Array.from({ length: 200 }, (_, i) => gauge.increment('n', i % 2 === 0 ? 1 : -1)));
  assert.deepEqual([counts.join(''), (await gauge.entry('n')).version], ['10'.repeat(100), 2]);
});

test('a decrement under a lower bound is not starved by increments, and still stops at the bound', async (t) => {
  let meanwhile: (() => Promise<unknown>) | undefined;
  let commits = 0;
  const { kv, connect } = await setUp(t, async (path, send) => {
    if (path.endsWith('Keys/Write')) {
      commits++;
      await meanwhile?.();
    }
    return send();
  });
  const [space, other] = [kv.space('c/', json(z.number().min(0))), connect()];
  for (const [name, increment] of BOUNDED_INCREMENTS) {
    await other.set('c/n', '5000');
    [commits, meanwhile] = [0, () => other.increment('c/n')];
    await increment(space, -250);
    assert.deepEqual([commits, await space.get('n')], [1, 4751], name);
    // Each count differs from 5000 in another way, and only some can still spare 250.
    for (const count of [5, 50, 249, 250, 499, 500, 501, 5009, 60, -5000, undefined]) {
      await other.set('c/n', '5000');
      meanwhile = () => {
        meanwhile = undefined;
        return count === undefined ? other.delete('c/n') : other.set('c/n', `${count}`);
      };
      await increment(space, -250).catch((error: unknown) => assert.ok(error instanceof TypeError));
      const left = count === undefined ? undefined : `${count >= 250 ? count - 250 : count}`;
      assert.equal(await kv.get('c/n'), left, `${name}, ${count}`);
    }
  }
});

test('whatever another process makes of a counter meanwhile, an increment keeps the bounds, and conflicts only near them', async (t) => {
  let meanwhile: (() => Promise<unknown>) | undefined;
  let commits = 0;
  const { kv, connect } = await setUp(t, async (path, send) => {
    if (path.endsWith('Keys/Write')) {
      commits++;
      await meanwhile?.();
      meanwhile = undefined;
    }
    return send();
  });
  const other = connect();
  const run = async (space: Space<number>, count: number, later: number, amounts: readonly number[]): Promise<boolean[]> => {
    await other.set('c/n', `${count}`);
    [commits, meanwhile] = [0, () => other.set('c/n', `${later}`)];
    // The calls share a batch behind this one.
    const first = space.update('n', () => assert.fail()).catch(() => undefined);
    const results = await Promise.allSettled(amounts.map((by) => space.increment('n', by)));
    await first;
    return results.map(({ status }) => status === 'fulfilled');
  };
  const number = fc.oneof(fc.integer({ min: -30, max: 30 }), fc.integer({ min: -2500, max: 2500 }));
  for (const [counts, amounts] of await fc.sample(
    fc.tuple(fc.array(number, { minLength: 4, maxLength: 4 }), fc.array(number, { minLength: 1, maxLength: 3 })),
    { seed: 1, numRuns: 150 },
  )) {
    const [min, a, b, max] = counts.toSorted((x, y) => x - y) as [number, number, number, number];
    const space = kv.space('c/', json(z.number().min(min).max(max)));
    for (const [count, later] of [
      [a, b],
      [b, a],
      [a, min],
      [b, max],
    ] as const) {
      const accepted = await run(space, count, later, amounts);
      let value = meanwhile === undefined ? later : count;
      for (const [i, by] of amounts.entries())
        if (accepted[i]) assert.ok((value += by) >= min && value <= max, JSON.stringify([counts, amounts]));
      assert.equal(await space.get('n'), value);
    }
  }
  const views = kv.space('c/', json(z.uint32()));
  assert.deepEqual([await run(views, 12_000, 19_000, [1]), commits], [[true], 1]);
  assert.deepEqual([await run(kv.space('c/', json(z.int().min(0))), 3, 7, [1, -1000, 1]), commits], [[true, false, true], 1]);
});

test('an increment away from the bound succeeds although a decrement in its batch keeps conflicting', async (t) => {
  const { kv, connect, advance } = await setUp(t, async (path, send) => {
    if (path.endsWith('Keys/Write')) await meanwhile();
    return send();
  });
  const [gauge, other] = [kv.space('c/', json(z.int().min(0))), connect()];
  const meanwhile = (): Promise<unknown> => other.set('c/n', '3');
  const outcomes = Promise.all(
    [1, -1, 1].map((by) => gauge.increment('n', by).catch(({ code, message }: KvError) => `${code}: ${message}`)),
  );
  await advance(12_000);
  assert.match((await outcomes).join('|'), /^4\|conflict: .*fewer counters.*without the schema\|4$/);
});

test('slow transactions that end together all decrement a bounded counter', async (t) => {
  const { kv, advance } = await setUp(t);
  const stock = kv.space('c/', json(z.int().min(0)));
  await stock.set('n', 100);
  const paid = Promise.withResolvers<void>();
  const orders = [1, 2, 3].map((amount) => stock.transaction((tx) => paid.promise.then(() => tx.increment('n', -amount))));
  await advance(11_000);
  paid.resolve();
  await Promise.all(orders);
  assert.equal(await stock.get('n'), 94);
});

test('an increment past a bound is a SchemaError that names the bound', async (t) => {
  const { kv } = await setUp(t);
  const seats = z.int().min(3).max(50);
  for (const [name, increment] of BOUNDED_INCREMENTS) {
    await kv.set('c/n', '20');
    for (const codec of [json(seats), strict(seats), json(seats.catch(3))])
      for (const [by, bound] of [
        [-100, 'minimum of 3'],
        [31, 'maximum of 50'],
      ] as const)
        await assert.rejects(
          increment(kv.space('c/', codec), by),
          (error) => error instanceof SchemaError && error.message.includes(bound) && error.issues.length === 1,
          name,
        );
    await assert.rejects(increment(kv.space('c/', json(z.int().multipleOf(2))), 1), /would fail its schema/);
    await assert.rejects(increment(kv.space('c/', json(user)) as never, 1), (error) => !(error instanceof SchemaError));
  }
});

test('orders that are far from the bound do not wait for each other when a leading digit changes', async (t) => {
  let [inFlight, rounds] = [0, 0];
  const { kv } = await setUp(t, (path, send) => {
    if (!path.endsWith('Keys/Write')) return send();
    if (inFlight++ === 0) rounds++;
    return send().finally(() => inFlight--);
  });
  const items = kv.space('c/', json(z.int().min(0)));
  for (const count of [1000, 999, 2000, 100_000]) {
    await items.set('n', count);
    rounds = 0;
    await Promise.all(Array.from({ length: 150 }, () => items.transaction(async (tx) => tx.increment('n', -1))));
    assert.equal(await items.get('n'), count - 150);
    assert.ok(rounds <= 4, `${rounds} rounds of commits from ${count}`);
  }
});
