// The `FileSystem` implementation for Node.js. Files and directories are accessible only to their owner (modes 0600 and
// 0700).
import fs from 'node:fs';
import { constants, link, mkdir, readdir, readlink, rmdir, stat, statfs, symlink, unlink } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { File, FileLock, FileSystem, LockOptions, OpenMode } from '../env.ts';
import { fsError } from '../errors.ts';
import { fromNode, isErrno, withFsError } from './errors.ts';
import { NodeFile, callsUnder, confirmLocks } from './file.ts';
import { bytesOfBlocks, freeBytesOf } from './free-space.ts';
import type { HeldLock } from './lock/held-lock.ts';
import { nodeTimers } from './time.ts';
import { renameOnWindows } from './windows-rename.ts';

const typeOf = ({ mode }: fs.Stats): number => mode & constants.S_IFMT;

const flags: Readonly<Record<OpenMode, number>> = {
  read: constants.O_RDONLY,
  write: constants.O_RDWR | constants.O_CREAT,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
};

export class NodeFileSystem implements FileSystem {
  readonly isHost = true;
  readonly #locks = new Set<HeldLock>();

  async open(path: string, mode: OpenMode): Promise<File> {
    const locks = mode === 'read' ? [] : await this.#confirmLocks('open', path);
    const calls = callsUnder(locks);
    const fd = await withFsError(promisify(calls.open)(path, flags[mode], 0o600), 'open', path);
    const stats = await withFsError(promisify(calls.fstat)(fd), 'open', path);
    if (typeOf(stats) !== constants.S_IFDIR) return new NodeFile(path, fd, stats.size, locks, calls);
    await withFsError(promisify(calls.close)(fd), 'close', path);
    throw fsError('os', 'open', path, 'is a directory');
  }

  openSync(path: string): File {
    try {
      const fd = fs.openSync(path, flags.read);
      const stats = fs.fstatSync(fd);
      if (!stats.isDirectory()) return new NodeFile(path, fd, stats.size, []);
      fs.closeSync(fd);
    } catch (thrown) {
      throw fromNode(thrown, 'open', path);
    }
    throw fsError('os', 'open', path, 'is a directory');
  }

  async readFile(path: string, maxBytes: number): Promise<Uint8Array> {
    const file = await this.open(path, 'read');
    try {
      if (file.size() > maxBytes) throw fsError('io', 'read', path, `file size of ${file.size()} bytes exceeds the limit of ${maxBytes}`);
      // A pipe reports no size, and would read as an empty file.
      if (file.size() === 0 && (await stat(path).catch(() => undefined))?.isFIFO() === true)
        throw fsError('io', 'read', path, 'it is a pipe, which cannot be read again; use a regular file');
      const bytes = new Uint8Array(file.size());
      const n = await file.read(bytes, 0);
      return bytes.subarray(0, n);
    } finally {
      await file.close();
    }
  }

  diskReads(): number | undefined {
    // On Windows, this counter also includes reads served from the cache.
    return process.platform === 'win32' ? undefined : process.resourceUsage().fsRead;
  }

  async readDirectory(path: string): Promise<string[]> {
    return (await withFsError(readdir(path), 'read', path)).sort();
  }

  async makeDirectory(path: string): Promise<void> {
    // Create one level at a time. mkdir's `recursive` option retries forever where directories cannot be created, as in
    // /proc.
    const absolute = resolve(path);
    if (await isDirectory(absolute)) return;
    await this.#confirmLocks('create directory', absolute);
    const parent = dirname(absolute);
    if (parent !== absolute) await this.makeDirectory(parent);
    try {
      await mkdir(absolute, 0o700);
    } catch (thrown) {
      const wasCreatedConcurrently = isErrno(thrown, 'EEXIST') && (await isDirectory(absolute));
      if (!wasCreatedConcurrently) throw fromNode(thrown, 'create directory', absolute);
    }
    await this.syncDirectory(parent);
  }

