// Seals a segment once the next one exists. A log whose last segment is sealed has lost a file, which nothing else would
// reveal after a crash.
//
// A record that is appended to a segment that is no longer the last could be torn, and every version takes that for
// corruption. So sealing has two steps. While the segment is still the last, it gets a batch without contents, which changes
// nothing. Once the next segment is durable, the file is cut to end exactly one zero byte after that batch, which is atomic.
import type { File } from '@distrokv/env';
import { type LogWriter, recordAt, syncOrFail } from '@distrokv/log-file';
import { encodeBatch } from './codec.ts';
import { isDiskFull } from './preallocation.ts';

const emptyBatch = (): Uint8Array => encodeBatch({ hardState: undefined, entries: [] }).first;
const RECORD_BYTES = emptyBatch().length;
/** The zero byte after the empty batch. Without it, the file would also look sealed once a failed append had been cut off. */
const PADDING_BYTES = 1;
/** The preallocated space that a segment must keep between the two steps. It exceeds the padding, so the file does not look sealed. */
export const UNSEALED_ROOM_BYTES: number = PADDING_BYTES + 1;

/** The first step. Returns the size that seals the file, or undefined if the disk has no room. The caller must sync. */
export async function prepareSeal(writer: LogWriter): Promise<number | undefined> {
  try {
    if (writer.roomBytes < RECORD_BYTES + UNSEALED_ROOM_BYTES) {
      await writer.extend(RECORD_BYTES + UNSEALED_ROOM_BYTES);
      await writer.sync();
    }
    await writer.write(emptyBatch());
    return writer.byteLength + PADDING_BYTES;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    await writer.rewind();
    return undefined;
  }
}

/** The second step, given the result of the first. Returns false if the disk had no room for either. */
export async function seal(file: File, size: number | undefined): Promise<boolean> {
  if (size === undefined) return false;
  try {
    await file.truncate(size);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    return false;
  }
  await syncOrFail(file);
  return true;
}

/** `tail` must end where the file of `size` bytes does. */
export function endsInSeal(tail: Uint8Array, size: number, salt: number): boolean {
  const back = RECORD_BYTES + PADDING_BYTES;
  if (tail.length < back || tail.at(-1) !== 0) return false;
  const payload = recordAt(tail, tail.length - back, size - back, salt);
  // No other record is so short, except the close marker, which is empty.
  return payload !== undefined && payload.length > 0;
}

export async function isSealed({ file, salt }: { readonly file: File; readonly salt: number }): Promise<boolean> {
  const tail = new Uint8Array(Math.min(file.size(), RECORD_BYTES + PADDING_BYTES));
  await file.read(tail, file.size() - tail.length);
  return endsInSeal(tail, file.size(), salt);
}
