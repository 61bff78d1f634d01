// Counts the live keys that have a lease or an expiry, during a scan of all versions that another check makes anyway.
//
// The check of an index from leases or deadlines to keys has two halves: each entry belongs to a key, and each key has
// its entry. The second half would take another scan of all keys. It follows from the first if there are as many
// entries as keys, because no two valid entries belong to one key.
import { EMPTY, copyRange, ensureCapacity, equalRanges } from '@distrokv/base';
import { KEY_EXPIRY_LEASE } from '@distrokv/proto';
import { RecordHead } from './record.ts';

/** Numbers of live keys. They may be too high, which costs a scan, but are never too low. */
export interface LeaseCounts {
  /** The keys whose lease is `KEY_EXPIRY_LEASE`. */
  readonly expiring: number;
  /** The keys with any other lease. */
  readonly leased: number;
}

export class LeaseCensus {
  /** Undefined until all versions have been added. */
  counts: LeaseCounts | undefined;
  readonly #head = new RecordHead();
  #expiring = 0;
  #leased = 0;
  #lastKey: Uint8Array = EMPTY;
  #lastKeyLength = -1;

  /**
   * Adds a version. They must come in key order, newest first. `record` is at least the record's header, or undefined
   * for a delete. Throws `StoreError` with code `corrupt` if the record of a live key is malformed.
   */
  add(key: Uint8Array, record: Uint8Array | undefined): void {
    if (key.length === this.#lastKeyLength && equalRanges(key, 0, key.length, this.#lastKey, 0, key.length)) return;
    this.#lastKey = ensureCapacity(this.#lastKey, 0, key.length);
    this.#lastKeyLength = copyRange(key, 0, key.length, this.#lastKey, 0);
    if (record === undefined) return;
    this.#head.read(record, 0, record.length);
    const { lease } = this.#head;
    if (lease === KEY_EXPIRY_LEASE) this.#expiring++;
    else if (lease !== 0n) this.#leased++;
  }

  finish(): void {
    this.counts = { expiring: this.#expiring, leased: this.#leased };
  }
}
