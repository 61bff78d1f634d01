// A `FileSystem` that tells an observer about its calls. It returns the promises of the underlying one wherever it can,
// so that observing a call does not delay it.
import type { File, FileSystem } from './env.ts';

export interface FileObserver {
  /** An asynchronous call has begun. */
  onCall(operation: keyof FileSystem | keyof File, path: string, result: Promise<unknown>): void;
  onTransfer(direction: 'read' | 'write', path: string, bytes: number): void;
}

/** A method that is added to `FileSystem` does not compile until it is listed below, even if it is optional. */
type Complete = { readonly [Name in keyof Required<FileSystem>]: FileSystem[Name] };

export function observeFileSystem(fs: FileSystem, observer: FileObserver): FileSystem {
  const call = <T>(operation: keyof FileSystem, path: string, result: Promise<T>): Promise<T> => {
    observer.onCall(operation, path, result);
    return result;
  };
  const optional = <Rest extends unknown[], T>(name: keyof FileSystem, method: ((path: string, ...rest: Rest) => Promise<T>) | undefined) =>
    method && ((path: string, ...rest: Rest): Promise<T> => call(name, path, method(path, ...rest)));
  const observed: Complete = {
    isHost: fs.isHost,
    open: async (path, mode) => new ObservedFile(await call('open', path, fs.open(path, mode)), observer),
    openSync: (path) => new ObservedFile(fs.openSync(path), observer),
    readFile: (path, maxBytes) => call('readFile', path, fs.readFile(path, maxBytes)),
    readDirectory: (path) => call('readDirectory', path, fs.readDirectory(path)),
    makeDirectory: (path) => call('makeDirectory', path, fs.makeDirectory(path)),
    syncDirectory: (path) => call('syncDirectory', path, fs.syncDirectory(path)),
    rename: (from, to) => call('rename', from, fs.rename(from, to)),
    link: (existing, path) => call('link', path, fs.link(existing, path)),
    removeFile: (path) => call('removeFile', path, fs.removeFile(path)),
    removeDirectory: (path) => call('removeDirectory', path, fs.removeDirectory(path)),
    sizeOf: (path) => call('sizeOf', path, fs.sizeOf(path)),
    diskReads: () => fs.diskReads(),
    linkDirectory: optional('linkDirectory', fs.linkDirectory?.bind(fs)),
    linkedDirectory: optional('linkedDirectory', fs.linkedDirectory?.bind(fs)),
    freeBytes: optional('freeBytes', fs.freeBytes?.bind(fs)),
    volumeBytes: optional('volumeBytes', fs.volumeBytes?.bind(fs)),
    async lock(path, options) {
      const lock = await call('lock', path, fs.lock(path, options));
      return { release: () => call('lock', path, lock.release()) };
    },
  };
  return observed as FileSystem;
}

class ObservedFile implements File {
  readonly path: string;
  readonly #file: File;
  readonly #observer: FileObserver;

  constructor(file: File, observer: FileObserver) {
    this.path = file.path;
    this.#file = file;
    this.#observer = observer;
  }

  size(): number {
    return this.#file.size();
  }

  readSync(into: Uint8Array, position: number): number {
    this.#observer.onTransfer('read', this.path, into.length);
    return this.#file.readSync(into, position);
  }

  read(into: Uint8Array, position: number): Promise<number> {
    this.#observer.onTransfer('read', this.path, into.length);
    return this.#call('read', this.#file.read(into, position));
  }

  writeSync(bytes: Uint8Array, position: number): void {
    this.#observer.onTransfer('write', this.path, bytes.length);
    this.#file.writeSync(bytes, position);
  }

  write(bytes: Uint8Array, position: number): Promise<void> {
    this.#observer.onTransfer('write', this.path, bytes.length);
    return this.#call('write', this.#file.write(bytes, position));
  }

  truncate(size: number): Promise<void> {
    return this.#call('truncate', this.#file.truncate(size));
  }

  sync(): Promise<void> {
    return this.#call('sync', this.#file.sync());
  }

  close(): Promise<void> {
    return this.#call('close', this.#file.close());
  }

  closeSync(): void {
    this.#file.closeSync();
  }

  #call<T>(operation: keyof File, result: Promise<T>): Promise<T> {
    this.#observer.onCall(operation, this.path, result);
    return result;
  }
}
