// The crash model of the in-memory file system: what a disk may contain after a power failure.
//
// A successful write has only reached the page cache. The kernel and the disk may persist cached data in any order, or
// not at all, until the file is synced. The same applies separately to directory entries: a new file can vanish, synced
// contents and all, unless its directory was synced too. Pillai et al., "All File Systems Are Not Created Equal" (OSDI
// 2014), show how often storage systems get this wrong.
//
// Each inode therefore has a durable state and a log of unsynced changes (inodes.ts). A crash image starts from the
// durable state and applies a subset of those changes. `CrashMode` selects the subset: none, all, a prefix that ends in
// a torn write, or a random choice of 512-byte sectors and directory changes. Recovery code must cope with every such
// image.
//
// The model assumes that the disk honors syncs, so synced data always survives. Corruption of data at rest is a
// separate fault (`MemoryFileSystem.damage`), and so is a failed sync (`Disk.failSync`).
import { defined, type Random, unreachable } from '@distrokv/base';
import {
  applyToDirectory,
  applyToFile,
  Contents,
  DirectoryNode,
  FileNode,
  type Node,
  scatterToFile,
  type Unsynced,
  type FileChange,
  type EntriesChange,
} from './inodes.ts';
import type { DiskRules } from './rules.ts';

/**
 * Which unsynced changes survive a crash.
 *
 * - `lost`: none.
 * - `kept`: all.
 * - `torn`: the changes up to a random point. The write at that point is partial, and its remainder may be garbage.
 * - `reordered`: each sector of each write, and each directory change, survives independently of the others. Under the
 *   `windows` rules, directory changes keep their order.
 */
export type CrashMode = 'lost' | 'kept' | 'torn' | 'reordered';

/**
 * A file or directory of the image under construction. Its entries point to inodes of the crashed disk until `copyTree`
 * copies them.
 */
type Draft = { readonly kind: 'file'; readonly contents: Contents } | { readonly kind: 'directory'; readonly entries: Map<string, Node> };

interface Change {
  readonly kind: Node['kind'];
  readonly order: number;
  /** Applies the whole change to the draft. */
  apply(): void;
  /** Applies a random prefix of the change. */
  tear(): void;
  /** Applies each part of the change with the given probability. */
  scatter(keepProbability: number): void;
}

/** Returns the directory tree after a crash, and the total size of its files. */
export function crashImage(root: DirectoryNode, mode: CrashMode, rules: DiskRules, random: Random): { root: DirectoryNode; bytes: number } {
  const drafts = new Map<Node, Draft>();
  const changes: Change[] = [];
  collect(root, drafts, changes, random);
  changes.sort((a, b) => a.order - b.order);
  applySurvivors(changes, mode, rules, random);
  const image = { root: new DirectoryNode(), bytes: 0 };
  const copies = new Map<Node, Node>([[root, image.root]]);
  copyTree(image, root, image.root, drafts, copies);
  return image;
}

/**
 * Creates a draft from the durable state of every inode that could be reachable after the crash, and appends the
 * unsynced changes to `changes`.
 */
function collect(start: Node, drafts: Map<Node, Draft>, changes: Change[], random: Random): void {
  const pending: Node[] = [start];
  for (let node = pending.pop(); node !== undefined; node = pending.pop()) {
    if (drafts.has(node)) continue;
    if (node.kind === 'file') {
      const contents = new Contents(node.durable.view());
      drafts.set(node, { kind: 'file', contents });
      changes.push(...node.unsynced.map((each) => fileChange(each, contents, random)));
      continue;
    }
    const entries = new Map(node.durable);
    drafts.set(node, { kind: 'directory', entries });
    changes.push(...node.unsynced.map((each) => entriesChange(each, entries, random)));
    const reachable = [...node.durable.values(), ...node.unsynced.flatMap((each) => [...each.change.values()])];
    pending.push(...reachable.filter((each) => each !== undefined));
  }
}

function applySurvivors(changes: readonly Change[], mode: CrashMode, rules: DiskRules, random: Random): void {
  switch (mode) {
    case 'lost':
      return;
    case 'kept':
      for (const change of changes) change.apply();
      return;
    case 'torn': {
      const appliedCount = random.below(changes.length + 1);
      for (const change of changes.slice(0, appliedCount)) change.apply();
      changes[appliedCount]?.tear();
      return;
    }
    case 'reordered': {
      const keepProbability = random.float();
      // Under the `windows` rules, directory changes go through one ordered journal, of which a prefix survives.
      const journal = new Set(rules === 'windows' ? changes.filter(({ kind }) => kind === 'directory') : []);
      for (const change of [...journal].slice(0, Math.round(keepProbability * journal.size))) change.apply();
      for (const change of changes) if (!journal.has(change)) change.scatter(keepProbability);
      return;
    }
    default:
      unreachable(mode, 'crash mode');
  }
}

function fileChange({ order, change }: Unsynced<FileChange>, contents: Contents, random: Random): Change {
  return {
    kind: 'file',
    order,
    apply: () => applyToFile(contents, change),
    tear: () => {
      if (change.kind === 'write') tearWrite(contents, change.bytes, change.position, random);
    },
    scatter: (keepProbability) => scatterToFile(contents, change, keepProbability, random),
  };
}

/**
 * Applies a random prefix of a write. If the write extended the file, the file may still get its full new size, padded
 * with zeros or garbage.
 */
function tearWrite(contents: Contents, bytes: Uint8Array, position: number, random: Random): void {
  const end = position + bytes.length;
  contents.write(bytes.subarray(0, random.below(bytes.length)), position);
  const missing = end - contents.length;
  if (missing <= 0) return;
  const rest = random.below(3);
  if (rest === 1) contents.resize(end);
  if (rest === 2) contents.write(random.bytes(missing), contents.length);
}

function entriesChange({ order, change }: Unsynced<EntriesChange>, entries: Map<string, Node>, random: Random): Change {
  const apply = (): void => applyToDirectory(entries, change);
  return {
    kind: 'directory',
    order,
    apply,
    tear: () => {}, // A change to one directory is atomic.
    scatter: (keepProbability) => {
      if (random.chance(keepProbability)) apply();
    },
  };
}

/** Recursively copies the entries of the draft of `from` into `to`, preserving hard links. */
function copyTree(
  image: { bytes: number },
  from: Node,
  to: DirectoryNode,
  drafts: ReadonlyMap<Node, Draft>,
  copies: Map<Node, Node>,
): void {
  const draft = defined(drafts.get(from), 'the draft of a directory');
  if (draft.kind !== 'directory') return;
  for (const [name, node] of draft.entries) {
    let copy = copies.get(node);
    if (copy === undefined) {
      const childDraft = defined(drafts.get(node), 'the draft of an entry');
      copy = childDraft.kind === 'file' ? new FileNode(childDraft.contents.view()) : new DirectoryNode();
      copies.set(node, copy);
      if (copy.kind === 'file' && node.kind === 'file') copy.unreadable = node.unreadable;
      if (childDraft.kind === 'file') image.bytes += childDraft.contents.length;
      if (copy.kind === 'directory') copyTree(image, node, copy, drafts, copies);
    }
    if (copy.kind === 'file') copy.links++;
    to.now.set(name, copy);
    to.durable.set(name, copy);
  }
}
