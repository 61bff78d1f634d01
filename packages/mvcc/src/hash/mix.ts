// Combines numbers into a 32-bit checksum.

/** Extends `sum` with the safe integer `n`. The order matters, and zeros alone give 0. */
export function mix(sum: number, n: number): number {
  // `^` truncates its operands to 32 bits, so this mixes in the high half of `n` and then the low half.
  return scramble(scramble(sum ^ (n / 2 ** 32)) ^ n);
}

/** A bijection on 32-bit integers. The factor is a prime close to 2^32 divided by the golden ratio, as in multiplicative hashing. */
function scramble(n: number): number {
  const product = Math.imul(n ^ (n >>> 16), 0x9e3779b1);
  return product ^ (product >>> 15);
}
