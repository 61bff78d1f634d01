// The server's configuration: its types. config-defaults.ts has the defaults, and config-checks.ts the validation.
//
// A `ServerConfig` holds plain values with nothing left to parse. The command line, the configuration file and embedded
// mode all produce one. Names follow etcd's "Configuration options".
import type { BackupSettings } from '../files/backup-target.ts';
import type { EndpointUrl, InitialMember } from './endpoint-urls.ts';
import type { TlsConfig } from '../network/tls-files.ts';
import type { Terms } from '../terms.ts';

export * from './config-defaults.ts';
export * from './endpoint-urls.ts';

/**
 * What the users of the dashboard may do.
 *
 * - `read`: all users have read-only access.
 * - `write`: all users may make changes.
 * - `local`: users on the member's own machine may make changes, and all others have read-only access.
 */
export type DashboardAccess = 'local' | 'read' | 'write';

/** Settings for exporting OpenTelemetry traces. */
export interface TracingConfig {
  /** The "host:port" of the collector, which is reached over gRPC without TLS. */
  readonly address: string;
  /** The service name to report with each span. */
  readonly serviceName: string;
  /** The service instance ID to report with each span. */
  readonly instanceId?: string;
  /** The number of calls to sample per million. Applies only to calls that carry no trace context from the client. */
  readonly samplingRate: number;
}

/** Settings for the audit log, which has one JSON line for each write, administrative call, failed login and denial. */
export interface AuditLogConfig {
  /** The directory of the files, which is created if necessary. Members with different names may share it. */
  readonly directory: string;
  /**
   * The size at which a new file is started.
   *
   * @defaultValue `104857600` (100 MiB)
   */
  readonly maxFileBytes?: number | undefined;
  /**
   * The number of full files to keep besides the current one. Older files are deleted. 0 keeps all.
   *
   * @defaultValue `9`
   */
  readonly maxFiles?: number | undefined;
}

/** Settings for automatic membership, in which the cluster follows a desired member list without an operator. */
export interface AutoMembershipConfig {
  /** The path of the file that lists the desired members, one `NAME=URL` per line. It is reread every second. */
  readonly membersFile: string;
  /** The default of `ServerConfig.peerSecretFile`. One of the two is required unless peers use mutual TLS. */
  readonly secretFile?: string | undefined;
  /**
   * How long a graceful stop is delayed at most, while the other voters have no quorum without this member. If it is
   * set, members that all stop at once also wait this long for the first listed one to return with a shorter list.
   *
   * @defaultValue `60000` (1 minute)
   */
  readonly stopWaitMs?: number | undefined;
}

/**
 * The configuration of one member, as passed to `startServer`. Required settings have no implicit default;
 * {@link serverDefaults} holds the values that the command line uses. Durations are in milliseconds.
 *
 * @example
 * ```ts
 * import { type ServerConfig, parseEndpointUrls, parseInitialCluster, serverDefaults } from 'distrokv/server';
 *
 * const clientUrls = parseEndpointUrls('http://127.0.0.1:2379', 'client URLs');
 * const peerUrls = parseEndpointUrls('http://127.0.0.1:2380', 'peer URLs');
 * const config: ServerConfig = {
 *   name: 'n1',
 *   dataDirectory: '/var/lib/distrokv',
 *   listenClientUrls: clientUrls,
 *   advertiseClientUrls: clientUrls,
 *   listenPeerUrls: peerUrls,
 *   initialAdvertisePeerUrls: peerUrls,
 *   initialCluster: parseInitialCluster('n1=http://127.0.0.1:2380'),
 *   initialClusterState: 'new',
 *   initialClusterToken: serverDefaults.initialClusterToken,
 *   heartbeatMs: serverDefaults.heartbeatMs,
 *   electionMs: serverDefaults.electionMs,
 *   quotaBytes: serverDefaults.quotaBytes,
 *   maxRequestBytes: serverDefaults.maxRequestBytes,
 *   maxTxnOps: serverDefaults.maxTxnOps,
 * };
 * ```
 */
