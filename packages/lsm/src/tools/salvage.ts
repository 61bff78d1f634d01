// Reads whatever repair can still use: the valid prefix of the manifest, the intact blocks of each SSTable, and the WAL
// up to its first corrupt record.
import { readUint32, writeUint32 } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import {
  HEADER_BYTES,
  type LogContents,
  MAX_LOG_BYTES,
  RECORD_HEADER_BYTES,
  recordAt,
  salvageHeaderless,
  salvageLog,
} from '@distrokv/log-file';
import { applyGroup } from '../write/batch.ts';
import { BlockCache } from '../table/block-cache.ts';
import { BlockCursor } from '../table/block-cursor.ts';
import { Block } from '../table/block.ts';
import type { Cursor } from '../keys/cursor.ts';
import type { KeyspaceOptions } from '../engine.ts';
import { LsmError } from '../errors.ts';
import { MAX_ATTEMPTS, faultOf } from './fault.ts';
import { FilePool, type PooledFile } from '../table/file-pool.ts';
import type { KeyspaceState } from '../keys/keyspace-state.ts';
import { MANIFEST_KIND, ManifestState, readManifest } from '../log/manifest.ts';
import { Memtable } from '../memtable/memtable.ts';
import { MANIFEST, parseName, segmentName, segmentNumbers, tableName } from '../file-names.ts';
import { type BlockHandle, IntactBlocks } from './intact-blocks.ts';
import { openBlock } from '../table/table-format.ts';
import { Table } from '../table/table.ts';
import { type TableRecord, decodeEdit } from '../log/version-edit.ts';
import { keyspaceStates, tablesIn } from './verify.ts';
import { WAL_KIND, previousSegmentBytes, segmentNumberOf } from '../log/wal-segments.ts';
import { ValueFile } from '../table/value-file.ts';
import { IntactValueCursor } from './intact-values.ts';
import { LostKeys } from './lost-keys.ts';
import type { Gap } from './lost-ranges.ts';

/** The limit applies however many SSTables the store has. */
const MAX_OPEN_FILES = 64;
/** The unit in which a disk fails: one bad byte makes the whole sector unreadable. */
const SECTOR_BYTES = 4096;
/** The offset in a log record's header at which the record stores its own position in the file. */
const RECORD_POSITION_AT = 4;
/** The size of the field `extra` in a log file's header, which holds a segment's number. */
const EXTRA_BYTES = 8;

export interface SalvagedManifest {
  readonly state: ManifestState;
  /**
   * The SSTables to recover. If the manifest is complete, these are the ones that it lists. Otherwise they are all that
   * exist, except those that it records as compacted away.
   */
  readonly tables: readonly TableRecord[];
  /** Whether the manifest is intact and describes the whole store. */
  readonly isComplete: boolean;
}

/**
 * Reads what is left of the manifest. `keyspaces` is the caller's list of created keyspaces, which fills in missing
 * ones.
 */
export async function salvageManifest(env: Env, directory: string, keyspaces: readonly KeyspaceOptions[]): Promise<SalvagedManifest> {
  const path = `${directory}/${MANIFEST}`;
  const read = await tryRead(path, () => readManifest(env, directory));
  const { state, removed } = read === undefined ? await salvageState(env, path) : { state: read.state, removed: removedBy(read.contents) };
  // A stale manifest lacks its last edits, so there may be live SSTables that it does not mention.
  const found = (await tablesIn(env, directory)).filter(({ number }) => !removed.has(number));
  const isComplete =
    read !== undefined && (found.every(({ number }) => state.tables.has(number)) || (await allFilesPresent(env, directory, state)));
  const tables = isComplete ? [...state.tables.values()] : found.map((table) => state.tables.get(table.number) ?? table);
  for (const [i, { name, versions }] of keyspaces.entries()) {
    const id = i + 1;
    const known = state.keyspaces.get(id) ?? { id, name, versions };
    if (known.name !== name || known.versions !== versions)
      throw new LsmError(
        'invalid',
        `keyspace ${id} of ${directory} is ${known.name} (${known.versions}), not ${name} (${versions}); specify all keyspaces in the order of their creation`,
      );
    state.keyspaces.set(id, known);
  }
  if (state.keyspaces.size === 0 && !isComplete)
    throw new LsmError('invalid', `cannot determine the keyspaces of ${directory}; specify them in the order of their creation`);
  return { state, tables, isComplete };
}

/**
 * Returns whether all SSTables in the manifest exist and the WAL follows them without a gap. If so, they are the whole
 * store. Any other SSTable then comes from an unfinished compaction or ingestion, or was obsolete but still pinned by a
 * reader.
 */
