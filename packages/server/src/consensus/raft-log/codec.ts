// Encodes and decodes the two record types of the Raft log. FORMAT.md in this folder has the exact format.
// Fields are varints unless a size is given, and IDs are big-endian.
//
//   header (the first record of a segment):
//     1 | format | cluster ID (8 bytes) | member ID (8 bytes) | previous index | previous term | hard state
//   batch:
//     2 | has hard state (0 or 1) | [hard state] | count | first index | count × (term | kind | length | data)
//   hard state:
//     term | has vote (0 or 1) | [vote (8 bytes)] | commit
import {
  type ClusterId,
  type LogIndex,
  type MemberId,
  type Term,
  VarintReader,
  clusterId,
  logIndex,
  memberId,
  term,
  varintLength,
  writeVarint,
} from '@distrokv/base';
import { RECORD_HEADER_BYTES } from '@distrokv/log-file';
import type { Entry, EntryKind, HardState } from '@distrokv/raft';
import { ServerError } from '../../common/errors.ts';

/** The cluster and the member that a log belongs to. */
export interface LogIdentity {
  readonly clusterId: ClusterId;
  readonly memberId: MemberId;
}

export interface SegmentHeader extends LogIdentity {
  /** The index of the last entry before the segment. The segment itself never overwrites that entry. */
  readonly previousIndex: LogIndex;
  readonly previousTerm: Term;
  readonly hardState: HardState;
}

export interface Batch {
  readonly hardState: HardState | undefined;
  /** Contiguous entries, which replace everything in the log from the index of the first one onward. */
  readonly entries: readonly Entry[];
}

const HEADER = 1;
const BATCH = 2;
const FORMAT = 1;
/**
 * Entry data of at least this size is written from its own buffer, because an extra write call costs less than a copy.
 */
const ZERO_COPY_BYTES = 16 << 10;
const kinds: readonly EntryKind[] = ['noop', 'command', 'config'];

/** Returns a record for `LogWriter.append`: space for the record header, followed by the payload. */
export function encodeHeader(header: SegmentHeader): Uint8Array {
  const { previousIndex, previousTerm, hardState } = header;
  const out = allocateRecord(1 + 1 + 16 + varintLength(previousIndex) + varintLength(previousTerm) + hardStateLength(hardState));
  let at = RECORD_HEADER_BYTES;
  out[at++] = HEADER;
  out[at++] = FORMAT;
  at = out.writeBigUInt64BE(header.clusterId, at);
  at = out.writeBigUInt64BE(header.memberId, at);
  at = writeVarint(out, at, previousIndex);
  at = writeVarint(out, at, previousTerm);
  writeHardState(out, at, hardState);
  return out;
}

/**
 * A record for `LogWriter.append`, as a list of buffers. `first` begins with space for the record header. Large entry
 * data is referenced in `rest` rather than copied.
 */
export interface BatchRecord {
  readonly first: Uint8Array;
  readonly rest: readonly Uint8Array[];
  readonly byteLength: number;
}

export function encodeBatch({ hardState, entries }: Batch): BatchRecord {
  const first = entries[0];
  let length = 2 + (hardState ? hardStateLength(hardState) : 0) + varintLength(entries.length) + (first ? varintLength(first.index) : 0);
  let zeroCopyBytes = 0;
  for (const { term: entryTerm, data } of entries) {
    length += varintLength(entryTerm) + 1 + varintLength(data.length);
    if (isZeroCopy(data)) zeroCopyBytes += data.length;
    else length += data.length;
  }
  const out = allocateRecord(length);
  const chunks: Uint8Array[] = [];
  let chunkStart = 0;
  let at = RECORD_HEADER_BYTES;
  out[at++] = BATCH;
  out[at++] = hardState ? 1 : 0;
  if (hardState) at = writeHardState(out, at, hardState);
  at = writeVarint(out, at, entries.length);
  if (first) at = writeVarint(out, at, first.index);
  for (const entry of entries) {
    at = writeVarint(out, at, entry.term);
    out[at++] = kinds.indexOf(entry.kind);
    at = writeVarint(out, at, entry.data.length);
    if (isZeroCopy(entry.data)) {
      chunks.push(out.subarray(chunkStart, at), entry.data);
      chunkStart = at;
    } else {
      out.set(entry.data, at);
      at += entry.data.length;
    }
  }
  if (chunkStart < at) chunks.push(out.subarray(chunkStart));
  const [head = out, ...rest] = chunks;
  return { first: head, rest, byteLength: out.length + zeroCopyBytes };
}

function isZeroCopy(data: Uint8Array): boolean {
  return data.length >= ZERO_COPY_BYTES;
}

function allocateRecord(payloadLength: number): Buffer {
  return Buffer.allocUnsafe(RECORD_HEADER_BYTES + payloadLength);
}

function hardStateLength(state: HardState): number {
  return varintLength(state.term) + (state.vote === undefined ? 1 : 9) + varintLength(state.commit);
}

function writeHardState(out: Buffer, at: number, state: HardState): number {
  at = writeVarint(out, at, state.term);
  out[at++] = state.vote === undefined ? 0 : 1;
  if (state.vote !== undefined) at = out.writeBigUInt64BE(state.vote, at);
  return writeVarint(out, at, state.commit);
}

export type LogRecord = ({ readonly kind: 'header' } & SegmentHeader) | ({ readonly kind: 'batch' } & Batch);

/**
 * Decodes a record, and by default copies its entry data. Throws ServerError `corrupt` or `newer-format`. `location` names the file
 * and offset in error messages.
 */
export function decodeRecord(payload: Uint8Array, location: string, data: 'copied' | 'borrowed' = 'copied'): LogRecord {
  const reader = new VarintReader(payload);
  const kind = reader.varint();
  if (kind === HEADER) {
    if (reader.varint() !== FORMAT)
      throw new ServerError('newer-format', `${location}: the Raft log has a newer format: start the version that wrote it`);
    const identity = { clusterId: clusterId(readId(reader)), memberId: memberId(readId(reader)) };
    const previous = { previousIndex: logIndex(reader.varint()), previousTerm: term(reader.varint()) };
    const hardState = readHardState(reader);
    if (reader.ok && reader.done) return { kind: 'header', ...identity, ...previous, hardState };
  }
  if (kind === BATCH) {
    const hardState = reader.varint() === 1 ? readHardState(reader) : undefined;
    const entries = readEntries(reader, data === 'borrowed');
    if (reader.ok && reader.done) return { kind: 'batch', hardState, entries };
  }
  throw new ServerError('corrupt', `${location}: cannot decode a Raft log record although its checksum is valid: nothing was changed`);
}

function readEntries(reader: VarintReader, borrows: boolean): Entry[] {
  const entries: Entry[] = [];
  const count = reader.varint();
  const first = count > 0 ? reader.varint() : 0;
  for (let i = 0; i < count && reader.ok; i++) {
    const entryTerm = term(reader.varint());
    const kind = kinds[reader.take(1)[0] ?? kinds.length];
    const view = reader.take(reader.varint());
    const data = borrows ? view : Buffer.from(view);
    if (kind === undefined) reader.ok = false;
    else entries.push({ index: logIndex(first + i), term: entryTerm, kind, data });
  }
  return entries;
}

function readId(reader: VarintReader): bigint {
  const bytes = reader.take(8);
  return bytes.length === 8 ? new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0) : 0n;
}

function readHardState(reader: VarintReader): HardState {
  const currentTerm = term(reader.varint());
  const vote = reader.varint() === 1 ? memberId(readId(reader)) : undefined;
  return { term: currentTerm, vote, commit: logIndex(reader.varint()) };
}
