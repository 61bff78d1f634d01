// Salvages a corrupt Raft log for `data-dir/rebuild.ts`. Reads every intact record, including those after the corruption,
// and modifies nothing.
import { type LogIndex, logIndex, messageOf, term } from '@distrokv/base';
import type { FileSystem } from '@distrokv/env';
import { HEADER_BYTES, RECORD_HEADER_BYTES, LsmError, recordAt, salvageHeaderless, salvageLog, areZeros } from '@distrokv/log-file';
import type { Entry, HardState } from '@distrokv/raft';
import { ServerError } from '../../common/errors.ts';
import { listDirectory } from '../../common/files/files.ts';
import { SECTOR_BYTES, readAroundBadSectors } from './bad-sectors.ts';
import { type LogIdentity, type LogRecord, decodeRecord } from './codec.ts';
import { MISSING_SEGMENT, RAFT_LOG, hasSegment, segmentPath, sequencesIn } from './recovery.ts';
import { endsInSeal } from './seal.ts';

export const UNREADABLE_SECTOR = 'unreadable sector';

export interface LogFault {
  /** The segment, or the directory if it has none. */
  readonly file: string;
  /** Undefined if the fault concerns the whole file. */
  readonly offset?: number;
  readonly what: string;
}

export function describeLogFault({ file, offset, what }: LogFault): string {
  return `${file}: ${what}${offset === undefined ? '' : ` at offset ${offset}`}`;
}

export interface LogSalvage {
  /** Empty if the log is intact. */
  readonly faults: readonly LogFault[];
  /** Undefined if no segment header is readable. */
  readonly identity: LogIdentity | undefined;
  /** The last readable hard state. */
  readonly hardState: HardState;
  /** The readable entries, keyed by index. */
  readonly entries: ReadonlyMap<number, Entry>;
  /** The first index that the log has or would have, and the last that it is known to have contained. */
  readonly firstIndex: number;
  readonly lastIndex: LogIndex;
  /** Whether no entry follows the last fault, so that the log may have gone on beyond `lastIndex`. */
  readonly isEndLost: boolean;
  /** The entries that an unreadable record may have replaced, because a new term follows it. */
  readonly mayBeOverwritten: ReadonlySet<number>;
}

/**
 * Omits the entries up to `applied`, which the store already reflects. Throws ServerError `newer-format`, or FsError.
 */
export async function salvageRaftLog(fs: FileSystem, directory: string, applied: LogIndex): Promise<LogSalvage> {
  const salvage = new Salvage(applied);
  const sequences = sequencesIn(await listDirectory(fs, directory));
  for (const [i, sequence] of sequences.entries()) {
    const path = segmentPath(directory, sequence);
    if (i > 0 && sequence !== (sequences[i - 1] as number) + 1)
      salvage.addFault({ file: segmentPath(directory, sequence - 1), what: MISSING_SEGMENT });
    const file = await fs.open(path, 'read');
    try {
      const { bytes, badSectors } = await readAroundBadSectors(file);
      salvage.addSegment(bytes, badSectors, path, i === sequences.length - 1);
    } finally {
      await file.close();
    }
  }
  const next = (sequences.at(-1) ?? 0) + 1;
  // A running member may have begun that segment since the listing.
  if (salvage.isSealed && !(await hasSegment(fs, directory, next)))
    salvage.addFault({ file: segmentPath(directory, next), what: MISSING_SEGMENT });
  else if (sequences.length === 0) salvage.addFault({ file: directory, what: 'no segments found' });
  return salvage;
}

class Salvage implements LogSalvage {
  readonly faults: LogFault[] = [];
  identity: LogIdentity | undefined;
  hardState: HardState = { term: term(0), vote: undefined, commit: logIndex(0) };
  readonly entries: Map<number, Entry> = new Map();
  lastIndex: LogIndex = logIndex(0);
  firstIndex = Infinity;
  isEndLost = false;
  /** Whether the last segment that was added is sealed. */
  isSealed = false;
  readonly mayBeOverwritten: Set<number> = new Set();
  readonly #applied: LogIndex;
  #lastTerm = 0;
  /** The commit index before the latest fault. No entry up to it was overwritten. */
  #commitBefore = 0;

  constructor(applied: LogIndex) {
    this.#applied = applied;
  }

  addFault(fault: LogFault): void {
    this.faults.push(fault);
    this.isEndLost = true;
  }

