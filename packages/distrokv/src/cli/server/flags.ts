// The flag table of `distrokv server`. It is the single source for the command line, the environment variables, the
// config file keys, `--help` and docs/reference/configuration.md. Names and defaults follow etcd.

export type FlagGroup =
  'member' | 'cluster' | 'discovery' | 'backup' | 'TLS' | 'authentication' | 'timing' | 'limits' | 'history' | 'logging' | 'config file';

export type ServerFlagName =
  | 'name'
  | 'data-dir'
  | 'wal-dir'
  | 'listen-client-urls'
  | 'advertise-client-urls'
  | 'listen-client-http-urls'
  | 'listen-metrics-urls'
  | 'metrics'
  | 'public-usage-metrics'
  | 'enable-pprof'
  | 'enable-grpc-gateway'
  | 'cors'
  | 'dashboard'
  | 'host-whitelist'
  | 'max-concurrent-streams'
  | 'grpc-keepalive-min-time'
  | 'grpc-keepalive-interval'
  | 'grpc-keepalive-timeout'
  | 'socket-reuse-port'
  | 'socket-reuse-address'
  | 'listen-peer-urls'
  | 'initial-advertise-peer-urls'
  | 'initial-cluster'
  | 'initial-cluster-state'
  | 'initial-cluster-token'
  | 'discovery-srv'
  | 'discovery-srv-name'
  | 'discovery-endpoints'
  | 'discovery-token'
  | 'discovery-request-timeout'
  | 'discovery-user'
  | 'discovery-password'
  | 'discovery-cacert'
  | 'discovery-cert'
  | 'discovery-key'
  | 'discovery-insecure-transport'
  | 'discovery-insecure-skip-tls-verify'
  | 'rejoin'
  | 'members-file'
  | 'peer-secret-file'
  | 'stop-wait'
  | 'strict-reconfig-check'
  | 'max-learners'
  | 'force-new-cluster'
  | 'corrupt-check-time'
  | 'backup-to'
  | 'backup-every'
  | 'backup-keep'
  | 'backup-key-file'
  | 'snapshot-catchup-entries'
  | 'cert-file'
  | 'key-file'
  | 'trusted-ca-file'
  | 'client-cert-auth'
  | 'client-crl-file'
  | 'client-cert-allowed-cn'
  | 'client-cert-allowed-hostname'
  | 'auto-tls'
  | 'peer-cert-file'
  | 'peer-key-file'
  | 'peer-trusted-ca-file'
  | 'peer-client-cert-auth'
  | 'peer-client-cert-file'
  | 'peer-client-key-file'
  | 'peer-crl-file'
  | 'peer-cert-allowed-cn'
  | 'peer-cert-allowed-hostname'
  | 'peer-skip-client-san-verification'
  | 'peer-auto-tls'
  | 'self-signed-cert-validity'
  | 'tls-min-version'
  | 'tls-max-version'
  | 'cipher-suites'
  | 'root-password-file'
  | 'auth-token'
  | 'auth-token-ttl'
  | 'bcrypt-cost'
  | 'heartbeat-interval'
  | 'election-timeout'
  | 'leader-priority'
  | 'lease-reads'
  | 'hold-feature-level'
  | 'steer-clients'
  | 'max-clock-drift'
  | 'memory-limit'
  | 'quota-backend-bytes'
  | 'max-request-bytes'
  | 'max-txn-ops'
  | 'auto-disarm'
  | 'auto-compaction-mode'
  | 'auto-compaction-retention'
  | 'watch-progress-notify-interval'
  | 'log-level'
  | 'log-format'
  | 'log-outputs'
  | 'enable-log-rotation'
  | 'log-rotation-config-json'
  | 'audit-log-dir'
  | 'audit-log-max-size'
  | 'audit-log-max-files'
  | 'warning-unary-request-duration'
  | 'warning-apply-duration'
  | 'enable-distributed-tracing'
  | 'distributed-tracing-address'
  | 'distributed-tracing-service-name'
  | 'distributed-tracing-instance-id'
  | 'distributed-tracing-sampling-rate'
  | 'config-file';

