// Tests the precedence, defaults and validation of server settings.
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { buildServerSetup, type ServerSetup } from './config.ts';
import { parseConfig } from './config-file.ts';
import { environmentName, serverFlags } from './flags.ts';
import { isProtection } from './protections.ts';
import { gatherSettings, type RawSetting, type Settings } from './settings.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

interface Given {
  readonly flags?: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
  readonly file?: string;
}

async function gather({ flags = {}, env = {}, file = '' }: Given): Promise<Settings> {
  const given = Object.entries(flags).map(([flag, value]): RawSetting => ({ flag, value, source: `--${flag}` }));
  return gatherSettings({ flags: given, env, readConfigFile: async (path) => parseConfig(file, path) });
}

async function setup(given: Given): Promise<ServerSetup> {
  return buildServerSetup(await gather(given), '10.0.0.9');
}

test('a size flag takes a unit, and a bare number keeps its own unit', async () => {
  const sizes = async (size: string): Promise<unknown[]> => {
    const flags = { 'audit-log-dir': 'audit', 'audit-log-max-size': size, 'max-request-bytes': size };
    const { config } = await setup({ flags, env: { ETCD_QUOTA_BACKEND_BYTES: size } });
    return [config.auditLog?.maxFileBytes, config.maxRequestBytes, config.quotaBytes];
  };
  assert.deepEqual(await sizes('1.5MiB'), [1_572_864, 1_572_864, 1_572_864]);
  assert.deepEqual(await sizes('4096'), [4096 * 2 ** 20, 4096, 4096]);
  await assert.rejects(sizes('1KiB'), /--audit-log-max-size: "1KiB" is not a size of at least 1\.0 MiB/);
});

test("without settings, a single member starts with etcd's defaults", async () => {
  const { config, logLevel, logFormat } = await setup({});
  assert.equal(config.name, 'default');
  assert.match(config.dataDirectory, /\/default\.distrokv$/);
  assert.deepEqual(
    [config.listenClientUrls, config.advertiseClientUrls, config.listenPeerUrls, config.initialAdvertisePeerUrls].map((urls) =>
      urls.map((url) => url.text),
    ),
    [['http://127.0.0.1:2379'], ['http://127.0.0.1:2379'], ['http://127.0.0.1:2380'], ['http://127.0.0.1:2380']],
  );
  assert.deepEqual(
    config.initialCluster.map((member) => member.name),
    ['default'],
  );
  assert.deepEqual([config.heartbeatMs, config.electionMs, config.quotaBytes], [100, 1000, 2 * 1024 ** 3]);
  assert.deepEqual([logLevel, logFormat], ['info', undefined]);
});

test('precedence is flags, then DISTROKV_*, then ETCD_*, then defaults', async () => {
  const env = { DISTROKV_NAME: 'ours', ETCD_NAME: 'theirs' };
  assert.equal((await setup({ flags: { name: 'flag' }, env })).config.name, 'flag');
  assert.equal((await setup({ env })).config.name, 'ours');
  assert.equal((await setup({ env: { ETCD_NAME: 'theirs' } })).config.name, 'theirs');
  assert.equal((await setup({ env: { DISTROKV_NAME: '', ETCD_NAME: 'theirs' } })).config.name, 'theirs');
  assert.equal((await setup({ env: { ETCD_NAME: '' } })).config.name, 'default');
});

test('a config file overrides all other sources, and a warning lists them', async () => {
  const given = {
    flags: { 'config-file': 'c.yml', name: 'flag' },
    env: { ETCD_QUOTA_BACKEND_BYTES: '5' },
    file: 'name: filed\nelection-timeout: 2000\n',
  };
  const settings = await gather(given);
  const { config } = buildServerSetup(settings, '10.0.0.9');
  assert.deepEqual([config.name, config.electionMs, config.quotaBytes], ['filed', 2000, 2 * 1024 ** 3]);
  assert.deepEqual(settings.warnings, [
    '--name, ETCD_QUOTA_BACKEND_BYTES: ignored because the config file c.yml is in use; move these settings into the file',
  ]);
});

