// Allocates large buffers directly from the operating system, which commits a page only when it is touched, and gets all
// of them back when the buffer is collected.
//
// An ordinary buffer comes from malloc, which promises neither. Once glibc has freed one large block, it takes blocks of up
// to 32 MiB from its own heap. There it must write zeros over the whole block, and a freed block stays resident.

/**
 * Returns a buffer that V8 maps from the operating system. V8 does that for a growable buffer, hence `maxByteLength`. The caller
 * should give each view an explicit length, because a view that tracks the length of its buffer is slower.
 */
export function allocatePages(bytes: number): SharedArrayBuffer {
  return new SharedArrayBuffer(bytes, { maxByteLength: bytes });
}
