// Detects a manifest that has lost its last edits, which by itself looks like an intact one.
import { type Env, FsError, diskFailureOf } from '@distrokv/env';
import { summarizeManifest } from '@distrokv/lsm';
import { STATE_KEY, type StoreState, decodeState } from '@distrokv/mvcc';
import { damagedPart } from '../common/files/corruption.ts';
import { removeTree } from '../common/files/files.ts';
import { withEngine } from './offline-engine.ts';
import { cloneStore, readManifestFile } from './staging.ts';

/**
 * Whether the manifest has lost edits that the store cannot do without. It then describes an earlier state, and opening
 * the store would delete the newer SSTables as the leftovers of a crash. That is harmless only if the log can be replayed
 * from that state. A clone is opened in `scratch` to find out, if there are such tables.
 */
export async function isManifestCut(
  env: Env,
  directory: string,
  scratch: string,
  canContinueFrom: (state: StoreState | undefined) => boolean | Promise<boolean>,
): Promise<boolean> {
  // If the store does not open at all, the caller finds that out for itself.
  const summary = await summarizeManifest(env, directory).catch(async (error: unknown) => {
    const isUnreadable = diskFailureOf(error)?.code === 'io' && (await readManifestFile(env.fs, directory)) === undefined;
    return isUnreadable ? undefined : unlessCorrupt(error);
  });
  if (summary?.hasUnlistedTables !== true) return false;
  try {
    await cloneStore(env.fs, directory, scratch);
    const record = await withEngine(env, scratch, (engine) => engine.keyspace('meta').getSync(STATE_KEY));
    return !(await canContinueFrom(record && decodeState(record)));
  } catch (error) {
    return unlessCorrupt(error) ?? false;
  } finally {
    await removeTree(env.fs, scratch);
  }
}

function unlessCorrupt(error: unknown): undefined {
  if (damagedPart(error) !== 'db' && !(error instanceof FsError && error.code === 'not-found')) throw error;
  return undefined;
}
