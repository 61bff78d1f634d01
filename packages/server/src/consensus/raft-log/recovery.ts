// Creates, deletes and recovers the segments of the Raft log. Recovery reads the segments in order, verifies every
// batch, and truncates a torn write at the end. Of leading segments that the caller has no use for, it reads only the
// headers.
import { messageOf } from '@distrokv/base';
import type { Env, File, FileSystem } from '@distrokv/env';
import {
  type LogKind,
  LogWriter,
  RECORD_HEADER_BYTES,
  LsmError,
  type OnRecord,
  type ScannedLog,
  copyFile,
  salvageLog,
  scanLog,
  syncDirectoryOrFail,
} from '@distrokv/log-file';
import { DamageError, ServerError } from '../../common/errors.ts';
import { listDirectory } from '../../common/files/files.ts';
import { SECTOR_BYTES, isReadError, readAroundBadSectors } from './bad-sectors.ts';
import { type BatchRecord, type LogIdentity, type LogRecord, type SegmentHeader, decodeRecord, encodeHeader } from './codec.ts';
import type { LogState } from './log-state.ts';
import { isSealed } from './seal.ts';
import { Segment } from './segment.ts';

export const RAFT_LOG: LogKind = { magic: 'DKVRAFTL', format: 2 };
const SUFFIX = '.raftlog';
const FILE_NAME = /^\d{16}\.raftlog(\.tmp)?$/;
export const TEMPORARY_SUFFIX = '.tmp';
export const MISSING_SEGMENT = 'segment is missing: put it back if it was moved or renamed';
/**
 * The eight user-defined bytes of the file header. They are unused, because the header record holds the segment's
 * metadata.
 */
const EXTRA = new Uint8Array(8);
/** Enough for the file header and the header record. */
const HEAD_BYTES = 512;
/**
 * Recovery fills the entry cache from the end of the log. Segments also hold headers and preallocated space, so it takes the
 * entries from this multiple of the cache's size.
 */
const CACHE_MARGIN = 1.25;

/** Resolves to the index up to which the member with this identity will read no entries, if there is one. */
export type UnneededUpTo = (identity: LogIdentity) => Promise<number | undefined>;

export function segmentPath(directory: string, sequence: number): string {
  return `${directory}/${segmentName(sequence)}`;
}

function segmentName(sequence: number): string {
  return `${sequence.toString().padStart(16, '0')}${SUFFIX}`;
}

/** The file of a truncated segment. See `spare-segments.ts`. */
export interface SpareFile {
  readonly path: string;
  readonly salt: number;
  /** The size to cut the file to, so that a full segment overwrites all of its old records. */
  readonly keepBytes: number;
}

/**
 * Creates a segment, optionally with its first batch, in a new file or in `spare`. The segment is complete and durable
 * by the time it appears under its final name.
 */
export async function createSegment(
  env: Env,
  directory: string,
  sequence: number,
  header: SegmentHeader,
  batch?: BatchRecord,
  spare?: SpareFile,
): Promise<{ segment: Segment; writer: LogWriter }> {
  const { fs } = env;
  const path = segmentPath(directory, sequence);
  if ((await fs.sizeOf(path + TEMPORARY_SUFFIX)) !== undefined) await fs.removeFile(path + TEMPORARY_SUFFIX);
  if (spare) await fs.rename(spare.path, path + TEMPORARY_SUFFIX);
  const file = await fs.open(path + TEMPORARY_SUFFIX, spare ? 'write' : 'create');
  try {
    if (spare) await file.truncate(spare.keepBytes);
    const writer = await LogWriter.start(env, file, RAFT_LOG, EXTRA, spare?.salt);
    await writer.write(encodeHeader(header));
    if (batch) await writer.write(batch.first, ...batch.rest);
    await writer.sync();
    await fs.rename(path + TEMPORARY_SUFFIX, path);
    await fs.syncDirectory(directory);
    return { segment: new Segment({ sequence, path, file, salt: writer.salt, header }), writer };
  } catch (error) {
    await file.close();
    // Free the space in case the disk is full.
    await fs.removeFile(path + TEMPORARY_SUFFIX).catch(() => {});
    throw error;
  }
}

export async function hasSegment(fs: FileSystem, directory: string, sequence: number): Promise<boolean> {
  return (await fs.sizeOf(segmentPath(directory, sequence))) !== undefined;
}

/**
 * Replays the segments into `state`. Returns a writer for the last segment that keeps up to `preallocatedBytes` of its
 * preallocated space, or undefined if there are no segments. Throws ServerError `corrupt` or `newer-format`.
 */
export async function recoverSegments(
  env: Env,
  directory: string,
  state: LogState,
  preallocatedBytes: number,
  unneededUpTo?: UnneededUpTo,
): Promise<LogWriter | undefined> {
  const opened: File[] = [];
  try {
    return await recoverInto(env, directory, state, opened, preallocatedBytes, unneededUpTo);
  } catch (error) {
    for (const file of opened) await file.close().catch(() => {});
    if (error instanceof ServerError && error.code === 'corrupt') throw withRemedy(error, directory);
    throw error;
  }
}

