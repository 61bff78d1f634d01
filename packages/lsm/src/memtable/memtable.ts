// The memtable: the sorted in-memory write buffer of the LSM tree (O'Neil et al. 1996). Updating a sorted file in place
// would cost random I/O for each write. Writes are instead inserted here, and a full memtable is frozen and flushed in
// key order to SSTables with sequential I/O. Reads check the memtables first, because they hold the newest data.
//
// Nothing is updated in place. An overwrite adds an entry with a newer version, and a delete adds a tombstone. New
// entries are invisible until `publish`, which makes a whole batch visible atomically. The memtable is not durable by
// itself; that is the job of the WAL (log/wal.ts) or of the caller's own log.
//
// LevelDB and Pebble use a skiplist, which supports concurrent access. Here only one thread touches a mutable memtable,
// so it uses cache-friendly B+trees in flat arrays, which give the garbage collector nothing to trace. A Bloom filter
// and a small hash index let many point lookups skip the tree search.
//
// This file is the write side: it appends entries to the arena (memtable-arena.ts) and inserts them into their
// keyspace's tree. memtable-view.ts has the read side and the memory layout.
import { assert, commonPrefix } from '@distrokv/base';
import { LINE_BYTES, addToLine, hashKey, lineOf, lineMayContain } from '../keys/bloom.ts';
import { NEWEST } from '../keys/cursor.ts';
import { abbreviateKey } from '../keys/abbreviated-keys.ts';
import { allocatePages } from '../pages.ts';
import { RANGE_DELETE_ID } from './memtable-arena.ts';
import {
  CHILDREN,
  FANOUT,
  FIRST,
  ABBREVS,
  INNER_WORDS,
  LAST,
  LEAF_WORDS,
  LEVELS,
  MemtableView,
  NEXT,
  NODES_START,
  NONE,
  PREFIX,
  PREV,
  REFS,
  ROOT,
  SAMPLE,
  SKIP,
  type SharedMemtable,
  treeOf,
} from './memtable-view.ts';
import { type MemtableRangeTombstone, MemtableRangeTombstones, isValidRange } from '../keys/range-tombstones.ts';
import { PendingEntry } from './pending-entry.ts';

const FENCE_BELOW = 0;
const FENCE_ABOVE = 1;
/** The node is at the edge of the tree and has no fence key on this side. */
const NO_FENCE = -1;
/** The Bloom filter gets one line, enough for about 50 keys, per this many bytes of entries. */
const BYTES_PER_LINE = 4096;
/** The hash index gets one slot per this many bytes of arena, up to `MAX_HASH_SLOTS`. */
const BYTES_PER_HASH_SLOT = 256;
const MAX_HASH_SLOTS = 1 << 16;

/** The buffers behind a memtable. They may be recycled, so their initial contents are arbitrary. */
export interface MemtableMemory extends Pick<SharedMemtable, 'arena' | 'nodes'> {
  readonly filter: Uint8Array;
}

/**
 * Allocates buffers that hold about `bytes` of entries without growing. The OS commits the pages only when they are
 * touched.
 */
export function allocateMemtableMemory(bytes: number): MemtableMemory {
  return {
    arena: allocatePages((bytes + (bytes >>> 5) + 4096) & ~7),
    nodes: allocatePages(((bytes >>> 2) + 8 * NODES_START) & ~7),
    filter: new Uint8Array((1 + Math.floor(bytes / BYTES_PER_LINE)) * LINE_BYTES),
  };
}

/** Returns the largest power of two that is ≤ `n`, and at least 1. */
function floorPowerOfTwo(n: number): number {
  return n < 1 ? 1 : 1 << (31 - Math.clz32(n));
}

export class Memtable extends MemtableView {
  readonly #onFree: (memory: MemtableMemory) => void;
  /** A Bloom filter over the keys, so that a lookup of an absent key can skip the tree search. */
  readonly #filter: Uint8Array;
  /**
   * A direct-mapped hash index. A slot is two words: 1 + the ref of the newest entry of the key that was last inserted or
   * found there, and that key's hash, which saves a lookup of another key from reading the arena.
   */
  readonly #newestByHash: Int32Array;
  /** Undefined until the first range tombstone is added. */
  rangeTombstones: MemtableRangeTombstones | undefined;
  #nodesEnd = NODES_START;
  #refCount = 1;

