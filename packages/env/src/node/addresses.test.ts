import assert from 'node:assert/strict';
import type { LookupAddress } from 'node:dns';
import { test } from 'node:test';
import { setImmediate as settle } from 'node:timers/promises';
import { rotatingLookup, sharingLookups } from './addresses.ts';

test('each attempt starts with the next address of a name, and lookup errors are passed through', () => {
  const addresses: LookupAddress[] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'].map((address) => ({ address, family: 4 }));
  const lookUp = (attempt: number, all: boolean): unknown[] => {
    const results: unknown[] = [];
    rotatingLookup(attempt, (_, __, callback) => callback(null, addresses))('etcd', { all }, (...args) => results.push(...args));
    return results;
  };
  assert.deepEqual(lookUp(0, true), [null, addresses]);
  assert.deepEqual(lookUp(4, true), [null, [addresses[1], addresses[2], addresses[0]]]);
  assert.deepEqual(lookUp(2, false), [null, '10.0.0.3', 4]);
  const unknown = new Error('ENOTFOUND');
  const results: unknown[] = [];
  const fail = rotatingLookup(1, (_, __, callback) => callback(unknown, undefined as never));
  fail('misspelt', { all: true }, (error) => results.push(error));
  assert.deepEqual(results, [unknown]);
});

test('localhost has an IPv4 address on an IPv6-only host too', () => {
  const v4 = { address: '127.0.0.1', family: 4 };
  const v6 = { address: '::1', family: 6 };
  const results: unknown[] = [];
  const lookUp = (name: string, error: Error | null, resolved: LookupAddress[]): void =>
    rotatingLookup(0, (_, __, callback) => callback(error, resolved))(name, { all: true }, (_, found) => results.push(found));
  lookUp('localhost', null, [v6]);
  lookUp('localhost', new Error('ENOTFOUND'), []);
  lookUp('localhost', null, [v4]);
  lookUp('etcd', null, [v6]);
  assert.deepEqual(results, [[v6, v4], [v4], [v4], [v6]]);
});

/** A shared lookup whose resolver and bypass answer only when the test says so. */
function manualLookups() {
  const lookups: { name: string; end(code?: string): void }[] = [];
  const bypasses: { name: string; signal: AbortSignal; answer(): void }[] = [];
  const answers: string[] = [];
  const lookUp = sharingLookups(
    (name, _, callback) => lookups.push({ name, end: (code) => callback(code ? Object.assign(new Error(code), { code }) : null, []) }),
    (name, _, signal) => new Promise((resolve) => bypasses.push({ name, signal, answer: () => resolve([]) })),
  );
  const ask = (...names: string[]): void =>
    names.forEach((name) => lookUp(name, { all: true }, (error) => answers.push(`${name} ${error?.code ?? 'found'}`)));
  return { lookups, bypasses, ask, takeAnswers: () => settle().then(() => answers.splice(0)) };
}

test('a name takes one thread however often it is looked up, and the names that have timed out take one together', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const { lookups, bypasses, ask, takeAnswers } = manualLookups();
  const started = (): Promise<string> => settle().then(() => lookups.map(({ name }) => name).join());
  ask('a', 'a', 'b');
  assert.equal(await started(), 'a,b');
  for (const lookup of lookups.splice(0)) lookup.end('EAI_AGAIN');
  assert.deepEqual(await takeAnswers(), ['a EAI_AGAIN', 'a EAI_AGAIN', 'b EAI_AGAIN']);
  ask('a', 'b', 'healthy');
  assert.equal(await started(), 'healthy,a');
  // A name that has come back does not wait for the thread.
  t.mock.timers.tick(1000);
  bypasses.find(({ name }) => name === 'b')?.answer();
  assert.deepEqual(await takeAnswers(), ['b found']);
  for (const lookup of lookups.splice(0)) lookup.end();
  assert.equal(await started(), 'b');
  lookups.pop()?.end();
  await takeAnswers();
  ask('a', 'b');
  assert.equal(await started(), 'a,b');
});

test('the callers of a lookup that is a second old ask again in another process, at most once a second', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const { lookups, bypasses, ask, takeAnswers } = manualLookups();
  ask('a');
  t.mock.timers.tick(999);
  assert.equal(bypasses.length, 0);
  for (const ms of [1, 1000, 1000]) t.mock.timers.tick(ms);
  assert.equal(bypasses.length, 1, 'only a new caller asks again');
  ask('a', 'a', 'a');
  assert.equal(bypasses.length, 2);
  bypasses[1]?.answer();
  assert.deepEqual(await takeAnswers(), Array(4).fill('a found'));
  t.mock.timers.tick(1000);
  assert.deepEqual([lookups.length, bypasses.length], [1, 2]);
  lookups[0]?.end('EAI_AGAIN');
  assert.deepEqual(await takeAnswers(), []);
  assert.ok(bypasses[0]?.signal.aborted);
});