async function allFilesPresent(env: Env, directory: string, { tables, walFrom, hasLog }: ManifestState): Promise<boolean> {
  const names = await env.fs.readDirectory(directory);
  if (![...tables.keys()].every((number) => names.includes(tableName(number)))) return false;
  const segments = segmentNumbers(names, walFrom);
  const [first] = segments;
  if (first === undefined) return !hasLog;
  // The first file may be a spare that was being recycled as a later segment.
  const isSpare = hasWrongNumber(await readSegment(env, `${directory}/${segmentName(first)}`, first, true), first);
  return !isSpare && segments.every((number, i) => number === walFrom + i);
}

/**
 * Returns the numbers of the SSTables that edits removed, as opposed to moved to another level. Their files may still
 * exist, because readers can pin them.
 */
function removedBy({ records }: Pick<LogContents, 'records'>): ReadonlySet<number> {
  const numbers = new Set<number>();
  for (const record of records) {
    const { removed = [], added = [] } = decodeEdit(record) ?? {};
    for (const number of removed) numbers.add(number);
    for (const { number } of added) numbers.delete(number);
  }
  return numbers;
}

/**
 * Runs `work`, and returns undefined if the data is corrupt or stays unreadable. Other errors, including
 * `newer-format`, are rethrown.
 */
async function tryRead<T>(path: string, work: () => Promise<T>): Promise<T | undefined> {
  for (let attempts = 1; ; attempts++) {
    try {
      return await work();
    } catch (error) {
      const { kind } = faultOf(error, path);
      if (kind === 'newer-format') throw error;
      // Retry, because a failing disk's read errors may be transient.
      if (kind === 'corrupt' || attempts === MAX_ATTEMPTS) return undefined;
    }
  }
}

/** Reads a whole file, substituting zeros for unreadable sectors. Returns undefined if it cannot be opened. */
async function readBestEffort({ fs }: Env, path: string): Promise<Uint8Array | undefined> {
  const whole = await tryRead(path, () => fs.readFile(path, MAX_LOG_BYTES));
  const file = whole ?? (await tryRead(path, () => fs.open(path, 'read')));
  if (file === undefined || file instanceof Uint8Array) return file;
  try {
    const bytes = new Uint8Array(Math.min(file.size(), MAX_LOG_BYTES));
    for (let at = 0; at < bytes.length; at += SECTOR_BYTES) await tryRead(path, () => file.read(bytes.subarray(at, at + SECTOR_BYTES), at));
    return bytes;
  } finally {
    await file.close();
  }
}

/** Applies the manifest's edits up to the first unreadable one. */
async function salvageState(env: Env, path: string): Promise<{ state: ManifestState; removed: ReadonlySet<number> }> {
  const bytes = await readBestEffort(env, path);
  const contents = bytes && (await tryRead(path, async () => salvageLog(bytes, MANIFEST_KIND, path)));
  const state = new ManifestState();
  for (const record of contents?.records ?? []) {
    const edit = decodeEdit(record);
    if (edit === undefined || !state.apply(edit)) break;
  }
  return { state, removed: removedBy({ records: contents === undefined ? [] : intactRecords(bytes as Uint8Array, contents) }) };
}

/**
 * Returns all valid records, including those after a corrupt region. Each is validated by its own offset and checksum.
 */
function intactRecords(bytes: Uint8Array, { records, end, salt }: LogContents): readonly Uint8Array[] {
  const found = [...records];
  for (let at = end; at + RECORD_HEADER_BYTES <= bytes.length; at++) {
    const record = readUint32(bytes, at + RECORD_POSITION_AT) === at ? recordAt(bytes, at, at, salt) : undefined;
    if (record !== undefined) found.push(record);
  }
  return found;
}

/** Collects the intact blocks of a store's SSTables and counts what was lost. */
export class SalvagedTables {
  readonly #env: Env;
  readonly #files: FilePool;
  readonly #cache = new BlockCache(0);
  readonly #opened: PooledFile[] = [];
  readonly #tables: { readonly file: PooledFile; readonly blocks: readonly BlockHandle[] }[] = [];
  /** The highest version seen, by keyspace ID. */
  readonly lastVersions: Map<number, number> = new Map();
  readonly #valueFiles = new Map<number, ValueFile>();
  readonly lostKeys: LostKeys = new LostKeys();
  readonly gaps: Gap[] = [];
  lostBlocks = 0;
  lostValues = 0;
  lostTables = 0;

  constructor(env: Env) {
    this.#env = env;
    this.#files = new FilePool(env.fs, MAX_OPEN_FILES);
  }

