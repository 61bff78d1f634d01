// Builds an SSTable outside an engine for later ingestion (write/ingest.ts), possibly in another process or thread. The
// file is an ordinary table with a single keyspace, whose id in the file is always 1.
import { EMPTY, compareRanges, is } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { syncDirectoryOrFail } from '@distrokv/log-file';
import { isAvailable } from './compression.ts';
import { checkInput } from '../api/checks.ts';
import type { Codec } from '../engine.ts';
import { LsmError } from '../errors.ts';
import type { CursorEntry } from '../keys/cursor.ts';
import { checkBytes, internalKey } from '../keys/key-range.ts';
import { checkKey, checkValue } from '../keys/keyspace-state.ts';
import { parseName, splitPath, tableName, temporaryName } from '../file-names.ts';
import { TableWriter } from './table-writer.ts';

/** The keyspace id of all entries in the file. Ingestion replaces it with the target keyspace's id. */
export const FILE_KEYSPACE = 1;
/** The buffer is written to the file when it reaches this size. */
const DRAIN_BYTES = 1 << 20;
/** The size is limited because a table's index is read as a whole. */
const MAX_FILE_BYTES = 4 * 2 ** 30;

/** Options for `TableFileWriter.create`. */
export interface TableFileOptions {
  /** Provides the file system. Use `createNodeEnv()` for the real one. */
  readonly env: Env;
  /**
   * The file to create. Its name must have the form `NNNNNN.sst`, a number zero-padded to six digits. The directory
   * must exist and the file must not.
   */
  readonly path: string;
  /**
   * The target size of a data block in bytes, before compression.
   *
   * @defaultValue 4096
   */
  readonly blockBytes?: number;
  /**
   * The compression codec for data blocks.
   *
   * @defaultValue `'none'`
   */
  readonly codec?: Codec;
}

/** Describes a finished table file, whose `path` can be passed to `Engine.ingest`. */
export interface TableFile {
  /** The path of the file. */
  readonly path: string;
  /** The size of the file in bytes. */
  readonly byteLength: number;
  /** The number of entries, including tombstones. */
  readonly entries: number;
}

/**
 * Returns the directory and number of a table file. Throws LsmError `invalid` if the name is not a valid table name.
 */
export function parseTableFilePath(path: string): { readonly directory: string; readonly number: number } {
  const { directory, name } = splitPath(path);
  const file = parseName(name);
  if (file?.kind !== 'table') throw new LsmError('invalid', `${path} is not a valid table file name; expected NNNNNN.sst`);
  if (name !== tableName(file.number))
    throw new LsmError('invalid', `${path} has too many leading zeros in its name; expected ${tableName(file.number)}`);
  return { directory, number: file.number };
}

/**
 * Writes an SSTable for bulk loading with `Engine.ingest`.
 *
 * Add entries in ascending key order, and the versions of one key in descending order. For a `latest` keyspace, add
 * each key once and omit the version. Always end with `finish` or `abandon`.
 *
 * @example
 * ```ts
 * import { TableFileWriter, createNodeEnv, open } from 'distrokv/lsm';
 *
 * const encoder = new TextEncoder();
 * const writer = await TableFileWriter.create({ env: createNodeEnv(), path: './000001.sst' });
 * await writer.put(encoder.encode('a'), encoder.encode('1'));
 * await writer.put(encoder.encode('b'), encoder.encode('2'));
 * const file = await writer.finish();
 *
 * const engine = await open('./data');
 * await engine.ingest(engine.keyspace('data'), [file.path]);
 * await engine.close();
 * ```
 */
export class TableFileWriter {
  readonly #options: TableFileOptions;
  readonly #writer: TableWriter;
  readonly #entry = new ReusedEntry();
  /** The internal key and version of the last entry. */
  #key: Uint8Array = EMPTY;
  #version = 0;

