// The conditions under which the server adds to a counter whose new count the client has checked against a schema.
//
// Comparing the counter's revision is always safe. But under a lower bound alone, other processes add without a condition, and
// would starve a decrement. It then compares only the leading digits: if 5 is enough to subtract from, so is every count that
// starts with 5.
import { equalBytes, fromUtf8, quote, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type CodecIncrement, extremeOf, reads } from '../counter.ts';
import { KvError } from '../errors.ts';
import { type Condition, type CounterGuard, unchanged } from './commit.ts';
import type { Stored } from './reads.ts';

/** The amount of each step is the distance of a checked count from the stored one. Without steps, any change is a conflict. */
export function guardOf(key: Uint8Array, stored: Stored | undefined, steps: readonly CodecIncrement[] | undefined): CounterGuard {
  const exact = unchanged(key, stored?.modRevision ?? 0);
  const text = stored === undefined || steps === undefined ? '' : fromUtf8(stored.value);
  for (let length = 1; length <= text.length; length++) {
    const digits = text.slice(0, length);
    const nearest = Number(digits);
    if (nearest && steps?.every(({ codec, by }) => reads(codec, nearest + by) && reads(codec, extremeOf(nearest))))
      return { exact, loose: startsWith(key, digits) };
  }
  return { exact, loose: [exact] };
}

function startsWith(key: Uint8Array, digits: string): Condition[] {
  const start = utf8(digits);
  const justBelow = Uint8Array.of(...start.subarray(0, -1), (start.at(-1) as number) - 1, 0xff);
  const conditionOf = (result: pb.CompareResult, value: Uint8Array): Condition => ({
    compare: pb.Compare.create({ key, result, target: pb.CompareTarget.VALUE, targetUnion: { case: 'value', value } }),
    probe: pb.RangeRequest.create({ key }),
    diagnose: ([pair]) =>
      pair !== undefined && equalBytes(pair.value.subarray(0, start.length), start)
        ? undefined
        : new KvError('conflict', `the counter ${quote(key)} was modified concurrently`, { key, revision: pair?.modRevision ?? 0 }),
  });
  return [conditionOf(pb.CompareResult.GREATER, justBelow), conditionOf(pb.CompareResult.LESS, Uint8Array.of(...start, 0xff))];
}
