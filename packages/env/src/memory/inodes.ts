// The inodes of the simulated disk.
//
// Every file and directory has two states. `now` is what programs see, and `durable` is what is certain to survive a
// crash. `unsynced` is the log of changes that leads from the second to the first.
import { type Random, ensureCapacity } from '@distrokv/base';

/** The bytes of a file, in a buffer that grows by doubling. Bytes that were never written read as zeros. */
export class Contents {
  #bytes: Uint8Array;
  #length: number;

  constructor(bytes: Uint8Array = new Uint8Array(0)) {
    this.#bytes = bytes.slice();
    this.#length = bytes.length;
  }

  get length(): number {
    return this.#length;
  }

  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  read(into: Uint8Array, position: number): number {
    const part = this.view().subarray(position, position + into.length);
    into.set(part);
    return part.length;
  }

  write(bytes: Uint8Array, position: number): void {
    this.resize(Math.max(this.#length, position + bytes.length));
    this.#bytes.set(bytes, position);
  }

  resize(length: number): void {
    this.#bytes = ensureCapacity(this.#bytes, this.#length, length);
    if (length < this.#length) this.#bytes.fill(0, length, this.#length);
    this.#length = length;
  }
}

export type FileChange =
  | { readonly kind: 'write'; readonly position: number; readonly bytes: Uint8Array }
  | { readonly kind: 'truncate'; readonly size: number };

/** An atomic change to a directory. Each name is added or replaced, or removed if it maps to undefined. */
export type EntriesChange = ReadonlyMap<string, Node | undefined>;

/** A change that a crash may undo. `order` is a disk-wide sequence number. */
export interface Unsynced<Change> {
  readonly order: number;
  readonly change: Change;
}

/** The directory entry through which a file is open. It follows a rename. */
export interface Handle {
  directory: DirectoryNode;
  name: string;
}

export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

export class FileNode {
  readonly kind = 'file';
  readonly now: Contents;
  readonly durable: Contents;
  readonly unsynced: Unsynced<FileChange>[] = [];
  /** The ranges of bytes whose reads fail, until they are overwritten. */
  unreadable: readonly ByteRange[] = [];
  /** The number of hard links. The file's space is freed when it has neither links nor open handles. */
  links = 0;
  readonly handles: Set<Handle> = new Set();

  constructor(bytes?: Uint8Array) {
    this.now = new Contents(bytes);
    this.durable = new Contents(bytes);
  }

  isReadable(position: number, length: number): boolean {
    return this.unreadable.every(({ start, end }) => end <= position || start >= Math.min(position + length, this.now.length));
  }
}

export class DirectoryNode {
  readonly kind = 'directory';
  readonly now: Map<string, Node> = new Map();
  readonly durable: Map<string, Node> = new Map();
  readonly unsynced: Unsynced<EntriesChange>[] = [];
}

export type Node = FileNode | DirectoryNode;

export function applyToFile(contents: Contents, change: FileChange): void {
  if (change.kind === 'write') contents.write(change.bytes, change.position);
  else contents.resize(change.size);
}

export function applyToDirectory(entries: Map<string, Node>, change: EntriesChange): void {
  for (const [name, node] of change) {
    if (node === undefined) entries.delete(name);
    else entries.set(name, node);
  }
}

/** The unit that a disk writes atomically. */
const SECTOR_BYTES = 512;

/**
 * Applies a change as an interrupted disk might. Each sector is written with probability `keepProbability`, and the
 * file may get its new size without the data.
 */
export function scatterToFile(contents: Contents, change: FileChange, keepProbability: number, random: Random): void {
  if (change.kind === 'truncate') {
    if (random.chance(keepProbability)) contents.resize(change.size);
    return;
  }
  const end = change.position + change.bytes.length;
  for (let from = change.position; from < end;) {
    const to = Math.min(end, (Math.floor(from / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    if (random.chance(keepProbability)) contents.write(change.bytes.subarray(from - change.position, to - change.position), from);
    from = to;
  }
  if (random.chance(0.5)) contents.resize(Math.max(contents.length, end));
}
