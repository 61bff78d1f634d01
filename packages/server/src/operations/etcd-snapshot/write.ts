// Writes an etcd snapshot from a checkpoint of the storage engine.
//
// An etcd snapshot is a bbolt file followed by its SHA-256. DistroKV does not store data in bbolt, so the file is
// generated: the puts are sorted by revision, which is etcd's row order, and streamed into a B+ tree in one pass. Large
// values bypass the sort: they are written as they are read, and only references to their leaves are sorted.
//
// `etcdutl snapshot restore` turns the file into an etcd member, and `distrokv snapshot restore` into a DistroKV
// member. The file is compatible with etcd 3.4 to 3.7, because it omits the membership, which a restore recreates.
import { createHash } from 'node:crypto';
import { EMPTY, ensureCapacity, utf8 } from '@distrokv/base';
import type { Env, File } from '@distrokv/env';
import {
  type AuthRecords,
  type ExportedState,
  ReplicatedState,
  encodeSkips,
  exportState,
  isAuthConfigured,
  openStoreEngine,
} from '@distrokv/mvcc';
import { authpb, leasepb, mvccpb, quotapb } from '@distrokv/proto';
import { BoltWriter, needsOwnLeaf } from './bolt/writer.ts';
import { removeIfExists } from '../../common/files/files.ts';
import {
  AUTH_ENABLED,
  AUTH_REVISION,
  type BucketName,
  FINISHED_COMPACTION,
  PUT_KEY_BYTES,
  QUOTA_SETTINGS,
  SCHEDULED_COMPACTION,
  SKIPPED_REVISIONS,
  STORAGE_VERSION_KEY,
  bucketNames,
  encodeRowKey,
  readNumber,
  writeNumber,
} from './schema.ts';
import { rowsInRevisionOrder } from './revision-order.ts';
import { ExternalSorter } from './external-sorter.ts';

/** A small block cache is enough, because each table is read once. */
const BLOCK_CACHE_BYTES = 8 << 20;
/** Nothing is written to the checkpoint, so the memtable can be tiny. */
const MEMTABLE_BYTES = 64 << 10;
const HASH_CHUNK_BYTES = 1 << 20;
/** A reference to a leaf is this byte, with which no protobuf message starts, and the page ID in 8 bytes. */
const LEAF_REFERENCE = 0;
/** etcd 3.4 and 3.5 ignore the storage version, 3.7 upgrades this one, and 3.6 would refuse a later one. */
const VERSION_ROW: Row = [utf8(STORAGE_VERSION_KEY), utf8('3.6.0')];

export interface WriteEtcdSnapshotOptions {
  readonly env: Env;
  /** The directory of an engine checkpoint. Nothing else may write to it. */
  readonly checkpoint: string;
  /** The snapshot file to create. It must not exist yet. A temporary sort file is created next to it. */
  readonly path: string;
  /**
   * The memory for sorting rows, in bytes.
   * @defaultValue 32 MiB
   */
  readonly sortBytes?: number | undefined;
  /** Called frequently. Return a promise to yield to other work, or throw to abort. */
  readonly pause: () => Promise<void> | undefined;
}

/**
 * Converts an engine checkpoint to an etcd snapshot, and returns the size of the file in bytes. To take a snapshot of a
 * running member, call the Maintenance.Snapshot RPC instead.
 * @throws `FsError`, `LsmError` or `StoreError`, and any error from `pause`. The partial file is removed.
 */
export async function writeEtcdSnapshot({ env, checkpoint, path, sortBytes, pause }: WriteEtcdSnapshotOptions): Promise<number> {
  const engine = await openStoreEngine({
    env,
    directory: checkpoint,
    directoryIsLocked: true,
    memtableBytes: MEMTABLE_BYTES,
    blockCacheBytes: Math.min(BLOCK_CACHE_BYTES, sortBytes ?? Infinity),
    background: 'inline',
    mergeFanIn: 64,
  });
  let file: File | undefined;
  try {
    file = await env.fs.open(path, 'create');
    const contents = exportState(new ReplicatedState(engine), env.clock.wallMs());
    const writer = new BoltWriter(file);
    const { auth, users, roles } = authRows(contents.auth);
    const own = ownRows(contents);
    const fill: Partial<Record<BucketName, () => Promise<void>>> = {
      auth: () => writeRows(auth, writer),
      authRoles: () => writeRows(roles, writer),
      authUsers: () => writeRows(users, writer),
      distrokv: () => writeRows(own, writer),
      key: () => writeKeys(contents, writer, { env, path: `${path}.sort`, sortBytes, pause }),
      lease: () => writeRows(leaseRows(contents), writer),
      meta: () => writeRows([...compactionRows(contents.compactRevision), VERSION_ROW], writer),
    };
    for (const name of bucketNames) {
      if (name === 'distrokv' && own.length === 0) continue;
      await fill[name]?.();
      writer.endBucket(name);
    }
    const bytes = await writer.finish();
    await file.write(await hashOf(file, bytes, pause), bytes);
    const size = file.size();
    await file.close();
    return size;
  } catch (error) {
    await file?.close().catch(() => {});
    if (file !== undefined) await removeIfExists(env.fs, path);
    throw error;
  } finally {
    await engine.close();
  }
}

