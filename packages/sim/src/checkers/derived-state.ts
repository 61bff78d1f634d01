// Checks that everything a store derives from its keys equals what a plain scan of the keys gives. A bug in an index
// usually affects all members alike, so comparing replicas does not find it.
//
// Each index and its rebuilt counterpart are written as lists of facts, which must be equal. The records of keys and of
// the indexes are decoded here, following packages/mvcc/FORMAT.md. The check leaves the store's caches as they are.
import { VarintReader, compareBytes, crc32Pure, prefixEnd } from '@distrokv/base';
import { KEY_EXPIRY_LEASE } from '@distrokv/proto';
import type { Storage } from '@distrokv/server';
import { Violation } from '../violation.ts';

type Store = Storage['store'];
type Keyspace = Store['internals']['spaces']['meta'];

interface Metadata {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly valueBytes: number;
}

interface LiveKey extends Metadata {
  readonly key: Uint8Array;
}

/** The name of an index, the facts that it holds, and the facts that the keys give. */
type Comparison = readonly [index: string, actual: readonly string[], rebuilt: readonly string[]];

// The first byte of a key in the `expiries` keyspace tells the kind of its record: the one record with the totals, the deadline
// of a user key, or an entry of the index by time. Such an entry is a deadline followed by the user key, and a deadline begins
// with its clock, which is the running clock or the wall clock.
const EXPIRY_STATE = 0;
const BY_KEY = 1;
const RUNNING_CLOCK = 2;
const DEADLINE_BYTES = 7;
const LEASE_ID_BYTES = 8;

/** The number of keys that each store had when it was opened. */
const initialKeyCounts = new WeakMap<Store, number>();

/**
 * Waits for the end of the log entry that the member is applying, if any, and then checks its store without yielding.
 *
 * The key count is relative to the revision at which the store was opened. If that has been compacted, the first call
 * only takes the baseline for later ones.
 */
export async function checkDerivedState(name: string, store: Store): Promise<void> {
  while (store.internals.isEntryOpen) await store.internals.entryEnd();
  const keys = scan(store.internals.spaces.kv).map(decodeKey);
  for (const compare of [deadlines, leaseKeys, quotaUsage, rangeCaches, keyCount, keyMetadata]) {
    for (const [index, actual, rebuilt] of compare(store, keys)) {
      const [extra, missing] = [without(actual, rebuilt), without(rebuilt, actual)];
      if (extra.length === 0 && missing.length === 0) continue;
      const difference = `found ${sample(extra)}, but the keys give ${sample(missing)}`;
      throw new Violation('derived-state', `${name} has wrong ${index} at revision ${store.state.revision}: ${difference}`);
    }
  }
}

function* deadlines({ internals, expiries }: Store, keys: readonly LiveKey[]): Iterable<Comparison> {
  const records = scan(internals.spaces.expiries);
  const byKey = records.filter(({ key }) => key[0] === BY_KEY);
  const byTime = records.map(({ key }) => key).filter((key) => key[0] !== BY_KEY && key[0] !== EXPIRY_STATE);
  const expiring = keys.filter(({ lease }) => lease === KEY_EXPIRY_LEASE);
  yield ['deadlines by key', byKey.map(({ key }) => show(key.subarray(1))), expiring.map(({ key }) => show(key))];
  yield [
    'deadlines by time',
    byTime.map((entry) => `${show(entry.subarray(DEADLINE_BYTES))} at ${show(entry.subarray(0, DEADLINE_BYTES))}`),
    byKey.map(({ key, value }) => `${show(key.subarray(1))} at ${show(value)}`),
  ];

  const running = byTime.filter((entry) => entry[0] === RUNNING_CLOCK).length;
  const sum = byTime.reduce((total, entry) => (total + crc32Pure(entry)) >>> 0, 0);
  yield [
    'deadline totals in memory',
    facts({ size: expiries.size, isClockRunning: expiries.isClockRunning, sum: expiries.sum }),
    facts({ size: byTime.length, isClockRunning: running > 0, sum }),
  ];
  const state = new VarintReader(records.find(({ key }) => key[0] === EXPIRY_STATE)?.value ?? new Uint8Array(4));
  yield [
    'deadline totals on disk',
    facts({ clockMs: state.varint(), running: state.varint(), wall: state.varint(), sum: state.varint() }),
    facts({ clockMs: expiries.runningMs, running, wall: byTime.length - running, sum }),
  ];
}

function* leaseKeys({ internals: { spaces }, leases }: Store, keys: readonly LiveKey[]): Iterable<Comparison> {
  const leased = keys.filter(({ lease }) => lease !== 0n && lease !== KEY_EXPIRY_LEASE);
  yield [
    'lease keys',
    scan(spaces.leaseKeys).map(({ key }) => `${show(key.subarray(LEASE_ID_BYTES))} of lease ${viewOf(key).getBigInt64(0)}`),
    leased.map(({ key, lease }) => `${show(key)} of lease ${lease}`),
  ];
  const inUse = leased.map(({ lease }) => lease);
  yield ['leases in memory', inUse.filter((id) => leases.get(id) !== undefined).map(String), inUse.map(String)];
  const stored = scan(spaces.leases).map(({ key }) => viewOf(key).getBigInt64(0));
  yield ['leases on disk', stored.map(String), [...leases.all()].map(({ id }) => String(id))];
}

