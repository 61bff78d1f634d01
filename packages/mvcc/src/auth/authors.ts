// The authors of revisions: which user's command created each one. While authentication is enabled, the log names the
// user of every command, so all members derive the same records, and snapshots and backups carry them.
//
// A log entry that has an author gets one record in `meta`, which history compaction deletes with the entry's
// revisions. The records are not part of any hash, and an older version ignores them, so they need no feature level.
// Each names exactly the revisions that it covers. A revision that an older version applied therefore has no author,
// and never a wrong one. packages/mvcc/FORMAT.md specifies the bytes.
import { MAX_VARINT_BYTES, VarintReader, fromUtf8, utf8, writeVarint } from '@distrokv/base';
import type { RangeOptions } from '@distrokv/lsm';
import { StoreError } from '../errors.ts';
import type { StoreKeyspaces } from '../storage/keyspaces.ts';
import { type Prefetch, prefetchFirst } from '../storage/prefetch.ts';

const PREFIX = utf8('author/');

/** Consecutive revisions by one user, from `first` to `last` inclusive. */
interface Run {
  readonly user: string;
  readonly first: number;
  last: number;
}

export class Authors {
  /** The user of the command that is being applied, if it has one. */
  user: string | undefined;
  readonly #spaces: StoreKeyspaces;
  /** The runs of the current log entry. */
  #runs: Run[] = [];

  constructor(spaces: StoreKeyspaces) {
    this.#spaces = spaces;
  }

  /** Attributes a new revision to `user`. */
  record(revision: number): void {
    const { user } = this;
    if (user === undefined) return;
    const run = this.#runs.at(-1);
    if (run?.user === user && run.last === revision - 1) run.last = revision;
    else this.#runs.push({ user, first: revision, last: revision });
  }

  /** Writes the record of the current log entry, if it has an author. */
  endEntry(): void {
    const last = this.#runs.at(-1)?.last;
    if (last === undefined) return;
    // A run takes three varints and the name, in which each UTF-16 code unit becomes at most three bytes.
    let maxBytes = 0;
    for (const { user } of this.#runs) maxBytes += 3 * (MAX_VARINT_BYTES + user.length);
    const value = Buffer.allocUnsafe(maxBytes);
    let at = 0;
    for (const run of this.#runs) {
      // The varints are how far before `last` the run starts, its length minus one, and the length of the name.
      at = writeVarint(value, writeVarint(value, at, last - run.first), run.last - run.first);
      at = writeVarint(value, at, Buffer.byteLength(run.user));
      at += value.write(run.user, at);
    }
    this.#spaces.writer.put(this.#spaces.meta, recordKey(last), value.subarray(0, at));
    this.#runs = [];
  }

  /**
   * Returns the user who created a revision, or undefined if that is not known. Throws `StoreError` with code `corrupt`
   * on a malformed record.
   */
  of(revision: number): string | undefined {
    const covers = ({ first, last }: Run): boolean => first <= revision && revision <= last;
    return (this.#runs.find(covers) ?? this.#recordFrom(revision).find(covers))?.user;
  }

  /** Deletes the records that have only revisions before `revision`. */
  forget(revision: number): void {
    // Starting at the oldest record keeps the range tombstones from overlapping.
    const oldest = this.#recordFrom(0).at(-1)?.last ?? Infinity;
    if (oldest < revision) this.#spaces.writer.deleteRange(this.#spaces.meta, recordKey(oldest), recordKey(revision));
  }

  /** Loads what `of` reads for a revision, or what `forget` reads for 0. */
  prefetch(revision: number): Prefetch {
    return prefetchFirst(this.#spaces.meta, firstFrom(revision));
  }

  /** Returns the runs of the first record that ends at or after `revision`. */
  #recordFrom(revision: number): Run[] {
    const records = this.#spaces.meta.iterator(firstFrom(revision));
    try {
      return records.next() ? decodeRuns(Number(Buffer.from(records.key).readBigUInt64BE(PREFIX.length)), records.value) : [];
    } finally {
      records.close();
    }
  }
}

function firstFrom(revision: number): RangeOptions {
  return { gte: recordKey(revision), lte: recordKey(Number.MAX_SAFE_INTEGER), limit: 1 };
}

function decodeRuns(lastOfEntry: number, value: Uint8Array): Run[] {
  const runs: Run[] = [];
  const reader = new VarintReader(value);
  while (!reader.done) {
    const first = lastOfEntry - reader.varint();
    runs.push({ first, last: first + reader.varint(), user: fromUtf8(reader.take(reader.varint())) });
    if (!reader.ok) throw new StoreError('corrupt', `failed to decode the authors of the revisions up to ${lastOfEntry}`);
  }
  return runs;
}

function recordKey(revision: number): Buffer {
  const key = Buffer.allocUnsafe(PREFIX.length + 8);
  key.set(PREFIX);
  key.writeUInt32BE(Math.floor(revision / 2 ** 32), PREFIX.length);
  key.writeUInt32BE(revision >>> 0, PREFIX.length + 4);
  return key;
}
