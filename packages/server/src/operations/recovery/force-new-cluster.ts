// Implements `--force-new-cluster`: after a permanent loss of quorum, one surviving member continues as a single-member
// cluster.
//
// It keeps everything that this member has (`data-dir/rebuild.ts`), and refuses if its files are too damaged for that:
// the operator is about to give up the other survivors, which may have the only intact copy. The lost members may have
// had more, so the cluster begins a new history (`data-dir/new-history.ts`).
import { logIndex, term } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import { Store } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { configurationOf, encodeConfiguration } from '@distrokv/raft';
import type { ServerConfig } from '../../common/config/config.ts';
import { REPAIRED_PREFIX, dataPath, hasMarker, readMarker } from '../../common/files/data-files.ts';
import { ServerError } from '../../common/errors.ts';
import { checkStore } from '../../data-dir/check-store.ts';
import { asServerError, hasStartedBefore, openDataDirectory } from '../../data-dir/data-directory.ts';
import { finishInstall, install } from '../../data-dir/install.ts';
import { beginNewHistory, leadOverClock } from '../../data-dir/new-history.ts';
import { withEngine } from '../../data-dir/offline-engine.ts';
import { type RebuiltMember, rebuild } from '../../data-dir/rebuild.ts';
import { nextKeptPath } from '../../data-dir/set-aside.ts';
import { discardStaging, stagedStore } from '../../data-dir/staging.ts';

interface ForceOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly config: ServerConfig;
}

/**
 * Rewrites the data directory as a single-member cluster. Call it before the member starts. Throws `ServerError`, in
 * which case the existing data is unchanged.
 */
export async function forceNewCluster(options: ForceOptions): Promise<void> {
  const { fs } = options.env;
  const path = options.config.dataDirectory;
  if (!(await hasStartedBefore(fs, path, options.config.configuredPaths)))
    throw new ServerError('invalid-config', `force-new-cluster: ${path} has no data to create a cluster from: remove the flag`);
  const directory = await openDataDirectory(fs, path);
  try {
    await finishInstall(fs, path);
    await discardStaging(fs, path);
    await replaceCluster(options);
  } catch (error) {
    await discardStaging(fs, path).catch(() => {});
    throw asServerError(error, path);
  } finally {
    await directory.release();
  }
}

async function replaceCluster({ env, logger, config }: ForceOptions): Promise<void> {
  const { fs } = env;
  const { dataDirectory } = config;
  const remedy = `use another survivor or a backup, or run "distrokv lsm repair ${dataDirectory}" first to give up what is damaged`;
  const refusal = (problem: string): ServerError =>
    new ServerError('corrupt', `force-new-cluster: ${dataDirectory} is corrupt (${problem}): nothing was changed; ${remedy}`);
  const rebuilt = await rebuild({ env, dataDirectory, to: stagedStore(dataDirectory), refusal });
  if (!rebuilt.hasPeers) {
    logger.warn('force-new-cluster: this is already a single-member cluster: remove the flag');
    return discardStaging(fs, dataDirectory);
  }
  // If the flag is left in place by mistake, it must not remove the members that were added since.
  if (await hasMarker(fs, dataDirectory, 'FORCED'))
    throw new ServerError(
      'invalid-config',
      `force-new-cluster: already used on this data directory, and members have been added since: remove the flag; if quorum is lost again, remove ${dataPath(dataDirectory, 'FORCED')} first`,
    );
  for (const fault of rebuilt.logFaults) logger.warn('force-new-cluster: the Raft log is corrupt, but no entry is lost', { fault });
  // The store has passed the rebuild, so a DAMAGED file stems from a read error, or from a difference from the majority.
  const reason = await readMarker(fs, dataDirectory, 'DAMAGED');
  if (reason?.startsWith(REPAIRED_PREFIX) === false)
    logger.warn("force-new-cluster: this member's store was marked as corrupt, so another survivor's may be better", { reason });
  const revision = await makeSoleMember(env, config, rebuilt);
  const store = await checkStore(env, dataDirectory, { remedy });
  const keptIn = await nextKeptPath(fs, dataDirectory);
  logger.warn('forced a new single-member cluster; writes that only the other members had are lost', {
    entry: rebuilt.reached.entry,
    last_revision: rebuilt.reached.revision,
    new_revision: revision,
    keptIn,
  });
  const lead = leadOverClock(env, revision);
  if (lead !== undefined) logger.warn(lead);
  const log = { identity: rebuilt.identity };
  await install({ env, dataDirectory, store, replaces: 'cluster', log, keepsOldDataFor: 'operator', markers: { FORCED: 'once\n' } });
}

/** Returns the revision at which the new cluster starts. */
function makeSoleMember(env: Env, config: ServerConfig, rebuilt: RebuiltMember): Promise<number> {
  const { identity, parent, lastEntry, lastTerm, knownRevision } = rebuilt;
  return withEngine(env, stagedStore(config.dataDirectory), async (engine) => {
    // The timeline has the ID of the UUID, as every version expects, so the cluster can still be rolled back.
    const { members, level } = new Store(engine);
    const lineage = { origin: 'forced-new-cluster', parent } as const;
    const revision = await beginNewHistory(env, engine, { lineage, members, level, index: lastEntry, term: lastTerm, knownRevision });
    // The other members are removed like any other, so that their IDs are never accepted again.
    const store = new Store(engine);
    const id = identity.memberId;
    const index = logIndex(lastEntry + 1);
    const peerURLs = config.initialAdvertisePeerUrls.map(({ text }) => text);
    const configuration = encodeConfiguration(configurationOf([id], [], new Map([[id, peerURLs]])));
    store.setMembership({ index, configuration }, [pb.Member.create({ id, peerURLs })]);
    await store.commit(index, term(lastTerm + 1));
    await engine.flush();
    return revision;
  });
}
