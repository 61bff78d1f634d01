// Converts the raw settings into a validated ServerConfig. Every error names the setting that caused it.
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { redactUrl } from '@distrokv/base';
import {
  type AutoCompaction,
  type BackupSettings,
  type EndpointUrl,
  type ServerConfig,
  checkConfig,
  parseEndpointUrl,
  parseEndpointUrls,
  serverDefaults,
} from '@distrokv/server';
import type { LogLevel } from '@distrokv/env';
import { shellSyntaxIn } from 'distrokv/internal/shell-syntax';
import { readBackupKeys } from '../backup/key-file.ts';
import { tryParseDuration } from '../duration.ts';
import { openTarget } from '../backup/open-target.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { jwtOf } from './auth-token.ts';
import { cgroupMemoryLimit } from '@distrokv/env';
import { type Discovery, discoveryOf } from './discovery-settings.ts';
import type { ServerFlagName } from './flags.ts';
import { type LogRotation, logRotationOf } from './log-rotation.ts';
import { memoryLimitOf } from './memory-limit.ts';
import { readerOf, type SettingsReader } from './settings-reader.ts';
import type { Settings } from './settings.ts';
import { tlsOf } from './tls.ts';
import { initialClusterFor } from '../member-name.ts';

export type LogFormat = 'json' | 'text';

export interface ServerSetup {
  readonly config: ServerConfig;
  /** How a new member discovers its peers. If undefined, it uses `initialCluster`. */
  readonly discovery: Discovery | undefined;
  /** The validity period of self-signed certificates. */
  readonly certificateYears: number;
  readonly logLevel: LogLevel;
  /** If undefined, the format is text on a terminal and JSON otherwise. */
  readonly logFormat: LogFormat | undefined;
  /** If undefined, logs go to standard error. */
  readonly logOutputs: readonly string[] | undefined;
  /** If undefined, log files are not rotated. */
  readonly logRotation: LogRotation | undefined;
  /** One message for each value that was adjusted or ignored. */
  readonly warnings: readonly string[];
}

const defaultClientUrl = 'http://127.0.0.1:2379';
const defaultPeerUrl = 'http://127.0.0.1:2380';
const etcdDefaultCluster = `${serverDefaults.name}=${serverDefaults.peerUrl}`;

/**
 * `hostAddress` is the address to advertise for wildcard listen URLs. Throws CommandError `usage` or ServerError
 * `invalid-config`.
 */
