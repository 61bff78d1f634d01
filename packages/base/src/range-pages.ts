// Reads a range of keys a page at a time, as the etcd API requires: each request starts past the last key of the one before.
import { successor } from './bytes.ts';

/** The keys from `key` up to, but not including, `rangeEnd`. */
export interface PagedRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export interface RangePage {
  readonly kvs: readonly { readonly key: Uint8Array }[];
  /** Whether the request's limit has cut off further keys. */
  readonly more: boolean;
}

/** Returns the part of a range that a read in that direction has yet to pass after the key `last`. */
export function rangePast({ key, rangeEnd }: PagedRange, last: Uint8Array, isDescending = false): PagedRange {
  return isDescending ? { key, rangeEnd: last } : { key: successor(last), rangeEnd };
}

/**
 * Yields the pages that `read` returns for what is left of the range. `read` chooses their sizes and their revisions. A
 * caller that reads backward, or skips keys, passes its own `past`.
 */
export async function* readPages<Page extends RangePage>(
  whole: PagedRange,
  read: (rest: PagedRange) => Promise<Page>,
  past: (range: PagedRange, last: Uint8Array) => PagedRange = rangePast,
): AsyncGenerator<Page, void, undefined> {
  for (let range = whole; ;) {
    const page = await read(range);
    yield page;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    range = past(range, last.key);
  }
}
