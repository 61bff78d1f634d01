// How many bytes each user with a rate limit has written at revisions that are not compacted yet. The proposer uses this
// to keep a tenant within its share of the free space. Every member applies all writes, so it also knows of those that
// came through other members.
//
// A user's writes are grouped into runs, and a history compaction releases the runs that end at or before it. A run is
// stored once it is complete, so a restart or a Raft snapshot forgets less than `RUN_BYTES` per user. Members may thus
// differ slightly, and no command depends on these records. They need no feature level, because an older version
// ignores them. packages/mvcc/FORMAT.md specifies the bytes.
import { VarintReader, concatBytes, fromUtf8, utf8, varints } from '@distrokv/base';
import { StoreError } from '../errors.ts';
import type { StoreKeyspaces } from '../storage/keyspaces.ts';
import { scan } from '../storage/scan.ts';

const PREFIX = utf8('written/');
const RUN_BYTES = 1 << 20;

interface Run {
  lastRevision: number;
  bytes: number;
}

interface Account {
  /** The sum over `runs`. */
  bytes: number;
  /** Oldest first, and never empty. All but the last are complete. */
  runs: Run[];
}

export class HistoryUsage {
  readonly #spaces: StoreKeyspaces;
  readonly #accounts = new Map<string, Account>();
  #compactRevision: number;

  /** Throws `StoreError` with code `corrupt` on a malformed record. */
  constructor(spaces: StoreKeyspaces, compactRevision: number) {
    this.#spaces = spaces;
    this.#compactRevision = compactRevision;
    for (const { key, value } of scan(spaces.meta, PREFIX)) {
      const record = new VarintReader(value);
      const bytes = record.varint();
      if (!record.ok || key.length !== PREFIX.length + 8) throw new StoreError('corrupt', 'failed to decode the history usage of a user');
      const revision = Number(Buffer.from(key).readBigUInt64BE(PREFIX.length));
      // An older version may have compacted the history, and left the record behind.
      if (revision > compactRevision) this.#extend(fromUtf8(value.subarray(record.at)), revision, bytes);
    }
  }

  bytesOf(user: string): number {
    return this.#accounts.get(user)?.bytes ?? 0;
  }

  /** Returns the users that a compaction at `revision` would relieve. */
  relievedBy(revision: number): string[] {
    return [...this.#accounts].filter(([, account]) => oldestOf(account) <= revision).map(([user]) => user);
  }

  /** Charges the writes of a new revision to a user. */
  record(user: string, revision: number, bytes: number): void {
    const run = this.#extend(user, revision, bytes);
    if (run.bytes >= RUN_BYTES)
      this.#spaces.writer.put(this.#spaces.meta, recordKey(revision), concatBytes([varints(run.bytes), utf8(user)]));
  }

  /** Releases the runs that the current log entry has compacted. `revision` is the store's compaction revision. */
  endEntry(revision: number): void {
    if (revision === this.#compactRevision) return;
    this.#compactRevision = revision;
    let oldest = Infinity;
    for (const [user, account] of this.#accounts) {
      if (oldestOf(account) > revision) continue;
      if ((account.runs[0] as Run).bytes >= RUN_BYTES) oldest = Math.min(oldest, oldestOf(account));
      account.runs = account.runs.filter(({ lastRevision }) => lastRevision > revision);
      account.bytes = account.runs.reduce((sum, { bytes }) => sum + bytes, 0);
      if (account.runs.length === 0) this.#accounts.delete(user);
    }
    // Starting at the oldest record keeps the range tombstones from overlapping.
    if (oldest <= revision) this.#spaces.writer.deleteRange(this.#spaces.meta, recordKey(oldest), recordKey(revision + 1));
  }

  #extend(user: string, revision: number, bytes: number): Run {
    let account = this.#accounts.get(user);
    if (account === undefined) this.#accounts.set(user, (account = { bytes: 0, runs: [] }));
    let run = account.runs.at(-1);
    if (run === undefined || run.bytes >= RUN_BYTES) account.runs.push((run = { lastRevision: revision, bytes: 0 }));
    run.lastRevision = revision;
    run.bytes += bytes;
    account.bytes += bytes;
    return run;
  }
}

const oldestOf = ({ runs }: Account): number => (runs[0] as Run).lastRevision;

function recordKey(revision: number): Buffer {
  const key = Buffer.alloc(PREFIX.length + 8);
  key.set(PREFIX);
  key.writeBigUInt64BE(BigInt(revision), PREFIX.length);
  return key;
}