export interface ServerConfig {
  /** The member's name. It must not be empty, and on the first start it must appear in `initialCluster`. */
  readonly name: string;
  /** The directory that holds the member's data. */
  readonly dataDirectory: string;
  /**
   * An absolute path at which to create the Raft log on the first start, for example on a dedicated disk.
   *
   * @defaultValue The Raft log is stored in `dataDirectory`.
   */
  readonly walDirectory?: string | undefined;
  /** Absolute paths, such as that of a log file, that a first start accepts inside `dataDirectory` and `walDirectory`. */
  readonly configuredPaths?: readonly string[] | undefined;
  /** The URLs on which to listen for client traffic. */
  readonly listenClientUrls: readonly EndpointUrl[];
  /** The client URLs that this member publishes in the member list. */
  readonly advertiseClientUrls: readonly EndpointUrl[];
  /**
   * Separate URLs on which to serve HTTP to clients. If any are set, `listenClientUrls` serves only gRPC.
   *
   * @defaultValue `[]`
   */
  readonly listenClientHttpUrls?: readonly EndpointUrl[];
  /**
   * Additional URLs that serve only health probes and metrics.
   *
   * @defaultValue `[]`
   */
  readonly listenMetricsUrls?: readonly EndpointUrl[];
  /**
   * The level of detail of `/metrics`. `extensive` adds latency histograms for gRPC calls.
   *
   * @defaultValue `'basic'`
   */
  readonly metrics?: 'basic' | 'extensive';
  /**
   * Exports the metrics whose labels name key prefixes and users to every scraper. Otherwise they are served only on
   * the client ports, and only to root while authentication is enabled.
   *
   * @defaultValue `false`
   */
  readonly publicUsageMetrics?: boolean;
  /**
   * Exports traces of unary calls to an OpenTelemetry collector.
   *
   * @defaultValue Tracing is disabled.
   */
  readonly tracing?: TracingConfig | undefined;
  /**
   * Unary calls that take longer than this are logged.
   *
   * @defaultValue Slow calls are not logged.
   */
  readonly slowRequestMs?: number;
  /**
   * How long a request may wait for the other members or for the local disk before it times out.
   *
   * @defaultValue 5 seconds plus two election timeouts, as in etcd.
   */
  readonly requestTimeoutMs?: number;
  /**
   * Log entries that take longer than this to apply are counted as slow. They are also logged if this option is set.
   *
   * @defaultValue `100`
   */
  readonly slowApplyMs?: number;
  /**
   * Whether to serve profiles of this process at `/debug/pprof/`.
   *
   * @defaultValue `false`
   */
  readonly enablePprof?: boolean;
  /**
   * Whether to serve etcd's JSON gateway under `/v3/`.
   *
   * @defaultValue `true`
   */
  readonly grpcGateway?: boolean;
  /**
   * The origins that may send cross-origin (CORS) requests, such as "https://app.example.com". `*` allows all origins.
   *
   * @defaultValue `[]`
   */
  readonly cors?: readonly string[];
  /**
   * The names that are accepted in the Host header of HTTP requests without TLS. `*` accepts all names.
   *
   * @defaultValue All names are accepted.
   */
  readonly hostWhitelist?: readonly string[];
  /**
   * Serves the dashboard at `GET /`, with the given access. See {@link DashboardAccess}.
   *
   * @defaultValue The dashboard is disabled.
   */
  readonly dashboard?: DashboardAccess | undefined;
  /**
   * Whether other processes may listen on the same ports (SO_REUSEPORT).
   *
   * @defaultValue `false`
   */
  readonly reusePort?: boolean;
  /**
   * The maximum number of concurrent calls on one client connection.
   *
   * @defaultValue `65536`
   */
  readonly maxConcurrentStreams?: number;
  /** HTTP/2 keepalive settings for client connections, which detect a dead connection. `Infinity` means never. */
  readonly grpcKeepalive?: {
    /**
     * The minimum interval between a client's keepalive pings. Clients that ping more often are disconnected.
     *
     * @defaultValue `5000`
     */
    readonly minTimeMs?: number;
    /**
     * How long a connection may be idle before the server pings the client.
     *
     * @defaultValue `7200000` (2 hours)
     */
    readonly intervalMs?: number;
    /**
     * How long the server waits for the response to its ping before it closes the connection.
     *
     * @defaultValue `20000`
     */
    readonly timeoutMs?: number;
  };
  /** The URLs on which to listen for traffic from other members. */
  readonly listenPeerUrls: readonly EndpointUrl[];
  /**
   * The URLs at which other members reach this one. On the first start they must match this member's entry in
   * `initialCluster`.
   */
  readonly initialAdvertisePeerUrls: readonly EndpointUrl[];
  /**
   * All members of the cluster at the first start, including this one. On later starts, the URLs serve only as fallback
   * addresses for members that cannot be reached at the URLs in the member list.
   */
  readonly initialCluster: readonly InitialMember[];
  /** Whether a member without data bootstraps a `new` cluster or joins an `existing` one. */
  readonly initialClusterState: 'new' | 'existing';
  /**
   * Whether to replace the member that has this member's peer URLs and has lost its data. Requires
   * `initialClusterState: 'existing'`.
   *
   * @defaultValue `false`
   */
  readonly rejoin?: boolean;
  /**
   * Enables automatic membership. `initialCluster` must then list only this member, `initialClusterState` must be
   * `new`, and `rejoin` must not be set.
   *
   * @defaultValue An operator changes the membership.
   */
  readonly autoMembership?: AutoMembershipConfig | undefined;
  /**
   * Whether to start a single-member cluster from the local data. Use this only after quorum is permanently lost.
   *
   * @defaultValue `false`
   */
  readonly forceNewCluster?: boolean;
  /**
   * Whether to reject membership changes that could cause a loss of quorum.
   *
   * @defaultValue `true`
   */
  readonly strictReconfigCheck?: boolean;
  /**
   * The interval between corruption checks, which scrub the SSTables and compare the state of the members. 0 disables
   * them.
   *
   * @defaultValue `3600000` (1 hour)
   */
  readonly corruptCheckMs?: number;
  /**
   * Enables continuous backup. The current leader writes the backup.
   *
   * @defaultValue Backup is disabled.
   */
  readonly backup?: BackupSettings | undefined;
  /**
   * The number of entries to keep in the Raft log for slow followers. A follower that needs a truncated entry receives
   * a Raft snapshot.
   *
   * @defaultValue `5000`
   */
  readonly snapshotCatchUpEntries?: number;
  /**
   * The maximum number of learners in the cluster.
   *
   * @defaultValue `1`
   */
  readonly maxLearners?: number;
  /**
   * A token that distinguishes this cluster from others with the same initial members. All initial members must use the
   * same token.
   */
  readonly initialClusterToken: string;
  /** The interval between the leader's heartbeats, which is also the length of a Raft tick. At least 1. */
  readonly heartbeatMs: number;
  /**
   * The election timeout: how long a follower waits without hearing from the leader before it may start an election. At
   * least five times `heartbeatMs`, and at most 50,000.
   */
  readonly electionMs: number;
  /**
   * Enables lease reads: while the leader holds a lease, linearizable reads need no round trip to a quorum. This is
   * faster, but it is correct only as long as every member's clock stays within `maxDrift`.
   *
   * `maxDrift` is the fraction by which a clock may run faster or slower than real time, such as 0.01 for 1%. It must
   * be greater than 0 and less than 0.5.
   *
   * @defaultValue Lease reads are disabled.
   */
  readonly leaseReads?: { readonly maxDrift: number } | undefined;
  /**
   * Whether to keep this member, as the leader, from starting to use newer file formats by itself. Set it on every
   * member for as long as a rollback must remain possible.
   * @defaultValue false
   */
  readonly holdsFeatureLevel?: boolean | undefined;
  /**
   * Lets the first start after a restore raise a held feature level, instead of discarding the restored history.
   * @internal
   */
  readonly keepsRestoredHistory?: boolean | undefined;
  /**
   * Whether this member steers its clients to other members while it is unfit or starting. Without that, it still hands
   * over leadership and fails its probes.
   * @defaultValue true
   */
  readonly steersClients?: boolean | undefined;
  /**
   * An integer from 0 to 100. The leader hands over to a voter with a higher priority that has stayed healthy.
   * @defaultValue 1
   */
  readonly leaderPriority?: number | undefined;
  /** The storage quota. Puts are rejected once the store reaches this size. `Infinity` disables the quota. */
  readonly quotaBytes: number;
  /**
   * Raises the quota to half the size of the data directory's volume, if that is more than `quotaBytes`. The command
   * line does so unless a quota is given.
   *
   * @defaultValue `false`
   */
  readonly autoQuota?: boolean;
  /**
   * Whether the member runs inside an application. It then frees disk space at full speed, because unfinished work would
   * keep the process alive.
   *
   * @defaultValue `false`
   */
  readonly isEmbedded?: boolean;
  /**
   * Set if the member's clients only read, so that it may serve a store that has been replaced.
   *
   * @internal
   */
  readonly servesOnlyReads?: boolean;
  /**
   * How the Raft log is synced. See the option `sync` of `open`. Only a member without peers may use another value.
   *
   * @defaultValue `'background'`
   * @internal
   */
  readonly sync?: SyncMode | undefined;
  /**
   * How the errors that a running member passes to its own process name a setting. By default, they name its flag.
   *
   * @internal
   */
  readonly terms?: Terms | undefined;
  /**
   * The memory limit of the process, which is divided among the caches, queues and buffers. Values below
   * `LEAST_MEMORY_BYTES` are raised to it.
   *
   * @defaultValue Each component uses its own default limit.
   */
  readonly memoryLimitBytes?: number;
  /** The maximum size of a client request. */
  readonly maxRequestBytes: number;
  /** The maximum number of operations in one branch of a transaction. */
  readonly maxTxnOps: number;
  /** The TLS settings for client and metrics URLs. Required if any of those listen URLs uses TLS. */
  readonly clientTls?: TlsConfig | undefined;
  /** The TLS settings for peer traffic. Required if any of `listenPeerUrls` uses TLS. */
  readonly peerTls?: TlsConfig | undefined;
  /**
   * The path of a file with a secret of at least 16 bytes that all members share. Once they all have it, a peer port that
   * requires no certificate serves only those who prove that they have it too. The file is reread every second.
   */
  readonly peerSecretFile?: string | undefined;
  /**
   * The interval between progress notifications to idle watchers that have requested them.
   *
   * @defaultValue `600000` (10 minutes)
   */
  readonly watchProgressNotifyMs?: number;
  /**
   * How many bytes a watch stream may buffer for a slow client. Beyond this, its watchers fall back to reading from
   * history.
   *
   * @defaultValue `1048576` (1 MiB)
   */
  readonly watchQueueBytes?: number;
  /**
   * The encoded size of events at which a watch response is split, for watchers that accept fragments.
   *
   * @defaultValue `maxRequestBytes` plus 512 KiB, as in etcd.
   */
  readonly watchFragmentBytes?: number;
  /**
   * The maximum size of the keys and values in one chunk of a RangeStream. A chunk always holds at least one key.
   *
   * @defaultValue `maxRequestBytes`
   */
  readonly rangeChunkBytes?: number;
  /**
   * Enables automatic history compaction.
   *
   * @defaultValue History is compacted only on request.
   */
  readonly autoCompaction?: AutoCompaction;
  /**
   * Where the periods `autoCompaction.retentionMs` and `backup.keepMs` come from. The data directory remembers one that the user has
   * `given`, and that one replaces a shorter `default` at later starts.
   *
   * @defaultValue Both periods apply as they are, and are not remembered.
   */
  readonly retentionSources?: Readonly<Record<'backup' | 'history', 'default' | 'given'>>;
  /**
   * Issues JSON Web Tokens when authentication is enabled.
   *
   * @defaultValue Simple tokens, which members keep in memory.
   */
  readonly jwt?: JwtConfig | undefined;
  /**
   * How long a simple token stays valid after its last use.
   *
   * @defaultValue `300000` (5 minutes)
   */
  readonly tokenTtlMs?: number;
  /**
   * The bcrypt cost factor for password hashes, from 4 to 31. Each increment doubles the hashing time.
   *
   * @defaultValue `10`
   */
  readonly bcryptCost?: number;
  /**
   * A file whose first line is the password of `root`. The member enables authentication before it serves any client,
   * and the leader changes the password whenever the file changes.
   *
   * @defaultValue Clients set up authentication through the API.
   */
  readonly rootPasswordFile?: string | undefined;
  /**
   * Records the calls that this member serves in an audit log.
   *
   * @defaultValue There is no audit log.
   */
  readonly auditLog?: AuditLogConfig | undefined;
  /**
   * Whether to disarm the NOSPACE alarm automatically once space is available again. In etcd an operator has to do
   * this.
   *
   * @defaultValue `true`
   */
  readonly autoDisarm?: boolean;
}

