// The simulated disk: the inode tree, its capacity, fault injection and durability. `MemoryFileSystem` and `MemoryFile`
// both operate on it.
import { assert, partitionPoint, type Random } from '@distrokv/base';
import type { FsErrorCode } from '../errors.ts';
import { fsError } from '../errors.ts';
import {
  applyToDirectory,
  applyToFile,
  type DirectoryNode,
  type EntriesChange,
  type FileChange,
  type FileNode,
  type Handle,
  type Node,
  scatterToFile,
  type Unsynced,
} from './inodes.ts';
import type { DiskRules } from './rules.ts';
import { nextIteration } from './event-loop.ts';

/** Every kind of operation, and whether it modifies the disk. */
const isMutating = {
  open: true,
  read: false,
  write: true,
  truncate: true,
  sync: true,
  close: false,
  readFile: false,
  readDirectory: false,
  makeDirectory: true,
  syncDirectory: true,
  rename: true,
  link: true,
  removeFile: true,
  removeDirectory: true,
  sizeOf: false,
  freeBytes: false,
  lock: true,
} as const;

export type FsOperationKind = keyof typeof isMutating;

/** An operation that is about to run. */
export interface FsOperation {
  readonly kind: FsOperationKind;
  readonly path: string;
  /** The zero-based position among all operations. */
  readonly index: number;
  /** The zero-based position among mutating operations, or undefined if this kind of operation does not mutate. */
  readonly mutation: number | undefined;
}

/**
 * Called before every operation to inject a fault. The return value decides what happens:
 *
 * - undefined: the operation runs normally.
 * - An error code: the operation fails with that code. A write may be partially applied.
 * - `short`: a read of an open file returns fewer bytes, as if the file ended early.
 * - `crash`: the disk stops permanently before the operation has any effect.
 */
export type OperationHook = (operation: FsOperation) => FsErrorCode | 'short' | 'crash' | undefined;

/**
 * Called before every asynchronous operation to inject latency. The operation runs when the returned promise resolves,
 * or at the end of this event-loop iteration if the hook returns undefined.
 */
export type DelayHook = (kind: FsOperationKind, path: string) => Promise<void> | undefined;

export class Disk {
  onOperation: OperationHook | undefined;
  onDelay: DelayHook | undefined;
  /** Whether the hook requested a short read for the current operation. */
  #isShort = false;
  readonly root: DirectoryNode;
  readonly random: Random;
  readonly rules: DiskRules;
  /** Can change at any time, even to less than `usedBytes`, to model other programs that write to the same disk. */
  capacityBytes: number;
  /** The total size of all files. */
  usedBytes: number;
  #operations = 0;
  #mutations = 0;
  #order = 0;
  /** Under the `windows` rules: the directories with changes that the journal has not committed. */
  #journaled = new Set<DirectoryNode>();
  /** Set once the process has lost the disk. `closed` fails every operation, and `lock-lost` only the mutating ones. */
  #failure: 'closed' | 'lock-lost' | undefined;
  #onLost: (() => void) | undefined;

  /**
   * `usedBytes` is the size of the files already in `root`. `order` is the next sequence number, which must be above
   * those of any unsynced changes in `root`.
   */
  constructor(root: DirectoryNode, random: Random, rules: DiskRules, capacityBytes: number, usedBytes = 0, order = 0) {
    this.rules = rules;
    this.root = root;
    this.random = random;
    this.capacityBytes = capacityBytes;
    this.usedBytes = usedBytes;
    this.#order = order;
  }

  /** The number of bytes by which files can still grow. Overwriting existing bytes needs no space. */
  get freeBytes(): number {
    return Math.max(0, this.capacityBytes - this.usedBytes);
  }

  get mutations(): number {
    return this.#mutations;
  }

  /** The sequence number of the next change. A sync reads it when it starts and covers only the changes below it. */
  get order(): number {
    return this.#order;
  }

  /** Makes every later operation fail with `closed`, as if the process had died. */
  stop(): void {
    this.#failure = 'closed';
  }

  /**
   * Makes every later mutation fail with `lock-lost`, because another process now owns the disk. The first such failure
   * calls `onLost`.
   */
  lose(onLost: () => void): void {
    this.#failure ??= 'lock-lost';
    this.#onLost = onLost;
  }

