// The record that stores one version of a key. In the engine, the key is the user's key, the version is the revision,
// and the value is this record (see packages/mvcc/FORMAT.md):
//
//   flags (1 byte; bit 0: has a lease) | create_revision varint | version varint | [lease, 8 bytes LE] | value
//
// The record does not repeat what the engine already stores: the mod revision is the engine's version, and a delete is
// an engine tombstone.
import { MAX_VARINT_BYTES, type Revision, VarintReader, assert, revision, writeVarint } from '@distrokv/base';
import type { KeyIterator } from '@distrokv/lsm';
import { StoreError } from '../errors.ts';

export interface KeyRecord {
  readonly createRevision: Revision;
  /** Starts at 1 when the key is created and increases with each put. */
  readonly version: number;
  /** The lease ID, or 0n if the key has no lease. */
  readonly lease: bigint;
  readonly value: Uint8Array;
}

const HAS_LEASE = 1;
const LEASE_BYTES = 8;

/**
 * The header of a record, which is everything before the value. One mutable instance serves all puts: each put reads
 * the previous header into it, updates it and writes it out, without allocating an object or copying the value.
 */
export class RecordHead {
  createRevision: Revision = revision(0);
  /** 0 means that the key does not exist. */
  version = 0;
  lease = 0n;
  /** These two are not a part of the encoded header, so the caller of `read` sets them. */
  modRevision = 0;
  valueBytes = 0;
  /** The encoded header, filled in by `write`. */
  readonly bytes: Buffer = Buffer.alloc(1 + 2 * MAX_VARINT_BYTES + LEASE_BYTES);

  clear(): void {
    this.createRevision = revision(0);
    this.version = 0;
    this.lease = 0n;
    this.modRevision = this.valueBytes = 0;
  }

  /**
   * Parses the header of the record `bytes[start, end)` and returns the offset of the value. Throws `StoreError` with
   * code `corrupt` if it is malformed.
   */
  read(bytes: Uint8Array, start: number, end: number): number {
    const reader = new VarintReader(bytes, start + 1, end);
    const createRevision = reader.varint();
    const version = reader.varint();
    const flags = start < end ? (bytes[start] as number) : 0xff;
    const lease = (flags & HAS_LEASE) !== 0 ? reader.take(LEASE_BYTES) : undefined;
    if (!reader.ok || flags > HAS_LEASE || version < 1) throw new StoreError('corrupt', 'failed to decode a stored key record');
    this.createRevision = revision(createRevision);
    this.version = version;
    this.lease = lease ? new DataView(lease.buffer, lease.byteOffset).getBigInt64(0, true) : 0n;
    return reader.at;
  }

  /** Encodes the header into `bytes` and returns its length. */
  write(): number {
    assert(this.version >= 1, 'a stored key must have a version of at least 1');
    const isLeased = this.lease !== 0n;
    this.bytes[0] = isLeased ? HAS_LEASE : 0;
    let at = writeVarint(this.bytes, 1, this.createRevision);
    at = writeVarint(this.bytes, at, this.version);
    return isLeased ? this.bytes.writeBigInt64LE(this.lease, at) : at;
  }
}

const head = new RecordHead();

/** Decodes the record `bytes[start, end)`. The `value` of the result is a view into `bytes`. */
export function decodeRecord(bytes: Uint8Array, start = 0, end: number = bytes.length): KeyRecord {
  const valueStart = head.read(bytes, start, end);
  const { createRevision, version, lease } = head;
  return { createRevision, version, lease, value: bytes.subarray(valueStart, end) };
}

/** Returns the length of the value in an iterator's current record, without reading a separated value. */
export function valueBytesOf({ valuePrefix, valueLength }: Pick<KeyIterator, 'valuePrefix' | 'valueLength'>): number {
  return valueLength - head.read(valuePrefix, 0, valuePrefix.length);
}
