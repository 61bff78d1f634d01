// Fast encoding of keys and values, as UTF-8 or as a copy.
import { utf8 } from '@distrokv/base';

/**
 * Longer strings use Node's Buffer pool. The separate allocation that `utf8` would make for them costs five times as
 * much.
 */
const MAX_UNPOOLED_LENGTH = 64;

export function toUtf8(text: string): Uint8Array {
  if (text.length <= MAX_UNPOOLED_LENGTH) return utf8(text);
  const { buffer, byteOffset, length } = Buffer.from(text);
  return new Uint8Array(buffer, byteOffset, length);
}

/** Matches an unpaired UTF-16 surrogate, which UTF-8 cannot encode. */
const LONE_SURROGATE = /\p{Surrogate}/u;

/** Like `toUtf8`, but throws a TypeError instead of replacing a character. */
export function toExactUtf8(text: string): Uint8Array {
  const bytes = toUtf8(text);
  // If the byte length equals the string length, the string is ASCII and needs no check.
  if (bytes.length !== text.length && LONE_SURROGATE.test(text))
    throw new TypeError('the string contains a lone surrogate, which UTF-8 cannot encode');
  return bytes;
}

export function pooledCopy(bytes: Uint8Array): Uint8Array {
  if (bytes.length <= MAX_UNPOOLED_LENGTH) return new Uint8Array(bytes);
  const { buffer, byteOffset, length } = Buffer.from(bytes);
  return new Uint8Array(buffer, byteOffset, length);
}

/** An `InPlaceEncoder` for ASCII strings that fit into `target`. */
export function writeAscii(text: unknown, target: Uint8Array, offset: number): number {
  if (typeof text !== 'string' || text.length > target.length - offset) return -1;
  const { length } = text;
  for (let i = 0; i < length; i++) {
    const unit = text.charCodeAt(i);
    if (unit > 0x7f) return -1;
    target[offset + i] = unit;
  }
  return offset + length;
}