  /** Finds the intact blocks of one table, and records what is lost. An empty gap stands for a loss that may affect any key. */
  async open(directory: string, number: number, byteLength: number): Promise<void> {
    const path = `${directory}/${tableName(number)}`;
    const file = await tryRead(path, () => this.#files.open(path));
    if (file !== undefined) this.#opened.push(file);
    const table = await tryRead(path, () => Table.open(this.#files, directory, number, byteLength, this.#cache));
    let found: IntactBlocks | undefined;
    try {
      found = file && (await IntactBlocks.find(file, table, () => this.#env.timers.yield()));
    } finally {
      await table?.close();
    }
    if (file === undefined || found === undefined || (table === undefined && found.blocks.length === 0)) {
      this.lostTables++;
      this.gaps.push({});
      return;
    }
    const { blocks, lastVersions, corruptRegions } = found;
    this.#tables.push({ file, blocks });
    this.gaps.push(...found.gaps);
    this.lostBlocks += table === undefined ? corruptRegions : table.properties.blocks - blocks.length;
    for (const [id, version] of lastVersions) this.lastVersions.set(id, Math.max(version, this.lastVersions.get(id) ?? 0));
  }

  /** Adds the directory's value files. Their sizes are taken from the disk, because the tables' lists may be lost. */
  async addValueFiles(directory: string, names: readonly string[]): Promise<void> {
    for (const name of names) {
      const parsed = parseName(name);
      if (parsed?.kind !== 'values') continue;
      const path = `${directory}/${name}`;
      const file = await tryRead(path, () => this.#files.open(path));
      if (file === undefined) continue;
      this.#opened.push(file);
      this.#valueFiles.set(parsed.number, new ValueFile(parsed.number, file, this.#cache));
    }
  }

  get hasValueFiles(): boolean {
    return this.#valueFiles.size > 0;
  }

  /** Returns a cursor for each table. They resolve handles, and skip the entries whose values are lost. */
  cursors(): Cursor[] {
    return this.#tables.map(
      ({ file, blocks }) =>
        new IntactValueCursor(new IntactBlockCursor(file, blocks, () => this.#loseBlock()), this.#valueFiles, (entry) => {
          this.lostValues++;
          this.lostKeys.add(entry);
        }),
    );
  }

  /** Counts a block that has become unreadable during the repair. Its keys were not recorded. */
  #loseBlock(): void {
    this.lostBlocks++;
    this.gaps.push({});
  }

  /** Returns a cursor for each table that reads no value file, and counts no losses. */
  keyCursors(): Cursor[] {
    return this.#tables.map(({ file, blocks }) => new IntactBlockCursor(file, blocks, () => {}));
  }

  /** Closes the files. It is idempotent and ignores errors, because the files were only read. */
  async close(): Promise<void> {
    for (const file of this.#opened) await file.close().catch(() => {});
  }
}

/** Iterates forward over the intact blocks of one SSTable. */
class IntactBlockCursor extends BlockCursor implements Cursor {
  readonly #file: PooledFile;
  readonly #blocks: readonly BlockHandle[];
  readonly #onLost: () => void;
  #at = 0;

  constructor(file: PooledFile, blocks: readonly BlockHandle[], onLost: () => void) {
    super();
    this.#file = file;
    this.#blocks = blocks;
    this.#onLost = onLost;
  }

  /** Always seeks to the first entry, because repair only does full scans. */
  seek(): void {
    this.#at = -1;
    this.#nextBlock();
  }

  seekBefore(): void {
    this.valid = false;
  }

  next(): void {
    this.nextInBlock();
    if (!this.valid) this.#nextBlock();
  }

  prev(): void {
    this.valid = false;
  }

  #nextBlock(): void {
    for (this.#at++; this.#at < this.#blocks.length; this.#at++) {
      if (this.#enterBlock(this.#blocks[this.#at] as BlockHandle)) return;
      this.#onLost();
    }
  }

  /** Returns false if the block, which was readable a moment ago, no longer is. */
  #enterBlock({ offset, byteLength }: BlockHandle): boolean {
    const { path } = this.#file;
    for (let attempts = 0; attempts < MAX_ATTEMPTS; attempts++) {
      try {
        const bytes = new Uint8Array(byteLength);
        this.#file.readSync(bytes, offset);
        this.firstInBlock(Block.of(openBlock(bytes, path, offset), path, offset));
        return true;
      } catch (error) {
        // `faultOf` rethrows an error that says nothing about the file.
        faultOf(error, path);
      }
    }
    return false;
  }
}

export interface SalvagedLog {
  readonly memtable: Memtable;
  readonly sequence: number;
  readonly lastVersions: ReadonlyMap<number, number>;
  /** A segment number higher than that of any existing segment. */
  readonly nextSegment: number;
  /**
   * The bytes from the first unreadable record on. Later records are not replayed, because the store never had a later
   * write without an earlier one.
   */
  readonly lostBytes: number;
}

/**
 * Replays the WAL into a memtable, up to the first corruption.
 *
 * `isComplete` says whether the manifest is complete. If it is not, the first live segment is unknown. Segments are
 * deleted in order, except for one that is kept as a spare for recycling. So if a gap follows the first segment, or its
 * header already has another number, it is the spare and its contents were flushed.
 */
export async function salvageSegments(env: Env, directory: string, state: ManifestState, isComplete: boolean): Promise<SalvagedLog> {
  const numbers = segmentNumbers(await env.fs.readDirectory(directory), state.walFrom);
  const keyspaces = keyspaceStates(state);
  const memtable = new Memtable(1 << 20);
  const isFirstMissing = isComplete && state.hasLog && numbers[0] !== state.walFrom;
  // `isBroken` is set from the first gap or corruption on. Later segments are then only counted as lost.
  let [sequence, lostBytes, isBroken] = [0, 0, isFirstMissing];
  let previousEnd: number | undefined;
  // Where each segment ends. It is `Infinity` for a damaged one, whose lost bytes are already counted.
  const ends = new Map<number, number>();
  for (const [i, number] of numbers.entries()) {
    const path = `${directory}/${segmentName(number)}`;
    const byteLength = (await env.fs.sizeOf(path)) ?? 0;
    const contents = await readSegment(env, path, number, i === 0);
    const isSpare = i === 0 && !isComplete && numbers.length > 1 && (numbers[1] !== number + 1 || hasWrongNumber(contents, number));
    if (isSpare) continue;
    isBroken ||= hasWrongNumber(contents, number) || (previousEnd !== undefined && number !== (numbers[i - 1] as number) + 1);
    const [first, ...groups] = contents?.records ?? [];
    // A segment's first record holds the length of the previous segment.
    isBroken ||=
      first !== undefined && previousEnd !== undefined && contents !== undefined && previousSegmentBytes(contents) !== previousEnd;
    let end = first === undefined ? (contents === undefined ? 0 : HEADER_BYTES) : first.byteOffset + first.length;
    for (const record of isBroken ? [] : groups) {
      const after = isValidGroup(record, keyspaces) ? applyGroup(record, 0, keyspaces, memtable) : undefined;
      if (after === undefined) break;
      sequence = Math.max(sequence, after);
      end = record.byteOffset + record.length;
    }
    // Skip the close marker, which is not a record.
    if (contents !== undefined && contents.end - end <= RECORD_HEADER_BYTES) end = contents.end;
    const isIntact = contents !== undefined && end === contents.end && contents.proof === undefined;
    // Bytes after the end of an intact segment are preallocated space, and hold no acknowledged write.
    if (!isIntact) lostBytes += byteLength - end;
    isBroken ||= !isIntact;
    previousEnd = end;
    ends.set(number, isIntact ? end : Infinity);
  }
  // The manifest may record that the WAL was longer.
  if (state.logEnd !== undefined) lostBytes += Math.max(0, state.logEnd.byteLength - (ends.get(state.logEnd.number) ?? 0));
  memtable.publish();
  const lastVersions = new Map<number, number>();
  for (const keyspace of keyspaces) if (keyspace?.versions === 'caller') lastVersions.set(keyspace.id, keyspace.lastWritten);
  return { memtable, sequence, lastVersions, nextSegment: (numbers.at(-1) ?? 0) + 1, lostBytes };
}

/**
 * Reads the valid prefix of a segment. The first segment does not need a valid header if its records can be read,
 * because nothing precedes them and the next segment records where they end. It then does not matter whether the header
 * is corrupt or was being rewritten for recycling, since replaying flushed writes is harmless.
 */
async function readSegment(env: Env, path: string, number: number, isFirst: boolean): Promise<LogContents | undefined> {
  const bytes = await readBestEffort(env, path);
  if (bytes === undefined) return undefined;
  const contents = await tryRead(path, async () => salvageLog(bytes, WAL_KIND, path));
  if (contents !== undefined || !isFirst) return contents;
  const extra = new Uint8Array(EXTRA_BYTES);
  writeUint32(extra, 0, number);
  return salvageHeaderless(bytes, WAL_KIND, extra);
}

/** Returns whether the number in a segment's header differs from the one in its file name. */
function hasWrongNumber(contents: LogContents | undefined, number: number): boolean {
  return contents !== undefined && segmentNumberOf(contents) !== number;
}

/** Tries the record on a scratch memtable, so that a malformed one is never partially applied to the real one. */
function isValidGroup(record: Uint8Array, keyspaces: readonly KeyspaceState[]): boolean {
  return applyGroup(record, 0, keyspaces, new Memtable(record.length)) !== undefined;
}
