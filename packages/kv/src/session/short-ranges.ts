// The fast path of an embedded store's listings, which replaces their first request.
import type { Timers } from '@distrokv/env';
import type { Range } from '../common/key-range.ts';

/** The fast path settles without the event loop, so a loop of listings must yield after this many. */
const READS_PER_TURN = 16;

export interface ShortRange extends Range {
  readonly limit: number;
  readonly keysOnly: boolean;
  readonly reverse: boolean;
}

/** The key is `bytes[keyStart, start)`, and the value is `bytes[start, end)`. They never change. */
export interface PackedRow {
  readonly bytes: Uint8Array;
  readonly keyStart: number;
  readonly start: number;
  readonly end: number;
  readonly modRevision: number;
  /** These three are 0 in a read with `keysOnly`. */
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface PeekedRange {
  readonly pairs: readonly PackedRow[];
  readonly revision: number;
  readonly more: boolean;
}

/** Synchronously reads a range at the current revision. Returns undefined if the caller must make a regular request. */
export type PeekRange = (range: ShortRange) => PeekedRange | undefined;

export class ShortRanges {
  readonly #peek: PeekRange;
  readonly #timers: Timers;
  /** The reads since one of them let the event loop turn. */
  #reads = 0;

  constructor(peek: PeekRange, timers: Timers) {
    this.#peek = peek;
    this.#timers = timers;
  }

  /** Like `PeekRange`. While one read is yielding, the others make requests, so the member's admission control paces a burst. */
  read(range: ShortRange): Promise<PeekedRange> | undefined {
    const peeked = this.#reads < READS_PER_TURN ? this.#peek(range) : undefined;
    if (peeked === undefined) return undefined;
    if (++this.#reads < READS_PER_TURN) return Promise.resolve(peeked);
    return this.#timers.yield().then(() => {
      this.#reads = 0;
      return peeked;
    });
  }
}