/**
 * Adds the remedy to a corruption error. A repair can lose votes and acknowledged entries, which is safe only if no
 * other member relies on them.
 */
function withRemedy(cause: ServerError, directory: string): DamageError {
  const path = directory.replace(/\/raft$/, '');
  const remedy = `if this is the only member, run "distrokv repair ${path}"; otherwise move ${path} away`;
  return new DamageError('raft', (terms) => `${cause.message}; ${remedy} and start with ${terms.rejoin}`, { cause });
}

async function recoverInto(
  env: Env,
  directory: string,
  state: LogState,
  opened: File[],
  preallocatedBytes: number,
  unneededUpTo: UnneededUpTo | undefined,
): Promise<LogWriter | undefined> {
  const sequences = await listSegments(env.fs, directory);
  const newest = sequences.at(-1);
  for (const sequence of sequences) opened.push(await env.fs.open(segmentPath(directory, sequence), 'write'));
  const unread = unneededUpTo && sequences.length > 1 ? await unneededSegments(sequences, opened, unneededUpTo) : [];
  for (const segment of unread) state.addUnread(segment);
  for (let i = unread.length; i < sequences.length; i++) {
    const sequence = sequences[i] as number;
    const file = opened[i] as File;
    const { path } = file;
    // Only the end of the log is copied into the cache, because later entries would evict the rest. `olderBytes` is the distance
    // from the start of this segment to the newest one, which is left out because its size says little about its entries.
    const olderBytes = opened.slice(i, -1).reduce((sum, each) => sum + each.size(), 0);
    const { contents, leftovers } = await loadSegment(state, sequence, file, olderBytes - CACHE_MARGIN * state.recent.maxBytes);
    if (sequence !== newest && !contents.hasZeroTail)
      throw new ServerError(
        'corrupt',
        `${path}: torn record at offset ${contents.end} in a segment that is not the last: nothing was changed`,
      );
    if (state.segments.at(-1)?.sequence !== sequence)
      throw new ServerError('corrupt', `${path}: missing segment header record: nothing was changed`);
    if (sequence === newest && (await isSealed(state.current)))
      throw new ServerError('corrupt', `${segmentPath(directory, sequence + 1)}: ${MISSING_SEGMENT}; nothing was changed`);
    await removeSegments(env.fs, directory, leftovers);
    if (sequence !== newest) continue;
    // A killed process may not have synced the directory entry of its last segment, which this member is about to rely
    // on.
    await syncDirectoryOrFail(env.fs, directory);
    return await LogWriter.resume(file, contents, preallocatedBytes);
  }
  return undefined;
}

/** Returns the leading segments that hold only unneeded entries, or none if a header is unreadable. */
async function unneededSegments(sequences: readonly number[], files: readonly File[], unneededUpTo: UnneededUpTo): Promise<Segment[]> {
  // Reading the whole log reports what is wrong with a header.
  const segments = await Promise.all(files.map((file, i) => readHead(sequences[i] as number, file).catch(() => undefined)));
  if (!segments.every((segment) => segment !== undefined)) return [];
  const upTo = (await unneededUpTo((segments.at(-1) as Segment).header)) ?? -1;
  const firstNeeded = segments.findLastIndex(({ header }) => header.previousIndex <= upTo);
  return segments.slice(0, Math.max(0, firstNeeded));
}

async function readHead(sequence: number, file: File): Promise<Segment | undefined> {
  const { path } = file;
  const bytes = new Uint8Array(HEAD_BYTES);
  const contents = salvageLog(bytes.subarray(0, await file.read(bytes, 0)), RAFT_LOG, path);
  const header = contents?.records[0] && decodeRecord(contents.records[0], path);
  return contents && header?.kind === 'header' ? new Segment({ sequence, path, file, salt: contents.salt, header }) : undefined;
}

async function scan(file: File, onRecord: OnRecord): Promise<ScannedLog> {
  try {
    const contents = await scanLog(file, RAFT_LOG, onRecord);
    if (contents) return contents;
  } catch (error) {
    // An error that does not recur, or that hits every sector, says more about the device than about the file.
    const { badSectors = [] } = isReadError(error) ? await readAroundBadSectors(file) : {};
    if (badSectors.length > 0 && badSectors.length * SECTOR_BYTES < file.size())
      throw new ServerError('corrupt', `${file.path}: unreadable sector at offset ${badSectors[0]}: nothing was changed`, { cause: error });
    if (!(error instanceof LsmError)) throw error;
    if (error.code === 'newer-format') throw new ServerError('newer-format', messageOf(error), { cause: error });
    throw new ServerError('corrupt', `${messageOf(error)}: nothing was changed`, { cause: error });
  }
  throw new ServerError('corrupt', `${file.path}: missing file header: nothing was changed`);
}

