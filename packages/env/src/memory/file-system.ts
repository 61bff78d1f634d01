// An in-memory `FileSystem` with fault injection: any call can fail, the disk can fill up, and a crash can lose
// unsynced data (see crash.ts).
//
// Relative paths resolve against the root, which is initially the only directory.
import { type Random, seededRandom } from '@distrokv/base';
import type { File, FileLock, FileSystem, LockOptions, OpenMode } from '../env.ts';
import { FsError, fsError } from '../errors.ts';
import { type CrashMode, crashImage } from './crash.ts';
import { type DelayHook, Disk, type FsOperationKind, type OperationHook } from './disk.ts';
import { MemoryFile } from './file.ts';
import { DirectoryNode, FileNode, type Handle, type Node } from './inodes.ts';
import { directoryAt, fileAt, find, splitPath, type DirectoryEntry, entryAt } from './paths.ts';
import { type DiskRules, defaultDiskRules } from './rules.ts';

export interface MemoryFileSystemOptions {
  /** The source of random decisions, such as how much of a failed write is applied. Defaults to seed 0. */
  readonly random?: Random;
  /** The maximum total size of all files. Writes beyond it fail with `no-space`. Unlimited by default. */
  readonly capacityBytes?: number;
  readonly onOperation?: OperationHook;
  /**
   * Defaults to `posix`, unless `setDefaultDiskRules` was called. The file systems that `crash`, `kill`, `takeOver` and
   * `copy` return inherit the rules.
   */
  readonly rules?: DiskRules;
}

export class MemoryFileSystem implements FileSystem {
  readonly isHost = false;
  readonly #disk: Disk;
  /** The locks that are held, by normalized path. */
  readonly #locks = new Map<string, LockOptions>();
  /** The locks whose next holder must fence the files. */
  #evicted = new Set<string>();

  constructor(options: MemoryFileSystemOptions = {}, disk?: Disk) {
    const { random = seededRandom(0), rules = defaultDiskRules(), capacityBytes = Infinity } = options;
    this.#disk = disk ?? new Disk(new DirectoryNode(), random, rules, capacityBytes);
    this.onOperation = options.onOperation;
  }

  get onOperation(): OperationHook | undefined {
    return this.#disk.onOperation;
  }

  /** Sets the fault hook, which is called before every operation. It can be replaced at any time. */
  set onOperation(hook: OperationHook | undefined) {
    this.#disk.onOperation = hook;
  }

  get capacityBytes(): number {
    return this.#disk.capacityBytes;
  }

  /**
   * Simulates other programs filling the disk or freeing space. Setting this to `usedBytes` allows only overwrites, and
   * writes that reuse the space of removed data.
   */
  set capacityBytes(bytes: number) {
    this.#disk.capacityBytes = bytes;
  }

  get usedBytes(): number {
    return this.#disk.usedBytes;
  }

  diskReads(): undefined {
    return undefined;
  }

  /** Sets the hook that decides the latency of each operation. */
  delayBy(hook: DelayHook | undefined): void {
    this.#disk.onDelay = hook;
  }

