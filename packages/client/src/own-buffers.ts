// Gives each byte array of a response a buffer of its own, which the application may then transfer, clone or pass on.
//
// The decoder shares buffers, for speed: short arrays are carved from one slab, a long one may be a view of its message, and all empty
// ones are one object. The typed API converts those arrays to values at once, so it skips this step (`PoolOptions.sharesBuffers`).
import { ON_HEAP_BYTES } from '@distrokv/base';

/** Changes `message`, which must come straight from the decoder. */
export function withOwnBuffers<M>(message: M): M {
  if (Array.isArray(message)) for (let i = 0; i < message.length; i++) message[i] = withOwnBuffers(message[i] as unknown);
  else if (message instanceof Uint8Array) return isShared(message) ? (new Uint8Array(message) as M) : message;
  else if (typeof message === 'object')
    for (const name in message) if (typeof message[name] === 'object') message[name] = withOwnBuffers(message[name]);
  return message;
}

/**
 * An array of up to `ON_HEAP_BYTES` is taken to have its own memory. Reading its `buffer` to check would move it off V8's heap, which
 * costs more than a copy.
 */
function isShared(bytes: Uint8Array): boolean {
  return bytes.length === 0 || (bytes.length > ON_HEAP_BYTES && bytes.length < bytes.buffer.byteLength);
}
