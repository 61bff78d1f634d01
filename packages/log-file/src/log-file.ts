// The file format shared by the write-ahead log (WAL), the manifest and the Raft log: a header followed by appended
// records.
//
//   header  magic 8 | format uint32 | salt uint32 | extra 8 bytes | CRC-32 of the preceding 24 bytes
//   record  CRC-32 of the next 16 bytes | position uint32 | length uint32 | synced uint32 | payload CRC-32 | payload
//
// When recovery meets an unreadable record, it has to decide between two causes. A *torn tail* is data that a crash
// lost before it was synced. It was never acknowledged, so it can be truncated. *Corruption* is damage to synced data,
// and truncating it would silently lose acknowledged writes.
//
// The `synced` field separates the two. It holds the offset up to which the file was known to be synced when the record
// was written. If a later record has a `synced` beyond the unreadable one, that *sync proof* shows that the unreadable
// record was once durable, so the file is corrupt. Without a proof, the rest of the file is a torn tail or was never
// written. When a log continues in a second file, that file also vouches for the first: its records carry `synced` = 0
// until the first file is fully synced.
//
// Other bytes may follow the last record: preallocated zeros or, in a recycled file, records from its earlier uses.
// They are never mistaken for records. Every record checksum is seeded with the salt, which is random for a new file
// and is incremented each time the file is recycled. CRC-32 maps seeds one-to-one, so the same bytes are guaranteed to
// have a different checksum under a different salt. Misplaced bytes, or a value crafted by a client, would also have to
// match the record's position.
import { crc32Pure, readUint32 } from '@distrokv/base';
import { crc32 } from '@distrokv/env';
import { LsmError, corrupt } from './errors.ts';

export const HEADER_BYTES = 28;
export const RECORD_HEADER_BYTES = 20;
/** The maximum size of a log file. Record positions are 32-bit. */
export const MAX_LOG_BYTES = 0xffff_ffff;
export const EXTRA_BYTES = 8;

/** Identifies the kind of a log file (WAL segment, manifest or Raft log) and its format version. */
export interface LogKind {
  /** Eight ASCII characters. */
  readonly magic: string;
  readonly format: number;
}

/** The result of parsing a log file. */
export interface LogContents {
  readonly salt: number;
  readonly extra: Uint8Array;
  /** The payloads in order, as views into the file's bytes. Empty payloads are omitted. */
  readonly records: readonly Uint8Array[];
  /**
   * The offset up to which the records prove that the file was synced. 0 means that they do not even vouch for the
   * previous file of the log.
   */
  readonly synced: number;
  /** The end of the last complete record. Anything after it is a torn tail or preallocated space. */
  readonly end: number;
  /** The bytes just before `end` that no record proves to have been synced. */
  readonly unproven: Uint8Array;
  /**
   * The position of a record after `end` that proves that the bytes at `end` were synced, and are therefore corrupt.
   */
  readonly proof: number | undefined;
}

/**
 * Parses the bytes of a log file. Returns undefined if the header was never completely written.
 *
 * @throws LsmError `corrupt` if synced data is unreadable, or `newer-format` if the file has another format version.
 */
export function readLog(bytes: Uint8Array, kind: LogKind, path: string): LogContents | undefined {
  const contents = salvageLog(bytes, kind, path);
  if (contents === undefined) return undefined;
  const { end, proof } = contents;
  if (proof !== undefined) throw provenCorruption(path, end, proof);
  return contents;
}

export function provenCorruption(path: string, end: number, proof: number): LsmError {
  return corrupt(path, end, `unreadable record, which was already synced when the record at byte ${proof} was written`);
}

/**
 * Like `readLog`, but stops at the first unreadable record instead of throwing. Repair uses it to recover what it can.
 */
export function salvageLog(bytes: Uint8Array, kind: LogKind, path: string): LogContents | undefined {
  // The header is synced before the first record is written, so only a file this short can have a torn header.
  if (bytes.length <= HEADER_BYTES && !hasValidHeader(bytes, kind)) return undefined;
  if (!hasValidHeader(bytes, kind)) throw corrupt(path, 0, 'invalid log file header');
  const format = readUint32(bytes, 8);
  if (format !== kind.format)
    throw new LsmError('newer-format', `${path} has unsupported format version ${format}; this release reads version ${kind.format}`);
  return parseRecords(bytes, readUint32(bytes, 12), bytes.subarray(16, 24));
}

/**
 * Like `salvageLog`, for a file whose header is unreadable but whose records are intact. That happens through
 * corruption, or when a crash tears the header while the file is being recycled. The records then verify under the salt
 * in the header or, if the new salt was already written, under the previous one.
 *
 * `extra` is the value that the header should have held. Returns undefined if the header is valid or no record
 * verifies.
 */
