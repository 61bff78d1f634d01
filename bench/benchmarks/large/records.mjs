// The data set of `large`. A record's key and value follow from its number, so a client can check every read, and has
// nothing to remember.
import { createCipheriv } from 'node:crypto';

/** @typedef {{ keys: number, valueBytes: number }} Dataset */

export const PREFIX = '/records/';
export const PREFIX_END = '/records0';
/** Up to this many records have distinct keys. */
export const MAX_KEYS = 2 ** 32;
/** The number of keys in a page of a listing. */
export const PAGE_KEYS = 500;

/** It is odd, so multiplying by it permutes the 32-bit integers. */
const SCATTER = 2_654_435_761;
const NOISE_BYTES = 16 << 20;

/** Consecutive numbers have IDs that are far apart. @param {number} index */
export const idOf = (index) => (Math.imul(index, SCATTER) >>> 0).toString(16).padStart(8, '0');

/** @param {number} index */
export const keyOf = (index) => PREFIX + idOf(index);

/** @param {Dataset} dataset */
export function recordsOf({ keys, valueBytes }) {
  // A cipher's key stream does not compress, and is the same in every process.
  const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(NOISE_BYTES + valueBytes));

  /** An odd step visits every offset before it repeats one. @param {number} index */
  function valueOf(index) {
    const start = (index * (valueBytes | 1)) % NOISE_BYTES;
    return noise.subarray(start, start + valueBytes);
  }

  return {
    valueOf,
    anyIndex: () => Math.floor(Math.random() * keys),
    /** @type {(index: number, value: Uint8Array | undefined) => void} */
    check: (index, value) => {
      if (value === undefined || !valueOf(index).equals(value)) throw new Error(`${keyOf(index)} lacks the value that was written`);
    },
  };
}
