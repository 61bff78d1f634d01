// A scan over the live keys of a range at one revision. It reads a value only on request, and seeks past known gaps of
// deleted keys (gaps.ts), so its cost follows what the caller takes from it.
import { type Revision, compareBytes } from '@distrokv/base';
import type { KeyIterator, Keyspace } from '@distrokv/lsm';
import type { KeyRange } from '../key-range.ts';
import { type KeyRecord, decodeRecord, valueBytesOf } from '../storage/record.ts';
import { type Steps, type Work, afterWait } from '../steps.ts';
import type { Gaps } from './gaps.ts';

/**
 * An *empty step* is a call of the iterator that returns without a key, either to wait for the disk or because it has skipped up to
 * this many entries. Each is counted at this cost.
 */
const EMPTY_STEP_COST = 512;

export interface KeyScanOptions {
  readonly at: Revision;
  /** Whether a step may yield a promise instead of blocking on disk I/O. */
  readonly nonBlocking: boolean;
  readonly reverse?: boolean;
  readonly gaps?: Gaps | undefined;
}

/** The stretch without live keys that the scan is in, with both ends in scan order and exclusive. */
interface OpenGap {
  first: Uint8Array;
  last: Uint8Array;
  scanCost: number;
}

export class KeyScan {
  readonly #keys: KeyIterator;
  readonly #options: KeyScanOptions;
  #gap: OpenGap | undefined;
  #emptySteps = 0;

  /** The scan sees the store as it is now. The caller must close it. */
  constructor(kv: Keyspace, { from, to }: Pick<KeyRange, 'from' | 'to'>, options: KeyScanOptions) {
    const { at, reverse = false, nonBlocking } = options;
    this.#keys = kv.iterator({ gte: from, ...(to && { lt: to }), at, reverse, keysOnly: true, patient: nonBlocking });
    this.#options = options;
  }

  /** The estimated cost of the scan so far, in entries. An empty step may also have waited for the disk or skipped a gap. */
  get cost(): number {
    return Math.max(this.#keys.entriesPassed, this.#emptySteps * EMPTY_STEP_COST);
  }

  /** The current key, borrowed until the scan moves. */
  get key(): Uint8Array {
    return this.#keys.key;
  }

  get modRevision(): number {
    return this.#keys.version;
  }

  /** The length of the current key's value, which is known without reading it. */
  get valueBytes(): number {
    return valueBytesOf(this.#keys);
  }

  /** The length of the current key's encoded record, which is known without parsing it. */
  get recordBytes(): number {
    return this.#keys.valueLength;
  }

  /** Moves to the next key and returns whether there is one, or returns steps to run before the next call. */
  advance(): boolean | Steps<void> {
    const found = this.#keys.advance();
    if (typeof found !== 'boolean') return this.#emptyStep(found);
    if (this.#gap !== undefined) this.#closeGap(this.#gap);
    return found;
  }

  /** Returns the current key's record without reading a separated value. Its `value` may be truncated. */
  header(): KeyRecord {
    return decodeRecord(this.#keys.valuePrefix);
  }

  /** Returns the current key's record, with a borrowed value. */
  record(): Work<KeyRecord> {
    const value = this.readRecord();
    return value instanceof Promise ? afterWait(value, () => this.record()) : decodeRecord(value);
  }

  /** Returns the current key's encoded record, which is borrowed, or a promise to wait for before the next call. */
  readRecord(): Uint8Array | Promise<void> {
    return this.#keys.readValue();
  }

  /** Continues at `key`. It may be called only while the scan is on a key. */
  seek(key: Uint8Array): void {
    this.#keys.seek(key);
  }

  close(): void {
    this.#keys.close();
  }

  /**
   * Unless the iterator waits for `pendingRead`, it has skipped many entries without a live key. This then extends the open gap to the
   * iterator's position, and seeks to the end of a known gap there.
   */
  *#emptyStep(pendingRead: Promise<void> | undefined): Steps<void> {
    const { gaps, at, reverse = false } = this.#options;
    this.#emptySteps++;
    // After skipping, the iterator is on the last key that it looked at. There is none right after a seek.
    if (pendingRead === undefined && gaps !== undefined && this.#keys.key.length > 0) {
      const key = Buffer.from(this.#keys.key);
      const gap = (this.#gap ??= { first: key, last: key, scanCost: 0 });
      gap.last = key;
      gap.scanCost += EMPTY_STEP_COST;
      const known = yield* gaps.around(key, at, reverse);
      if (known !== undefined) {
        const [first, last] = reverse ? [known.high, known.low] : [known.low, known.high];
        // The open gap takes over the start of the known one if that comes earlier in scan order.
        if (compareBytes(first, gap.first) < 0 !== reverse) gap.first = first;
        gap.last = last;
        gap.scanCost = Math.max(gap.scanCost, known.scanCost);
        this.#keys.seek(gap.last);
      }
    }
    yield pendingRead;
  }

  /** Records the open gap for later scans, once this one has found a live key or has ended. */
  #closeGap({ first, last, scanCost }: OpenGap): void {
    const { gaps, at, reverse } = this.#options;
    const [low, high] = reverse === true ? [last, first] : [first, last];
    if (compareBytes(low, high) < 0) gaps?.add({ low, high, at, scanCost });
    this.#gap = undefined;
  }
}
