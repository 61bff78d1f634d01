// Encodes and decodes version edits, the records of the manifest. An edit describes the difference between one version
// of the LSM tree and the next. It is a list of fields, each a tag followed by varints. The first record of a manifest
// is the edit that builds the whole state from scratch.
//
// `distrokv lsm dump` prints the property names of `VersionEdit` as JSON, so they must not change.
import { MAX_VARINT_BYTES, VarintReader, copyRange, fromUtf8Strict, utf8, writeVarint } from '@distrokv/base';
import type { VersionMode } from '../engine.ts';
import { type FlushedRangeTombstone, isValidRange } from '../keys/range-tombstones.ts';
import { MAX_KEYSPACE_ID } from '../keys/keyspace-state.ts';

export interface KeyspaceRecord {
  /** The first byte of the keyspace's internal keys, from 1 to 127. Ids are never reused. */
  readonly id: number;
  readonly name: string;
  readonly versions: VersionMode;
}

export interface TableRecord {
  readonly number: number;
  readonly level: number;
  /** In level 0, identifies the flush that produced the table. 0 in other levels. */
  readonly run: number;
  readonly byteLength: number;
}

/** A WAL segment and the end offset of its records. */
export interface LogEnd {
  readonly number: number;
  readonly byteLength: number;
}

export interface VersionEdit {
  readonly keyspaces?: readonly KeyspaceRecord[];
  /** The ids of dropped keyspaces. */
  readonly dropped?: readonly number[];
  readonly added?: readonly TableRecord[];
  /** The numbers of removed tables. */
  readonly removed?: readonly number[];
  /** The first WAL segment that is still needed. */
  readonly walFrom?: number;
  /** Whether that segment was created and therefore must exist. Meaningful only with `walFrom`. */
  readonly hasLog?: boolean;
  /** The end of the WAL when the store was closed. */
  readonly logEnd?: LogEnd;
  /** The engine's sequence number at the last flush. */
  readonly sequence?: number;
  /** The next unused number for files and runs. */
  readonly nextNumber?: number;
  /** The highest flushed version of each `caller` keyspace, by id. */
  readonly lastVersions?: ReadonlyMap<number, number>;
  /** The retention watermark of each `caller` keyspace at the last flush, by id. */
  readonly retentions?: ReadonlyMap<number, number>;
  /** The cumulative bytes of tables written, by level. */
  readonly written?: ReadonlyMap<number, number>;
  /**
   * The cumulative bytes of tables written by flushes and ingestion, excluding compaction. It is the denominator of
   * write amplification.
   */
  readonly arrived?: number;
  readonly rangesAdded?: readonly FlushedRangeTombstone[];
  /** The numbers of removed range tombstones. */
  readonly rangesRemoved?: readonly number[];
}

// The tags of the fields. `walFrom` has two: `LOG_FROM` if `hasLog` is true, and otherwise `WAL_FROM`.
const KEYSPACE = 1;
const ADDED = 2;
const REMOVED = 3;
const WAL_FROM = 4;
const SEQUENCE = 5;
const NEXT_NUMBER = 6;
const LAST_VERSION = 7;
const RETENTION = 8;
const DROPPED = 9;
const RANGE_ADDED = 10;
const RANGE_REMOVED = 11;
const WRITTEN = 12;
const ARRIVED = 13;
const LOG_FROM = 14;
const LOG_END = 15;
/** A keyspace's version mode is stored as its index in this list. */
const MODES: readonly VersionMode[] = ['caller', 'latest'];

