// Implements `distrokv cluster`, which runs several members on this machine as separate processes and merges their
// logs. When one member exits, the others keep running, as they would on separate machines.
import { CommandError } from '../errors.ts';
import { type Host, usesColor } from '../host.ts';
import { isPortFree } from '../ports.ts';
import { readyLine, quickStartHints } from '../server/announce.ts';
import { version } from 'distrokv/internal/version';
import { type MemberProcess, startMemberProcess } from './member-process.ts';
import { type ClusterOptions, planCluster, type PlannedMember, rejoinFlags } from './plan.ts';
import { Printer } from './printer.ts';

/** How long a member may take to stop gracefully before it is killed. */
const graceMs = 10_000;
const slowStartMs = 10_000;

/**
 * Resolves when all members have exited after a stop request. Throws CommandError if a port is in use or all members
 * exit on their own.
 */
export async function runCluster(host: Host, options: ClusterOptions): Promise<void> {
  const plan = planCluster(options);
  await checkPortsFree(plan);
  const { isTerminal } = host.stdout;
  const isQuiet = isTerminal && options.logLevel === undefined;
  const print = new Printer(host, isQuiet);
  host.enterServerMode((error) => print.cluster(String(error)));
  print.cluster(`DistroKV ${version}: ${plan.length} members on this machine, data in ${options.dataDirectory}`);
  const members = new Map(plan.map((planned, i) => [planned, start(host, planned, (line) => print.member(planned.name, i, line))]));
  let stopping = false;
  const seeLog = isQuiet ? 'see its log with --log-level info' : 'see its log';
  for (const [{ name }, member] of members) {
    const timer = setTimeout(() => {
      print.endStart();
      print.cluster(`${name} is not ready after ${slowStartMs / 1000} s: ${seeLog}, or check the CPU load`);
    }, slowStartMs);
    void Promise.race([member.ready, member.exited]).then(() => clearTimeout(timer));
  }
  host.onStopRequest(() => {
    stopping = true;
    print.stopping();
    for (const member of members.values()) member.stop(graceMs);
  });
  void Promise.all([...members.values()].map((member) => member.ready)).then(() => {
    print.endStart();
    const serves = ({ name, clientPort }: PlannedMember): string => `${name} serves clients on 127.0.0.1:${clientPort}`;
    if (isTerminal) for (const [planned, { pid }] of members) print.cluster(`${serves(planned)}, process ID ${pid}`);
    else {
      print.cluster(plan.map(serves).join(', '));
      print.cluster(`process IDs: ${[...members].map(([{ name }, { pid }]) => `${name} is ${pid}`).join(', ')}`);
    }
    print.cluster(readyLine);
    for (const line of quickStartHints(`127.0.0.1:${plan[0]?.clientPort}`, true, isTerminal).trimEnd().split('\n')) print.cluster(line);
    print.cluster('press Ctrl-C to stop all members');
  });
  let running = plan.length;
  await Promise.all(
    [...members].map(async ([planned, member]) => {
      const exitReason = await member.exited;
      running--;
      if (!stopping) print.cluster(describeExit(planned, exitReason, running, plan.length, member.hasLostData));
    }),
  );
  if (!stopping) throw new CommandError('failed', 'all members have exited');
}

async function checkPortsFree(plan: readonly PlannedMember[]): Promise<void> {
  const ports = plan.flatMap(({ clientPort, peerPort }) => [clientPort, peerPort]);
  const free = await Promise.all(ports.map((port) => isPortFree(port, '127.0.0.1')));
  const busy = ports.filter((_, i) => !free[i]);
  if (busy.length > 0)
    throw new CommandError(
      'failed',
      `port ${busy.join(', ')} already in use; stop the process that listens there (another cluster?), or choose other ports with --base-port`,
    );
}

/** Starts a member without the DISTROKV_* and ETCD_* environment variables, which are meant for a single server. */
function start(host: Host, planned: PlannedMember, onLine: (line: string) => void): MemberProcess {
  const inherited = Object.entries(host.env).filter(([name]) => !/^(DISTROKV|ETCD)_/.test(name));
  const color = usesColor(host.stdout, host.env) ? { FORCE_COLOR: '1' } : { NO_COLOR: '1' };
  return startMemberProcess({ args: planned.args, env: { ...Object.fromEntries(inherited), ...color }, onLine });
}

/**
 * Describes a member's exit and gives the command that restarts it, or that rejoins it as a new member if its data is
 * lost.
 */
export function describeExit(planned: PlannedMember, exitReason: string, running: number, nodes: number, hasLostData = false): string {
  const quorum = running > nodes / 2 ? 'quorum is intact' : 'quorum is lost';
  const command = `npx distrokv ${planned.args.join(' ')}`;
  const remedy = hasLostData
    ? `Move ${planned.dataDirectory} aside, then rejoin it as a new member with: ${command} ${rejoinFlags}`
    : `Restart it with: ${command}`;
  return `${planned.name} ${exitReason}: ${running} of ${nodes} members are running, ${quorum}. ${remedy}`;
}
