// Copies a file, which is also how a log is fenced after a takeover of the directory lock.
//
// A former owner may have a write waiting in its thread pool or its kernel, and no check of its own can stop that. Once the
// log has been replaced by a copy, that write goes to a file without a name. If it arrives during the copy, the copy has all,
// part or none of it, as after a crash.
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
