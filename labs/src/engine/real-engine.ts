// Runs DistroKV's storage engine behind the interface of the checks. It translates calls, and has no rule of an LSM tree.
import { fromUtf8, utf8 } from '@distrokv/base';
import { type File, type FileSystem, FsError, createMemoryEnv } from '@distrokv/env';
import { type WriteBatch, openEngine } from '@distrokv/lsm';
import type { Disk } from './interface.ts';
import type { AsyncEngine, Subject } from './run.ts';

const DIRECTORY = '/db';
/** The engine charges its cache about 3 KiB for each table, and the largest store has over a hundred. */
const SIZES = { memtableBytes: 32 << 10, blockBytes: 2 << 10, blockCacheBytes: 400 << 10 };

export const REAL_ENGINE: Subject = { open, isAsync: true };

async function open(disk: Disk): Promise<AsyncEngine> {
  // The salts of the logs must differ from one start to the next.
  const memory = createMemoryEnv({ seed: disk.list().reduce((sum, name) => sum + disk.size(name) + 1, 0) });
  const engine = await openEngine({
    env: { ...memory, fs: fileSystemOn(disk) },
    directory: DIRECTORY,
    directoryIsLocked: true,
    keyspaces: [{ name: 'data', versions: 'latest' }],
    wal: 'sync',
    ...SIZES,
  });
  const keyspace = engine.keyspace('data');
  // The checks know no background work, so each operation waits for the flushes and compactions that it has started.
  await memory.time.settle();
  const write = async (fill: (batch: WriteBatch) => unknown): Promise<void> => {
    const batch = engine.batch();
    fill(batch);
    await engine.write(batch);
    await memory.time.settle();
  };
  return {
    put: (key, value) => write((batch) => batch.put(keyspace, encodeKey(key), utf8(value))),
    delete: (key) => write((batch) => batch.delete(keyspace, encodeKey(key))),
    get(key) {
      const value = keyspace.getSync(encodeKey(key));
      return value && fromUtf8(value);
    },
    *scan(start, end) {
      const iterator = keyspace.iterator({ gte: encodeKey(start), ...(end === undefined ? {} : { lt: encodeKey(end) }) });
      try {
        for (let [entry] = iterator.nextMany(1); entry !== undefined; [entry] = iterator.nextMany(1))
          yield [decodeKey(entry.key), fromUtf8(entry.value)];
      } finally {
        iterator.close();
      }
    },
  };
}

/**
 * The engine orders bytes, and UTF-8 has another order than JavaScript's. So each code unit from 0x7F on becomes that
 * byte and four hexadecimal digits.
 */
const encodeKey = (key: string): Uint8Array =>
  utf8(key.replace(/[\x7F-\uFFFF]/g, (unit) => `\x7F${unit.charCodeAt(0).toString(16).padStart(4, '0')}`));
const decodeKey = (bytes: Uint8Array): string =>
  fromUtf8(bytes).replace(/\x7F(.{4})/g, (_, digits: string) => String.fromCharCode(parseInt(digits, 16)));

function fileSystemOn(disk: Disk): FileSystem {
  const nameOf = (path: string): string => path.slice(DIRECTORY.length + 1);
  const exists = (path: string): boolean => disk.list().includes(nameOf(path));
  const existing = (path: string): string => {
    if (exists(path)) return nameOf(path);
    throw new FsError('not-found', path, `${path} does not exist`);
  };
  /** An open file follows its renames. */
  const handles = new Set<{ name: string }>();
  const openSync = (path: string): File => {
    const handle = { name: existing(path) };
    handles.add(handle);
    const readSync = (into: Uint8Array, position: number): number => disk.read(handle.name, position, into.length).copy(into);
    const writeSync = (bytes: Uint8Array, position: number): void => disk.write(handle.name, position, bytes);
    return {
      path,
      size: () => disk.size(handle.name),
      readSync,
      writeSync,
      read: async (into, position) => readSync(into, position),
      write: async (bytes, position) => writeSync(bytes, position),
      async writeDurably(bytes, position) {
        writeSync(bytes, position);
        disk.sync(handle.name);
      },
      truncate: async (size) => disk.truncate(handle.name, size),
      sync: async () => disk.sync(handle.name),
      close: async () => void handles.delete(handle),
      closeSync: () => void handles.delete(handle),
    };
  };
  const unsupported = (path: string): Promise<never> => Promise.reject(new FsError('unsupported', path, 'the disk has only plain files'));
  return {
    isHost: false,
    openSync,
    async open(path, mode) {
      if (mode === 'create' && exists(path)) throw new FsError('exists', path, `${path} exists`);
      if (mode !== 'read' && !exists(path)) disk.create(nameOf(path));
      return openSync(path);
    },
    readFile: async (path, maxBytes) => disk.read(existing(path), 0, maxBytes),
    readDirectory: async () => disk.list(),
    makeDirectory: async () => {},
    syncDirectory: async (path) => (path === DIRECTORY ? disk.syncDirectory() : undefined),
    async rename(from, to) {
      disk.rename(existing(from), nameOf(to));
      for (const handle of handles) if (handle.name === nameOf(from)) handle.name = nameOf(to);
    },
    removeFile: async (path) => disk.remove(existing(path)),
    sizeOf: async (path) => (exists(path) ? disk.size(nameOf(path)) : undefined),
    diskReads: () => undefined,
    freeBytes: async () => undefined,
    volumeBytes: async () => undefined,
    link: unsupported,
    removeDirectory: unsupported,
    lock: unsupported,
  };
}
