// Tests the settings that common etcd deployment tools generate, adapted to local addresses. Each set must be accepted
// unchanged, with a single warning for the flags that have no effect.
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { request } from 'node:https';
import { test } from 'node:test';
import { createSelfSignedCertificate, reservePorts } from '@distrokv/env';
import { runCommandLine } from '../program.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { parseConfig } from './config-file.ts';
import { buildServerSetup, type ServerSetup } from './config.ts';
import { gatherSettings } from './settings.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

interface Parsed extends ServerSetup {
  readonly warnings: readonly string[];
}

async function parse(given: {
  readonly flags?: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
  readonly file?: string;
}): Promise<Parsed> {
  const flags = Object.entries(given.flags ?? {}).map(([flag, value]) => ({ flag, value, source: `--${flag}` }));
  const readConfigFile = async (path: string) => parseConfig(given.file ?? '', path);
  const settings = await gatherSettings({ flags, env: given.env ?? {}, readConfigFile });
  return { ...buildServerSetup(settings, '10.0.0.9'), warnings: settings.warnings };
}

const ignoredWarning = (...sources: string[]): string[] => [`${sources.join(', ')}: ignored, no effect in this version`];

/** The flags that kubeadm generates in Kubernetes 1.34 to 1.37. */
function kubeadmFlags(directory: string, [client, peer, metrics]: readonly number[]): Readonly<Record<string, string>> {
  const [clientUrl, peerUrl] = [`https://127.0.0.1:${client}`, `https://127.0.0.1:${peer}`];
  const certificates = `${directory}/pki/etcd`;
  return {
    name: 'control-plane',
    'feature-gates': 'InitialCorruptCheck=true',
    'listen-client-urls': clientUrl,
    'advertise-client-urls': clientUrl,
    'listen-peer-urls': peerUrl,
    'initial-advertise-peer-urls': peerUrl,
    'data-dir': `${directory}/data`,
    'cert-file': `${certificates}/server.crt`,
    'key-file': `${certificates}/server.key`,
    'trusted-ca-file': `${certificates}/ca.crt`,
    'client-cert-auth': 'true',
    'peer-cert-file': `${certificates}/peer.crt`,
    'peer-key-file': `${certificates}/peer.key`,
    'peer-trusted-ca-file': `${certificates}/ca.crt`,
    'peer-client-cert-auth': 'true',
    'snapshot-count': '10000',
    'listen-metrics-urls': `http://127.0.0.1:${metrics}`,
    'watch-progress-notify-interval': '5s',
    'initial-cluster': `control-plane=${peerUrl}`,
  };
}

test("kubeadm's static pod flags start a member that passes its probes and requires client certificates", async (t) => {
  const directory = temporaryDirectory(t);
  await mkdir(`${directory}/pki/etcd`, { recursive: true });
  // A self-signed certificate serves as its own CA.
  const { cert, key } = createSelfSignedCertificate(['127.0.0.1'], 1, Date.now());
  const files = { 'ca.crt': cert, 'server.crt': cert, 'peer.crt': cert, 'server.key': key, 'peer.key': key };
  for (const [name, text] of Object.entries(files)) await writeFile(`${directory}/pki/etcd/${name}`, text);
  const ports = await reservePorts(3);

  const flags = kubeadmFlags(directory, ports);
  const host = new FakeHost();
  const ended = runCommandLine(['server', ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)], host);
  await Promise.race([host.waitForOutput('ready to serve client requests'), ended]);
  for (const probe of ['livez', 'readyz']) assert.equal((await fetch(`${flags['listen-metrics-urls']}/${probe}`)).status, 200, host.err);
  const statusOf = (tlsOptions: object): Promise<number | undefined> =>
    new Promise((resolve) => {
      const healthRequest = request(`${flags['listen-client-urls']}/health`, { ca: cert, agent: false, ...tlsOptions });
      healthRequest.on('response', (response) => resolve(response.resume().statusCode)).on('error', () => resolve(undefined));
      healthRequest.end();
    });
  assert.deepEqual([await statusOf({ cert, key }), await statusOf({})], [200, undefined]);
  assert.match(host.err, /"--snapshot-count: ignored, no effect in this version"/);
  host.requestStop('enough');
  assert.equal(await ended, 0, host.err);
});

