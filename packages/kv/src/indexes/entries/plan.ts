// Computes the transaction that changes some records together with their entries. Every write of an indexed space comes here.
//
// Invariant 1: a record has all its entries in each complete index. In one that is being built, that holds behind the backfill.
// Invariant 2: an entry does not expire before its record. It may outlive it, so nobody trusts an entry without its record.
// Invariant 3: an entry of a unique index passes to another record only if its owner no longer has that key.
import { areSurelyDistinct, equalBytes, quote } from '@distrokv/base';
import { KEY_EXPIRY_LEASE, isModifiedAt, etcdserverpb as pb } from '@distrokv/proto';
import type { Call } from '../../api/call.ts';
import { decodeBorrowed } from '../../codecs/codec.ts';
import { KvError } from '../../errors/errors.ts';
import { mapKeyOf, prefixRange, singleKeyRange } from '../../common/key-range.ts';
import { type Condition, type Deletion, type Put, type Write, toRequestOp, unchanged } from '../../spaces/commit.ts';
import { scanRange } from '../../spaces/listing.ts';
import { type Stored, readExpiries, readLatest } from '../../spaces/reads.ts';
import { type Expiry, extended } from '../../arguments/ttl.ts';
import type { DeclaredIndex } from '../definition/declared-index.ts';
import { IndexError } from '../definition/index-error.ts';
import type { Table, View } from '../definition/table.ts';

/** Replacing all of them must fit in the 128 operations of a transaction, or a record could be written but not changed. */
const MAX_ENTRIES = 60;
/** The server deletes due keys in batches, and the TTL that is left can only be read a little before it is used. */
const ENTRY_GRACE_MS = 1000;

export interface RecordChange {
  readonly key: Uint8Array;
  readonly old: Stored | undefined;
  /** Undefined leaves the record as it is. */
  readonly write: Put | Deletion | undefined;
}

export interface Plan {
  readonly conditions: readonly Condition[];
  readonly writes: readonly Write[];
  /** If it is set, there are no writes, and the caller must throw it once it has seen that the conditions hold. */
  readonly duplicate?: IndexError;
}

export interface Entry<V> {
  readonly index: DeclaredIndex<V>;
  readonly key: Uint8Array;
  readonly change: RecordChange;
  /** The ID of the record. */
  readonly id: Uint8Array;
}

/** The entries of one record. They are so few that searching them costs less than building a map. */
export type Entries<V> = readonly Entry<V>[];

export function hasEntry<V>(entries: Entries<V>, key: Uint8Array): boolean {
  return entries.some((entry) => equalBytes(entry.key, key));
}

/** A change of a record whose old entries in some indexes this process cannot compute. */
interface Unindexable<V> {
  readonly change: RecordChange;
  readonly indexes: readonly DeclaredIndex<V>[];
  readonly after: Entries<V>;
}

/** Adds the condition that a key is still at a mod revision, where 0 means that it is absent. */
type Expect = (key: Uint8Array, revision: number) => void;

/** Marks the changes of a backfill, which has applied the rewrite itself. */
export interface Fill<V> {
  /** The indexes in which a record may lack entries for its old value. */
  readonly indexes: readonly DeclaredIndex<V>[];
  /** Leaves out the entries that cannot be computed. A record that is skipped needs the others, because writes assume them. */
  readonly isPartial?: boolean;
  /** Requires the entries of unique indexes to be absent, instead of reading them. */
  readonly assumesFree?: boolean;
}

