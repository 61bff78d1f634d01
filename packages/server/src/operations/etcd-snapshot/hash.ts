// Computes the KV hash of an etcd snapshot, as `etcdutl hashkv` does. It matches the HashKV result of an etcd member,
// which differs from that of a DistroKV member.
import { utf8 } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { latin1 } from '@distrokv/mvcc';
import { ServerError } from '../../common/errors.ts';
import { crc32c } from './crc32c.ts';
import { EtcdSnapshotReader, type SnapshotRow, type OnProgress } from './reader.ts';

/** The result of {@link etcdSnapshotHash}. */
export interface EtcdSnapshotHash {
  readonly hash: number;
  /** The last revision that the hash covers. */
  readonly revision: number;
  /** The revision up to which history was compacted, or -1 if it never was. */
  readonly compactRevision: number;
}

const LEAVES_PER_STEP = 64;

/**
 * Computes the hash that etcd's HashKV would return for the data in an etcd snapshot.
 * @param revision - The last revision to include, or 0 for the latest.
 * @param onProgress - Awaited periodically with the fraction done. Reject to abort.
 * @throws `ServerError` with code `invalid-config` if the revision is compacted or in the future, or `corrupt`,
 * `foreign-data` or `newer-format` if the file is unusable. `FsError` and errors from `onProgress` propagate.
 */
export async function etcdSnapshotHash(env: Env, path: string, revision: number, onProgress: OnProgress): Promise<EtcdSnapshotHash> {
  const snapshot = await EtcdSnapshotReader.open(env, path);
  try {
    const { scheduledCompaction, finishedCompaction } = snapshot.contents().meta();
    const compactRevision = Math.max(scheduledCompaction, finishedCompaction);
    if (revision > 0 && revision < compactRevision)
      throw new ServerError(
        'invalid-config',
        `${path}: revision ${revision} has been compacted: the oldest available revision is ${compactRevision}`,
      );
    /**
     * The newest revision of each live key, tracked only if history was compacted. Of the rows up to the compaction
     * revision, only these are hashed.
     */
    const newest = new Map<string, number>();
    let last = Math.max(1, compactRevision);
    // The first pass finds the last revision, and fills `newest`.
    await forEachRow(snapshot, onProgress, 0, (row) => {
      last = Math.max(last, row.revision);
      if (compactRevision < 0 || (revision > 0 && row.revision > revision)) return;
      if (row.isDeletion) newest.delete(latin1(row.kv.key));
      else newest.set(latin1(row.kv.key), row.revision);
    });
    if (revision > last)
      throw new ServerError('invalid-config', `${path}: revision ${revision} is a future revision: the latest revision is ${last}`);
    const to = revision > 0 ? revision : last;
    // The second pass hashes the name of the bucket, and then the key and the value of each row that the compaction has left.
    let hash = crc32c(utf8('key'));
    await forEachRow(snapshot, onProgress, 0.5, (row, key, value) => {
      if (row.revision > to || (row.revision === compactRevision && row.isDeletion)) return;
      const isSuperseded = row.revision <= compactRevision && newest.size > 0 && newest.get(latin1(row.kv.key)) !== row.revision;
      if (!isSuperseded) hash = crc32c(value, crc32c(key, hash));
    });
    return { hash, revision: to, compactRevision };
  } finally {
    await snapshot.close();
  }
}

/**
 * Makes one of the two passes over the `key` bucket. `progressOffset` is the fraction of the total work done before
 * this pass.
 */
async function forEachRow(
  snapshot: EtcdSnapshotReader,
  onProgress: OnProgress,
  progressOffset: number,
  onRow: (row: SnapshotRow, key: Uint8Array, value: Uint8Array) => void,
): Promise<void> {
  const contents = snapshot.contents();
  const bucket = contents.buckets.find(({ name }) => name === 'key');
  if (bucket === undefined) return;
  let leaves = 0;
  for (const leaf of contents.bolt.leaves(bucket)) {
    for (let i = 0; i < leaf.count; i++) {
      const row = contents.decodeRow(leaf, i);
      if (row !== undefined) onRow(row, leaf.key(i), leaf.value(i));
    }
    if (++leaves % LEAVES_PER_STEP === 0) await onProgress(progressOffset + 0.5 * contents.bolt.fractionRead);
  }
}