  async syncDirectory(path: string): Promise<void> {
    if (process.platform === 'win32') return; // See `renameOnWindows` for what replaces the directory sync.
    const calls = callsUnder(this.#locksOver(path));
    const fd = await withFsError(promisify(calls.open)(path, constants.O_RDONLY | constants.O_DIRECTORY), 'sync', path);
    try {
      await promisify(calls.fsync)(fd);
    } catch (thrown) {
      throw isErrno(thrown, 'EINVAL') ? fsError('unsupported', 'sync', path, undefined, thrown) : fromNode(thrown, 'sync', path);
    } finally {
      await withFsError(promisify(calls.close)(fd), 'close', path);
    }
    await this.#confirmLocks('sync', path);
  }

  async rename(from: string, to: string): Promise<void> {
    const locks = await this.#confirmLocks(`rename to ${to} from`, from);
    if (process.platform === 'win32') await renameOnWindows(from, to, nodeTimers);
    else await withFsError(promisify(callsUnder(locks).rename)(from, to), `rename to ${to} from`, from);
  }

  async link(existing: string, path: string): Promise<void> {
    await this.#confirmLocks(`link ${existing} as`, path);
    await withFsError(link(existing, path), `link ${existing} as`, path);
  }

  async linkDirectory(existing: string, path: string): Promise<void> {
    await this.#confirmLocks(`link ${existing} as`, path);
    await withFsError(symlink(resolve(existing), path, 'junction'), `link ${existing} as`, path);
  }

  async linkedDirectory(path: string): Promise<string | undefined> {
    try {
      return resolve(dirname(path), await readlink(path));
    } catch (thrown) {
      if (isErrno(thrown, 'ENOENT') || isErrno(thrown, 'EINVAL')) return undefined;
      throw fromNode(thrown, 'read link', path);
    }
  }

  async removeFile(path: string): Promise<void> {
    await this.#confirmLocks('remove', path);
    await withFsError(unlink(path), 'remove', path);
  }

  async removeDirectory(path: string): Promise<void> {
    await this.#confirmLocks('remove directory', path);
    await withFsError(rmdir(path), 'remove directory', path);
  }

  async sizeOf(path: string): Promise<number | undefined> {
    try {
      const stats = await promisify(callsUnder(this.#locksOver(path)).stat)(path);
      return typeOf(stats) === constants.S_IFREG ? stats.size : undefined;
    } catch (thrown) {
      if (isErrno(thrown, 'ENOENT')) return undefined;
      throw fromNode(thrown, 'stat', path);
    }
  }

  async freeBytes(path: string): Promise<number | undefined> {
    return freeBytesOf(await withFsError(statfs(path), 'get the free space of', path));
  }

  async volumeBytes(path: string): Promise<number | undefined> {
    const stats = await withFsError(statfs(path), 'get the volume size of', path);
    return bytesOfBlocks(stats, stats.blocks);
  }

  async lock(path: string, options?: LockOptions): Promise<FileLock> {
    // Imported lazily, so that programs that only act as clients never load the lock code.
    const { acquireLock, completeTakeover } = await import('./lock/lock.ts');
    const lock = await acquireLock(path, options, await this.#confirmLocks('lock', path));
    this.#locks.add(lock);
    const release = async (): Promise<void> => {
      await lock.release();
      this.#locks.delete(lock);
    };
    try {
      if (options?.onTakeover) await completeTakeover(this, path, options.onTakeover);
    } catch (error) {
      await release();
      throw error;
    }
    return { release };
  }

  /** Returns the locks of this process that cover `path`. Throws FsError `lock-lost` if one of them has been lost. */
  async #confirmLocks(verb: string, path: string): Promise<HeldLock[]> {
    const locks = this.#locksOver(path);
    await confirmLocks(locks, verb, path);
    return locks;
  }

  #locksOver(path: string): HeldLock[] {
    if (this.#locks.size === 0) return [];
    const absolute = resolve(path);
    return [...this.#locks].filter((lock) => lock.covers(absolute));
  }
}

/** Returns false if `path` does not exist. Throws FsError if stat fails for any other reason. */
async function isDirectory(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory();
  } catch (thrown) {
    if (isErrno(thrown, 'ENOENT')) return false;
    throw fromNode(thrown, 'create directory', path);
  }
}