/** The supported signing algorithms for JSON Web Tokens (RFC 7518, section 3.1; RFC 8037). */
// prettier-ignore
export const signMethods = [
  'HS256', 'HS384', 'HS512', 'RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'ES512', 'EdDSA',
] as const;

/** Settings for issuing and verifying JSON Web Tokens. */
export interface JwtConfig {
  /** The signing algorithm. */
  readonly signMethod: (typeof signMethods)[number];
  /**
   * The path of the private key in PEM format or, for the HMAC algorithms, of a file that contains the secret. Without
   * it, this member verifies tokens but cannot issue them.
   */
  readonly privateKeyFile?: string | undefined;
  /** The path of the public key that verifies tokens. */
  readonly publicKeyFile?: string | undefined;
  /** How long a token stays valid after it is issued, in milliseconds. */
  readonly ttlMs: number;
}

/** The policy for automatic history compaction. `periodic` keeps the history of the last `retentionMs` milliseconds. */
export type AutoCompaction =
  | { readonly mode: 'periodic'; readonly retentionMs: number }
  /**
   * Keeps all history until the store reaches 80% of its quota or of its disk space, and then compacts the oldest, but
   * never that of the last `retentionMs` milliseconds. The command line uses this mode, with one hour, unless a quota or
   * a retention is given.
   */
  | { readonly mode: 'low-space'; readonly retentionMs: number }
  /** Keeps the last `retention` revisions. Compaction runs every five minutes. */
  | { readonly mode: 'revision'; readonly retention: number };

/** How the Raft log waits for the disk: on another thread, on the event loop, or once a second. */
export type SyncMode = 'background' | 'blocking' | 'periodic';
