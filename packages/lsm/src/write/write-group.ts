// A write group: the batches that are committed together as one WAL record. They are copied into one buffer as they
// arrive, and their writers share one promise. A later group reuses the buffer.
import { ensureCapacity, writeUint64 } from '@distrokv/base';
import { RECORD_HEADER_BYTES } from '@distrokv/log-file';
import { type Batch, GROUP_HEADER_BYTES } from './batch.ts';
import type { KeyspaceState } from '../keys/keyspace-state.ts';
import { MAX_RANGE_TOMBSTONES } from '../keys/range-tombstones.ts';

/**
 * The size limit of a group, beyond which more batches would only delay those already in it. A larger batch forms its
 * own group.
 */
const MAX_GROUP_BYTES = 1 << 20;
/** Space for the WAL record header and the group header. */
const RESERVED_BYTES: number = RECORD_HEADER_BYTES + GROUP_HEADER_BYTES;

export interface FreezeRequest extends PromiseWithResolvers<void> {
  /** Called synchronously at the freeze point. `walFrom` is the first WAL segment that holds later writes. */
  readonly onFreeze: (walFrom: number) => void;
  /** If false, the memtable is not frozen, and the caller only wants `onFreeze` to run between two atomic writes. */
  readonly shouldFreeze: boolean;
}

export class WriteGroup {
  /** Created lazily, because a fast-path write does not need it. */
  #settled: PromiseWithResolvers<void> | undefined;
  #buffer: Uint8Array;
  #length = RESERVED_BYTES;
  batches = 0;
  /** Whether any operation is a put. */
  hasPuts = false;
  #rangeDeleteCount = 0;
  #highestVersions: Map<KeyspaceState, number> | undefined;
  /** Freeze requests made while this was the last group. They run right after it, and no further batch may join it. */
  freezeRequests: FreezeRequest[] | undefined;

  constructor(buffer: Uint8Array) {
    this.#buffer = buffer;
  }

  /** Resolves when the group is committed, and rejects if that fails. */
  get written(): Promise<void> {
    this.#settled ??= Promise.withResolvers();
    return this.#settled.promise;
  }

  get buffer(): Uint8Array {
    return this.#buffer;
  }

  get byteLength(): number {
    return this.#length;
  }

  get isEmpty(): boolean {
    return this.#length === RESERVED_BYTES;
  }

  canAdd(batch: Batch): boolean {
    if (this.freezeRequests !== undefined) return false;
    if (this.isEmpty) return true;
    return this.#length + batch.byteLength <= MAX_GROUP_BYTES && this.#rangeDeleteCount + batch.rangeDeleteCount <= MAX_RANGE_TOMBSTONES;
  }

  add(batch: Batch): void {
    if (batch.versions !== undefined) {
      this.#highestVersions ??= new Map();
      for (const [keyspace, { high }] of batch.versions) this.#highestVersions.set(keyspace, high);
    }
    this.batches++;
    this.hasPuts ||= batch.hasPuts;
    this.#rangeDeleteCount += batch.rangeDeleteCount;
    this.#buffer = ensureCapacity(this.#buffer, this.#length, this.#length + batch.byteLength);
    this.#length = batch.moveTo(this.#buffer, this.#length);
  }

  /** Returns whether the group writes to the keyspace, which must be one whose versions the caller assigns (`versions: 'caller'`). */
  writesTo(keyspace: KeyspaceState): boolean {
    return this.#highestVersions?.has(keyspace) === true;
  }

  /** Raises each keyspace's `lastAccepted` to the highest version in the group. */
  markAccepted(): void {
    if (this.#highestVersions === undefined) return;
    for (const [keyspace, high] of this.#highestVersions) keyspace.lastAccepted = Math.max(keyspace.lastAccepted, high);
  }

  /** Fills in the sequence number that precedes the group, and returns the WAL record with space for its header. */
  record(sequence: number): Uint8Array {
    writeUint64(this.#buffer, RECORD_HEADER_BYTES, sequence);
    return this.#buffer.subarray(0, this.#length);
  }

  resolve(): void {
    this.#settled?.resolve();
  }

  reject(reason: unknown): void {
    this.#settled?.reject(reason);
  }
}
