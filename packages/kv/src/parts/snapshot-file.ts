// Writes the stream of an etcd snapshot to a file, which gets its name only after its checksum has been verified.
import { createHash } from 'node:crypto';
import type { etcdserverpb } from '@distrokv/client';
import { type File, type FileSystem, diskFailureOf } from '@distrokv/env';
import { KvError } from '../errors/errors.ts';

const HASH_BYTES = 32;

type Chunks = AsyncIterable<etcdserverpb.SnapshotResponse>;

/** Replaces the file at `path`, or leaves it as it was. It overwrites and removes `temporary`. */
export async function writeSnapshotFile(fs: FileSystem, path: string, temporary: string, chunks: Chunks): Promise<void> {
  const file = await fs.open(temporary, 'write');
  try {
    await file.truncate(0);
    await receive(chunks, file);
    await file.sync();
    await file.close();
    await fs.rename(temporary, path);
  } catch (error) {
    await file.close().catch(() => {});
    await fs.removeFile(temporary).catch(() => {});
    await syncParent(fs, path).catch(() => {});
    throw error;
  }
  await syncParent(fs, path);
}

/** Some file systems cannot sync a directory, and a directory may be writable without being readable. */
function syncParent(fs: FileSystem, path: string): Promise<void> {
  return fs.syncDirectory(path.replace(/[^/\\]*$/, '') || '.').catch((error: unknown) => {
    if (diskFailureOf(error) !== undefined) throw error;
  });
}

async function receive(chunks: Chunks, file: File): Promise<void> {
  const hash = createHash('sha256');
  let last: Uint8Array | undefined;
  for await (const { blob } of chunks) {
    // The last chunk is the hash of all preceding chunks.
    if (last !== undefined) hash.update(last);
    last = Buffer.from(blob);
    await file.write(last, file.size());
  }
  if (last?.length !== HASH_BYTES || !hash.digest().equals(last))
    throw new KvError('no-answer', 'snapshot checksum mismatch after transfer; no file was written, so try again');
}
