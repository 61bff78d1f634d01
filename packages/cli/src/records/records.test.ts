// `distrokv records`, on a real server and on a data directory.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { cbor } from '@distrokv/kv/cbor';
import { type Store, connect, indexed, json, open, text, tuple } from 'distrokv';
import { FakeHost } from '../test-support/fake-host.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';
import { runCommandLine } from '../program.ts';

type Invoice = { readonly due: Date; readonly cents: bigint; readonly tags: Set<string> };

const directory = temporaryDirectory();
let server: RealServer;
let kv: Store;

async function run(line: string, code = 0): Promise<FakeHost> {
  const endpoints = line.includes('--data-dir') ? {} : { DISTROKV_ENDPOINTS: server.endpoint };
  const host = new FakeHost({ env: { ...endpoints, DISTROKV_COMMAND_TIMEOUT: '50s' } });
  assert.equal(await runCommandLine(line.split(' '), host), code, `${line}: ${host.err}`);
  return host;
}

async function keysOf(line: string): Promise<unknown[]> {
  const lines = (await run(`records ${line}`)).out.split('\n').slice(0, -1);
  return lines.map((each) => (JSON.parse(each) as { readonly key: unknown }).key);
}

const fails = async (line: string, code: number, message: RegExp): Promise<void> =>
  assert.match((await run(`records ${line}`, code)).err, message);

describe('distrokv records', { timeout: 300_000 }, () => {
  before(async () => {
    server = await startRealServer();
    kv = await connect(server.endpoint, { requestTimeout: '50s' });
    const space = kv.space('invoices/', cbor<Invoice>(), tuple<[string, number]>());
    const invoice = (i: number): Invoice => ({ due: new Date(1000 * (200 - i)), cents: 2n ** 64n + BigInt(i), tags: new Set(['a']) });
    await space.setMany(Array.from({ length: 150 }, (_, i) => [[i < 2 ? 'n' : 'north', i], invoice(i)]));
    await indexed(space, {
      version: 1,
      indexes: { due: { key: ({ due }) => due }, cents: { key: ({ cents }) => cents, unique: true } },
    }).migrate();
  });
  after(async () => {
    await kv.close();
    await server.close();
  });

  test('it prints composite keys and CBOR, by the keys of the space or of an index', async () => {
    const { out } = await run('records invoices/ --codec cbor --index due --reverse --limit 1');
    assert.equal(
      out,
      '{"key":["n",0],"indexKey":[200000],"value":{"due":"1970-01-01T00:03:20.000Z","cents":18446744073709551616,"tags":["a"]}}\n',
    );
    const numbersOf = async (flags: string): Promise<unknown[]> =>
      (await keysOf(`invoices/ --codec cbor ${flags}`)).map((key) => (key as unknown[])[1]);
    const all = Array.from({ length: 150 }, (_, i) => i);
    assert.deepEqual(await numbersOf('--index due'), all.toReversed());
    assert.deepEqual(await numbersOf('--index cents --limit 130'), all.slice(0, 130));
    assert.deepEqual(await numbersOf('--index due --gte {"date":"1970-01-01T00:03:18Z"}'), [2, 1, 0]);
    assert.deepEqual(await numbersOf('--index due --gte {"date":"1970-01-01T00:03:18.000001Z"}'), [1, 0]);
    assert.deepEqual(await numbersOf('--index cents --lt {"bigint":"18446744073709551617"}'), [0]);
    assert.deepEqual(await numbersOf('--prefix ["n"]'), [0, 1]);
    assert.deepEqual(await numbersOf('--gte ["north",148] --reverse'), [149, 148]);
  });

  test('it refuses a bound of another type, a value in another format, and an index that is not complete', async () => {
    await fails('invoices/ --index due --gte "1970-01-01"', 2, /the bound gte is a string, but the keys have a number/);
    await fails('invoices/ --prefix ["north","7"]', 2, /part 2 of the bound prefix is a string/);
    await fails('invoices/ --index due --lt "yesterday"', 2, /the bound lt is a string, but the first key has a number/);
    await fails('invoices/ --prefix [7]', 2, /the bound prefix is a number/);
    await fails('invoices/ --prefix "north"', 2, /is a string, but the first key of the space is an array/);
    await fails('invoices/ --index due --lt {"date":"1970-01-01T00:00"}', 2, /--lt takes a key as JSON/);
    await fails('invoices/ --index due --lt {"date":"2030-02-31T00:00Z"}', 2, /--lt takes a key as JSON/);
    await fails('invoices/', 2, /the value of \["n",0\] is not json/);
    await fails('invoices', 2, /ends in a slash/);
    await fails('invoices/ --index paid', 1, /has no index paid; it has due, cents/);
    await indexed(kv.space('names/', text), { version: 1, indexes: { value: { key: (value) => value } } }).migrate();
    await run('put names/a Ada --invalidate-indexes');
    await fails('names/ --index value', 1, /not complete/);
  });

  test('it prints the records before a value in another format', async () => {
    await kv.setMany(Object.entries({ 'mixed/a': '1', 'mixed/b': 'oops', 'mixed/c': '3' }));
    const { out, err } = await run('records mixed/', 2);
    assert.equal(out, '{"key":"a","value":1}\n');
    assert.match(err, /the value of "b" is not json/);
  });

  test('it skips the entry of an expired record, also if another record has taken its key', async () => {
    const codes = indexed(kv.space('codes/', json<number>()), { version: 1, indexes: { value: { key: (value) => value } } });
    await codes.migrate();
    await codes.setMany(Object.entries({ gone: 1, taken: 2 }), { ttl: '1ms' });
    await waitUntil(async () => (await codes.count()) === 0);
    await codes.set('taken', 3);
    assert.equal((await run('records codes/ --index value')).out, '{"key":"taken","indexKey":[3],"value":3}\n');
  });

  test('it reads a data directory, and keeps each record on one line with all its digits', async () => {
    {
      await using store = await open(directory);
      await store.setMany(Object.entries({ 'users/ada': '{\n"id":9007199254740993}', 'users/bob': '1' }));
    }
    const { out } = await run(`records users/ --prefix "a" --data-dir ${directory}`);
    assert.equal(out, '{"key":"ada","value":{ "id":9007199254740993}}\n');
  });
});
