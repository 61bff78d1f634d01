// Gives each byte array of a response a buffer of its own, which the application may then transfer, clone or pass on.
//
// Decoding is faster without: short arrays share a slab, a long one may be a view of its message, and all empty ones are one
// object. The typed API decodes those arrays at once, and so does without this (`PoolOptions.sharesBuffers`).
import { ON_HEAP_BYTES } from '@distrokv/base';

/** Changes `message`, which must come straight from the decoder. */
export function withOwnBuffers<M>(message: M): M {
  if (Array.isArray(message)) for (let i = 0; i < message.length; i++) message[i] = withOwnBuffers(message[i] as unknown);
  else if (message instanceof Uint8Array) return isShared(message) ? (new Uint8Array(message) as M) : message;
  else if (typeof message === 'object')
    for (const name in message) if (typeof message[name] === 'object') message[name] = withOwnBuffers(message[name]);
  return message;
}

/** To ask a tiny array for its buffer would move it off V8's heap, which costs more than a copy. */
function isShared(bytes: Uint8Array): boolean {
  return bytes.length === 0 || (bytes.length > ON_HEAP_BYTES && bytes.length < bytes.buffer.byteLength);
}