/** Encodes an edit, leaving `headerBytes` free at the start for a record header. */
export function encodeEdit(edit: VersionEdit, headerBytes: number): Uint8Array {
  const parts: (number | Uint8Array)[] = [];
  for (const { id, name, versions } of edit.keyspaces ?? [])
    parts.push(KEYSPACE, id, MODES.indexOf(versions), ...lengthPrefixed(utf8(name)));
  for (const id of edit.dropped ?? []) parts.push(DROPPED, id);
  for (const { number, level, run, byteLength } of edit.added ?? []) parts.push(ADDED, number, level, run, byteLength);
  for (const number of edit.removed ?? []) parts.push(REMOVED, number);
  if (edit.walFrom !== undefined) parts.push(edit.hasLog === true ? LOG_FROM : WAL_FROM, edit.walFrom);
  if (edit.logEnd !== undefined) parts.push(LOG_END, edit.logEnd.number, edit.logEnd.byteLength);
  if (edit.sequence !== undefined) parts.push(SEQUENCE, edit.sequence);
  if (edit.nextNumber !== undefined) parts.push(NEXT_NUMBER, edit.nextNumber);
  for (const [id, version] of edit.lastVersions ?? []) parts.push(LAST_VERSION, id, version);
  for (const [id, version] of edit.retentions ?? []) parts.push(RETENTION, id, version);
  for (const [level, bytes] of edit.written ?? []) parts.push(WRITTEN, level, bytes);
  if (edit.arrived !== undefined) parts.push(ARRIVED, edit.arrived);
  for (const { number, start, end, version } of edit.rangesAdded ?? [])
    parts.push(RANGE_ADDED, number, version, ...lengthPrefixed(start), ...lengthPrefixed(end));
  for (const number of edit.rangesRemoved ?? []) parts.push(RANGE_REMOVED, number);

  const bytes = parts.reduce<number>((sum, part) => sum + (typeof part === 'number' ? MAX_VARINT_BYTES : part.length), 0);
  const out = new Uint8Array(headerBytes + bytes);
  let at = headerBytes;
  for (const part of parts) at = typeof part === 'number' ? writeVarint(out, at, part) : copyRange(part, 0, part.length, out, at);
  return out.subarray(0, at);
}

function lengthPrefixed(bytes: Uint8Array): [length: number, bytes: Uint8Array] {
  return [bytes.length, bytes];
}

/** Returns undefined if the bytes are not a valid edit. */
export function decodeEdit(bytes: Uint8Array): VersionEdit | undefined {
  const reader = new VarintReader(bytes);
  const keyspaces: KeyspaceRecord[] = [];
  const dropped: number[] = [];
  const added: TableRecord[] = [];
  const removed: number[] = [];
  const lastVersions = new Map<number, number>();
  const retentions = new Map<number, number>();
  const written = new Map<number, number>();
  const rangesAdded: FlushedRangeTombstone[] = [];
  const rangesRemoved: number[] = [];
  const scalars: { walFrom?: number; hasLog?: boolean; logEnd?: LogEnd; sequence?: number; nextNumber?: number; arrived?: number } = {};
  while (!reader.done) {
    const tag = reader.varint();
    switch (tag) {
      case KEYSPACE: {
        const keyspace = readKeyspace(reader);
        if (keyspace === undefined) return undefined;
        keyspaces.push(keyspace);
        break;
      }
      case DROPPED:
        dropped.push(reader.varint());
        break;
      case ADDED:
        added.push({ number: reader.varint(), level: reader.varint(), run: reader.varint(), byteLength: reader.varint() });
        break;
      case REMOVED:
        removed.push(reader.varint());
        break;
      case RANGE_ADDED: {
        const range = readRange(reader);
        if (range === undefined) return undefined;
        rangesAdded.push(range);
        break;
      }
      case WRITTEN:
        written.set(reader.varint(), reader.varint());
        break;
      case ARRIVED:
        scalars.arrived = reader.varint();
        break;
      case RANGE_REMOVED:
        rangesRemoved.push(reader.varint());
        break;
      case WAL_FROM:
      case LOG_FROM:
        scalars.walFrom = reader.varint();
        scalars.hasLog = tag === LOG_FROM;
        break;
      case LOG_END:
        scalars.logEnd = { number: reader.varint(), byteLength: reader.varint() };
        break;
      case SEQUENCE:
        scalars.sequence = reader.varint();
        break;
      case NEXT_NUMBER:
        scalars.nextNumber = reader.varint();
        break;
      case LAST_VERSION:
        lastVersions.set(reader.varint(), reader.varint());
        break;
      case RETENTION:
        retentions.set(reader.varint(), reader.varint());
        break;
      default:
        return undefined;
    }
  }
  return reader.ok
    ? { keyspaces, dropped, added, removed, lastVersions, retentions, written, rangesAdded, rangesRemoved, ...scalars }
    : undefined;
}

function readKeyspace(reader: VarintReader): KeyspaceRecord | undefined {
  const id = reader.varint();
  const versions = MODES[reader.varint()];
  const name = reader.take(reader.varint());
  if (!reader.ok || versions === undefined || id < 1 || id > MAX_KEYSPACE_ID) return undefined;
  try {
    return { id, name: fromUtf8Strict(name), versions };
  } catch {
    return undefined;
  }
}

function readRange(reader: VarintReader): FlushedRangeTombstone | undefined {
  const number = reader.varint();
  const version = reader.varint();
  const start = reader.take(reader.varint()).slice();
  const end = reader.take(reader.varint()).slice();
  return reader.ok && isValidRange(start, end) ? { number, start, end, version } : undefined;
}
