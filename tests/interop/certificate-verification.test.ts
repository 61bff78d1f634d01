// Runs the cases in certificates/cases.ts against real processes: DistroKV on the current Node, DistroKV on the
// oldest Node, and in the soak etcd 3.7, which only confirms what the table says about etcd.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net, { type AddressInfo } from 'node:net';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import tls from 'node:tls';
import { type Setup, type Verdict, createSetups } from './certificates/cases.ts';
import type { Pem } from '../support/certificates.ts';
import { READY, distrokv, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { installEtcdHint, unless, unlessEtcd } from '../support/programs.ts';
import { isSoak } from '../support/tier.ts';

/** The HTTP/2 preface and an empty SETTINGS frame. */
const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';

const setups = await createSetups();

interface Member {
  readonly ports: { readonly client: number; readonly peer: number };
  readonly ready: Promise<void>;
  /** Rejects with the process's output when the process exits. */
  readonly failed: Promise<never>;
  readonly output: () => string;
}

/** Starts a member of a new cluster whose other members are at `peerUrls`. */
async function launch(t: TestContext, command: readonly string[], setup: Setup, peerUrls: readonly string[]): Promise<Member> {
  const cwd = temporaryDirectory();
  const { cert, key, ca, crl } = setup.files;
  for (const [name, contents] of Object.entries({ cert, key, ca, crl: crl ?? '' })) fs.writeFileSync(path.join(cwd, name), contents);
  const [client, peer] = (await freePorts(2)) as [number, number];
  const [clientUrl, peerUrl] = [client, peer].map((port) => `https://127.0.0.1:${port}`);
  const flags = [
    ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`, '--name=n0', '--data-dir=data'],
    ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
    `--initial-cluster=${[peerUrl, ...peerUrls].map((url, i) => `n${i}=${url}`).join()}`,
    ...['--', '--peer-'].flatMap((side) => [`${side}cert-file=cert`, `${side}key-file=key`, `${side}trusted-ca-file=ca`]),
    ...(crl === undefined ? [] : ['--client-crl-file=crl', '--peer-crl-file=crl']),
    ...(setup.allowedName === undefined ? [] : [`--peer-cert-allowed-cn=${setup.allowedName}`]),
  ];
  const [program = '', ...args] = command;
  const child = spawn(program, [...args, ...flags], { cwd, stdio: ['ignore', 'pipe', 'pipe'] });
  const closed = once(child, 'close');
  t.after(async () => {
    child.kill('SIGKILL');
    await closed;
    fs.rmSync(cwd, { recursive: true, force: true });
  });
  let output = '';
  const ready = new Promise<void>((resolve) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text: Buffer) => (output += text.toString()).includes(READY) && resolve());
  });
  const failed = closed.then(() => Promise.reject(new Error(`the member exited:\n${output}`)));
  failed.catch(() => undefined);
  return { ports: { client, peer }, ready, failed, output: () => output };
}

/**
 * Returns whether a port responds to a client with this certificate. A rejected client that received a session ticket
 * retries once with TLS session resumption.
 */
async function isServed(port: number, { cert, key }: Pem, maxVersion: tls.SecureVersion, session?: Buffer): Promise<boolean> {
  const options = { host: '127.0.0.1', port, cert, key, rejectUnauthorized: false, ALPNProtocols: ['h2'], maxVersion };
  const socket = tls.connect({ ...options, ...(session && { session }) }, () => socket.write(PREFACE));
  let ticket: Buffer | undefined;
  socket.on('session', (received: Buffer) => (ticket = received)).on('error', () => undefined);
  const responded = await new Promise<boolean>((resolve) => socket.on('data', () => resolve(true)).on('close', () => resolve(false)));
  socket.destroy();
  return responded || (session === undefined && ticket !== undefined && isServed(port, { cert, key }, maxVersion, ticket));
}

interface MockPeer {
  readonly url: string;
  /** Whether the member sent data after the handshake. */
  readonly isTrusted: Promise<boolean>;
}

/**
 * Starts a TLS server that presents the given certificate to a dialing member, and reports it as untrusted after
 * `attempts` failed connections. A dial can time out on a busy machine, so a peer that should be trusted allows several
 * attempts.
 */
async function mockPeer(t: TestContext, { cert, key }: Pem, attempts: number): Promise<MockPeer> {
  const secure = tls.createServer({ cert, key, ALPNProtocols: ['h2', 'http/1.1'] });
  const isTrusted = new Promise<boolean>((resolve) => {
    let failures = 0;
    const fail = (): unknown => ++failures === attempts && resolve(false);
    secure.on('tlsClientError', fail).on('secureConnection', (socket) => {
      socket.on('error', () => undefined);
      socket.on('close', fail).on('data', () => resolve(true));
    });
  });
  let isDecided = false;
  void isTrusted.then(() => (isDecided = true));
  // Later connections get no response, which keeps the member from spending CPU time on reconnects.
  const server = net.createServer((socket) =>
    isDecided ? socket.on('error', () => undefined).resume() : secure.emit('connection', socket),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return { url: `https://localhost:${(server.address() as AddressInfo).port}`, isTrusted };
}

const onPorts = (verdict: Verdict): boolean => verdict === 'accepted' || verdict === 'only on ports';
const whenDialed = (verdict: Verdict): boolean => verdict === 'accepted' || verdict === 'only when dialed';

async function check(t: TestContext, command: readonly string[], setup: Setup): Promise<void> {
  const isEtcd = command[0] === 'etcd';
  const cases = setup.cases.map(([name, presented, ours, etcd = ours]) => ({ name, presented, verdict: isEtcd ? etcd : ours }));
  const peers = await Promise.all(cases.map(({ presented, verdict }) => mockPeer(t, presented, whenDialed(verdict) ? 20 : 1)));
  const urls = peers.map(({ url }) => url);
  const dialer = await launch(t, command, setup, urls);
  if (isEtcd && setup.isRefusedByEtcd === true) return assert.rejects(dialer.failed, /PEM/);
  const dialed = await Promise.race([Promise.all(peers.map(({ isTrusted }) => isTrusted)), dialer.failed]);
  // Without a quorum etcd does not serve its client port.
  const { ports, ready, failed, output } = isEtcd ? await launch(t, command, setup, []) : dialer;
  if (isEtcd) await Promise.race([ready, failed]);
  const mismatches: string[] = [];
  for (const [i, { name, presented, verdict }] of cases.entries()) {
    const results = [
      ['client port', await isServed(ports.client, presented, 'TLSv1.3'), setup.allowedName !== undefined || onPorts(verdict)],
      ['peer port', await isServed(ports.peer, presented, 'TLSv1.3'), onPorts(verdict)],
      ['peer port with TLS 1.2', await isServed(ports.peer, presented, 'TLSv1.2'), onPorts(verdict)],
      ['dialer', dialed[i], whenDialed(verdict)],
    ] as const;
    for (const [role, actual, expected] of results)
      if (actual !== expected) mismatches.push(`${role} ${actual ? 'accepts' : 'refuses'}: ${name}`);
  }
  assert.deepEqual(mismatches, [], `${mismatches.join('\n')}\nThe member's log:\n${output()}`);
}

function checkAll(subject: string, command: readonly string[] | undefined, missing: string, checked = setups): void {
  test(`${subject} accepts and rejects certificates as the table specifies`, async (t) => {
    if (command === undefined) return t.skip(missing);
    for (const setup of checked) await t.test(setup.name, (t) => check(t, command, setup));
  });
}

// The timeouts of dials grow with the election timeout. On a busy machine, a dial that timed out would count as a refusal.
const server = [distrokv, 'server', '--election-timeout=50000'];

checkAll('a member', [process.execPath, ...server], '');
// Versions of Node differ in how they build certificate chains, which is the subject of the first setup.
const otherSetups = isSoak ? setups : setups.slice(0, 1);
checkAll(
  'a member on the oldest Node',
  unless('oldest-node') ? undefined : ['oldest-node', ...server],
  unless('oldest-node') || '',
  otherSetups,
);
if (isSoak) checkAll('etcd', unlessEtcd('3.7') ? undefined : ['etcd'], installEtcdHint('3.7'));
