// Finds the end of a long range on etcd, which would load and sort all of it to read it in reverse. To count a range, it loads nothing.
import { prefixEnd } from '@distrokv/base';
import type { Call } from '../call.ts';
import { type Range, narrow, successor } from '../key-range.ts';
import type { Session } from '../session.ts';
import { scanRange } from '../spaces/listing.ts';

/**
 * Returns an end of `range` that has between `fewest` and `most` keys. The range must start at a key, and have more than `most`.
 *
 * Each round is a binary search for the shortest prefix of the first key whose keys can all be skipped. That prefix grows with each
 * round, so the number of requests is logarithmic unless the keys are prefixes of each other.
 */
export async function findTail(session: Session, range: Range, fewest: number, most: number, call: Call): Promise<Range> {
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
