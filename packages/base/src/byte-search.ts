// Substring search over bytes in linear time (Knuth, Morris and Pratt, "Fast Pattern Matching in Strings", 1977).
import { equalBytes, fromUtf8, utf8 } from './bytes.ts';

const UPPER_A = 0x41;
const UPPER_Z = 0x5a;
const TO_LOWER_CASE = 0x20;

/** A pattern that is prepared once, and can then be searched for in any number of byte arrays. */
export class ByteSearch {
  readonly #pattern: Uint8Array;
  /**
   * The KMP prefix function: for each position, the length of the longest proper prefix of the pattern that ends there.
   */
  readonly #prefixTable: Uint32Array;
  /** Maps each byte to the value that it is compared as. This is the identity unless case is ignored. */
  readonly #caseFold: Uint8Array;
  /** Whether the pattern has a letter beyond ASCII whose case is ignored. Only then does a search pay for decoding. */
  readonly #foldsText: boolean;

  constructor(bytes: Uint8Array, ignoreCase = false) {
    const text = ignoreCase ? fromUtf8(bytes) : '';
    // The regex finds a cased letter outside ASCII. The round trip checks that the pattern is valid UTF-8.
    this.#foldsText = /(?!\p{ASCII})\p{Cased}/u.test(text) && equalBytes(utf8(text), bytes);
    const pattern = this.#foldsText ? upperCase(bytes) : bytes;
    this.#caseFold = Uint8Array.from({ length: 256 }, (_, byte) =>
      ignoreCase && byte >= UPPER_A && byte <= UPPER_Z ? byte + TO_LOWER_CASE : byte,
    );
    this.#pattern = pattern.map((byte) => this.#caseFold[byte] as number);
    this.#prefixTable = new Uint32Array(pattern.length);
    for (let at = 1, matched = 0; at < pattern.length; at++) {
      matched = this.#advance(matched, this.#pattern[at] as number);
      this.#prefixTable[at] = matched;
    }
  }

  /** Returns whether the pattern occurs in `bytes` at or after `start`. */
  occursIn(bytes: Uint8Array, start = 0): boolean {
    return this.#foldsText ? this.#scan(upperCase(bytes.subarray(start)), 0) : this.#scan(bytes, start);
  }

  #scan(bytes: Uint8Array, start: number): boolean {
    const patternLength = this.#pattern.length;
    if (patternLength === 0) return true;
    const caseFold = this.#caseFold;
    for (let at = start, matched = 0; at < bytes.length; at++) {
      matched = this.#advance(matched, caseFold[bytes[at] as number] as number);
      if (matched === patternLength) return true;
    }
    return false;
  }

  /** Returns the length of the matched prefix after consuming `byte`, given that `matched` bytes matched before it. */
  #advance(matched: number, byte: number): number {
    let length = matched;
    while (length > 0 && this.#pattern[length] !== byte) length = this.#prefixTable[length - 1] as number;
    return this.#pattern[length] === byte ? length + 1 : length;
  }
}

/** Folds text to upper case. Lower case would not do, because the lower case of a Greek sigma depends on its place in the word. */
function upperCase(bytes: Uint8Array): Uint8Array {
  return utf8(fromUtf8(bytes).toUpperCase());
}
