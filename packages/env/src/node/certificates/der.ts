// A minimal codec for DER (ITU-T X.690), sufficient to write a certificate and to split a CRL into its parts.
import { concatBytes } from '@distrokv/base';

export const tags = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  oid: 0x06,
  utf8: 0x0c,
  utcTime: 0x17,
  time: 0x18,
  sequence: 0x30,
  set: 0x31,
} as const;

/** Encodes one item whose contents are the concatenation of `parts`. */
export function der(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const contents = concatBytes(parts);
  const { length } = contents;
  // A length below 0x80 takes one byte. A longer one is preceded by a byte that holds 0x80 plus the number of its bytes.
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  if (length > 0xffff) throw new RangeError(`DER item of ${length} bytes is too large`);
  return concatBytes([Uint8Array.of(tag, ...size), contents]);
}

export interface DerItem {
  readonly tag: number;
  readonly contents: Uint8Array;
  /** The whole item, including its tag and length. */
  readonly encoded: Uint8Array;
}

/** Iterates over the consecutive items in `bytes`. Throws RangeError if they are not valid DER. */
export function* derItems(bytes: Uint8Array): Generator<DerItem> {
  for (let at = 0; at < bytes.length;) {
    const start = at;
    const tag = bytes[at++] as number;
    let length = bytes[at++] ?? NaN;
    if (length >= 0x80) {
      const digits = length & 0x7f;
      if (digits === 0 || digits > 4) throw new RangeError('invalid DER: indefinite or oversized length');
      length = 0;
      for (let i = 0; i < digits; i++) length = length * 256 + (bytes[at++] ?? NaN);
    }
    // A missing length byte has made `length` NaN, which fails this comparison too.
    if (!(at + length <= bytes.length)) throw new RangeError('invalid DER: truncated item');
    yield { tag, contents: bytes.subarray(at, at + length), encoded: bytes.subarray(start, at + length) };
    at += length;
  }
}
