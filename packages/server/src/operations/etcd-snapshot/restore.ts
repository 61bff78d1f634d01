// Restores an etcd snapshot into the data directory of a new member, like `etcdutl snapshot restore`.
import { EMPTY, hex } from '@distrokv/base';
import type { VersionedEntry } from '@distrokv/lsm';
import { StoreLoader, netChanges, recordBytes } from '@distrokv/mvcc';
import { dataPath } from '../../common/files/data-files.ts';
import { removeTree } from '../../common/files/files.ts';
import { raiseOf, restoredTimeline } from '../../data-dir/new-history.ts';
import { ExternalSorter } from './external-sorter.ts';
import { type InitialClusterState, type NewMemberOptions, type Restored, createMemberDirectory } from '../../data-dir/new-member.ts';
import { openOfflineEngine } from '../../data-dir/offline-engine.ts';
import { type SnapshotContents, EtcdSnapshotReader, type OnProgress } from './reader.ts';

const LEAVES_PER_STEP = 64;
/** The approximate fraction of the total time at which each phase ends, for progress reports. */
const phaseEnds = { hash: 0.1, read: 0.5, sort: 0.8 } as const;

/** Options for {@link restoreEtcdSnapshot}. */
export interface RestoreOptions extends NewMemberOptions {
  /** The path of the snapshot file. */
  readonly path: string;
  /**
   * Accepts a file whose integrity hash is missing or wrong, such as `member/snap/db` from an etcd data directory.
   * @defaultValue `false`
   */
  readonly skipHashCheck?: boolean;
  readonly onProgress: OnProgress;
}

/**
 * Restores an etcd snapshot into an empty data directory. Run it for each member of the new cluster, with the same file
 * and the same `initialCluster`.
 * @throws `ServerError` with code `corrupt` or `newer-format` if the snapshot is unusable, `foreign-data` if the file
 * is not a snapshot or the directory is not empty, or `invalid-config`. `FsError`, `LsmError` and errors from
 * `onProgress` propagate. A failed restore removes what it wrote.
 * @example
 * ```ts
 * import { createNodeEnv } from 'distrokv/lsm';
 * import { parseEndpointUrls, parseInitialCluster, restoreEtcdSnapshot } from 'distrokv/server';
 *
 * const { revision } = await restoreEtcdSnapshot({
 *   env: createNodeEnv(),
 *   path: 'snapshot.db',
 *   member: {
 *     name: 'n1',
 *     dataDirectory: '/var/lib/distrokv',
 *     initialCluster: parseInitialCluster('n1=http://10.0.0.1:2380'),
 *     initialAdvertisePeerUrls: parseEndpointUrls('http://10.0.0.1:2380', 'peer URL'),
 *     initialClusterToken: 'restored',
 *   },
 *   onProgress: async () => {},
 * });
 * ```
 */
export async function restoreEtcdSnapshot(options: RestoreOptions): Promise<Restored> {
  const { dataDirectory } = options.member;
  const snapshot = await EtcdSnapshotReader.open(options.env, options.path);
  try {
    const scratch = dataPath(dataDirectory, 'tables');
    return await createMemberDirectory(options, 'restore another snapshot', (directory, initialState) =>
      loadEtcdSnapshot({ ...options, directory, scratch }, snapshot, initialState),
    );
  } finally {
    await snapshot.close();
  }
}

interface LoadOptions extends Omit<RestoreOptions, 'member' | 'path'> {
  /** The directory of the new store. */
  readonly directory: string;
  /** A directory for temporary files, which is created and removed. */
  readonly scratch: string;
  /** See `PortableState.keepsAllLeases`. */
  readonly keepsAllLeases?: boolean;
}

/** Verifies a snapshot and builds a durable store from it. Returns its revision. */
export async function loadEtcdSnapshot(
  options: LoadOptions,
  snapshot: EtcdSnapshotReader,
  initialState: (hash: Uint8Array) => InitialClusterState,
): Promise<number> {
  const { skipHashCheck = false, onProgress } = options;
  const hash = await snapshot.checkHash(!skipHashCheck, (fraction) => onProgress(fraction * phaseEnds.hash));
  return populateStore(options, snapshot.contents(), initialState(hash), hash);
}

async function populateStore(
  { env, directory, scratch, keepsAllLeases = false, onProgress, ...revisions }: LoadOptions,
  contents: SnapshotContents,
  initialState: InitialClusterState,
  hash: Uint8Array,
): Promise<number> {
  const { scheduledCompaction, finishedCompaction } = contents.meta();
  const compacted = Math.max(scheduledCompaction, finishedCompaction);
  await env.fs.makeDirectory(scratch);
  const sorter = new ExternalSorter({ env, path: `${scratch}/rows`, by: 'keys' });
  const engine = await openOfflineEngine(env, directory);
  try {
    const loader = new StoreLoader(engine);
    const state = contents.state();
    loader.import({ ...state, keepsAllLeases, skips: state.skips.filter(({ to }) => to > compacted) });
    let revision = Math.max(1, compacted, state.skips.at(-1)?.to ?? 0);
    let [leaves, rows] = [0, 0];
    for (const changes of contents.revisions()) {
      if (changes === undefined) {
        if (++leaves % LEAVES_PER_STEP !== 0) continue;
        await loader.commit();
        await onProgress(interpolate(phaseEnds.hash, phaseEnds.read, contents.bolt.fractionRead));
        continue;
      }
      const at = changes[0].revision;
      revision = Math.max(revision, at);
      let subRevision = 0;
      for (const { isDeletion, kv } of netChanges(changes)) {
        rows++;
        if (at >= compacted) loader.change(at, subRevision++, kv.key);
        // Negating the revision sorts the newest version of a key first.
        const spilling = sorter.add(kv.key, -at, isDeletion ? EMPTY : recordBytes(kv));
        if (spilling !== undefined) await spilling;
      }
    }
    if (rows > 0) await loader.ingest(versionsOf(sorter), (done) => onProgress(interpolate(phaseEnds.read, phaseEnds.sort, done / rows)));
    await sorter.close();
    // Only a sole member can restore itself. The members of a cluster must get the same record from every release.
    const seeds = initialState.members.length === 1 ? [hex(hash)] : undefined;
    const timeline = restoredTimeline({ origin: 'snapshot-restore', seeds }, revision, raiseOf(revisions));
    await loader.finish({ ...initialState, ...timeline, revision, compactRevision: compacted });
    return revision;
  } finally {
    await engine.close();
    await sorter.close();
    await removeTree(env.fs, scratch);
  }
}

/** The rows arrive in revision order, and the storage engine needs key order. */
function* versionsOf(sorter: ExternalSorter): Generator<VersionedEntry, void, undefined> {
  for (const { key, order, value } of sorter.sorted()) yield { key, version: -order, value: value.length === 0 ? undefined : value };
}

function interpolate(from: number, to: number, fraction: number): number {
  return from + (to - from) * fraction;
}
