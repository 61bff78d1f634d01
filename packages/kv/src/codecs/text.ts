// The UTF-8 string codec.
import { fromUtf8Range } from '@distrokv/base';
import { type Codec, createCodec } from './codec.ts';
import { toExactUtf8, writeAscii } from './to-utf8.ts';

function encode(value: unknown): Uint8Array {
  if (typeof value !== 'string')
    throw new TypeError(
      `expected a string, got ${value === null ? 'null' : typeof value}; other types need a codec: json() or bytes for values, tuple() for keys`,
    );
  return toExactUtf8(value);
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
