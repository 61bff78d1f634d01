// Defines the `index` commands. Handlers are imported on demand.
import type { Command } from 'commander';
import { globalsOf } from '../client/commands.ts';
import type { Host } from '../host.ts';

const rollbackExample = `
Stop the newer build first. The previous build then starts unchanged, and the newer one can be deployed again later.

Example:
  distrokv index rollback users/
`;

export function addIndexCommands(program: Command, host: Host): void {
  const index = program.command('index').description('inspect indexed spaces, and undo their migrations');
  const list = index
    .command('list')
    .description("show each indexed space with its version, its indexes and a migration's progress")
    .argument('[prefix]', 'search only the keys with this prefix (default: all keys)');
  list.action(async (prefix = '') => (await import('./handlers.ts')).runList(host, await globalsOf(list, host), prefix as string));
  const rollback = index
    .command('rollback')
    .description('undo the last migration of an indexed space')
    .argument('<prefix>', 'prefix of the space, such as users/')
    .addHelpText('after', rollbackExample);
  rollback.action(async (prefix: string) => (await import('./handlers.ts')).runRollback(host, await globalsOf(rollback, host), prefix));
}
