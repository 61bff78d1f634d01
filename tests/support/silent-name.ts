// The program of `cluster/silent-name.test.ts`, which runs it in network, mount and PID namespaces of its own. It prints what
// it has observed as one line of JSON, and then waits to be killed.
//
// Of three members, n1 is found through a search domain, and n2 in /etc/hosts. n3 never starts, and DNS is silent about its
// name. n2 joins after that has begun. A second cluster finds the same three names in SRV records, whose own name needs the
// search domain too.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { createServer } from 'node:http';
import path from 'node:path';
import { messageOf } from '@distrokv/base';
import { createClient } from '@distrokv/client';
import { connect } from '@distrokv/kv';
import { Distrokv, type Exit, READY } from './cluster.ts';
import { startDnsServer } from './dns-server.ts';
import { waitUntil } from './wait.ts';

export interface Observations {
  /** The log line of n1 about n3. */
  readonly memberLog: string;
  /** The error of a store whose only endpoint is n3. */
  readonly sdkError: string;
  /** What a store whose first endpoint is n3 has written and read back. */
  readonly value: string | undefined;
  /** The URL of a request of the cluster's backup, made while n3 was being looked up. */
  readonly backupRequest: string;
  /** The output of a command whose backup target is at n3. */
  readonly backupError: string;
  /** What a command prints that finds the second cluster in SRV records, and how it exits. */
  readonly discovered: readonly [string, Exit];
  /** How a member of that cluster exits on SIGTERM, while it is looking up n3. */
  readonly stopped: Exit;
  /** The output of a member and of a command whose SRV records get no answer. */
  readonly silentServices: readonly string[];
}

const directory = process.argv[2] as string;
const S3_PORT = 9000;
const s3At = (host: string): NodeJS.ProcessEnv => ({
  AWS_ENDPOINT_URL: `http://${host}:${S3_PORT}`,
  AWS_ACCESS_KEY_ID: 'id',
  AWS_SECRET_ACCESS_KEY: 'secret',
  AWS_REGION: 'us-east-1',
});

function replace(file: string, text: string): void {
  const copy = path.join(directory, path.basename(file));
  fs.writeFileSync(copy, text);
  execFileSync('mount', ['--bind', copy, file]);
}

function startMember(n: number, members: readonly number[]): Distrokv {
  const flags = {
    name: `n${n}`,
    'data-dir': path.join(directory, `n${n}`),
    'listen-client-urls': `http://127.0.0.1:${n}2379`,
    'listen-peer-urls': `http://127.0.0.1:${n}2380`,
    'initial-advertise-peer-urls': `http://n${n}:${n}2380`,
    'initial-cluster': members.map((i) => `n${i}=http://n${i}:${i}2380`).join(),
    'initial-cluster-state': members.length > 1 ? 'existing' : 'new',
    'max-learners': 2,
    'backup-to': 's3://bucket/prefix',
  };
  return new Distrokv(['server', ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)], { env: s3At('s3') });
}

/** n1 advertises its name, and n2 its address. */
function discoverMember(n: number, domain: string): Distrokv {
  const flags = {
    name: `s${n}`,
    'data-dir': path.join(directory, `s${n}`),
    'listen-client-urls': `http://127.0.0.1:${n}3379`,
    'listen-peer-urls': `http://127.0.0.1:${n}3380`,
    'initial-advertise-peer-urls': `http://${n === 1 ? 'n1.cluster.test' : '127.0.0.1'}:${n}3380`,
    'discovery-srv': domain,
  };
  return new Distrokv(['server', ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)]);
}

async function observeServices(): Promise<Pick<Observations, 'discovered' | 'stopped' | 'silentServices'>> {
  const waiting = [discoverMember(4, 'n3'), new Distrokv(['get', 'key', '--discovery-srv=n3'])];
  const members = [discoverMember(1, 'kv'), discoverMember(2, 'kv')] as const;
  await Promise.all([
    ...members.map((each) => each.waitForOutput(READY)),
    ...waiting.map((each) => each.waitForOutput('has not returned')),
  ]);
  const put = new Distrokv(['put', 'key', 'value', '--discovery-srv=kv', '--dial-timeout=10s', '--command-timeout=1h']);
  const exit = await put.exited;
  return { discovered: [put.output, exit], stopped: await members[0].kill('SIGTERM'), silentServices: waiting.map(({ output }) => output) };
}

execFileSync('ip', ['link', 'set', 'lo', 'up']);
// Each attempt waits for 30 s, so that a lookup that waits behind those of n3 outlasts the test.
replace('/etc/resolv.conf', `${'nameserver 127.0.0.1\n'.repeat(3)}search cluster.test\noptions timeout:30 attempts:5\n`);
replace('/etc/hosts', '127.0.0.1 localhost n2\n');
const targetsAt = (port: number): string[] => [`n3.cluster.test:3${port}`, `n1.cluster.test:1${port}`, `n2:2${port}`];
await startDnsServer({
  hosts: ['n1.cluster.test', 's3.cluster.test'],
  services: { '_etcd-server._tcp.kv.cluster.test': targetsAt(3380), '_etcd-client._tcp.kv.cluster.test': targetsAt(3379) },
  silent: 'n3',
});
// It shows a first start that it is empty. After that it never responds, so the backup keeps trying.
const s3 = createServer().listen(S3_PORT, '127.0.0.1');
s3.once('request', (_, response) => response.end('<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>'));

const n1 = startMember(1, [1]);
const list = new Distrokv(['backup', 'list', 's3://bucket/prefix'], { env: { ...s3At('n3'), RES_OPTIONS: 'timeout:1 attempts:1' } });
// Two attempts would take both of libuv's threads for lookups.
const failures = await Promise.all([1, 2].map(() => connect('n3:32379').then(() => 'connected', messageOf)));
await n1.waitForOutput(READY);
const operator = createClient({ endpoints: ['n1:12379'], requestTimeoutMs: 600_000, waitsOutOutages: true });
// Only a client that has had a response waits out a slow member.
await waitUntil('n1 responds', () => operator.memberList(), { retryOn: /./ });
await operator.memberAdd(['http://n3:32380'], { learner: true });
await n1.waitForOutput('"target":"n3:32380"');
await operator.memberAdd(['http://n2:22380'], { learner: true });
const backupRequest = once(s3, 'request').then(([request]) => (request as { url: string }).url);
s3.closeAllConnections();
await startMember(2, [3, 1, 2]).waitForOutput(READY);
const kv = await connect(['n3:32379', 'n1:12379'], { connectTimeout: '1h', requestTimeout: '1h' });
await kv.set('key', 'value');
await list.exited;

const observations: Observations = {
  memberLog: n1.output.split('\n').find((line) => line.includes('"target":"n3:32380"')) ?? '',
  sdkError: failures[0] as string,
  value: await kv.get('key'),
  backupRequest: await backupRequest,
  backupError: list.output,
  ...(await observeServices()),
};
process.stdout.write(`${JSON.stringify(observations)}\n`);
