// Tests the parsing of YAML config files and the errors for malformed ones.
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseConfig, readConfigFile } from './config-file.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { unknownSetting } from './unknown-setting.ts';

test('each value records its line number, and empty values are skipped', () => {
  assert.deepEqual(parseConfig("# a member\nname: 'n1'\n\nheartbeat-interval: 200\nwal-dir:\n", 'etcd.yml'), [
    { flag: 'name', value: 'n1', source: 'etcd.yml:2: name' },
    { flag: 'heartbeat-interval', value: '200', source: 'etcd.yml:4: heartbeat-interval' },
  ]);
  assert.deepEqual(parseConfig('', 'etcd.yml'), []);
  assert.deepEqual(parseConfig('# nothing\n', 'etcd.yml'), []);
});

test("the layout of etcd's sample file is accepted: lists, ignored flags and disabled TLS sections", () => {
  const text = `
name: 'default'
snapshot-count: 10000
initial-cluster:
proxy: 'off'
client-transport-security:
  cert-file:
  client-cert-auth: false
peer-transport-security:
  key-file: ''
log-outputs: [stderr, stdout]
force-new-cluster: false
`;
  const values = new Map(parseConfig(text, 'f').map((given) => [given.flag, given.value]));
  assert.deepEqual(
    [...values],
    [
      ['name', 'default'],
      ['snapshot-count', '10000'],
      ['proxy', 'off'],
      ['log-outputs', 'stderr,stdout'],
      ['force-new-cluster', 'false'],
    ],
  );
});

test('the keys of the peer TLS section map to peer flags', () => {
  assert.deepEqual(parseConfig('peer-transport-security:\n  client-cert-auth: true\n', 'f'), [
    { flag: 'peer-client-cert-auth', value: 'true', source: 'f:1: peer-transport-security.client-cert-auth' },
  ]);
});

test('the nested keys of discovery-config map to discovery flags', () => {
  const login = 'secure: { insecure-transport: false, cacert: ca.pem }, auth: { username: me, password: 007 }';
  const client = `client: { endpoints: [a, b], request-timeout: 3000000000, ${login} }`;
  assert.deepEqual(
    parseConfig(`discovery-config: { token: T, ${client} }`, 'f').map(({ flag, value }) => `${flag}=${value}`),
    [
      ...['discovery-token=T', 'discovery-endpoints=a,b', 'discovery-request-timeout=3000000000'],
      ...['discovery-insecure-transport=false', 'discovery-cacert=ca.pem', 'discovery-user=me', 'discovery-password=007'],
    ],
  );
  const [{ flag, source } = { flag: '', source: '' }] = parseConfig('discovery-config: { client: { auth: { token: jwt } } }', 'f');
  assert.deepEqual([flag, source], ['token', 'f:1: discovery-config.client.auth.token']);
});

test('string settings keep their original spelling', () => {
  const values = (text: string): string[] => parseConfig(text, 'f').map(({ value }) => value);
  assert.deepEqual(values('name: 1.10\ninitial-cluster-token: 007\ndata-dir: true\n'), ['1.10', '007', 'true']);
  assert.deepEqual(values('client-transport-security: { cert-file: 1.0, key-file: 0x1f }'), ['1.0', '0x1f']);
  assert.deepEqual(values('quota-backend-bytes: 1e9\nheartbeat-interval: "200"\n'), ['1000000000', '200']);
});

test('YAML 1.1 booleans are accepted', () => {
  const text = 'rejoin: yes\nstrict-reconfig-check: Off\nforce-new-cluster: no\npeer-transport-security: { client-cert-auth: on }';
  assert.deepEqual(
    parseConfig(text, 'f').map(({ value }) => value),
    ['true', 'false', 'false', 'true'],
  );
});

test('CR line endings, empty unknown keys and full flag names inside a section are accepted', () => {
  const given = (flag: string, value: string, source: string) => ({ flag, value, source });
  assert.deepEqual(parseConfig('# mine\rname: m1\rdata-dir: /d\r', 'f'), [
    given('name', 'm1', 'f:2: name'),
    given('data-dir', '/d', 'f:3: data-dir'),
  ]);
  assert.deepEqual(parseConfig('log-package-levels:\nof-another-time: ~\n', 'f'), []);
  assert.deepEqual(parseConfig('peer-transport-security: { peer-client-cert-auth: true }', 'f'), [
    given('peer-client-cert-auth', 'true', 'f:1: peer-transport-security.peer-client-cert-auth'),
  ]);
});