/** Throws if a new value cannot be indexed. The changes must have distinct keys. */
export async function planChanges<V, K>(
  table: Table<V, K>,
  view: View<V>,
  wanted: readonly RecordChange[],
  call: Call,
  fill?: Fill<V>,
): Promise<Plan> {
  const isRewriting = fill === undefined && view.state?.rewriting === true && view.state.version === table.version;
  const changes = isRewriting ? wanted.map((change) => inNewShape(table, change)) : wanted;
  const conditions = [view.condition];
  // A backfill splits a group that fails, whichever key has changed, so its first condition stands for all.
  const alsoCompares: pb.Compare[] = [];
  const expect: Expect = (key, revision) => {
    if (fill === undefined || changes.length === 1) conditions.push(unchanged(key, revision));
    else if (conditions.length === 1) conditions.push({ ...unchanged(key, revision), alsoCompares });
    else alsoCompares.push(isModifiedAt(key, revision));
  };
  const writes: Write[] = [];
  const added: Entry<V>[] = [];
  const removed: Entry<V>[] = [];
  const unindexable: Unindexable<V>[] = [];
  for (const change of changes) {
    const { key, old, write } = change;
    expect(key, old?.modRevision ?? 0);
    if (write !== undefined) writes.push(write);
    const failed: DeclaredIndex<V>[] = [];
    const replaced = write === undefined ? undefined : oldEntries(table, view.kept, change, failed);
    const value = write === undefined ? old : 'value' in write ? { ...write, modRevision: 0 } : undefined;
    const after =
      fill?.isPartial === true
        ? oldEntries(table, view.kept, change)
        : value === undefined
          ? []
          : entriesOf(table, view.kept, change, table.decodeValue(value));
    // A record that is left as it is loses no entry, and gains only those of `fill`.
    const before = replaced ?? after;
    if (fill === undefined && view.invalid.length > 0) checkClaimable(table, view, before, after);
    const movesAll = changesExpiry(change);
    for (const entry of after)
      if (movesAll || fill?.indexes.includes(entry.index) === true || !hasEntry(before, entry.key)) added.push(entry);
    for (const entry of before) if (!hasEntry(after, entry.key)) removed.push(entry);
    if (fill === undefined && failed.length > 0) unindexable.push({ change, indexes: failed, after });
  }
  if (unindexable.length > 0) removed.push(...(await searchEntries(table, view, unindexable, call)));
  const claimed = added.filter(({ index }) => index.isUnique);
  const duplicate = claimed.length === 0 ? undefined : await claim(table, claimed, changes, expect, call, fill?.assumesFree);
  if (duplicate !== undefined) return { conditions, writes: [], duplicate };
  // Two records may exchange their keys in a unique index.
  const passedOn = new Set(removed.length === 0 ? [] : claimed.map(({ key }) => mapKeyOf(key)));
  for (const entry of removed) if (!entry.index.isUnique || !passedOn.has(mapKeyOf(entry.key))) writes.push(deletionOf(entry));
  const inherited = added.some(({ change }) => inheritsOwnExpiry(change)) ? await remainingTtls(table, changes, call) : undefined;
  for (const entry of added) writes.push(putOf(entry, inherited?.get(entry.change)));
  return { conditions, writes };
}

/** A unique index that is invalid cannot tell whether a key is free. */
function checkClaimable<V, K>(table: Table<V, K>, view: View<V>, before: Entries<V>, after: Entries<V>): void {
  for (const { index, key } of after)
    if (index.isUnique && view.invalid.includes(index) && !hasEntry(before, key)) throw table.invalidError(index);
}

/** A writer could otherwise copy a value of the old shape to a key that the backfill has passed. */
function inNewShape<V, K>(table: Table<V, K>, change: RecordChange): RecordChange {
  const { old, write } = change;
  if (write === undefined || !('value' in write) || (old !== undefined && equalBytes(write.value, old.value))) return change;
  const value = table.rewritten({ ...write, modRevision: 0 });
  table.checkIdempotent(write.key, value);
  return { ...change, write: { ...write, value } };
}

