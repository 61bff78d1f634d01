// The model's storage engine: a log-structured merge tree (LSM tree), written to be read rather than to be fast.
//
// A write is appended to the log, which makes it durable, and goes into the memtable, which makes it readable. When the
// log is full, the memtable is flushed to a table: a sorted file that never changes. A read asks the memtable and then
// the tables, from the newest to the oldest, and the first that knows the key decides. A compaction merges tables, which
// drops overwritten values and leaves fewer tables to ask.
//
// One small file, the manifest, names the log and the tables. A flush or a compaction writes new files, and then
// replaces the manifest in one atomic step. So a crash leaves the old set of files or the new one, and any file that the
// manifest does not name is garbage.
import { crc32 } from 'node:zlib';
import type { Disk, Engine, OpenEngine } from '../engine/interface.ts';

/** Real engines flush megabytes at a time. This size gives a small store many tables. */
const LOG_LIMIT_BYTES = 16 * 1024;
/** A block ends once its keys and values have this many characters. */
const BLOCK_LENGTH = 1024;
/** A table is merged with all newer ones once they are together this many times its size. */
const MERGE_RATIO = 2;
/** With these, a Bloom filter lets about 1% of the absent keys through. */
const FILTER_BITS_PER_KEY = 10;
const FILTER_PROBES = 7;

/** A null value is a tombstone. Older tables cannot be changed, so a delete has to hide the values that they hold. */
type Entry = [key: string, value: string | null];

// Records. The log, the tables and the manifest all store JSON in this frame:
//
//   | checksum of the rest (4 bytes) | length of the JSON (4 bytes) | JSON |

const HEADER_BYTES = 8;

function encodeRecord(content: unknown): Buffer {
  const json = Buffer.from(JSON.stringify(content));
  const record = Buffer.concat([Buffer.alloc(HEADER_BYTES), json]);
  record.writeUInt32LE(json.length, 4);
  // The checksum covers the length too. Otherwise, the zeros that a crash can leave would be a valid, empty record.
  record.writeUInt32LE(crc32(record.subarray(4)), 0);
  return record;
}

/** Decodes the record at the start of `bytes`. Returns undefined if it is incomplete or damaged. */
function decodeRecord(bytes: Buffer): { content: unknown; size: number } | undefined {
  if (bytes.length < HEADER_BYTES) return undefined;
  const size = HEADER_BYTES + bytes.readUInt32LE(4);
  if (size > bytes.length || crc32(bytes.subarray(4, size)) !== bytes.readUInt32LE(0)) return undefined;
  return { content: JSON.parse(bytes.toString('utf8', HEADER_BYTES, size)), size };
}

/** Reads a record that was synced. No crash explains damage to it, so that is an error. */
function readRecord(disk: Disk, name: string, offset: number, size: number): unknown {
  const record = decodeRecord(disk.read(name, offset, size));
  if (record === undefined) throw new Error(`${name} is damaged at byte ${offset}`);
  return record.content;
}

// Bloom filters. Each key of a table sets a few bits. If one of a key's bits is clear, the table cannot have the key.

/** Derives all of a key's bits from one hash, as LevelDB does. */
function bitsOf(key: string, filter: Buffer): number[] {
  const hash = crc32(key);
  const stride = ((hash >>> 17) | (hash << 15)) >>> 0;
  const bits = [];
  for (let probe = 0; probe < FILTER_PROBES; probe++) bits.push((hash + probe * stride) % (filter.length * 8));
  return bits;
}

function buildFilter(keys: string[]): Buffer {
  const filter = Buffer.alloc(1 + Math.floor((keys.length * FILTER_BITS_PER_KEY) / 8));
  for (const key of keys) for (const bit of bitsOf(key, filter)) filter[bit >> 3] = (filter[bit >> 3] ?? 0) | (1 << (bit & 7));
  return filter;
}

function mayContain(filter: Buffer, key: string): boolean {
  return bitsOf(key, filter).every((bit) => ((filter[bit >> 3] ?? 0) & (1 << (bit & 7))) !== 0);
}

// Tables. A block is a record with a list of entries. The summary has the index of the blocks and the filter, and is
// all of a table that stays in memory.
//
//   | block | block | ... | summary | size of the summary (4 bytes) |

const FOOTER_BYTES = 4;

type IndexEntry = [lastKey: string, offset: number, size: number];

interface Summary {
  index: IndexEntry[];
  /** In base64. */
  filter: string;
}