async function writeKeys(
  contents: ExportedState,
  writer: BoltWriter,
  { env, path, sortBytes, pause }: Omit<WriteEtcdSnapshotOptions, 'checkpoint'>,
): Promise<void> {
  const sorter = new ExternalSorter({ env, path, by: 'numbers', runBytes: sortBytes });
  let scratch: Uint8Array = new Uint8Array(0);
  const borrow = (bytes: number): Uint8Array => (scratch = ensureCapacity(scratch, 0, bytes)).subarray(0, bytes);
  const reference = Buffer.alloc(9, LEAF_REFERENCE);
  // The sub-revision is known only after the sort. It is 0 except in a transaction with several changes.
  const firstKeyOf = (revision: number): Buffer => encodeRowKey({ revision, subRevision: 0, isDeletion: false });
  try {
    for (const kv of contents.puts) {
      const value = mvccpb.KeyValue.encode(kv, 0, borrow);
      const isLarge = needsOwnLeaf(PUT_KEY_BYTES, value.length);
      if (isLarge) writeNumber(reference, writer.writeLeaf(firstKeyOf(kv.modRevision), value), 1);
      const wait = sorter.add(kv.key, kv.modRevision, isLarge ? reference : value) ?? writer.flushIfFull() ?? pause();
      if (wait !== undefined) await wait;
    }
    let lastRevision = 0;
    for (const row of rowsInRevisionOrder(sorter.sorted(), contents.changes)) {
      lastRevision = row.revision;
      const key = encodeRowKey(row);
      const { value } = row;
      const isLarge = value[0] === LEAF_REFERENCE;
      const wait =
        (isLarge ? writer.putLeaf(key, readNumber(Buffer.from(value), 1), firstKeyOf(row.revision)) : writer.put(key, value)) ?? pause();
      if (wait !== undefined) await wait;
    }
    // etcd takes its revision from the last row. An empty one is how etcdutl raises it.
    const skippedTo = contents.skips.at(-1)?.to ?? 0;
    if (skippedTo > lastRevision) await writer.put(firstKeyOf(skippedTo), EMPTY);
  } finally {
    await sorter.close();
  }
}

type Row = readonly [key: Uint8Array, value: Uint8Array];

/** Sorts the rows of a small bucket in memory and writes them. */
async function writeRows(rows: readonly Row[], writer: BoltWriter): Promise<void> {
  for (const [key, value] of [...rows].sort(([a], [b]) => Buffer.compare(a, b))) await writer.put(key, value);
}

/**
 * Returns the rows of the three auth buckets. If authentication was never configured, they are empty and etcd uses its
 * defaults.
 */
function authRows(records: AuthRecords): Readonly<Record<'auth' | 'users' | 'roles', readonly Row[]>> {
  const { enabled, revision, users, roles } = records;
  const revisionBytes = Buffer.alloc(8);
  writeNumber(revisionBytes, revision, 0);
  return {
    auth: isAuthConfigured(records)
      ? [
          [utf8(AUTH_ENABLED), Uint8Array.of(enabled ? 1 : 0)],
          [utf8(AUTH_REVISION), revisionBytes],
        ]
      : [],
    users: users.map((user) => [user.name, authpb.User.encode(user)]),
    roles: roles.map((role) => [role.name, authpb.Role.encode(role)]),
  };
}

/** Returns the rows of the bucket that etcd does not know. */
function ownRows(contents: ExportedState): Row[] {
  const rows: Row[] = [
    [utf8(QUOTA_SETTINGS), quotapb.QuotaSettings.encode(contents)],
    [utf8(SKIPPED_REVISIONS), encodeSkips(contents.skips)],
  ];
  return rows.filter(([, value]) => value.length > 0);
}

function leaseRows({ leases }: ExportedState): Row[] {
  return Array.from(leases.values(), (lease) => {
    const key = Buffer.alloc(8);
    key.writeBigInt64BE(lease.id);
    return [key, leasepb.Lease.encode(lease)];
  });
}

/**
 * Returns both compaction markers. Without both, etcd falls back to the revision of the last row, which is too low if
 * the newest changes were compacted away.
 */
function compactionRows(compactRevision: number): Row[] {
  if (compactRevision < 0) return [];
  const revisionKey = encodeRowKey({ revision: compactRevision, subRevision: 0, isDeletion: false });
  return [FINISHED_COMPACTION, SCHEDULED_COMPACTION].map((name) => [utf8(name), revisionKey]);
}

async function hashOf(file: File, bytes: number, pause: WriteEtcdSnapshotOptions['pause']): Promise<Uint8Array> {
  const hash = createHash('sha256');
  const chunk = Buffer.allocUnsafe(HASH_CHUNK_BYTES);
  for (let offset = 0; offset < bytes; offset += chunk.length) {
    const read = await file.read(chunk.subarray(0, Math.min(chunk.length, bytes - offset)), offset);
    hash.update(chunk.subarray(0, read));
    await pause();
  }
  return hash.digest();
}