function* quotaUsage({ internals, quotas }: Store, keys: readonly LiveKey[]): Iterable<Comparison> {
  const describe = (usage: { prefix: Uint8Array; usedKeys: number; usedBytes: number; counting: boolean }): string =>
    `${usage.usedKeys} keys and ${usage.usedBytes} bytes under ${show(usage.prefix)}${usage.counting ? ' so far' : ''}`;
  const stored = internals.storedQuotas();
  const rebuilt = stored.map(({ prefix, uncountedFrom }) => {
    const counted = within(keys, { from: prefix, to: uncountedFrom ?? prefixEnd(prefix) });
    const usedBytes = counted.reduce((sum, { key, valueBytes }) => sum + key.length + valueBytes, 0);
    return describe({ prefix, usedKeys: counted.length, usedBytes, counting: uncountedFrom !== undefined });
  });
  yield ['quota usage in memory', quotas.list().map(describe), rebuilt];
  yield ['quota usage on disk', stored.map((quota) => describe(quota.toMessage())), rebuilt];
}

/**
 * Checks the caches that speed up range reads. Summaries and segments hold the number of keys in a range, and a gap is a range
 * without live keys. A summary or a gap describes an earlier revision, so it is first moved to the current one with `turnover`,
 * the log of recent creations and deletions. If that log no longer reaches back far enough, the check skips it, as a read does.
 */
function* rangeCaches({ internals: { turnover }, reads, state }: Store, keys: readonly LiveKey[]): Iterable<Comparison> {
  const { summaries, segments, gaps } = reads.caches;
  const counts = (index: string, range: Range, count: number): Comparison => [
    `${index} for ${showRange(range)}`,
    facts({ count }),
    facts({ count: within(keys, range).length }),
  ];
  for (const { range, at, count } of summaries.all()) {
    const change = finish(turnover.countChange(range, at, state.revision));
    if (change !== undefined) yield counts('range summaries', range, count + change);
  }
  for (const segment of segments.all()) yield counts('segment counts', segment, segment.count);
  for (const { low, high, at } of gaps.all()) {
    // A gap excludes `low` itself. The only keys in it must be those that were added after its revision.
    const range = { from: Uint8Array.of(...low, 0), to: high, single: false };
    const added = finish(turnover.addedKeys(range, at, state.revision));
    if (added !== undefined) yield [`gaps for ${showRange(range)}`, added.map(show), within(keys, range).map(({ key }) => show(key))];
  }
}

function* keyCount(store: Store, keys: readonly LiveKey[]): Iterable<Comparison> {
  const { newKeys } = store.counts;
  const initial = initialKeyCounts.get(store) ?? countInitialKeys(store) ?? keys.length - newKeys;
  initialKeyCounts.set(store, initial);
  yield ['key counts', facts({ count: initial + newKeys }), facts({ count: keys.length })];
}

function countInitialKeys({ internals: { openedAt, spaces }, state }: Store): number | undefined {
  if (openedAt === 1) return 0;
  return openedAt < state.compactRevision ? undefined : spaces.kv.count({ at: openedAt });
}

function* keyMetadata({ internals }: Store, keys: readonly LiveKey[]): Iterable<Comparison> {
  const describe = (key: Uint8Array, head: Metadata | undefined): string =>
    head === undefined || head.version === 0
      ? `${show(key)} absent`
      : `${show(key)} created at ${head.createRevision}, changed at ${head.modRevision}, with version ${head.version}, lease ${head.lease} and ${head.valueBytes} bytes`;
  const live = new Map(keys.map((found) => [show(found.key), found]));
  const cached = [...internals.metadataCache.all()];
  yield [
    'cached key metadata',
    cached.map(({ key, head }) => describe(key, head)),
    cached.map(({ key }) => describe(key, live.get(show(key)))),
  ];
}

interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly version: number;
}

function scan(keyspace: Keyspace): Entry[] {
  const iterator = keyspace.iterator();
  try {
    return iterator.nextMany(Infinity);
  } finally {
    iterator.close();
  }
}

/** Decodes a record of the `kv` keyspace: a byte of flags, two varints, a lease ID if the flags say so, and the value. */
function decodeKey({ key, value, version: modRevision }: Entry): LiveKey {
  const reader = new VarintReader(value, 1);
  const createRevision = reader.varint();
  const version = reader.varint();
  const lease = value[0] === 0 ? 0n : viewOf(reader.take(LEASE_ID_BYTES)).getBigInt64(0, true);
  return { key, createRevision, modRevision, version, lease, valueBytes: value.length - reader.at };
}

interface Range {
  readonly from: Uint8Array;
  readonly to: Uint8Array | undefined;
}

function within(keys: readonly LiveKey[], { from, to }: Range): LiveKey[] {
  return keys.filter(({ key }) => compareBytes(key, from) >= 0 && (to === undefined || compareBytes(key, to) < 0));
}

function finish<T>(steps: Iterator<unknown, T, undefined>): T {
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  return step.value;
}

function without(all: readonly string[], others: readonly string[]): string[] {
  const excluded = new Set(others);
  return all.filter((fact) => !excluded.has(fact));
}

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

const facts = (fields: Record<string, number | boolean>): string[] => Object.entries(fields).map(([field, value]) => `${field} ${value}`);

/** Different bytes always give different text. */
const show = (bytes: Uint8Array): string => JSON.stringify(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));

const showRange = ({ from, to }: Range): string => `[${show(from)}, ${to === undefined ? 'end' : show(to)})`;

const sample = (all: readonly string[]): string => all.slice(0, 3).join('; ') || 'nothing';