  addSegment(bytes: Uint8Array, badSectors: readonly number[], path: string, isLast: boolean): void {
    if (badSectors[0] !== undefined) this.faults.push({ file: path, offset: badSectors[0], what: UNREADABLE_SECTOR });
    const found = this.#read(bytes, path);
    this.isSealed = found !== undefined && endsInSeal(bytes, bytes.length, found.salt);
    if (!found) return;
    // `end` is where the unbroken run of intact records ends. `proof` is the offset of a later record, if any, which shows that the
    // bytes at `end` had been synced.
    const { salt, end, proof } = found;
    // A segment gets its name only when its first record is durable.
    if (end === HEADER_BYTES && proof === undefined) this.addFault({ file: path, what: 'missing segment header record' });
    // In the last segment, an unreadable tail is a torn write unless a later record proves that it was synced. A bad
    // sector may hide that proof, unless the log visibly ends before it.
    const mayHideRecords =
      badSectors.some((offset) => offset + SECTOR_BYTES > end) && !areZeros(bytes.subarray(end, end + RECORD_HEADER_BYTES));
    const isCorrupt = proof !== undefined || mayHideRecords || (!isLast && !areZeros(bytes.subarray(end)));
    if (isCorrupt) this.faults.push({ file: path, offset: end, what: 'corrupt record' });
    // The rest of the file is usually preallocated zeros, in which no record starts.
    const readTo = isCorrupt ? Math.min(bytes.length, bytes.findLastIndex((byte) => byte !== 0) + RECORD_HEADER_BYTES) : end;
    // Where no intact record starts, the search advances by one byte until it finds the next.
    let isSkipping = false;
    for (let offset = 0; offset + RECORD_HEADER_BYTES <= readTo;) {
      const payload = recordAt(bytes, offset, offset, salt);
      // Records may be missing at `end`, and before each record that the search has found. `#continueAt` clears the flag.
      this.isEndLost ||= offset === end || (payload !== undefined && isSkipping && offset > end);
      isSkipping = payload === undefined;
      // An empty record only marks that everything before it was synced.
      if (payload !== undefined && payload.length > 0) this.#add(payload, path, offset);
      offset += payload === undefined ? 1 : RECORD_HEADER_BYTES + payload.length;
    }
  }

  #read(bytes: Uint8Array, path: string): { readonly salt: number; readonly end: number; readonly proof: number | undefined } | undefined {
    try {
      const found = salvageLog(bytes, RAFT_LOG, path);
      if (found) return found;
    } catch (error) {
      if (error instanceof LsmError && error.code === 'newer-format')
        throw new ServerError('newer-format', messageOf(error), { cause: error });
    }
    this.addFault({ file: path, what: 'missing or corrupt file header' });
    return salvageHeaderless(bytes, RAFT_LOG, new Uint8Array(8));
  }

  #add(payload: Uint8Array, file: string, offset: number): void {
    let record: LogRecord;
    try {
      record = decodeRecord(payload, `${file} at offset ${offset}`);
    } catch (error) {
      if (error instanceof ServerError && error.code === 'newer-format') throw error;
      this.addFault({ file, offset, what: 'cannot decode record' });
      return;
    }
    if (!this.isEndLost) this.#commitBefore = (record.hardState ?? this.hardState).commit;
    if (record.hardState) this.hardState = record.hardState;
    if (record.kind === 'header') {
      this.identity = { clusterId: record.clusterId, memberId: record.memberId };
      if (this.firstIndex < Infinity && record.previousIndex > this.lastIndex && !this.isEndLost)
        this.addFault({ file, offset, what: `entries ${this.lastIndex + 1} to ${record.previousIndex} are missing before the record` });
      this.#continueAt(record.previousIndex + 1, record.previousTerm);
      return;
    }
    const [first] = record.entries;
    if (!first) return;
    this.#continueAt(first.index, first.term);
    this.#lastTerm = record.entries.at(-1)?.term ?? 0;
    for (const entry of record.entries) if (entry.index > this.#applied) this.entries.set(entry.index, entry);
    this.lastIndex = logIndex(first.index + record.entries.length - 1);
  }

  /** Discards the entries from `index` on, which the next record overwrites. */
  #continueAt(index: number, ofTerm: number): void {
    // The term has changed across a gap, so a lost record of a new leader may have overwritten any uncommitted entry before it.
    if (this.isEndLost && ofTerm !== this.#lastTerm)
      for (const earlier of this.entries.keys()) if (earlier > this.#commitBefore && earlier < index) this.mayBeOverwritten.add(earlier);
    for (let next = index; next <= this.lastIndex; next++) this.entries.delete(next);
    this.firstIndex = Math.min(this.firstIndex, index);
    this.lastIndex = logIndex(index - 1);
    this.#lastTerm = ofTerm;
    this.isEndLost = false;
  }
}
