// The incidents of the `fleet` benchmark. Each starts with its phase, and resolves with the function that ends it.
import { execFileSync } from 'node:child_process';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { secondsSince, sleep } from '../../lib/async.mjs';
import { startProcess } from '../../lib/processes.mjs';
import { slowSyncsCommand } from '../../lib/slow-syncs.mjs';

const SLOW_SYNC_MS = 200;
export const HUNG_SYNC_MS = 10_000;
/** How far into its phase the leader is stopped. */
const STOP_AFTER_MS = 1000;

/** The firewall rules of `cut-…` must not reach a real network. Setting them, and the members' groups, needs root. */
export const canCutOff = process.getuid?.() === 0 && Object.keys(networkInterfaces()).join() === 'lo';

/** The group that a member runs in, by which the firewall tells its sockets from the others'. */
export const groupOf = ({ peerPort }) => peerPort;

const onEachRole = (name, incident) =>
  Object.fromEntries(
    ['follower', 'leader'].map((role) => [`${name}-${role}`, async (cluster) => incident(cluster, await cluster.findMember(role))]),
  );

/** @type {Record<string, (cluster: import('./cluster.mjs').Cluster) => Promise<() => unknown>>} */
export const incidents = {
  ...onEachRole('slow', (cluster, member) => delaySyncs(cluster, member, SLOW_SYNC_MS)),
  ...onEachRole('hung', (cluster, member) => delaySyncs(cluster, member, HUNG_SYNC_MS)),
  ...onEachRole('starved', (_, member) => starve(member)),
  ...onEachRole('cut', cutOff),
  async 'restart-leader'(cluster) {
    const leader = await cluster.findMember('leader');
    const restarted = stopSoon(leader, 'SIGTERM').then(() => cluster.restart(leader));
    return () => restarted;
  },
  async 'kill-leader'(cluster) {
    const leader = await cluster.findMember('leader');
    const killed = stopSoon(leader, 'SIGKILL');
    return () => killed.then(() => cluster.restart(leader));
  },
  async 'kill-all'(cluster) {
    const startMs = performance.now();
    const restarts = cluster.members.map((member) => member.stop('SIGKILL').then(() => cluster.restart(member).ready()));
    const served = Promise.all(restarts).then(() => ({ jobSeconds: secondsSince(startMs) }));
    return () => served;
  },
};

const stopSoon = (member, signal) => sleep(STOP_AFTER_MS).then(() => member.stop(signal));

export function delaySyncs({ directory }, { pid }, ms) {
  const tracer = startProcess(slowSyncsCommand(pid, ms), join(directory, 'strace.log'));
  return async () => {
    // strace exits at once if it may not attach.
    await tracer.assertRunning();
    await tracer.stop();
  };
}

/** Stops and continues a member in turn, as a CPU limit does. */
export function starve({ pid }, { stoppedMs = 190, runningMs = 10 } = {}) {
  const turns = [
    ['SIGSTOP', stoppedMs],
    ['SIGCONT', runningMs],
  ];
  let isOver = false;
  const loop = async () => {
    for (let i = 0; !isOver || i % turns.length !== 0; i++) {
      const [signal, ms] = turns[i % turns.length];
      process.kill(pid, signal);
      await sleep(ms);
    }
  };
  const looping = loop();
  return () => {
    isOver = true;
    return looping;
  };
}

/**
 * Drops the packets between a member and its peers. Clients still reach it. The kernel lets them pass again after
 * `limitMs`, which is exact even on a busy machine.
 */
export function cutOff({ members, addresses }, member, limitMs = 3_600_000) {
  const address = addresses[members.indexOf(member)];
  const ports = `{ ${addresses.map(({ peerPort }) => peerPort).join(', ')} }`;
  // The port names the table and the mark, so that several clusters can each have a member cut off.
  const [table, mark] = [`cut${address.peerPort}`, address.peerPort];
  const marks = `meta skgid ${groupOf(address)} tcp dport ${ports} ct mark set ${mark}; tcp dport ${address.peerPort} ct mark set ${mark}`;
  const output = `chain out { type filter hook output priority 0; ${marks}; }`;
  const dropped = `set dropped { type mark; flags timeout; elements = { ${mark} timeout ${limitMs}ms }; }`;
  const input = 'chain in { type filter hook input priority 0; ct mark @dropped drop; }';
  // This table stays. Without it, the kernel would miss a handshake that ends between two cuts, and not mark that connection.
  const tracking = 'table inet tracking { chain in { type filter hook input priority 1; ct state invalid counter; }; }';
  execFileSync('nft', ['-f', '-'], { input: `${tracking}\ntable inet ${table} { ${dropped}; ${output}; ${input}; }\n` });
  return () => void execFileSync('nft', ['delete', 'table', 'inet', table]);
}
