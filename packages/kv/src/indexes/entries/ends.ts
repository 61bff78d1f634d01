// Reads both ends of a range, as a sample. To read a range in reverse, etcd loads and sorts all of it. To count one, it loads nothing.
//
// `migrate` checks a sample from each end of the space and of its indexes (mismatches.ts).
// DistroKV reads the end directly. On etcd, a long range is first narrowed to a short end by counting, and only that is reversed.
//
// For example, take a sample of 100 from the keys "0000" to "9999", so that etcd may sort at most 3,300 keys. `findTail` looks for a
// start after which 100 to 3,300 keys remain. It knows only the first key, so it tries to skip all keys that share a prefix with that:
//
//   skip what starts with "00"    from "0100", 9,900 keys remain: too many, so try a shorter prefix, which skips more
//   skip what starts with "0"     from "1000", 9,000 keys remain: still too many
//   skip its first 4 bits         all digits share them, so no key remains: too few, so try a longer prefix
//   skip its first 6 bits         from "4000", 6,000 keys remain: too many
//   skip its first 5 bits         from "8000", 2,000 keys remain: this end is read in reverse
//
// That is why the search goes by bits: no prefix of whole bytes lies between "0" and the empty one, which skips every key.
import { prefixEnd } from '@distrokv/base';
import type { Call } from '../../api/call.ts';
import { type Range, narrow, successor } from '../../common/key-range.ts';
import type { Session } from '../../session/session.ts';
import { nextPageSize, scanRange } from '../../spaces/listing.ts';
import type { Stored } from '../../spaces/reads.ts';

/** A sample has this many keys from each end of a range, or as many as make a page if the records are large. */
const SAMPLE_KEYS = 32;
/** The longest range that etcd is asked to sort, in samples. */
const SORTED_SAMPLES = 32;
const LATEST = { isLatest: true } as const;

interface Head {
  readonly range: Range | undefined;
  readonly limit: number;
  readonly pairs: readonly Stored[];
  /** On etcd, the number of keys in the range. DistroKV stops counting at the limit. */
  readonly count: number;
}

/** Returns the ends of each range. The first range has the records, and the others the entries of an index each. */
export async function readEnds(session: Session, ranges: readonly (Range | undefined)[], call: Call): Promise<Stored[][]> {
  const { pairs: first } = await readHead(session, ranges[0], 1, call);
  if (first.length === 0) return [];
  const heads = await Promise.all(ranges.map((range) => readHead(session, range, Math.min(SAMPLE_KEYS, nextPageSize(first)), call)));
  // If each record has one entry in each index, equal counts show that none was left out, which saves the search.
  const searches = heads.length === 1 || heads.some(({ count }) => count !== heads[0]?.count);
  return Promise.all(heads.map((head) => withTail(session, head, searches, call)));
}

async function readHead(session: Session, range: Range | undefined, limit: number, call: Call): Promise<Head> {
  const head = { range, limit, pairs: [] as Stored[], count: 0 };
  for await (const { pairs, counted = 0 } of scanRange(session, range, { limit, ...call }, LATEST)) {
    head.pairs.push(...pairs);
    head.count ||= counted;
  }
  return head;
}

/** Returns the head and as many pairs from the end. On etcd, the end of a long range is left out unless `searches` is set. */
async function withTail(session: Session, { range, limit, pairs, count }: Head, searches: boolean, call: Call): Promise<Stored[]> {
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
