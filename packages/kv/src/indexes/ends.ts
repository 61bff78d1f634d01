// Reads both ends of a range, as a sample. To read a range in reverse, etcd loads and sorts all of it. To count one, it loads nothing.
import { prefixEnd } from '@distrokv/base';
import type { Call } from '../call.ts';
import { type Range, narrow, successor } from '../key-range.ts';
import type { Session } from '../session.ts';
import { nextPageSize, scanRange } from '../spaces/listing.ts';
import type { Stored } from '../spaces/reads.ts';

/** The longest range that etcd is asked to sort, in samples. */
const SORTED_SAMPLES = 32;
const LATEST = { isLatest: true } as const;

export interface Head {
  readonly range: Range | undefined;
  readonly limit: number;
  readonly pairs: readonly Stored[];
  /** On etcd, the number of keys in the range. DistroKV stops counting at the limit. */
  readonly count: number;
}

export async function readHead(session: Session, range: Range | undefined, limit: number, call: Call): Promise<Head> {
  const head = { range, limit, pairs: [] as Stored[], count: 0 };
  for await (const { pairs, counted = 0 } of scanRange(session, range, { limit, ...call }, LATEST)) {
    head.pairs.push(...pairs);
    head.count ||= counted;
  }
  return head;
}

/** Returns the head and as many pairs from the end. On etcd, the end of a long range is left out unless `searches` is set. */
export async function withTail(session: Session, { range, limit, pairs, count }: Head, searches: boolean, call: Call): Promise<Stored[]> {
  const ends = [...pairs];
  if (range === undefined || pairs.length < limit) return ends;
  const most = limit + SORTED_SAMPLES * Math.min(limit, nextPageSize(pairs));
  if (count > most && !searches) return ends;
  const tail = count > most ? await findTail(session, { ...range, key: (pairs[0] as Stored).key }, limit, most, call) : range;
  for await (const page of scanRange(session, tail, { limit, reverse: true, ...call }, LATEST)) ends.push(...page.pairs);
  return ends;
}

/**
 * Returns an end of `range` that has between `fewest` and `most` keys. The range must start at a key, and have more than `most`.
 *
 * Each round is a binary search for the shortest prefix of the first key whose keys can all be skipped. That prefix grows with each
 * round, so the number of requests is logarithmic unless the keys are prefixes of each other.
 */
async function findTail(session: Session, range: Range, fewest: number, most: number, call: Call): Promise<Range> {
  let shorter: Range | undefined;
  for (let low = 0, high = 8 * range.key.length; low <= high;) {
    const bit = (low + high) >> 1;
    const from = skipPrefix(range.key, bit);
    const { value } = await scanRange(session, from && narrow(range, from), { limit: 1, ...call }, { keysOnly: true }).next();
    const [first, count] = [value?.pairs[0], value?.counted ?? 0];
    if (first === undefined || count < fewest) low = bit + 1;
    else if (count <= most) return { ...range, key: first.key };
    else [shorter, high] = [{ ...range, key: first.key }, bit - 1];
  }
  // If not even the first key can be skipped, the others have just been deleted.
  return shorter === undefined ? range : findTail(session, shorter, fewest, most, call);
}

/** Returns the first key after all those that equal `key` up to and including a bit. A bit beyond its end skips only `key` itself. */
function skipPrefix(key: Uint8Array, bit: number): Uint8Array | undefined {
  const last = bit >> 3;
  if (last === key.length) return successor(key);
  return prefixEnd(key.subarray(0, last + 1).map((byte, i) => (i === last ? byte | (0x7f >> (bit & 7)) : byte)));
}
