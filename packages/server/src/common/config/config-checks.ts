// Validation of a `ServerConfig`: the ranges of its settings, and the constraints between them.
import { socketPathOf } from '@distrokv/env';
import { type EndpointUrl, type ServerConfig, serverDefaults } from './config.ts';
import { ServerError } from '../errors.ts';
import { isLoopback } from './endpoint-urls.ts';
import { peerSecretFileOf } from '../network/peer-secret.ts';
import { type TlsConfig, requiresCertificates } from '../network/tls-files.ts';
import { type Wording, aboutSetting, word } from '../terms.ts';

/**
 * Validates the name, the timing settings and the constraints between settings. `startServer` calls this on every
 * start.
 *
 * @throws ServerError `invalid-config` with a message that names the setting.
 */
export function checkConfig(config: ServerConfig): void {
  checkTls(config);
  checkAutoMembership(config);
  checkAuditLog(config);
  if (config.name === '' || config.name.includes('\0')) invalid('name: must not be empty or contain a NUL character');
  if (config.heartbeatMs < 1)
    invalid(aboutSetting('heartbeat-interval', `${config.heartbeatMs} ms is too short: it must be at least 1 ms`));
  if (config.electionMs < 5 * config.heartbeatMs)
    invalid(
      aboutSetting(
        'election-timeout',
        `${config.electionMs} ms is too short: it must be at least five heartbeats (5 × ${config.heartbeatMs} ms)`,
      ),
    );
  if (config.electionMs > serverDefaults.maxElectionMs)
    invalid(aboutSetting('election-timeout', `${config.electionMs} ms is too long: it must be at most ${serverDefaults.maxElectionMs} ms`));
  const { leaderPriority: priority } = config;
  if (priority !== undefined && !(Number.isInteger(priority) && priority >= 0 && priority <= 100))
    invalid(`leader-priority: ${priority} is out of range: it must be an integer from 0 to 100`);
  const { maxDrift } = config.leaseReads ?? {};
  if (maxDrift !== undefined && !(maxDrift > 0 && maxDrift < 0.5))
    invalid(`max-clock-drift: ${maxDrift} is out of range: it must be greater than 0 and less than 0.5; 0.01 is usually enough`);
  if ((config.sync ?? 'background') !== 'background' && config.listenPeerUrls.length > 0)
    invalid(`sync: ${config.sync} is only for a member that does not listen for peers`);
  if (config.sync === 'periodic' && config.listenClientUrls.length > 0)
    invalid('sync: periodic is only for a member that does not listen for clients');
  if (config.backup?.restores === true && !startsAlone(config))
    invalid('backup-restore: is only for a single server; a cluster restores itself with "restore: true" in its members file');
  if (config.rejoin === true && config.initialClusterState !== 'existing')
    invalid('rejoin: requires --initial-cluster-state existing, because the member rejoins a running cluster');
}

/**
 * Validates the settings that matter only when the member has no data yet: the path of the data directory, and that
 * `initialCluster` lists this member with its advertised peer URLs. `startServer` calls this on the first start.
 *
 * @throws ServerError `invalid-config` with a message that names the setting.
 */
export function checkFirstStart(
  config: Pick<ServerConfig, 'name' | 'initialCluster' | 'initialAdvertisePeerUrls'> & Partial<Pick<ServerConfig, 'dataDirectory'>>,
): void {
  // Only a shell expands "~" to the home directory, and only at the beginning of a word.
  if (config.dataDirectory?.split('/').includes('~') === true)
    invalid(aboutSetting('data-dir', `${config.dataDirectory} contains an unexpanded "~": use the full path of your home directory`));
  const advertised = config.initialAdvertisePeerUrls.map((u) => u.text).sort();
  const self = config.initialCluster.find((m) => m.name === config.name);
  const other = config.initialCluster.find((m) => m !== self && m.peerUrls.some((u) => advertised.includes(u.text)));
  const isListedAtAdvertisedUrl = self?.peerUrls.some((u) => advertised.includes(u.text)) === true;
  if (other && !isListedAtAdvertisedUrl)
    return invalid(
      aboutSetting(
        'initial-cluster',
        `${advertised.join(',')} belongs to ${other.name}, but this member is named ${JSON.stringify(config.name)}: start it with --name=${other.name}, or correct its peer URLs`,
      ),
    );
  if (!self) {
    const names = config.initialCluster.map((m) => m.name).join(', ');
    return invalid(
      aboutSetting(
        'initial-cluster',
        `does not contain this member ${JSON.stringify(config.name)} (it contains ${names}): add it, or set --name`,
      ),
    );
  }
  const listed = self.peerUrls.map((u) => u.text).sort();
  if (listed.join() !== advertised.join())
    invalid(
      aboutSetting(
        'initial-cluster',
        `has ${listed.join(',')} for ${config.name}, but initial-advertise-peer-urls is ${advertised.join(',')}: they must match, or resolve to the same address` +
          (isListedAtAdvertisedUrl ? '; if these are different members, give each a unique name' : '; check the URLs and the name servers'),
      ),
    );
  const seen = new Set<string>();
  for (const url of config.initialCluster.flatMap((m) => m.peerUrls.map((u) => u.text))) {
    if (seen.has(url)) invalid(aboutSetting('initial-cluster', `duplicate peer URL ${url}`));
    seen.add(url);
  }
}