test('--initial-cluster accepts the unnamed entries that "member add" prints for unstarted members', async () => {
  const cluster = 'n1=http://h1:1,=http://h2:1,=http://h3:1,n1=http://h1:2';
  const { config } = await setup({ flags: { name: 'n1', 'initial-cluster': cluster } });
  assert.deepEqual(
    config.initialCluster.map(({ name, peerUrls }) => [name, peerUrls.map(({ text }) => text).join()]),
    [
      ['n1', 'http://h1:1,http://h1:2'],
      ['', 'http://h2:1'],
      ['', 'http://h3:1'],
    ],
  );
});

test('lease reads are off by default, and use a clock drift bound when enabled', async () => {
  assert.equal((await setup({})).config.leaseReads, undefined);
  assert.deepEqual((await setup({ flags: { 'lease-reads': 'true' } })).config.leaseReads, { maxDrift: 0.01 });
  const given = { 'lease-reads': 'true', 'max-clock-drift': '.002' };
  assert.deepEqual((await setup({ flags: given })).config.leaseReads, { maxDrift: 0.002 });
});

test("TLS versions and cipher suites use etcd's and Go's names, and apply to both clients and peers", async () => {
  const files = { 'cert-file': '/c', 'key-file': '/k', 'peer-cert-file': '/c', 'peer-key-file': '/k' };
  const given = { ...files, 'tls-min-version': 'TLS1.3' };
  const { clientTls, peerTls } = (await setup({ flags: given })).config;
  assert.deepEqual([clientTls?.limits, peerTls?.limits], [{ minVersion: 'TLS1.3' }, { minVersion: 'TLS1.3' }]);
  const suites = ['TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256', 'TLS_AES_128_GCM_SHA256'];
  const file = `cipher-suites: [${suites.join(', ')}]\ntls-max-version: TLS1.2\nclient-transport-security: { cert-file: /c, key-file: /k }\n`;
  const fromFile = await setup({ flags: { 'config-file': 'c.yml' }, file });
  assert.deepEqual(fromFile.config.clientTls?.limits, { minVersion: 'TLS1.2', maxVersion: 'TLS1.2', cipherSuites: suites });
});

test('keepalive flags are applied, and an interval of 0 disables keepalive', async () => {
  const given = { 'grpc-keepalive-min-time': '10s', 'grpc-keepalive-interval': '0', 'max-concurrent-streams': '4294967295' };
  const { config } = await setup({ flags: given });
  assert.deepEqual([config.grpcKeepalive, config.maxConcurrentStreams], [{ minTimeMs: 10_000, intervalMs: Infinity }, 65_536]);
});

test('corruption checks run hourly by default, and 0 disables them', async () => {
  const intervalFor = async (time: string): Promise<unknown> =>
    (await setup({ flags: { 'corrupt-check-time': time } })).config.corruptCheckMs;
  assert.deepEqual(
    [await intervalFor(''), await intervalFor('5m'), await intervalFor('0s'), await intervalFor('0')],
    [3_600_000, 300_000, 0, 0],
  );
});

test('a quota of 0 means 2 GiB, and a negative quota means unlimited', async () => {
  assert.equal((await setup({ flags: { 'quota-backend-bytes': '0' } })).config.quotaBytes, 2 * 1024 ** 3);
  assert.equal((await setup({ flags: { 'quota-backend-bytes': '-1' } })).config.quotaBytes, Infinity);
  assert.equal((await setup({ flags: { 'quota-backend-bytes': '12345' } })).config.quotaBytes, 12345);
});

