// Implements the copying for `Engine.ingestSorted`, which is the first phase of an ingestion (ingest.ts). The caller's sorted
// entries go straight into tables of the store. No external file comes in between, so they are written only once.
import { EMPTY, assert, compareRanges, copyRange, ensureCapacity } from '@distrokv/base';
import type { VersionedEntry } from '../api/write.ts';
import { type CursorEntry, NEWEST } from '../keys/cursor.ts';
import { type KeyspaceState, checkKey, checkValue, checkVersion } from '../keys/keyspace-state.ts';
import { type RunWriterOptions, writeRun } from '../table/run-writer.ts';
import type { CopiedTables } from './ingest.ts';

/**
 * Writes the entries to tables, which are durable when the promise resolves but not in the manifest yet. Throws LsmError
 * `invalid` for an entry that the keyspace cannot hold.
 */
export async function copyEntries(
  entries: Iterable<VersionedEntry>,
  keyspace: KeyspaceState,
  options: RunWriterOptions,
): Promise<CopiedTables> {
  const cursor = new EntryCursor(entries[Symbol.iterator](), keyspace);
  cursor.step();
  assert(cursor.top !== undefined, 'an ingestion needs an entry');
  const smallestKey = cursor.key();
  const tables = await writeRun(cursor, { keeps: () => true }, options);
  const { count, lowestVersion, highestVersion } = cursor;
  return { tables, entries: count, lowestVersion, highestVersion, bounds: { smallestKey, largestKey: cursor.key() } };
}

/** Gives each entry its internal key, and checks it. After the end, the fields keep the last entry. */
class EntryCursor implements CursorEntry {
  /** The current entry as `writeRun` reads it: this object, or undefined after the end. */
  top: CursorEntry | undefined;
  keyBytes: Uint8Array = new Uint8Array(64);
  readonly keyStart = 0;
  keyEnd = 1;
  version = 0;
  tombstone = false;
  readonly separated = false;
  valueBytes: Uint8Array = EMPTY;
  readonly valueStart = 0;
  valueEnd = 0;
  count = 0;
  lowestVersion = NEWEST;
  highestVersion = 0;
  readonly #entries: Iterator<VersionedEntry>;
  readonly #keyspace: KeyspaceState;

  constructor(entries: Iterator<VersionedEntry>, keyspace: KeyspaceState) {
    this.#entries = entries;
    this.#keyspace = keyspace;
    this.keyBytes[0] = keyspace.id;
  }

  key(): Uint8Array {
    return this.keyBytes.slice(0, this.keyEnd);
  }

  step(): void {
    const next = this.#entries.next();
    this.top = next.done === true ? undefined : this;
    if (next.done === true) return;
    const { key, version, value } = next.value;
    checkKey(key.length);
    checkValue(value?.length ?? 0);
    checkVersion(this.#keyspace, version);
    const order = compareRanges(key, 0, key.length, this.keyBytes, 1, this.keyEnd) || this.version - version;
    assert(this.count++ === 0 || order > 0, 'ingested entries must be sorted by key, and then newest first');
    this.keyBytes = ensureCapacity(this.keyBytes, 1, 1 + key.length);
    this.keyEnd = copyRange(key, 0, key.length, this.keyBytes, 1);
    this.version = version;
    this.tombstone = value === undefined;
    this.valueBytes = value ?? EMPTY;
    this.valueEnd = this.valueBytes.length;
    this.lowestVersion = Math.min(this.lowestVersion, version);
    this.highestVersion = Math.max(this.highestVersion, version);
  }
}
