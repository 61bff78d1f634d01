// The input and output of a point lookup. Both are mutable and are reused from one lookup to the next to avoid
// allocation.
import { EMPTY } from '@distrokv/base';

/** `key[0, keyEnd)` is the internal key and `hash` is its `hashKey`. Entries with a version above `at` are ignored. */
export interface LookupKey {
  key: Uint8Array;
  keyEnd: number;
  hash: number;
  at: number;
}

/**
 * The entry that a lookup has found. The value is meaningful only if `exists` is true. Its bytes are borrowed from a memtable or a
 * cache, so they are valid only until the next read or write.
 */
export class LookupResult {
  /** False if the key is absent or deleted. */
  exists = false;
  /** The value: `bytes[start, end)`. */
  bytes: Uint8Array = EMPTY;
  start = 0;
  end = 0;
  /** How many bytes of the value follow `end` but were not read. It is 0 unless the lookup asked only for the value's prefix. */
  omittedBytes = 0;
  /**
   * Whether the entry stores a handle instead of its value: the location of the value in a value file (table/value-format.ts).
   * `bytes[start, end)` is then that handle, until the reader replaces it with the value or its prefix.
   */
  isHandle = false;
  /**
   * The version at which the entry was written.
   *
   * The initial value is deliberately not a small integer (Smi). The first larger version would otherwise change the field's
   * representation, and V8 would deoptimize the whole read path.
   */
  version: number = Number.MAX_SAFE_INTEGER;

  /** The length of the whole value, even if only its prefix was read. A handle must have been replaced first. */
  get valueLength(): number {
    return this.end - this.start + this.omittedBytes;
  }
}