test("advertise URLs default to the listen URLs, with the host's address in place of a wildcard", async () => {
  const { config } = await setup({
    flags: { 'listen-client-urls': 'http://10.0.0.1:1,http://10.0.0.2:1', 'listen-peer-urls': 'http://10.0.0.1:2' },
  });
  assert.deepEqual(
    config.advertiseClientUrls.map((url) => url.text),
    ['http://10.0.0.1:1', 'http://10.0.0.2:1'],
  );
  assert.equal(config.initialCluster[0]?.peerUrls[0]?.text, 'http://10.0.0.1:2');
  for (const wildcard of ['http://0.0.0.0:2379', 'http://[::]:2379']) {
    const { config: open } = await setup({ flags: { 'listen-client-urls': wildcard, 'listen-peer-urls': 'http://0.0.0.0:2380' } });
    assert.equal(open.listenClientUrls[0]?.text, wildcard);
    assert.equal(open.advertiseClientUrls[0]?.text, 'http://10.0.0.9:2379');
    assert.equal(open.initialCluster[0]?.peerUrls[0]?.text, 'http://10.0.0.9:2380');
  }
  await assert.rejects(setup({ flags: { 'listen-client-urls': 'http://10.0.0.1:0' } }), {
    message: /^listen-client-urls: cannot advertise .*, because its port is 0/,
  });
});

test('ignored etcd flags from all sources are listed in one warning', async () => {
  const settings = await gather({ flags: { 'snapshot-count': '5', 'pre-vote': 'true' }, env: { ETCD_LOGGER: 'zap' } });
  assert.deepEqual(settings.warnings, ['--snapshot-count, --pre-vote, ETCD_LOGGER: ignored, no effect in this version']);
});

test('a flag that is unsafe to ignore is rejected unless its value disables the feature', async () => {
  await assert.rejects(gather({ env: { ETCD_PROXY: 'on' } }), /ETCD_PROXY: proxy mode is not supported/);
  await gather({ flags: { 'auth-token': 'simple', 'client-cert-auth': 'false', proxy: 'off', discovery: '' } });
});

test('a backup key file applies from any source, and a misspelled one is an error', async () => {
  const [flags, file, env] = [{ 'config-file': 'f' }, 'backup-to: /b\n', { DISTROKV_BACKUP_KEY_FILE: '/key' }];
  for (const given of [
    { flags, file, env },
    { flags: { ...flags, 'backup-key-file': '/key' }, file },
    { flags, file: `${file}backup-key-file: ''`, env },
    { flags: { 'backup-to': '/b', 'backup-key-file': '' }, env },
  ]) {
    const { values, warnings } = await gather(given);
    assert.deepEqual([values.get('backup-key-file')?.value, warnings], ['/key', []]);
  }
  assert.equal((await gather({ flags, file: `${file}backup-key-file: /own`, env })).values.get('backup-key-file')?.value, '/own');
  await assert.rejects(
    gather({ flags, file: `${file}backup_key_file: /key` }),
    /unknown setting, which would be ignored; set backup-key-file/,
  );
  await assert.rejects(
    gather({ flags, file, env: { DISTROKV_BACKUP_KEY: 'k' } }),
    /unknown setting, which would be ignored; set backup-key-file/,
  );
});

test('a config file hides no protection', async () => {
  const protections = serverFlags.filter((flag) => isProtection(flag) && flag.name !== 'backup-key-file');
  for (const name of ['root-password-file', 'backup-to', 'backup-keep', 'client-cert-auth', 'peer-secret-file', 'hold-feature-level'])
    assert.ok(
      protections.some((flag) => flag.name === name),
      name,
    );
  for (const { name, kind } of protections) {
    const [value, flags] = [kind === 'boolean' ? 'true' : '7', { 'config-file': 'f' }];
    const message = new RegExp(`: would be ignored because the config file f is in use; set ${name} in that file`);
    await assert.rejects(gather({ flags: { ...flags, [name]: value } }), { message });
    await assert.rejects(gather({ flags, env: { [environmentName('ETCD', name)]: value }, file: `${name}: ''` }), { message });
    await gather({ flags: { ...flags, [name]: value }, file: `${name}: ${value}` });
  }
});

