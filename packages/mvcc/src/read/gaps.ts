// Remembers *gaps*: long stretches of the keyspace in which every key is deleted.
//
// A deleted key stays in the engine until history compaction, and a scan has to step over it. A queue or a set of
// short-lived objects leaves millions of them beside a few live keys. The first scan that crosses such a stretch records
// it here, and later scans of any range, in either direction, seek past it (key-scan.ts).
//
// A gap describes one revision. Before it is used at another, it is split at the keys that exist there (turnover.ts).
//
// Invariant: at the gap's revision, no live key lies strictly between `low` and `high`.
import { type Revision, compareBytes } from '@distrokv/base';
import type { Steps } from '../steps.ts';
import type { Turnover } from './turnover.ts';

/** Shorter gaps are not worth a cache entry. Costs are measured in entries that an iterator visits. */
const MIN_SCAN_COST = 1000;
const MAX_GAPS = 256;
const MAX_KEY_BYTES = 4096;

export interface Gap {
  readonly low: Uint8Array;
  readonly high: Uint8Array;
  readonly at: Revision;
  /** The estimated cost of scanning the gap. */
  readonly scanCost: number;
}

export class Gaps {
  readonly #turnover: Turnover;
  /** The gaps do not overlap. They are ordered from least to most recently used. */
  #gaps: Gap[] = [];

  constructor(turnover: Turnover) {
    this.#turnover = turnover;
  }

  all(): Iterable<Gap> {
    return this.#gaps;
  }

  /** Returns a gap at revision `at` that begins at or before `key` and extends past it, in the given direction. */
  *around(key: Uint8Array, at: Revision, reverse: boolean): Steps<Gap | undefined> {
    const isAround = ({ low, high }: Gap): boolean =>
      reverse ? compareBytes(low, key) < 0 && compareBytes(key, high) <= 0 : compareBytes(low, key) <= 0 && compareBytes(key, high) < 0;
    const cached = this.#gaps.find(isAround);
    if (cached === undefined) return undefined;
    const range = { from: Buffer.concat([cached.low, Uint8Array.of(0)]), to: cached.high, single: false };
    const addedKeys = yield* this.#turnover.addedKeys(range, cached.at, at);
    if (addedKeys === undefined) {
      this.#gaps = this.#gaps.filter((gap) => gap !== cached);
      return undefined;
    }
    // Narrow the gap to the nearest added keys on both sides of `key`. If `key` itself was added, the scan has already passed it, so it
    // becomes the low end in a forward scan, and the high end in a reverse one.
    let { low, high } = cached;
    for (const added of addedKeys) {
      if (compareBytes(added, key) < (reverse ? 0 : 1)) low = compareBytes(added, low) > 0 ? added : low;
      else if (compareBytes(added, high) < 0) high = added;
    }
    return { low, high, at, scanCost: cached.scanCost };
  }

  /**
   * Records a gap in place of what it overlaps. The rest of those gaps is kept: a scan that has reached a new key in a gap
   * needs it next.
   */
  add(gap: Gap): void {
    const { low, high, at, scanCost } = gap;
    if (scanCost < MIN_SCAN_COST || low.length + high.length > MAX_KEY_BYTES || !this.#turnover.isComplete(at)) return;
    // The copies keep the cache from holding on to larger buffers.
    const added = { ...gap, low: new Uint8Array(low), high: new Uint8Array(high) };
    this.#gaps = [...this.#gaps.flatMap((other) => partsOutside(other, added)), added].slice(-MAX_GAPS);
  }
}

function partsOutside(gap: Gap, { low, high }: Gap): Gap[] {
  if (compareBytes(gap.high, low) <= 0 || compareBytes(high, gap.low) <= 0) return [gap];
  return [
    { ...gap, high: low },
    { ...gap, low: high },
  ].filter((part) => compareBytes(part.low, part.high) < 0);
}
