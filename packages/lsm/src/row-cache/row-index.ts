// The hash index of the row cache, which maps a key's hash to the address of its row. Each bucket is the size of a CPU
// cache line, so a lookup costs one memory access. Hashes may collide, so the caller must compare the key.
import type { MemtableMemory } from '../memtable/memtable.ts';

/** The slots per bucket. A slot holds a hash and a row address, which is 0 if the slot is free. */
const BUCKET_SLOTS = 8;
const BUCKET_INTS = BUCKET_SLOTS * 2;
/** The borrowed memory is cleared in steps of this size, so that no single read pays for all of it. */
const CLEAR_STEP_INTS = 16 << 10;
/** With this many slots for each row, less than one row in a hundred finds its bucket full. */
const SLOTS_PER_ROW = 2;

export class RowIndex {
  /** The index is split across the memory of two memtables. The second half holds the odd hashes. */
  readonly #halves: readonly [Int32Array, Int32Array];
  readonly #bucketMask: number;
  /** The number of integers cleared so far in each half. */
  #cleared = 0;

  /** Takes no more of the memory than `maxRows` need, because every page of a hash index is soon touched. */
  constructor([first, second]: readonly [MemtableMemory, MemtableMemory], maxRows: number) {
    const ints = Math.min(first.nodes.byteLength, second.nodes.byteLength) / Int32Array.BYTES_PER_ELEMENT;
    const neededBuckets = Math.max(CLEAR_STEP_INTS / BUCKET_INTS, (maxRows * SLOTS_PER_ROW) / BUCKET_SLOTS / 2);
    const buckets = 2 ** Math.min(Math.floor(Math.log2(ints / BUCKET_INTS)), Math.ceil(Math.log2(neededBuckets)));
    this.#bucketMask = buckets - 1;
    const length = buckets * BUCKET_INTS;
    this.#halves = [new Int32Array(first.nodes, 0, length), new Int32Array(second.nodes, 0, length)];
  }

  /** The bytes that the index has touched. */
  get byteLength(): number {
    return 2 * this.#cleared * Int32Array.BYTES_PER_ELEMENT;
  }

  /** Clears another part of the index if needed, and returns whether the index is ready for use. */
  prepare(): boolean {
    const { length } = this.#halves[0];
    if (this.#cleared === length) return true;
    const end = Math.min(this.#cleared + CLEAR_STEP_INTS, length);
    for (const half of this.#halves) half.fill(0, this.#cleared, end);
    this.#cleared = end;
    return end === length;
  }

  /** Returns the first slot at or after `slot` with this hash, or −1. Slots are numbered from 0 within the bucket. */
  find(hash: number, slot: number): number {
    const half = this.#halves[hash & 1] as Int32Array;
    const first = this.#bucketOf(hash);
    for (let i = slot; i < BUCKET_SLOTS; i++) if (half[first + 2 * i] === hash && half[first + 2 * i + 1] !== 0) return i;
    return -1;
  }

  addressAt(hash: number, slot: number): number {
    return (this.#halves[hash & 1] as Int32Array)[this.#bucketOf(hash) + 2 * slot + 1] as number;
  }

  /** Stores an address in a free slot, or overwrites an arbitrary slot if the bucket is full. */
  add(hash: number, address: number): void {
    const half = this.#halves[hash & 1] as Int32Array;
    const first = this.#bucketOf(hash);
    let slot = 0;
    while (slot < BUCKET_SLOTS && half[first + 2 * slot + 1] !== 0) slot++;
    if (slot === BUCKET_SLOTS) slot = (address >>> 3) % BUCKET_SLOTS;
    half[first + 2 * slot] = hash;
    half[first + 2 * slot + 1] = address;
  }

  /** Removes an address, unless it has been overwritten already. */
  remove(hash: number, address: number): void {
    const half = this.#halves[hash & 1] as Int32Array;
    const first = this.#bucketOf(hash);
    for (let i = first + 1; i < first + BUCKET_INTS; i += 2) if (half[i] === address) half[i] = 0;
  }

  #bucketOf(hash: number): number {
    return ((hash >>> 1) & this.#bucketMask) * BUCKET_INTS;
  }
}
