// Passes the mistakes of a JavaScript caller to every public call, on a real store and a real connection.
//
// The sweep reads the calls, parameters and options from the public types. Each gets `undefined`, values of every other type and an
// unknown name, and must throw before it has any effect, unless `ACCEPTED` says why not. ../support/argument-rows.ts has the valid
// arguments. The mistakes that concern codecs have their own test in packages/distrokv/src/typed-api.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { ClientError, KvError, connect, createClient, indexed, keyRange, open, text } from 'distrokv';
import { DistroKeyv } from 'distrokv/keyv';
import { DistroLevel } from 'distrokv/level';
import { open as openEngine } from 'distrokv/lsm';
import { memoryStore } from 'distrokv/testing';
import { distroDriver } from 'distrokv/unstorage';
import { NOT_SWEPT, type Row, type World, createWorld } from '../support/argument-rows.ts';
import { freePorts, repository, temporaryDirectory } from '../support/cluster.ts';
import { entryPointsIn } from '../types/public-api.ts';
import { type Kind, type Slot, signaturesOf } from '../types/signatures.ts';

const KEY = Uint8Array.of(1);
const WRONG = [undefined, null, 42, true, {}, ['a'], new Date(0), Promise.resolve('a')] as never[];

/** A value of each type, with the kinds of slot that take it. No string here is an address, and the number is no open descriptor. */
const VALUES: readonly (readonly [name: string, value: unknown, ...fits: Kind[]])[] = [
  ['a string', 'text', 'string'],
  ['a number', 123_456, 'number'],
  ['a bigint', 1n, 'bigint'],
  ['true', true, 'boolean'],
  ['null', null, 'null'],
  ['a function', () => undefined, 'function'],
  ['an array', ['a'], 'array'],
  ['a date', new Date(0), 'date'],
  ['an object', {}, 'options'],
  ['a promise', Promise.resolve('a')],
];

/** If one of these options is taken for absent, the call reaches more records than the caller meant. */
const NARROWS = /^(key|prefix|gte?|lte?|ifRevision)$/;

