// Reads by an index. Entries, records and the definition are read at one revision, and each entry is checked against its record.
//
// An entry is a key in the index, whose value is the ID of a record. The definition is the stored list of the space's indexes. An
// embedded store can look a key up synchronously in its memory, which is called peeking, and makes a request only if that fails.
import { messageOf, quote } from '@distrokv/base';
import type { mvccpb } from '@distrokv/proto';
import type { Call } from '../../api/call.ts';
import { KvError, orRolledBack } from '../../errors/errors.ts';
import { type Range, isWithin, singleKeyRange } from '../../common/key-range.ts';
import { checkOptions } from '../../arguments/options.ts';
import type { Peeked } from '../../session/session.ts';
import type { Filter, ListOptions, PagedListing } from '../../api/space.ts';
import type { Condition } from '../../spaces/commit.ts';
import { type Chunk, LIST_OPTIONS, SKIPPED, limitOf, matcherOf, pagedListing, scanRange } from '../../spaces/listing.ts';
import { MAX_TXN_OPS, type Stored, readKeys } from '../../spaces/reads.ts';
import type { DeclaredIndex } from '../definition/declared-index.ts';
import { checkFunctions, isTrusted } from '../entries/edited-functions.ts';
import { IndexError } from '../definition/index-error.ts';
import type { Table, View } from '../definition/table.ts';

type FindOptions = { readonly at?: number | undefined } & Call;
type IndexListOptions<V, K> = { readonly key?: unknown } & ListOptions<unknown> & Filter<V, K>;

const INDEX_LIST_OPTIONS = { key: true, ...LIST_OPTIONS, where: true } as const;
const NO_OPTIONS: FindOptions = {};
/** The records of a chunk and the definition take one request. */
const MAX_CHUNK_ENTRIES = MAX_TXN_OPS - 1;

/** An entry with its record, which is either already decoded and checked, or as it is stored. */
interface Row<V, K> {
  readonly key: Uint8Array;
  readonly id: Uint8Array;
  readonly item: [K, V] | undefined;
  record: Stored | undefined;
}

/** Implements `Index.find`. Like `Space.get`, this is not an async function, because an already resolved promise costs less. */
export function find<V, K>(
  table: Table<V, K>,
  index: DeclaredIndex<V>,
  key: unknown,
  options: FindOptions = NO_OPTIONS,
): Promise<[K, V] | undefined> {
  try {
    if (options !== NO_OPTIONS) checkOptions('find', options, { at: true, signal: true });
    const found = index.isUnique && options.at === undefined ? peekUnique(table, index, index.encodeKey(key), options.signal) : undefined;
    if (found === 'absent') return Promise.resolve(index.boundTypes.checkRead(table.session, { key }, options)?.then(() => undefined));
    if (found !== undefined) return Promise.resolve(found);
    return list(table, index, { ...options, key, limit: 1 })
      .toArray()
      .then(([first]) => first);
  } catch (error) {
    return Promise.reject(error as Error);
  }
}

/** The fast path of an embedded store, whose lookups see one revision because they are synchronous. Undefined means that it cannot tell. */
function peekUnique<V, K>(
  table: Table<V, K>,
  index: DeclaredIndex<V>,
  entry: Uint8Array,
  signal: AbortSignal | undefined,
): [K, V] | 'absent' | undefined {
  const { session, view } = table;
  if (view?.complete.includes(index) !== true || !isTrusted(view) || !isUnchanged(table, Infinity, signal)) return undefined;
  const found = session.peek(entry, entry.length, signal);
  return typeof found === 'object' ? peekRecord(table, index, entry, copyOf(found), Infinity, signal) : found;
}

function copyOf({ bytes, start, end }: Peeked): Uint8Array {
  const copy = new Uint8Array(end - start);
  for (let i = start; i < end; i++) copy[i - start] = bytes[i] as number;
  return copy;
}

/** Returns whether memory shows that the definition at `revision` is the one that was last seen. */
function isUnchanged<V, K>({ session, stateKey, view }: Table<V, K>, revision: number, signal: AbortSignal | undefined): boolean {
  const found = session.peekAccepted(stateKey, signal);
  return typeof found === 'object' && found.modRevision === view?.modRevision && found.modRevision <= revision;
}

/** Returns the record at `revision` if it is in memory, readable and has the entry. All else is left to the regular path. */
function peekRecord<V, K>(
  table: Table<V, K>,
  index: DeclaredIndex<V>,
  entry: Uint8Array,
  id: Uint8Array,
  revision: number,
  signal: AbortSignal | undefined,
): [K, V] | undefined {
  const key = table.keyOf(id);
  const found = table.session.peekAccepted(key, signal);
  if (typeof found !== 'object' || found.modRevision > revision) return undefined;
  try {
    const typedKey = table.decodeKey({ key, modRevision: found.modRevision });
    const value = table.decodePeeked(typedKey, found);
    return index.has(value, id, entry) ? [typedKey, value] : undefined;
  } catch {
    return undefined;
  }
}