test("kubespray's environment file is accepted", async () => {
  const certificates = (side: string): Record<string, string> => ({
    [`ETCD_${side}TRUSTED_CA_FILE`]: '/etc/ssl/etcd/ssl/ca.pem',
    [`ETCD_${side}CERT_FILE`]: '/etc/ssl/etcd/ssl/member-node1.pem',
    [`ETCD_${side}KEY_FILE`]: '/etc/ssl/etcd/ssl/member-node1-key.pem',
  });
  const env = {
    ETCD_DATA_DIR: '/var/lib/etcd',
    ETCD_ADVERTISE_CLIENT_URLS: 'https://127.0.0.1:2379',
    ETCD_INITIAL_ADVERTISE_PEER_URLS: 'https://127.0.0.1:2380',
    ETCD_INITIAL_CLUSTER_STATE: 'existing',
    ETCD_METRICS: 'basic',
    ETCD_LISTEN_CLIENT_URLS: 'https://127.0.0.2:2379,https://127.0.0.1:2379',
    ETCD_ELECTION_TIMEOUT: '5000',
    ETCD_HEARTBEAT_INTERVAL: '250',
    ETCD_INITIAL_CLUSTER_TOKEN: 'k8s_etcd',
    ETCD_LISTEN_PEER_URLS: 'https://127.0.0.1:2380',
    ETCD_NAME: 'etcd1',
    ETCD_PROXY: 'off',
    ETCD_INITIAL_CLUSTER: 'etcd1=https://127.0.0.1:2380,etcd2=https://127.0.0.2:2380',
    ETCD_AUTO_COMPACTION_RETENTION: '8',
    ETCD_SNAPSHOT_COUNT: '100000',
    ETCD_CLIENT_CERT_AUTH: 'true',
    ETCD_PEER_CLIENT_CERT_AUTH: 'True',
    ...certificates(''),
    ...certificates('PEER_'),
  };
  const { config, warnings } = await parse({ env });
  assert.deepEqual([config.electionMs, config.peerTls?.clientCertAuth, config.initialCluster.length], [5000, true, 2]);
  assert.deepEqual(config.autoCompaction, { mode: 'periodic', retentionMs: 8 * 3_600_000 });
  assert.deepEqual(warnings, ignoredWarning('ETCD_SNAPSHOT_COUNT', 'ETCD_PROXY'));
});

test("the environment variables of Bitnami's image and chart are accepted", async () => {
  const empty = ['CERT_FILE', 'KEY_FILE', 'TRUSTED_CA_FILE', 'EXTRA_AUTH_FLAGS', 'CLUSTER_DOMAIN'].map((name) => [`ETCD_${name}`, '']);
  const env: Record<string, string> = {
    ...(Object.fromEntries(empty) as Record<string, string>),
    ETCD_ON_K8S: 'yes',
    ETCD_DATA_DIR: '/bitnami/etcd/data',
    ETCD_NAME: 'etcd-0',
    ETCD_LOG_LEVEL: 'info',
    ETCD_LISTEN_CLIENT_URLS: 'https://0.0.0.0:2379',
    ETCD_ADVERTISE_CLIENT_URLS: 'https://localhost:2379,http://localhost:2379',
    ETCD_LISTEN_PEER_URLS: 'https://0.0.0.0:2380',
    ETCD_INITIAL_ADVERTISE_PEER_URLS: 'https://localhost:2380',
    ETCD_INITIAL_CLUSTER_TOKEN: 'etcd-cluster-k8s',
    ETCD_INITIAL_CLUSTER_STATE: 'new',
    ETCD_INITIAL_CLUSTER: 'etcd-0=https://localhost:2380,',
    ETCD_CLIENT_CERT_AUTH: 'false',
    ETCD_AUTO_TLS: 'true',
    ETCD_PEER_AUTO_TLS: 'true',
  };
  const { config, warnings } = await parse({ env });
  assert.equal(config.clientTls?.certFile, '/bitnami/etcd/data/fixtures/client/cert.pem');
  assert.ok(config.peerTls?.isSelfSigned);
  assert.deepEqual(warnings, ['ETCD_CLUSTER_DOMAIN, ETCD_EXTRA_AUTH_FLAGS, ETCD_ON_K8S: unrecognized environment variable, ignored']);
});

test("every key of etcd's sample config file is accepted", async () => {
  const empty = ['data-dir', 'wal-dir', 'cors', 'discovery', 'discovery-proxy', 'discovery-srv', 'initial-cluster'];
  const section = '{ cert-file: , key-file: , client-cert-auth: false, trusted-ca-file: , auto-tls: false }';
  const file = `
${empty.map((key) => `${key}:`).join('\n')}
name: 'default'
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
listen-peer-urls: http://localhost:2380
listen-client-urls: http://localhost:2379
max-snapshots: 5
max-wals: 5
initial-advertise-peer-urls: http://localhost:2380
advertise-client-urls: http://localhost:2379
discovery-fallback: 'proxy'
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
proxy-failure-wait: 5000
proxy-refresh-interval: 30000
proxy-dial-timeout: 1000
proxy-write-timeout: 5000
proxy-read-timeout: 0
client-transport-security: ${section}
peer-transport-security: ${section}
self-signed-cert-validity: 1
log-level: debug
logger: zap
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: "1"
cipher-suites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'
`;
  const { config, logLevel, warnings } = await parse({ flags: { 'config-file': 'etcd.conf.yml' }, file });
  assert.deepEqual([config.enablePprof, config.strictReconfigCheck, config.clientTls, logLevel], [true, false, undefined, 'debug']);
  assert.match(warnings.join(), /^etcd\.conf\.yml:\d+: snapshot-count, .*: ignored, no effect in this version$/);
});

test("the environment of etcd's systemd unit is accepted", async () => {
  const { config } = await parse({ env: { ETCD_DATA_DIR: '/var/lib/etcd', ETCD_NAME: '0f2c4d1b6c1e4d0c9c0a7f3b5d1e2f3a' } });
  assert.deepEqual([config.dataDirectory, config.initialCluster[0]?.name], ['/var/lib/etcd', config.name]);
});
