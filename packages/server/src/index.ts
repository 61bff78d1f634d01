// What the other workspaces may import. Applications get only the names that published.ts lists.
export { checkConfig, checkFirstStart } from './common/config/config-checks.ts';
export { parseEndpointUrl, parseEndpointUrls, parseInitialCluster, serverDefaults, signMethods } from './common/config/config.ts';
export type {
  AuditLogConfig,
  AutoCompaction,
  AutoMembershipConfig,
  DashboardAccess,
  EndpointUrl,
  InitialMember,
  JwtConfig,
  ServerConfig,
  TracingConfig,
} from './common/config/config.ts';
export { DamageError, ServerError, messageIn } from './common/errors.ts';
export type { Terms } from './common/terms.ts';
export type { ServerErrorCode } from './common/errors.ts';
export type { OwnServer, RunningServer, StartOptions } from './running-server.ts';
export type { TlsConfig } from './common/network/tls-files.ts';
export { checkNotSuperseded, startHarnessedServer, startServer } from './start.ts';
export { DEFAULT_MEMORY_BYTES, LEAST_MEMORY_BYTES } from './common/config/memory-budget.ts';
export { ETCD_API_VERSION } from './api/handlers/maintenance/maintenance.ts';
export { Archive, type ArchiveOptions } from './operations/backup/target/archive.ts';
export { DirectoryBackupTarget } from './operations/backup/target/directory-target.ts';
export { parseBackupKeys } from './operations/backup/target/encryption-keys.ts';
export { keyIdOf } from './operations/backup/target/key-id.ts';
export { type BackupPlace, type BackupSettings, type ScanOptions, type StoredObject, backupModeOf } from './common/files/backup-target.ts';

// The components of a member, for the simulator, the embedded store and the command line.
export type { Harness } from './harness.ts';
export { Member, type MemberOptions } from './member.ts';
export { type ClientService, clientServices } from './api/pipeline/methods.ts';
export { damagedPart } from './common/files/corruption.ts';
export { type RecoveryOptions, recordCorruption, openStorageWithRecovery } from './operations/recovery/auto-recover.ts';
export { openStorage, type Storage, type StorageOptions, type StorageSizes } from './data-dir/storage/storage.ts';
export type { ReceivedSnapshot } from './data-dir/snapshot/receiver.ts';
export type {
  Borrow,
  ClientTransport,
  Comparison,
  JoinedAs,
  LentSnapshot,
  MAX_READ_AHEAD_BYTES,
  MovedPeer,
  PeerAddress,
  PeerDirectory,
  PeerOptions,
  PeerTraffic,
  PeerTransport,
  SnapshotFile,
  SnapshotSource,
  Standing,
  StateHash,
  Transport,
  currentTargetsOf,
} from './consensus/peers/transport.ts';
export { urlOf } from './consensus/peers/address.ts';
export { hasStartedBefore } from './data-dir/data-directory.ts';
export { isDataFile } from './common/files/data-files.ts';
export { bootstrapOf } from './data-dir/identity.ts';
export { READ_ONLY_HEADER, isDashboardWrite } from './http/dashboard/read-only.ts';
export { SocketStream } from './http/socket-stream.ts';
export { OwnChannel } from './in-process-channel.ts';
export { OLDEST_PEER } from './common/config/oldest-peer.ts';
export { OWN_LEVEL } from '@distrokv/mvcc';

// The offline operations behind the command line's repair, backup and snapshot commands.
export { verifyRaftLog } from './data-dir/verify-log.ts';
export { type Loss, describeLoss } from './data-dir/losses.ts';
export type { RepairPosition } from './data-dir/rebuild.ts';
export { type Repair, type RepairPlan, prepareRepair } from './operations/recovery/offline-repair.ts';
export { baseBackupSize } from './operations/backup/target/base-link.ts';
export { describeRevision } from './operations/backup/target/catalog.ts';
export { type RestorePlan, planRestore } from './operations/backup/restore/restore-plan.ts';
export {
  type RebuildOptions,
  type Rebuilt,
  type RebuiltPoint,
  findLastChange,
  rebuildStore,
  revisionBeforeChange,
} from './operations/backup/restore/rebuild.ts';
export { digestStore, forEachStorePage, hashStoreKeys, readStoreRange } from './operations/backup/restore/rebuilt-store.ts';
export { type RestoreBackupOptions, type RestoredBackup, restoreBackup } from './operations/backup/restore/point-in-time-restore.ts';
export {
  type LogPosition,
  type RestorePoint,
  TIME_TOLERANCE_MS,
  describeMark,
  formatPosition,
  formatTime,
} from './operations/backup/restore/restore-point.ts';
export { type Pruned, pruneTimeline, removeTimeline } from './operations/backup/shipping/retention.ts';
export { type FollowOptions, type StandbyStatus, followBackup } from './operations/backup/standby/standby.ts';
export { type PromoteOptions, promoteStandby } from './operations/backup/standby/standby-promotion.ts';
export { type EtcdSource, type EtcdStatus, MigrationError } from './operations/migration/etcd-source.ts';
export { type MigrateOptions, type Migrated, type MigrationStatus, migrateFromEtcd } from './operations/migration/migrate.ts';
export { MAX_KEY_BYTES } from '@distrokv/mvcc';
export { type Timeline, chooseTimeline, timelineDirectory, isSuperseded, listTimelines } from './operations/backup/target/timelines.ts';
export { writeEtcdSnapshot } from './operations/etcd-snapshot/write.ts';
export { type EtcdSnapshotHash, etcdSnapshotHash } from './operations/etcd-snapshot/hash.ts';
export { type EtcdSnapshotStatus, etcdSnapshotStatus } from './operations/etcd-snapshot/status.ts';
export { ExternalSorter } from './operations/etcd-snapshot/external-sorter.ts';
export type { Restored } from './data-dir/new-member.ts';
export { type RestoreOptions, restoreEtcdSnapshot } from './operations/etcd-snapshot/restore.ts';
