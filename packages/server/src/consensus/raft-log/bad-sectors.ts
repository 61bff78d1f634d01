// Reads a file around its unreadable sectors. On a file system with checksums, such as btrfs, any flipped bit makes one.
import { type File, FsError } from '@distrokv/env';

export const SECTOR_BYTES = 4096;
const CHUNK_BYTES = 256 * SECTOR_BYTES;
const ATTEMPTS = 3;
/** Unlike zeros, this does not pass for preallocated space. */
const FILLER = 0xff;

export function isReadError(error: unknown): error is FsError {
  return error instanceof FsError && error.code === 'io';
}

/** Returns the file's contents, in which the sectors at the offsets `badSectors` are filled with garbage. */
export async function readAroundBadSectors(file: File): Promise<{ bytes: Uint8Array; badSectors: number[] }> {
  const bytes = new Uint8Array(file.size());
  const badSectors: number[] = [];
  for (let start = 0; start < bytes.length; start += CHUNK_BYTES) {
    const chunk = bytes.subarray(start, start + CHUNK_BYTES);
    if (await tryRead(file, chunk, start)) continue;
    for (let offset = start; offset < start + chunk.length; offset += SECTOR_BYTES) {
      const sector = bytes.subarray(offset, offset + SECTOR_BYTES);
      if (await tryRead(file, sector, offset)) continue;
      badSectors.push(offset);
      sector.fill(FILLER);
    }
  }
  return { bytes, badSectors };
}

async function tryRead(file: File, into: Uint8Array, position: number): Promise<boolean> {
  for (let i = 0; i < ATTEMPTS; i++)
    try {
      await file.read(into, position);
      return true;
    } catch (error) {
      if (!isReadError(error)) throw error;
    }
  return false;
}
