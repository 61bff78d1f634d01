// Deprecated aliases for names that earlier releases exported.

export {
  /** @deprecated Use `baseBackupSize`. */
  baseBackupSize as sizeOfCopy,
} from './operations/backup/base-backup.ts';

export {
  /** @deprecated Use `describeRevision`. */
  describeRevision as described,
} from './operations/backup/catalog.ts';

export {
  /** @deprecated Use `DirectoryBackupTarget`. */
  DirectoryBackupTarget as FolderPlace,
} from './operations/backup/directory-target.ts';

export {
  /** @deprecated Use `readStoreRange`. */
  readStoreRange as rangeIn,
} from './operations/backup/rebuilt-store.ts';

export {
  /** @deprecated Use `RestorePoint`. */
  type RestorePoint as Moment,
} from './operations/backup/restore-point.ts';

export {
  /** @deprecated Use `timelineDirectory`. */
  timelineDirectory as clusterFolder,
} from './operations/backup/timelines.ts';

export {
  /** @deprecated Use `etcdSnapshotHash`. */
  etcdSnapshotHash as copyHash,
  /** @deprecated Use `EtcdSnapshotHash`. */
  type EtcdSnapshotHash as CopyHash,
} from './operations/etcd-snapshot/hash.ts';

export {
  /** @deprecated Use `restoreEtcdSnapshot`. */
  restoreEtcdSnapshot as restoreCopy,
} from './operations/etcd-snapshot/restore.ts';

export {
  /** @deprecated Use `etcdSnapshotStatus`. */
  etcdSnapshotStatus as copyStatus,
  /** @deprecated Use `EtcdSnapshotStatus`. */
  type EtcdSnapshotStatus as CopyStatus,
} from './operations/etcd-snapshot/status.ts';

export {
  /** @deprecated Use `writeEtcdSnapshot`. */
  writeEtcdSnapshot as writeCopy,
} from './operations/etcd-snapshot/write.ts';

export {
  /** @deprecated Use `RecoveryOptions`. */
  type RecoveryOptions as MendingOptions,
  /** @deprecated Use `openStorageWithRecovery`. */
  openStorageWithRecovery as openMended,
  /** @deprecated Use `recordCorruption`. */
  recordCorruption as noteDamage,
} from './operations/recovery/auto-recover.ts';

export {
  /** @deprecated Use `RepairPosition`. */
  type RepairPosition as Reached,
} from './data-dir/rebuild.ts';
