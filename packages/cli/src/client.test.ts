// Tests the client commands from the command line down to a real connection, against a fake cluster.
import assert from 'node:assert/strict';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { after, before, beforeEach, describe, test } from 'node:test';
import { createServer } from '@distrokv/grpc';
import { runCommandLine } from './program.ts';
import { type FakeCluster, startFakeCluster } from './test-support/fake-cluster.ts';
import { FakeHost, type FakeHostOptions } from './test-support/fake-host.ts';

let cluster: FakeCluster;

interface Result {
  readonly code: number;
  readonly out: string;
  readonly outBytes: Uint8Array;
  readonly err: string;
}

async function run(argv: readonly string[], options: FakeHostOptions = {}): Promise<Result> {
  const host = new FakeHost({ ...options, env: { DISTROKV_ENDPOINTS: cluster.endpoint, ...options.env } });
  const code = await runCommandLine(argv, host);
  return { code, out: host.out, outBytes: host.outBytes, err: host.err };
}

/** Runs a command that must succeed, and returns its standard output. */
async function ok(...argv: string[]): Promise<string> {
  const { code, out, err } = await run(argv);
  assert.deepEqual([code, err], [0, ''], out);
  return out;
}

describe('client commands on a fake cluster', () => {
  before(async () => {
    cluster = await startFakeCluster();
  });
  after(() => cluster.close());
  beforeEach(async () => {
    await ok('del', '', '--prefix');
  });

  test('put, get and del print the same output as etcdctl', async () => {
    assert.equal(await ok('put', 'greeting', 'hello'), 'OK\n');
    assert.equal(await ok('get', 'greeting'), 'greeting\nhello\n');
    assert.equal(await ok('put', 'greeting', 'bye', '--prev-kv'), 'OK\ngreeting\nhello\n');
    assert.equal(await ok('get', 'greeting', '--print-value-only'), 'bye\n');
    assert.equal(await ok('del', 'greeting', '--prev-kv'), '1\ngreeting\nbye\n');
    assert.equal(await ok('del', 'greeting'), '0\n');
    assert.equal(await ok('get', 'greeting'), '');
  });

  test('ranges: --prefix, --from-key, a range end, --limit, --keys-only and --count-only', async () => {
    for (const key of ['a', 'ab', 'ac', 'b', 'c']) await ok('put', key, key.toUpperCase());
    assert.equal(await ok('get', '--prefix', 'a', '--keys-only'), 'a\n\nab\n\nac\n\n');
    assert.equal(await ok('get', 'ab', 'b'), 'ab\nAB\nac\nAC\n');
    assert.equal(await ok('get', '--from-key', 'b'), 'b\nB\nc\nC\n');
    assert.equal(await ok('get', '', '--prefix', '--limit', '1'), 'a\nA\n');
    assert.equal(await ok('get', '--prefix', '', '--count-only'), '5\n');
    assert.equal(await ok('del', 'a', 'b'), '3\n');
    assert.equal(await ok('del', '--from-key', 'b'), '2\n');
  });

  test('get sends --rev and --consistency to the server', async () => {
    await ok('get', 'k', '--rev', '7', '--consistency=s');
    assert.deepEqual([cluster.lastRange()?.revision, cluster.lastRange()?.serializable], [7, true]);
    await ok('get', 'k');
    assert.deepEqual([cluster.lastRange()?.revision, cluster.lastRange()?.serializable], [0, false]);
  });

  test('integers, booleans and flag positions are parsed as in etcdctl', async () => {
    await ok('--rev', '0x10', 'get', 'k', '--limit=-1');
    assert.deepEqual([cluster.lastRange()?.revision, cluster.lastRange()?.limit], [16, 0]);
    await ok('pu', 'k', 'v');
    assert.equal((await run(['get', 'k'], { env: { ETCDCTL_HEX: '1' } })).out, '\\x6b\n\\x76\n');
  });

  test('get sends the sort order and revision bounds, and rejects invalid sort values', async () => {
    await ok('get', 'k', '--prefix', '--sort-by', 'modify', '--order=descend', '--min-mod-rev', '3', '--max-mod-rev=9');
    const first = cluster.lastRange();
    assert.deepEqual([first?.sortTarget, first?.sortOrder, first?.minModRevision, first?.maxModRevision], [3, 2, 3, 9]);
    await ok('get', 'k', '--sort-by', 'VALUE', '--min-create-rev', '4', '--max-create-rev', '5');
    const second = cluster.lastRange();
    assert.deepEqual([second?.sortTarget, second?.sortOrder, second?.minCreateRevision, second?.maxCreateRevision], [4, 1, 4, 5]);
    assert.deepEqual(await run(['get', 'k', '--order', 'up']).then(({ code, err }) => [code, err]), [
      2,
      'Error: --order: invalid value "up": expected ASCEND or DESCEND\n',
    ]);
    assert.match(
      (await run(['get', 'k', '--sort-by', 'age'])).err,
      /invalid value "age": expected one of CREATE, KEY, MODIFY, VALUE, VERSION/,
    );
  });

  test('put reads a value from standard input byte for byte', async () => {
    const value = Uint8Array.of(0, 255, 10, 13, 10);
    assert.equal((await run(['put', 'bin'], { stdin: value })).out, 'OK\n');
    assert.deepEqual((await run(['get', 'bin', '--print-value-only'])).outBytes, new Uint8Array([...value, 10]));
    assert.equal((await run(['put', 'bin', '-'], { stdin: 'dash' })).code, 0);
    assert.equal(await ok('get', 'bin', '--hex'), '\\x62\\x69\\x6e\n\\x64\\x61\\x73\\x68\n');
    const withoutInput = await run(['put', 'bin']);
    assert.deepEqual(
      [withoutInput.code, withoutInput.err],
      [2, 'Error: missing value: use "distrokv put KEY VALUE", or pipe the value to standard input\n'],
    );
  });

  test('keys that look like flags are accepted after "--"', async () => {
    await ok('put', '--', '-x', '--prefix');
    assert.equal(await ok('get', '--', '-x'), '-x\n--prefix\n');
  });

  test('the output format can be set before or after the command, with one dash or two, or in the environment', async () => {
    await ok('put', 'k', 'v');
    const json = await ok('-w', 'json', 'get', 'k');
    assert.match(
      json,
      /^\{"header":\{"cluster_id":14841639068965178418,"member_id":\d+,"revision":\d+,"raft_term":2\},"kvs":\[\{"key":"aw==",.*"value":"dg=="\}\],"count":1\}\n$/,
    );
    assert.equal(await ok('get', 'k', '--write-out=json'), json);
    assert.equal(await ok('get', '-write-out', 'json', 'k'), json);
    assert.equal((await run(['get', 'k'], { env: { ETCDCTL_WRITE_OUT: 'json' } })).out, json);
    assert.match(await ok('get', 'k', '-w', 'fields'), /^"Key" : "k"$/m);
    assert.match(await ok('get', 'k', '-w', 'table'), /^\| k {3}\| v {5}\|/m);
  });

  test("status prints a table only on a terminal; endpoint health and member list print etcdctl's lines", async () => {
    const line = `${cluster.endpoint}, 667880157b8812c8, 3.7.1, 25 kB, true, false, 2, 0, 0, \n`;
    assert.equal(await ok('status'), line);
    assert.equal(await ok('endpoint', 'status'), line);
    assert.match(
      (await run(['status'], { terminal: true })).out,
      /^\| ENDPOINT .*\n\+-.*\n\| 127\.0\.0\.1:\d+ \| default \| 667880157b8812c8 \| 3\.7\.1 +\| 24 KiB /m,
    );
    const healthy = `${cluster.endpoint} is healthy: successfully committed proposal: took = 0ms\n`;
    assert.equal(await ok('endpoint', 'health'), healthy);
    assert.equal((await run(['endpoint', 'health'], { terminal: true })).out, healthy);
    assert.equal(await ok('member', 'list'), '667880157b8812c8, started, default, http://127.0.0.1:2380, http://127.0.0.1:2379, false\n');
  });

  /** Returns the address of a port that was just closed. */
  async function deadEndpoint(): Promise<string> {
    const server = createServer();
    const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
    await server.close({ graceMs: 0 });
    return `127.0.0.1:${port}`;
  }

  test('an unreachable endpoint is reported with a remedy and exit code 1, and the others are still shown', async () => {
    const dead = await deadEndpoint();
    const put = await run(['--endpoints', dead, 'put', 'k', 'v']);
    assert.deepEqual(
      [put.code, put.out, put.err],
      [
        1,
        '',
        `Error: cannot reach ${dead}: connection refused: start a server with "distrokv server", or specify one with --endpoints HOST:PORT\n`,
      ],
    );
    const migrate = await run(['migrate', '--dry-run', '--from', dead]);
    assert.equal(migrate.err, `Error: cannot reach ${dead}: connection refused: check that etcd runs at the endpoints of --from\n`);
    const status = await run(['--endpoints', `${dead},${cluster.endpoint}`, 'status']);
    assert.equal(status.code, 1);
    assert.match(status.out, new RegExp(`^${cluster.endpoint}, `));
    assert.equal(status.err, `Error: failed to get the status of ${dead}: connection refused\n`);
    const named = await run(['--endpoints', `http://${dead}`, 'status']);
    assert.equal(named.err, `Error: failed to get the status of http://${dead}: connection refused\n`);
    const health = await run(['--endpoints', `${dead},${cluster.endpoint}`, 'endpoint', 'health', '-w', 'json']);
    assert.equal(health.code, 1);
    assert.match(health.out, /"health":false,"took":"0ms","error":"connection refused"\},\{.*"health":true/);
  });

  test('an endpoint that accepts connections but never responds is skipped, and is not reported as having received the write', async (t) => {
    const silent = createTcpServer(() => undefined);
    await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
    t.after(() => silent.close());
    const endpoint = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
    assert.equal(await ok('--endpoints', `${endpoint},${cluster.endpoint}`, 'put', 'k', 'v'), 'OK\n');
    const put = await run(['--endpoints', endpoint, '--command-timeout', '200ms', 'put', 'k', 'v']);
    assert.equal(put.code, 1);
    assert.match(
      put.err,
      /^Error: cannot reach 127\.0\.0\.1:\d+: no connection within (180 ms: the server accepted the connection but did not complete the HTTP\/2 handshake: it is catching up, is hung or .*|200 ms: .*)\n$/,
    );
  });

  test('the legacy KVService client keeps its own output format', async () => {
    const client = async (...argv: string[]): Promise<string> => ok('client', '-addr', cluster.endpoint, ...argv);
    assert.equal(await client('-op', 'put', '-key', 'city', '-val', 'Köln'), '✓ PUT city = "Köln"\n');
    assert.equal(await client('-op=get', '-key=city'), '✓ GET city → "Köln"\n');
    assert.equal(await ok('get', 'city'), 'city\nKöln\n');
    assert.equal(await client('-op', 'delete', '-key', 'city'), '✓ DELETE city\n');
    assert.equal(await client('-op', 'get', '-key', 'city'), '✗ GET city → not found\n');
    const onTerminal = await run(['client', '-addr', cluster.endpoint, '-op', 'get', '-key', 'city'], { terminal: true });
    assert.equal(onTerminal.out, '\x1b[31m✗\x1b[39m GET city → not found\n');
    const dead = await run(['client', '-addr', await deadEndpoint(), '-op', 'put', '-key', 'k', '-val', 'v']);
    assert.equal(dead.code, 1);
    assert.match(dead.err, /^Error: PUT failed: cannot reach 127\.0\.0\.1:\d+: connection refused: /);
  });

  test('a peer port and an invalid CA file each get a specific error', async () => {
    const peers = createServer();
    const { port } = await peers.listen({ host: '127.0.0.1', port: 0 });
    const { err } = await run(['get', 'k', '--endpoints', `127.0.0.1:${port}`]);
    await peers.close({ graceMs: 0 });
    assert.match(err, /^Error: unknown service etcdserverpb\.KV: this is a peer port/);
    const badCa = await run(['get', 'k', '--cacert', new URL('../package.json', import.meta.url).pathname]);
    assert.match(badCa.err, /the CA file contains no certificates\n$/);
  });

  test('status lists members that are not upgraded on standard error, and leaves standard output unchanged', async () => {
    const before = await ok('status');
    cluster.olderMembers.push('n2', 'n3');
    const { code, out, err } = await run(['status']);
    cluster.olderMembers.length = 0;
    assert.deepEqual([code, out], [0, before]);
    assert.equal(err, 'Not upgraded yet: n2, n3. Features of the new version are unavailable until all members are upgraded.\n');
  });

  test('etcdctl flags that have no effect are accepted before or after the command', async () => {
    await ok('put', 'k', 'v', '--debug', '--max-request-bytes=100');
    const flags = [
      '--insecure-transport',
      '--keepalive-time=2s',
      '--keepalive-timeout',
      '6s',
      '--max-recv-bytes',
      '9',
      '--insecure-discovery=false',
      '--dial-timeout=0s',
    ];
    assert.equal(await ok(...flags, 'get', 'k', '--stream'), 'k\nv\n');
    assert.equal(await ok('del', 'a', 'z', '--range', ...flags), '1\n');
    const secure = await run(['--insecure-transport=false', 'get', 'k']);
    assert.equal(secure.code, 1);
    assert.match(secure.err, /^Error: cannot reach /);
    assert.match(
      (await run(['get', 'k'], { env: { ETCDCTL_INSECURE_TRANSPORT: 'no' } })).err,
      /ETCDCTL_INSECURE_TRANSPORT: invalid value "no": expected true or false/,
    );
  });

  test('member list -w json --hex prints IDs in the form that other commands accept', async () => {
    const listed = JSON.parse(await ok('member', 'list', '-w', 'json', '--hex')) as {
      header: { member_id: string };
      members: { ID: string }[];
    };
    assert.deepEqual([listed.header.member_id, listed.members[0]?.ID], ['667880157b8812c8', '667880157b8812c8']);
  });

  test('the version command prints the version and the API version', async () => {
    assert.match(await ok('version'), /^distrokv version: \d+\.\d+\.\d+\nAPI version: 3\.\d+\n$/);
  });
});
