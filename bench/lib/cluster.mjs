// Starts clusters on this machine. DistroKV and etcd accept the same flags, so one launcher serves both.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { waitFor } from './async.mjs';
import { freePort, loopbackUrl } from './network.mjs';
import { command, integer, list } from './options.mjs';
import { startProcess, temporaryDirectory, toFlags } from './processes.mjs';
import { isListening, memoryMiB } from './procfs.mjs';
import { openChannel, range, status } from './rpc.mjs';
import { sum } from './statistics.mjs';

/** @typedef {{ name: string, clientPort: number, peerPort: number, peerUrl: string, gid?: number }} Address */
/** @typedef {ReturnType<typeof startMember>} Member */
/** @typedef {{ servers: ('distrokv' | 'etcd')[], distrokv: string[], etcd: string[] }} ComparisonSettings */

/** The `distrokv` executable of this checkout. */
export const DISTROKV_BIN = fileURLToPath(new URL('../../bin/distrokv.mjs', import.meta.url));
export const DISTROKV_SERVER = [process.execPath, DISTROKV_BIN, 'server'];

/** Declares the `--distrokv` option. `flags` are part of its default. */
export function distrokvOption(...flags) {
  return command(
    'command that starts a DistroKV member',
    [...DISTROKV_SERVER, ...flags],
    ['node bin/distrokv.mjs server', ...flags].join(' '),
  );
}

/** The options of a benchmark that compares the two servers. `options[server]` is the command for each of `servers`. */
export const comparisonOptions = {
  servers: list('servers to measure', ['distrokv', 'etcd']),
  distrokv: distrokvOption(),
  etcd: command('command that starts an etcd member', ['etcd']),
};

export const membersOption = integer('cluster size', 1);

/**
 * Measures one server at a time, and yields each round as an object with every server's result. The order is reversed
 * after every round, so that drift in the machine's speed affects both alike.
 */
export async function* pairedRounds({ servers, rounds }, measure) {
  for (let i = 0; i < rounds; i++) {
    const round = Object.fromEntries(servers.map((server) => [server, undefined]));
    for (const server of i % 2 === 0 ? servers : servers.toReversed()) round[server] = await measure(server);
    yield round;
  }
}

/** Like `pairedRounds`, but returns the results of all rounds by server. */
export async function alternateServers(settings, measure) {
  const rounds = await Array.fromAsync(pairedRounds(settings, measure));
  return Object.fromEntries(settings.servers.map((server) => [server, rounds.map((round) => round[server])]));
}

/** Creates one self-signed certificate in `directory`, which serves as CA, server, peer and client. */
export function createMutualTls(directory) {
  const [certFile, keyFile] = [join(directory, 'cert.pem'), join(directory, 'key.pem')];
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench -days 1 -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', [...request.split(' '), '-keyout', keyFile, '-out', certFile], { stdio: 'pipe' });
  const flags = Object.entries({ 'cert-file': certFile, 'key-file': keyFile, 'trusted-ca-file': certFile, 'client-cert-auth': true });
  const [cert, key] = [certFile, keyFile].map((file) => fs.readFileSync(file));
  return {
    flags: Object.fromEntries([...flags, ...flags.map(([name, value]) => [`peer-${name}`, value])]),
    client: { ca: cert, identity: { cert, key } },
  };
}

/** Chooses names and ports for `count` members. To route peer traffic through a proxy, overwrite `peerUrl`. */
export async function allocateAddresses(count) {
  const addresses = [];
  for (let i = 1; i <= count; i++) {
    const [clientPort, peerPort] = [await freePort(), await freePort()];
    addresses.push({ name: `n${i}`, clientPort, peerPort, peerUrl: loopbackUrl(peerPort) });
  }
  return addresses;
}

/**
 * Starts one member, with its data in `directory/NAME`, and returns without waiting for it. Disposal kills it.
 *
 * @param {string[]} serverCommand
 * @param {object} options
 * @param {string} options.directory
 * @param {Address} options.address May have a `gid`, the group to run in.
 * @param {Address[]} [options.peers] The addresses of the initial cluster, including this member's.
 * @param {object} [options.flags] Flags that add to or replace the defaults.
 * @param {ReturnType<typeof createMutualTls>} [options.tls] Secures client and peer connections.
 */
