// Implements `snapshot save`, which streams a snapshot from a running member into a file, and shows the progress.
import { snapshot } from '@distrokv/client';
import type { FileSystem } from '@distrokv/env';
import { writeSnapshotFile } from '@distrokv/kv';
import { commandEnv } from '../command-env.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { withProgress } from './progress.ts';

const SILENCE_MS = 60_000;

export async function runSave(host: Host, globals: Globals, path: string): Promise<void> {
  const { fs, timers } = commandEnv(host);
  if (await isDirectory(fs, path)) throw usage(`${path} is a directory; specify a file name`);
  let receivedBytes = 0;
  await withProgress(host, timers, `${path} was not written`, async (onProgress, signal) => {
    async function* chunks(): ReturnType<typeof snapshot> {
      for await (const chunk of snapshot({ ...(await readConnection(globals)), signal })) {
        receivedBytes += chunk.blob.length;
        yield chunk;
        await onProgress(receivedBytes / (receivedBytes + chunk.remainingBytes));
      }
    }
    const silence = timers.every(SILENCE_MS, () => {
      if (receivedBytes === 0)
        host.stderr.write('still waiting for the snapshot to be created, which takes longer for a large store or on a busy machine\n');
    });
    await writeSnapshotFile(fs, path, `${path}.part`, chunks()).finally(() => silence.cancel());
  });
  host.stdout.write(`Snapshot saved at ${path}\n`);
}

async function isDirectory(fs: FileSystem, path: string): Promise<boolean> {
  return fs.readDirectory(path).then(
    () => true,
    () => false,
  );
}
