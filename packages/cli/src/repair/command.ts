// Defines the `repair` command. Its implementation is imported only when it runs.
import type { Command } from 'commander';
import type { Host } from '../host.ts';

const examples = `
Use this command when the only member of a cluster has a corrupt store or Raft log. The member must be stopped. The
command reports what is recoverable and what may be lost, and asks for confirmation before it replaces anything. The old
files are kept in DIR/damaged.

In a multi-member cluster, recover the member from its peers instead: move its data directory aside, and start it with
--initial-cluster-state existing --rejoin.

Examples:
  distrokv repair default.distrokv
  distrokv repair default.distrokv --yes
`;

export function addRepairCommand(program: Command, host: Host): void {
  program
    .command('repair')
    .description('recover a single-member cluster whose store or Raft log is corrupt')
    .argument('<dir>', 'data directory of the member')
    .option('--yes', 'skip the confirmation prompt; required when not running in a terminal')
    .configureHelp({ showGlobalOptions: false })
    .addHelpText('after', examples)
    .action(async (directory: string, { yes = false }: { readonly yes?: boolean }) => {
      const { runRepair } = await import('./run.ts');
      await runRepair(host, directory, yes);
    });
}
