// An in-memory log of the keys that were recently created or deleted. The caches of this directory use it to move what
// they know about one revision to another. Updates are not logged, because they change neither a count nor a gap, so
// the cost of a move follows the turnover of keys rather than the size of the range or the rate of writes.
//
// A large delete finishes in the background, while later revisions are applied, so its keys cannot be logged in order. The log only
// lists its range as *omitted*, and gives no answer that would depend on that range and revision.
//
// Invariant: the log holds every creation and deletion after revision `#coveredFrom`, in the order of their revisions,
// except in the ranges that it lists as omitted.
import { type Revision, compareRanges, copyRange } from '@distrokv/base';
import { type KeyRange, latin1, overlaps } from '../key-range.ts';
import type { Steps } from '../steps.ts';

/** The log takes at most 4 MiB, enough for about 70,000 keys of ordinary length. A chunk is read in one step. */
const CHUNK_BYTES = 64 << 10;
const MAX_CHUNKS = 64;
/** A longer key is not logged, and so starts the log afresh. */
const MAX_KEY_BYTES = 16 << 10;
/** An entry is a revision (float64), the key's length (int16, negative for a deletion) and the key. */
const HEADER_BYTES = 10;
const MAX_OMISSIONS = 64;

interface Chunk {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  length: number;
  lastRevision: number;
}

/** A revision whose deletions in a range are not logged. */
interface Omission {
  readonly revision: Revision;
  readonly range: KeyRange;
}

/** Receives a key `bytes[start, end)`, and 1 if it appears or -1 if it disappears. */
type Visitor = (sign: number, bytes: Uint8Array, start: number, end: number) => void;

export class Turnover {
  readonly #state: { readonly revision: Revision };
  #chunks: Chunk[] = [];
  #coveredFrom: number;
  readonly #omissions: Omission[] = [];
  #lastRevision = 0;
  #onChange: Visitor | undefined;

  /** `state` is the store's live state. */
  constructor(state: { readonly revision: Revision }) {
    this.#state = state;
    this.#coveredFrom = state.revision;
  }

  /** Returns false for the revision that a command is still writing. Nothing about it may be cached. */
  isComplete(at: Revision): boolean {
    return at <= this.#state.revision;
  }

  /** The store's revision, or undefined while the log has changes of a revision that is not complete. */
  get settledRevision(): Revision | undefined {
    return this.#lastRevision > this.#state.revision ? undefined : this.#state.revision;
  }

  /** Sets the listener that receives every change as it happens, even one that is not logged. */
  onChange(listener: Visitor): void {
    this.#onChange = listener;
  }

  /** Logs that revision `at` creates (1) or deletes (-1) the key `bytes[start, end)`, which is never empty. */
  add(at: Revision, sign: 1 | -1, bytes: Uint8Array, start: number, end: number): void {
    this.#lastRevision = at;
    this.#onChange?.(sign, bytes, start, end);
    if (end - start > MAX_KEY_BYTES) {
      this.#chunks = [];
      this.#coveredFrom = at;
      return;
    }
    let chunk = this.#chunks.at(-1);
    if (chunk === undefined || chunk.length + HEADER_BYTES + end - start > CHUNK_BYTES) chunk = this.#addChunk();
    chunk.view.setFloat64(chunk.length, at, true);
    chunk.view.setInt16(chunk.length + 8, sign * (end - start), true);
    chunk.length = copyRange(bytes, start, end, chunk.bytes, chunk.length + HEADER_BYTES);
    chunk.lastRevision = at;
  }

  /** Declares that some deletions will be passed to `addOmitted`, in any order. The range may grow until the revision is complete. */
  omit(omission: Omission): void {
    this.#lastRevision = omission.revision;
    if (this.#omissions.push(omission) <= MAX_OMISSIONS) return;
    this.#coveredFrom = Math.max(this.#coveredFrom, (this.#omissions.shift() as Omission).revision);
  }

  addOmitted(deletedKey: Uint8Array): void {
    this.#onChange?.(-1, deletedKey, 0, deletedKey.length);
  }

  /**
   * Returns by how much the number of keys in the range differs at `to` from that at `from`. Either revision may be the
   * earlier. Returns undefined if the log does not reach back far enough.
   */
  *countChange(range: KeyRange, from: Revision, to: Revision): Steps<number | undefined> {
    let change = 0;
    return (yield* this.#visit(range, from, to, (sign) => (change += sign))) ? change : undefined;
  }

  /** Like `countChange`, but returns the keys that exist at `to` and not at `from`. */
  *addedKeys(range: KeyRange, from: Revision, to: Revision): Steps<Uint8Array[] | undefined> {
    const changes = new Map<string, number>();
    const isCovered = yield* this.#visit(range, from, to, (sign, bytes, start, end) => {
      const key = latin1(bytes.subarray(start, end));
      // Creations and deletions of a key alternate, so a second change undoes the first.
      if (!changes.delete(key)) changes.set(key, sign);
    });
    return isCovered ? [...changes].filter(([, sign]) => sign > 0).map(([key]) => Buffer.from(key, 'latin1')) : undefined;
  }

  /**
   * Calls `visit` for each change in the range that leads from revision `from` to `to`. If `to` is the earlier one, the signs are
   * reversed. Returns false, without any call, if the log lacks some of those changes.
   */
  *#visit(range: KeyRange, from: number, to: number, visit: Visitor): Steps<boolean> {
    const [first, last, direction] = from < to ? [from, to, 1] : [to, from, -1];
    if (first === last) return true;
    const isOmitted = ({ revision, range: omitted }: Omission): boolean => first < revision && revision <= last && overlaps(range, omitted);
    if (first < this.#coveredFrom || this.#omissions.some(isOmitted)) return false;
    // Entries are never overwritten, so this list stays valid between steps.
    const chunks = this.#chunks.filter(({ lastRevision }) => lastRevision > first);
    for (const [i, { bytes, view, length }] of chunks.entries()) {
      if (i > 0) yield;
      for (let at = 0; at < length;) {
        const revision = view.getFloat64(at, true);
        if (revision > last) return true;
        const signedLength = view.getInt16(at + 8, true);
        const start = at + HEADER_BYTES;
        at = start + Math.abs(signedLength);
        if (revision > first && contains(range, bytes, start, at)) visit(direction * Math.sign(signedLength), bytes, start, at);
      }
    }
    return true;
  }

  #addChunk(): Chunk {
    if (this.#chunks.length === MAX_CHUNKS) this.#coveredFrom = Math.max(this.#coveredFrom, (this.#chunks.shift() as Chunk).lastRevision);
    const bytes = new Uint8Array(CHUNK_BYTES);
    const chunk = { bytes, view: new DataView(bytes.buffer), length: 0, lastRevision: 0 };
    this.#chunks.push(chunk);
    return chunk;
  }
}

function contains({ from, to }: KeyRange, bytes: Uint8Array, start: number, end: number): boolean {
  return (
    compareRanges(bytes, start, end, from, 0, from.length) >= 0 &&
    (to === undefined || compareRanges(bytes, start, end, to, 0, to.length) < 0)
  );
}
