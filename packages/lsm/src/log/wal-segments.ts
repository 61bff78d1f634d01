// Creates, validates, recycles and deletes WAL segment files. wal.ts explains why the log is split into segments.
//
// A segment's first record is its *start record*, which holds the length of the previous segment. A segment is *sealed* once
// it takes no more appends.
import { EMPTY, readUint32, writeUint32 } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import {
  type LogContents,
  type LogKind,
  LogWriter,
  MAX_LOG_BYTES,
  RECORD_HEADER_BYTES,
  isTransient,
  makeDurable,
  readLog,
  syncDirectoryOrFail,
  syncOrFail,
} from '@distrokv/log-file';
import type { DiskSpace } from './disk-space.ts';
import { corrupt } from '../errors.ts';
import type { Manifest, ManifestState } from './manifest.ts';
import { segmentName } from '../file-names.ts';
import { resumeLog } from './resume-log.ts';
import type { LogEnd } from './version-edit.ts';

export const WAL_KIND: LogKind = { magic: 'DKVWALOG', format: 3 };

/** The payload size of a segment's start record. A write group is always longer. */
const START_RECORD_BYTES = 4;
/** The offset and size of the field `extra` in a log file's header. A segment stores its number there. */
const EXTRA_AT = 16;
const EXTRA_BYTES = 8;

export interface Segment {
  readonly number: number;
  /** The file offset of the end of its last record. */
  readonly byteLength: number;
  readonly salt: number;
  /** The segment's writer, which stays open while the segment is not synced. */
  readonly unsynced?: LogWriter | undefined;
}

export interface WalOptions {
  readonly env: Env;
  readonly directory: string;
  readonly memtableBytes: number;
  /** Whether every write group is synced. */
  readonly isSynced: boolean;
  readonly space: DiskSpace;
  readonly manifest: Pick<Manifest, 'append'>;
}

interface FoundSegment {
  readonly number: number;
  readonly path: string;
  /** Undefined if the header was never completely written. */
  readonly contents: LogContents | undefined;
}

/** A segment that was read from disk. `records` holds only write groups, without the start record. */
export interface ReadSegment extends LogContents {
  readonly number: number;
  readonly path: string;
}

export interface ReadSegments {
  readonly segments: readonly ReadSegment[];
  /**
   * The numbers of the segments after the end of the log: one that was created but never started, or those after a torn tail.
   */
  readonly rest: readonly number[];
}

/**
 * Reads the segments `numbers`, which are ascending and at least the manifest's `walFrom`. Modifies nothing. Throws
 * LsmError `corrupt` if any data that was synced is missing.
 */
export async function readSegments(
  env: Env,
  directory: string,
  numbers: readonly number[],
  { walFrom: from, hasLog, logEnd }: Pick<ManifestState, 'walFrom' | 'hasLog' | 'logEnd'>,
): Promise<ReadSegments> {
  const lastRequired = Math.max(hasLog ? from : 0, logEnd?.number ?? 0);
  for (let number = from; number <= lastRequired; number++)
    if (numbers[number - from] !== number)
      throw corrupt(`${directory}/${segmentName(number)}`, 0, 'file is listed in the manifest but missing');
  const found: FoundSegment[] = [];
  for (const number of numbers) {
    const path = `${directory}/${segmentName(number)}`;
    found.push({ number, path, contents: readLog(await env.fs.readFile(path, MAX_LOG_BYTES), WAL_KIND, path) });
  }
  const read = contiguousSegments(directory, from, found);
  if (logEnd !== undefined) checkEnd(directory, read.segments, logEnd);
  return read;
}

/** Returns the segments that make up the log, up to the first torn one. */
function contiguousSegments(directory: string, from: number, found: readonly FoundSegment[]): ReadSegments {
  const segments: ReadSegment[] = [];
  for (const [i, segment] of found.entries()) {
    try {
      segments.push(validateSegment(segment, `${directory}/${segmentName(from + i)}`, segments.at(-1)));
    } catch (error) {
      const rest = found.slice(i);
      // A torn tail cannot explain a missing first segment when later ones exist.
      if (segment.number !== from && i === 0) throw error;
      // A record with `synced` above 0 proves that all earlier segments were synced, so the damage is corruption, not a torn
      // tail.
      if (rest.some(({ contents }) => contents !== undefined && contents.synced > 0)) throw error;
      return { segments, rest: rest.map(({ number }) => number) };
    }
  }
  return { segments, rest: [] };
}

/**
 * Checks that the log is as long as it was when the store was last opened or closed. Everything was synced then, including the last
 * record, for which no later record vouches.
 */
