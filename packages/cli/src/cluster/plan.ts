// Computes the name, ports, data directory and command line of each member of a local cluster. It performs no I/O.
import { join } from 'node:path';
import { usage } from '../errors.ts';

export interface ClusterOptions {
  readonly nodes: number;
  readonly dataDirectory: string;
  /**
   * The first of a range of consecutive ports. If undefined, members use 2379 and 2380, 22379 and 22380, 32379 and
   * 32380, and so on.
   */
  readonly basePort: number | undefined;
  readonly logLevel: string | undefined;
}

export interface PlannedMember {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly dataDirectory: string;
  /** The `distrokv` arguments that start this member. They are also printed for the user to paste. */
  readonly args: readonly string[];
}

const maxNodes = 5;
/**
 * The flags with which a member that lost its data rejoins as a new member. Its final error message contains them too,
 * which is how the parent detects the loss.
 */
export const rejoinFlags = '--initial-cluster-state existing --rejoin';

/** Throws CommandError `usage` if the member count or the base port is out of range. */
export function planCluster(options: ClusterOptions): PlannedMember[] {
  const { nodes, basePort } = options;
  if (!(nodes >= 1 && nodes <= maxNodes)) throw usage(`--nodes: must be between 1 and ${maxNodes}`);
  const lastBasePort = 65_536 - 2 * nodes;
  if (basePort !== undefined && !(basePort >= 1 && basePort <= lastBasePort))
    throw usage(`--base-port: must be between 1 and ${lastBasePort}`);
  const members = Array.from({ length: nodes }, (_, i) => {
    const first = basePort === undefined ? 2379 + (i === 0 ? 0 : (i + 1) * 10_000) : basePort + 2 * i;
    const name = `node${i + 1}`;
    return { name, clientPort: first, peerPort: first + 1, dataDirectory: join(options.dataDirectory, name) };
  });
  const initialCluster = members.map(({ name, peerPort }) => `${name}=${url(peerPort)}`).join();
  return members.map((member) => ({ ...member, args: argumentsOf(member, initialCluster, options) }));
}

function argumentsOf(member: Omit<PlannedMember, 'args'>, initialCluster: string, options: ClusterOptions): string[] {
  const flags: [string, string][] = [
    ['--name', member.name],
    ['--data-dir', member.dataDirectory],
    ['--listen-client-urls', url(member.clientPort)],
    ['--listen-peer-urls', url(member.peerPort)],
    ['--initial-cluster', initialCluster],
    ['--initial-cluster-token', 'distrokv-local'],
  ];
  if (options.logLevel !== undefined) flags.push(['--log-level', options.logLevel]);
  return ['server', ...flags.flat()];
}

function url(port: number): string {
  return `http://127.0.0.1:${port}`;
}
