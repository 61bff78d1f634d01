// A sorted set of strings. It is a list of short arrays, so that a change moves few items however many there are.
import { partitionPoint } from '@distrokv/base';

const MAX_CHUNK_ITEMS = 512;

/** The strings from `from` up to, and not including, `to`. */
export interface StringRange {
  readonly from: string;
  readonly to: string | undefined;
}

export class SortedStrings {
  /** No chunk is empty. */
  readonly #chunks: string[][];

  constructor(first: string) {
    this.#chunks = [[first]];
  }

  /** An empty set must be discarded. */
  get isEmpty(): boolean {
    return this.#chunks.length === 0;
  }

  /** Returns false if the set had the item. */
  add(item: string): boolean {
    const { chunk, chunkIndex, index } = this.#find(item);
    if (chunk[index] === item) return false;
    chunk.splice(index, 0, item);
    if (chunk.length > MAX_CHUNK_ITEMS) this.#chunks.splice(chunkIndex + 1, 0, chunk.splice(MAX_CHUNK_ITEMS / 2));
    return true;
  }

  /** Returns false if the set lacked the item. */
  delete(item: string): boolean {
    const { chunk, chunkIndex, index } = this.#find(item);
    if (chunk[index] !== item) return false;
    chunk.splice(index, 1);
    if (chunk.length === 0) this.#chunks.splice(chunkIndex, 1);
    return true;
  }

  /** Yields the items of a range. The set must not change meanwhile. */
  *within({ from, to }: StringRange, isDescending: boolean): Generator<string, void, undefined> {
    const chunks = this.#chunks;
    const first = this.#find(from);
    const end = to === undefined ? { chunkIndex: chunks.length - 1, index: Infinity } : this.#find(to);
    for (let n = 0; n <= end.chunkIndex - first.chunkIndex; n++) {
      const i = isDescending ? end.chunkIndex - n : first.chunkIndex + n;
      const items = (chunks[i] as string[]).slice(i === first.chunkIndex ? first.index : 0, i === end.chunkIndex ? end.index : Infinity);
      yield* isDescending ? items.reverse() : items;
    }
  }

  /** Returns where the item is, or belongs. */
  #find(item: string): { readonly chunk: string[]; readonly chunkIndex: number; readonly index: number } {
    const chunkIndex = Math.max(0, partitionPoint(this.#chunks, (each) => (each[0] as string) <= item) - 1);
    const chunk = this.#chunks[chunkIndex] as string[];
    return { chunk, chunkIndex, index: partitionPoint(chunk, (each) => each < item) };
  }
}
