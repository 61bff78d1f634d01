// One file of the Raft log: a header record followed by batches, in the same record format as the storage engine's
// logs. A segment keeps a sparse index of its batches, so that entries can be read back after they have left the entry
// cache.
import { type LogIndex, defined, partitionPoint } from '@distrokv/base';
import type { File } from '@distrokv/env';
import { RECORD_HEADER_BYTES, recordAt } from '@distrokv/log-file';
import type { Entry } from '@distrokv/raft';
import { DamageError } from '../../common/errors.ts';
import { type SegmentHeader, decodeRecord } from './codec.ts';

/**
 * The granularity of the index. A segment of small writes has a million batches, and indexing each one would take more
 * memory than the size of the file.
 */
const RUN_BYTES = 16 << 10;

/** The position of a batch in its file. */
export interface RecordLocation {
  readonly offset: number;
  /** Includes the record header. */
  readonly length: number;
}

/**
 * Consecutive batches with contiguous entries. A run spans at most `RUN_BYTES` of the file, unless it is a single
 * batch.
 */
interface Run {
  /** The index of the run's first entry. */
  readonly first: LogIndex;
  readonly offset: number;
  end: number;
}

export class Segment {
  readonly sequence: number;
  /** The current path. `file.path` may still be the temporary name under which the file was opened. */
  readonly path: string;
  readonly file: File;
  readonly header: SegmentHeader;
  readonly salt: number;
  /** Sorted by first index, and also by offset. */
  readonly #runs: Run[] = [];
  /** The index that follows the last batch. */
  #nextIndex = 0;

  constructor(options: {
    readonly sequence: number;
    readonly path: string;
    readonly file: File;
    readonly salt: number;
    readonly header: SegmentHeader;
  }) {
    this.sequence = options.sequence;
    this.path = options.path;
    this.file = options.file;
    this.salt = options.salt;
    this.header = options.header;
  }

  /** The offset of the end of the last batch. */
  get byteLength(): number {
    return this.#runs.at(-1)?.end ?? 0;
  }

  /** Returns about how many bytes hold the entries after `index`. */
  bytesAfter(index: LogIndex): number {
    if (index + 1 >= this.#nextIndex) return 0;
    return this.byteLength - (this.#runs.findLast(({ first }) => first <= index + 1)?.offset ?? 0);
  }

  /**
   * Indexes a batch of `count` entries that was written or recovered. It overwrites earlier entries from `first`
   * onward.
   */
  addBatch(first: LogIndex, count: number, { offset, length }: RecordLocation): void {
    const end = offset + length;
    const last = this.#runs.at(-1);
    if (last !== undefined && first === this.#nextIndex && end - last.offset <= RUN_BYTES) last.end = end;
    else {
      while ((this.#runs.at(-1)?.first ?? 0) >= first) this.#runs.pop();
      this.#runs.push({ first, offset, end });
    }
    this.#nextIndex = first + count;
  }

  /**
   * Reads entries from the range [from, to). `from` must be in this segment. Reads as many runs as fit in `budgetBytes`
   * of the file, but at least one.
   */
  read(from: LogIndex, to: LogIndex, budgetBytes: number): Entry[] {
    const start = this.#runOf(from);
    const { offset } = defined(this.#runs[start], `the batch of entry ${from}`);
    let end = start;
    do end++;
    while (this.#runs[end] && (this.#runs[end] as Run).end - offset <= budgetBytes && (this.#runs[end] as Run).first < to);
    const buffer = Buffer.allocUnsafe((this.#runs[end - 1] as Run).end - offset);
    const bytes = buffer.subarray(0, this.file.readSync(buffer, offset));
    const entries: Entry[] = [];
    for (let i = start; i < end; i++) {
      const run = this.#runs[i] as Run;
      const overwrittenFrom = Math.min(this.#runs[i + 1]?.first ?? Infinity, to);
      for (const entry of this.#entriesOf(run, bytes, offset)) {
        if (entry.index >= from && entry.index < overwrittenFrom) entries.push(entry);
        if (entry.index + 1 >= overwrittenFrom) break;
      }
    }
    return entries;
  }

  /** Decodes the entries of a run. `bytes` holds the contents of the file from `position` onward. */
  *#entriesOf({ offset, end }: Run, bytes: Uint8Array, position: number): Iterable<Entry> {
    for (let at = offset; at < end;) {
      const payload = recordAt(bytes, at - position, at, this.salt);
      if (!payload)
        throw new DamageError('raft', `${this.path}: the batch at offset ${at} has become corrupt since it was written: replace the disk`);
      // Closing the log writes an empty record.
      const record = payload.length > 0 ? decodeRecord(payload, `${this.path} at offset ${at}`) : undefined;
      if (record?.kind === 'batch') yield* record.entries;
      at += RECORD_HEADER_BYTES + payload.length;
    }
  }

  #runOf(index: LogIndex): number {
    return Math.max(0, partitionPoint(this.#runs, ({ first }) => first <= index) - 1);
  }
}
