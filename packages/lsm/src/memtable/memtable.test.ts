// Tests the memtable's ordering, lookups and snapshot cursors against a sorted array.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY, type Random, compareBytes, fromUtf8, utf8 } from '@distrokv/base';
import { hashKey } from '../keys/bloom.ts';
import { NEWEST } from '../keys/cursor.ts';
import { Arena } from './memtable-arena.ts';
import { MemtableCursor } from './memtable-cursor.ts';
import { MemtableView } from './memtable-view.ts';
import { Memtable } from './memtable.ts';
import { seededTest } from '../test-support/seeds.ts';
import { PendingEntry } from './pending-entry.ts';

interface Entry {
  readonly key: Uint8Array;
  readonly version: number;
  readonly value: string | undefined;
}

function insert(memtable: Memtable, { key, version, value }: Entry): void {
  memtable.insert(PendingEntry.of(1, key, version, value === undefined ? undefined : utf8(value)));
  memtable.publish();
}

const order = (a: Entry, b: Entry): number => compareBytes(a.key, b.key) || b.version - a.version;

function internal(key: Uint8Array): Uint8Array {
  return Uint8Array.of(1, ...key);
}

function entryAt(cursor: MemtableCursor): Entry {
  const { keyBytes, keyStart, keyEnd, version, tombstone, valueBytes, valueStart, valueEnd } = cursor;
  return {
    key: keyBytes.slice(keyStart + 1, keyEnd),
    version,
    value: tombstone ? undefined : fromUtf8(valueBytes.subarray(valueStart, valueEnd)),
  };
}

function collect(cursor: MemtableCursor, step: 'next' | 'prev'): Entry[] {
  const entries: Entry[] = [];
  for (; cursor.valid; cursor[step]()) entries.push(entryAt(cursor));
  return entries;
}

/**
 * Generates keys of several shapes: ascending, descending, random, with a long common prefix, all zeros, and very
 * short.
 */
function makeKey(shape: number, i: number, random: Random): Uint8Array {
  switch (shape) {
    case 0:
      return utf8(String(i).padStart(8, '0'));
    case 1:
      return utf8(String(100_000 - i).padStart(8, '0'));
    case 2:
      return random.bytes(random.below(12));
    case 3:
      return utf8(`a/common/directory/${random.below(1_000_000)}`);
    case 4:
      return new Uint8Array(random.below(20));
    default:
      return random.bytes(random.below(2));
  }
}

seededTest('entries are sorted in both directions from any seek position', 12, (random, seed) => {
  const memtable = new Memtable(seed % 2 === 0 ? 1024 : 1 << 20);
  const model: Entry[] = [];
  const entries = seed <= 6 ? 3000 : 20_000;
  for (let i = 0; i < entries; i++) {
    const entry = { key: makeKey(seed % 6, i, random), version: i * 300_000, value: random.chance(0.1) ? undefined : `v${i}` };
    // Exercise the remembered search position: a write often follows a read of the same key, at the newest or an older
    // version, or of another key.
    for (let reads = random.below(3); reads > 0; reads--) {
      const key = random.chance(0.8) ? entry.key : makeKey(seed % 6, i, random);
      const at = random.chance(0.8) ? NEWEST : random.below(i + 1) * 300_000;
      memtable.find(internal(key), key.length + 1, at);
    }
    insert(memtable, entry);
    model.push(entry);
  }
  model.sort(order);
  const cursor = new MemtableCursor(memtable);
  cursor.seek(EMPTY, NEWEST);
  assert.deepEqual(collect(cursor, 'next'), model);
  cursor.seekBefore(Uint8Array.of(2), NEWEST);
  assert.deepEqual(collect(cursor, 'prev'), model.toReversed());
  for (let i = 0; i < (seed <= 6 ? 200 : 30); i++) {
    const key = random.chance(0.5) ? makeKey(seed % 6, i, random) : (model[random.below(model.length)] as Entry).key;
    const version = random.below(entries) * 300_000;
    const at = model.findIndex((entry) => order(entry, { key, version, value: '' }) >= 0);
    cursor.seek(internal(key), version);
    assert.deepEqual(cursor.valid ? entryAt(cursor) : undefined, model[at]);
    cursor.seekBefore(internal(key), version);
    assert.deepEqual(cursor.valid ? entryAt(cursor) : undefined, at < 0 ? model.at(-1) : model[at - 1]);
    const ref = memtable.find(internal(key), key.length + 1, version);
    const expected = model[at];
    const exists = expected !== undefined && compareBytes(expected.key, key) === 0;
    assert.equal(ref >= 0 ? memtable.version(ref) : undefined, exists ? expected.version : undefined);
  }
});

seededTest('a cursor reads a snapshot while writes continue', 10, (random, seed) => {
  const memtable = new Memtable(1024);
  const keys = seed % 2 === 0 ? 200 : 5;
  const model: Entry[] = [];
  for (let i = 0; i < 500; i++) model.push({ key: utf8(`k${random.below(keys)}`), version: i, value: `v${i}` });
  for (const entry of model) insert(memtable, entry);
  const forward = new MemtableCursor(memtable);
  const backward = new MemtableCursor(memtable);
  forward.seek(EMPTY, NEWEST);
  backward.seekBefore(Uint8Array.of(2), NEWEST);
  const [ascending, descending]: [Entry[], Entry[]] = [[], []];
  for (let i = 0; forward.valid || backward.valid; i++) {
    if (forward.valid) {
      ascending.push(entryAt(forward));
      forward.next();
    }
    if (backward.valid) {
      descending.push(entryAt(backward));
      backward.prev();
    }
    for (let j = 0; j < 3; j++) insert(memtable, { key: utf8(`k${random.below(keys)}`), version: 1000 + i, value: 'later' });
  }
  model.sort(order);
  assert.deepEqual(ascending, model);
  assert.deepEqual(descending, model.toReversed());
});

