// The interface of a backup target: a store of named objects, each of which is written atomically. The server
// implements it for a directory (`operations/backup/target/directory-target.ts`), and the `distrokv` package adds S3.

/** An object in a backup target: its name and its size in bytes. */
export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
}

/** Options for `BackupPlace.scan`. */
export interface ScanOptions {
  /** Skips the objects whose names do not sort after this one. */
  readonly after?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * A backup target, such as a directory or an S3 bucket. Implement this interface to back up to other storage.
 *
 * A method that receives a `signal` should give up when the signal aborts. Its caller stops waiting either way.
 */
export interface BackupPlace {
  /** The name of the target in messages, without credentials. */
  readonly title: string;
  /** The path, if the target is a directory on this host. */
  readonly folder?: string;
  /** Writes an object, replacing any object of the same name. The object is durable when the promise resolves. */
  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void>;
  /**
   * Reads a whole object.
   *
   * @throws ServerError `corrupt` if the object does not exist.
   */
  get(name: string, signal?: AbortSignal): Promise<Uint8Array>;
  /** Lists the objects whose names begin with `prefix`, sorted by name. `prefix` is empty or ends in "/". */
  list(prefix: string): Promise<readonly StoredObject[]>;
  /**
   * Like `list`, but yields one page at a time, so that memory use does not grow with the size of the backup. If this
   * method is absent, `list` is used.
   */
  scan?(prefix: string, options: ScanOptions): AsyncIterable<readonly StoredObject[]>;
  /**
   * Lists the names of the top-level directories, without a slash. If this method is absent, all objects are listed to
   * find them.
   */
  directories?(signal?: AbortSignal): Promise<readonly string[]>;
  /** Removes an object. Succeeds if the object does not exist. */
  remove(name: string, signal?: AbortSignal): Promise<void>;
}

/** Settings for continuous backup. Both periods count only the time during which the cluster is being backed up. */
export interface BackupSettings {
  /** The backup target to write to. */
  readonly place: BackupPlace;
  /** The interval between base backups, in milliseconds. */
  readonly everyMs: number;
  /** The retention period for point-in-time restore, in milliseconds. */
  readonly keepMs: number;
  /**
   * Encryption keys of 32 bytes each (see `parseBackupKeys`). The first key encrypts new objects.
   *
   * @defaultValue No encryption.
   */
  readonly keys?: readonly Uint8Array[] | undefined;
  /**
   * Whether the target, and not the disk, keeps the store of a sole member. A start then restores the backup if its data directory
   * is empty or out of date, and stops the process that has served so far. Otherwise an empty directory beside a backup is refused.
   *
   * @defaultValue `false`
   */
  readonly restores?: boolean | undefined;
  /**
   * With `restores`, whether each write waits until it is in the target. Otherwise a kill, or a later start, loses the last seconds.
   *
   * @defaultValue `true`
   */
  readonly waits?: boolean | undefined;
  /**
   * Set if this start has restored the store, and has claimed the target for it.
   *
   * @internal
   */
  readonly isRestored?: boolean;
  /**
   * Set if another process has already started this store with the same settings, so that this start continues its work.
   *
   * @internal
   */
  readonly isTakeover?: boolean;
  /**
   * Called whenever a failure is logged, which is at most once a minute, and if a stop leaves writes out of the backup.
   *
   * @internal
   */
  readonly onFailure?: (failure: { readonly message: string; readonly error: unknown; readonly isAtStop: boolean }) => void;
  /**
   * Tells an application, which has no log, what happens to a store that restores itself.
   *
   * @internal
   */
  readonly onNotice?: (notice: { readonly kind: 'progress' | 'set-aside' | 'replaced'; readonly message: string }) => void;
}

/**
 * Says what the settings promise: a backup that `follows` the store, one from which the store `restores` itself, or one for which
 * each write also `waits`.
 *
 * @internal
 */
export function backupModeOf(settings: BackupSettings | undefined): 'follows' | 'restores' | 'waits' {
  if (settings?.restores !== true) return 'follows';
  return settings.waits === false ? 'restores' : 'waits';
}
