// Defines the `cluster` command.
import type { Command } from 'commander';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';

const examples = `
By default, the client/peer ports are 2379/2380 for node1, 22379/22380 for node2, 32379/32380 for node3, and so on.
With --base-port 7000, they are 7000/7001, 7002/7003 and 7004/7005. An existing cluster can be restarted on other ports.

Examples:
  distrokv cluster
  distrokv cluster --nodes 5 --data-dir /tmp/five
`;

interface ClusterFlags {
  readonly nodes: string;
  readonly dataDir: string;
  readonly basePort?: string;
  readonly logLevel?: string;
}

export function addClusterCommand(program: Command, host: Host): void {
  program
    .command('cluster')
    .description('run a local multi-member cluster for development, one process per member')
    .configureHelp({ showGlobalOptions: false })
    .option('--nodes <n>', 'number of members, from 1 to 5; an odd number is recommended', '3')
    .option('--data-dir <dir>', "parent directory of the members' data directories", 'cluster.distrokv')
    .option('--base-port <port>', 'first of a range of consecutive ports to use (default: 2379 and 2380, 22379 and 22380, and so on)')
    .option('--log-level <level>', 'log level of the members (default: info, of which a terminal shows only leader changes)')
    .addHelpText('after', examples)
    .action(async (flags: ClusterFlags) => {
      const { runCluster } = await import('./run.ts');
      await runCluster(host, {
        nodes: wholeNumber(flags.nodes, '--nodes'),
        dataDirectory: flags.dataDir,
        basePort: flags.basePort === undefined ? undefined : wholeNumber(flags.basePort, '--base-port'),
        logLevel: flags.logLevel,
      });
    });
}

function wholeNumber(text: string, flag: string): number {
  if (!/^\d{1,6}$/.test(text)) throw usage(`${flag}: ${JSON.stringify(text)} is not a non-negative integer`);
  return Number(text);
}
