// The interface between a storage engine that the reader designs and the checks. The checks see nothing else.

/**
 * A sorted map that survives crashes. Its methods are synchronous, and there is no `close`. Keys and values are any
 * well-formed strings, including the empty one.
 */
export interface Engine {
  /** Sets the value of a key. It is durable on return. */
  put(key: string, value: string): void;
  /** Returns the latest value of a key, or undefined if it has none. */
  get(key: string): string | undefined;
  /** Removes a key, which need not exist. It is durable on return. */
  delete(key: string): void;
  /**
   * Yields each key from `start` up to, but not including, `end`, with its value, in the order of JavaScript's `<`.
   * Without `end`, it goes on to the last key. The caller may stop early, and does not go on with a scan after a write.
   */
  scan(start: string, end?: string): Iterable<[key: string, value: string]>;
}

/**
 * One directory of files, whose names consist of letters, digits, `.`, `-` and `_`. A call sees all earlier changes,
 * but a crash spares only those that were synced. Except in `create`, naming a file that does not exist is an error.
 */
export interface Disk {
  /** Returns the names of all files, sorted as strings. */
  list(): string[];
  size(name: string): number;
  /** Returns a copy of `length` bytes from `offset`, or of fewer if the file ends before that. */
  read(name: string, offset: number, length: number): Buffer;
  /** Creates an empty file. If the file exists, this truncates it to 0 bytes. */
  create(name: string): void;
  append(name: string, bytes: Uint8Array): void;
  /** Overwrites a file from `offset`, which is at most its size, and extends it if necessary. */
  write(name: string, offset: number, bytes: Uint8Array): void;
  /** Shortens a file to `size`, which is at most its size. */
  truncate(name: string, size: number): void;
  /** Makes the bytes and the size of a file durable, but not its name. */
  sync(name: string): void;
  /** Renames a file atomically, and replaces any file that has the name `to`. */
  rename(from: string, to: string): void;
  remove(name: string): void;
  /** Makes all creations, renames and removals durable, but not the bytes of any file. */
  syncDirectory(): void;
}

/** Opens the engine on an empty disk, or recovers it from what a crash has left. */
export type OpenEngine = (disk: Disk) => Engine;
