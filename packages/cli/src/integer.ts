// Parses integers as Go's flag packages do (strconv.ParseInt with base 0), which etcd's and etcdctl's flags use.

const literal = /^([+-]?)(0x(?:_?[\da-f])+|0o(?:_?[0-7])+|0b(?:_?[01])+|\d(?:_?\d)*)$/i;

/**
 * Parses 4096, +4_096, 0x1000, 0o10000, 010000 (octal) or 0b1, and returns undefined for anything else. A result beyond
 * 2^53 is rounded. Go rejects a number with a leading zero that contains an 8 or a 9; for backward compatibility it is
 * read as decimal here.
 */
export function parseGoInteger(text: string): number | undefined {
  const [, sign, digits] = literal.exec(text) ?? [];
  if (digits === undefined) return undefined;
  const magnitude = Number(digits.replaceAll('_', '').replace(/^0(?=[0-7]+$)/, '0o'));
  return sign === '-' ? 0 - magnitude : magnitude;
}
