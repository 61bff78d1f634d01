// Checks at startup that neither the store nor the Raft log lacks data. Checksums cannot show that: a log without its
// last segment, or a manifest without its last edit, is intact in itself. Each check throws `DamageError`, which makes a
// member with peers recover from them.
import { type Env, FsError } from '@distrokv/env';
import { isShortage } from '@distrokv/lsm';
import type { Store, StoreState } from '@distrokv/mvcc';
import { DamageError, ServerError, removedText } from '../../common/errors.ts';
import { isManifestCut } from '../cut-manifest.ts';
import type { DataDirectory } from '../data-directory.ts';
import { MANIFEST, discardStaging, stagingDirectory } from '../staging.ts';
import type { RaftLog } from '../../consensus/raft-log/raft-log.ts';

function damage(part: DamageError['part'], path: string, problem: string): DamageError {
  const remedy = `put back whatever was moved or renamed; failing that, if this is the only member, run "distrokv repair ${path}"; otherwise move ${path} aside`;
  return new DamageError(part, (terms) => `${problem}: nothing was changed; ${remedy} and start with ${terms.rejoin}`);
}

/** Returns the `identity` option for a log that must exist. A new one would let the member forget its votes. */
export function missingLog(path: string): () => Promise<never> {
  return () => Promise.reject(damage('raft', path, `${path}/raft contains no Raft log, but this member has run before`));
}

/** Checks that the log reaches an entry that the member is known to have had in it. */
export function checkLogEnd(log: RaftLog, index: number, path: string): void {
  if (index > log.lastIndex())
    throw damage(
      'raft',
      path,
      `${path}/raft has lost its end: the member has applied entry ${index}, but the log ends at entry ${log.lastIndex()}`,
    );
}

/** Call it before the store is opened, which creates a missing one and deletes the SSTables that the manifest does not list. */
export async function checkManifest(env: Env, path: string, { db }: DataDirectory, openingLog: Promise<RaftLog>): Promise<void> {
  if ((await env.fs.sizeOf(`${db}/${MANIFEST}`)) === undefined && (await openingLog).lastIndex() > 0)
    throw damage('db', path, `${db}/${MANIFEST} is missing, but this member has run before`);
  const canContinueFrom = async (state: StoreState | undefined): Promise<boolean> => {
    const log = await openingLog;
    // Without a state, this is a joining member that is waiting for its snapshot, or the store has lost everything.
    return state === undefined ? log.lastIndex() === 0 : state.appliedIndex >= log.firstIndex() - 1;
  };
  const isCut = await isManifestCut(env, db, `${stagingDirectory(path)}/trial`, canContinueFrom).catch((error: unknown) => {
    // A crash on a full disk leaves unlisted tables, and deleting them is what lets the member start.
    if (isShortage(error) || (error instanceof FsError && error.code === 'no-space')) return false;
    throw error;
  });
  if (!isCut) return;
  await discardStaging(env.fs, path);
  throw damage('db', path, `${db}/${MANIFEST} is corrupt: its last edits are missing`);
}

/** Checks that the log continues from the store's applied index, and that the member has not been removed. */
export function checkLogMatchesStore(store: Store, log: RaftLog, path: string): void {
  const { appliedIndex } = store.state;
  // A joining member that is still waiting for its snapshot.
  if (!store.isBootstrapped && log.lastIndex() === 0) return;
  if (!store.isBootstrapped) throw damage('db', path, `${path}/db contains no membership, but this member has run before`);
  if (store.isRemoved(log.identity.memberId)) throw new ServerError('removed', removedText(path));
  checkLogEnd(log, appliedIndex, path);
  if (appliedIndex < log.firstIndex() - 1)
    throw damage(
      'db',
      path,
      `${path}: the store has applied up to entry ${appliedIndex}, but the log has entries ${log.firstIndex()} to ${log.lastIndex()}, so raft/ and db/ do not belong together`,
    );
}