export interface ServerFlag {
  readonly name: ServerFlagName;
  /** The placeholder for the value in `--help`, such as "URLS" or "MS". */
  readonly placeholder: string;
  /**
   * The type of the value:
   * - `text` is validated where it is used (`config.ts`).
   * - `list` is a comma-separated string, or a YAML sequence in a config file.
   * - `integer` must be in [min, max].
   * - `boolean` needs no value on the command line.
   * - `duration` is in Go's syntax, or a number of nanoseconds.
   */
  readonly kind: 'boolean' | 'duration' | 'integer' | 'list' | 'text';
  readonly min?: number;
  readonly max?: number;
  /**
   * The largest supported value. etcd accepts larger ones, so they are clamped with a warning instead of being
   * rejected.
   */
  readonly cap?: number;
  /**
   * Marks an integer as a size, which may have a unit, as in 512MiB. This is the unit of a bare number. `min`, `max` and
   * `cap` are in bytes.
   */
  readonly unitBytes?: number;
  /** The default as shown in `--help`. It is for display only, and may be a description rather than a value. */
  readonly shownDefault: string;
  readonly help: string;
  readonly group: FlagGroup;
}

type Row = Omit<ServerFlag, 'name'>;

const text = (group: FlagGroup, placeholder: string, shownDefault: string, help: string): Row => ({
  kind: 'text',
  group,
  placeholder,
  shownDefault,
  help,
});
const list = (...row: Parameters<typeof text>): Row => ({ ...text(...row), kind: 'list' });
const duration = (group: FlagGroup, shownDefault: string, help: string): Row => ({
  ...text(group, 'TIME', shownDefault, help),
  kind: 'duration',
});
const boolean = (group: FlagGroup, shownDefault: string, help: string): Row => ({
  ...text(group, 'BOOL', shownDefault, help),
  kind: 'boolean',
});
const integer = (
  group: FlagGroup,
  placeholder: string,
  shownDefault: string,
  help: string,
  range: Pick<ServerFlag, 'cap' | 'max' | 'min' | 'unitBytes'> = {},
): Row => ({ ...text(group, placeholder, shownDefault, help), kind: 'integer', ...range });