function* blocksOf(entries: Iterable<Entry>): Generator<Entry[]> {
  let block: Entry[] = [];
  let length = 0;
  for (const [key, value] of entries) {
    block.push([key, value]);
    length += key.length + (value?.length ?? 0);
    if (length < BLOCK_LENGTH) continue;
    yield block;
    block = [];
    length = 0;
  }
  if (block.length > 0) yield block;
}

/** Writes entries, which must be sorted, to a new table. */
function writeTable(disk: Disk, name: string, entries: Iterable<Entry>): Table {
  const index: IndexEntry[] = [];
  const keys: string[] = [];
  disk.create(name);
  for (const block of blocksOf(entries)) {
    const record = encodeRecord(block);
    for (const [key] of block) keys.push(key);
    index.push([keys.at(-1) as string, disk.size(name), record.length]);
    disk.append(name, record);
  }
  const summary = encodeRecord({ index, filter: buildFilter(keys).toString('base64') } satisfies Summary);
  const footer = Buffer.alloc(FOOTER_BYTES);
  footer.writeUInt32LE(summary.length);
  disk.append(name, Buffer.concat([summary, footer]));
  disk.sync(name);
  return new Table(disk, name);
}

class Table {
  readonly name: string;
  readonly size: number;
  readonly #disk: Disk;
  readonly #index: IndexEntry[];
  readonly #filter: Buffer;

  constructor(disk: Disk, name: string) {
    this.name = name;
    this.size = disk.size(name);
    this.#disk = disk;
    const footerOffset = this.size - FOOTER_BYTES;
    const summarySize = disk.read(name, footerOffset, FOOTER_BYTES).readUInt32LE();
    const summary = readRecord(disk, name, footerOffset - summarySize, summarySize) as Summary;
    this.#index = summary.index;
    this.#filter = Buffer.from(summary.filter, 'base64');
  }

