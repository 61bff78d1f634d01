// Restores an etcd snapshot into the data directory of a new member, like `etcdutl snapshot restore`.
import { StoreLoader, netChanges } from '@distrokv/mvcc';
import { dataPath } from '../../common/data-files.ts';
import { raiseOf, restoredTimeline } from '../../data-dir/new-history.ts';
import { SSTableBuilder } from './sstable-builder.ts';
import { type InitialClusterState, type NewMemberOptions, type Restored, createMemberDirectory } from '../../data-dir/new-member.ts';
import { openOfflineEngine } from '../../data-dir/offline-engine.ts';
import { type SnapshotContents, EtcdSnapshotReader, type OnProgress } from './reader.ts';

const LEAVES_PER_STEP = 64;
const ROWS_PER_STEP = 4096;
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
  return populateStore(options, snapshot.contents(), initialState(hash));
}

async function populateStore(
  { env, directory, scratch, keepsAllLeases = false, onProgress, ...revisions }: LoadOptions,
  contents: SnapshotContents,
  initialState: InitialClusterState,
): Promise<number> {
  const { scheduledCompaction, finishedCompaction } = contents.meta();
  const compacted = Math.max(scheduledCompaction, finishedCompaction);
  const tables = await SSTableBuilder.create(env, scratch);
  const engine = await openOfflineEngine(env, directory);
  try {
    const loader = new StoreLoader(engine);
    const state = contents.state();
    loader.import({ ...state, keepsAllLeases, skips: state.skips.filter(({ to }) => to > compacted) });
    let revision = Math.max(1, compacted, state.skips.at(-1)?.to ?? 0);
    let leaves = 0;
    for (const changes of contents.revisions()) {
      if (changes === undefined) {
        if (++leaves % LEAVES_PER_STEP === 0) await onProgress(interpolate(phaseEnds.hash, phaseEnds.read, contents.bolt.fractionRead));
        continue;
      }
      revision = Math.max(revision, changes[0].revision);
      for (const [subRevision, row] of netChanges(changes).entries()) {
        const wait = row.revision >= compacted ? loader.change(row.revision, subRevision, row.kv.key) : undefined;
        if (wait !== undefined) await wait;
        const sorting = tables.add(row);
        if (sorting !== undefined) await sorting;
      }
    }
    let rows = 0;
    const onRow = (fraction: number): Promise<void> | undefined =>
      ++rows % ROWS_PER_STEP === 0 ? onProgress(interpolate(phaseEnds.read, phaseEnds.sort, fraction)) : undefined;
    const files = await tables.write(loader, onRow);
    await loader.commit();
    if (files.length > 0) await engine.ingest(engine.keyspace('kv'), files);
    const timeline = restoredTimeline({ origin: 'snapshot-restore' }, revision, raiseOf(revisions));
    await loader.finish({ ...initialState, ...timeline, revision, compactRevision: compacted });
    return revision;
  } finally {
    await engine.close();
    await tables.close();
  }
}

function interpolate(from: number, to: number, fraction: number): number {
  return from + (to - from) * fraction;
}
