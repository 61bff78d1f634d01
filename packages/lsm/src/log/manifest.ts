// The manifest records which SSTables make up the store and the first WAL segment that recovery must replay.
//
// A directory listing cannot provide this. A compaction replaces several files with several others, and a crash midway
// leaves both sets on disk. As in LevelDB, every such change is therefore committed by appending one *version edit*
// (version-edit.ts) to a log file (log-file.ts in the `log-file` package) and syncing it. New tables are made durable
// before the edit that adds them, and old tables are deleted only after the edit that removes them. Recovery replays
// the edits and deletes the tables that the result does not list.
//
// The first edit is a snapshot of the whole state. When the file has grown to several times the size of that snapshot,
// a new manifest is written under a temporary name and renamed over the old one, so there is no `CURRENT` file.
//
// Unlike in LevelDB, a table's key bounds are stored in the table itself, and flushed range tombstones are stored here.
import { EMPTY, Mutex, messageOf } from '@distrokv/base';
import { type Env, type File, FsError, type Logger } from '@distrokv/env';
import {
  type LogContents,
  type LogKind,
  LogWriter,
  MAX_LOG_BYTES,
  RECORD_HEADER_BYTES,
  isTransient,
  readLog,
  syncDirectoryOrFail,
} from '@distrokv/log-file';
import { LsmError, corrupt } from '../errors.ts';
import { MANIFEST, temporaryName } from '../file-names.ts';
import type { FlushedRangeTombstone } from '../keys/range-tombstones.ts';
import { resumeLog } from './resume-log.ts';
import { type KeyspaceRecord, type LogEnd, type TableRecord, type VersionEdit, decodeEdit, encodeEdit } from './version-edit.ts';

export const MANIFEST_KIND: LogKind = { magic: 'DKVMANIF', format: 2 };
const NO_EXTRA: Uint8Array = new Uint8Array(8);
/** The manifest is rewritten when it exceeds this size plus four times the size of its snapshot edit. */
const REWRITE_BYTES = 64 << 10;

/** The state that results from applying all edits of a manifest. */
export class ManifestState {
  /** Keyed by id. Includes dropped keyspaces. */
  readonly keyspaces: Map<number, KeyspaceRecord> = new Map();
  readonly dropped: Set<number> = new Set();
  readonly tables: Map<number, TableRecord> = new Map();
  readonly ranges: Map<number, FlushedRangeTombstone> = new Map();
  readonly lastVersions: Map<number, number> = new Map();
  readonly retentions: Map<number, number> = new Map();
  readonly written: Map<number, number> = new Map();
  arrived = 0;
  walFrom = 1;
  /** Whether segment `walFrom` must exist. */
  hasLog = false;
  /** The newest WAL segment, and a length that it is known to have reached, if that segment is still needed. */
  logEnd: LogEnd | undefined;
  sequence = 0;
  nextNumber = 1;

  /** Applies an edit. Returns false if it is inconsistent with the state, which means that the manifest is corrupt. */
  apply(edit: VersionEdit): boolean {
    for (const keyspace of edit.keyspaces ?? []) {
      if (this.keyspaces.has(keyspace.id)) return false;
      this.keyspaces.set(keyspace.id, keyspace);
    }
    for (const id of edit.dropped ?? []) {
      if (!this.keyspaces.has(id) || this.dropped.has(id)) return false;
      this.dropped.add(id);
      this.lastVersions.delete(id);
      this.retentions.delete(id);
    }
    for (const number of edit.removed ?? []) if (!this.tables.delete(number)) return false;
    for (const table of edit.added ?? []) {
      if (this.tables.has(table.number)) return false;
      this.tables.set(table.number, table);
    }
    for (const number of edit.rangesRemoved ?? []) if (!this.ranges.delete(number)) return false;
    for (const range of edit.rangesAdded ?? []) {
      if (this.ranges.has(range.number)) return false;
      this.ranges.set(range.number, range);
    }
    // A flush may refer to a keyspace that was dropped while it ran.
    for (const [id, version] of edit.lastVersions ?? []) if (!this.dropped.has(id)) this.lastVersions.set(id, version);
    for (const [id, version] of edit.retentions ?? []) if (!this.dropped.has(id)) this.retentions.set(id, version);
    for (const [level, bytes] of edit.written ?? []) this.written.set(level, bytes);
    this.arrived = edit.arrived ?? this.arrived;
    this.logEnd = edit.logEnd ?? this.logEnd;
    if (edit.walFrom !== undefined) {
      this.walFrom = edit.walFrom;
      this.hasLog = edit.hasLog === true;
      if (!this.hasLog || (this.logEnd?.number ?? 0) < this.walFrom) this.logEnd = undefined;
    }
    this.sequence = edit.sequence ?? this.sequence;
    this.nextNumber = edit.nextNumber ?? this.nextNumber;
    return true;
  }

