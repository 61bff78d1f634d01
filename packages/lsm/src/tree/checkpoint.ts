// Writes a checkpoint: hard links to the current SSTables and value files in another directory, plus a manifest. The
// files are immutable, so a link is as good as a copy and takes no space. The checkpoint is an independent store from
// then on.
import { isSystemFile } from '@distrokv/base';
import { type Env, FsError } from '@distrokv/env';
import { syncDirectoryOrFail } from '@distrokv/log-file';
import { syncParents } from '../log/sync-parents.ts';
import { LsmError } from '../errors.ts';
import { type ManifestState, writeManifest } from '../log/manifest.ts';
import { MANIFEST, isStoreFile, tableName, temporaryName, valueFileName } from '../file-names.ts';

/**
 * Turns `target`, which must be empty or absent, into a store with the contents of `state`. `state` must not change
 * meanwhile. The manifest is written last, so a checkpoint that a crash interrupted is never mistaken for a store. On
 * failure, the files created so far are removed on a best-effort basis.
 */
export async function writeCheckpoint(
  env: Env,
  directory: string,
  target: string,
  state: ManifestState,
  valueFiles: Iterable<number>,
): Promise<void> {
  const { fs } = env;
  const existing = await fs.readDirectory(target).catch((error: unknown) => {
    if (error instanceof FsError && error.code === 'not-found') return undefined;
    throw error;
  });
  if (existing?.every(isSystemFile) === false) throw notEmpty(target);
  const created: string[] = [];
  try {
    if (existing === undefined) await fs.makeDirectory(target);
    // Two checkpoints may both have found the directory empty. The one that creates this file, which becomes the
    // manifest, wins.
    const claim = temporaryName(MANIFEST);
    const file = await fs.open(`${target}/${claim}`, 'create');
    created.push(claim);
    await file.close();
    // Another checkpoint may have started and finished in the meantime.
    if ((await fs.readDirectory(target)).some((name) => name !== claim && isStoreFile(name))) throw notEmpty(target);
    // If the caller created the directory, its entry may not be durable yet.
    await syncParents(fs, target);
    for (const name of [...Array.from(valueFiles, valueFileName), ...Array.from(state.tables.keys(), tableName)]) {
      await fs.link(`${directory}/${name}`, `${target}/${name}`);
      created.push(name);
    }
    await syncDirectoryOrFail(fs, target);
    created.push(MANIFEST);
    const log = await writeManifest(env, target, { ...state.toSnapshotEdit(), hasLog: false });
    await log.close();
  } catch (error) {
    for (const name of created.reverse()) await fs.removeFile(`${target}/${name}`).catch(() => {});
    if (existing === undefined) await fs.removeDirectory(target).catch(() => {});
    throw error;
  }
}

function notEmpty(target: string): LsmError {
  return new LsmError('invalid', `checkpoint directory ${target} is not empty; choose an empty or new directory`);
}