/** `--help` and the docs list the flags in this order. */
const rows: Readonly<Record<ServerFlagName, Row>> = {
  name: text('member', 'NAME', 'default', 'human-readable name of this member, as used in --initial-cluster'),
  'data-dir': text('member', 'DIR', 'NAME.distrokv', 'path to the data directory'),
  'wal-dir': text(
    'member',
    'DIR',
    'inside --data-dir',
    'path to an empty directory for the Raft log, such as one on a dedicated disk; applies only at the first start',
  ),
  'listen-client-urls': list('member', 'URLS', 'http://127.0.0.1:2379', 'comma-separated URLs to listen on for client traffic'),
  'advertise-client-urls': list(
    'member',
    'URLS',
    'same as --listen-client-urls',
    "client URLs to advertise; by default, 0.0.0.0 and [::] are replaced with this host's address",
  ),
  'listen-client-http-urls': list(
    'member',
    'URLS',
    '',
    'URLs to listen on for HTTP client traffic; if set, --listen-client-urls serves only gRPC',
  ),
  'listen-metrics-urls': list('member', 'URLS', '', 'additional URLs that serve only /metrics, /health, /livez and /readyz'),
  metrics: text(
    'member',
    'KIND',
    'basic',
    'level of detail of /metrics: basic, or extensive to add the grpc_server_handling_seconds histogram',
  ),
  'public-usage-metrics': boolean('member', 'false', 'export the metrics that name key prefixes and users to every scraper'),
  'enable-pprof': boolean('member', 'false', 'serve V8 profiles for Chrome DevTools at /debug/pprof/'),
  'enable-grpc-gateway': boolean('member', 'true', 'serve the gRPC gateway (the API as JSON over HTTP) at /v3/'),
  cors: list('member', 'SITES', 'none', 'comma-separated origins allowed by CORS, such as https://app.example.com; * allows all'),
  dashboard: text(
    'member',
    'WHO',
    'local',
    'access to the web dashboard at /: write, read, off, or local (read-write from localhost, read-only otherwise)',
  ),
  'host-whitelist': list('member', 'HOSTS', '*', 'Host header values accepted in HTTP requests without TLS; * accepts all'),
  'listen-peer-urls': list('member', 'URLS', 'http://127.0.0.1:2380', 'comma-separated URLs to listen on for peer traffic'),
  'socket-reuse-port': boolean(
    'member',
    'false',
    'set SO_REUSEPORT on listeners so that other processes can bind the same ports; requires Node 22.12 or later',
  ),
  'socket-reuse-address': boolean(
    'member',
    'true',
    'allow binding an address that has connections in TIME_WAIT (SO_REUSEADDR); always enabled',
  ),
  'initial-advertise-peer-urls': list(
    'cluster',
    'URLS',
    'same as --listen-peer-urls',
    "peer URLs to advertise to the cluster; by default, 0.0.0.0 and [::] are replaced with this host's address",
  ),
  'initial-cluster': list(
    'cluster',
    'MEMBERS',
    'NAME=initial-advertise-peer-urls',
    'initial cluster configuration for bootstrapping, such as n1=http://host1:2380,n2=http://host2:2380',
  ),
  'initial-cluster-state': text(
    'cluster',
    'STATE',
    'new',
    'initial cluster state: new (bootstrap a cluster) or existing (join a running one)',
  ),
  'initial-cluster-token': text(
    'cluster',
    'TOKEN',
    'etcd-cluster',
    'token that distinguishes clusters bootstrapped with the same peer URLs',
  ),
  rejoin: boolean(
    'cluster',
    'false',
    'rejoin as a new member after losing the data directory, replacing the member with the same peer URLs; requires --initial-cluster-state existing',
  ),
  'members-file': text(
    'cluster',
    'FILE',
    '',
    'enable automatic membership: add, replace and remove members to match this file, which has one NAME=URL per line and may change at any time',
  ),
  'peer-secret-file': text(
    'cluster',
    'FILE',
    '',
    'path to a secret of at least 16 bytes that all members share; --members-file requires it unless peers use mutual TLS',
  ),
  'stop-wait': duration(
    'cluster',
    '60s',
    'with --members-file, the longest time to delay a shutdown while the quorum needs this member; if you set it, a member also waits when all members stop together',
  ),
  'force-new-cluster': boolean(
    'cluster',
    'false',
    "form a single-member cluster from this member's data after permanent quorum loss; set for one start only",
  ),
  'strict-reconfig-check': boolean('cluster', 'true', 'reject membership changes that could cause quorum loss'),
  'max-learners': integer('cluster', 'N', '1', 'maximum number of learners in the cluster', { min: 0 }),
  'corrupt-check-time': duration(
    'cluster',
    '1h',
    'interval between corruption checks, which verify all SSTables and compare hashes across members; 0 disables them',
  ),
  'backup-to': text('backup', 'PLACE', '', 'enable continuous backup by the leader to this target: a directory or s3://BUCKET/PREFIX'),
  'backup-every': duration('backup', '24h', 'interval between base backups; the log is shipped every 5 seconds'),
  'backup-keep': duration('backup', '168h', 'retention period for point-in-time restore; older backup data is deleted'),
  'backup-key-file': text(
    'backup',
    'FILE',
    '',
    'path to a file of 32-byte keys, one per line in hex or base64; backups are encrypted with the first key',
  ),
  'discovery-srv': text(
    'discovery',
    'DOMAIN',
    '',
    'DNS domain whose SRV records are used to bootstrap the cluster, instead of --initial-cluster',
  ),
  'discovery-srv-name': text(
    'discovery',
    'NAME',
    '',
    'suffix of the SRV service name (_etcd-server-NAME._tcp), to distinguish clusters in one domain',
  ),
  'discovery-endpoints': list(
    'discovery',
    'LIST',
    '',
    'endpoints of the discovery service (a running cluster) used to bootstrap, instead of --initial-cluster',
  ),
  'discovery-token': text(
    'discovery',
    'TOKEN',
    '',
    'discovery token of the new cluster; the key /_etcd/registry/TOKEN/_config/size must hold the cluster size',
  ),
  'discovery-request-timeout': duration('discovery', '5s', 'timeout for requests to the discovery service'),
  'discovery-user': text('discovery', 'NAME', '', 'user name for the discovery service, as NAME or NAME:PASSWORD'),
  'discovery-password': text('discovery', 'TEXT', '', 'password for the discovery service'),
  'discovery-cacert': text('discovery', 'FILE', '', 'path to the CA bundle (PEM) used to verify the discovery service'),
  'discovery-cert': text('discovery', 'FILE', '', 'path to the client certificate (PEM) for the discovery service'),
  'discovery-key': text('discovery', 'FILE', '', 'path to the private key (PEM) for --discovery-cert'),
  'discovery-insecure-transport': boolean(
    'discovery',
    'true',
    'connect to the discovery service without TLS; if false, endpoints without a scheme use https',
  ),
  'discovery-insecure-skip-tls-verify': boolean(
    'discovery',
    'false',
    "skip verification of the discovery service's certificate (insecure)",
  ),
  'snapshot-catchup-entries': integer(
    'limits',
    'N',
    '5000',
    'number of Raft log entries retained so that a slow follower can catch up without a snapshot',
    { min: 0 },
  ),
  'cert-file': text(
    'TLS',
    'FILE',
    '',
    'path to the server certificate (PEM) for client connections; all TLS files are reloaded when they change',
  ),
  'key-file': text('TLS', 'FILE', '', 'path to the private key (PEM) for --cert-file'),
  'trusted-ca-file': text(
    'TLS',
    'FILE',
    '',
    'path to the CA bundle (PEM) used to verify client certificates; implies that clients must present one',
  ),
  'client-cert-auth': boolean('TLS', 'false', 'require clients to present a valid certificate (mutual TLS)'),
  'client-crl-file': text('TLS', 'FILE', '', 'path to the certificate revocation list (DER or PEM) for client certificates'),
  'client-cert-allowed-cn': list('TLS', 'NAMES', '', 'allowed common names (CN) of client certificates'),
  'client-cert-allowed-hostname': list(
    'TLS',
    'HOSTS',
    '',
    'allowed host names or IP addresses; a client certificate must be valid for one of them',
  ),
  'auto-tls': boolean('TLS', 'false', 'generate a self-signed certificate for client connections if --cert-file is not set'),
  'peer-cert-file': text('TLS', 'FILE', '', 'path to the certificate (PEM) for incoming and outgoing peer connections'),
  'peer-key-file': text('TLS', 'FILE', '', 'path to the private key (PEM) for --peer-cert-file'),
  'peer-trusted-ca-file': text('TLS', 'FILE', '', 'path to the CA bundle (PEM) used to verify peer certificates'),
  'peer-client-cert-auth': boolean('TLS', 'false', 'require peers to present a valid certificate (mutual TLS)'),
  'peer-client-cert-file': text(
    'TLS',
    'FILE',
    'same as --peer-cert-file',
    'path to a separate client certificate (PEM) for outgoing peer connections',
  ),
  'peer-client-key-file': text('TLS', 'FILE', 'same as --peer-key-file', 'path to the private key (PEM) for --peer-client-cert-file'),
  'peer-crl-file': text('TLS', 'FILE', '', 'path to the certificate revocation list (DER or PEM) for peer certificates'),
  'peer-cert-allowed-cn': list('TLS', 'NAMES', '', 'allowed common names (CN) of peer certificates'),
  'peer-cert-allowed-hostname': list(
    'TLS',
    'HOSTS',
    '',
    'allowed host names or IP addresses; a peer certificate must be valid for one of them',
  ),
  'peer-skip-client-san-verification': boolean(
    'TLS',
    'true',
    "skip checking a connecting peer's address against the subject alternative names (SAN) of its certificate",
  ),
  'peer-auto-tls': boolean(
    'TLS',
    'false',
    'generate a self-signed peer certificate if --peer-cert-file is not set; peers are then not authenticated',
  ),
  'self-signed-cert-validity': integer(
    'TLS',
    'YEARS',
    '1',
    'validity period, in years, of certificates generated by --auto-tls and --peer-auto-tls',
    { min: 0, cap: 1000 },
  ),
  'tls-min-version': text('TLS', 'VERSION', 'TLS1.2', 'minimum TLS version: TLS1.2 or TLS1.3'),
  'tls-max-version': text('TLS', 'VERSION', 'TLS1.3', 'maximum TLS version: TLS1.2 or TLS1.3'),
  'cipher-suites': list(
    'TLS',
    'NAMES',
    'all without RSA key exchange',
    'allowed TLS cipher suites, by their Go names; all TLS 1.3 suites stay enabled unless one is listed',
  ),
  'root-password-file': text(
    'authentication',
    'FILE',
    '',
    'enable authentication, and keep the password of root equal to the first line of this file',
  ),
  'auth-token': text(
    'authentication',
    'KIND',
    'simple',
    'auth token type: simple, or jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m',
  ),
  'auth-token-ttl': integer('authentication', 'SECONDS', '300', 'lifetime of a simple token in seconds, counted from its last use', {
    min: 0,
    cap: 1_000_000_000,
  }),
  'bcrypt-cost': integer(
    'authentication',
    'N',
    '10',
    'bcrypt cost factor for password hashing, from 4 to 31; each increment doubles the work',
    { min: 0 },
  ),
  'heartbeat-interval': integer('timing', 'MS', '100', 'interval between leader heartbeats, in milliseconds', { min: 1, max: 10_000 }),
  'election-timeout': integer(
    'timing',
    'MS',
    '1000',
    'election timeout in milliseconds; must be at least five times --heartbeat-interval',
    {
      min: 5,
      max: 50_000,
    },
  ),
  'hold-feature-level': boolean(
    'cluster',
    'false',
    'do not start using newer file and log formats after an upgrade, so that a rollback stays possible; set it on every member',
  ),
  'steer-clients': boolean(
    'cluster',
    'true',
    'send clients to other members while this one is starting, or is too slow or cut off to serve them',
  ),
  'leader-priority': integer('cluster', 'N', '1', 'the healthy voter with the highest priority leads; 0 to 100', { min: 0, max: 100 }),
  'lease-reads': boolean(
    'timing',
    'false',
    'serve linearizable reads from the leader lease, without a quorum round trip; relies on bounded clock drift and must be set on every member',
  ),
  'max-clock-drift': text(
    'timing',
    'FRACTION',
    '0.01',
    'maximum clock drift of any member that --lease-reads tolerates, as a fraction above 0 and below 0.5',
  ),
  'memory-limit': text(
    'limits',
    'SIZE',
    "608MiB, or 90% of the container's limit if lower",
    'soft memory limit of this member, such as 512MiB; a higher limit allows larger caches',
  ),
  'quota-backend-bytes': integer(
    'limits',
    'SIZE',
    '0',
    'storage quota: reject puts at this store size, such as 8GiB; 0 means half of the volume but at least 2 GiB, negative disables the quota',
    { unitBytes: 1 },
  ),
  'max-request-bytes': integer('limits', 'SIZE', '1572864', 'maximum size of a client request, such as 4MiB', {
    unitBytes: 1,
    min: 1,
    cap: 1_073_741_824,
  }),
  'max-txn-ops': integer('limits', 'N', '128', 'maximum number of operations in one branch of a transaction', { min: 0, cap: 1_000_000 }),
  'auto-disarm': text(
    'limits',
    'BOOL',
    'true',
    'clear the NOSPACE alarm automatically once space is available; if false, it must be disarmed manually, as in etcd',
  ),
  'max-concurrent-streams': integer('limits', 'N', '65536', 'maximum number of concurrent streams per client connection', { min: 0 }),
  'grpc-keepalive-min-time': duration('limits', '5s', 'minimum interval between client keepalive pings; faster clients are disconnected'),
  'grpc-keepalive-interval': duration(
    'limits',
    '2h',
    'idle time after which the server pings a client connection; 0 disables keepalive pings',
  ),
  'grpc-keepalive-timeout': duration('limits', '20s', 'time to wait for a keepalive ping response before closing the connection'),
  'auto-compaction-mode': text(
    'history',
    'MODE',
    'periodic',
    'how to interpret --auto-compaction-retention: periodic (a duration) or revision (a number of revisions)',
  ),
  'auto-compaction-retention': text(
    'history',
    'AMOUNT',
    'all history, until the default quota is nearly reached',
    'history retained by auto compaction: a duration such as 90m, or a number of hours or revisions; 0 disables auto compaction',
  ),
  'watch-progress-notify-interval': duration(
    'history',
    '10m',
    'interval between progress notifications to idle watchers that request them; at least 100ms',
  ),
  'log-level': text('logging', 'LEVEL', 'info', 'minimum log level: debug, info, warn, error or fatal'),
  'log-format': text('logging', 'FORMAT', 'text on a terminal, json otherwise', 'log format: json, or text (alias: console)'),
  'log-outputs': list('logging', 'OUTPUTS', 'stderr', 'comma-separated log destinations: stderr, stdout or file paths'),
  'enable-log-rotation': boolean('logging', 'false', 'rotate the log file in --log-outputs when it reaches its maximum size'),
  'log-rotation-config-json': text(
    'logging',
    'JSON',
    '{"maxsize": 100}',
    'log rotation settings: maxsize (MiB), maxbackups (files), maxage (days), compress, localtime; 0 for maxbackups or maxage means no limit',
  ),
  'audit-log-dir': text(
    'logging',
    'DIR',
    '',
    'directory for the audit log, which has one JSON line for each write, administrative call, failed login and denial',
  ),
  'audit-log-max-size': integer(
    'logging',
    'SIZE',
    '100MiB',
    'size of an audit log file at which a new one is started; a bare number means MiB',
    { unitBytes: 2 ** 20, min: 2 ** 20 },
  ),
  'audit-log-max-files': integer('logging', 'N', '9', 'number of full audit log files to keep; 0 keeps all', { min: 0 }),
  'warning-unary-request-duration': duration('logging', 'disabled', 'log a warning for unary requests that take longer than this'),
  'warning-apply-duration': duration('logging', 'disabled', 'log a warning for Raft log entries that take longer than this to apply'),
  'enable-distributed-tracing': boolean('logging', 'false', 'export request traces to an OpenTelemetry collector'),
  'distributed-tracing-address': text(
    'logging',
    'ADDRESS',
    'localhost:4317',
    'address of the OpenTelemetry collector (OTLP over gRPC, without TLS)',
  ),
  'distributed-tracing-service-name': text('logging', 'NAME', 'etcd', 'service name in traces; use the same name on all members'),
  'distributed-tracing-instance-id': text('logging', 'ID', '', 'service instance ID in traces; use a unique ID on each member'),
  'distributed-tracing-sampling-rate': integer(
    'logging',
    'N',
    '0',
    'number of requests to sample per million, in addition to those that the client already traces',
    {
      min: 0,
      max: 1_000_000,
    },
  ),
  'config-file': text(
    'config file',
    'FILE',
    '',
    'path to a YAML config file with flag names as keys; if set, other flags and environment variables are ignored, except --backup-key-file',
  ),
};