export function list<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, options: IndexListOptions<V, K>): PagedListing<[K, V]> {
  return pagedListing<Row<V, K>, [K, V]>(table.session, options, {
    prefix: index.prefix,
    range: () => index.range(checkOptions('list', options, INDEX_LIST_OPTIONS)),
    scan: (range, reverse, scanLimit) => scan(table, index, range, { reverse, limit: scanLimit }, options),
    matches: matcherOf(options),
    checkBounds: (found) => index.boundTypes.checkRead(table.session, options, options, found),
    decode({ key, id, item, record }) {
      if (item !== undefined || record === undefined) return item ?? SKIPPED;
      const value = table.decodeValue(record);
      return hasEntry(index, record, value, id, key) ? [table.decodeKey(record), value] : SKIPPED;
    },
  });
}

export function hasEntry<V>(index: DeclaredIndex<V>, record: Stored, value: V, id: Uint8Array, entry: Uint8Array): boolean {
  return checkingRecord(record, () => index.has(value, id, entry));
}

/** Throws KvError `unreadable` if the function of an index fails on a stored value. */
export function checkingRecord<A>({ key, modRevision }: Stored, check: () => A): A {
  try {
    return check();
  } catch (cause) {
    throw new KvError('unreadable', `cannot check ${quote(key)}: ${messageOf(cause)}`, { key, revision: modRevision, cause });
  }
}

/** Returns the page sizes for a scan of entries. Stale entries do not count toward `limit`, so it only sizes the first page. */
export function chunkSizes(limit: number): { readonly firstKeys: number; readonly mostKeys: number } {
  return { firstKeys: Math.min(limit, MAX_CHUNK_ENTRIES), mostKeys: MAX_CHUNK_ENTRIES };
}

async function* scan<V, K>(
  table: Table<V, K>,
  index: DeclaredIndex<V>,
  range: Range,
  order: { readonly reverse: boolean; readonly limit: number },
  options: IndexListOptions<V, K>,
): AsyncGenerator<Chunk<Row<V, K>>> {
  const { signal, at } = options;
  // A point read costs a fraction of a scan.
  const sole = index.isUnique && options.key !== undefined ? index.encodeKey(options.key) : undefined;
  const scanned = sole !== undefined && isWithin(range, sole) ? singleKeyRange(sole) : range;
  const reader = new RecordReader(table, index, options);
  const sizes = chunkSizes(options.where === undefined ? limitOf(options) : Infinity);
  for await (const { pairs, revision, more } of scanRange(table.session, scanned, { ...order, at, signal }, sizes)) {
    const rows = pairs.map(({ key, value: id }): Row<V, K> => ({
      key,
      id,
      item: peekRecord(table, index, key, id, revision, signal),
      record: undefined,
    }));
    const unread = rows.filter(({ item }) => item === undefined);
    const records = await reader.read(
      unread.map(({ id }) => id),
      revision,
    );
    for (const [i, row] of unread.entries()) row.record = records[i];
    yield { pairs: rows, revision, more };
  }
}

/** Reads the records that the entries of one scan name. Its first read also checks that the index is complete. */
export class RecordReader<V, K> {
  readonly #table: Table<V, K>;
  readonly #index: DeclaredIndex<V>;
  readonly #options: FindOptions;
  /** The definition at the revision of the scan. */
  #view: View<V> | undefined;

  constructor(table: Table<V, K>, index: DeclaredIndex<V>, options: FindOptions) {
    this.#table = table;
    this.#index = index;
    this.#options = options;
  }

  /** Requires the definition to be the one that the first read has found. */
  get condition(): Condition {
    return (this.#view as View<V>).condition;
  }

  /** A `revision` of 0 is the current one. */
  async read(ids: readonly Uint8Array[], revision: number): Promise<readonly (mvccpb.KeyValue | undefined)[]> {
    const table = this.#table;
    const index = this.#index;
    const { at, signal } = this.#options;
    if (this.#view === undefined && isUnchanged(table, revision, signal) && table.view?.complete.includes(index) === true)
      this.#view = table.view;
    const keys = ids.map((id) => table.keyOf(id));
    // Unless memory has shown the definition to be unchanged, it is read as the last key, together with the records.
    if (this.#view === undefined) keys.push(table.stateKey);
    const stored = await readKeys(table.session, keys, revision, { signal }).catch((error: unknown) => {
      throw at === undefined ? orRolledBack(error) : error;
    });
    this.#view ??= table.see(stored.pop());
    if (!this.#view.complete.includes(index)) throw incomplete(table, index);
    // The index may have been built by another version of this process's key function (edited-functions.ts).
    if (!isTrusted(this.#view)) await checkFunctions(table, this.#view, { signal });
    return stored;
  }
}

function incomplete<V, K>(table: Table<V, K>, declared: DeclaredIndex<V>): IndexError {
  const { prefix, view, version } = table;
  const { name } = declared;
  if (view?.invalid.includes(declared) === true) return table.invalidError(declared);
  const stored = view?.state;
  const isGone =
    stored !== undefined && stored.version > version && !stored.indexes.some((index) => index.name === name && index.since <= version);
  if (isGone)
    return new IndexError('outdated', `the index ${name} of ${quote(prefix)} was dropped; ${table.adviceIfOlder(stored)}`, {
      index: name,
    });
  return new IndexError('incomplete', `the index ${name} of ${quote(prefix)} is not built yet; read it after migrate has finished`, {
    index: name,
  });
}