export function salvageHeaderless(bytes: Uint8Array, kind: LogKind, extra: Uint8Array): LogContents | undefined {
  if (bytes.length <= HEADER_BYTES || hasValidHeader(bytes, kind)) return undefined;
  const salt = readUint32(bytes, 12);
  for (const candidateSalt of [salt, (salt - 1) >>> 0]) {
    const contents = parseRecords(bytes, candidateSalt, extra);
    if (contents.end > HEADER_BYTES) return contents;
  }
  return undefined;
}

function parseRecords(bytes: Uint8Array, salt: number, extra: Uint8Array): LogContents {
  const records: Uint8Array[] = [];
  let at = HEADER_BYTES;
  let synced = 0;
  for (let length = recordLength(bytes, at, at, salt); length !== undefined; length = recordLength(bytes, at, at, salt)) {
    if (length > 0) records.push(bytes.subarray(at + RECORD_HEADER_BYTES, at + RECORD_HEADER_BYTES + length));
    synced = Math.max(synced, Math.min(at, readUint32(bytes, at + 12)));
    at += RECORD_HEADER_BYTES + length;
  }
  const unproven = bytes.subarray(Math.max(HEADER_BYTES, synced), at);
  return { salt, extra, records, synced, end: at, unproven, proof: findSyncProof(bytes.subarray(at), at, at, salt) };
}

function hasValidHeader(bytes: Uint8Array, kind: LogKind): boolean {
  if (bytes.length < HEADER_BYTES || crc32Pure(bytes, 0, 0, 24) !== readUint32(bytes, 24)) return false;
  for (let i = 0; i < 8; i++) if (bytes[i] !== kind.magic.charCodeAt(i)) return false;
  return true;
}

/**
 * Returns the payload length of the record at `at`, or undefined unless a complete, intact record for file offset
 * `position` is there.
 */
function recordLength(bytes: Uint8Array, at: number, position: number, salt: number): number | undefined {
  if (!isRecordHeader(bytes, at, position, salt)) return undefined;
  const length = readUint32(bytes, at + 8);
  const start = at + RECORD_HEADER_BYTES;
  if (length > bytes.length - start) return undefined;
  return crc32(bytes, salt, start, start + length) === readUint32(bytes, at + 16) ? length : undefined;
}

export function isRecordHeader(bytes: Uint8Array, at: number, position: number, salt: number): boolean {
  return (
    at + RECORD_HEADER_BYTES <= bytes.length &&
    readUint32(bytes, at + 4) === position &&
    crc32Pure(bytes, salt, at + 4, at + RECORD_HEADER_BYTES) === readUint32(bytes, at)
  );
}

const STRETCH_BYTES = 1 << 16;
const THIRD_BYTE_AT = 6;

/**
 * Returns the position of a record header that claims that the file was synced beyond `end`, if there is one. `bytes`
 * holds the file's contents from offset `start`, which is at or after `end`.
 */
export function findSyncProof(bytes: Uint8Array, start: number, end: number, salt: number): number | undefined {
  // The tail is usually megabytes of preallocated zeros, and no record header can start in those.
  let last = bytes.length - 1;
  while (last >= 0 && bytes[last] === 0) last--;
  // The tail of a recycled file has tens of megabytes of old records. A header holds its own position, whose third byte
  // is the same for 64 KiB, so a native search for that byte finds every candidate.
  for (let from = start, to = start; from <= start + last; from = to) {
    to = Math.min(from - (from % STRETCH_BYTES) + STRETCH_BYTES, start + last + 1);
    const thirdByte = (from >>> 16) & 0xff;
    const stretch = bytes.subarray(from - start + THIRD_BYTE_AT, to - start + THIRD_BYTE_AT);
    for (let i = stretch.indexOf(thirdByte); i >= 0; i = stretch.indexOf(thirdByte, i + 1)) {
      const position = from + i;
      if (!isRecordHeader(bytes, position - start, position, salt)) continue;
      const synced = readUint32(bytes, position - start + 12);
      if (synced > end && synced <= position) return position;
    }
  }
  return undefined;
}

/**
 * Returns the payload of the record at index `at` of `bytes`, a slice of a log file, or undefined unless a complete,
 * intact record for file offset `position` is there. It is for callers that keep their own index of record positions.
 */
export function recordAt(bytes: Uint8Array, at: number, position: number, salt: number): Uint8Array | undefined {
  const length = recordLength(bytes, at, position, salt);
  return length === undefined ? undefined : bytes.subarray(at + RECORD_HEADER_BYTES, at + RECORD_HEADER_BYTES + length);
}
