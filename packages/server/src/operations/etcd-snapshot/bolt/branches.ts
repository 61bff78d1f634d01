// Builds the branch pages of a bucket's B+ tree bottom-up. Only one page per level is open at a time, so a tree of any
// size is written in one pass.
import { ELEMENT_BYTES, PAGE_BYTES, PAGE_HEADER_BYTES, pageFlags, writeId } from './format.ts';
import { writePageHeader } from './leaf.ts';

interface Level {
  /** The first key in each child's subtree. */
  keys: Buffer[];
  children: number[];
  bytes: number;
}

/** Allocates a zero-filled page and returns it with its page ID. It must be filled before the next call. */
export type AllocatePage = () => { readonly page: Buffer; readonly id: number };

export class BranchBuilder {
  readonly #allocate: AllocatePage;
  readonly #levels: Level[] = [];

  constructor(allocate: AllocatePage) {
    this.#allocate = allocate;
  }

  /** Appends a child page to a level. The children of level 0 are leaves. */
  add(firstKey: Buffer, child: number, level = 0): void {
    const size = ELEMENT_BYTES + firstKey.length;
    const open = (this.#levels[level] ??= { keys: [], children: [], bytes: PAGE_HEADER_BYTES });
    if (open.children.length > 0 && open.bytes + size > PAGE_BYTES) this.#close(level);
    open.keys.push(firstKey);
    open.children.push(child);
    open.bytes += size;
  }

  /** Completes the tree and returns the page ID of its root. At least one leaf must have been added. */
  root(): number {
    for (let level = 0; ; level++) {
      const [only, ...others] = (this.#levels[level] as Level).children;
      if (only !== undefined && others.length === 0 && level === this.#levels.length - 1) return only;
      this.#close(level);
    }
  }

  /** Writes the open page of a level, and adds it as a child to the level above. */
  #close(level: number): void {
    const { page, id } = this.#allocate();
    const open = this.#levels[level] as Level;
    const { keys, children } = open;
    writePageHeader(page, { id, flags: pageFlags.branch, count: keys.length, overflow: 0 });
    let data = PAGE_HEADER_BYTES + keys.length * ELEMENT_BYTES;
    for (const [i, key] of keys.entries()) {
      // A branch element holds the distance to its key (4 bytes), the key size (4) and the page ID of the child (8).
      const element = PAGE_HEADER_BYTES + i * ELEMENT_BYTES;
      page.writeUInt32LE(data - element, element);
      page.writeUInt32LE(key.length, element + 4);
      writeId(page, children[i] as number, element + 8);
      data += key.copy(page, data);
    }
    const firstKey = keys[0] as Buffer;
    Object.assign(open, { keys: [], children: [], bytes: PAGE_HEADER_BYTES });
    this.add(firstKey, id, level + 1);
  }
}
