// Merges several cursors into one sorted stream with a binary heap. Sources are given newest first. When entries tie on
// key and version, the one from the earlier source comes first in a forward scan.
//
// A step that leaves the same source on top costs one comparison, against the *runner-up*: the smaller child of the
// root, which is cached until the heap changes. When only one source remains, a step costs no comparison.
import { compareRanges, equalRanges } from '@distrokv/base';
import type { Cursor } from './cursor.ts';

/** The runner-up has not been determined. */
const UNKNOWN = 0;

export class MergingCursor {
  readonly #sources: readonly Cursor[];
  readonly #direction: 1 | -1;
  /** A heap of the indexes in `#sources` of the valid cursors. */
  readonly #heap: number[] = [];
  /** The heap index of the runner-up. */
  #runnerUp = UNKNOWN;
  /** The cursor that is positioned on the next entry, or undefined at the end. */
  top: Cursor | undefined;
  /** How often a step had to reorder the sources. A single sorted run would not need that. */
  switches = 0;

  constructor(sources: readonly Cursor[], reverse: boolean) {
    this.#sources = sources;
    this.#direction = reverse ? -1 : 1;
  }

  /** Moves to the first entry at or after (key, version) or, in reverse, to the last entry before it. */
  seek(key: Uint8Array, version: number): void {
    this.#heap.length = 0;
    for (let i = 0; i < this.#sources.length; i++) {
      const source = this.#sources[i] as Cursor;
      if (this.#direction > 0) source.seek(key, version);
      else source.seekBefore(key, version);
      if (source.valid) this.#heap.push(i);
    }
    for (let i = (this.#heap.length >>> 1) - 1; i >= 0; i--) this.#siftDown(i);
    this.#updateTop();
  }

  /**
   * Returns a cursor on the newest version ≤ `version` of a key. The first source that has such a version has the
   * newest one, because versions never decrease from older sources to newer ones. This invalidates the heap, so call
   * `seek` before the next `step`.
   */
  find(key: Uint8Array, version: number): Cursor | undefined {
    return this.#sources.find((source) => {
      source.seek(key, version);
      return source.valid && equalRanges(source.keyBytes, source.keyStart, source.keyEnd, key, 0, key.length);
    });
  }

  /** Advances in the cursor's direction. `top` must be defined. */
  step(): void {
    const heap = this.#heap;
    const source = this.top as Cursor;
    if (this.#direction > 0) source.next();
    else source.prev();
    if (source.valid) {
      if (heap.length === 1) return;
      if (this.#runnerUp === UNKNOWN) this.#runnerUp = heap.length > 2 && this.#isBefore(heap[2] as number, heap[1] as number) ? 2 : 1;
      if (this.#isBefore(heap[0] as number, heap[this.#runnerUp] as number)) return;
    } else {
      const last = heap.pop() as number;
      if (heap.length > 0) heap[0] = last;
    }
    this.switches++;
    this.#siftDown(0);
    this.#updateTop();
  }

  /** Like `step` in a forward scan that is done with the current key. Returns how many more of its versions it passed. */
  stepOverVersions(): number {
    const skipped = (this.top as Cursor).skipVersions?.() ?? 0;
    this.step();
    return skipped;
  }

  #updateTop(): void {
    const first = this.#heap[0];
    this.top = first === undefined ? undefined : this.#sources[first];
    this.#runnerUp = UNKNOWN;
  }

  #siftDown(at: number): void {
    const heap = this.#heap;
    const n = heap.length;
    if (at >= n) return;
    const moving = heap[at] as number;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= n) break;
      if (child + 1 < n && this.#isBefore(heap[child + 1] as number, heap[child] as number)) child++;
      if (!this.#isBefore(heap[child] as number, moving)) break;
      heap[at] = heap[child] as number;
      at = child;
    }
    heap[at] = moving;
  }

  #isBefore(a: number, b: number): boolean {
    const x = this.#sources[a] as Cursor;
    const y = this.#sources[b] as Cursor;
    let c = compareRanges(x.keyBytes, x.keyStart, x.keyEnd, y.keyBytes, y.keyStart, y.keyEnd);
    if (c === 0) c = y.version - x.version;
    if (c === 0) c = a - b;
    return c * this.#direction < 0;
  }
}
