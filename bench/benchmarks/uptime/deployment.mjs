// The cluster of `uptime`, with mutual TLS, authentication, encrypted backups and the audit log, and its incidents.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { join } from 'node:path';
import { moveLeader } from 'distrokv';
import { sleep } from '../../lib/async.mjs';
import { allocateAddresses, createMutualTls, startCluster, startMember } from '../../lib/cluster.mjs';
import { status } from '../../lib/rpc.mjs';

const ROOT_PASSWORD = 'root-secret';
/** Longer than any election timeout. */
const PAUSE_MS = 3000;
/** The only member that is ever restarted. The other two keep whatever they leak until the end. */
export const RESTARTED = 2;

/** Everything that is retained is retained briefly, so that it reaches its steady size early in the run. */
function flagsOf(directory, name) {
  return {
    'memory-limit': '256MiB',
    'auto-compaction-retention': '1m',
    'corrupt-check-time': '2m',
    'root-password-file': join(directory, 'root-password'),
    'auth-token-ttl': 60,
    'bcrypt-cost': 4,
    'backup-to': join(directory, 'backup'),
    'backup-key-file': join(directory, 'backup-key'),
    'backup-every': '3m',
    'backup-keep': '6m',
    'audit-log-dir': join(directory, `${name}-audit`),
    'audit-log-max-size': '1MiB',
    'audit-log-max-files': 2,
    'log-level': 'warn',
  };
}

export async function startDeployment(command, directory) {
  await using cleanup = new AsyncDisposableStack();
  fs.writeFileSync(join(directory, 'root-password'), ROOT_PASSWORD);
  fs.writeFileSync(join(directory, 'backup-key'), randomBytes(32).toString('hex'));
  const tls = createMutualTls(directory, 'root');
  const peers = await allocateAddresses(3);
  const flags = ({ name }) => flagsOf(directory, name);
  const cluster = cleanup.use(await startCluster(command, { addresses: peers, directory, flags, tls }));
  const { members, endpoints } = cluster;
  const access = { endpoints, tls: { ca: tls.client.ca, ...tls.client.identity }, rootPassword: ROOT_PASSWORD };
  cleanup.defer(() => members[RESTARTED].stop('SIGKILL'));

  async function lead(i) {
    using channel = members[i].connect();
    const { header, leader } = await status(channel);
    if (leader !== header.memberId)
      await moveLeader({ endpoints, tls: access.tls, username: 'root', password: ROOT_PASSWORD, to: header.memberId });
  }

  async function restart(signal) {
    await lead(RESTARTED);
    await members[RESTARTED].stop(signal);
    const address = peers[RESTARTED];
    members[RESTARTED] = startMember(command, { directory, address, peers, flags: flags(address), tls });
    await members[RESTARTED].ready();
  }

  async function pause(i) {
    await lead(i);
    process.kill(members[i].pid, 'SIGSTOP');
    await sleep(PAUSE_MS);
    process.kill(members[i].pid, 'SIGCONT');
  }

  const resources = cleanup.move();
  return {
    members,
    access,
    /** Each of them strikes a leader, and so causes an election. */
    incidents: [() => restart('SIGTERM'), () => pause(0), () => restart('SIGKILL'), () => pause(1)],
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}
