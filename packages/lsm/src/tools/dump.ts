// Decodes one file of a store into a stream of items, for debugging. It stops at the first corruption.
import { EMPTY, hex, readUint32 } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { MAX_LOG_BYTES, readLog } from '@distrokv/log-file';
import { applyGroup } from '../write/batch.ts';
import { type Cursor, NEWEST } from '../keys/cursor.ts';
import { LsmError, corrupt } from '../errors.ts';
import { MANIFEST_KIND, readManifest } from '../log/manifest.ts';
import { MemtableCursor } from '../memtable/memtable-cursor.ts';
import { Memtable } from '../memtable/memtable.ts';
import { parseName, splitPath } from '../file-names.ts';
import { type BlockSource, RunCursor, makeRun } from '../tree/sorted-run.ts';
import { Table } from '../table/table.ts';
import { decodeEdit } from '../log/version-edit.ts';
import { keyspaceStates } from './verify.ts';
import { WAL_KIND, previousSegmentBytes, segmentNumberOf } from '../log/wal-segments.ts';
import { ValueHandle } from '../table/value-format.ts';
import { readRecords } from './verify-value-file.ts';

/** The offset of the format number in a log file's header. */
const LOG_FORMAT_AT = 8;

/** One item of a file, as yielded by {@link dumpFile}. */
export interface DumpedPiece {
  /** The item's byte offset in the file. For an entry, this is the offset of its block or record. */
  readonly offset: number;
  /**
   * The kind of item. `begin` is the first record of a WAL segment, `edit` is a manifest record, and `rest` stands for
   * the bytes after the last valid record.
   */
  readonly what: 'header' | 'begin' | 'edit' | 'record' | 'table' | 'block' | 'put' | 'delete' | 'deleteRange' | 'rest';
  /** The decoded fields, which depend on the kind. */
  readonly fields: Readonly<Record<string, number | string | Uint8Array>>;
}

/**
 * Yields the contents of a manifest, WAL segment, SSTable or value file in file order. The file's name determines its
 * type. To decode a WAL segment, the store's manifest must be in the same directory.
 *
 * @throws {@link LsmError} `corrupt` at the first corruption, `newer-format` if this release cannot read the format,
 * and `invalid` if `path` is not a file of a store.
 * @example
 * ```ts
 * import { createNodeEnv, dumpFile } from 'distrokv/lsm';
 *
 * for await (const { offset, what, fields } of dumpFile(createNodeEnv(), './data/manifest')) {
 *   console.log(offset, what, fields);
 * }
 * ```
 */
export async function* dumpFile(env: Env, path: string): AsyncGenerator<DumpedPiece> {
  const { directory, name } = splitPath(path);
  const file = parseName(name);
  if (file === undefined || file.kind === 'temporary')
    throw new LsmError('invalid', `${path} is not a store file: expected manifest, NNNNNN.wal, NNNNNN.sst or NNNNNN.val`);
  if (file.kind === 'manifest') yield* dumpManifest(env, path);
  else if (file.kind === 'segment') yield* dumpSegment(env, directory, path);
  else if (file.kind === 'values') yield* dumpValueFile(env, path, file.number);
  else yield* dumpTable(env, directory, path, file.number);
}

async function* dumpManifest(env: Env, path: string): AsyncGenerator<DumpedPiece> {
  const bytes = await env.fs.readFile(path, MAX_LOG_BYTES);
  const contents = readLog(bytes, MANIFEST_KIND, path);
  if (contents === undefined) throw corrupt(path, 0, 'invalid log file header');
  yield { offset: 0, what: 'header', fields: { kind: 'manifest', format: readUint32(bytes, LOG_FORMAT_AT), salt: contents.salt } };
  for (const record of contents.records) {
    const edit = decodeEdit(record);
    if (edit === undefined) throw corrupt(path, record.byteOffset, 'invalid version edit');
    yield {
      offset: record.byteOffset,
      what: 'edit',
      fields: { edit: JSON.stringify(edit, jsonReplacer) },
    };
  }
  yield* trailingBytes(contents.end, bytes);
}

/** Serializes maps as arrays and bytes as hex, and omits empty collections. */
function jsonReplacer(_: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return hex(value);
  const list = value instanceof Map ? [...value] : value;
  return Array.isArray(list) && list.length === 0 ? undefined : list;
}

