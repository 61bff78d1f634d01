// Deprecated aliases for names that earlier releases exported.

export {
  /** @deprecated Use `baseBackupSize`. */
  baseBackupSize as sizeOfCopy,
} from './backup/base-backup.ts';

export {
  /** @deprecated Use `describeRevision`. */
  describeRevision as described,
} from './backup/catalog.ts';

export {
  /** @deprecated Use `DirectoryBackupTarget`. */
  DirectoryBackupTarget as FolderPlace,
} from './backup/directory-target.ts';

export {
  /** @deprecated Use `readStoreRange`. */
  readStoreRange as rangeIn,
} from './backup/rebuilt-store.ts';

export {
  /** @deprecated Use `RestorePoint`. */
  type RestorePoint as Moment,
} from './backup/restore-point.ts';

export {
  /** @deprecated Use `timelineDirectory`. */
  timelineDirectory as clusterFolder,
} from './backup/timelines.ts';

export {
  /** @deprecated Use `etcdSnapshotHash`. */
  etcdSnapshotHash as copyHash,
  /** @deprecated Use `EtcdSnapshotHash`. */
  type EtcdSnapshotHash as CopyHash,
} from './etcd-snapshot/hash.ts';

export {
  /** @deprecated Use `restoreEtcdSnapshot`. */
  restoreEtcdSnapshot as restoreCopy,
} from './etcd-snapshot/restore.ts';

export {
  /** @deprecated Use `etcdSnapshotStatus`. */
  etcdSnapshotStatus as copyStatus,
  /** @deprecated Use `EtcdSnapshotStatus`. */
  type EtcdSnapshotStatus as CopyStatus,
} from './etcd-snapshot/status.ts';

export {
  /** @deprecated Use `writeEtcdSnapshot`. */
  writeEtcdSnapshot as writeCopy,
} from './etcd-snapshot/write.ts';

export {
  /** @deprecated Use `RecoveryOptions`. */
  type RecoveryOptions as MendingOptions,
  /** @deprecated Use `openStorageWithRecovery`. */
  openStorageWithRecovery as openMended,
  /** @deprecated Use `recordCorruption`. */
  recordCorruption as noteDamage,
} from './recovery/auto-recover.ts';

export {
  /** @deprecated Use `RepairPosition`. */
  type RepairPosition as Reached,
} from './data-dir/rebuild.ts';