/** The mistakes that a call accepts, by a pattern of their descriptions, each with the reason. */
const ACCEPTED: readonly (readonly [RegExp, string])[] = [
  [/^(?!\w+\.clear).*\(0\.(gte?|lte?): undefined/, 'A read takes it for an open end, as on the first page of a listing.'],
  [/Index(Sums)?\.\w+\(0(\.key|\.prefix)?: (a number|a bigint|true|an array|a date)/, 'It is a valid index key, which matches no record.'],
  [/Index(Sums)?\.(\w+\(0\.gte?|clear\(0\.lte?): (a number|a bigint|true|a date)/, 'No record lies in that range, in any spelling.'],
  [/[(.]tls: null/, 'It counts as absent, as false does.'],
  [/Index(Sums)?\.\w+\(0\.(gte?|lte?): an array/, 'An array of one string is the same index key as that string.'],
  [/^(sessionStore|keyv DistroKeyv.constructor|unstorage distroDriver)\(.*prefix: undefined/, 'The prefix has a documented default.'],
  [/tls\.key: undefined/, 'This option selects no records.'],
  [/^Store\.queue\(2\.steps: undefined/, 'Only one overload requires it.'],
  [/^Space\.space\(2: null|^unstorage .*ttl: null/, 'It counts as absent.'],
  [/^indexed\(1\.indexes: an object/, 'That is its type, which the sweep cannot tell from a type parameter.'],
  [/^sessionStore\(0\.misspelled/, 'The argument is a module, which has other exports.'],
  [/^unstorage DistroDriver\.setItem.*misspelled/, 'unstorage passes on the options for any driver that is mounted.'],
  [/^level DistroLevel\.constructor.*misspelled/, 'abstract-level passes unknown options on to hooks.'],
  [/^level DistroLevel\.approximateSize/, 'Every Level database converts a key to its text.'],
  [/^lsm (Keyspace\.peek\(2|UnloggedWriter\.delete\(3|createNodeEnv)/, 'Only the server passes this argument.'],
];

interface Mistake {
  /** Such as `Space.list(0.prefix: undefined)`, where 0 is the position of the argument. */
  readonly description: string;
  readonly args: readonly unknown[];
}

/** Yields each wrong value for `slot`, after the end of its description. */
function* mistakesIn(slot: Slot, valid: unknown, nested: World['nested']): Generator<[what: string, value: unknown]> {
  if (!slot.isOptional) yield [': undefined', undefined];
  if (slot.kinds.has('any')) return;
  for (const [name, value, ...fits] of VALUES) if (!fits.some((kind) => slot.kinds.has(kind))) yield [`: ${name}`, value];
  if (slot.options.size === 0) return;
  const others = valid as object | undefined;
  yield ['.misspelled: true', { ...others, misspelled: true }];
  for (const [name, option] of slot.options) {
    if (option.isOptional && NARROWS.test(name) && !option.kinds.has('boolean'))
      yield [`.${name}: undefined`, { ...others, [name]: undefined }];
    for (const [what, value] of mistakesIn(option, nested[name], nested)) yield [`.${name}${what}`, { ...others, [name]: value }];
  }
}

function mistakesOf(call: string, slots: ReadonlyMap<string, Slot>, { args }: Row, world: World): Mistake[] {
  return [...slots.values()].flatMap((slot, i) =>
    Array.from(mistakesIn(slot, args[i], world.nested), ([what, value]) => ({
      description: `${call}(${i}${what})`,
      args: Object.assign([...args], { [i]: value }),
    })),
  );
}

/** Makes the call, starts what it has returned, and ends that again. Returns the error, unless it has come from a server. */
async function refusalOf(row: Row, args: readonly unknown[], world: World): Promise<unknown> {
  try {
    await use(await row.call(args), world);
    return undefined;
  } catch (error) {
    const isLate = (error instanceof ClientError || error instanceof KvError) && error.code !== 'invalid-endpoint';
    return isLate ? undefined : error;
  }
}

async function use(result: unknown, world: World): Promise<void> {
  if (typeof result !== 'object' || result === null) return;
  const has = <T>(name: keyof T & PropertyKey): T | undefined => (name in result ? (result as T) : undefined);
  const listing = has<{ toArray(): unknown }>('toArray');
  const stream = listing ? undefined : has<AsyncIterable<unknown>>(Symbol.asyncIterator)?.[Symbol.asyncIterator]();
  try {
    await listing?.toArray();
    await has<{ ready: unknown }>('ready')?.ready;
    await has<{ open(): unknown }>('open')?.open();
    // A stream checks its arguments before it waits for anything.
    if (stream) await Promise.race([stream.next(), world.state()]);
  } finally {
    void stream?.return?.().catch(() => undefined);
    const end = [Symbol.asyncDispose, Symbol.dispose, 'close', 'abandon'].find((name) => name in result);
    if (end !== undefined) await Reflect.apply(Reflect.get(result, end) as () => unknown, result, []);
  }
}

/** Returns the valid arguments, with `undefined` for every option that they leave out and that may be undefined. */
function withUndefinedOptions(slots: ReadonlyMap<string, Slot>, args: readonly unknown[], refused: readonly Mistake[]): unknown[] {
  return [...slots.values()].map(({ options }, i) => {
    const names = [...options.keys()].filter(
      (name) => !refused.some(({ description }) => description.endsWith(`(${i}.${name}: undefined)`)),
    );
    return options.size === 0 ? args[i] : { ...Object.fromEntries(names.map((name) => [name, undefined])), ...(args[i] as object) };
  });
}

test('every public call throws for a wrong argument, before it has any effect', async (t) => {
  await using stack = new AsyncDisposableStack();
  const directory = stack.adopt(temporaryDirectory(), (path) => fs.rmSync(path, { recursive: true }));
  stack.adopt(process.cwd(), (path) => process.chdir(path));
  process.chdir(directory);
  const world = await createWorld(stack);
  const calls = Object.entries(entryPointsIn(repository)).flatMap(([specifier, file]) =>
    Array.from(signaturesOf(file), ([name, slots]) => [`${specifier.slice('distrokv/'.length)} ${name}`.trim(), slots] as const),
  );
  const faults: string[] = [];
  const unused = new Set([...NOT_SWEPT, ...ACCEPTED]);
  const isListed = (list: typeof ACCEPTED, text: string): boolean => {
    const entry = list.find(([pattern]) => pattern.test(text));
    if (entry !== undefined) unused.delete(entry);
    return entry !== undefined;
  };
  let count = 0;
  for (const [call, slots] of calls) {
    const row = world.rows[call];
    if (row === undefined) {
      if (!isListed(NOT_SWEPT, call)) faults.push(`${call} needs a row in tests/support/argument-rows.ts`);
      continue;
    }
    const all = mistakesOf(call, slots, row, world);
    const mistakes = all.filter(({ description }) => !isListed(ACCEPTED, description));
    const before = await world.state();
    for (const { description, args } of mistakes)
      if ((await refusalOf(row, args, world)) === undefined) faults.push(`${description} is accepted`);
    if (!isDeepStrictEqual(await world.state(), before)) faults.push(`${call} has written something`);
    // Otherwise the mistakes would be refused for the wrong reason.
    const error = await refusalOf(row, withUndefinedOptions(slots, row.args, mistakes), world);
    if (error !== undefined) faults.push(`${call} refuses its valid arguments: ${String(error as Error)}`);
    count += mistakes.length;
  }
  for (const [pattern] of unused) faults.push(`nothing matches ${pattern}`);
  t.diagnostic(`${count} mistakes in ${Object.keys(world.rows).length} calls`);
  assert.deepEqual(faults, []);
});

test('the engine takes only bytes, with or without a log', async (t) => {
  const directory = temporaryDirectory();
  const [logged, unlogged] = await Promise.all([openEngine(`${directory}/a`), openEngine(`${directory}/b`, { wal: 'none' })]);
  t.after(() => Promise.all([logged.close(), unlogged.close()]).then(() => fs.rmSync(directory, { recursive: true })));
  for (const [engine, writer] of [
    [logged, logged.batch()],
    [unlogged, unlogged.unlogged()],
  ] as const) {
    const data = engine.keyspace('data');
    for (const wrong of [...WRONG, 'text', new ArrayBuffer(1)] as never[]) {
      assert.throws(() => writer.put(data, KEY, wrong), { code: 'invalid' });
      assert.throws(() => writer.put(data, wrong, KEY), { code: 'invalid' });
      assert.throws(() => writer.delete(data, wrong), { code: 'invalid' });
      assert.throws(() => writer.deleteRange(data, wrong, undefined));
    }
  }
  const [data, writer] = [unlogged.keyspace('data'), unlogged.unlogged()];
  assert.throws(() => writer.put(data, KEY, [300] as never), { code: 'invalid' });
  writer.put(data, KEY, [1, 44, true, '7'] as never);
  await writer.commit();
  assert.deepEqual([...((await data.get(KEY)) ?? [])], [1, 44, 1, 7]);
});

test('the adapters for Keyv and unstorage store nothing of a wrong key or value', async () => {
  await using kv = await memoryStore();
  const [keyv, driver] = [new DistroKeyv(kv), distroDriver({ store: kv })];
  for (const set of [keyv.set.bind(keyv), driver.setItem.bind(driver), driver.setItemRaw.bind(driver)])
    for (const wrong of WRONG) {
      await assert.rejects(set('a', wrong), TypeError);
      await assert.rejects(set(wrong, 'a'), TypeError);
    }
  assert.equal(await kv.count(), 0);
});

test('the adapter for Level rejects a value, or stores its text as every Level database does', async (t) => {
  const directory = temporaryDirectory();
  const db = new DistroLevel(directory);
  t.after(() => db.close().then(() => fs.rmSync(directory, { recursive: true })));
  for (const wrong of WRONG as unknown[]) {
    if (wrong === undefined || wrong === null) await assert.rejects(db.put('a', wrong as never));
    else assert.equal(await db.put('a', wrong as never).then(() => db.get('a')), String(wrong as never));
  }
});

test('a call without its value rejects, and its deadline does not end the process later', async (t) => {
  const directory = temporaryDirectory();
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const kv = await open(directory, { listen: `http://${address}` });
  const client = createClient({ endpoints: [address] });
  t.after(() =>
    client
      .close()
      .then(() => kv.close())
      .then(() => fs.rmSync(directory, { recursive: true })),
  );
  await client.put('a', 'kept');
  await assert.rejects(client.put('a', undefined as never, { timeoutMs: 50 }));
  await sleep(100);
  assert.equal(await kv.get('a'), 'kept');
});

test('the adapter for Level and its sublevels refuse a range that abstract-level would widen', async (t) => {
  const directory = temporaryDirectory();
  assert.throws(() => new DistroLevel(directory, { readOnly: true } as object), /unknown option readOnly/);
  const root = new DistroLevel(directory, { cacheSize: 1 << 20 } as object);
  t.after(() => root.close().then(() => fs.rmSync(directory, { recursive: true })));
  const bounds = ['gt', 'gte', 'lt', 'lte'].map((name) => ({ [name]: undefined }));
  const ranges = ['b', 5, new Date(0), Promise.resolve({}), { prefix: 'b' }, { start: 'b' }, { limit: '0' }] as never[];
  for (const db of [root, root.sublevel('child'), root.sublevel('child').sublevel('grandchild')] as DistroLevel[]) {
    await db.put('a', 'kept');
    for (const range of ranges) {
      await assert.rejects(db.clear(range), TypeError);
      for (const method of ['iterator', 'keys', 'values'] as const)
        assert.throws(() => (db[method] as (range: never) => unknown)(range), TypeError);
    }
    await db.put('z', 'last');
    for (const range of [null, ...bounds] as never[]) {
      await assert.rejects(db.clear(range), TypeError);
      assert.deepEqual(await db.keys(range).all(), ['a', 'z']);
    }
    await db.clear({ gt: 'a', forHooks: true } as object);
    assert.deepEqual(await db.values({ gte: 'a', limit: Infinity }).all(), ['kept']);
  }
});

test('tls may be false or null, and the indexes may be a module', async () => {
  await using stack = new AsyncDisposableStack();
  const directory = stack.adopt(temporaryDirectory(), (path) => fs.rmSync(path, { recursive: true }));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const kv = stack.use(await open(directory, { listen: `http://${address}`, tls: false as never }));
  for (const tls of [false, null] as never[]) {
    await stack.use(await connect(address, { tls })).set('a', 'a');
    await stack.use(createClient({ endpoints: [address], tls })).put('a', 'a');
  }
  const source = 'data:text/javascript,export const value = { key: (value) => value }';
  const indexes = (await import(source)) as { value: { key: (value: string) => string } };
  const table = indexed(kv.space('table/', text), { version: 1, indexes });
  await table.migrate();
  await table.set('a', 'b');
  assert.deepEqual(await table.by.value.find('b'), ['a', 'b']);
});

test('the low-level client refuses two selections of one key', () => {
  for (const selection of [
    { prefix: true, rangeEnd: 'ab' },
    { fromKey: true, rangeEnd: 'ab' },
    { prefix: true, fromKey: true },
  ])
    assert.throws(() => keyRange('a', selection), /only one of/);
});
