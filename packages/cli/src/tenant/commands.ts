// Defines the `tenant` command. Handlers are imported on demand.
import { type Command, Option } from 'commander';
import { globalsOf } from '../client/commands.ts';
import type { Host } from '../host.ts';
import type { TenantFlags } from './add.ts';

/** The flags of a new tenant. They are not commander's defaults, because an existing tenant keeps what it has. */
const DEFAULTS = {
  bytes: '256MiB',
  keys: '1000000',
  rate: '1000',
  writeRate: '4MiB',
  leases: '1000',
  leaseTtl: '720h',
  watches: '1000',
} as const;

const addHelp = `
Creates a user and a role of that name, gives them the prefix, and sets a quota and limits. Running it again completes
what is missing, and changes only what its flags name. Every limit but --rate and --burst can be "unlimited".

Examples:
  distrokv tenant add shop
  distrokv tenant add search --prefix teams/search/ --bytes 1GiB --no-password
  distrokv tenant add shop --rate 5000     changes only the rate
`;

export function addTenantCommands(program: Command, host: Host): void {
  const tenant = program.command('tenant').description('give a team its own user, prefix, quota and limits');
  tenant
    .command('add')
    .description('create a tenant, or change its limits')
    .argument('<name>', 'NAME or NAME:PASSWORD; prompts for the password of a new user if it is omitted')
    .option('--prefix <prefix>', 'key prefix that the tenant may read and write (default: NAME/)')
    .option('--bytes <size>', `limit on the live keys and values (default: ${DEFAULTS.bytes})`)
    .option('--keys <n>', `limit on the number of keys (default: ${DEFAULTS.keys})`)
    .option('--rate <n>', `requests per second that each member allows (default: ${DEFAULTS.rate})`)
    .option('--burst <n>', 'requests that may be sent at once after a pause (default: the rate)')
    .option('--write-rate <size>', `bytes per second that each member lets the tenant write (default: ${DEFAULTS.writeRate})`)
    .option('--leases <n>', `limit on the number of leases (default: ${DEFAULTS.leases})`)
    .option('--lease-ttl <time>', `limit on the TTL of a lease (default: ${DEFAULTS.leaseTtl})`)
    .option('--watches <n>', `limit on the watches on each member (default: ${DEFAULTS.watches})`)
    .option('--new-user-password <text>', 'password of the user')
    .option('--no-password', 'create a user who authenticates only by the common name of a client certificate')
    .addOption(new Option('--interactive [BOOL]', 'if false, read the password from the first line of standard input, even on a terminal'))
    .addHelpText('after', addHelp)
    .action(async (name: string, flags: TenantFlags, command: Command) =>
      (await import('./add.ts')).runTenantAdd(host, await globalsOf(command, host), name, flags, DEFAULTS),
    );
  tenant
    .command('list')
    .description('list the tenants with their usage and limits')
    .action(async (_flags: object, command: Command) => (await import('./list.ts')).runTenantList(host, await globalsOf(command, host)));
  tenant
    .command('remove')
    .description('remove the user, role, quota and limits of a tenant, but keep its keys')
    .argument('<name>', 'name of the tenant')
    .option('--delete-data', 'also delete all keys under its prefix')
    .action(async (name: string, flags: { deleteData?: true }, command: Command) =>
      (await import('./remove.ts')).runTenantRemove(host, await globalsOf(command, host), name, flags),
    );
}
