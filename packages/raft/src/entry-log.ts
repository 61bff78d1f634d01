// The Raft log as the core sees it: the durable prefix in `LogStorage`, followed by the unstable tail in memory. It
// also tracks the commit index and the applied index.
import { assert, defined } from '@distrokv/base';
import type { LogIndex, Term } from '@distrokv/base';
import { ByteWindow } from './byte-window.ts';
import { countThatFits, dataBytes } from './entry-size.ts';
import { RaftError } from './errors.ts';
import type { Entry } from './messages.ts';
import type { ApplyAhead, LogStorage } from './types.ts';
import { UnstableTail } from './unstable.ts';

/**
 * Invariants:
 * 1. applied ≤ applyingIndex ≤ commit ≤ lastIndex. `applyingIndex` is the last entry that was passed to the driver to
 *    apply. It exceeds `stableIndex` only as far as `ApplyAhead` allows.
 * 2. The commit index never decreases, and committed entries are never replaced (Raft §5.4).
 * 3. Terms never decrease along the log.
 * 4. firstIndex - 1 ≤ applied: the storage discards only applied entries.
 * 5. The storage may lack an applied entry, but never holds a different one at its index.
 */
export class EntryLog {
  readonly #storage: LogStorage;
  readonly #tail: UnstableTail;
  readonly #applying: ByteWindow;
  readonly #maxApplyBytes: number;
  readonly #applyAhead: ApplyAhead | undefined;
  /** The entries that were passed to the driver to apply and are not durable here yet. */
  readonly #ahead: ByteWindow;
  #commit: LogIndex;
  #applyingIndex: LogIndex;
  #applied: LogIndex;

  /** Throws `RaftError` with the code `corrupt-state` if `commit` or `applied` is inconsistent with the storage. */
  constructor(storage: LogStorage, commit: LogIndex, applied: LogIndex, maxApplyBytes: number, applyAhead?: ApplyAhead) {
    const [first, last] = [storage.firstIndex(), storage.lastIndex()];
    if (commit > last) throw new RaftError('corrupt-state', `commit index ${commit} is beyond the last log index ${last}`);
    if (applied > last) throw new RaftError('corrupt-state', `applied index ${applied} is beyond the last log index ${last}`);
    if (applied < first - 1)
      throw new RaftError('corrupt-state', `entries are missing between applied index ${applied} and first log index ${first}`);
    this.#storage = storage;
    this.#tail = new UnstableTail(last);
    this.#applying = new ByteWindow(maxApplyBytes);
    this.#maxApplyBytes = maxApplyBytes;
    this.#applyAhead = applyAhead;
    this.#ahead = new ByteWindow(applyAhead?.maxBytes ?? 0);
    // Applied entries are committed, even if the persisted commit index lags behind.
    this.#commit = commit > applied ? commit : applied;
    this.#applyingIndex = applied;
    this.#applied = applied;
  }

  get firstIndex(): LogIndex {
    return this.#storage.firstIndex();
  }

  get lastIndex(): LogIndex {
    return this.#tail.lastIndex;
  }

  get lastTerm(): Term {
    return defined(this.termAt(this.lastIndex), 'the term of the last entry');
  }

  /** The last index that is durable on this member. */
  get stableIndex(): LogIndex {
    return this.#tail.stableIndex;
  }

  get commit(): LogIndex {
    return this.#commit;
  }

  get applied(): LogIndex {
    return this.#applied;
  }

