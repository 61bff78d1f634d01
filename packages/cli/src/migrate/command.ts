// Defines the `migrate` command. Its handler is imported on demand.
import type { Command } from 'commander';
import type { Host } from '../host.ts';
import { addIdentityOptions } from '../snapshot/identity-options.ts';
import type { MigrateFlags } from './migrate.ts';

export function addMigrateCommand(program: Command, host: Host): void {
  const migrate = program
    .command('migrate')
    .description('move a running etcd to DistroKV, keeping its revisions, leases and users')
    .option('--from <endpoints>', 'endpoints of etcd 3.5 to 3.7; --user, --cacert, --cert and --key apply to them');
  addIdentityOptions(migrate)
    .option('--dry-run', 'report what would not carry over, and the disk space that is needed')
    .option('--fence', 'make etcd reject writes, upon which every running migration cuts over')
    .option('--unfence', 'make etcd accept writes again')
    .option('--cutover', 'cut over now without changing etcd, whose clients must be disconnected')
    .addHelpText('after', '\nRun it for each new member. When all of them report "ready", run it once more with only --from and --fence.\n')
    .action(async (flags: MigrateFlags) => {
      const [{ runMigrate }, { readGlobals }] = await Promise.all([import('./migrate.ts'), import('../client/globals.ts')]);
      await runMigrate(host, readGlobals(migrate, host), flags);
    });
}
