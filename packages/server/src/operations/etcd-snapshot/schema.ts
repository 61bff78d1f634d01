// etcd's bbolt schema: its bucket names and row keys. A row key in the `key` bucket is the revision (8 bytes,
// big-endian), "_", the sub-revision (8 bytes), and a trailing "t" for a tombstone.

/** Sorted by name. `distrokv` is not one of etcd's buckets; etcd ignores it, and it is written only if it has rows. */
export const bucketNames = [
  'alarm',
  'auth',
  'authRoles',
  'authUsers',
  'cluster',
  'distrokv',
  'key',
  'lease',
  'members',
  'members_removed',
  'meta',
] as const;
export type BucketName = (typeof bucketNames)[number];

/**
 * Keys in the `meta` bucket for the last scheduled and last finished history compaction. Each value is a row key with
 * sub-revision 0.
 */
export const SCHEDULED_COMPACTION = 'scheduledCompactRev';
export const FINISHED_COMPACTION = 'finishedCompactRev';
/** The key in the `meta` bucket for etcd's storage version, such as "3.6.0". Versions before 3.6 do not write it. */
export const STORAGE_VERSION_KEY = 'storageVersion';

/**
 * Keys in the `auth` bucket: whether authentication is enabled (1 byte), and the auth revision (8 bytes, big-endian).
 */
export const AUTH_ENABLED = 'authEnabled';
export const AUTH_REVISION = 'authRevision';

/** The key in the `distrokv` bucket whose value is a `QuotaSettings` message. A restore counts the usage again. */
export const QUOTA_SETTINGS = 'quotas';
/** The key in the `distrokv` bucket for the revisions that restores have skipped. */
export const SKIPPED_REVISIONS = 'skipped';

export const PUT_KEY_BYTES = 17;
const UNDERSCORE = 0x5f;
const TOMBSTONE = 0x74;

export interface RowKey {
  readonly revision: number;
  readonly subRevision: number;
  readonly isDeletion: boolean;
}

export function encodeRowKey({ revision, subRevision, isDeletion }: RowKey): Buffer {
  const key = Buffer.allocUnsafe(isDeletion ? PUT_KEY_BYTES + 1 : PUT_KEY_BYTES);
  writeNumber(key, revision, 0);
  key[8] = UNDERSCORE;
  writeNumber(key, subRevision, 9);
  if (isDeletion) key[PUT_KEY_BYTES] = TOMBSTONE;
  return key;
}

/** Returns undefined if `key` is not a valid row key. */
export function decodeRowKey(key: Buffer): RowKey | undefined {
  const isDeletion = key.length === PUT_KEY_BYTES + 1 && key[PUT_KEY_BYTES] === TOMBSTONE;
  if ((key.length !== PUT_KEY_BYTES && !isDeletion) || key[8] !== UNDERSCORE) return undefined;
  const [revision, subRevision] = [readNumber(key, 0), readNumber(key, 9)];
  return Number.isSafeInteger(revision) && Number.isSafeInteger(subRevision) ? { revision, subRevision, isDeletion } : undefined;
}

export function writeNumber(bytes: Buffer, n: number, offset: number): void {
  bytes.writeUInt32BE(Math.floor(n / 2 ** 32), offset);
  bytes.writeUInt32BE(n % 2 ** 32, offset + 4);
}

export function readNumber(bytes: Buffer, offset: number): number {
  return bytes.readUInt32BE(offset) * 2 ** 32 + bytes.readUInt32BE(offset + 4);
}
