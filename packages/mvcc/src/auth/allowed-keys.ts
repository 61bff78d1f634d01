// The set of keys that a user may read, or may write. It is the union of the user's permission ranges, stored as sorted
// spans that neither overlap nor touch. A request is allowed if the union covers it, even if no single permission does.
import { EMPTY, compareBytes, partitionPoint } from '@distrokv/base';
import type { authpb } from '@distrokv/proto';
import { isZeroByte, keyAfter } from '../key-range.ts';

/** The half-open key interval [from, to). An undefined `to` means that there is no upper bound. */
export interface Span {
  readonly from: Uint8Array;
  readonly to: Uint8Array | undefined;
}

/**
 * Returns the exclusive end of a range in etcd's notation: an empty `rangeEnd` selects `key` alone, and a single zero
 * byte means no upper bound.
 */
function endOf(key: Uint8Array, rangeEnd: Uint8Array): Uint8Array | undefined {
  if (rangeEnd.length === 0) return keyAfter(key);
  return isZeroByte(rangeEnd) ? undefined : rangeEnd;
}

/** Returns the smaller of two exclusive ends, where undefined is unbounded. */
function minEnd(a: Uint8Array | undefined, b: Uint8Array | undefined): Uint8Array | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareBytes(a, b) < 0 ? a : b;
}

export class AllowedKeys {
  readonly #spans: readonly Span[];

  constructor(permissions: readonly Pick<authpb.Permission, 'key' | 'rangeEnd'>[]) {
    const spans = permissions.map(({ key, rangeEnd }) => ({ from: key, to: endOf(key, rangeEnd) }));
    spans.sort((a, b) => compareBytes(a.from, b.from));
    const merged: { from: Uint8Array; to: Uint8Array | undefined }[] = [];
    for (const span of spans) {
      const last = merged.at(-1);
      if (last === undefined || (last.to !== undefined && compareBytes(span.from, last.to) > 0)) merged.push(span);
      else if (last.to !== undefined && (span.to === undefined || compareBytes(span.to, last.to) > 0)) last.to = span.to;
    }
    this.#spans = merged;
  }

  has(key: Uint8Array): boolean {
    const span = this.#floorSpan(key);
    return span !== undefined && (span.to === undefined || compareBytes(key, span.to) < 0);
  }

  /** Returns whether every possible key in the range is allowed, including keys that do not exist. */
  covers(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    if (rangeEnd.length === 0) return this.has(key);
    const span = this.#floorSpan(key);
    if (span === undefined) return false;
    if (span.to === undefined) return true;
    return !isZeroByte(rangeEnd) && compareBytes(rangeEnd, span.to) <= 0;
  }

  /** Returns the allowed parts of a span, in key order. */
  within({ from, to }: Span): Span[] {
    const parts = this.#spans.map((span) => ({ from: compareBytes(span.from, from) > 0 ? span.from : from, to: minEnd(span.to, to) }));
    return parts.filter((part) => part.to === undefined || compareBytes(part.from, part.to) < 0);
  }

  /** Returns the spans that are not allowed, in key order. */
  gaps(): Span[] {
    const gaps: Span[] = [];
    let from: Uint8Array | undefined = EMPTY;
    for (const span of this.#spans) {
      if (from !== undefined && compareBytes(from, span.from) < 0) gaps.push({ from, to: span.from });
      from = span.to;
    }
    if (from !== undefined) gaps.push({ from, to: undefined });
    return gaps;
  }

  /** Returns the last span that starts at or before `key`. */
  #floorSpan(key: Uint8Array): Span | undefined {
    return this.#spans[partitionPoint(this.#spans, ({ from }) => compareBytes(from, key) <= 0) - 1];
  }
}
