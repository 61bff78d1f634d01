// The short range read of an embedded store, which takes one step and needs no request.
//
// The rows are packed side by side into a few buffers, where the caller decodes them. That costs far less than the two arrays
// of a key-value pair. They are not lent from the engine's memory, because decoding runs the application's code, which may call
// the store or take its time. For the same reason, a read that gives up has had no effect on its caller.
import { EMPTY, type Revision, copyRange, successor } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { keyRange } from '../key-range.ts';
import { RecordHead } from '../storage/record.ts';
import { KeyScan } from './key-scan.ts';

/** A larger row needs a regular read, which accounts for its memory and yields to the event loop. */
const MAX_ROW_BYTES = 4 << 10;
const MAX_BUFFER_BYTES = 32 << 10;

/** A range of keys, or a single key if `rangeEnd` is empty. `limit` must be positive, and small enough for one step. */
export interface ShortRange extends Pick<pb.RangeRequest, 'key' | 'rangeEnd' | 'limit' | 'keysOnly'> {
  readonly reverse: boolean;
}

/** The key is `bytes[keyStart, start)`, and the value is `bytes[start, end)`. The caller owns `bytes`. */
export class PackedRow {
  readonly bytes: Uint8Array;
  readonly keyStart: number;
  readonly start: number;
  readonly end: number;
  readonly modRevision: number;
  /** These three are 0 in a read with `keysOnly`. */
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;

  constructor(
    bytes: Uint8Array,
    keyStart: number,
    start: number,
    end: number,
    modRevision: number,
    head: Pick<PackedRow, 'createRevision' | 'version' | 'lease'>,
  ) {
    this.bytes = bytes;
    this.keyStart = keyStart;
    this.start = start;
    this.end = end;
    this.modRevision = modRevision;
    this.createRevision = head.createRevision;
    this.version = head.version;
    this.lease = head.lease;
  }

  get key(): Uint8Array {
    return this.bytes.slice(this.keyStart, this.start);
  }

  get value(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }
}

export interface PeekedRange {
  readonly pairs: readonly PackedRow[];
  readonly revision: number;
  /** Whether `limit` cut off further keys. */
  readonly more: boolean;
}

const head = new RecordHead();

/** The bytes are not zeroed, because only the rows are ever read. The result is no Buffer, whose `slice` would not copy. */
function allocate(length: number): Uint8Array {
  const { buffer, byteOffset } = Buffer.allocUnsafeSlow(length);
  return new Uint8Array(buffer, byteOffset, length);
}

/** Returns undefined if the read would have to wait for the disk, pass many deleted keys, or copy a large row. */
export function peekRange(kv: Keyspace, { key, rangeEnd, limit, keysOnly, reverse }: ShortRange, at: Revision): PeekedRange | undefined {
  const pairs: PackedRow[] = [];
  let bytes = EMPTY;
  let used = 0;
  head.clear();
  const keys = new KeyScan(kv, keyRange(key, rangeEnd.length === 0 ? successor(key) : rangeEnd), { at, reverse, nonBlocking: true });
  try {
    for (;;) {
      const has = keys.advance();
      if (typeof has !== 'boolean') return undefined;
      if (!has || pairs.length === limit) return { pairs, revision: at, more: has };
      const rowKey = keys.key;
      if (rowKey.length + (keysOnly ? 0 : keys.recordBytes) > MAX_ROW_BYTES) return undefined;
      const record = keysOnly ? EMPTY : keys.readRecord();
      if (record instanceof Promise) return undefined;
      const valueStart = keysOnly ? 0 : head.read(record, 0, record.length);
      const rowBytes = rowKey.length + record.length - valueStart;
      if (used + rowBytes > bytes.length) {
        // Make room for all rows that may still come, at twice the size of this one. The earlier rows stay in their buffer.
        bytes = allocate(Math.min(MAX_BUFFER_BYTES, 2 * rowBytes * (limit - pairs.length)));
        used = 0;
      }
      const start = copyRange(rowKey, 0, rowKey.length, bytes, used);
      const end = copyRange(record, valueStart, record.length, bytes, start);
      pairs.push(new PackedRow(bytes, used, start, end, keys.modRevision, head));
      used = end;
    }
  } finally {
    keys.close();
  }
}