/** Throws a TypeError if a function of an index fails, and KvError `too-large` if there are too many entries. */
export function entriesOf<V, K>(table: Table<V, K>, indexes: readonly DeclaredIndex<V>[], change: RecordChange, value: V): Entries<V> {
  const entries: Entry<V>[] = [];
  const id = table.idOf(change.key);
  for (const index of indexes) for (const key of index.entriesOf(value, id)) entries.push({ index, key, change, id });
  if (entries.length <= MAX_ENTRIES) return entries;
  const message = `${quote(change.key)} needs ${entries.length} index entries, and a record can have ${MAX_ENTRIES}; index fewer keys, or split the record`;
  throw new KvError('too-large', message, { reason: 'operation-count', key: change.key });
}

/** A value that cannot be decoded or indexed must not block its own replacement. The indexes at fault are added to `failed`. */
function oldEntries<V, K>(
  table: Table<V, K>,
  indexes: readonly DeclaredIndex<V>[],
  change: RecordChange,
  failed?: DeclaredIndex<V>[],
): Entries<V> {
  const { old } = change;
  const attempt = (some: readonly DeclaredIndex<V>[]): Entries<V> | undefined => {
    try {
      return old && entriesOf(table, some, change, decodeBorrowed(table.values, old.value));
    } catch {
      return undefined;
    }
  };
  if (old === undefined) return [];
  // If a new index fails on the value, the others still have their entries.
  const alone = (index: DeclaredIndex<V>): Entries<V> => {
    const entries = attempt([index]);
    if (entries === undefined) failed?.push(index);
    return entries ?? [];
  };
  return attempt(indexes) ?? indexes.flatMap(alone).slice(0, MAX_ENTRIES);
}

/**
 * Reads whole indexes to find the entries that these records lose. Another release may have been able to compute them, and a count
 * would include any that stayed. They change only together with their record, so the condition on that covers them.
 */
async function searchEntries<V, K>(table: Table<V, K>, view: View<V>, records: readonly Unindexable<V>[], call: Call): Promise<Entry<V>[]> {
  const found: Entry<V>[] = [];
  for (const index of view.kept) {
    const wanted = records.filter(({ indexes }) => indexes.includes(index));
    if (wanted.length === 0) continue;
    const byId = new Map(wanted.map((record) => [mapKeyOf(table.idOf(record.change.key)), record]));
    for await (const { pairs } of scanRange(table.session, prefixRange(index.prefix), { signal: call.signal }, { isLatest: true }))
      for (const { key, value: id } of pairs) {
        const record = byId.get(mapKeyOf(id));
        if (record !== undefined && !hasEntry(record.after, key)) found.push({ index, key, change: record.change, id });
      }
  }
  return found;
}

function keepsExpiry({ write }: RecordChange): boolean {
  return write === undefined || ('value' in write && write.expiry === 'keep');
}

function changesExpiry(change: RecordChange): boolean {
  return !keepsExpiry(change) && ((change.write as Put).expiry !== undefined || (change.old?.lease ?? 0n) !== 0n);
}

function inheritsOwnExpiry(change: RecordChange): boolean {
  return keepsExpiry(change) && change.old?.lease === KEY_EXPIRY_LEASE;
}

/** The condition on the record covers its expiry too, because `touch` writes the record again. */
async function remainingTtls<V, K>(table: Table<V, K>, changes: readonly RecordChange[], call: Call): Promise<Map<RecordChange, Expiry>> {
  const expiring = changes.filter(inheritsOwnExpiry);
  const expiries = await readExpiries(
    table.session,
    expiring.map(({ key }) => key),
    call,
  );
  return new Map(
    expiring.map((change, i) => {
      const { remainingMs = 0, expiresAtMs = 0 } = expiries[i] ?? {};
      return [change, { ttlMs: expiresAtMs > 0 ? 0 : remainingMs, wallClock: false, expiresAtMs }];
    }),
  );
}