export function buildServerSetup(settings: Settings, hostAddress: string, variables: Host['env'] = {}): ServerSetup {
  const warnings = new Set<string>();
  const read = readerOf(settings, warnings);
  const name = read.text('name') ?? serverDefaults.name;
  const listenClientUrls = read.urls('listen-client-urls') ?? parseEndpointUrls(defaultClientUrl, 'listen-client-urls');
  const listenPeerUrls = read.urls('listen-peer-urls') ?? parseEndpointUrls(defaultPeerUrl, 'listen-peer-urls');
  const advertiseClientUrls =
    read.urls('advertise-client-urls') ?? defaultAdvertiseUrls(listenClientUrls, 'listen-client-urls', hostAddress);
  const initialAdvertisePeerUrls = read.urls('initial-advertise-peer-urls') ?? defaultPeerUrls(read, listenPeerUrls, hostAddress);
  const dataDirectory = resolve(read.text('data-dir') ?? defaultDataDirectory(name));
  const walDirectory = read.text('wal-dir');
  const peerSecretFile = read.text('peer-secret-file');
  const quota = read.integer('quota-backend-bytes') ?? 0;
  const config: ServerConfig = {
    name,
    dataDirectory,
    // A WAL directory equal to the data directory is the same as the default.
    ...(walDirectory !== undefined && resolve(walDirectory) !== dataDirectory && { walDirectory: resolve(walDirectory) }),
    listenClientUrls,
    listenClientHttpUrls: read.urls('listen-client-http-urls') ?? [],
    listenMetricsUrls: read.urls('listen-metrics-urls') ?? [],
    ...slowThresholdsOf(read),
    tracing: tracingOf(read),
    metrics: metricsOf(read),
    publicUsageMetrics: read.boolean('public-usage-metrics') ?? false,
    enablePprof: read.boolean('enable-pprof') ?? false,
    grpcGateway: read.boolean('enable-grpc-gateway') ?? true,
    cors: read.list('cors') ?? [],
    dashboard: dashboardOf(read.choice('dashboard', ['local', 'write', 'read', 'off'])),
    hostWhitelist: read.list('host-whitelist') ?? [],
    advertiseClientUrls,
    listenPeerUrls,
    initialAdvertisePeerUrls,
    ...connectionSettingsOf(read),
    initialCluster: initialClusterFor(name, initialAdvertisePeerUrls, initialClusterOf(read, name)),
    initialClusterState: read.choice('initial-cluster-state', ['new', 'existing']) ?? 'new',
    initialClusterToken: read.text('initial-cluster-token') ?? serverDefaults.initialClusterToken,
    rejoin: read.boolean('rejoin') ?? false,
    autoMembership: autoMembershipOf(read, name),
    forceNewCluster: read.boolean('force-new-cluster') ?? false,
    strictReconfigCheck: read.boolean('strict-reconfig-check') ?? true,
    snapshotCatchUpEntries: read.integer('snapshot-catchup-entries') ?? serverDefaults.snapshotCatchUpEntries,
    backup: backupOf(read, variables),
    corruptCheckMs: read.duration('corrupt-check-time') ?? serverDefaults.corruptCheckMs,
    maxLearners: read.integer('max-learners') ?? serverDefaults.maxLearners,
    heartbeatMs: read.integer('heartbeat-interval') ?? serverDefaults.heartbeatMs,
    electionMs: read.integer('election-timeout') ?? serverDefaults.electionMs,
    memoryLimitBytes: memoryLimitOf(read, cgroupMemoryLimit()),
    quotaBytes: quota === 0 ? serverDefaults.quotaBytes : quota < 0 ? Infinity : quota,
    autoQuota: quota === 0,
    maxRequestBytes: read.integer('max-request-bytes') ?? serverDefaults.maxRequestBytes,
    maxTxnOps: read.integer('max-txn-ops') ?? serverDefaults.maxTxnOps,
    clientTls: tlsOf(read, '', dataDirectory),
    peerTls: tlsOf(read, 'peer-', dataDirectory),
    peerSecretFile: peerSecretFile && resolve(peerSecretFile),
    watchProgressNotifyMs: Math.max(100, read.duration('watch-progress-notify-interval') || serverDefaults.watchProgressNotifyMs),
    jwt: jwtOf(read),
    tokenTtlMs: 1000 * (read.integer('auth-token-ttl') || serverDefaults.tokenTtlMs / 1000),
    bcryptCost: bcryptCost(read),
    rootPasswordFile: read.text('root-password-file'),
    auditLog: auditLogOf(read),
    autoDisarm: read.boolean('auto-disarm') ?? true,
    ...autoCompaction(read, quota === 0),
    retentionSources: {
      history: read.text('auto-compaction-retention') === undefined ? 'default' : 'given',
      backup: read.age('backup-keep') === undefined ? 'default' : 'given',
    },
    leaseReads: leaseReads(read),
    leaderPriority: read.integer('leader-priority'),
    holdsFeatureLevel: read.boolean('hold-feature-level'),
    steersClients: read.boolean('steer-clients'),
  };
  checkConfig(config);
  const level = read.choice('log-level', ['debug', 'info', 'warn', 'warning', 'error', 'dpanic', 'panic', 'fatal']) ?? 'info';
  const format = read.choice('log-format', ['json', 'text', 'console']);
  return {
    config,
    discovery: discoveryOf(read, initialClusterOf(read, name) !== undefined),
    certificateYears: read.integer('self-signed-cert-validity') || 1,
    logLevel: level === 'dpanic' || level === 'panic' ? 'fatal' : level === 'warning' ? 'warn' : level,
    logFormat: format === 'console' ? 'text' : format,
    logOutputs: read.list('log-outputs'),
    logRotation: logRotationOf(read),
    warnings: [...warnings],
  };
}

/**
 * Returns NAME.distrokv. Throws if that holds no member yet and etcd's default directory does, because a member that replaces that etcd
 * must not start empty beside its data.
 */
function defaultDataDirectory(name: string): string {
  const own = `${name}.distrokv`;
  const etcds = `${name}.etcd`;
  if (existsSync(`${own}/VERSION`) || !existsSync(`${etcds}/member`)) return own;
  throw usage(
    `data-dir: ${resolve(etcds)} has the data of an etcd, in a different format; stop etcd, then convert it: distrokv snapshot restore ${etcds}/member/snap/db --skip-hash-check --name ${name}; or pass --data-dir ${own} to start empty`,
  );
}

function auditLogOf(read: SettingsReader): ServerConfig['auditLog'] {
  const [directory, maxFileBytes, maxFiles] = [
    read.text('audit-log-dir'),
    read.integer('audit-log-max-size'),
    read.integer('audit-log-max-files'),
  ];
  if (directory !== undefined) return { directory: resolve(directory), maxFileBytes, maxFiles };
  if (maxFileBytes !== undefined || maxFiles !== undefined)
    throw usage('audit-log-max-size and audit-log-max-files require --audit-log-dir; there is no audit log without it');
  return undefined;
}

