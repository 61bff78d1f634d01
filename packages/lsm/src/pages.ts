// Allocates large buffers directly from the operating system, which commits a page only when it is touched, and gets all
// of them back when the buffer is collected.
//
// malloc promises neither. Once glibc has freed one large block, it takes those of up to 32 MiB from its own heap, where
// it must write zeros over the whole block, and where a freed block stays resident.

/**
 * V8 maps a buffer itself if that is growable. Give each view of it a length, because one that follows the length of its
 * buffer is slower.
 */
export function allocatePages(bytes: number): SharedArrayBuffer {
  return new SharedArrayBuffer(bytes, { maxByteLength: bytes });
}