  /**
   * `capacity` is a size in bytes or existing buffers to reuse. The creator holds the first reference, and `onFree`
   * receives the buffers when the last reference is released.
   */
  constructor(capacity: number | MemtableMemory, onFree: (memory: MemtableMemory) => void = () => {}) {
    const { arena, nodes, filter } = typeof capacity === 'number' ? allocateMemtableMemory(capacity) : capacity;
    super({ arena, nodes, end: 0, entries: 0 });
    this.#filter = filter;
    this.#newestByHash = new Int32Array(2 * Math.min(MAX_HASH_SLOTS, floorPowerOfTwo(arena.byteLength / BYTES_PER_HASH_SLOT)));
    this.#onFree = onFree;
    this.nodes.fill(NONE, 0, NODES_START);
    filter.fill(0);
  }

  /**
   * Takes a reference. A reader that spans event-loop iterations needs one, so that the buffers are not recycled under
   * it.
   */
  hold(): void {
    assert(this.#refCount > 0, 'cannot hold a memtable that was already freed');
    this.#refCount++;
  }

  release(): void {
    this.#refCount--;
    assert(this.#refCount >= 0, 'memtable was released more often than it was held');
    const { buffer: arena } = this.arena;
    if (this.#refCount === 0) this.#onFree({ arena, nodes: this.nodes.buffer as SharedArrayBuffer, filter: this.#filter });
  }

  /** Returns false if no entry has a key with this hash. */
  mayContain(hash: number): boolean {
    return lineMayContain(this.#filter, this.#lineAt(hash), hash);
  }

  /** Like `find`, but first tries the hash index and the Bloom filter. `hash` is the key's `hashKey`. */
  findHashed(key: Uint8Array, keyEnd: number, version: number, hash: number): number {
    const slot = this.#slotOf(hash);
    const ref = this.#newestByHash[slot + 1] === hash ? (this.#newestByHash[slot] as number) - 1 : -1;
    const { arena } = this;
    // Versions never decrease, so no earlier entry of this key is newer than the indexed one.
    if (ref >= 0 && ref < this.published && arena.version(ref) <= version && arena.compareKey(ref, 0, key, 0, keyEnd) === 0) return ref;
    if (!this.mayContain(hash)) return -1;
    const found = this.find(key, keyEnd, version);
    // Index the result only if everything is published, because an unpublished entry could be newer.
    if (found >= 0 && version === NEWEST && this.published === arena.end) this.#index(hash, found);
    return found;
  }

  #slotOf(hash: number): number {
    return (hash << 1) & (this.#newestByHash.length - 1);
  }

  #index(hash: number, ref: number): void {
    const slot = this.#slotOf(hash);
    this.#newestByHash[slot] = ref + 1;
    this.#newestByHash[slot + 1] = hash;
  }

  /** The bytes used by entries and tree nodes. */
  get byteLength(): number {
    return (this.arena.end + this.#nodesEnd - NODES_START) * 4;
  }

  /** The ref that the next entry will get. */
  get end(): number {
    return this.arena.end;
  }

  /** Makes all inserted entries visible to reads. */
  publish(): void {
    this.published = this.arena.end;
  }

  /** Returns what another thread needs to read this memtable. No more writes are allowed afterward. */
  share(): SharedMemtable {
    assert(this.published === this.arena.end, 'a memtable must be fully published before it is shared');
    return { arena: this.arena.buffer, nodes: this.nodes.buffer as SharedArrayBuffer, end: this.arena.end, entries: this.entries };
  }

  /**
   * Appends the encoded entries of a write group, from `bytes[start]` on. The caller then validates each one with
   * `endOf` and inserts it with `put`.
   */
  appendAll(bytes: Uint8Array, start: number): void {
    this.arena.appendAll(bytes, start);
  }

  /** Returns the ref that follows an unvalidated entry, or undefined if the entry is malformed. */
  endOf(ref: number): number | undefined {
    return this.arena.endOf(ref);
  }

  /** Returns the keyspace id of an entry. */
  idOf(ref: number): number {
    return this.arena.bytes[this.arena.keyStart(ref)] as number;
  }

  setVersion(ref: number, version: number): void {
    this.arena.setVersion(ref, version);
  }

  /** Returns whether an entry with keyspace id `RANGE_DELETE_ID` is a well-formed range tombstone. */
  isRangeDelete(ref: number): boolean {
    const { bytes } = this.arena;
    const [start, end] = [this.arena.keyStart(ref) + 1, this.arena.keyEnd(ref)];
    return !this.arena.isTombstone(ref) && isValidRange(bytes.subarray(start, end), bytes.subarray(end, this.arena.valueEnd(ref)));
  }

  /** Returns the keyspace id of a range tombstone. */
  rangeIdOf(ref: number): number {
    return this.arena.bytes[this.arena.keyStart(ref) + 1] as number;
  }

  /** The range tombstones, in write order. */
  get ranges(): readonly MemtableRangeTombstone[] {
    return this.rangeTombstones?.all ?? [];
  }

  /**
   * Adds a range tombstone, which becomes visible on `publish`. The bounds are internal keys. It gets a ref like any
   * other entry.
   */
  deleteRange(start: Uint8Array, end: Uint8Array, version: number): void {
    this.putRange(this.arena.append(PendingEntry.of(RANGE_DELETE_ID, start, version, end)));
  }

  /** Adds a range tombstone that is already in the arena. */
  putRange(ref: number): void {
    const { arena } = this;
    const keyEnd = arena.keyEnd(ref);
    // Copy the bounds, because they outlive the memtable.
    const start = arena.bytes.slice(arena.keyStart(ref) + 1, keyEnd);
    const end = arena.bytes.slice(keyEnd, arena.valueEnd(ref));
    this.entries++;
    this.rangeTombstones ??= new MemtableRangeTombstones();
    this.rangeTombstones.add({ start, end, version: arena.version(ref), ref });
  }

  /**
   * Adds a copy of an entry, which becomes visible on `publish`. If two entries have the same key and version, the
   * later one sorts first.
   */
  insert(entry: PendingEntry): void {
    this.put(this.arena.append(entry));
  }

  /** Inserts an entry that is already in the arena into its keyspace's tree. It becomes visible on `publish`. */
  put(ref: number): void {
    const { arena } = this;
    const id = this.idOf(ref);
    const tree = treeOf(id);
    const hash = hashKey(arena.bytes, arena.keyStart(ref), arena.keyEnd(ref));
    addToLine(this.#filter, this.#lineAt(hash), hash);
    this.#index(hash, ref);
    this.entries++;
    if (this.nodes[tree + ROOT] === NONE) {
      this.#createTree(id, tree, ref);
      return;
    }
    if (this.canInsertAtLastSearch(ref)) {
      const leaf = this.foundLeaf;
      this.foundLeaf = NONE;
      this.#insertAt(tree, leaf, this.foundSlot, ref);
      return;
    }
    this.setTarget(arena.bytes, arena.keyStart(ref), arena.keyEnd(ref), arena.version(ref));
    const shared = this.matchTreePrefix(tree);
    if (shared < (this.nodes[tree + PREFIX] as number)) this.#shortenPrefix(tree, shared);
    const last = this.nodes[tree + LAST] as number;
    // Fast path: ascending keys (a log, or a sorted bulk load) are appended without a search and leave completely full
    // leaves behind.
    if (this.isTargetAfter(last)) {
      const count = this.nodes[last] as number;
      if (count === FANOUT) this.#descendToEnd(tree);
      this.#insertAt(tree, last, count, ref);
    } else {
      const leaf = this.descend(tree);
      this.#insertAt(tree, leaf, this.lowerBound(leaf), ref);
    }
  }

  #lineAt(hash: number): number {
    return lineOf(hash, this.#filter.length / LINE_BYTES) * LINE_BYTES;
  }

  /**
   * Creates a keyspace's tree for its first entry, and links the new leaf between the leaves of the neighboring
   * keyspaces.
   */
  #createTree(id: number, tree: number, ref: number): void {
    const leaf = this.#newNode(LEAF_WORDS);
    const { nodes } = this;
    const prefix = this.arena.keyEnd(ref) - this.arena.keyStart(ref);
    const prev = this.lastLeafBefore(id);
    const next = this.firstLeafAfter(id);
    nodes[leaf + PREV] = prev;
    nodes[leaf + NEXT] = next;
    if (prev !== NONE) nodes[prev + NEXT] = leaf;
    if (next !== NONE) nodes[next + PREV] = leaf;
    nodes[tree + ROOT] = leaf;
    nodes[tree + FIRST] = leaf;
    nodes[tree + LAST] = leaf;
    nodes[tree + SAMPLE] = ref;
    nodes[tree + PREFIX] = prefix;
    nodes[leaf + SKIP] = prefix;
    this.#put(leaf, 0, ref, NONE);
  }

  /**
   * Shortens the tree's common prefix for a new key that shares less of it. Only the nodes on the tree's two edges
   * depend on the prefix, so only their abbreviated keys are recomputed.
   */
  #shortenPrefix(tree: number, prefix: number): void {
    this.nodes[tree + PREFIX] = prefix;
    const levels = this.nodes[tree + LEVELS] as number;
    let left = this.nodes[tree + ROOT] as number;
    let right = left;
    for (let level = 0; ; level++) {
      this.#setSkip(left, prefix);
      this.#setSkip(right, prefix);
      if (level === levels) return;
      left = this.nodes[left + CHILDREN] as number;
      right = this.nodes[right + CHILDREN + (this.nodes[right] as number) - 1] as number;
    }
  }

  #newNode(words: number): number {
    const node = this.#nodesEnd;
    if (node + words > this.nodes.length) {
      const larger = new Int32Array(allocatePages(this.nodes.length * 8), 0, this.nodes.length * 2);
      larger.set(this.nodes);
      this.nodes = larger;
      this.abbrevs = new Float64Array(larger.buffer, 0, larger.length / 2);
    }
    this.#nodesEnd += words;
    // The buffer may be recycled, so reset the entry count.
    this.nodes[node] = 0;
    return node;
  }

  #descendToEnd(tree: number): void {
    let node = this.nodes[tree + ROOT] as number;
    const levels = this.nodes[tree + LEVELS] as number;
    for (let level = 0; level < levels; level++) {
      const slot = (this.nodes[node] as number) - 1;
      this.path[level] = node;
      this.pathSlots[level] = slot;
      node = this.nodes[node + CHILDREN + slot] as number;
    }
  }

  #insertAt(tree: number, leaf: number, slot: number, ref: number): void {
    if ((this.nodes[leaf] as number) < FANOUT) {
      this.#put(leaf, slot, ref, NONE);
      return;
    }
    const level = (this.nodes[tree + LEVELS] as number) - 1;
    const right = this.#split(tree, leaf, level, slot, ref, LEAF_WORDS);
    const { nodes } = this;
    const next = nodes[leaf + NEXT] as number;
    nodes[right + NEXT] = next;
    nodes[right + PREV] = leaf;
    nodes[leaf + NEXT] = right;
    if (next !== NONE) nodes[next + PREV] = right;
    if (nodes[tree + LAST] === leaf) nodes[tree + LAST] = right;
    this.#putIntoHalf(leaf, right, slot, ref, NONE);
    this.#insertChild(tree, level, right);
  }

