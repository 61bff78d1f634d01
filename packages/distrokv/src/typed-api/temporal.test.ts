// Temporal values as durations, deadlines, index keys and CBOR values.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { hex } from '@distrokv/base';
import { cbor } from '@distrokv/kv/cbor';
import { Temporal as Polyfill } from 'temporal-polyfill';
import { z } from 'zod';
import { type Duration, PostponeError, type Store, connect, indexed, json, open, register, sessionStore, text, tuple } from '../index.ts';
import { type MemoryStore, memoryStore } from '../testing/index.ts';
import { startRealServer } from '../test-support/real-server.ts';
import { setUp } from '../test-support/store-fixture.ts';
import { temporaryDirectory } from '../test-support/temporary-directory.ts';

/** Node's own. The compiler's settings have no types for it. */
const Temporal = Reflect.get(globalThis, 'Temporal') as typeof Polyfill;
const HOUR = Temporal.Duration.from({ minutes: 59, seconds: 60 });
const HOUR_MS = 3_600_000;
const directory = temporaryDirectory();

const work = (kv: Store, options: object): PromiseLike<void> =>
  kv
    .queue('idle', text)
    .work(() => undefined, options)
    [Symbol.asyncDispose]();

/** The options of a store's calls that take a duration. */
const USES: readonly ((kv: MemoryStore, duration: Duration) => unknown)[] = [
  (kv, ttl) => kv.set('set', '', { ttl }),
  (kv, ttl) => kv.setMany([['many', '', { ttl }]]),
  (kv, ttl) => kv.update('update', () => '', { ttl }),
  (kv, ttl) => kv.increment('increment', 1, { ttl }),
  (kv, ttl) => kv.touch('set', ttl),
  (kv, ttl) => kv.transaction(async (tx) => tx.set('tx', '', { ttl })),
  async (kv, ttl) => (await kv.lock('lock', { ttl })).release(),
  async (kv, wait) => (await kv.semaphore('slots', 1, { wait })).release(),
  async (kv, ttl) => (await register(kv, 'registered', '', { ttl }))[Symbol.asyncDispose](),
  (kv, keep) => kv.once('once', async () => undefined, { keep }),
  (kv, window) => kv.rateLimit('rate', { limit: 9, window }),
  (kv, ttl) => sessionStore({ Store: Object } as never, kv, { ttl }),
  (kv, keep) => kv.queue('kept', text, { results: text, keep }),
  (kv, delay) => kv.queue('sent', text).send('', { delay }),
  (kv, maxDelay) => kv.queue('sent', text).send('', { id: 'a', delay: '1s', onDuplicate: 'replace', maxDelay }),
  (kv, timeout) => kv.untilIdle({ timeout }),
  (_, delay) => new PostponeError(delay),
  ...['ttl', 'timeout', 'keepDead'].map((name) => (kv: Store, duration: Duration) => work(kv, { [name]: duration })),
  (kv, window) => work(kv, { rateLimit: { limit: 1, window } }),
];

