// Reads a key range in pages of bounded size.
//
// A server counts all keys of a range, whatever its limit, so pages that each extend to the end of the range would take
// quadratic time. Where many keys are left, the next request therefore covers only the prefix that the last page's keys
// share. Once that prefix is exhausted, the scan continues in the prefix that is one byte shorter. So, unlike in
// `readPages` of `base`, a page without `more` need not be the last.
import { commonPrefix, concatBytes, equalBytes, prefixEnd } from '@distrokv/base';
import type { etcdserverpb as pb, mvccpb } from '@distrokv/client';

/** In the etcd API, this is the smallest key, and as a range end it means no upper bound. */
const ZERO = Uint8Array.of(0);
const FIRST_PAGE_PAIRS = 100;
/** The target size of later pages, estimated from the previous page. */
const PAGE_BYTES = 4 * 1024 * 1024;
const MAX_PAGE_PAIRS = 1000;
/** Up to this many pages, counting a range again costs less than the requests that narrow it. */
const RECOUNTED_PAGES = 8;

export type ReadPage = (key: Uint8Array, page: { readonly rangeEnd: Uint8Array; readonly limit: number }) => Promise<pb.RangeResponse>;

/** Yields every pair with the prefix, in key order. */
export async function* pairsWithPrefix(prefix: Uint8Array, readPage: ReadPage): AsyncGenerator<mvccpb.KeyValue, void, undefined> {
  for await (const page of pagesWithPrefix(prefix, readPage)) yield* page;
}

/** Like `pairsWithPrefix`, a page at a time. */
export async function* pagesWithPrefix(
  prefix: Uint8Array,
  readPage: ReadPage,
): AsyncGenerator<readonly mvccpb.KeyValue[], void, undefined> {
  const end = prefixEnd(prefix) ?? ZERO;
  let key = prefix.length === 0 ? ZERO : prefix;
  let rangeEnd = end;
  for (let limit = FIRST_PAGE_PAIRS; ;) {
    const { kvs, more, count } = await readPage(key, { rangeEnd, limit });
    const last = kvs.at(-1)?.key;
    if (last !== undefined) yield kvs;
    if (!more || last === undefined) {
      if (equalBytes(rangeEnd, end)) return;
      // The narrowed range is exhausted. Continue behind it, up to the end of the next shorter prefix.
      [key, rangeEnd] = [rangeEnd, prefixEnd(rangeEnd.subarray(0, -1)) ?? ZERO];
      continue;
    }
    const first = kvs.length > 1 ? (kvs[0]?.key ?? key) : key;
    if (count > RECOUNTED_PAGES * kvs.length)
      rangeEnd = prefixEnd(last.subarray(0, commonPrefix(first, 0, first.length, last, 0, last.length))) ?? ZERO;
    key = concatBytes([last, ZERO]);
    const bytes = kvs.reduce((sum, pair) => sum + pair.key.length + pair.value.length, 0);
    limit = Math.min(MAX_PAGE_PAIRS, Math.max(1, Math.floor((PAGE_BYTES * kvs.length) / bytes)));
  }
}
