// The stored form of a counter: a safe integer in decimal, which the codecs `json` and `text` both read. The server
// applies the same rules (mvcc/src/apply/key-change-applier.ts).
import { equalBytes, messageOf, quote, utf8 } from '@distrokv/base';
import { type Codec, decodeBorrowed, encodeWith } from './codecs/codec.ts';
import { KvError } from './errors.ts';

/** A sign and the 16 digits of the largest safe integer. */
const MAX_COUNTER_BYTES = 17;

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

/**
 * Returns an error if `codec` would not read `count` back. The server knows no codec, and reading every counter first would
 * double the cost of an increment. Callers therefore check the amount, and read the counter only if the codec rejects that.
 */
export function misreading<V>(codec: Codec<V>, count: number): TypeError | undefined {
  try {
    const stored = encodeCounter(count);
    const read = decodeBorrowed(codec, stored);
    if (typeof read === 'object' ? equalBytes(encodeWith(codec, read), stored) : String(read) === String(count)) return undefined;
    throw new TypeError(`it would return ${String(read)}`);
  } catch (cause) {
    const problem = `increment: a counter is decimal text, and this space's codec does not read ${count} back (${messageOf(cause)})`;
    return new TypeError(`${problem}; keep counters in a space of json(), or call update`, { cause });
  }
}

/** Like `addToCounter`, but also throws if `codec` would not read the sum. */
export function addChecked(
  { key, by, codec }: { key: Uint8Array; by: number; codec: Codec<unknown> },
  stored: Uint8Array | undefined,
): Uint8Array {
  const count = addToCounter(key, stored, by);
  const error = misreading(codec, count);
  if (error !== undefined) throw error;
  return encodeCounter(count);
}

export function notACounter(key: Uint8Array): KvError {
  return new KvError('unreadable', `cannot increment ${quote(key)}: its value is not an integer; set or delete the key first`, { key });
}

export function counterOverflow(key: Uint8Array): KvError {
  const message = `cannot increment ${quote(key)}: the result would lie outside ±${Number.MAX_SAFE_INTEGER}; nothing was written`;
  return new KvError('too-large', message, { key });
}
