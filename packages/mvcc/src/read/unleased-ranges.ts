// Remembers the large ranges in which no key has a lease or an expiry, so that a compare of their leases needs no scan.
// The client library sends such a compare whenever it counts the entries of a secondary index (`Index.count`), because it may trust
// only the entries that do not expire.
//
// A range is carried forward to a later revision if no key in it has been given a lease in between. Those keys are logged
// only from the first lookup on, so a store that nobody asks pays nothing.
//
// Invariant: no key of a remembered range has a lease at any revision from `since` to `until`.
import { type Revision, revision } from '@distrokv/base';
import { type KeyRange, rangeId } from '../key-range.ts';
import type { Steps } from '../steps.ts';
import { Turnover } from './turnover.ts';

/** Cheaper scans are not worth a cache entry. Costs are measured in entries that an iterator visits. */
const MIN_SCAN_COST = 256;
const MAX_RANGES = 256;
const MAX_KEY_BYTES = 4096;

export class UnleasedRanges {
  /** Ordered from least to most recently used. */
  readonly #ranges = new Map<string, { readonly since: Revision; readonly until: Revision }>();
  /**
   * The keys that have been given a lease. It is a log of the same kind as that of created and deleted keys, with only additions, so a
   * `countChange` of 0 means that no key of a range has been given one.
   */
  #leased: Turnover | undefined;
  #lastLeasedAt: Revision;

  constructor(now: Revision) {
    this.#lastLeasedAt = now;
  }

  /** Must be called when revision `at` gives a lease to the key `bytes[start, end)`, which had none. */
  onLeased(at: Revision, bytes: Uint8Array, start: number, end: number): void {
    this.#lastLeasedAt = at;
    this.#leased?.add(at, 1, bytes, start, end);
  }

  /** Returns true if no key of the range has a lease at revision `at`, and false if the caller must scan. `at` must be complete. */
  *has(range: KeyRange, at: Revision): Steps<boolean> {
    this.#leased ??= new Turnover({ revision: this.#lastLeasedAt });
    const id = rangeId(range);
    const known = this.#ranges.get(id);
    if (known === undefined || at < known.since) return false;
    const until = revision(Math.max(at, known.until));
    const isUnleased = (yield* this.#leased.countChange(range, known.until, until)) === 0;
    this.#ranges.delete(id);
    if (isUnleased) this.#remember(id, known.since, until);
    return isUnleased;
  }

  /** Records the result of a scan that has followed `has`. */
  add(range: KeyRange, at: Revision, scanCost: number): void {
    if (scanCost >= MIN_SCAN_COST && range.from.length + (range.to?.length ?? 0) <= MAX_KEY_BYTES) this.#remember(rangeId(range), at, at);
  }

  #remember(id: string, since: Revision, until: Revision): void {
    this.#ranges.set(id, { since, until });
    if (this.#ranges.size > MAX_RANGES) this.#ranges.delete(this.#ranges.keys().next().value as string);
  }
}
