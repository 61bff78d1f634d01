// The stored form of a counter: a safe integer in decimal, which the codecs `json` and `text` both read. The server
// applies the same rules (mvcc/src/apply/key-change-applier.ts).
import { equalBytes, messageOf, quote, utf8 } from '@distrokv/base';
import { type Codec, readsCounters } from './codecs/codec.ts';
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

/** Throws a TypeError if a space would not read the counter back as `count`. */
export type CounterCheck = (count: number) => void;

/** Returns undefined if the codec needs no check. Otherwise the client must compute each count, to check it before it is written. */
export function counterCheckOf<V>(codec: Codec<V>): CounterCheck | undefined {
  if (readsCounters(codec)) return undefined;
  return (count) => {
    try {
      const read = codec.decode(encodeCounter(count));
      const isSame = typeof read === 'object' ? equalBytes(codec.encode(read), encodeCounter(count)) : String(read) === String(count);
      if (!isSame) throw new TypeError(`it would return ${String(read)}`);
    } catch (cause) {
      const problem = `increment: a counter is decimal text, and this space's codec does not read ${count} back (${messageOf(cause)})`;
      throw new TypeError(`${problem}; keep counters in a space of json(), or call update`, { cause });
    }
  };
}

export function notACounter(key: Uint8Array): KvError {
  return new KvError('unreadable', `cannot increment ${quote(key)}: its value is not an integer; set or delete the key first`, { key });
}

export function counterOverflow(key: Uint8Array): KvError {
  const message = `cannot increment ${quote(key)}: the result would lie outside ±${Number.MAX_SAFE_INTEGER}; nothing was written`;
  return new KvError('too-large', message, { key });
}