  /** Lists every file with its size. */
  files(): { readonly path: string; readonly bytes: number }[] {
    const found: { readonly path: string; readonly bytes: number }[] = [];
    const walk = (directory: DirectoryNode, path: string): void => {
      for (const [name, node] of directory.now) {
        if (node.kind === 'directory') walk(node, `${path}/${name}`);
        else found.push({ path: `${path}/${name}`, bytes: node.now.length });
      }
    };
    walk(this.#disk.root, '');
    return found;
  }

  /**
   * Simulates corruption at rest. `change` modifies the file's bytes in place, and is called for both the cached and
   * the durable contents.
   */
  damage(path: string, change: (bytes: Uint8Array) => void): void {
    const { node } = fileAt(this.#root, 'damage', path);
    for (const contents of [node.now, node.durable]) change(contents.view());
  }

  /** Simulates a bad sector. Reads of these bytes fail with `io` through every link, until all of them are overwritten. */
  makeUnreadable(path: string, start: number, end: number): void {
    const { node } = fileAt(this.#root, 'damage', path);
    node.unreadable = [...node.unreadable, { start, end }];
  }

  /** The number of mutating operations so far. */
  get mutations(): number {
    return this.#disk.mutations;
  }

  /**
   * Simulates a power failure and returns a file system that the machine could find after rebooting. Every later
   * operation on this instance fails with `closed`. Call it again to get another possible image of the same crash.
   */
  crash(mode: CrashMode, random: Random): MemoryFileSystem {
    this.#disk.stop();
    return this.#image(mode, random);
  }

  /**
   * Simulates killing the process, and returns the file system that the next process sees. The page cache survives, so
   * unsynced data is still there and still unsynced. Every later operation on this instance fails with `closed`.
   */
  kill(): MemoryFileSystem {
    this.#disk.stop();
    return new MemoryFileSystem({}, this.#disk.next());
  }

  /**
   * Simulates another machine that shares the disk taking over all locks while this process is paused, and returns that
   * machine's view of the files. This instance is fenced as described in `FileSystem.lock`.
   */
  takeOver(): MemoryFileSystem {
    this.#disk.lose(() => {
      for (const [path, { onLost }] of this.#locks) onLost?.(fsError('lock-lost', 'hold', `/${path}`));
    });
    const next = new MemoryFileSystem({}, this.#disk.next());
    next.#evicted = new Set(this.#locks.keys());
    return next;
  }

  /** Returns an independent copy of all files as they are now, like a volume snapshot. This instance remains usable. */
  copy(random: Random): MemoryFileSystem {
    return this.#image('kept', random);
  }

  #image(mode: CrashMode, random: Random): MemoryFileSystem {
    const { root, rules, capacityBytes } = this.#disk;
    const image = crashImage(root, mode, rules, random);
    return new MemoryFileSystem({}, new Disk(image.root, random, rules, capacityBytes, image.bytes));
  }

  /** Describes each file and directory on one line, in sorted order, including how much of it is unsynced. */
  dump(): string {
    const lines: string[] = [];
    const walk = (directory: DirectoryNode, path: string): void => {
      for (const [name, node] of [...directory.now].sort(([a], [b]) => (a < b ? -1 : 1))) {
        const [childPath, unsynced] = [`${path}/${name}`, `${node.unsynced.length} changes unsynced`];
        const entryNote = directory.durable.get(name) === node ? '' : ', entry unsynced';
        if (node.kind === 'file')
          lines.push(`${childPath}: ${node.now.length} bytes, ${node.durable.length} durable, ${unsynced}${entryNote}`);
        else lines.push(`${childPath}/: ${node.now.size} entries, ${node.durable.size} durable, ${unsynced}${entryNote}`);
        if (node.kind === 'directory') walk(node, childPath);
      }
    };
    walk(this.#disk.root, '');
    return lines.join('\n');
  }

  async open(path: string, mode: OpenMode): Promise<File> {
    await this.#disk.turn('open', path);
    return this.#open(path, mode);
  }

  openSync(path: string): File {
    return this.#open(path, 'read');
  }

  #open(path: string, mode: OpenMode): File {
    this.#disk.begin('open', path, mode !== 'read');
    const entry = entryAt(this.#root, 'open', path);
    if (entry.node === undefined && mode === 'read') throw fsError('not-found', 'open', path);
    if (entry.node !== undefined && mode === 'create') throw fsError('exists', 'open', path);
    if (entry.node?.kind === 'directory') throw fsError('os', 'open', path, 'is a directory');
    const node = entry.node ?? new FileNode();
    if (entry.node === undefined) this.#setEntry(entry, node);
    return new MemoryFile(path, this.#disk, node, { directory: entry.directory, name: entry.name }, mode !== 'read');
  }

  async readFile(path: string, maxBytes: number): Promise<Uint8Array> {
    await this.#begin('readFile', path);
    const { node } = fileAt(this.#root, 'read', path);
    const contents = node.now;
    if (!node.isReadable(0, contents.length)) throw fsError('io', 'read', path);
    if (contents.length > maxBytes)
      throw fsError('io', 'read', path, `file size of ${contents.length} bytes exceeds the limit of ${maxBytes}`);
    return contents.view().slice();
  }

  async readDirectory(path: string): Promise<string[]> {
    await this.#begin('readDirectory', path);
    return [...directoryAt(this.#root, 'read', path).node.now.keys()].sort();
  }

  async makeDirectory(path: string): Promise<void> {
    await this.#begin('makeDirectory', path);
    const parts = splitPath(path);
    for (let depth = 1; depth <= parts.length; depth++) {
      const entry = entryAt(this.#root, 'create directory', parts.slice(0, depth).join('/'));
      if (entry.node === undefined) {
        this.#setEntry(entry, new DirectoryNode());
        this.#disk.sync(entry.directory, this.#disk.order);
      } else if (entry.node.kind === 'file') throw fsError(depth === parts.length ? 'exists' : 'not-a-directory', 'create directory', path);
    }
  }

  async syncDirectory(path: string): Promise<void> {
    const order = this.#disk.order; // Changes made while the sync is in flight are not covered by it.
    await this.#begin('syncDirectory', path);
    this.#disk.sync(directoryAt(this.#root, 'sync', path).node, order);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#begin('rename', from);
    const source = fileAt(this.#root, `rename to ${to} from`, from);
    const target = entryAt(this.#root, `rename from ${from} to`, to);
    if (target.node?.kind === 'directory') throw fsError('os', `rename to ${to} from`, from, 'the target is a directory');
    if (target.node === source.node) return; // POSIX keeps both names if they link to the same file; see rename(2).
    if (target.node !== undefined && target.node.handles.size > 0) this.#rejectIfWindows(`rename from ${from} to`, to);
    for (const handle of handlesOpenedVia(source)) Object.assign(handle, { directory: target.directory, name: target.name });
    const [added, removed] = [[target.name, source.node] as const, [source.name, undefined] as const];
    if (source.directory === target.directory)
      this.#disk.changeEntries(target.directory, new Map<string, Node | undefined>([added, removed]));
    else {
      // Each directory is synced separately, so a crash can undo either half of the rename.
      this.#disk.changeEntries(target.directory, new Map([added]));
      this.#disk.changeEntries(source.directory, new Map([removed]));
    }
    this.#disk.commitJournal(this.#disk.order);
  }

  async link(existing: string, path: string): Promise<void> {
    await this.#begin('link', path);
    const { node } = fileAt(this.#root, `link ${path} to`, existing);
    const entry = entryAt(this.#root, `link ${existing} as`, path);
    if (entry.node !== undefined) throw fsError('exists', `link ${existing} as`, path);
    this.#setEntry(entry, node);
  }

  async removeFile(path: string): Promise<void> {
    await this.#begin('removeFile', path);
    const entry = fileAt(this.#root, 'remove', path);
    if (handlesOpenedVia(entry).length > 0) this.#rejectIfWindows('remove', path);
    this.#setEntry(entry, undefined);
  }

  async removeDirectory(path: string): Promise<void> {
    await this.#begin('removeDirectory', path);
    const entry = directoryAt(this.#root, 'remove directory', path);
    if (entry.node === this.#root) throw fsError('permission', 'remove directory', path);
    if (entry.node.now.size > 0) throw fsError('not-empty', 'remove directory', path);
    this.#setEntry(entry, undefined);
  }

  async sizeOf(path: string): Promise<number | undefined> {
    await this.#begin('sizeOf', path);
    const node = find(this.#root, splitPath(path));
    if (node === 'not-a-directory') throw fsError(node, 'stat', path);
    return typeof node !== 'string' && node.kind === 'file' ? node.now.length : undefined;
  }

  async freeBytes(path: string): Promise<number> {
    await this.#begin('freeBytes', path);
    const node = find(this.#root, splitPath(path));
    if (typeof node === 'string') throw fsError(node, 'get the free space of', path);
    return this.#disk.freeBytes;
  }

  async volumeBytes(path: string): Promise<number | undefined> {
    // This is one system call on a real host, with the same failures.
    await this.freeBytes(path);
    return Number.isFinite(this.#disk.capacityBytes) ? this.#disk.capacityBytes : undefined;
  }

  async lock(path: string, options: LockOptions = {}): Promise<FileLock> {
    await this.#begin('lock', path);
    const entry = entryAt(this.#root, 'lock', path);
    if (entry.node?.kind === 'file') throw fsError('not-a-directory', 'lock', path);
    const key = splitPath(path).join('/');
    if (this.#locks.has(key)) throw new FsError('locked', path, `${path} is locked by process 1 (the simulation)`);
    if (entry.node === undefined) this.#setEntry(entry, new DirectoryNode());
    this.#locks.set(key, options);
    if (this.#evicted.has(key) && options.onTakeover) {
      await options.onTakeover().finally(() => this.#locks.delete(key));
      this.#evicted.delete(key);
      this.#locks.set(key, options);
    }
    return {
      release: async () => {
        this.#locks.delete(key);
      },
    };
  }

  get #root(): DirectoryNode {
    return this.#disk.root;
  }

  #rejectIfWindows(verb: string, path: string): void {
    if (this.#disk.rules !== 'posix') throw fsError('permission', verb, path, 'file is open, and Windows requires it to be closed first');
  }

  #setEntry(entry: DirectoryEntry, node: Node | undefined): void {
    this.#disk.changeEntries(entry.directory, new Map([[entry.name, node]]));
  }

  async #begin(kind: FsOperationKind, path: string): Promise<void> {
    await this.#disk.turn(kind, path);
    this.#disk.begin(kind, path);
  }
}

/** Returns the handles that have the file open under this name, rather than under another hard link. */
function handlesOpenedVia({ directory, name, node }: DirectoryEntry & { readonly node: FileNode }): Handle[] {
  return [...node.handles].filter((handle) => handle.directory === directory && handle.name === name);
}
