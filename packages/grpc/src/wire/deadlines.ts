// Tracks the deadlines of many calls with a single timer. Deadlines within the same few milliseconds share a bucket.
// Most calls end long before their deadline, and cost only an insertion into a set and a removal.
import type { Clock, Timer, Timers } from '@distrokv/env';

/** A deadline is rounded up to a multiple of this, so it never fires early. */
const BUCKET_MS = 8;
/** Empty buckets are not swept while there are fewer buckets than this. A busy connection creates this many in 8 s. */
const MIN_SWEEP_BUCKETS = 1024;

export interface Expirable {
  /** The bucket that holds this item. Only `Deadlines` sets it. */
  bucket: Set<Expirable> | undefined;
  onDeadline(): void;
}

export class Deadlines {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #buckets = new Map<number, Set<Expirable>>();
  /**
   * Empty buckets are swept when the map reaches this size. The timer cannot be relied on for that: it may be hours
   * away, while every 8 ms with a call leaves a bucket behind.
   */
  #sweepThreshold = MIN_SWEEP_BUCKETS;
  #timer: Timer | undefined;
  /** The key of the bucket that the timer is set for. */
  #armedKey = Infinity;

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
  }

  get nowMs(): number {
    return this.#clock.monotonicMs();
  }

  /** Returns the deadline, in whole milliseconds. */
  add(item: Expirable, timeoutMs: number): number {
    const key = Math.ceil((this.#clock.monotonicMs() + timeoutMs) / BUCKET_MS);
    let bucket = this.#buckets.get(key);
    if (bucket === undefined) {
      if (this.#buckets.size >= this.#sweepThreshold) this.#dropEmpty();
      this.#buckets.set(key, (bucket = new Set()));
    }
    bucket.add(item);
    item.bucket = bucket;
    if (key < this.#armedKey) this.#arm(key);
    return key * BUCKET_MS;
  }

  remove(item: Expirable): void {
    item.bucket?.delete(item);
    item.bucket = undefined;
  }

  /** Cancels the timer and discards all deadlines. */
  close(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#armedKey = Infinity;
    this.#buckets.clear();
  }

  #dropEmpty(): void {
    for (const [key, bucket] of this.#buckets) if (bucket.size === 0) this.#buckets.delete(key);
    this.#sweepThreshold = Math.max(MIN_SWEEP_BUCKETS, 2 * this.#buckets.size);
  }

  #arm(key: number): void {
    this.#timer?.cancel();
    this.#armedKey = key;
    const delayMs = Math.max(0, key * BUCKET_MS - this.#clock.monotonicMs());
    this.#timer = this.#timers.after(Math.min(delayMs, 2 ** 31 - 1), () => this.#fire());
  }

  #fire(): void {
    this.#armedKey = Infinity;
    this.#timer = undefined;
    const now = this.#clock.monotonicMs() / BUCKET_MS;
    let next = Infinity;
    for (const [key, bucket] of this.#buckets) {
      if (key <= now) {
        this.#buckets.delete(key);
        for (const item of bucket) {
          item.bucket = undefined;
          item.onDeadline();
        }
      } else if (bucket.size === 0) this.#buckets.delete(key);
      else if (key < next) next = key;
    }
    if (next < this.#armedKey) this.#arm(next);
  }
}
