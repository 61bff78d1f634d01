// Implements `snapshot save`, which streams a snapshot from a running member into a temporary file. The file gets its
// final name only after its checksum has been verified.
import { createHash } from 'node:crypto';
import { dirname } from 'node:path';
import { type File, type FileSystem, diskFailureOf } from '@distrokv/env';
import { snapshot } from '@distrokv/client';
import { commandEnv } from '../command-env.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { withProgress } from './progress.ts';

const HASH_BYTES = 32;
const SILENCE_MS = 60_000;

export async function runSave(host: Host, globals: Globals, path: string): Promise<void> {
  const env = commandEnv(host);
  const { fs, timers } = env;
  if (await isDirectory(fs, path)) throw usage(`${path} is a directory; specify a file name`);
  const temporary = `${path}.part`;
  const file = await fs.open(temporary, 'write');
  let version = '';
  try {
    await file.truncate(0);
    version = await withProgress(host, timers, `${path} was not written`, async (onProgress, signal) => {
      const chunks = snapshot({ ...(await readConnection(globals)), signal });
      const silence = timers.every(SILENCE_MS, () => {
        if (file.size() === 0) host.stderr.write('still waiting for the member to create the snapshot; its log names a hung disk\n');
      });
      return receive(chunks, file, onProgress).finally(() => silence.cancel());
    });
    await file.sync();
    await file.close();
    await fs.rename(temporary, path);
    await syncParent(fs, path);
  } catch (error) {
    await file.close().catch(() => {});
    await fs.removeFile(temporary).catch(() => {});
    throw error;
  }
  host.stdout.write(`Snapshot saved at ${path}\n${version === '' ? '' : `Server version ${version}\n`}`);
}

/** Some file systems cannot sync a directory, and a directory may be writable without being readable. */
async function syncParent(fs: FileSystem, path: string): Promise<void> {
  try {
    await fs.syncDirectory(dirname(path));
  } catch (error) {
    if (diskFailureOf(error) !== undefined) throw error;
  }
}

async function isDirectory(fs: FileSystem, path: string): Promise<boolean> {
  return fs.readDirectory(path).then(
    () => true,
    () => false,
  );
}

/** Writes the stream to `file` and verifies its SHA-256 checksum. Returns the version that the server reports. */
async function receive(chunks: ReturnType<typeof snapshot>, file: File, onProgress: (fraction: number) => Promise<void>): Promise<string> {
  const hash = createHash('sha256');
  let last: Uint8Array | undefined;
  let version = '';
  for await (const chunk of chunks) {
    // The last chunk is the hash of all preceding chunks.
    if (last !== undefined) hash.update(last);
    last = Buffer.from(chunk.blob);
    version = chunk.version;
    await file.write(last, file.size());
    await onProgress(file.size() / (file.size() + chunk.remainingBytes));
  }
  if (last?.length !== HASH_BYTES || !hash.digest().equals(last))
    throw new CommandError('failed', 'snapshot checksum mismatch after transfer; no file was written, so retry the command');
  return version;
}
