// The revisions that restores have skipped. The cluster that a restore replaced may have used them, so a client that asks
// for one knows a state that this store has never had. They count as compacted, while the history before them stays readable.
//
// There is one range for each restore since the last history compaction, and all are kept in memory.
import { VarintReader, crc32Pure, utf8, varints } from '@distrokv/base';
import { StoreError } from '../errors.ts';
import type { StoreKeyspaces } from './keyspaces.ts';

const KEY = utf8('skipped');

/** The store went from revision `from` straight to revision `to`. Both are readable, and have the same contents. */
export interface Skip {
  readonly from: number;
  readonly to: number;
}

export class SkippedRevisions {
  /** A checksum of the ranges, or 0 if there are none. */
  sum = 0;
  readonly #spaces: StoreKeyspaces;
  /** In ascending order. */
  #skips: readonly Skip[] = [];

  constructor(spaces: StoreKeyspaces) {
    this.#spaces = spaces;
    const stored = spaces.meta.getSync(KEY);
    if (stored === undefined) return;
    this.#skips = decodeSkips(stored);
    this.sum = crc32Pure(stored);
  }

  /** The ranges that a compaction at `compactRevision` has not made obsolete. */
  after(compactRevision: number): Skip[] {
    return this.#skips.filter(({ to }) => to > compactRevision);
  }

  /** Stores these ranges, if there are any, as a part of the log entry that is committed next. */
  set(skips: readonly Skip[]): void {
    if (skips.length === 0) return;
    const bytes = encodeSkips(skips);
    this.#skips = skips;
    this.sum = crc32Pure(bytes);
    this.#spaces.writer.put(this.#spaces.meta, KEY, bytes);
  }

  /** Returns `revision` itself, or if that was skipped, the revision at which the store went on. */
  resumedAt(revision: number): number {
    const skip = this.#skips.findLast(({ from }) => from < revision);
    return Math.max(revision, skip?.to ?? 0);
  }

  /** Returns the revision that lies `count` revisions before `revision`, if the skipped ones are not counted. */
  countBack(revision: number, count: number): number {
    return this.#skips.reduceRight((result, { from, to }) => (result < to ? result - (to - from) : result), revision - count);
  }
}

export function encodeSkips(skips: readonly Skip[]): Uint8Array {
  return Buffer.concat(skips.map(({ from, to }) => varints(from, to)));
}

/** Throws `StoreError` with code `corrupt`. */
export function decodeSkips(bytes: Uint8Array): Skip[] {
  const skips: Skip[] = [];
  for (const reader = new VarintReader(bytes); !reader.done;) {
    const [from, to] = [reader.varint(), reader.varint()];
    if (!reader.ok || to <= from || from < (skips.at(-1)?.to ?? 1))
      throw new StoreError('corrupt', 'failed to decode the skipped revisions');
    skips.push({ from, to });
  }
  return skips;
}
