// Sorts the changes of one revision by key, without holding their keys: a transaction may delete more key bytes than
// memory holds.
//
// Each operation of a transaction changes its keys in ascending order, so the revision is a sequence of sorted runs, at
// most one for each operation. They are merged, and each run reads its keys from the history a few at a time.
import { Heap, type HeapItem, compareBytes } from '@distrokv/base';
import type { History } from '../storage/history.ts';
import type { StepWork, Steps } from '../steps.ts';

/** A run buffers keys until they have this many bytes. */
const BUFFER_BYTES = 4096;

/** The changes from `next` up to but excluding `end`, numbered in the order in which the revision made them. */
class SortedRun implements HeapItem {
  heapIndex = 0;
  next: number;
  end: number;
  /** The buffered keys, starting with the one at `next`. */
  readonly keys: Uint8Array[] = [];
  #bufferedBytes = 0;

  constructor(first: number) {
    this.next = this.end = first;
  }

  /** Buffers the next key; returns false, without doing so, if the buffer is full. */
  buffer(key: Uint8Array): boolean {
    if (this.#bufferedBytes >= BUFFER_BYTES) return false;
    this.keys.push(key);
    this.#bufferedBytes += key.length;
    return true;
  }

  /** Moves on to the next key; returns false at the end of the run. */
  *advance(history: History, revision: number): Steps<boolean> {
    this.keys.shift();
    if (++this.next === this.end) return false;
    if (this.keys.length > 0) return true;
    this.#bufferedBytes = 0;
    for (const change of history.changesFrom(revision, this.next, true)) {
      if (change instanceof Promise) yield change;
      else if (this.next + this.keys.length === this.end || !this.buffer(change.key)) break;
    }
    return this.keys.length > 0;
  }
}

/**
 * Returns, for each change of `revision` in the order in which it was made, the rank of its key among all keys of the
 * revision. The result is meaningless if a history compaction removes the revision between two steps.
 */
export function* keyRanksIn(history: History, revision: number, work: StepWork): Steps<Uint32Array> {
  const runs = new Heap<SortedRun>((a, b) => compareBytes(a.keys[0] as Uint8Array, b.keys[0] as Uint8Array));
  let count = 0;
  let last: { readonly run: SortedRun; readonly key: Uint8Array } | undefined;
  for (const change of history.changesFrom(revision, 0, true)) {
    if (change instanceof Promise) {
      yield change;
      continue;
    }
    const { key } = change;
    const run = last !== undefined && compareBytes(last.key, key) < 0 ? last.run : new SortedRun(count);
    run.buffer(key);
    run.end = ++count;
    if (run !== last?.run) runs.add(run);
    last = { run, key };
    if (work.add(key.length)) yield;
  }
  const ranks = new Uint32Array(count);
  for (let rank = 0, run = runs.first; run !== undefined; rank++, run = runs.first) {
    ranks[run.next] = rank;
    const keyBytes = (run.keys[0] as Uint8Array).length;
    // Take the run out of the heap while it advances, because it may have no key left to compare.
    runs.remove(run);
    if (yield* run.advance(history, revision)) runs.add(run);
    if (work.add(keyBytes)) yield;
  }
  return ranks;
}