test('each duration can be a Temporal.Duration, and one with months is refused with the conversion', async () => {
  await using kv = await memoryStore();
  for (const use of USES) {
    await use(kv, HOUR);
    await assert.rejects(async () => use(kv, Temporal.Duration.from({ months: 1 })), /P1M has months.*round\(/, String(use));
    await assert.rejects(async () => use(kv, Temporal.Now.plainDateISO() as never), /got a Temporal.PlainDate; pass /, String(use));
  }
  await assert.rejects(kv.set('a', '', { ttl: HOUR.negated() }), /is negative/);
  await assert.rejects(kv.rateLimit('a', { limit: 1, window: Temporal.Now.instant() as never }), /window: expected a duration/);
  await kv.clock.advance(HOUR.subtract({ minutes: 1 }));
  assert.equal(await kv.get('tx'), '');
  await kv.clock.advance(Polyfill.Duration.from({ minutes: 2 }));
  assert.equal(await kv.get('tx'), undefined);
});

test('open, connect and close take a Temporal.Duration', async (t) => {
  const backup = { to: join(directory, 'backup'), every: HOUR, keep: HOUR.add(HOUR) };
  await (await open(join(directory, 'data'), { history: HOUR, backup })).close({ timeout: HOUR });
  const server = await startRealServer();
  t.after(() => server.close());
  await (await connect(server.endpoint, { connectTimeout: HOUR, requestTimeout: HOUR })).close();
});

test('a deadline can be an instant, and does not come before it', async (t) => {
  const { kv, now, until } = await setUp(t);
  const atMs = now() + HOUR_MS;
  const instant = Temporal.Instant.fromEpochMilliseconds(atMs).subtract({ microseconds: 999 });
  await kv.set('a', '', { ttl: instant });
  assert.equal((await kv.entry('a')).expires?.getTime(), atMs);

  const queue = kv.queue('jobs', text, { steps: true, messages: { paid: text } });
  const ids = [await queue.send('later', { delay: instant })];
  for (const value of ['sleep', 'receive', 'postpone']) ids.push(await queue.send(value));
  await using _worker = queue.work(async (value, job) => {
    if (value === 'postpone') throw new PostponeError(instant);
    await (value === 'sleep' ? job.sleep('nap', instant) : job.receive('paid', { timeout: instant }));
  });
  await until(async () => (await queue.counts()).delayed === ids.length);
  for (const id of ids) assert.equal((await queue.get(id))?.due?.getTime(), atMs);
  await assert.rejects(queue.send('', { delay: instant.toZonedDateTimeISO('UTC') as never }), /ZonedDateTime; pass its toInstant\(\)/);
});

test('the backoff and the timeout of a step can be a Temporal.Duration', async (t) => {
  const { kv, now, until } = await setUp(t);
  const queue = kv.queue('jobs', text, { steps: true });
  const id = await queue.send('');
  const earliestMs = now() + HOUR_MS;
  await using _worker = queue.work((_, job) =>
    job.step('fail', () => assert.fail('declined'), { attempts: 2, timeout: HOUR, backoff: () => HOUR }),
  );
  await until(async () => (await queue.get(id))?.state === 'delayed');
  assert.ok(Number((await queue.get(id))?.due) >= earliestMs);
});

test('in an index key, an instant equals its date, and keeps its order to the microsecond', async (t) => {
  const { kv } = await setUp(t);
  const events = indexed(kv.space('events/', cbor<Date | Polyfill.Instant>()), { version: 1, indexes: { at: { key: (at) => at } } });
  await events.migrate();
  for (const ms of [-1000, 1_900_000_000_000]) {
    const instant = Temporal.Instant.fromEpochMilliseconds(ms);
    const times = { d: instant.subtract({ microseconds: 1 }), c: new Date(ms), b: instant.add({ microseconds: 1 }), a: new Date(ms + 1) };
    await events.setMany(Object.entries(times));
    assert.deepEqual(
      (await events.by.at.list().toArray()).map(([id]) => id),
      Object.keys(times),
    );
    assert.deepEqual([(await events.by.at.find(instant))?.[0], await events.by.at.count({ gt: instant })], ['c', 2]);
  }
  await assert.rejects(events.set('e', Temporal.Now.plainDateISO() as never), /Temporal.PlainDate .* pass its toString\(\)/);
  assert.throws(() => tuple().encode([Temporal.Now.instant() as never]), /Temporal.Instant .* pass its epochNanoseconds/);
});

test('cbor gives each Temporal value back unchanged, or refuses it', () => {
  const codec = cbor();
  const date = Temporal.PlainDate.from('2030-01-31[u-ca=gregory]');
  const dateTime = date.toPlainDateTime('09:00:00.000000001');
  const instant = Temporal.Instant.fromEpochNanoseconds(-1n);
  const values = [
    instant,
    date,
    dateTime,
    dateTime.toPlainTime(),
    Temporal.PlainYearMonth.from('2030-01'),
    Temporal.PlainMonthDay.from('02-29'),
  ];
  for (const value of values) {
    const read = codec.decode(codec.encode(value)) as typeof value;
    assert.deepEqual([read.constructor, read.toString()], [value.constructor, value.toString()]);
  }
  const read = codec.decode(codec.encode(Temporal.Duration.from({ months: -1, milliseconds: -1500 }))) as Polyfill.Duration;
  assert.deepEqual([read.months, read.seconds, read.milliseconds], [-1, 0, -1500]);
  assert.throws(() => codec.encode({ at: instant.toZonedDateTimeISO('UTC') }), /ZonedDateTime.*toInstant\(\) and its timeZoneId/);

  // The stored bytes must never change.
  assert.equal(hex(codec.encode(Temporal.PlainTime.from('09:00'))), 'd81b827254656d706f72616c2e506c61696e54696d65816830393a30303a3030');
  assert.equal(hex(codec.encode(Temporal.Duration.from({ days: 2 }))), 'd81b827154656d706f72616c2e4475726174696f6e8a00000002000000000000');
});

test('an update keeps the unknown fields of list items that have an instant', async (t) => {
  const { kv } = await setUp(t);
  const Log = z.object({ count: z.int(), items: z.array(z.object({ at: z.instanceof(Temporal.Instant) })) });
  const raw = kv.space('logs/', cbor<{ count: number; items: { at: Polyfill.Instant; by: string }[] }>());
  await raw.set('a', { count: 0, items: [{ at: Temporal.Instant.fromEpochMilliseconds(5), by: 'ada' }] });
  await kv.space('logs/', cbor(Log)).update('a', (log) => ({ items: log?.items ?? [], count: 1 }));
  assert.equal((await raw.get('a'))?.items[0]?.by, 'ada');
});

test('unknown fields stay with list items that differ only by a value without properties', async (t) => {
  const { kv } = await setUp(t);
  const raw = kv.space('logs/', cbor<{ at: unknown; by?: number }[]>());
  const Items = z.array(z.object({ at: z.unknown() }));
  const kinds: readonly ((n: number) => unknown)[] = [
    (n) => Temporal.Instant.fromEpochMilliseconds(n),
    (n) => Temporal.Duration.from({ seconds: n }),
    (n) => new Temporal.PlainDate(2030, 1, n),
    (n) => new RegExp(`${n}`),
    (n) => new Error(`${n}`),
  ];
  for (const make of kinds) {
    await raw.set(
      'a',
      [1, 2].map((by) => ({ at: make(by), by })),
    );
    const space = kv.space('logs/', cbor(Items));
    // A refusal is right too, because a copy may be an edit.
    await space
      .update('a', (items = []) => items.map(({ at }) => ({ at })).reverse())
      .catch((error: unknown) => assert.match(String(error), /\bby\b/));
    for (const { at, by = 0 } of (await raw.get('a')) ?? []) assert.equal(String(at), String(make(by)));
  }
});

test('unknown fields follow list items that the schema sorts by an instant', async (t) => {
  const { kv } = await setUp(t);
  const Items = z.array(z.object({ at: z.instanceof(Temporal.Instant) }));
  const Sorted = Items.transform((items) => items.toSorted((a, b) => Temporal.Instant.compare(a.at, b.at)));
  const raw = kv.space('logs/', cbor<{ at: Polyfill.Instant; by: number }[]>());
  await raw.set(
    'a',
    [2, 1].map((by) => ({ at: Temporal.Instant.fromEpochMilliseconds(by), by })),
  );
  await kv.space('logs/', cbor(Sorted)).update('a', (items = []) => [...items, { at: Temporal.Instant.fromEpochMilliseconds(3) }]);
  assert.deepEqual(
    (await raw.get('a'))?.map(({ by }) => by),
    [1, 2, undefined],
  );
});

test('a step gives each Temporal value back unchanged', async (t) => {
  const { kv, until } = await setUp(t);
  const zoned = Temporal.ZonedDateTime.from('1970-01-01T09:00:00.000000001[Africa/Monrovia][u-ca=gregory]');
  const day = zoned.toPlainDate();
  const values = [
    zoned,
    zoned.toInstant(),
    day,
    zoned.toPlainDateTime(),
    zoned.toPlainTime(),
    day.toPlainYearMonth(),
    day.toPlainMonthDay(),
  ];
  const duration = Temporal.Duration.from({ months: -1, milliseconds: -1500 });
  const queue = kv.queue('jobs', text, { steps: true });
  await queue.send('');
  let result: unknown;
  await using _worker = queue.work(async (_, job) => {
    result = await job.step('times', () => ({ values, duration }));
  });
  await until(async () => result !== undefined);
  const read = result as { values: typeof values; duration: typeof duration };
  const shown = (value: (typeof values)[number]): unknown => [value.constructor, value.toString()];
  assert.deepEqual(read.values.map(shown), values.map(shown));
  assert.ok(zoned.equals(read.values[0] as typeof zoned));
  assert.deepEqual([read.duration.months, read.duration.seconds, read.duration.milliseconds], [-1, 0, -1500]);
});

test('a wrong duration is named as such, whatever it is', async () => {
  await using kv = await memoryStore();
  for (const ttl of [5n, { epochNanoseconds: 5n }, Symbol('ttl'), Object.create(null) as object])
    await assert.rejects(kv.lock('a', { ttl: ttl as never }), /ttl: invalid duration/);
});

test('an index sorts the instants that JSON has stored if it converts them, as the error for an instant says', async (t) => {
  const { kv } = await setUp(t);
  const events = indexed(kv.space('events/', json<string>()), {
    version: 1,
    indexes: { text: { key: (at) => at }, time: { key: (at) => Temporal.Instant.from(at) } },
  });
  await events.migrate();
  const times = [0, 500, 550, 1000].map((ms) => Temporal.Instant.fromEpochMilliseconds(1_900_000_000_000 + ms));
  await events.setMany(times.map((at, i) => [`${i}`, at.toJSON()]));
  const gte = times[0] as Polyfill.Instant;
  await assert.rejects(events.by.text.count({ gte: gte as never }), /^(?!.*toISOString).*Temporal\.Instant\.from\(text\)/);
  assert.deepEqual(
    (await events.by.time.list({ gte }).toArray()).map(([id]) => id),
    ['0', '1', '2', '3'],
  );
});