export const serverFlags: readonly ServerFlag[] = (Object.keys(rows) as ServerFlagName[]).map((name) => ({ name, ...rows[name] }));

/** Aliases: the names that some flags had in etcd 2 or while they were experimental. */
const aliases: Readonly<Record<string, ServerFlagName>> = {
  'ca-file': 'trusted-ca-file',
  'peer-ca-file': 'peer-trusted-ca-file',
  'experimental-corrupt-check-time': 'corrupt-check-time',
  'experimental-enable-distributed-tracing': 'enable-distributed-tracing',
  'experimental-distributed-tracing-address': 'distributed-tracing-address',
  'experimental-distributed-tracing-service-name': 'distributed-tracing-service-name',
  'experimental-distributed-tracing-instance-id': 'distributed-tracing-instance-id',
  'experimental-distributed-tracing-sampling-rate': 'distributed-tracing-sampling-rate',
  'experimental-max-learners': 'max-learners',
  'experimental-peer-skip-client-san-verification': 'peer-skip-client-san-verification',
  'experimental-snapshot-catchup-entries': 'snapshot-catchup-entries',
  'experimental-warning-apply-duration': 'warning-apply-duration',
  'experimental-warning-unary-request-duration': 'warning-unary-request-duration',
  'experimental-watch-progress-notify-interval': 'watch-progress-notify-interval',
};

/** Every accepted flag name. The current names come first, followed by the aliases. */
export const serverFlagNames: readonly string[] = [...serverFlags.map(({ name }) => name), ...Object.keys(aliases)];

const byName: ReadonlyMap<string, ServerFlag> = new Map(serverFlags.map((flag) => [flag.name, flag]));

/** Looks up a flag by its name or an alias. */
export function findServerFlag(name: string): ServerFlag | undefined {
  return byName.get(aliases[name] ?? name);
}

/** Returns the environment variable for a flag. For "data-dir", that is DISTROKV_DATA_DIR or ETCD_DATA_DIR. */
export function environmentName(prefix: 'DISTROKV' | 'ETCD', flag: string): string {
  return `${prefix}_${flag.toUpperCase().replaceAll('-', '_')}`;
}
