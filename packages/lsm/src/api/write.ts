// The public types for writing: batches for an engine with a WAL, and the unlogged writer for one without.
import type { Keyspace } from './read.ts';

/**
 * A set of writes that {@link Engine.write} applies atomically, possibly across keyspaces. Keys and values are copied
 * when they are added. A batch can be written only once and holds at most 256 MiB.
 *
 * @example
 * ```ts
 * const batch = engine.batch();
 * batch.put(data, Buffer.from('apple'), Buffer.from('red'));
 * batch.delete(data, Buffer.from('banana'));
 * await engine.write(batch);
 * ```
 */
export interface WriteBatch {
  /**
   * Sets the value of a key.
   *
   * @param version - A non-negative safe integer. It is required in a `caller` keyspace and must be omitted in a
   * `latest` keyspace.
   * @throws {@link LsmError} `invalid` if the key exceeds 1 MiB, the value exceeds 255 MiB, the batch is full or was
   * already written, or `version` does not match the keyspace's mode.
   */
  put(keyspace: Keyspace, key: Uint8Array, value: Uint8Array, version?: number): void;
  /**
   * Deletes a key by writing a tombstone. Reads at this version or later do not find the key. `version` and the errors
   * are the same as for {@link WriteBatch.put}.
   */
  delete(keyspace: Keyspace, key: Uint8Array, version?: number): void;
  /**
   * Deletes the keys in `[from, to)` by writing one small range tombstone, however many keys there are.
   *
   * The tombstone hides the writes that precede it. In a `caller` keyspace it hides only lower versions, so a key
   * written at the same version survives, regardless of its position in the batch.
   *
   * @param to - The exclusive end of the range, or `undefined` for the end of the keyspace.
   * @throws {@link LsmError} `invalid` if `from` is not less than `to`, or if the batch already holds 1,000 range
   * deletes.
   */
  deleteRange(keyspace: Keyspace, from: Uint8Array, to: Uint8Array | undefined, version?: number): void;
  /** The number of operations in the batch. */
  readonly count: number;
  /** The encoded size of the batch in bytes. */
  readonly byteLength: number;
}

/** A key and a value given as ranges of larger buffers, so that the caller does not have to allocate views. */
export interface PutParts {
  /** The key is `key[keyStart, keyEnd)`. */
  readonly key: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
  /** The value is `head[0, headEnd)` followed by `rest[restStart, restEnd)`. */
  readonly head: Uint8Array;
  readonly headEnd: number;
  readonly rest: Uint8Array;
  readonly restStart: number;
  readonly restEnd: number;
}

/**
 * Writes directly into the memtable of an engine that has no WAL. Each write is visible to reads immediately.
 *
 * The writes up to the next `commit` form a unit, which is atomic on disk: after a crash, either all of it is present
 * or none of it. A unit stays in one memtable unless the writer calls `spill`.
 *
 * @example
 * ```ts
 * import { open } from 'distrokv/lsm';
 *
 * const engine = await open('./data', { wal: 'none' });
 * const writer = engine.unlogged();
 * writer.put(engine.keyspace('data'), Buffer.from('apple'), Buffer.from('red'));
 * await writer.commit(); // Waits only if flushes are falling behind.
 * await engine.flush(); // The unit is now durable.
 * ```
 */
export interface UnloggedWriter {
  /** Sets the value of a key. See {@link WriteBatch.put}. */
  put(keyspace: Keyspace, key: Uint8Array, value: Uint8Array, version?: number): void;
  /** Like `put`, for a key and a value inside larger buffers. The caller may reuse `parts` after the call returns. */
  putFrom(keyspace: Keyspace, parts: PutParts, version?: number): void;
  /** Like `putFrom`, with the fields of {@link PutParts} as separate arguments. */
  putParts(
    keyspace: Keyspace,
    key: Uint8Array,
    keyStart: number,
    keyEnd: number,
    head: Uint8Array,
    headEnd: number,
    rest: Uint8Array,
    restStart: number,
    restEnd: number,
    version?: number,
  ): void;
  /**
   * Deletes a key. With `isLate`, `version` may be below that of earlier writes. Reads need versions to rise only for each
   * key, so the caller must know that neither this key nor a range delete over it has a higher version.
   */
  delete(keyspace: Keyspace, key: Uint8Array, version?: number, isLate?: boolean): void;
  /** Deletes a range of keys. See {@link WriteBatch.deleteRange}. */
  deleteRange(keyspace: Keyspace, from: Uint8Array, to: Uint8Array | undefined, version?: number): void;
  /**
   * Allows the engine to flush the open unit's writes so far, if they fill a memtable. The unit remains atomic on disk.
   * A writer that calls this between writes, and awaits the promise if it gets one, can write a unit of any size in
   * bounded memory.
   *
   * While flushes are impossible because the disk is full or there are no file descriptors, this has no effect and the
   * unit grows in memory.
   */
  spill(): Promise<void> | undefined;
  /**
   * Ends the current unit.
   *
   * @returns A promise that the caller must await before it starts the next unit, if flushes are falling behind.
   * Otherwise `undefined`.
   */
  commit(): Promise<void> | undefined;
}

/**
 * A version of a key. Its bytes are borrowed.
 *
 * @internal
 */
export interface VersionedEntry {
  readonly key: Uint8Array;
  readonly version: number;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
}
