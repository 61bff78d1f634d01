// The default values of the server's settings. They follow etcd's "Configuration options".

/** The default values of the server's settings, as the command line applies them. */
export const serverDefaults = {
  name: 'default',
  clientUrl: 'http://localhost:2379',
  peerUrl: 'http://localhost:2380',
  initialClusterToken: 'etcd-cluster',
  heartbeatMs: 100,
  electionMs: 1000,
  maxElectionMs: 50_000,
  maxClockDrift: 0.01,
  quotaBytes: 2_147_483_648,
  maxRequestBytes: 1_572_864,
  maxTxnOps: 128,
  /** The limit for each client connection. */
  maxConcurrentStreams: 65_536,
  maxLearners: 1,
  stopWaitMs: 60_000,
  snapshotCatchUpEntries: 5000,
  /** etcd's default is 0, which disables the check. */
  corruptCheckMs: 3_600_000,
  backupEveryMs: 86_400_000,
  backupKeepMs: 604_800_000,
  watchProgressNotifyMs: 600_000,
  watchQueueBytes: 1_048_576,
  tokenTtlMs: 300_000,
  bcryptCost: 10,
  auditLogFileBytes: 104_857_600,
  auditLogFiles: 9,
} as const;
