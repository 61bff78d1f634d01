// A pool of buffers for table reads. A store that is larger than its cache constantly reads one block and evicts
// another. If evicted blocks were left to the garbage collector, they would take as much memory again as the cache, and
// each read would need an allocation that costs as much as the read itself. An evicted block's buffer is therefore
// reused for the next read.
//
// Lengths are rounded up to size classes that are at most 1/16 apart (256 bytes for small ones), and each class has a
// free list. `Block` objects are pooled too, because they live long enough that only a major GC would collect them.
//
// New buffers are carved from slabs. Long-lived small allocations would fragment the malloc heap, where request buffers
// come and go, and the process would keep growing for hours. Slabs are therefore mapped directly from the OS. The free
// buffers of a partly used slab always stay in the pool. Completely free slabs and large buffers beyond `maxFreeBytes`
// are left to the garbage collector.
//
// A buffer may be released only by its last user; see `CacheEntry.hold`.

import { EMPTY } from '@distrokv/base';
import { allocatePages } from '../pages.ts';

/** The part of `Block` (block.ts) that the pool touches while the object waits for reuse. */
interface PooledBlock {
  bytes: Uint8Array;
}

/** All size classes are multiples of this. */
const STEP_BYTES = 256;
/** Up to this size, every multiple of `STEP_BYTES` is a size class. */
const SMALL_BYTES = 32 * STEP_BYTES;
/**
 * Larger buffers are not pooled. This fits a block with a 1.5 MiB value, the largest that a server accepts by default.
 */
const MAX_BYTES = 25 << 16;
/** The size of a slab, which is also limited to `maxFreeBytes / SLAB_DIVISOR`. */
const SLAB_BYTES = 1 << 20;
const SLAB_DIVISOR = 4;
/** The maximum number of pooled `Block` objects. */
const MAX_BLOCKS = 1024;

/**
 * After a trim, the free bytes must grow by `1 / TRIM_DIVISOR` of themselves, or of `maxFreeBytes` if that is more, before
 * the next one. A trim visits every free buffer, so a fixed step would make emptying a large cache take quadratic time.
 */
const TRIM_DIVISOR = 8;

/** The bytes before `end` have been handed out. */
interface Slab {
  readonly buffer: SharedArrayBuffer;
  end: number;
}

export class BufferPool {
  readonly #maxFreeBytes: number;
  /** The free lists, by size class. */
  readonly #free = new Map<number, Uint8Array[]>();
  #freeBytes = 0;
  /** The pool is trimmed when more than this many bytes are free. */
  #trimThreshold: number;
  readonly #slabBytes: number;
  /** The current slab of each size class. */
  readonly #slabs = new Map<number, Slab>();
  readonly #blocks: PooledBlock[] = [];
  /** The number of pooled `Block` objects, from the start of `#blocks`, whose `bytes` have been cleared. */
  #detachedBlocks = 0;
  /** The size of the buffers whose entries are out of the cache but still held by a reader. */
  heldBytes = 0;

  constructor(maxFreeBytes: number) {
    this.#maxFreeBytes = maxFreeBytes;
    this.#trimThreshold = maxFreeBytes;
    this.#slabBytes = Math.min(SLAB_BYTES, Math.floor(maxFreeBytes / SLAB_DIVISOR));
  }

  /** The total size of the free buffers. */
  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** Returns a buffer of at least `length` bytes with arbitrary contents. */
  take(length: number): Uint8Array {
    // A new read means that callers are done with the pooled blocks. Clear their `bytes`, which would otherwise keep
    // slabs alive.
    while (this.#detachedBlocks < this.#blocks.length) (this.#blocks[this.#detachedBlocks++] as PooledBlock).bytes = EMPTY;
    if (length > MAX_BYTES) return new Uint8Array(length);
    const size = sizeClassOf(length);
    const memory = this.#free.get(size)?.pop();
    if (memory === undefined) return this.#allocate(size);
    this.#freeBytes -= size;
    return memory;
  }

  #allocate(size: number): Uint8Array {
    if (size * 2 > this.#slabBytes) return new Uint8Array(size);
    let slab = this.#slabs.get(size);
    if (slab === undefined || slab.end + size > slab.buffer.byteLength) {
      slab = { buffer: allocatePages(this.#slabBytes), end: 0 };
      this.#slabs.set(size, slab);
    }
    const memory = new Uint8Array(slab.buffer, slab.end, size);
    slab.end += size;
    return memory;
  }

  /** Returns a buffer from `take` to the pool. */
  release(memory: Uint8Array): void {
    const size = memory.length;
    if (size > MAX_BYTES) return;
    this.#freeBytes += size;
    const free = this.#free.get(size);
    if (free === undefined) this.#free.set(size, [memory]);
    else free.push(memory);
    if (this.#freeBytes > this.#trimThreshold) this.#trim();
  }

  /** Drops completely free slabs and large buffers beyond `maxFreeBytes`, so that they can be garbage collected. */
  #trim(): void {
    let kept = 0;
    for (const [size, free] of this.#free) {
      const freePerSlab = new Map<ArrayBufferLike, number>();
      for (const { buffer } of free) freePerSlab.set(buffer, (freePerSlab.get(buffer) ?? 0) + 1);
      const discarded = new Set<ArrayBufferLike>();
      for (const [buffer, count] of freePerSlab) {
        // Part of this slab is still in use, or has not been handed out yet.
        if (count < Math.floor(buffer.byteLength / size)) continue;
        if (kept + buffer.byteLength <= this.#maxFreeBytes) kept += buffer.byteLength;
        else discarded.add(buffer);
      }
      if (discarded.size === 0) continue;
      const rest = free.filter(({ buffer }) => !discarded.has(buffer));
      this.#freeBytes -= (free.length - rest.length) * size;
      this.#free.set(size, rest);
    }
    const stepBytes = Math.max(this.#freeBytes, this.#maxFreeBytes) / TRIM_DIVISOR;
    this.#trimThreshold = Math.max(this.#maxFreeBytes, this.#freeBytes + stepBytes);
  }

  /** Empties the pool, so that its free memory can be garbage collected. */
  drop(): void {
    this.#free.clear();
    this.#freeBytes = 0;
    this.#trimThreshold = this.#maxFreeBytes;
    this.#slabs.clear();
    this.#blocks.length = this.#detachedBlocks = 0;
  }

  /** Returns an object that was passed to `releaseBlock`, if there is one, for the caller to refill. */
  takeBlock(): PooledBlock | undefined {
    const block = this.#blocks.pop();
    this.#detachedBlocks = Math.min(this.#detachedBlocks, this.#blocks.length);
    return block;
  }

  releaseBlock(block: PooledBlock): void {
    if (this.#blocks.length < MAX_BLOCKS) this.#blocks.push(block);
  }
}

/** Rounds a length up to its size class. Above `SMALL_BYTES`, the step is 1/16 of the largest power of two below the length. */
function sizeClassOf(length: number): number {
  const step = length <= SMALL_BYTES ? STEP_BYTES : 1 << (27 - Math.clz32(length - 1));
  return Math.ceil(length / step) * step;
}
