// The stored form of a counter: a safe integer in decimal, which the codecs `json` and `text` both read. The server
// applies the same rules (mvcc/src/commands/keys.ts).
//
// A codec's schema may set bounds, such as `min(0)`, but does not reveal them. So this file finds them out by decoding sample counts. A
// codec "reads" a count if decoding the stored form succeeds and gives that same count.
import { equalBytes, messageOf, quote, utf8 } from '@distrokv/base';
import { type Codec, decodeBorrowed, encodeWith, isNormalizing } from './codec.ts';
import { KvError } from '../errors/errors.ts';
import { SchemaError, schemaErrorWith } from '../errors/input-errors.ts';

/** A sign and the 16 digits of the largest safe integer. */
const MAX_COUNTER_BYTES = 17;
const SAFE_INTEGER_BITS = 53;

export function checkAmount(by: number): number {
  if (!Number.isSafeInteger(by))
    throw new TypeError(`increment: expected a safe integer to add, got ${typeof by === 'number' ? by : typeof by}`);
  return by;
}

/** Adds to a stored counter, or to 0 if there is none. Throws KvError `unreadable` or `too-large`. */
export function addToCounter(key: Uint8Array, stored: Uint8Array | undefined, by: number): number {
  if (stored === undefined) return addAmounts(key, 0, by);
  const text = stored.length > MAX_COUNTER_BYTES ? '' : String.fromCharCode(...stored);
  const current = Number(text);
  if (!Number.isSafeInteger(current) || String(current) !== text) throw notACounter(key);
  return addAmounts(key, current, by);
}

/** Throws KvError `too-large` if the sum is not a safe integer. */
export function addAmounts(key: Uint8Array, a: number, b: number): number {
  if (!Number.isSafeInteger(a + b)) throw counterOverflow(key);
  return a + b;
}

export function encodeCounter(value: number): Uint8Array {
  return utf8(String(value));
}

/** An increment, and the codec of the space that it was called on. */
export interface CodecIncrement {
  readonly key: Uint8Array;
  readonly by: number;
  readonly codec: Codec<unknown>;
}

/**
 * Returns whether an increment could reach a count that its codec does not read. The server knows no codec, so the client must then check
 * the sum, and the server add under a condition (decisions/0027-rules-for-values.md).
 *
 * Two probes decide this, on the assumption that the valid counts form a range without gaps. `by` itself is the sum if the counter does not
 * exist yet. If the codec also reads the extreme safe integer with the sign of `by`, then no bound lies in that direction, so a valid count
 * stays valid.
 */
export function isBounded({ by, codec }: CodecIncrement): boolean {
  return !reads(codec, by) || !reads(codec, Math.sign(by) * Number.MAX_SAFE_INTEGER);
}

/**
 * Like `addToCounter`, but also throws if the codec would not read the sum. The exception is a stored count that is already out of
 * bounds: it may still be moved toward the valid counts.
 */
export function addChecked({ key, by, codec }: CodecIncrement, stored: Uint8Array | undefined): number {
  const count = addToCounter(key, stored, by);
  const fault = misreading(codec, count);
  if (fault === undefined) return count;
  // `count - by` is the count before the increment. If that was stored and invalid too, allow a step toward valid counts further ahead.
  if (stored !== undefined && !reads(codec, count - by) && hasValidAhead(codec, count, Math.sign(by))) return count;
  const { cause } = fault;
  // The increment is refused, and what remains is to choose the error. The amount is at fault, which is a SchemaError, if both hold:
  // 1. The codec has a schema. That has either rejected the sum, or may have changed it, as a normalizing codec does when it clamps.
  // 2. The codec reads some other count: the previous one, a lower one or a higher one.
  // Otherwise the codec is unfit for counters. That is a mistake of the program, which is a plain TypeError.
  if (
    (cause instanceof SchemaError || isNormalizing(codec)) &&
    (reads(codec, count - by) || hasValidAhead(codec, count, -1) || hasValidAhead(codec, count, 1))
  ) {
    const message = `cannot increment ${quote(key)}: the count would ${describeExcess(codec, count - by, count)} (${messageOf(cause)}); nothing was written`;
    // A schema that clamps the count reports no issue.
    throw schemaErrorWith(message, cause instanceof SchemaError ? cause.issues : [{ message }], cause);
  }
  // The message does not quote a stored count, which may be secret.
  const problem = `increment: a counter is decimal text, and this space's codec does not read ${stored === undefined ? by : 'the count'} back (${messageOf(cause)})`;
  throw new TypeError(`${problem}; keep counters in a space of json() and within the bounds of its schema, or call update`, fault);
}

/** Names the bound between a valid count and an invalid one, which it finds by bisection. */
function describeExcess(codec: Codec<unknown>, valid: number, invalid: number): string {
  const direction = Math.sign(invalid - valid);
  if (!reads(codec, valid)) return 'fail its schema';
  while (Math.abs(invalid - valid) > 1) {
    const middle = valid + Math.trunc((invalid - valid) / 2);
    if (reads(codec, middle)) valid = middle;
    else invalid = middle;
  }
  // A schema that accepts only even numbers, for example, has no bound here.
  if (!reads(codec, valid - direction)) return 'fail its schema';
  return `pass its schema's ${direction < 0 ? 'minimum' : 'maximum'} of ${valid}`;
}

/**
 * Returns whether the codec reads some count beyond `count` in `direction`. It tries counts at doubling distances from `count` and from
 * zero.
 */
function hasValidAhead(codec: Codec<unknown>, count: number, direction: number): boolean {
  const distances = Array.from({ length: SAFE_INTEGER_BITS }, (_, i) => 2 ** i);
  // `distance - 1` gives 0, 1, 3, 7 and so on, which includes zero itself, and `-distance` gives -1, -2, -4 and so on.
  const others = distances.flatMap((distance) => [count + direction * distance, distance - 1, -distance]);
  return others.some((other) => (other - count) * direction > 0 && reads(codec, other));
}

export const reads = (codec: Codec<unknown>, count: number): boolean => misreading(codec, count) === undefined;

/** Returns the reason why `codec` would not read `count` back, if there is one. */
function misreading<V>(codec: Codec<V>, count: number): { readonly cause: unknown } | undefined {
  try {
    const stored = encodeCounter(count);
    const read = decodeBorrowed(codec, stored);
    // An object, such as the array that `bytes` returns, must encode to the stored form again. Any other value is compared as text, so both
    // the number 5 from `json` and the string '5' from `text` pass.
    if (typeof read === 'object' ? equalBytes(encodeWith(codec, read), stored) : String(read) === String(count)) return undefined;
    return { cause: new TypeError('it would return another value') };
  } catch (cause) {
    return { cause };
  }
}

export function notACounter(key: Uint8Array): KvError {
  return new KvError('unreadable', `cannot increment ${quote(key)}: its value is not an integer; set or delete the key first`, { key });
}

export function counterOverflow(key: Uint8Array): KvError {
  const message = `cannot increment ${quote(key)}: the result would lie outside ±${Number.MAX_SAFE_INTEGER}; nothing was written`;
  return new KvError('too-large', message, { key });
}