const invalidFiles: readonly [string, string, RegExp][] = [
  [
    'a misspelled key in a TLS section',
    'name: a\nclient-transport-security: { client-cert-auht: true }\n',
    /^f:2: client-transport-security.client-cert-auht: unknown setting \(Did you mean client-cert-auth\?\)$/,
  ],
  ['a list in place of an integer', 'name: a\n\nheartbeat-interval: [1]\n', /^f:3: heartbeat-interval: expected an integer$/],
  ['a list of mappings', 'cipher-suites: [{a: 1}]\n', /^f:1: cipher-suites: expected a list of strings$/],
  ['a fraction', 'election-timeout: 1.5\n', /^f:1: election-timeout: expected an integer$/],
  ['a mapping in place of a string', 'name: {a: 1}\n', /^f:1: name: expected a string$/],
  ['malformed YAML', 'name: a\n  bad: [1\n', /^f:\d: invalid YAML: /],
  ['a top-level list', '- a\n- b\n', /^f: expected a YAML mapping of "key: value" lines$/],
  [
    'excessive alias expansion',
    `a: &a [1,1,1,1,1]\nb: &b [*a,*a,*a,*a,*a]\nc: [*b,*b,*b,*b,*b]\n`,
    /^f: invalid YAML: Excessive alias count/,
  ],
];
for (const [description, text, message] of invalidFiles) {
  test(`${description} is reported with its location`, () => {
    assert.throws(
      () => parseConfig(text, 'f'),
      (error: Error) => message.test(error.message) || assert.fail(error.message),
    );
  });
}

test('a comma-separated setting may be written as a YAML list', () => {
  const [urls, cluster] = parseConfig(
    'listen-peer-urls: [http://a:1, http://b:1]\ninitial-cluster:\n  - n1=http://a:1\n  - n2=http://b:1\n',
    'f',
  );
  assert.deepEqual([urls?.value, cluster?.value], ['http://a:1,http://b:1', 'n1=http://a:1,n2=http://b:1']);
});

test('UTF-16 and UTF-8 files with a byte order mark are accepted', async (t) => {
  const directory = temporaryDirectory(t);
  const path = join(directory, 'etcd.yml');
  const little = Buffer.from('\ufeffname: mü\r\n', 'utf16le');
  for (const bytes of [little, Buffer.from(little).swap16(), Buffer.from('\ufeffname: mü\r\n')]) {
    await writeFile(path, bytes);
    assert.deepEqual(await readConfigFile(path), [{ flag: 'name', value: 'mü', source: `${path}:1: name` }]);
  }
});

test('a missing, binary or oversized file, or a directory, is reported as unreadable', async (t) => {
  const directory = temporaryDirectory(t);
  const binary = join(directory, 'binary.yml');
  await writeFile(binary, Uint8Array.of(0xff, 0xfe, 0x00));
  const huge = join(directory, 'huge.yml');
  await writeFile(huge, Buffer.alloc(1024 * 1024 + 1, '#'));
  for (const path of [join(directory, 'missing.yml'), directory, binary, huge])
    await assert.rejects(readConfigFile(path), (error: Error) => error.message.startsWith(`--config-file ${path}: cannot be read: `));
});

test('a refusal names an invisible character near a key, wherever the parser notices it', () => {
  const files: readonly (readonly [text: string, line: number])[] = [
    ['name:_a\n', 1],
    ['name:_a\ndata-dir: d\n', 1],
    ['# a_comment\ndata-dir: my_files\nname:_a\n', 3],
    ['client-transport-security:\n  cert-file:_a\n', 2],
    ['client-transport-security:\n  cert-file_: a\n', 2],
    ['client-transport-security:\n  cert-file: a\n_ key-file: b\n  auto-tls: true\n', 3],
  ];
  for (const [character, name] of [
    ['\u00A0', 'a no-break space (U+00A0)'],
    ['\u2003', 'an invisible character (U+2003)'],
  ] as const) {
    for (const [text, line] of files)
      assert.throws(
        () => parseConfig(text.replaceAll('_', character), 'etcd.yml'),
        (error: Error) => error.message.includes(`line ${line} contains ${name}`),
        text,
      );
    for (const key of ['max-txn-ops', 'grpc-keepalive-timeout', 'auto-tls'])
      assert.equal(parseConfig(`${key}: 1${character}`, 'etcd.yml')[0]?.source, `etcd.yml:1: ${key}, whose value contains ${name}`);
    assert.equal(unknownSetting('here', `name${character}`).message, `here: unknown setting, because its name contains ${name}`);
    assert.equal(parseConfig(`name: a${character}b`, 'etcd.yml')[0]?.value, `a${character}b`);
  }
});