function autoMembershipOf(read: SettingsReader, name: string): ServerConfig['autoMembership'] {
  const membersFile = read.text('members-file');
  const stopWaitMs = read.duration('stop-wait');
  if (membersFile === undefined) {
    if (stopWaitMs !== undefined) throw usage('stop-wait requires --members-file');
    return undefined;
  }
  if ((initialClusterOf(read, name) ?? read.text('discovery-srv') ?? read.text('discovery-token')) !== undefined)
    throw usage('members-file: replaces --initial-cluster and discovery: remove them');
  return { membersFile: resolve(membersFile), stopWaitMs };
}

function backupOf(read: SettingsReader, variables: Host['env']): BackupSettings | undefined {
  const to = read.text('backup-to');
  const problem = to && shellSyntaxIn(to);
  if (problem) throw usage(`backup-to: ${problem}`);
  const [everyMs, keepMs] = [read.age('backup-every'), read.age('backup-keep')];
  const keyFile = read.text('backup-key-file');
  const restores = read.boolean('backup-restore') ?? false;
  const waits = read.boolean('backup-wait');
  if (waits === true && !restores) throw usage('backup-wait: writes wait for the backup target only with --backup-restore');
  if (to !== undefined)
    return {
      place: openTarget(to, variables),
      everyMs: everyMs ?? serverDefaults.backupEveryMs,
      keepMs: keepMs ?? serverDefaults.backupKeepMs,
      restores,
      ...(waits !== undefined && { waits }),
      ...(keyFile !== undefined && { keys: readBackupKeys(keyFile) }),
    };
  if (everyMs !== undefined || keepMs !== undefined)
    throw usage('backup-every and backup-keep require --backup-to; backups are disabled without it');
  if (restores) throw usage('backup-restore requires --backup-to, which names the backup to restore');
  // A key file set in the environment may be intended for restore commands on the same machine.
  if (keyFile !== undefined && keyFile !== variables['DISTROKV_BACKUP_KEY_FILE'])
    throw usage('backup-key-file requires --backup-to; set a backup target or remove the key file setting');
  return undefined;
}

/** Derives the default advertise URLs from the listen URLs, replacing a wildcard address with `hostAddress`. */
function defaultAdvertiseUrls(listen: readonly EndpointUrl[], listenFlag: ServerFlagName, hostAddress: string): readonly EndpointUrl[] {
  return listen.map((url) => {
    if (url.host.startsWith('unix:')) return url;
    if (url.port === 0) throw usage(`${listenFlag}: cannot advertise ${url.text}, because its port is 0; choose a fixed port`);
    if (url.host !== '0.0.0.0' && url.host !== '::') return url;
    return parseEndpointUrl(`${url.isSecure ? 'https' : 'http'}://${hostAddress}:${url.port}`, listenFlag);
  });
}

/**
 * Test harnesses run a single member that listens for peers on port 0. etcd then advertises its default peer URL, and
 * so does this function.
 */
function defaultPeerUrls(read: SettingsReader, listen: readonly EndpointUrl[], hostAddress: string): readonly EndpointUrl[] {
  if (!listen.some(({ host, port }) => port === 0 && !host.startsWith('unix:')))
    return defaultAdvertiseUrls(listen, 'listen-peer-urls', hostAddress);
  read.warn(
    'listen-peer-urls',
    `port 0 cannot be advertised, so ${defaultPeerUrl} is advertised instead; choose a fixed port before adding members`,
  );
  return parseEndpointUrls(defaultPeerUrl, 'initial-advertise-peer-urls');
}

/**
 * Packaged config files often spell out etcd's default value. As in etcd, that value counts as unset if the member has
 * another name or uses discovery.
 */
function initialClusterOf(read: SettingsReader, name: string): string | undefined {
  const text = read.text('initial-cluster');
  const isSuperseded = name !== serverDefaults.name || (read.text('discovery-srv') ?? read.text('discovery-token')) !== undefined;
  return text === etcdDefaultCluster && isSuperseded ? undefined : text;
}

function metricsOf(read: SettingsReader): 'basic' | 'extensive' {
  const text = read.text('metrics') ?? 'basic';
  if (text === 'basic' || text === 'extensive') return text;
  read.warn('metrics', `unknown value ${JSON.stringify(text)} (expected basic or extensive); using basic`);
  return 'basic';
}

function dashboardOf(choice: 'local' | 'off' | 'read' | 'write' = 'local'): ServerConfig['dashboard'] {
  return choice === 'off' ? undefined : choice;
}

/** As in etcd, a cost outside bcrypt's range falls back to the default. */
function bcryptCost(read: SettingsReader): number {
  const cost = read.integer('bcrypt-cost') ?? serverDefaults.bcryptCost;
  return cost >= 4 && cost <= 31 ? cost : serverDefaults.bcryptCost;
}