/**
 * Deletes segments from the front of the log, and syncs the directory after each one. Otherwise a crash could persist
 * any subset of the deletions, and recovery treats a gap as corruption.
 */
export async function removeSegments(fs: FileSystem, directory: string, segments: readonly Segment[]): Promise<void> {
  for (const { file, path } of segments) {
    await file.close();
    await fs.removeFile(path);
    await syncDirectoryOrFail(fs, directory);
  }
}

/**
 * Replays one segment into `state`. `leftovers` are the earlier segments that it makes obsolete (see
 * `LogState.takeLeftovers`). Entries go into the cache from the file offset `cachedFromOffset` on, or if the cache has entries
 * already, because it must be contiguous.
 */
async function loadSegment(
  state: LogState,
  sequence: number,
  file: File,
  cachedFromOffset: number,
): Promise<{ contents: ScannedLog; leftovers: readonly Segment[] }> {
  let segment: Segment | undefined;
  let leftovers: readonly Segment[] = [];
  const contents = await scan(file, (payload, offset, salt) => {
    const isCached = offset + payload.length >= cachedFromOffset || state.recent.first !== Infinity;
    const record = decodeRecord(payload, `${file.path} at offset ${offset}`, isCached ? 'copied' : 'borrowed');
    const corruption = (reason: string): ServerError =>
      new ServerError('corrupt', `${file.path}: ${reason}, at offset ${offset}: nothing was changed`);
    if ((segment === undefined) !== (record.kind === 'header'))
      throw corruption('a Raft log segment must have exactly one header, at its start');
    if (record.kind === 'header') leftovers = state.takeLeftovers(record.previousIndex);
    const problem = checkContinuity(state, record);
    if (problem !== undefined) throw corruption(problem);
    if (record.kind === 'header') {
      segment = new Segment({ sequence, path: file.path, file, salt, header: record });
      state.addSegment(segment);
    } else {
      state.addBatch(record, { offset, length: RECORD_HEADER_BYTES + payload.length }, isCached);
    }
  });
  return { contents, leftovers };
}

/**
 * Returns the reason why `record` cannot follow the log so far, if any. Its checksum is valid, so the cause is a
 * swapped file or a bug.
 */
function checkContinuity(state: LogState, record: LogRecord): string | undefined {
  if (record.kind === 'header') {
    const { previousIndex, previousTerm } = record;
    return state.isEmpty || (previousIndex <= state.lastIndex && state.termAt(previousIndex) === previousTerm)
      ? undefined
      : 'the segment does not continue from the previous one';
  }
  const first = record.entries[0]?.index;
  const fits = first === undefined || (first > state.current.header.previousIndex && first <= state.lastIndex + 1);
  return fits ? undefined : `a batch that starts at entry ${first} cannot follow entry ${state.lastIndex}`;
}

/** Whether this is the name of a segment, or of an unfinished or spare one. Other programs' files may end the same way. */
export function isLogFile(name: string): boolean {
  return FILE_NAME.test(name);
}

/** Returns the sequence numbers of the segment files among `names`, in ascending order. */
export function sequencesIn(names: readonly string[]): number[] {
  const segments = names.filter((name) => isLogFile(name) && name.endsWith(SUFFIX));
  return segments.map((name) => Number(name.slice(0, -SUFFIX.length))).sort((a, b) => a - b);
}

/** Deletes the unfinished and spare segments, and returns the sequence numbers of the others. */
async function removeTemporaries(fs: FileSystem, directory: string): Promise<number[]> {
  const names = await listDirectory(fs, directory);
  for (const name of names) if (isLogFile(name) && name.endsWith(TEMPORARY_SUFFIX)) await fs.removeFile(`${directory}/${name}`);
  return sequencesIn(names);
}

/**
 * Call it after taking over the lock from a process that may still be running. That process appends to the newest segment and trims
 * the one before, so both are replaced with copies, which its open descriptors do not reach.
 */
export async function fenceSegments(fs: FileSystem, directory: string): Promise<void> {
  const paths = (await removeTemporaries(fs, directory)).slice(-2).map((sequence) => segmentPath(directory, sequence));
  for (const path of paths) await copyFile(fs, path, path);
  if (paths.length > 0) await syncDirectoryOrFail(fs, directory);
}

async function listSegments(fs: FileSystem, directory: string): Promise<number[]> {
  const sequences = await removeTemporaries(fs, directory);
  for (let i = 1; i < sequences.length; i++) {
    const missing = (sequences[i - 1] as number) + 1;
    if (sequences[i] !== missing)
      throw new ServerError('corrupt', `${segmentPath(directory, missing)}: ${MISSING_SEGMENT}; nothing was changed`);
  }
  return sequences;
}