function checkEnd(directory: string, segments: readonly ReadSegment[], { number, byteLength }: LogEnd): void {
  const end = segments.find((segment) => segment.number === number)?.end ?? 0;
  if (end < byteLength)
    throw corrupt(
      `${directory}/${segmentName(number)}`,
      end,
      `segment is truncated: it had ${byteLength} bytes of records when the store was last opened or closed`,
    );
}

/**
 * Verifies a segment of an open WAL up to `byteLength`, its length before the read began. Throws LsmError `corrupt` or
 * FsError.
 */
export async function checkSegment(env: Env, directory: string, { number, byteLength }: Segment): Promise<void> {
  const path = `${directory}/${segmentName(number)}`;
  // Ignore the rest, which is being written: a concurrent read may see a later record complete and an earlier one
  // partial.
  const bytes = (await env.fs.readFile(path, MAX_LOG_BYTES)).subarray(0, byteLength);
  const end = readLog(bytes, WAL_KIND, path)?.end ?? 0;
  if (end !== byteLength) throw corrupt(path, end, `unreadable record before the end of the WAL at byte ${byteLength}`);
}

/**
 * Throws LsmError `corrupt` unless this is the expected segment and its start record matches the length of the previous
 * one.
 */
function validateSegment({ number, path, contents }: FoundSegment, expected: string, previous: ReadSegment | undefined): ReadSegment {
  if (path !== expected) throw corrupt(expected, 0, `segment is missing, but the later segment ${segmentName(number)} exists`);
  if (contents === undefined) throw corrupt(path, 0, 'invalid log file header');
  const headerNumber = segmentNumberOf(contents);
  if (headerNumber !== number)
    throw corrupt(path, EXTRA_AT, `header identifies the file as segment ${headerNumber}, which does not match its name`);
  const previousBytes = previousSegmentBytes(contents);
  if (previousBytes === undefined) throw corrupt(path, contents.end, 'segment has no start record, but the WAL continues past it');
  if (previous !== undefined && previous.end !== previousBytes)
    throw corrupt(previous.path, previous.end, `segment length does not match the ${previousBytes} bytes recorded by the next segment`);
  return { ...contents, number, path, records: contents.records.slice(1) };
}

/** Returns the segment number that is stored in the file's header. */
export function segmentNumberOf({ extra }: LogContents): number {
  return readUint32(extra, 0);
}

/**
 * Returns the length of the previous segment according to the start record, or undefined if this segment was never
 * started.
 */
export function previousSegmentBytes({ records: [first] }: LogContents): number | undefined {
  return first?.length === START_RECORD_BYTES ? readUint32(first, 0) : undefined;
}

/**
 * Prepares recovered segments to be followed by a new one. It truncates a torn tail, deletes the segments after it, and
 * syncs the rest, which a killed process may not have done. The manifest may refer to the segments up to
 * `lastRequired`, so those are only emptied, and later overwritten.
 */
export async function sealSegments(
  env: Env,
  directory: string,
  { segments, rest }: ReadSegments,
  lastRequired: number,
): Promise<Segment[]> {
  for (const number of rest) {
    const path = `${directory}/${segmentName(number)}`;
    await (number > lastRequired ? env.fs.removeFile(path) : emptyFile(env, path));
  }
  // The deleted segments must not reappear after a crash once the earlier ones are gone.
  if (rest.length > 0) await syncDirectoryOrFail(env.fs, directory);
  // A sync proof in one segment also proves that all earlier segments were fully synced.
  const firstUnproven = Math.max(
    0,
    segments.findLastIndex(({ synced }) => synced > 0),
  );
  for (const segment of segments.slice(firstUnproven)) {
    const file = await env.fs.open(segment.path, 'write');
    try {
      await makeDurable(file, segment);
    } finally {
      await file.close();
    }
  }
  return segments.map(({ number, end, salt }) => ({ number, byteLength: end, salt }));
}

async function emptyFile({ fs }: Env, path: string): Promise<void> {
  const file = await fs.open(path, 'write');
  try {
    await file.truncate(0);
    await syncOrFail(file);
  } finally {
    await file.close();
  }
}

/**
 * The completed segments that are still needed, oldest first, and at most one obsolete segment that is kept as a spare
 * for recycling.
 */
export class SealedSegments {
  readonly #options: Pick<WalOptions, 'env' | 'directory' | 'isSynced'>;
  readonly #segments: Segment[];
  #spare: Segment | undefined;

  constructor(options: Pick<WalOptions, 'env' | 'directory' | 'isSynced'>, segments: readonly Segment[]) {
    this.#options = options;
    this.#segments = [...segments];
  }