test('a misspelled or empty protection is an error', async () => {
  const flags = { 'config-file': 'f' };
  for (const [name, keys] of Object.entries({
    'backup-to': ['backup_to', 'backupTo', 'bakup-to', 'backup-dir', 'backup'],
    'root-password-file': ['root-password', 'root_password_file', 'rootPasswordFile'],
    'audit-log-dir': ['audit-log', 'audit-dir'],
    'client-cert-auth': ['client_cert_auth'],
  }))
    for (const key of keys) {
      const message = new RegExp(`: unknown setting, which would be ignored; set ${name} instead`);
      await assert.rejects(gather({ flags, file: `${key}: x` }), { message });
      await assert.rejects(gather({ env: { [environmentName('DISTROKV', `${key}x`)]: 'x' } }), { message });
    }
  for (const name of ['root-password-file', 'backup-to', 'audit-log-dir', 'peer-secret-file']) {
    await assert.rejects(gather({ flags: { [name]: '' } }), { message: new RegExp(`^--${name}: the value is empty`) });
    await assert.rejects(gather({ env: { [environmentName('DISTROKV', name)]: '' } }), /DISTROKV_\w+: the value is empty/);
    for (const file of [`${name}:`, `${name}: ""`]) await assert.rejects(gather({ flags, file }), /: the value is empty/);
  }
  await assert.rejects(gather({ flags: { 'backup-to': '/b' }, env: { DISTROKV_BACKUP_KEY_FILE: '' } }), /the value is empty/);
});

test('a protection in an unknown section is an error, unless the section is there to be merged', async () => {
  const flags = { 'config-file': 'f' };
  for (const file of [
    'client-transport-securty:\n  client-cert-auth: true',
    'auth: &unused\n  root-password-file: /p',
    'tls:\n  allowed-cn: a',
  ])
    await assert.rejects(gather({ flags, file }), /: unknown section, so [\w-]+ would be ignored/);
  await gather({ flags, file: 'x-tls: &tls\n  client-cert-auth: true\npeer-transport-security: *tls' });
  await gather({ flags, file: 'own:\n  name: a\n  client-cert-auth: off\n  trusted-ca-file:' });
});

test('what deployments of etcd leave in the environment is no lost protection', async () => {
  const defaults = { ETCD_CLIENT_CERT_AUTH: 'False', ETCD_TRUSTED_CA_FILE: '', ETCD_HOST_WHITELIST: '*', ETCD_DATA_DIR: '/data' };
  const env = { ...defaults, ETCD_ROOT_PASSWORD: 'for a script', ETCD_BACKUP_DIR: '/backups', DISTROKV_BACKUP_KEY_FILE: '/key' };
  await gather({ env, flags: { 'trusted-ca-file': '' } });
  await gather({ env, flags: { 'config-file': 'f' }, file: "trusted-ca-file: ''" });
});

test('a demand for certificates needs a URL that enforces it', async () => {
  const client = { 'cert-file': '/c', 'key-file': '/k' };
  const peer = { 'peer-cert-file': '/c', 'peer-key-file': '/k', 'peer-trusted-ca-file': '/ca' };
  for (const demand of [{ 'client-cert-auth': 'true' }, { 'trusted-ca-file': '/ca' }]) {
    await assert.rejects(setup({ flags: { ...client, ...demand } }), { message: /^listen-client-urls: no URL uses https/ });
    for (const urls of ['https://10.0.0.1:2379,http://127.0.0.1:2379', 'unix:///run/kv.sock'])
      await setup({ flags: { ...client, ...demand, 'listen-client-urls': urls } });
  }
  await setup({ flags: { ...client, ...peer } });
  for (const others of [{ 'listen-peer-urls': 'http://0.0.0.0:2380' }, { 'initial-cluster': 'default=http://127.0.0.1:2380,b=http://b:1' }])
    await assert.rejects(setup({ flags: { ...peer, ...others } }), { message: /^listen-peer-urls: no URL uses https/ });
  await setup({ flags: { ...peer, 'listen-peer-urls': 'http://10.0.0.1:2380,https://10.0.0.1:2380' } });
});

