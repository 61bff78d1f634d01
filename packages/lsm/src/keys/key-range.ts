// Converts a caller's range options into internal key bounds for an iterator. Each bound can be specified in several
// ways, and the tightest one applies.
import { compareBytes, prefixEnd } from '@distrokv/base';
import type { RangeOptions } from '../engine.ts';
import { LsmError } from '../errors.ts';

export interface KeyRange {
  /** The range is `[start, end)`, in internal keys. */
  readonly start: Uint8Array;
  readonly end: Uint8Array;
  readonly at: number;
  readonly reverse: boolean;
  /** The maximum number of keys to return. */
  readonly limit: number;
  readonly keysOnly: boolean;
  /** The public API calls this `patient`. */
  readonly nonBlocking: boolean;
}

/** Resolves the options for keyspace `id`. Throws LsmError `invalid` if the limit is not a non-negative integer. */
export function keyRange(id: number, at: number, options: RangeOptions): KeyRange {
  const { gte, gt, lt, lte, prefix, reverse = false, limit = Infinity, keysOnly = false, patient = false } = options;
  if (limit !== Infinity && (!Number.isSafeInteger(limit) || limit < 0))
    throw new LsmError('invalid', `limit must be a non-negative integer, got ${limit}`);
  let start: Uint8Array = Uint8Array.of(id);
  let end: Uint8Array = Uint8Array.of(id + 1);
  const raiseStart = (key: Uint8Array): void => void (start = compareBytes(key, start) > 0 ? key : start);
  const lowerEnd = (key: Uint8Array): void => void (end = compareBytes(key, end) < 0 ? key : end);
  if (gte !== undefined) raiseStart(internalKey(id, gte));
  if (gt !== undefined) raiseStart(keyAfter(id, gt));
  if (lt !== undefined) lowerEnd(internalKey(id, lt));
  if (lte !== undefined) lowerEnd(keyAfter(id, lte));
  if (prefix !== undefined) {
    const first = internalKey(id, prefix);
    raiseStart(first);
    // An internal key starts with an id below 0xff, so its prefix always has an end.
    lowerEnd(prefixEnd(first) as Uint8Array);
  }
  return { start, end, at, reverse, limit, keysOnly, nonBlocking: patient };
}

/**
 * Throws LsmError `invalid` unless a key or value is a byte array. A string would otherwise be stored as zeros of the
 * same length.
 */
export function checkBytes(bytes: Uint8Array): void {
  // The two lengths are equal for byte arrays, but not for strings or wider typed arrays. A number or an object has neither.
  if (typeof bytes?.length === 'number' && bytes.length === bytes.byteLength) return;
  throw new LsmError(
    'invalid',
    `keys and values must be Uint8Arrays, got ${typeof bytes}; use new TextEncoder().encode() to convert a string`,
  );
}

export function internalKey(id: number, key: Uint8Array): Uint8Array {
  checkBytes(key);
  const out = new Uint8Array(key.length + 1);
  out[0] = id;
  out.set(key, 1);
  return out;
}

/** Returns the immediate successor of the internal key for `key`. */
export function keyAfter(id: number, key: Uint8Array): Uint8Array {
  checkBytes(key);
  const out = new Uint8Array(key.length + 2);
  out[0] = id;
  out.set(key, 1);
  return out;
}
