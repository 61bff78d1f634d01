// Summarizes an etcd snapshot, like `etcdutl snapshot status`.
import { utf8 } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { crc32c } from './crc32c.ts';
import { LiveKeyCounter } from './live-key-counter.ts';
import { EtcdSnapshotReader, type OnProgress } from './reader.ts';
import { decodeRowKey } from './schema.ts';

/** The result of {@link etcdSnapshotStatus}. */
export interface EtcdSnapshotStatus {
  /** The CRC-32C of all buckets and rows. It is equal for snapshots with the same contents. */
  readonly hash: number;
  /** The revision of the last change in the snapshot. */
  readonly revision: number;
  /** The number of live keys. */
  readonly totalKeys: number;
  /** The size of the bbolt pages, excluding the trailing SHA-256. */
  readonly totalBytes: number;
  /** The storage version, such as "3.6.0", or an empty string if the snapshot does not record one. */
  readonly version: string;
}

/** The approximate fraction of the total time that the first pass takes. It only verifies the SHA-256. */
const FIRST_PASS_FRACTION = 0.2;
const LEAVES_PER_STEP = 64;

/**
 * Reads a whole etcd snapshot, verifies its SHA-256 if it has one, and returns a summary.
 * @param onProgress - Awaited periodically with the fraction done. Reject to abort.
 * @throws `ServerError` with code `corrupt`, `foreign-data` or `newer-format` if the file is unusable. `FsError` and
 * errors from `onProgress` propagate.
 * @example
 * ```ts
 * import { createNodeEnv } from 'distrokv/lsm';
 * import { etcdSnapshotStatus } from 'distrokv/server';
 *
 * const { revision, totalKeys } = await etcdSnapshotStatus(createNodeEnv(), 'snapshot.db', async () => {});
 * ```
 */
export async function etcdSnapshotStatus(env: Env, path: string, onProgress: OnProgress): Promise<EtcdSnapshotStatus> {
  const snapshot = await EtcdSnapshotReader.open(env, path);
  try {
    await snapshot.checkHash(snapshot.hasHash, (fraction) => onProgress(fraction * FIRST_PASS_FRACTION));
    const meta = snapshot.contents().meta();
    const contents = snapshot.contents();
    const liveKeys = new LiveKeyCounter(meta);
    let [hash, revision, leaves] = [0, 0, 0];
    for (const bucket of contents.buckets) {
      hash = crc32c(utf8(bucket.name), hash);
      for (const leaf of contents.bolt.leaves(bucket)) {
        for (let i = 0; i < leaf.count; i++) {
          hash = crc32c(leaf.value(i), crc32c(leaf.key(i), hash));
          if (bucket.name !== 'key') continue;
          const row = contents.decodeRow(leaf, i);
          if (row !== undefined) liveKeys.add(row);
          revision = (row ?? decodeRowKey(leaf.key(i)))?.revision ?? revision;
        }
        if (++leaves % LEAVES_PER_STEP === 0)
          await onProgress(FIRST_PASS_FRACTION + (1 - FIRST_PASS_FRACTION) * contents.bolt.fractionRead);
      }
    }
    return { hash, revision, totalKeys: liveKeys.count, totalBytes: contents.bolt.byteLength, version: meta.version };
  } finally {
    await snapshot.close();
  }
}