test("a peer's address is checked by default, and etcd's gate makes a member connect from its advertised address", async () => {
  const peerTlsWith = async (flags: Record<string, string>): Promise<unknown[]> => {
    const urls = { 'initial-advertise-peer-urls': 'https://n1:1,https://127.0.0.1:1,https://10.0.0.1:1' };
    const { peerTls } = (await setup({ flags: { 'peer-cert-file': '/c', 'peer-key-file': '/k', ...urls, ...flags } })).config;
    return [peerTls?.checkClientAddress, peerTls?.localAddress];
  };
  assert.deepEqual(await peerTlsWith({ 'feature-gates': 'SetMemberLocalAddr=false' }), [true, undefined]);
  assert.deepEqual(await peerTlsWith({ 'peer-skip-client-san-verification': 'true' }), [false, undefined]);
  assert.deepEqual(await peerTlsWith({ 'feature-gates': 'InitialCorruptCheck=true,SetMemberLocalAddr=true' }), [true, '10.0.0.1']);
});

test("a member does not start empty beside etcd's default directory", async (t) => {
  const name = join(temporaryDirectory(t), 'n1');
  mkdirSync(`${name}.etcd/member`, { recursive: true });
  await assert.rejects(setup({ flags: { name } }), { message: /n1\.etcd has the data of an etcd.*snapshot restore/ });
  await setup({ flags: { name, 'data-dir': `${name}.distrokv` } });
  mkdirSync(`${name}.distrokv`);
  writeFileSync(`${name}.distrokv/VERSION`, '');
  assert.equal((await setup({ flags: { name } })).config.dataDirectory, `${name}.distrokv`);
});

test('TLS access restrictions are never silently ignored', async () => {
  const autoTls = { 'auto-tls': 'true', 'client-cert-auth': 'true' };
  await assert.rejects(setup({ flags: autoTls }), { message: /^client-cert-auth: cannot be combined with --auto-tls/ });
  for (const side of ['client', 'peer']) {
    const file = `${side}-transport-security: { allowed-cn: [alice] }`;
    await assert.rejects(setup({ flags: { 'config-file': 'f' }, file }), { message: /^\w+-cert-allowed-cn: requires --(peer-)?cert-file/ });
  }
  const files = { 'peer-cert-file': '/c', 'peer-key-file': '/k' };
  await assert.rejects(setup({ flags: { ...files, 'peer-crl-file': '/r' } }), {
    message: /^peer-crl-file: requires --peer-client-cert-auth/,
  });
  const given = { ...files, 'peer-auto-tls': 'true', 'peer-ca-file': '/ca', 'peer-cert-allowed-hostname': 'a,b' };
  const { peerTls } = (await setup({ flags: given })).config;
  assert.deepEqual([peerTls?.isSelfSigned, peerTls?.trustedCaFile, peerTls?.allowedHostnames], [undefined, '/ca', ['a', 'b']]);
});

test('a retention period counts as given only if its flag is', async () => {
  const sourcesOf = async (flags: Record<string, string>): Promise<unknown> => (await setup({ flags })).config.retentionSources;
  assert.deepEqual(await sourcesOf({ 'backup-to': '/backup', 'backup-keep': '720h' }), { history: 'default', backup: 'given' });
  assert.deepEqual(await sourcesOf({ 'auto-compaction-retention': '720h' }), { history: 'given', backup: 'default' });
});

test('common values are parsed as etcd parses them', async () => {
  const files = { 'peer-cert-file': '/c', 'peer-key-file': '/k' };
  const env = { ETCD_PEER_CLIENT_CERT_AUTH: 'True', ETCD_AUTH_TOKEN: 'jwt,sign-method=RS256', ETCD_PEER_AUTO_TLS: 'True' };
  const flags = { ...files, 'auto-compaction-retention': '0h', 'initial-cluster': 'default=http://127.0.0.1:2380,' };
  const { config } = await setup({ flags, env });
  assert.equal(config.peerTls?.clientCertAuth, true);
  assert.equal(config.autoCompaction, undefined);
  assert.deepEqual(
    config.initialCluster.map(({ name, peerUrls }) => `${name} ${peerUrls.map(({ text }) => text).join()}`),
    ['default http://127.0.0.1:2380'],
  );
  assert.equal(
    (await setup({ env: { ETCD_LISTEN_CLIENT_URLS: 'http://127.0.0.1:1, http://127.0.0.1:2,' } })).config.listenClientUrls.length,
    2,
  );
  await gather({ env: { ETCD_FORCE_NEW_CLUSTER: 'False' } });
});