  /**
   * Starts a new table file. It has a temporary name until `finish`.
   *
   * @throws LsmError `invalid` if the file name is invalid, the file exists, or the codec is not supported.
   * @throws FsError if the file cannot be created.
   */
  static async create(options: TableFileOptions): Promise<TableFileWriter> {
    const checks = { env: is.record, path: is.string, blockBytes: is.optional(is.number), codec: is.optional(is.string) };
    checkInput('TableFileWriter.create', options, is.options(checks));
    const { env, path, blockBytes = 4096, codec = 'none' } = options;
    const { directory, number } = parseTableFilePath(path);
    if (!isAvailable(codec)) throw new LsmError('invalid', `codec ${codec} is not supported by this runtime`);
    if ((await env.fs.sizeOf(path)) !== undefined) throw new LsmError('invalid', `${path} already exists`);
    // Delete the temporary file of an earlier attempt that crashed.
    if ((await env.fs.sizeOf(temporaryName(path))) !== undefined) await env.fs.removeFile(temporaryName(path));
    return new TableFileWriter(options, await TableWriter.create(env.fs, directory, number, { blockBytes, codec }));
  }

  private constructor(options: TableFileOptions, writer: TableWriter) {
    this.#options = options;
    this.#writer = writer;
  }

  /** The number of entries added so far, including tombstones. */
  get entries(): number {
    return this.#writer.entries;
  }

  /** The approximate size of the file so far, in bytes. */
  get byteLength(): number {
    return this.#writer.byteLength;
  }

  /**
   * Adds an entry. The key and value are copied.
   *
   * @returns A promise when the write buffer is full, which must be awaited before adding the next entry. Otherwise
   * undefined.
   * @throws LsmError `invalid` if the entry is out of order, the key, value or version is invalid, or the file exceeds
   * 4 GiB.
   */
  put(key: Uint8Array, value: Uint8Array, version: number = 0): Promise<void> | undefined {
    checkBytes(value);
    checkValue(value.length);
    return this.#add(key, value, false, version);
  }

  /** Adds a tombstone for `key`. Ordering, the return value and errors are the same as for `put`. */
  delete(key: Uint8Array, version: number = 0): Promise<void> | undefined {
    return this.#add(key, EMPTY, true, version);
  }

  /**
   * Completes the file. When the promise resolves, the file is durable under its final name, provided that its
   * directory is durable. If you just created the directory, sync its parent too.
   *
   * @throws LsmError `invalid` if no entry was added, or `failed` if a sync fails.
   * @throws FsError if the file cannot be written.
   */
  async finish(): Promise<TableFile> {
    const { env, path } = this.#options;
    const { entries } = this;
    if (entries === 0) throw new LsmError('invalid', `cannot finish ${path}: a table must have at least one entry`);
    const { byteLength } = await this.#writer.finish();
    try {
      await syncDirectoryOrFail(env.fs, parseTableFilePath(path).directory);
    } catch (error) {
      // Delete the file, so that the caller can create it again.
      await env.fs.removeFile(path).catch(() => {});
      throw error;
    }
    return { path, byteLength, entries };
  }

  /** Discards the unfinished file. */
  abandon(): Promise<void> {
    return this.#writer.abandon();
  }

  #add(key: Uint8Array, value: Uint8Array, tombstone: boolean, version: number): Promise<void> | undefined {
    checkKey(key.length);
    if (!Number.isSafeInteger(version) || version < 0)
      throw new LsmError('invalid', `version must be a non-negative safe integer, got ${version}`);
    if (this.byteLength > MAX_FILE_BYTES)
      throw new LsmError('invalid', `table exceeds the limit of ${MAX_FILE_BYTES} bytes; start a new file`);
    const keyBytes = internalKey(FILE_KEYSPACE, key);
    const order = compareRanges(keyBytes, 0, keyBytes.length, this.#key, 0, this.#key.length);
    if (this.#key.length > 0 && (order < 0 || (order === 0 && version >= this.#version)))
      throw new LsmError('invalid', 'keys must be added in ascending order, and versions of one key in descending order');
    this.#key = keyBytes;
    this.#version = version;
    const entry = this.#entry;
    entry.keyBytes = keyBytes;
    entry.keyEnd = keyBytes.length;
    entry.version = version;
    entry.tombstone = tombstone;
    entry.valueBytes = value;
    entry.valueEnd = value.length;
    this.#writer.add(entry);
    return this.#writer.bufferedBytes >= DRAIN_BYTES ? this.#writer.drain() : undefined;
  }
}

/** One instance is reused for all entries, because allocating one costs as much as writing the entry. */
class ReusedEntry implements CursorEntry {
  keyBytes: Uint8Array = EMPTY;
  readonly keyStart = 0;
  keyEnd = 0;
  version = 0;
  tombstone = false;
  readonly separated = false;
  valueBytes: Uint8Array = EMPTY;
  readonly valueStart = 0;
  valueEnd = 0;
}
