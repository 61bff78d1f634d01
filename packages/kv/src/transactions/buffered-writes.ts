// The writes that a transaction has buffered, and how they appear to its own reads.
import { compareBytes } from '@distrokv/base';
import { mvccpb } from '@distrokv/proto';
import { addAmounts, addChecked, addToCounter, encodeCounter, isBounded } from '../codecs/counter.ts';
import { mapKeyOf } from '../common/key-range.ts';
import type { Deletion, Increment, Put } from '../spaces/commit.ts';
import type { CheckedIncrement } from '../spaces/increment.ts';

export type Write = Put | CheckedIncrement | Deletion;

export function keyOf(write: Write): Uint8Array {
  return 'deleteRange' in write ? write.deleteRange.key : write.key;
}

/** Combines an increment with the write that is already buffered for its key. */
export function followedBy(earlier: Write | undefined, increment: CheckedIncrement): Write {
  const { key, by, expiry } = increment;
  if (earlier === undefined) return increment;
  if ('by' in earlier) {
    const sum = { ...earlier, by: addAmounts(key, earlier.by, by) };
    // The two may come from spaces with different codecs.
    return isBounded(sum) ? sum : { ...sum, codec: increment.codec };
  }
  const put = 'deleteRange' in earlier ? { key, value: undefined, expiry } : earlier;
  return { ...put, value: encodeCounter(addChecked(increment, put.value)) };
}

/** Presents a buffered write as a stored key-value pair. An increment is added to `stored`. */
export function asPair(write: Put | Increment, stored?: mvccpb.KeyValue): mvccpb.KeyValue {
  const { key } = write;
  return mvccpb.KeyValue.create({ key, value: 'by' in write ? encodeCounter(addToCounter(key, stored?.value, write.by)) : write.value });
}

/** Overlays the transaction's buffered writes on the pairs that it read. */
export function applyWrites(pairs: readonly mvccpb.KeyValue[], buffered: readonly Write[], reverse: boolean): readonly mvccpb.KeyValue[] {
  if (buffered.length === 0) return pairs;
  const all = new Map(pairs.map((pair) => [mapKeyOf(pair.key), pair]));
  for (const write of buffered) {
    if ('deleteRange' in write) all.delete(mapKeyOf(write.deleteRange.key));
    else all.set(mapKeyOf(write.key), asPair(write, all.get(mapKeyOf(write.key))));
  }
  return [...all.values()].sort((a, b) => (reverse ? -1 : 1) * compareBytes(a.key, b.key));
}
