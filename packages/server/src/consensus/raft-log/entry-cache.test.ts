import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { logIndex, term } from '@distrokv/base';
import { EntryCache } from './entry-cache.ts';

test('entries beyond the size limit can be garbage-collected immediately', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const cache = new EntryCache(10_000);
  const first = (() => {
    const data = new Uint8Array(5000);
    cache.append([{ index: logIndex(1), term: term(1), kind: 'command', data }]);
    return new WeakRef(data);
  })();
  for (let i = 2; i < 5; i++) cache.append([{ index: logIndex(i), term: term(1), kind: 'command', data: new Uint8Array(5000) }]);
  await turn();
  collect();
  assert.equal(first.deref(), undefined);
  assert.equal(cache.first, 4);
  assert.deepEqual(
    cache.read(logIndex(4), logIndex(9), 1).map(({ index }) => index),
    [4],
  );
});

test('unread entries may exceed the size limit, up to a bound', () => {
  const cache = new EntryCache(10_000);
  const append = (index: number): void =>
    cache.append([{ index: logIndex(index), term: term(1), kind: 'command', data: new Uint8Array(5000) }]);
  append(1);
  cache.read(logIndex(1), logIndex(2), 1);
  for (let i = 2; i < 8; i++) append(i);
  assert.equal(cache.first, 2);
  cache.read(logIndex(2), logIndex(5), 1 << 20);
  assert.equal(cache.first, 5, 'entries that were read are evicted');
  for (let i = 8; i < 20; i++) append(i);
  assert.equal(cache.first, 13, 'unread entries may take four times the limit');
});

test('released entries are evicted even below the size limit, except for the last entry', () => {
  const cache = new EntryCache(1 << 20);
  const append = (index: number): void =>
    cache.append([{ index: logIndex(index), term: term(1), kind: 'command', data: new Uint8Array(5000) }]);
  for (let i = 1; i <= 5; i++) append(i);
  const entryBytes = cache.byteLength / 5;
  cache.release(logIndex(2));
  assert.deepEqual([cache.first, cache.byteLength], [3, 3 * entryBytes]);
  cache.release(logIndex(5));
  assert.deepEqual([cache.first, cache.byteLength], [5, entryBytes]);
  // A new leader overwrites an entry that was already evicted.
  append(4);
  assert.deepEqual([cache.first, cache.byteLength], [4, entryBytes]);
});