  /** Returns the term at an index in [firstIndex - 1, lastIndex], or undefined outside that range. */
  termAt(index: LogIndex): Term | undefined {
    if (index <= this.#tail.stableIndex) return this.#storage.termAt(index);
    return this.#tail.entries[index - this.#tail.stableIndex - 1]?.term;
  }

  /**
   * Returns the entries starting at `from`, limited to `maxBytes` of data. The first entry is returned even if it
   * exceeds the limit.
   */
  entriesFrom(from: LogIndex, maxBytes: number): readonly Entry[] {
    assert(from >= this.firstIndex, `entry ${from} must not be before the first log index ${this.firstIndex}`);
    if (from > this.lastIndex) return [];
    const tail = this.#tail.entries;
    const start = from - this.#tail.stableIndex - 1;
    if (start >= 0) return tail.slice(start, start + countThatFits(tail, start, tail.length, maxBytes));
    const end = (this.#tail.stableIndex + 1) as LogIndex;
    const stored = this.#storage.entries(from, end, maxBytes);
    const budget = maxBytes - dataBytes(stored);
    if (stored.length < end - from || tail.length === 0 || (tail[0] as Entry).data.length > budget) return stored;
    return [...stored, ...tail.slice(0, countThatFits(tail, 0, tail.length, budget))];
  }

  /** Returns whether a log that ends with the given entry is at least as up-to-date as this one (Raft §5.4.1). */
  isUpToDate(lastTerm: Term, lastIndex: LogIndex): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /**
   * Returns the greatest index in [low, high] whose term is at most `term`, or `low` if there is none. Terms are
   * sorted, so this is a binary search.
   */
  lastIndexWithTermUpTo(term: Term, low: LogIndex, high: LogIndex): LogIndex {
    let [found, end] = [low, high];
    while (found < end) {
      const middle = (found + Math.ceil((end - found) / 2)) as LogIndex;
      if (defined(this.termAt(middle), `the term of entry ${middle}`) <= term) found = middle;
      else end = (middle - 1) as LogIndex;
    }
    return found;
  }

  /** Appends one or more contiguous entries, replacing the log from the first entry's index onward. */
  append(entries: readonly Entry[]): void {
    const { index, term } = entries[0] as Entry;
    assert(index > this.#commit, `log 2: cannot replace entry ${index}, because the commit index is ${this.#commit}`);
    const previousTerm = defined(this.termAt((index - 1) as LogIndex), `the term of entry ${index - 1}`);
    assert(previousTerm <= term, 'log 3: terms must not decrease');
    this.#tail.append(entries);
  }

  /** Advances the commit index to `index`. Returns whether it changed. */
  commitTo(index: LogIndex): boolean {
    if (index <= this.#commit) return false;
    assert(index <= this.lastIndex, `log 1: cannot commit entry ${index}, because the last index is ${this.lastIndex}`);
    this.#commit = index;
    return true;
  }

  get hasUnwritten(): boolean {
    return this.#tail.hasUnwritten;
  }

  get writing(): boolean {
    return this.#tail.writing;
  }

  /** The id of the last write that is durable, or 0. */
  get durableWriteId(): number {
    return this.#tail.durableWriteId;
  }

  beginWrite(): { readonly id: number; readonly entries: readonly Entry[] } {
    return this.#tail.beginWrite();
  }

  /** Records that write `id` and all earlier writes are durable. They must already be visible in the storage. */
  persisted(id: number): void {
    const last = this.#tail.persisted(id);
    if (last === undefined) return;
    const { index, term } = last;
    this.#ahead.release(index);
    assert(this.#storage.termAt(index) === term, `persisted entry ${index} of term ${term} must be visible in the storage`);
  }

  get hasCommitted(): boolean {
    if (this.#applyingIndex >= this.#commit || (!this.#applying.empty && this.#applying.available === 0)) return false;
    return this.#applyingIndex < this.stableIndex || this.#aheadEntryAfter(this.#applyingIndex) !== undefined;
  }

  /** Returns the next batch of committed entries to apply. It is empty if there are none or the apply window is full. */
  takeCommitted(): readonly Entry[] {
    if (!this.hasCommitted) return [];
    const budget = Math.min(this.#applying.available, this.#maxApplyBytes);
    const page = this.#applyingIndex < this.stableIndex ? this.#readStable(budget) : this.#takeAhead(budget);
    this.#applyingIndex = defined(page.at(-1), 'the next committed entry').index;
    this.#applying.add(this.#applyingIndex, dataBytes(page));
    return page;
  }

  #readStable(maxBytes: number): readonly Entry[] {
    const end = Math.min(this.#commit, this.stableIndex) + 1;
    return this.#storage.entries((this.#applyingIndex + 1) as LogIndex, end as LogIndex, maxBytes);
  }

  #takeAhead(maxBytes: number): readonly Entry[] {
    const page: Entry[] = [];
    let bytes = 0;
    for (let entry = this.#aheadEntryAfter(this.#applyingIndex); entry !== undefined; entry = this.#aheadEntryAfter(entry.index)) {
      bytes += entry.data.length;
      if (bytes > maxBytes && page.length > 0) break;
      this.#ahead.add(entry.index, entry.data.length);
      page.push(entry);
    }
    return page;
  }

  /** Returns the unstable entry that follows `index`, if it may be applied before it is durable here. */
  #aheadEntryAfter(index: LogIndex): Entry | undefined {
    if (this.#applyAhead === undefined || index >= this.#commit || this.#tail.isOverwriting) return undefined;
    const entry = this.#tail.entries[index - this.stableIndex] as Entry;
    return entry.data.length <= this.#ahead.available && this.#applyAhead.allows(entry) ? entry : undefined;
  }

  appliedTo(index: LogIndex): void {
    assert(
      index >= this.#applied && index <= this.#applyingIndex,
      `log 1: applied index ${index} must be between ${this.#applied} and ${this.#applyingIndex}`,
    );
    this.#applied = index;
    this.#applying.release(index);
    assert(this.firstIndex - 1 <= this.#applied, 'log 4: the storage must not discard unapplied entries');
  }
}