  /**
   * Returns the same disk as the next process sees it. All handles are closed, which frees files that were removed
   * while open.
   */
  next(): Disk {
    assert(this.#failure !== undefined, 'only one process at a time may modify a disk');
    let bytes = 0;
    const seen = new Set<Node>([this.root]);
    for (const node of seen) {
      if (node.kind === 'directory') for (const child of node.now.values()) seen.add(child);
      else {
        node.handles.clear();
        bytes += node.now.length;
      }
    }
    const next = new Disk(this.root, this.random, this.rules, this.capacityBytes, bytes, this.#order);
    next.#journaled = this.#journaled;
    return next;
  }

  /** Resolves when the operation's simulated latency has elapsed. */
  turn(kind: FsOperationKind, path: string): Promise<void> {
    return this.onDelay?.(kind, path) ?? nextIteration();
  }

  /**
   * Counts an operation and runs the fault hook. Returns the error code that the operation must fail with, or
   * undefined.
   */
  admit(kind: FsOperationKind, path: string, mutates: boolean = isMutating[kind]): FsErrorCode | undefined {
    if (this.#failure === 'closed') return 'closed';
    if (this.#failure === 'lock-lost' && mutates) {
      this.#onLost?.();
      this.#onLost = undefined;
      return 'lock-lost';
    }
    const mutation = isMutating[kind] ? this.#mutations++ : undefined;
    const fault = this.onOperation?.({ kind, path, index: this.#operations++, mutation });
    assert(fault !== 'short' || kind === 'read', 'only a read can be short');
    if (fault === 'short') this.#isShort = true;
    if (fault !== 'crash') return fault === 'short' ? undefined : fault;
    this.stop();
    return 'closed';
  }

  /** Like `admit`, but throws the injected error. Used for operations that fail without partial effects. */
  begin(kind: FsOperationKind, path: string, mutates?: boolean): void {
    const fault = this.admit(kind, path, mutates);
    if (fault !== undefined) throw fsError(fault, kind, path);
  }

  /** Reads from a file. The read is short if the fault hook requests that. */
  read(node: FileNode, into: Uint8Array, position: number, path: string): number {
    this.#isShort = false;
    this.begin('read', path);
    if (!node.isReadable(position, into.length)) throw fsError('io', 'read', path);
    return node.now.read(this.#isShort ? into.subarray(0, this.random.below(Math.max(1, into.length))) : into, position);
  }

  /** Writes as much as fits on the disk. If a fault is injected, writes a random prefix and then throws. */
  write(node: FileNode, bytes: Uint8Array, position: number, path: string): void {
    assert(position >= 0 && position <= node.now.length, 'a write must not leave a hole in a file');
    const fault = this.admit('write', path);
    if (fault === 'closed' || fault === 'lock-lost') throw fsError(fault, 'write', path);
    const availableBytes = node.now.length - position + this.freeBytes;
    const length =
      fault === undefined ? Math.min(bytes.length, availableBytes) : this.random.below(Math.min(bytes.length, availableBytes) + 1);
    if (length > 0) this.change(node, { kind: 'write', position, bytes: bytes.slice(0, length) });
    if (fault !== undefined) throw fsError(fault, 'write', path);
    if (length < bytes.length) throw fsError('no-space', 'write', path);
  }

  change(node: FileNode, change: FileChange): void {
    const before = node.now.length;
    applyToFile(node.now, change);
    if (node.unreadable.length > 0) {
      const [from, to] = change.kind === 'write' ? [change.position, change.position + change.bytes.length] : [change.size, Infinity];
      node.unreadable = node.unreadable.filter(({ start, end }) => start < from || end > to);
    }
    this.usedBytes += node.now.length - before;
    node.unsynced.push({ order: this.#order++, change });
  }

  changeEntries(directory: DirectoryNode, change: EntriesChange): void {
    for (const [name, node] of change) {
      const before = directory.now.get(name);
      if (node?.kind === 'file') node.links++;
      if (before?.kind === 'file') this.#unlink(before);
    }
    applyToDirectory(directory.now, change);
    directory.unsynced.push({ order: this.#order++, change });
    if (this.rules === 'windows') this.#journaled.add(directory);
  }

  /** Makes the changes before `order` durable, as far as the disk rules allow. */
  sync(node: Node, order: number): void {
    if (node.kind === 'file') {
      commitChanges(node.unsynced, order, (change) => applyToFile(node.durable, change));
      this.commitJournal(order);
    } else if (this.rules !== 'windows') commitEntries(node, order);
  }

  /** Makes all directory changes before `order` durable. Only the `windows` rules have a journal. */
  commitJournal(order: number): void {
    for (const directory of this.#journaled) {
      commitEntries(directory, order);
      if (directory.unsynced.length === 0) this.#journaled.delete(directory);
    }
  }

  /**
   * Models a failed fsync. Like a real kernel, the disk marks all dirty pages clean although only a random subset was
   * persisted. No later sync writes the rest, but it stays readable until a crash. See Rebello et al., "Can
   * Applications Recover from fsync Failures?" (ATC 2020).
   */
  failSync(node: FileNode, order: number): void {
    const keep = this.random.float();
    commitChanges(node.unsynced, order, (change) => scatterToFile(node.durable, change, keep, this.random));
  }

  /** The handles of a process that has lost the disk do not count, because nothing would close them when it exits. */
  opened(node: FileNode, handle: Handle): void {
    if (this.#failure === undefined) node.handles.add(handle);
  }

  closed(node: FileNode, handle: Handle): void {
    if (this.#failure !== undefined) return; // The disk's next owner recomputes the used space.
    node.handles.delete(handle);
    this.#freeIfUnused(node);
  }

  #unlink(node: FileNode): void {
    node.links--;
    this.#freeIfUnused(node);
  }

  #freeIfUnused(node: FileNode): void {
    if (node.links === 0 && node.handles.size === 0) this.usedBytes -= node.now.length;
  }
}

function commitEntries(directory: DirectoryNode, order: number): void {
  commitChanges(directory.unsynced, order, (change) => applyToDirectory(directory.durable, change));
}

/** Applies the changes before `order` and removes them from `unsynced`. */
function commitChanges<Change>(unsynced: Unsynced<Change>[], order: number, apply: (change: Change) => void): void {
  const count = partitionPoint(unsynced, (each) => each.order < order);
  for (const { change } of unsynced.splice(0, count)) apply(change);
}