test('a cursor skips any number of later writes to a key in a few steps, in both directions', () => {
  const memtable = new Memtable(1024);
  const keys = ['a', 'b', 'c'].map(utf8) as [Uint8Array, Uint8Array, Uint8Array];
  for (const key of keys) for (const version of [1, 2]) insert(memtable, { key, version, value: 'seen' });
  const cursor = new MemtableCursor(memtable);
  for (let version = 2; version < 50_000; version++) insert(memtable, { key: keys[1], version, value: 'later' });
  let steps = 0;
  for (const name of ['step', 'stepBack'] as const) {
    const step = memtable[name].bind(memtable);
    memtable[name] = (position) => {
      steps++;
      step(position);
    };
  }
  cursor.seek(EMPTY, NEWEST);
  const entries = collect(cursor, 'next');
  assert.deepEqual(
    entries.map(({ key, version }) => fromUtf8(key) + version),
    ['a2', 'a1', 'b2', 'b1', 'c2', 'c1'],
  );
  cursor.seekBefore(Uint8Array.of(2), NEWEST);
  assert.deepEqual(collect(cursor, 'prev'), entries.toReversed());
  assert.ok(cursor.find(internal(keys[1]), 2, NEWEST));
  assert.ok(steps < 300, `${steps} steps`);
});

test('of two entries with the same key and version, the later one is found first', () => {
  const memtable = new Memtable(1024);
  for (const value of ['first', 'second', 'third']) {
    insert(memtable, { key: utf8('k'), version: 7, value });
    memtable.find(internal(utf8('k')), 2, NEWEST);
  }
  const cursor = new MemtableCursor(memtable);
  cursor.seek(internal(utf8('k')), 7);
  assert.equal(entryAt(cursor).value, 'third');
});

seededTest('the trees of many keyspaces form one sorted list, which a second view of the shared memory can read', 5, (random) => {
  const memtable = new Memtable(1024);
  const model: { id: number; entry: Entry }[] = [];
  for (let i = 0; i < 3000; i++) {
    const id = random.between(1, 6) * 21;
    const entry = { key: makeKey(id % 4, i, random), version: i, value: `v${i}` };
    memtable.insert(PendingEntry.of(id, entry.key, entry.version, utf8(entry.value)));
    model.push({ id, entry });
  }
  memtable.publish();
  model.sort((a, b) => a.id - b.id || order(a.entry, b.entry));
  const shared = memtable.share();
  assert.ok(shared.arena instanceof SharedArrayBuffer && shared.nodes instanceof SharedArrayBuffer);
  const cursor = new MemtableCursor(new MemtableView(shared));
  const entries = model.map(({ entry }) => entry);
  cursor.seek(EMPTY, NEWEST);
  assert.deepEqual(collect(cursor, 'next'), entries);
  cursor.seekBefore(Uint8Array.of(255), NEWEST);
  assert.deepEqual(collect(cursor, 'prev'), entries.toReversed());
  for (let id = 0; id < 256; id++) {
    const at = model.findIndex((other) => other.id >= id);
    cursor.seek(Uint8Array.of(id), NEWEST);
    assert.deepEqual(cursor.valid ? entryAt(cursor) : undefined, entries[at], `keyspace ${id}`);
    cursor.seekBefore(Uint8Array.of(id), NEWEST);
    assert.deepEqual(cursor.valid ? entryAt(cursor) : undefined, at < 0 ? entries.at(-1) : entries[at - 1], `before keyspace ${id}`);
  }
});

seededTest('findHashed agrees with find after any sequence of inserts and lookups', 20, (random) => {
  const memtable = new Memtable(1024);
  for (let version = 1; version < 2000; version++) {
    const key = Uint8Array.of(1, random.below(60));
    if (random.below(3) === 0) memtable.insert(PendingEntry.of(1, key.subarray(1), version, EMPTY));
    if (random.below(3) === 0) memtable.publish();
    const at = random.below(2) === 0 ? NEWEST : random.below(version);
    const found = memtable.findHashed(key, 2, at, hashKey(key, 0, 2));
    assert.equal(found, memtable.find(key, 2, at), `as of ${at}`);
  }
});

test('an unpublished entry is invisible, and the entry that it replaces stays visible', () => {
  const memtable = new Memtable(1024);
  const key = Uint8Array.of(1, 107);
  const add = (version: number): void => memtable.insert(PendingEntry.of(1, key.subarray(1), version, EMPTY));
  add(1);
  assert.equal(memtable.find(key, 2, NEWEST), -1);
  memtable.publish();
  add(2);
  assert.equal(memtable.version(memtable.find(key, 2, NEWEST)), 1);
  assert.equal(memtable.find(key, 2, 0), -1);
  const cursor = new MemtableCursor(memtable);
  memtable.publish();
  assert.equal(memtable.version(memtable.find(key, 2, NEWEST)), 2);
  cursor.seek(key, NEWEST);
  assert.deepEqual([cursor.version, collect(cursor, 'next').length], [1, 1]);
});

test('keys whose abbreviations tie are found by a binary search', (t) => {
  const memtable = new Memtable(1 << 20);
  const put = (key: string): void => insert(memtable, { key: utf8(key), version: 1, value: '' });
  // The nodes in which the folder meets these keys have no common prefix to skip.
  put('a');
  put('z');
  const compareKey = t.mock.method(Arena.prototype, 'compareKey');
  for (let i = 1000; i < 1500; i++) put(`long-folder/${i}`);
  const perKey = compareKey.mock.callCount() / 500;
  assert.ok(perKey > 1 && perKey < 14, `${perKey} comparisons for each key`);
});
