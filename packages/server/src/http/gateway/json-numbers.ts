// Parses integers according to protobuf's JSON mapping, in which 7, "7", 7.0 and 7e0 are all the same value.

/** Captures the sign, the whole part, the fraction and the exponent. */
const JSON_NUMBER = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;

/** Returns the number in `text` if it is an integer from `min` to `max`, and undefined otherwise. */
export function parseInteger(text: string, min: bigint, max: bigint): bigint | undefined {
  const match = JSON_NUMBER.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = '', fraction = '', exponent = '0'] = match;
  const significant = fraction.replace(/0+$/, '');
  const digits = whole === '0' ? significant : whole + significant;
  if (/^0*$/.test(digits)) return 0n;
  // The value is `digits` × 10^`zeros`.
  const zeros = Number(exponent) - significant.length;
  // A 64-bit integer has at most 20 digits. Checking that first avoids allocating a huge string for a large exponent.
  if (digits.length + zeros > 20 || -zeros > digits.length) return undefined;
  // A negative power drops the last digits, which must all be 0 for the value to be an integer.
  if (zeros < 0 && /[^0]/.test(digits.slice(zeros))) return undefined;
  const value = BigInt(zeros < 0 ? digits.slice(0, zeros) || '0' : digits + '0'.repeat(zeros));
  const signed = sign === '-' ? -value : value;
  return signed >= min && signed <= max ? signed : undefined;
}
