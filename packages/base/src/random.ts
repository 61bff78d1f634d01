// A seeded pseudorandom number generator, xoshiro128** (Blackman and Vigna 2018). A seed gives the same sequence on
// every machine, so tests, simulations and jittered timeouts can be replayed.

/** A source of random numbers. Packages below `server` must get all their randomness through this interface. */
export interface Random {
  /** Returns an integer in [0, 2^32). */
  uint32(): number;
  /** Returns a number in [0, 1). */
  float(): number;
  /** Returns an integer in [0, n). `n` must be in [1, 2^32]. */
  below(n: number): number;
  /** Returns an integer between `low` and `high`, inclusive. */
  between(low: number, high: number): number;
  /** Returns true with probability `p`. */
  chance(p: number): boolean;
  /** Returns a new array of random bytes. */
  bytes(length: number): Uint8Array;
}

/** Builds a `Random` from a generator of unsigned 32-bit integers. */
export function randomFrom(uint32: () => number): Random {
  const float = (): number => uint32() / 0x1_0000_0000;
  const below = (n: number): number => Math.floor(float() * n);
  return {
    uint32,
    float,
    below,
    between: (low, high) => low + below(high - low + 1),
    chance: (p) => float() < p,
    bytes(length) {
      const out = new Uint8Array(length);
      for (let i = 0; i < length; i++) out[i] = uint32() & 0xff;
      return out;
    },
  };
}

const rotl = (x: number, k: number): number => (x << k) | (x >>> (32 - k));

/** Returns a deterministic generator. `seed` may be any safe integer, whose bits are folded into 32. */
export function seededRandom(seed: number): Random {
  // SplitMix32 expands the seed into the four state words.
  let s = (seed ^ Math.floor(seed / 0x1_0000_0000)) | 0;
  const splitMix32 = (): number => {
    s = (s + 0x9e3779b9) | 0;
    let z = s;
    z = Math.imul(z ^ (z >>> 16), 0x85ebca6b);
    z = Math.imul(z ^ (z >>> 13), 0xc2b2ae35);
    return z ^ (z >>> 16);
  };
  let [a, b, c, d] = [splitMix32(), splitMix32(), splitMix32(), splitMix32() | 1];
  return randomFrom(() => {
    const result = Math.imul(rotl(Math.imul(b, 5), 7), 9) >>> 0;
    const t = b << 9;
    c ^= a;
    d ^= b;
    b ^= c;
    a ^= d;
    c ^= t;
    d = rotl(d, 11);
    return result;
  });
}
