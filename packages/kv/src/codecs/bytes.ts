// The identity codec for raw bytes.
import { type Codec, createCodec, copyRange } from './codec.ts';
import { pooledCopy } from './to-utf8.ts';

/**
 * A codec for raw bytes. Use it for binary data, or to inspect a value that another codec cannot decode. Encoding and
 * decoding return a copy, so you can reuse a buffer without waiting for its write.
 *
 * @example
 * ```ts
 * import { bytes } from 'distrokv';
 *
 * await kv.space('blobs/', bytes).set('logo', Uint8Array.of(1, 2, 3));
 * ```
 */
export const bytes: Codec<Uint8Array> = createCodec((value: unknown) => {
  if (!(value instanceof Uint8Array)) throw new TypeError('expected a Uint8Array');
  return pooledCopy(value);
}, copyRange);
