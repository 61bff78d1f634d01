// The UTF-8 string codec.
import { fromUtf8Range } from '@distrokv/base';
import { type Codec, createCodec } from './codec.ts';
import { toUtf8, writeAscii } from './to-utf8.ts';

/** Matches an unpaired UTF-16 surrogate, which UTF-8 cannot encode. */
const LONE_SURROGATE = /\p{Surrogate}/u;

function encode(value: unknown): Uint8Array {
  if (typeof value !== 'string')
    throw new TypeError(
      `expected a string, got ${value === null ? 'null' : typeof value}; other types need a codec: json() or bytes for values, tuple() for keys`,
    );
  const bytes = toUtf8(value);
  // If the byte length equals the string length, the string is ASCII and needs no check.
  if (bytes.length !== value.length && LONE_SURROGATE.test(value))
    throw new TypeError('the string contains a lone surrogate, which UTF-8 cannot encode');
  return bytes;
}

/**
 * A codec for UTF-8 strings, which `etcdctl` reads and writes as they are. It is the default key codec, and the value
 * codec of the store itself. It rejects lone surrogates and invalid UTF-8.
 *
 * @example
 * ```ts
 * import { text } from 'distrokv';
 *
 * await kv.space('greetings/', text).set('en', 'hello');
 * ```
 */
export const text: Codec<string> = createCodec(encode, fromUtf8Range, writeAscii);