async function* dumpSegment(env: Env, directory: string, path: string): AsyncGenerator<DumpedPiece> {
  // Only the manifest records which keyspaces have caller-supplied versions.
  const manifest = await readManifest(env, directory);
  if (manifest === undefined)
    throw new LsmError('invalid', `a WAL segment cannot be decoded without its manifest, and ${directory} has none`);
  const keyspaces = keyspaceStates(manifest.state);
  // `applyGroup` would skip the entries of dropped keyspaces, and the dump shows those too.
  for (const keyspace of keyspaces) if (keyspace !== undefined) keyspace.isDropped = false;
  const bytes = await env.fs.readFile(path, MAX_LOG_BYTES);
  const contents = readLog(bytes, WAL_KIND, path);
  if (contents === undefined) return yield* trailingBytes(0, bytes);
  const number = segmentNumberOf(contents);
  yield { offset: 0, what: 'header', fields: { kind: 'segment', format: readUint32(bytes, LOG_FORMAT_AT), salt: contents.salt, number } };
  const [first, ...groups] = contents.records;
  const before = previousSegmentBytes(contents);
  if (first !== undefined && before !== undefined) yield { offset: first.byteOffset, what: 'begin', fields: { bytesBefore: before } };
  for (const record of groups) {
    // The record is decoded by applying it to a memtable of its own.
    const memtable = new Memtable(record.length);
    const sequence = applyGroup(record, 0, keyspaces, memtable);
    if (sequence === undefined) throw corrupt(path, record.byteOffset, 'malformed WAL record');
    memtable.publish();
    yield { offset: record.byteOffset, what: 'record', fields: { bytes: record.length, sequence, operations: memtable.entries } };
    yield* entriesOf(new MemtableCursor(memtable), record.byteOffset);
    for (const { start, end, version } of memtable.ranges) {
      const fields = { keyspace: start[0] as number, from: start.slice(1), end, version };
      yield { offset: record.byteOffset, what: 'deleteRange', fields };
    }
  }
  yield* trailingBytes(contents.end, bytes);
}

async function* dumpTable(env: Env, directory: string, path: string, number: number): AsyncGenerator<DumpedPiece> {
  const byteLength = await env.fs.sizeOf(path);
  if (byteLength === undefined) throw new LsmError('invalid', `${path} does not exist`);
  const table = await Table.openStandalone(env.fs, directory, number, byteLength);
  try {
    const { shares, separatedBytes, valueRefs, ...properties } = table.properties;
    const garbageBytes = shares.reduce((sum, share) => sum + share.garbageBytes, 0);
    yield {
      offset: 0,
      what: 'table',
      fields: { bytes: byteLength, ...properties, garbageBytes, ...(!valueRefs.isEmpty && { separatedBytes }) },
    };
    // The cursor does not expose block boundaries, so its block source records the last block that it has read.
    let last = { offset: 0, bytes: 0 };
    const source: BlockSource = {
      index: (from, page) => from.readIndexSync(page),
      block(from, page, block) {
        last = { offset: page.offset(block), bytes: page.byteLength(block) };
        return from.readBlockSync(last.offset, last.bytes);
      },
    };
    const cursor = new RunCursor(makeRun(0, 0, [table]), source);
    let shown: typeof last | undefined;
    for (cursor.seek(EMPTY, NEWEST); cursor.valid; cursor.next()) {
      if (last !== shown) yield { offset: last.offset, what: 'block', fields: { bytes: last.bytes } };
      shown = last;
      yield entryOf(cursor, last.offset);
    }
  } finally {
    await table.close();
  }
}

async function* dumpValueFile({ fs }: Env, path: string, number: number): AsyncGenerator<DumpedPiece> {
  const size = await fs.sizeOf(path);
  if (size === undefined) throw new LsmError('invalid', `${path} does not exist`);
  for await (const records of readRecords(fs, path, number, size))
    for (const { offset, byteLength, codec } of records) yield { offset, what: 'record', fields: { bytes: byteLength, codec } };
}

function* entriesOf(cursor: Cursor, offset: number): Generator<DumpedPiece> {
  for (cursor.seek(EMPTY, NEWEST); cursor.valid; cursor.next()) yield entryOf(cursor, offset);
}

function entryOf(
  { keyBytes, keyStart, keyEnd, version, tombstone, separated, valueBytes, valueStart, valueEnd }: Cursor,
  offset: number,
): DumpedPiece {
  const fields = { keyspace: keyBytes[keyStart] as number, key: keyBytes.slice(keyStart + 1, keyEnd), version };
  if (tombstone) return { offset, what: 'delete', fields };
  if (separated) {
    const handle = new ValueHandle().decode(valueBytes, valueStart, valueEnd);
    const location = { valueFile: handle.file, valueOffset: handle.offset, valueBytes: handle.valueBytes };
    return { offset, what: 'put', fields: { ...fields, ...location, valuePrefix: valueBytes.slice(handle.prefixStart, valueEnd) } };
  }
  return { offset, what: 'put', fields: { ...fields, value: valueBytes.slice(valueStart, valueEnd) } };
}

/**
 * Reports the bytes after the last valid record: a torn record, preallocated space, or leftovers in a recycled segment.
 */
function* trailingBytes(end: number, bytes: Uint8Array): Generator<DumpedPiece> {
  if (end < bytes.length) yield { offset: end, what: 'rest', fields: { bytes: bytes.length - end } };
}
