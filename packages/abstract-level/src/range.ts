// Converts abstract-level's range options to the engine's.
import { EMPTY, compareBytes, successor } from '@distrokv/base';
import type { RangeOptions } from '@distrokv/lsm';
import type { DistroSnapshot } from './snapshot.ts';

/** A range as abstract-level passes it to an implementation, with encoded bounds. */
export interface Range {
  readonly gt?: Uint8Array;
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
  readonly lte?: Uint8Array;
  readonly reverse: boolean;
  readonly snapshot?: DistroSnapshot;
}

/**
 * Returns the engine's options for a range. As in all Level databases, `gte` overrides `gt` and `lte` overrides `lt`.
 */
export function rangeOf({ gt, gte, lt, lte, reverse, snapshot }: Range): RangeOptions {
  return {
    ...(gte === undefined ? gt !== undefined && { gt } : { gte }),
    ...(lte === undefined ? lt !== undefined && { lt } : { lte }),
    ...(snapshot !== undefined && { snapshot: snapshot.snapshot }),
    reverse,
  };
}

/** Returns the range as the half-open interval `[from, to)`. `to` is undefined if there is no upper bound. */
export function boundsOf({ gt, gte, lt, lte }: Range): { readonly from: Uint8Array; readonly to: Uint8Array | undefined } {
  return { from: gte ?? (gt === undefined ? EMPTY : successor(gt)), to: lte === undefined ? lt : successor(lte) };
}

export function isWithin(key: Uint8Array, { gt, gte, lt, lte }: RangeOptions): boolean {
  return (
    (gte === undefined || compareBytes(key, gte) >= 0) &&
    (gt === undefined || compareBytes(key, gt) > 0) &&
    (lte === undefined || compareBytes(key, lte) <= 0) &&
    (lt === undefined || compareBytes(key, lt) < 0)
  );
}
