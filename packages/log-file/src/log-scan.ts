// Streams a log file through a sliding window, for logs that are too large to load into memory. The results are the
// same as those of `readLog` in log-file.ts, which describes the format.
import { readUint32 } from '@distrokv/base';
import { type File, fsError } from '@distrokv/env';
import {
  HEADER_BYTES,
  type LogContents,
  type LogKind,
  RECORD_HEADER_BYTES,
  findSyncProof,
  isRecordHeader,
  provenCorruption,
  recordAt,
  salvageLog,
} from './log-file.ts';

const WINDOW_BYTES = 1 << 20;
/** The offsets of two fields of a record header: the payload's length, and how far the file was synced when it was written. */
const LENGTH_AT = 8;
const SYNCED_AT = 12;

export interface ScannedLog extends Pick<LogContents, 'salt' | 'end' | 'unproven'> {
  /** True if only zeros, such as a writer preallocates, follow `end`. */
  readonly hasZeroTail: boolean;
}

/** `payload` is borrowed: it is valid only during the call. `position` is the file offset of its record. */
export type OnRecord = (payload: Uint8Array, position: number, salt: number) => void;

/**
 * Calls `onRecord` for each non-empty record. Returns undefined if the header was never completely written.
 *
 * Throws the same errors as `readLog`, but only after delivering the records that precede the corruption. Also throws
 * FsError, and whatever `onRecord` throws.
 */
export async function scanLog(
  file: File,
  kind: LogKind,
  onRecord: OnRecord,
  windowBytes: number = WINDOW_BYTES,
): Promise<ScannedLog | undefined> {
  const window = new Window(file, windowBytes);
  // One extra byte distinguishes a corrupt header from one that was never completely written.
  await window.load(0, HEADER_BYTES + 1);
  const salt = salvageLog(window.bytes.subarray(0, HEADER_BYTES + 1), kind, file.path)?.salt;
  if (salt === undefined) return undefined;
  // `end` is the end of the last intact record, and the records prove that the file was synced up to `synced`.
  let end = HEADER_BYTES;
  let synced = HEADER_BYTES;
  for (;;) {
    if (!window.has(end, RECORD_HEADER_BYTES)) await window.load(end, RECORD_HEADER_BYTES);
    if (!isRecordHeader(window.bytes, end - window.start, end, salt)) break;
    const length = RECORD_HEADER_BYTES + readUint32(window.bytes, end - window.start + LENGTH_AT);
    if (!window.has(end, length)) await window.load(end, length);
    const payload = recordAt(window.bytes, end - window.start, end, salt);
    if (payload === undefined) break;
    synced = Math.max(synced, Math.min(end, readUint32(window.bytes, end - window.start + SYNCED_AT)));
    if (payload.length > 0) onRecord(payload, end, salt);
    end += length;
  }
  const unproven = (await window.bytesAt(synced, end - synced)).slice();
  return { salt, end, unproven, hasZeroTail: await isTailZeroed(window, end, salt, file.path) };
}

/**
 * Returns whether only zeros follow `end`. Throws LsmError `corrupt` if a later record header proves that the unreadable bytes at
 * `end` had been synced, so that they cannot be a torn tail.
 */
async function isTailZeroed(window: Window, end: number, salt: number, path: string): Promise<boolean> {
  let isZeroed = true;
  // Consecutive windows overlap by one byte less than a record header, so that no header is missed.
  for (let at = end; at < window.fileBytes; at = window.end - RECORD_HEADER_BYTES + 1) {
    if (!window.has(at, RECORD_HEADER_BYTES)) await window.load(at, RECORD_HEADER_BYTES);
    const bytes = window.bytes.subarray(at - window.start);
    if (!areZeros(bytes)) {
      isZeroed = false;
      const proof = findSyncProof(bytes, at, end, salt);
      if (proof !== undefined) throw provenCorruption(path, end, proof);
    }
    if (window.end === window.fileBytes) break;
  }
  return isZeroed;
}

export function areZeros(bytes: Uint8Array): boolean {
  // A native comparison of each byte with the next. A loop would take milliseconds for the preallocated tail of a log.
  return bytes.length === 0 || (bytes[0] === 0 && Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) === 0);
}

/** The part of a file that is in memory. Loading another part overwrites its bytes. */
class Window {
  /** The file's contents from offset `start`. */
  bytes: Uint8Array;
  start = 0;
  readonly fileBytes: number;
  readonly #file: File;
  #memory: Uint8Array;

  constructor(file: File, bytes: number) {
    this.#file = file;
    this.fileBytes = file.size();
    this.#memory = new Uint8Array(Math.min(bytes, this.fileBytes));
    this.bytes = this.#memory.subarray(0, 0);
  }

  get end(): number {
    return this.start + this.bytes.length;
  }

  /** Returns whether the window holds this range, or as much of it as exists in the file. */
  has(position: number, length: number): boolean {
    return position >= this.start && Math.min(position + length, this.fileBytes) <= this.end;
  }

  /** Moves the window to `position`, and grows it if `length` does not fit. */
  async load(position: number, length: number): Promise<void> {
    const remaining = this.fileBytes - position;
    if (Math.min(length, remaining) > this.#memory.length) this.#memory = new Uint8Array(Math.min(length, remaining));
    this.bytes = this.#memory.subarray(0, remaining);
    this.start = position;
    const read = await this.#file.read(this.bytes, position);
    // A short read must not look like a torn tail, because the caller would truncate the file there.
    if (read < this.bytes.length)
      throw fsError('io', 'read', this.#file.path, `unexpected end of file at byte ${position + read} of ${this.fileBytes}`);
  }

  async bytesAt(position: number, length: number): Promise<Uint8Array> {
    if (!this.has(position, length)) await this.load(position, length);
    return this.bytes.subarray(position - this.start, position - this.start + length);
  }
}