  /** Returns null for a tombstone, and undefined if the table does not know the key. It reads at most one block. */
  get(key: string): string | null | undefined {
    if (!mayContain(this.#filter, key)) return undefined;
    const [first] = this.entriesFrom(key);
    return first?.[0] === key ? first[1] : undefined;
  }

  /** Yields the entries from `start` on, and reads a block only when the caller gets to it. */
  *entriesFrom(start: string): Generator<Entry> {
    for (const [lastKey, offset, size] of this.#index) {
      if (lastKey < start) continue;
      const block = readRecord(this.#disk, this.name, offset, size) as Entry[];
      yield* block.filter(([key]) => key >= start);
    }
  }
}

// Merging, which both scans and compactions do.

/** Merges sorted sources, which are given newest first. Of the entries with the same key, it yields only the newest. */
function* merge(sources: Iterator<Entry, undefined>[]): Generator<Entry> {
  const cursors = sources.map((source) => ({ source, entry: source.next().value }));
  for (;;) {
    let smallest: Entry | undefined;
    // In a tie, the earlier source stays, and that is the newer one.
    for (const { entry } of cursors) if (entry !== undefined && (smallest === undefined || entry[0] < smallest[0])) smallest = entry;
    if (smallest === undefined) return;
    yield smallest;
    for (const cursor of cursors) if (cursor.entry?.[0] === smallest[0]) cursor.entry = cursor.source.next().value;
  }
}

function* withoutTombstones(entries: Iterable<Entry>): Generator<[string, string]> {
  for (const [key, value] of entries) if (value !== null) yield [key, value];
}

// The tree.

const MANIFEST = 'manifest';
const NEXT_MANIFEST = 'manifest.next';

interface Manifest {
  log: string;
  tables: string[];
  /** Files are numbered, so that a new one never has the name of one that is in use. */
  lastNumber: number;
}

class LsmTree implements Engine {
  readonly #disk: Disk;
  /** Has the same writes as the log. A real memtable is always sorted, and this one is sorted when it is read. */
  readonly #memtable = new Map<string, string | null>();
  #log = '';
  /** The newest table comes first. */
  #tables: Table[] = [];
  #lastNumber = 0;

  constructor(disk: Disk) {
    this.#disk = disk;
    if (disk.list().includes(MANIFEST)) {
      this.#recover();
    } else {
      this.#startLog();
      this.#commit();
    }
  }

  put(key: string, value: string): void {
    this.#write(key, value);
  }

  delete(key: string): void {
    this.#write(key, null);
  }

  get(key: string): string | undefined {
    for (const source of [this.#memtable, ...this.#tables]) {
      const value = source.get(key);
      // A tombstone ends the search as a value does.
      if (value !== undefined) return value ?? undefined;
    }
    return undefined;
  }

  *scan(start: string, end?: string): Generator<[string, string]> {
    const sources = [this.#memtableFrom(start).values(), ...this.#tables.map((table) => table.entriesFrom(start))];
    for (const [key, value] of merge(sources)) {
      if (end !== undefined && key >= end) return;
      if (value !== null) yield [key, value];
    }
  }

  #memtableFrom(start: string): Entry[] {
    return [...this.#memtable].filter(([key]) => key >= start).sort(([a], [b]) => (a < b ? -1 : 1));
  }

  #write(key: string, value: string | null): void {
    this.#disk.append(this.#log, encodeRecord([key, value]));
    this.#disk.sync(this.#log);
    this.#memtable.set(key, value);
    // The log decides, because it grows even if the same key is written again and again.
    if (this.#disk.size(this.#log) < LOG_LIMIT_BYTES) return;
    this.#flush();
    this.#compact();
  }

  /** Moves the memtable to a new table, which takes the place of the log. */
  #flush(): void {
    this.#tables.unshift(writeTable(this.#disk, this.#newName('table'), this.#memtableFrom('')));
    this.#memtable.clear();
    this.#startLog();
    this.#commit();
  }

  /**
   * Merges the oldest table that the newer ones have outgrown with all of those. Tables thus get larger with their age,
   * so there are few of them, and an entry is rewritten only a few times. This is a form of tiered compaction.
   */
  #compact(): void {
    let count = 0;
    let newerBytes = 0;
    for (const [i, table] of this.#tables.entries()) {
      if (newerBytes >= MERGE_RATIO * table.size) count = i + 1;
      newerBytes += table.size;
    }
    if (count === 0) return;
    // The inputs are neighbors in age, so their output can take their place in the order.
    const inputs = this.#tables.slice(0, count);
    const older = this.#tables.slice(count);
    const merged = merge(inputs.map((table) => table.entriesFrom('')));
    // A tombstone is needed for as long as an older table may have a value for it to hide.
    const entries = older.length === 0 ? withoutTombstones(merged) : merged;
    this.#tables = [writeTable(this.#disk, this.#newName('table'), entries), ...older];
    this.#commit();
  }

  #startLog(): void {
    this.#log = this.#newName('log');
    this.#disk.create(this.#log);
  }

  #newName(kind: string): string {
    return `${++this.#lastNumber}.${kind}`;
  }

  /** Makes the present log and tables the ones that a recovery finds. */
  #commit(): void {
    const manifest: Manifest = { log: this.#log, tables: this.#tables.map(({ name }) => name), lastNumber: this.#lastNumber };
    this.#disk.create(NEXT_MANIFEST);
    this.#disk.append(NEXT_MANIFEST, encodeRecord(manifest));
    this.#disk.sync(NEXT_MANIFEST);
    // A crash may keep a later change to the directory and lose an earlier one. So the new files must be durable before
    // the manifest names them, and the manifest must be durable before the old files go.
    this.#disk.syncDirectory();
    this.#disk.rename(NEXT_MANIFEST, MANIFEST);
    this.#disk.syncDirectory();
    this.#removeGarbage();
  }

  #removeGarbage(): void {
    const inUse = new Set([MANIFEST, this.#log, ...this.#tables.map(({ name }) => name)]);
    for (const name of this.#disk.list()) if (!inUse.has(name)) this.#disk.remove(name);
  }

  /** It removes only what nothing needs, so a crash during a recovery does no harm. */
  #recover(): void {
    const manifest = readRecord(this.#disk, MANIFEST, 0, this.#disk.size(MANIFEST)) as Manifest;
    this.#log = manifest.log;
    this.#tables = manifest.tables.map((name) => new Table(this.#disk, name));
    this.#lastNumber = manifest.lastNumber;
    this.#replayLog();
    this.#removeGarbage();
  }

  #replayLog(): void {
    const bytes = this.#disk.read(this.#log, 0, this.#disk.size(this.#log));
    let offset = 0;
    for (;;) {
      const record = decodeRecord(bytes.subarray(offset));
      if (record === undefined) break;
      const [key, value] = record.content as Entry;
      this.#memtable.set(key, value);
      offset += record.size;
    }
    // The rest is a write that the crash tore, and that never returned. If it stayed, the next recovery would stop at
    // it, and miss every later write.
    if (offset < bytes.length) this.#disk.truncate(this.#log, offset);
  }
}

export const openEngine: OpenEngine = (disk) => new LsmTree(disk);