test('a flag alias works on the command line, in the environment and in a config file', async () => {
  const name = 'experimental-max-learners';
  assert.equal((await setup({ flags: { [name]: '3' } })).config.maxLearners, 3);
  assert.equal((await setup({ env: { ETCD_EXPERIMENTAL_MAX_LEARNERS: '3' } })).config.maxLearners, 3);
  assert.equal((await setup({ flags: { 'config-file': 'f' }, file: `${name}: 3` })).config.maxLearners, 3);
});

test('a misspelled environment variable causes a warning with a suggestion', async () => {
  const settings = await gather({ env: { DISTROKV_DATADIR: '/x', ETCD_NAMES: 'a', DISTROKV_CLIENT_PORT: '2400' } });
  const [first, ...others] = settings.warnings;
  assert.deepEqual(others, []);
  assert.equal(
    first,
    'DISTROKV_CLIENT_PORT, DISTROKV_DATADIR (Did you mean DISTROKV_DATA_DIR?), ETCD_NAMES (Did you mean ETCD_NAME?): unrecognized environment variable, ignored',
  );
});

test('an unknown config file key causes a warning with a suggestion', async () => {
  const { warnings } = await gather({ flags: { 'config-file': 'f' }, file: 'name: a\ndata-dirr: /x\nwal_dir: /y\ncolour: { red: 1 }\n' });
  assert.deepEqual(warnings, [
    'f:2: data-dirr: unknown setting (Did you mean data-dir?); ignored',
    'f:3: wal_dir: unknown setting (Did you mean wal-dir?); ignored',
    'f:4: colour: unknown setting; ignored',
  ]);
});

test('environment variables meant for other programs cause no warning', async () => {
  const service = {
    DISTROKV_SERVICE_HOST: '10.0.0.1',
    DISTROKV_SERVICE_PORT: '2379',
    DISTROKV_SERVICE_PORT_CLIENT: '2379',
    DISTROKV_PORT: 'tcp://10.0.0.1:2379',
    DISTROKV_PORT_2379_TCP: 'tcp://10.0.0.1:2379',
    DISTROKV_PORT_2379_TCP_ADDR: '10.0.0.1',
    ETCD_CLIENT_SERVICE_HOST: '10.0.0.2',
  };
  const env = { ...service, DISTROKV_ENDPOINTS: 'a:1', DISTROKV_TEST_SEED: '1', ETCD_VERSION: '3', HOME: '/' };
  assert.deepEqual((await gather({ env })).warnings, []);
});

