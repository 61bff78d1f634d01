// Records when log entries were committed, for point-in-time restore. Entries carry no timestamps, so once a second
// every member takes a mark: the current time and applied index. Followers take marks too, because the next leader must
// date the entries that the previous leader did not ship.
import type { Clock } from '@distrokv/env';
import type { Store } from '@distrokv/mvcc';
import type { Replica } from '../../../consensus/replica/replica.ts';
import type { Mark } from '../target/catalog.ts';

/**
 * The limit on marks kept while the target is unreachable. Older marks are dropped, and a restore to a time in that
 * period is then rejected.
 */
const MAX_MARKS = 10_000;

export interface ConfirmedMark extends Mark {
  /** No later entry was acknowledged before this time. */
  readonly confirmedMs: number;
  /** `confirmedMs` on the monotonic clock. */
  readonly confirmedAtMs: number;
}

export class TimeMarks {
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #replica: Pick<Replica, 'linearize'>;
  /** Sorted by index, with at most one mark per index. */
  #marks: ConfirmedMark[] = [];

  constructor(clock: Clock, store: Store, replica: Pick<Replica, 'linearize'>) {
    this.#clock = clock;
    this.#store = store;
    this.#replica = replica;
  }

  /**
   * Takes a mark. It goes through a read barrier, so that a deposed leader cannot claim that nothing was written.
   * Rejects if there is no quorum.
   */
  async take(): Promise<ConfirmedMark> {
    const [confirmedMs, confirmedAtMs] = [Math.floor(this.#clock.wallMs()), this.#clock.monotonicMs()];
    await this.#replica.linearize();
    return this.#add(confirmedMs, confirmedAtMs);
  }

  /**
   * Takes a mark without a quorum. Applied entries are committed, but others may have been acknowledged elsewhere, so
   * the mark confirms no more than the previous one did.
   */
  takeLocal(): ConfirmedMark {
    const last = this.#marks.at(-1);
    return this.#add(last?.confirmedMs ?? 0, last?.confirmedAtMs ?? -Infinity);
  }

  #add(confirmedMs: number, confirmedAtMs: number): ConfirmedMark {
    const { state, watches } = this.#store;
    const last = this.#marks.at(-1);
    const isNew = last?.index !== state.appliedIndex;
    const timeMs = isNew ? Math.ceil(this.#clock.wallMs()) : last.timeMs;
    // Use the last published revision, because the store's own revision may be in the middle of the next entry.
    const mark = { index: state.appliedIndex, revision: watches.revision, timeMs, confirmedMs, confirmedAtMs };
    if (!isNew) this.#marks.pop();
    if (this.#marks.push(mark) > MAX_MARKS) this.#marks.shift();
    return mark;
  }

  /** Returns the marks after the entry `index`, and the last mark at or before it. */
  around(index: number): { readonly before: ConfirmedMark | undefined; readonly after: readonly ConfirmedMark[] } {
    return { before: this.#marks.findLast((mark) => mark.index <= index), after: this.#marks.filter((mark) => mark.index > index) };
  }

  /** Drops the marks that are not needed now that the entries up to `index` are in the backup. */
  dropShipped(index: number): void {
    const { before, after } = this.around(index);
    this.#marks = before ? [before, ...after] : [...after];
  }
}
