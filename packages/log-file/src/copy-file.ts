// Copies a file. Copying a log over itself is also how it is fenced against its former owner, after a takeover of the directory
// lock.
//
// The former owner may still have a write waiting in its thread pool or its kernel, which it can no longer stop. Once the copy
// has replaced the log, that write goes to the old, unlinked file. If the write arrives during the copy, the copy has all, part
// or none of it, as after a crash.
import type { FileSystem } from '@distrokv/env';

const BUFFER_BYTES = 1 << 20;

/**
 * Copies `existing` to `path`, which may be the same. The copy appears atomically, and the caller syncs the directory.
 */
export async function copyFile(fs: FileSystem, existing: string, path: string): Promise<void> {
  const temporary = `${path}.tmp`;
  if ((await fs.sizeOf(temporary)) !== undefined) await fs.removeFile(temporary);
  const to = await fs.open(temporary, 'create');
  try {
    const from = await fs.open(existing, 'read');
    try {
      const buffer = new Uint8Array(BUFFER_BYTES);
      for (let count; (count = await from.read(buffer, to.size())) > 0;) await to.write(buffer.subarray(0, count), to.size());
    } finally {
      await from.close();
    }
    await to.sync();
  } catch (error) {
    await to.close();
    // Free the space in case the disk is full.
    await fs.removeFile(temporary).catch(() => {});
    throw error;
  }
  await to.close();
  await fs.rename(temporary, path);
}