function putOf<V>({ key, id: value, change }: Entry<V>, inherited: Expiry | undefined): Write {
  if (inherited !== undefined) return { key, value, expiry: extended(inherited, ENTRY_GRACE_MS) };
  const lease = keepsExpiry(change) ? (change.old?.lease ?? 0n) : 0n;
  if (lease !== 0n) return { operation: toRequestOp({ key, value }, lease) };
  const record = change.write as Put | undefined;
  return typeof record?.expiry === 'object'
    ? { key, value, expiry: extended(record.expiry, ENTRY_GRACE_MS), leaseOf: record }
    : { key, value };
}

/** In a unique index that is being built, or is invalid, the entry may belong to another record. */
function deletionOf<V>({ index, key, id }: Entry<V>): Write {
  const deletion = { deleteRange: singleKeyRange(key) };
  if (!index.isUnique) return deletion;
  const isOwn = pb.Compare.create({ key, target: pb.CompareTarget.VALUE, targetUnion: { case: 'value', value: id } });
  return { operation: { request: { case: 'requestTxn', value: { compare: [isOwn], success: [toRequestOp(deletion)], failure: [] } } } };
}

/** Adds the conditions under which the entries of unique indexes are free, or else those under which one is taken. */
async function claim<V, K>(
  table: Table<V, K>,
  claimed: readonly Entry<V>[],
  changes: readonly RecordChange[],
  expect: Expect,
  call: Call,
  assumesFree = false,
): Promise<IndexError | undefined> {
  const claimants = new Map<string, Entry<V>>();
  for (const entry of areSurelyDistinct(claimed) ? [] : claimed) {
    const name = mapKeyOf(entry.key);
    const rival = claimants.get(name);
    if (rival !== undefined) return duplicateOf(entry, rival.change.key);
    claimants.set(name, entry);
  }
  const stored = await readLatest(table.session, assumesFree ? [] : claimed.map(({ key }) => key), call);
  const owned: { readonly entry: Entry<V>; readonly ownerKey: Uint8Array }[] = [];
  for (const [i, entry] of claimed.entries()) {
    const pair = stored[i];
    expect(entry.key, pair?.modRevision ?? 0);
    if (pair !== undefined && !equalBytes(pair.value, entry.id)) owned.push({ entry, ownerKey: table.keyOf(pair.value) });
  }
  if (owned.length === 0) return undefined;
  const owners = await readLatest(
    table.session,
    owned.map(({ ownerKey }) => ownerKey),
    call,
  );
  for (const [i, { entry, ownerKey }] of owned.entries()) {
    const write = changes.find(({ key }) => equalBytes(key, ownerKey))?.write;
    const value = write === undefined ? owners[i]?.value : 'value' in write ? write.value : undefined;
    // An owner that takes the key back must write the entry, so the condition on the entry suffices.
    if (value === undefined || !mayHave(table, entry, value)) continue;
    expect(ownerKey, owners[i]?.modRevision ?? 0);
    return duplicateOf(entry, ownerKey);
  }
  return undefined;
}

/** A record that this process cannot read keeps its key, because another process may be able to. */
function mayHave<V, K>(table: Table<V, K>, { index, key, id }: Entry<V>, value: Uint8Array): boolean {
  try {
    return index.has(decodeBorrowed(table.values, value), id, key);
  } catch {
    return true;
  }
}

export function duplicateOf<V>({ index, change }: Entry<V>, ownerKey: Uint8Array): IndexError {
  const message = `${quote(change.key)} cannot have the same key as ${quote(ownerKey)} in the unique index ${index.name}; change one of them`;
  return new IndexError('duplicate', message, { index: index.name, key: ownerKey });
}

/** A `catch` handler for a commit, because the server's message counts operations that the caller has not seen. */
export function throwCountingEntries(error: unknown): never {
  if (!(error instanceof KvError && error.reason === 'operation-count')) throw error;
  const message = `${error.message}; in an indexed space, each entry that a record gains or loses is an operation too`;
  throw new KvError(error.code, message, { reason: error.reason, cause: error.cause });
}