/** Whether a first start with these settings creates a cluster of one, without asking any peer. */
export function startsAlone({ autoMembership, initialCluster, initialClusterState }: ServerConfig): boolean {
  return autoMembership === undefined && initialCluster.length === 1 && initialClusterState === 'new';
}

function checkAutoMembership(config: ServerConfig): void {
  const { autoMembership, listenPeerUrls, peerTls } = config;
  if (autoMembership === undefined) return;
  if (config.initialCluster.length > 1 || config.initialClusterState !== 'new' || config.rejoin === true)
    invalid('members-file: replaces --initial-cluster, --initial-cluster-state and --rejoin: remove them');
  if (listenPeerUrls.length === 0) invalid('members-file: requires a peer port: set --listen-peer-urls');
  const isMutualTls = listenPeerUrls.every((url) => url.isSecure) && peerTls?.trustedCaFile !== undefined && peerTls.isSelfSigned !== true;
  if (!isMutualTls && peerSecretFileOf(config) === undefined)
    invalid(
      'members-file: a peer must prove that it belongs to the cluster: set --peer-secret-file, or use https peer URLs with --peer-trusted-ca-file',
    );
}

function checkAuditLog({ auditLog }: ServerConfig): void {
  const { directory, maxFileBytes = 1, maxFiles = 0 } = auditLog ?? {};
  if (directory === '') throw new ServerError('invalid-config', 'audit-log-dir: must not be empty');
  if (!(maxFileBytes > 0)) throw new ServerError('invalid-config', `audit-log-max-size: ${maxFileBytes} is not a positive size`);
  if (!Number.isInteger(maxFiles) || maxFiles < 0)
    throw new ServerError('invalid-config', `audit-log-max-files: ${maxFiles} is not an integer of at least 0`);
}

/** Rejects a TLS listen URL that has no certificate, as etcd does, and a demand for certificates that no URL enforces. */
function checkTls({ clientTls, peerTls, ...config }: ServerConfig): void {
  const check = (urls: readonly EndpointUrl[], tls: TlsConfig | undefined, flag: string, prefix: string): void => {
    const secure = urls.find((url) => url.isSecure);
    if (secure !== undefined && tls === undefined)
      throw new ServerError(
        'invalid-config',
        `${flag}: ${secure.text} requires a certificate: set --${prefix}cert-file and --${prefix}key-file`,
      );
  };
  check(config.listenClientUrls, clientTls, 'listen-client-urls', '');
  check(config.listenClientHttpUrls ?? [], clientTls, 'listen-client-http-urls', '');
  check(config.listenMetricsUrls ?? [], clientTls, 'listen-metrics-urls', '');
  check(config.listenPeerUrls, peerTls, 'listen-peer-urls', 'peer-');

  const checkIsEnforced = (urls: readonly EndpointUrl[], tls: TlsConfig | undefined, flag: string, ways: Wording): void => {
    // File permissions protect a Unix socket.
    const open = urls.find(({ host }) => socketPathOf(host) === undefined);
    if (requiresCertificates(tls) && open !== undefined && !urls.some((url) => url.isSecure))
      invalid(
        aboutSetting(
          flag,
          (terms) => `no URL uses https, so ${open.text} would serve everybody without a certificate: ${word(ways, terms)}`,
        ),
      );
  };
  const clientUrls = [...config.listenClientUrls, ...(config.listenClientHttpUrls ?? []), ...(config.listenMetricsUrls ?? [])];
  checkIsEnforced(
    clientUrls,
    clientTls,
    'listen-client-urls',
    'write https, add an https URL while you move to TLS, or remove --client-cert-auth and --trusted-ca-file',
  );
  // Templates for a single member often set the peer certificates, and leave the unused peer URL at its default.
  const isAlone = config.initialCluster.length === 1 && config.listenPeerUrls.every(({ host }) => isLoopback(host));
  if (!isAlone) checkIsEnforced(config.listenPeerUrls, peerTls, 'listen-peer-urls', (terms) => terms.unenforcedPeerTls);
}

function invalid(message: Wording): never {
  throw new ServerError('invalid-config', message);
}