  /** Inserts `right`, the new right sibling from a split, into its parent, which is `path[level]`. */
  #insertChild(tree: number, level: number, right: number): void {
    const ref = this.nodes[right + REFS] as number;
    if (level < 0) {
      this.#newRoot(tree, ref, right);
      return;
    }
    const node = this.path[level] as number;
    const slot = (this.pathSlots[level] as number) + 1;
    if ((this.nodes[node] as number) < FANOUT) {
      this.#put(node, slot, ref, right);
      return;
    }
    const sibling = this.#split(tree, node, level - 1, slot, ref, INNER_WORDS);
    this.#putIntoHalf(node, sibling, slot, ref, right);
    this.#insertChild(tree, level - 1, sibling);
  }

  #newRoot(tree: number, ref: number, right: number): void {
    const left = this.nodes[tree + ROOT] as number;
    const root = this.#newNode(INNER_WORDS);
    const { nodes } = this;
    nodes[root + SKIP] = nodes[tree + PREFIX] as number;
    nodes[tree + ROOT] = root;
    nodes[tree + LEVELS] = (nodes[tree + LEVELS] as number) + 1;
    this.#put(root, 0, nodes[left + REFS] as number, left);
    this.#put(root, 1, ref, right);
  }

  /**
   * Splits a full node whose parent is `path[level]`, and returns the new right sibling. The upper half of the entries
   * moves there, unless the new entry `ref` goes at the very end, in which case none do.
   */
  #split(tree: number, node: number, level: number, slot: number, ref: number, words: number): number {
    const right = this.#newNode(words);
    const { nodes, abbrevs } = this;
    const keep = slot === FANOUT ? FANOUT : FANOUT / 2;
    const from = (node + ABBREVS) >>> 1;
    abbrevs.copyWithin((right + ABBREVS) >>> 1, from + keep, from + FANOUT);
    nodes.copyWithin(right + REFS, node + REFS + keep, node + REFS + FANOUT);
    if (words === INNER_WORDS) nodes.copyWithin(right + CHILDREN, node + CHILDREN + keep, node + CHILDREN + FANOUT);
    nodes[node] = keep;
    nodes[right] = FANOUT - keep;
    nodes[right + SKIP] = nodes[node + SKIP] as number;
    const middle = keep === FANOUT ? ref : (nodes[right + REFS] as number);
    const prefix = nodes[tree + PREFIX] as number;
    const below = this.#fence(level, FENCE_BELOW);
    const above = this.#fence(level, FENCE_ABOVE);
    this.#setSkip(node, below === NO_FENCE ? prefix : this.#commonPrefixLength(below, middle));
    this.#setSkip(right, above === NO_FENCE ? prefix : this.#commonPrefixLength(middle, above));
    return right;
  }

  /**
   * Returns the fence key on one side of the node whose parent is `path[level]`: the nearest separator in an ancestor.
   */
  #fence(level: number, side: typeof FENCE_BELOW | typeof FENCE_ABOVE): number {
    for (let above = level; above >= 0; above--) {
      const node = this.path[above] as number;
      const slot = (this.pathSlots[above] as number) + side;
      if (slot > 0 && slot < (this.nodes[node] as number)) return this.nodes[node + REFS + slot] as number;
    }
    return NO_FENCE;
  }

  #putIntoHalf(left: number, right: number, slot: number, ref: number, child: number): void {
    const count = this.nodes[left] as number;
    if (slot > count || (slot === count && this.nodes[right] === 0)) this.#put(right, slot - count, ref, child);
    else this.#put(left, slot, ref, child);
  }

  /**
   * Inserts an entry, and `child` unless it is NONE, into a node that is not full. The shifts are short, so plain loops
   * are faster than `copyWithin`.
   */
  #put(node: number, slot: number, ref: number, child: number): void {
    const { nodes, abbrevs, arena } = this;
    const count = nodes[node] as number;
    const abbrevsAt = (node + ABBREVS) >>> 1;
    const refsAt = node + REFS;
    for (let i = abbrevsAt + count; i > abbrevsAt + slot; i--) abbrevs[i] = abbrevs[i - 1] as number;
    for (let i = refsAt + count; i > refsAt + slot; i--) nodes[i] = nodes[i - 1] as number;
    abbrevs[abbrevsAt + slot] = abbreviateKey(arena.bytes, arena.keyStart(ref) + (nodes[node + SKIP] as number), arena.keyEnd(ref));
    nodes[refsAt + slot] = ref;
    nodes[node] = count + 1;
    if (child === NONE) return;
    const childrenAt = node + CHILDREN;
    for (let i = childrenAt + count; i > childrenAt + slot; i--) nodes[i] = nodes[i - 1] as number;
    nodes[childrenAt + slot] = child;
  }

  /** Returns the length of the common prefix of two entries' keys. */
  #commonPrefixLength(a: number, b: number): number {
    const { arena } = this;
    return commonPrefix(arena.bytes, arena.keyStart(a), arena.keyEnd(a), arena.bytes, arena.keyStart(b), arena.keyEnd(b));
  }

  #setSkip(node: number, skip: number): void {
    const { nodes, abbrevs, arena } = this;
    if (nodes[node + SKIP] === skip) return;
    nodes[node + SKIP] = skip;
    const abbrevsAt = (node + ABBREVS) >>> 1;
    const count = nodes[node] as number;
    for (let i = 0; i < count; i++) {
      const ref = nodes[node + REFS + i] as number;
      abbrevs[abbrevsAt + i] = abbreviateKey(arena.bytes, arena.keyStart(ref) + skip, arena.keyEnd(ref));
    }
  }
}