export function startMember(serverCommand, { directory, address, peers = [address], flags = {}, tls }) {
  const { name, clientPort, peerPort, peerUrl, gid } = address;
  const secured = (url) => (tls === undefined ? url : url.replace(/^http:/, 'https:'));
  const args = toFlags({
    name,
    'data-dir': join(directory, name),
    'listen-client-urls': secured(loopbackUrl(clientPort)),
    'advertise-client-urls': secured(loopbackUrl(clientPort)),
    'listen-peer-urls': secured(loopbackUrl(peerPort)),
    'initial-advertise-peer-urls': secured(peerUrl),
    'initial-cluster': peers.map((peer) => `${peer.name}=${secured(peer.peerUrl)}`).join(','),
    'quota-backend-bytes': 32 * 2 ** 30,
    'log-level': 'error',
    ...tls?.flags,
    ...flags,
  });
  fs.mkdirSync(directory, { recursive: true });
  const child = startProcess([...serverCommand, ...args], join(directory, `${name}.log`), {}, gid);
  const endpoint = `127.0.0.1:${clientPort}`;
  const connect = () => openChannel(endpoint, { tls: tls?.client });

  /** Resolves when the member serves a linearizable read. @param {number} [timeoutMs] */
  async function ready(timeoutMs) {
    using channel = connect();
    const canRead = () => range(channel, { key: Buffer.from('ready') }, { timeoutMs: 2000 }).catch(() => false);
    await child.waitWhileRunning(`member ${name} to become ready`, () => isListening(child.pid, clientPort) && canRead(), { timeoutMs });
  }

  return { ...child, name, endpoint, connect, ready };
}

/**
 * Starts a cluster and waits until every member is ready. Disposal kills the members; `stop` shuts them down cleanly.
 *
 * @param {string[]} serverCommand
 * @param {object} [options]
 * @param {number} [options.size]
 * @param {string} [options.directory] May hold the data of an earlier run. The default is a temporary directory in `parent`.
 * @param {string} [options.parent]
 * @param {Address[]} [options.addresses] The default is `size` newly allocated addresses.
 * @param {object} [options.flags] Flags that add to or replace the defaults of every member, or a function from an address to them.
 * @param {ReturnType<typeof createMutualTls>} [options.tls] As for `startMember`.
 * @param {(members: Member[]) => void} [options.onSpawn] Receives the members as soon as their processes exist.
 */
export async function startCluster(serverCommand, { size = 1, addresses, directory, parent, flags, tls, onSpawn } = {}) {
  await using cleanup = new AsyncDisposableStack();
  directory ??= cleanup.use(temporaryDirectory(parent)).path;
  const peers = addresses ?? (await allocateAddresses(size));
  const flagsOf = typeof flags === 'function' ? flags : () => flags;
  const start = (address) => startMember(serverCommand, { directory, address, peers, flags: flagsOf(address), tls });
  /** @type {Member[]} */
  const members = peers.map((address) => cleanup.use(start(address)));
  onSpawn?.(members);
  await Promise.all(members.map((member) => member.ready()));
  const resources = cleanup.move();
  return {
    members,
    directory,
    endpoints: members.map(({ endpoint }) => endpoint),
    /** The memory of all members together. `kind` is `rss` or `anonymous`. */
    memoryMiB: (kind = 'rss') => sum(members.map(({ pid }) => memoryMiB(pid)[kind])),
    /** Returns the first member whose role is `leader` or `follower`. */
    findMember: (role) => waitFor(`a ${role}`, () => findMember(members, role), { timeoutMs: 5000, intervalMs: 100 }),
    stop: (signal) => Promise.all(members.map((member) => member.stop(signal))),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** Returns all endpoints of a cluster, starting with that of a `leader` or a `follower`. */
export async function endpointsFrom(cluster, role) {
  return [...new Set([(await cluster.findMember(role)).endpoint, ...cluster.endpoints])];
}

/** Returns the highest disk use of a member, and the highest resident memory of a member since it started. */
export function footprint({ directory, members }) {
  return {
    diskGB: Math.max(...members.map(({ name }) => allocatedBytes(join(directory, name)))) / 1e9,
    peakMiB: Math.max(...members.map(({ pid }) => memoryMiB(pid).peak)),
  };
}

/** Counts hard links once. Files may come and go meanwhile. */
function allocatedBytes(path, seen = new Set()) {
  try {
    const stats = fs.statSync(path);
    if (stats.isDirectory()) return fs.readdirSync(path).reduce((total, name) => total + allocatedBytes(join(path, name), seen), 0);
    if (seen.has(stats.ino)) return 0;
    seen.add(stats.ino);
    return stats.blocks * 512;
  } catch (error) {
    if (error.code === 'ENOENT') return 0;
    throw error;
  }
}

async function findMember(members, role) {
  for (const member of members) {
    using channel = member.connect();
    const { header, leader } = await status(channel);
    if ((header.memberId === leader) === (role === 'leader')) return member;
  }
  return undefined;
}
