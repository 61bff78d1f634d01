// Reads the values of many keys into one buffer, for `Keys.Values`. That costs far less than a response object for each key.
import { EMPTY, type Revision, copyRange, isYieldForced, writeUint64 } from '@distrokv/base';
import type { PointReads } from '@distrokv/lsm';
import type { keyspb } from '@distrokv/proto';
import { StepWork, type Steps, isSteps } from '../steps.ts';
import { RecordHead } from '../storage/record.ts';
import { ADMISSION_CHECK_BYTES, type RoomCheck, readEntry } from './range.ts';

export type PackedValues = Omit<keyspb.ValuesResponse, 'header'>;

/** A response of this size is encoded in a millisecond or two. */
export const MAX_PACKED_BYTES: number = 4 << 20;
/** A lookup costs more than the step of a scan. */
const WORK_PER_KEY = 2;
const REVISION_BYTES = 8;
/** The buffer is allocated this many times as large as all values are expected to be. */
const SPARE_FACTOR = 1.25;

const head = new RecordHead();

/** Reads the first of `keys` whose values fit in `maxBytes`, and at least one. The caller must keep revision `at` readable. */
export function* packValues(
  kv: PointReads,
  keys: readonly Uint8Array[],
  at: Revision,
  maxBytes: number,
  hasRoom?: RoomCheck,
): Steps<PackedValues> {
  const work = new StepWork(WORK_PER_KEY);
  const modRevisions = Buffer.allocUnsafe(REVISION_BYTES * keys.length);
  const lengths: number[] = [];
  let buffer = EMPTY;
  let used = 0;
  for (const key of keys) {
    // A borrowed record must be copied before the next step.
    const peeked = kv.peek(key, at);
    const record = peeked === 'unread' || isYieldForced('disk-read') ? yield* readRecord(kv, key, at) : peeked;
    const start = record === undefined ? 0 : head.read(record.bytes, record.start, record.end);
    const length = record === undefined ? 0 : record.end - start;
    if (used + length > maxBytes && lengths.length > 0) break;
    writeUint64(modRevisions, REVISION_BYTES * lengths.length, record?.version ?? 0);
    lengths.push(length);

    const grows = used + length > buffer.length;
    if (grows) {
      // The other values are probably as large as the average so far. The buffer grows to that estimate, and at least to twice what is
      // used. It stays within `maxBytes`, unless the first value alone is larger.
      const expectedBytes = Math.ceil((SPARE_FACTOR * (used + length) * keys.length) / lengths.length);
      const larger = Buffer.allocUnsafe(Math.max(used + length, Math.min(maxBytes, Math.max(expectedBytes, 2 * used))));
      larger.set(buffer.subarray(0, used));
      buffer = larger;
    }
    if (record !== undefined) used = copyRange(record.bytes, start, record.end, buffer, used);
    const room = grows && buffer.length >= ADMISSION_CHECK_BYTES ? hasRoom?.(buffer.length, 0) : undefined;
    if (room instanceof Promise) yield room;
    else if (work.add(length)) yield;
  }
  return { modRevisions: modRevisions.subarray(0, REVISION_BYTES * lengths.length), lengths, values: buffer.subarray(0, used) };
}

/** Like `PointReads.peek`, but waits for the disk. */
function* readRecord(kv: PointReads, key: Uint8Array, at: Revision): Steps<Exclude<ReturnType<PointReads['peek']>, 'unread'>> {
  const reading = readEntry(kv, key, { at, nonBlocking: true });
  const entry = isSteps(reading) ? yield* reading : reading;
  return entry && { bytes: entry.value, start: 0, end: entry.value.length, valueLength: entry.value.length, version: entry.version };
}