  get all(): readonly Segment[] {
    return this.#segments;
  }

  get last(): Segment | undefined {
    return this.#segments.at(-1);
  }

  get byteLength(): number {
    return this.#segments.reduce((sum, segment) => sum + segment.byteLength, 0);
  }

  add(segment: Segment): void {
    this.#segments.push(segment);
  }

  /** Removes and returns the last segment, so that it can be appended to again. */
  takeLast(): Segment | undefined {
    return this.#segments.pop();
  }

  /**
   * Deletes the segments before `number`, oldest first, so that a crash cannot leave a gap. A synced WAL keeps one as
   * the spare.
   */
  async removeBefore(number: number): Promise<void> {
    const { env, directory, isSynced } = this.#options;
    for (let first = this.#segments[0]; first !== undefined && first.number < number; first = this.#segments[0]) {
      // Shift before awaiting, because `putBack` may run while the file is being deleted.
      this.#segments.shift();
      if (isSynced && this.#spare === undefined) {
        this.#spare = first;
        continue;
      }
      // Windows requires the file to be closed first. Its records are in tables by now, so it never needs a sync.
      await first.unsynced?.drop().catch(() => {});
      try {
        await env.fs.removeFile(`${directory}/${segmentName(first.number)}`);
      } catch (error) {
        this.putBack({ ...first, unsynced: undefined });
        throw error;
      }
    }
  }

  /** Makes all sealed segments durable. Throws LsmError `failed`. */
  async sync(): Promise<void> {
    for (const { unsynced } of this.#segments) await unsynced?.sync();
  }

  /** Closes the open files without syncing them. */
  async drop(): Promise<void> {
    for (const { unsynced } of this.#segments) await unsynced?.drop().catch(() => {});
  }

  /** Returns the spare segment, if there is one, and transfers its ownership to the caller. */
  takeSpare(): Segment | undefined {
    const spare = this.#spare;
    this.#spare = undefined;
    return spare;
  }

  /**
   * Takes back an obsolete segment that was not modified. Another segment may have become the spare meanwhile, so this
   * one is queued for the next `removeBefore`.
   */
  putBack(segment: Segment): void {
    this.#segments.unshift(segment);
  }

  /** Deletes the spare at shutdown. If that fails, the next open deletes it. */
  async removeSpare(): Promise<void> {
    const { env, directory } = this.#options;
    const spare = this.takeSpare();
    if (spare !== undefined) await env.fs.removeFile(`${directory}/${segmentName(spare.number)}`).catch(() => {});
  }
}

/** Returns a segment's start record, which holds the length of the previous segment. */
export function encodeStartRecord(previousBytes: number): Uint8Array {
  const record = new Uint8Array(RECORD_HEADER_BYTES + START_RECORD_BYTES);
  writeUint32(record, RECORD_HEADER_BYTES, previousBytes);
  return record;
}

/**
 * Creates segment `number`, by recycling the spare if there is one. Recovery ignores the segment until it has a start
 * record.
 */
export async function createSegment({ env, directory }: WalOptions, sealed: SealedSegments, number: number): Promise<LogWriter> {
  const spare = sealed.takeSpare();
  const path = `${directory}/${segmentName(number)}`;
  const sparePath = spare === undefined ? path : `${directory}/${segmentName(spare.number)}`;
  const extra = new Uint8Array(EXTRA_BYTES);
  writeUint32(extra, 0, number);
  const file = await env.fs.open(sparePath, 'write').catch((error: unknown) => {
    if (spare !== undefined) sealed.putBack(spare);
    throw error;
  });
  try {
    // Discard whatever an earlier attempt or a crash left in the file.
    if (spare === undefined && file.size() > 0) await file.truncate(0);
    const log = await LogWriter.create(env, file, WAL_KIND, extra, spare?.salt);
    // The previous segment may not be synced yet, so this one's records must not vouch for it.
    log.isAhead = true;
    if (spare !== undefined) await env.fs.rename(sparePath, path);
    await syncDirectoryOrFail(env.fs, directory);
    return log;
  } catch (error) {
    await file.close().catch(() => {});
    if (spare !== undefined && isTransient(error)) await env.fs.removeFile(sparePath).catch(() => {});
    throw error;
  }
}

/** Reopens a sealed segment for appending. */
export function resumeSegment({ env, directory }: WalOptions, { number, byteLength, salt }: Segment): Promise<LogWriter> {
  return resumeLog(env, `${directory}/${segmentName(number)}`, { salt, end: byteLength, unproven: EMPTY });
}
