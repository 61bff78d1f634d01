// One file of the simulated disk: its bytes, and the changes that a crash may still undo.
import type { Random } from '@distrokv/base';

/** What a crash does to the unsynced changes of a file. */
export const FATES = ['lost', 'kept', 'torn', 'zeroed', 'garbled', 'reordered'] as const;
export type Fate = (typeof FATES)[number];

/** A write of `bytes`, or without them a truncation to `offset`. */
interface Change {
  readonly offset: number;
  readonly bytes: Uint8Array | undefined;
  /** With these two, the change can be undone. */
  readonly replaced: Uint8Array;
  readonly sizeBefore: number;
}

const NOTHING = Buffer.alloc(0);

export class SimulatedFile {
  /** It has room for appends after `size`. */
  #buffer: Buffer = NOTHING;
  #size = 0;
  /** Whether a copy of the file has the same buffer, so that its bytes must not be overwritten. */
  #isShared = false;
  #unsynced: Change[] = [];

  get size(): number {
    return this.#size;
  }

  get isSynced(): boolean {
    return this.#unsynced.length === 0;
  }

  /** Takes little time however large the file is, because the checks copy the disk at every sync. */
  copy(): SimulatedFile {
    const copy = new SimulatedFile();
    copy.#buffer = this.#buffer.subarray(0, this.#size);
    copy.#size = this.#size;
    copy.#unsynced = [...this.#unsynced];
    copy.#isShared = this.#isShared = true;
    return copy;
  }

  read(offset: number, length: number): Buffer {
    const view = this.#buffer.subarray(Math.min(offset, this.#size), Math.min(offset + length, this.#size));
    // A slice of Node's pool would surprise a reader who wraps `bytes.buffer` in a DataView.
    const bytes = Buffer.allocUnsafeSlow(view.length);
    bytes.set(view);
    return bytes;
  }

  write(offset: number, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const replaced = offset < this.#size ? this.read(offset, bytes.length) : NOTHING;
    this.#unsynced.push({ offset, bytes: Buffer.from(bytes), replaced, sizeBefore: this.#size });
    this.#put(offset, bytes);
  }

  truncate(size: number): void {
    if (size === this.#size) return;
    this.#unsynced.push({ offset: size, bytes: undefined, replaced: this.read(size, this.#size), sizeBefore: this.#size });
    this.#resize(size);
  }

  sync(): void {
    this.#unsynced = [];
  }

  /** Returns the file as a crash leaves it, and what happened to it if it had unsynced changes. */
  afterCrash(fate: Fate, random: Random): { readonly file: SimulatedFile; readonly story: string | undefined } {
    const file = this.copy();
    file.sync();
    if (this.isSynced) return { file, story: undefined };
    if (fate === 'kept') return { file, story: 'its unsynced changes happen to survive' };
    for (const { offset, replaced, sizeBefore } of this.#unsynced.toReversed()) {
      file.#resize(sizeBefore);
      file.#put(offset, replaced);
    }
    const story = fate === 'lost' ? 'its unsynced changes are lost' : file.#redo(this.#unsynced, fate, random);
    return { file, story: file.size === this.size ? story : `${story}, which leaves ${file.size} of ${this.size} bytes` };
  }

  /** Applies some of the changes, or all of them with damage to one. */
  #redo(changes: readonly Change[], fate: Exclude<Fate, 'lost' | 'kept'>, random: Random): string {
    if (fate === 'reordered') {
      const kept = changes.filter(() => random.chance(0.5));
      for (const change of kept) this.#apply(change);
      return `${kept.length} of its ${changes.length} unsynced changes survive`;
    }
    const victim = changes[random.below(changes.length)] as Change;
    const { offset, bytes } = victim;
    let story = `the truncation to ${offset} bytes is lost`;
    for (const change of changes) {
      if (change !== victim) {
        this.#apply(change);
      } else if (bytes !== undefined) {
        const [start, end] = stretchOf(bytes.length, random);
        this.#put(offset, bytes.subarray(0, start));
        if (fate === 'torn') return `the write at offset ${offset} ends after ${start} bytes`;
        // An overwritten byte is the old one or the new one. Only beyond the old end of the file can there be anything else.
        const isNew = offset + start >= victim.sizeBefore;
        if (isNew && fate === 'garbled') this.#put(offset + start, garbled(bytes.subarray(start, end), random));
        else this.#resize(Math.max(this.#size, offset + end));
        this.#put(offset + end, bytes.subarray(end));
        const contents = !isNew ? 'not written' : fate === 'garbled' ? 'garbage' : 'zeros';
        story = `the bytes [${offset + start}, ${offset + end}) are ${contents}`;
      }
    }
    return story;
  }

  #apply({ offset, bytes }: Change): void {
    if (bytes === undefined) this.#resize(Math.min(offset, this.#size));
    else this.#put(offset, bytes);
  }

  #put(offset: number, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    if (offset < this.#size && this.#isShared) this.#reallocate(this.#size);
    this.#resize(Math.max(this.#size, offset + bytes.length));
    this.#buffer.set(bytes, offset);
  }

  /** New bytes are zeros. */
  #resize(size: number): void {
    if (size > this.#buffer.length) this.#reallocate(2 * size);
    if (size > this.#size) this.#buffer.fill(0, this.#size, size);
    // The bytes that are cut off may belong to a copy, so a later append must not reuse their place.
    else if (size < this.#size && this.#isShared) this.#buffer = this.#buffer.subarray(0, size);
    this.#size = size;
  }

  #reallocate(capacity: number): void {
    const buffer = Buffer.allocUnsafe(capacity);
    this.#buffer.copy(buffer, 0, 0, this.#size);
    this.#buffer = buffer;
    this.#isShared = false;
  }
}

/** Chooses a part of a write. Headers and trailers are short, so it favors both ends. */
function stretchOf(length: number, random: Random): [start: number, end: number] {
  const near = random.below(Math.min(length, 12));
  const start = [0, near, length - 1 - near, random.below(length)][random.below(4)] as number;
  return [start, [start + 1, length, random.between(start + 1, length)][random.below(3)] as number];
}

/** A single byte changes in one bit, so that text stays text, and only a checksum can tell. */
const garbled = (bytes: Uint8Array, random: Random): Uint8Array =>
  bytes.length === 1 ? bytes.map((byte) => byte ^ 1) : random.bytes(bytes.length);