const invalidSettings: readonly [string, Given, RegExp][] = [
  ['an obsolete TLS version', { flags: { 'tls-min-version': 'TLS1.1' } }, /^--tls-min-version: "TLS1.1" is not one of TLS1.2, TLS1.3$/],
  [
    'an empty TLS version range',
    { flags: { 'tls-min-version': 'TLS1.3', 'tls-max-version': 'TLS1.2' } },
    /^tls-min-version: TLS1.3 is above/,
  ],
  [
    'an obsolete cipher suite',
    { env: { ETCD_CIPHER_SUITES: 'TLS_RSA_WITH_RC4_128_SHA' } },
    /^cipher-suites: unsupported cipher suite "TLS_RSA_WITH_RC4_128_SHA"/,
  ],
  [
    'a cipher suite for a disabled TLS version',
    { flags: { 'tls-min-version': 'TLS1.3', 'cipher-suites': 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256' } },
    /^cipher-suites: none of the suites can be used with TLS1.3 through TLS1.3$/,
  ],
  ['a malformed integer', { flags: { 'heartbeat-interval': '1s' } }, /^--heartbeat-interval: "1s" is not an integer from 1 to 10000$/],
  ['an out-of-range integer', { env: { ETCD_ELECTION_TIMEOUT: '99999' } }, /^ETCD_ELECTION_TIMEOUT: "99999" is not an integer/],
  ['an election timeout shorter than five heartbeats', { flags: { 'election-timeout': '400' } }, /^election-timeout: 400 ms is too short/],
  ['a malformed URL', { flags: { 'listen-client-urls': 'localhost:1' } }, /^--listen-client-urls: "localhost:1" is not of the form/],
  ['an unknown log level', { env: { DISTROKV_LOG_LEVEL: 'loud' } }, /^DISTROKV_LOG_LEVEL: "loud" is not one of debug/],
  ['a clock drift bound without lease reads', { flags: { 'max-clock-drift': '0.01' } }, /^max-clock-drift: requires --lease-reads/],
  ...['0', '0.5', '1', '7'].map((drift): [string, Given, RegExp] => [
    `a clock drift bound of ${drift}`,
    { flags: { 'lease-reads': 'true', 'max-clock-drift': drift } },
    /^max-clock-drift: [\d.]+ is out of range: it must be greater than 0/,
  ]),
  [
    'a malformed clock drift bound',
    { flags: { 'lease-reads': 'true', 'max-clock-drift': '1%' } },
    /^max-clock-drift: "1%" is not a fraction such as 0.01$/,
  ],
  ['a restore without a target', { flags: { 'backup-restore': 'true' } }, /^backup-restore requires --backup-to/],
  ['a target that has kept its quotes', { env: { DISTROKV_BACKUP_TO: '"s3://backups/shop"' } }, /^backup-to: the target has quotes/],
  ['a backup retention period without a target', { flags: { 'backup-keep': '720h' } }, /^backup-every and backup-keep require --backup-to/],
  [
    'log rotation without a log file',
    { flags: { 'enable-log-rotation': 'true', 'log-outputs': 'stderr' } },
    /^enable-log-rotation: requires exactly one file in --log-outputs/,
  ],
  [
    'a malformed log rotation config',
    { flags: { 'enable-log-rotation': 'true', 'log-outputs': '/l', 'log-rotation-config-json': '{"maxsize": "1"}' } },
    /^log-rotation-config-json: /,
  ],
  [
    'an unknown initial cluster state',
    { flags: { 'initial-cluster-state': 'old' } },
    /^--initial-cluster-state: "old" is not one of new, existing$/,
  ],
];
for (const [description, given, message] of invalidSettings) {
  test(`${description} is rejected with a one-line error that names the setting`, async () => {
    await assert.rejects(setup(given), (error: Error) => {
      assert.match(error.message, message);
      assert.ok(!error.message.includes('\n'));
      return true;
    });
  });
}

test('a byte order mark and a CR are removed from variables, unless a directory or the cluster ID has them', async (t) => {
  const root = temporaryDirectory(t);
  const data = join(root, 'data');
  const env = { ETCD_NAME: '\uFEFFn1\r', ETCD_DATA_DIR: `${data}\r`, ETCD_INITIAL_CLUSTER_TOKEN: 'token\r', ETCD_WAL_DIR: '\r' };
  const { name, dataDirectory, initialClusterToken, walDirectory } = (await setup({ env })).config;
  assert.deepEqual([name, dataDirectory, initialClusterToken, walDirectory], ['n1', data, 'token\r', undefined]);
  // Windows has no such names.
  if (process.platform === 'win32') return;
  for (const directory of [`${data}\r`, `${data}\r.distrokv`]) mkdirSync(directory);
  assert.equal((await setup({ env })).config.dataDirectory, `${data}\r`);
  assert.equal((await setup({ env: { ETCD_NAME: `${data}\r` } })).config.dataDirectory, `${data}\r.distrokv`);
});