  /** Returns the edit that produces this state from an empty one. */
  toSnapshotEdit(): VersionEdit {
    const { walFrom, hasLog, logEnd, sequence, nextNumber, lastVersions, retentions, written, arrived } = this;
    const [keyspaces, dropped, added] = [[...this.keyspaces.values()], [...this.dropped], [...this.tables.values()]];
    return {
      keyspaces,
      dropped,
      added,
      rangesAdded: [...this.ranges.values()],
      written,
      ...(arrived > 0 ? { arrived } : {}),
      walFrom,
      hasLog,
      ...(logEnd === undefined ? {} : { logEnd }),
      sequence,
      nextNumber,
      lastVersions,
      retentions,
    };
  }
}

/**
 * Reads the manifest without modifying anything. Returns undefined if there is none. Throws LsmError `corrupt` or
 * `newer-format`.
 */
export async function readManifest(env: Env, directory: string): Promise<{ state: ManifestState; contents: LogContents } | undefined> {
  const path = `${directory}/${MANIFEST}`;
  if ((await env.fs.sizeOf(path)) === undefined) return undefined;
  const contents = readLog(await env.fs.readFile(path, MAX_LOG_BYTES), MANIFEST_KIND, path);
  if (contents === undefined || contents.records.length === 0) throw corrupt(path, 0, 'manifest has no complete first record');
  const state = new ManifestState();
  for (const record of contents.records) {
    const edit = decodeEdit(record);
    if (edit === undefined || !state.apply(edit)) throw corrupt(path, record.byteOffset, 'invalid version edit');
  }
  return { state, contents };
}

export class Manifest {
  readonly state: ManifestState;
  readonly #env: Env;
  readonly #directory: string;
  readonly #logger: Logger;
  #log: LogWriter;
  /** The file of `#log` was closed for a rewrite that then failed. It is reopened on demand. */
  #needsReopen = false;
  /** The file offset of the end of the first record, the snapshot edit. */
  #snapshotBytes: number;
  /** Set after a rewrite. Until the directory is synced, a crash can bring back the previous manifest. */
  #needsDirectorySync = false;
  /** Serializes appends. */
  readonly #mutex = new Mutex();
  /** The fatal error of an earlier append. The file's contents are unknown from then on. */
  #failure: LsmError | undefined;

  /** Writes the first manifest of a new store, with `edit` as its initial state. */
  static async create(env: Env, directory: string, logger: Logger, edit: VersionEdit = {}): Promise<Manifest> {
    const state = new ManifestState();
    state.apply(edit);
    return new Manifest(env, directory, logger, state, await writeManifest(env, directory, state.toSnapshotEdit()));
  }

  /**
   * Reopens a manifest that was read. It first makes the contents (`LogWriter.resume`) and the directory entry durable,
   * which a killed process may not have done. Only then is it safe to delete files that the manifest does not list.
   */
  static async resume(env: Env, directory: string, logger: Logger, state: ManifestState, contents: LogContents): Promise<Manifest> {
    const log = await resumeLog(env, `${directory}/${MANIFEST}`, contents);
    try {
      await syncDirectoryOrFail(env.fs, directory);
      const manifest = new Manifest(env, directory, logger, state, log);
      const [first] = contents.records as [Uint8Array];
      manifest.#snapshotBytes = first.byteOffset + first.length;
      return manifest;
    } catch (error) {
      await log.drop().catch(() => {});
      throw error;
    }
  }

  private constructor(env: Env, directory: string, logger: Logger, state: ManifestState, log: LogWriter) {
    this.#env = env;
    this.#directory = directory;
    this.#logger = logger;
    this.state = state;
    this.#log = log;
    this.#snapshotBytes = log.byteLength;
  }

  get byteLength(): number {
    return this.#log.byteLength;
  }