function tracingOf(read: SettingsReader): ServerConfig['tracing'] {
  if (read.boolean('enable-distributed-tracing') !== true) return undefined;
  const instanceId = read.text('distributed-tracing-instance-id');
  const address = read.text('distributed-tracing-address') ?? 'localhost:4317';
  if (!/^[^/@\s]+:\d{1,5}$/.test(address))
    throw usage(`distributed-tracing-address: ${JSON.stringify(redactUrl(address))} is not of the form HOST:PORT`);
  return {
    address,
    serviceName: read.text('distributed-tracing-service-name') ?? 'etcd',
    ...(instanceId !== undefined && { instanceId }),
    samplingRate: read.integer('distributed-tracing-sampling-rate') ?? 0,
  };
}

function slowThresholdsOf(read: SettingsReader): Pick<ServerConfig, 'slowApplyMs' | 'slowRequestMs'> {
  const [slowRequestMs, slowApplyMs] = [read.duration('warning-unary-request-duration'), read.duration('warning-apply-duration')];
  return { ...(slowRequestMs ? { slowRequestMs } : {}), ...(slowApplyMs ? { slowApplyMs } : {}) };
}

/** Reads the settings for listeners and client connections. */
function connectionSettingsOf(read: SettingsReader): Pick<ServerConfig, 'grpcKeepalive' | 'maxConcurrentStreams' | 'reusePort'> {
  const [minTimeMs, intervalMs, timeoutMs] = [
    read.duration('grpc-keepalive-min-time'),
    read.duration('grpc-keepalive-interval'),
    read.duration('grpc-keepalive-timeout'),
  ];
  const { maxConcurrentStreams } = serverDefaults;
  return {
    reusePort: read.boolean('socket-reuse-port') ?? false,
    maxConcurrentStreams: Math.min(read.integer('max-concurrent-streams') || maxConcurrentStreams, maxConcurrentStreams),
    grpcKeepalive: {
      ...(minTimeMs !== undefined && { minTimeMs }),
      ...(intervalMs !== undefined && { intervalMs }),
      ...(timeoutMs ? { timeoutMs } : {}),
      // As in etcd, setting either to 0 disables keepalive.
      ...((intervalMs === 0 || timeoutMs === 0) && { intervalMs: Infinity }),
    },
  };
}

function leaseReads(read: SettingsReader): ServerConfig['leaseReads'] {
  const isOn = read.boolean('lease-reads') ?? false;
  const text = read.text('max-clock-drift');
  if (!isOn && text !== undefined) throw usage('max-clock-drift: requires --lease-reads; without it, reads do not depend on clocks');
  if (text !== undefined && !/^(\d+(\.\d*)?|\.\d+)$/.test(text))
    throw usage(`max-clock-drift: ${JSON.stringify(text)} is not a fraction such as 0.01`);
  return isOn ? { maxDrift: text === undefined ? serverDefaults.maxClockDrift : Number(text) } : undefined;
}

/**
 * Follows etcd's rules: a bare number means hours in periodic mode and revisions in revision mode, and 0 disables auto
 * compaction. With neither a retention nor a quota, history is compacted when space runs low.
 */
function autoCompaction(read: SettingsReader, isAutoQuota: boolean): { readonly autoCompaction?: AutoCompaction } {
  const mode = read.choice('auto-compaction-mode', ['periodic', 'revision']) ?? 'periodic';
  const text = read.text('auto-compaction-retention');
  if (text === undefined) return isAutoQuota ? { autoCompaction: { mode: 'low-space', retentionMs: 3_600_000 } } : {};
  const count = /^\+?\d+$/.test(text) ? Math.min(Number(text), Number.MAX_SAFE_INTEGER) : undefined;
  if ((count ?? tryParseDuration(text) ?? 1) <= 0) return {};
  if (mode === 'periodic') {
    const retentionMs = count === undefined ? read.age('auto-compaction-retention') : count * 3_600_000;
    return retentionMs === undefined ? {} : { autoCompaction: { mode, retentionMs } };
  }
  if (count !== undefined) return { autoCompaction: { mode, retention: count } };
  const ms = tryParseDuration(text);
  if (ms === undefined) throw usage(`auto-compaction-retention: ${JSON.stringify(text)} is not a number of revisions`);
  // etcd takes the nanoseconds of the duration for the number of revisions.
  const retention = Math.min(ms * 1e6, Number.MAX_SAFE_INTEGER);
  read.warn(
    'auto-compaction-retention',
    `in revision mode, ${text} is interpreted as ${retention} revisions, as in etcd; use periodic mode for a duration`,
  );
  return { autoCompaction: { mode, retention } };
}