  /**
   * Makes an edit durable and applies it to `state`.
   *
   * Throws FsError if the disk is full. The edit is then not in the manifest and can be retried. A failure that is not
   * transient is fatal, for queued appends too, because a successful sync after a failed one proves nothing.
   */
  append(edit: VersionEdit): Promise<void> {
    return this.#mutex.run(async () => {
      if (this.#failure !== undefined) throw this.#failure;
      try {
        await this.#append(edit);
      } catch (error) {
        const message = `manifest cannot be updated after an earlier failure: ${messageOf(error)}`;
        if (!isTransient(error)) this.#failure = new LsmError('failed', message, { cause: error });
        throw error;
      }
    });
  }

  async close(): Promise<void> {
    await this.#mutex.idle();
    // Every edit is synced, so a file that is already closed lacks only the close marker, as it would after a crash.
    if (!this.#needsReopen) await this.#log.close();
  }

  /** Closes the file without syncing it, after a fatal error. */
  async drop(): Promise<void> {
    await this.#mutex.idle();
    if (!this.#needsReopen) await this.#log.drop();
  }

  async #append(edit: VersionEdit): Promise<void> {
    if (this.#needsDirectorySync) await syncDirectoryOrFail(this.#env.fs, this.#directory);
    this.#needsDirectorySync = false;
    if (this.#needsReopen) await this.#reopen();
    try {
      await this.#log.write(encodeEdit(edit, RECORD_HEADER_BYTES));
    } catch (error) {
      // The caller will delete the edit's tables, so the edit must not reappear after a crash.
      await this.#log.rewind();
      throw error;
    }
    await this.#log.sync();
    this.state.apply(edit);
    if (this.#log.byteLength > REWRITE_BYTES + 4 * this.#snapshotBytes) await this.#rewrite();
  }

  async #rewrite(): Promise<void> {
    const closeCurrent = async (): Promise<void> => {
      this.#needsReopen = true;
      // Every edit is synced, so a failed close loses nothing.
      await this.#log.drop().catch(() => {});
    };
    try {
      this.#log = await replaceManifest(this.#env, this.#directory, this.state.toSnapshotEdit(), closeCurrent);
    } catch (error) {
      // On Windows, `permission` means that a reader, such as a backup program, has the manifest open.
      if (!isTransient(error) && !(error instanceof FsError && error.code === 'permission')) throw error;
      this.#logger.warn('failed to rewrite the manifest; it will keep growing until a rewrite succeeds', { error });
      return;
    }
    this.#needsReopen = false;
    this.#needsDirectorySync = true;
    this.#snapshotBytes = this.#log.byteLength;
  }

  async #reopen(): Promise<void> {
    const { salt, byteLength } = this.#log;
    this.#log = await resumeLog(this.#env, `${this.#directory}/${MANIFEST}`, { salt, end: byteLength, unproven: EMPTY });
    this.#needsReopen = false;
  }
}

/** Durably replaces the manifest, if there is one, with a new one whose first edit is `snapshot`. */
export async function writeManifest(env: Env, directory: string, snapshot: VersionEdit): Promise<LogWriter> {
  const log = await replaceManifest(env, directory, snapshot);
  try {
    await syncDirectoryOrFail(env.fs, directory);
  } catch (error) {
    await log.drop().catch(() => {});
    throw error;
  }
  return log;
}

/**
 * Like `writeManifest`, but does not sync the directory, so a crash can bring back the previous manifest. Windows
 * cannot rename over an open file, so a caller that has the current manifest open closes it in `beforeRename`.
 */
export async function replaceManifest(
  env: Env,
  directory: string,
  snapshot: VersionEdit,
  beforeRename?: () => Promise<void>,
): Promise<LogWriter> {
  const path = `${directory}/${MANIFEST}`;
  const temporary = temporaryName(path);
  let file: File | undefined;
  try {
    // Overwrite any temporary file that a crash left behind.
    file = await env.fs.open(temporary, 'write');
    if (file.size() > 0) await file.truncate(0);
    const log = await LogWriter.start(env, file, MANIFEST_KIND, NO_EXTRA);
    await log.write(encodeEdit(snapshot, RECORD_HEADER_BYTES));
    await log.sync();
    await beforeRename?.();
    await env.fs.rename(temporary, path);
    return log;
  } catch (error) {
    await file?.close().catch(() => {});
    await env.fs.removeFile(temporary).catch(() => {});
    throw error;
  }
}
