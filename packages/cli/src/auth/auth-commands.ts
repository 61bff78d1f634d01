// Defines the `auth`, `user` and `role` commands, with etcdctl's syntax. The handlers in auth.ts are imported on
// demand.
import { type Command, Option } from 'commander';
import type { Host } from '../host.ts';
import type * as auth from './auth.ts';
import type { Globals } from '../client/globals.ts';
import type { NewPasswordFlags } from './password.ts';

const enableHelp = `
To enable authentication for the first time:
  distrokv user add root
  distrokv auth enable               also grants the root role to the root user if needed
  distrokv --user root user add alice
`;

const permissionExamples = `
Examples:
  distrokv role grant-permission app readwrite app/ --prefix
  distrokv role grant-permission app read config
`;

type HandlerSelector<F> = (handlers: typeof auth) => (host: Host, globals: Globals, words: readonly string[], flags: F) => Promise<void>;

export function addAuthCommands(program: Command, host: Host): void {
  /** Adds a subcommand. The array holds its name followed by its arguments, such as "<name>" or "[endkey]". */
  const add = <F = object>(
    parent: Command,
    [name = '', ...words]: string[],
    description: string,
    selectHandler: HandlerSelector<F>,
  ): Command => {
    const command = parent.command(name).description(description);
    for (const word of words) command.argument(word);
    return command.action(async () => {
      const [handlers, { readGlobals }] = await Promise.all([import('./auth.ts'), import('../client/globals.ts')]);
      await selectHandler(handlers)(host, readGlobals(command, host), command.args, command.opts() as F);
    });
  };
  const authCommand = program.command('auth').description('enable or disable authentication').addHelpText('after', enableHelp);
  add(authCommand, ['enable'], 'enable authentication', (handlers) => handlers.runAuthEnable);
  add(authCommand, ['disable'], 'disable authentication, giving every client full access', (handlers) => handlers.runAuthDisable);
  add(authCommand, ['status'], 'show whether authentication is enabled, and the auth revision', (handlers) => handlers.runAuthStatus);
  addUserCommands(program.command('user').description('manage users'), add);
  addRoleCommands(program.command('role').description('manage roles and their key permissions'), add);
}

type AddCommand = <F = object>(parent: Command, words: string[], description: string, selectHandler: HandlerSelector<F>) => Command;

function addUserCommands(user: Command, add: AddCommand): void {
  add<auth.UserAddFlags>(
    user,
    ['add', '<name>'],
    'add a user, given as NAME or NAME:PASSWORD; prompts for the password if it is omitted',
    (handlers) => handlers.runUserAdd,
  )
    .option('--new-user-password <text>', 'password of the new user')
    .option('--no-password', 'create a user who authenticates only by the common name of a client certificate')
    .addOption(interactiveOption());
  add(user, ['delete', '<name>'], 'delete a user', (handlers) => handlers.runUserDelete);
  add<{ detail?: true }>(user, ['get', '<name>'], 'show the roles of a user', (handlers) => handlers.runUserGet).option(
    '--detail',
    'also show the permissions of each role',
  );
  add(user, ['list'], 'list all users', (handlers) => handlers.runUserList);
  add<NewPasswordFlags>(user, ['passwd', '<name>'], 'change the password of a user', (handlers) => handlers.runUserPasswd).addOption(
    interactiveOption(),
  );
  add(user, ['grant-role', '<name>', '<role>'], 'grant a role to a user', (handlers) => handlers.runUserGrantRole);
  add(user, ['revoke-role', '<name>', '<role>'], 'revoke a role from a user', (handlers) => handlers.runUserRevokeRole);
}

function addRoleCommands(role: Command, add: AddCommand): void {
  const addRangeOptions = (command: Command): void => {
    command
      .option('--prefix', 'apply to all keys with the prefix KEY ("" for all keys)')
      .option('--from-key', 'apply to all keys greater than or equal to KEY');
  };
  add(role, ['add', '<name>'], 'add a role', (handlers) => handlers.runRoleAdd);
  add(role, ['delete', '<name>'], 'delete a role and revoke it from its users', (handlers) => handlers.runRoleDelete);
  add(role, ['get', '<name>'], 'show the permissions of a role', (handlers) => handlers.runRoleGet);
  add(role, ['list'], 'list all roles', (handlers) => handlers.runRoleList);
  const grant = ['grant-permission', '<role>', '<read|write|readwrite>', '<key>', '[endkey]'];
  addRangeOptions(
    add<auth.RangeFlags>(role, grant, 'grant a role access to a key or a range of keys', (handlers) => handlers.runRoleGrant).addHelpText(
      'after',
      permissionExamples,
    ),
  );
  const revoke = ['revoke-permission', '<role>', '<key>', '[endkey]'];
  addRangeOptions(
    add<auth.RangeFlags>(
      role,
      revoke,
      'revoke the permission that a role has on exactly this key or range',
      (handlers) => handlers.runRoleRevoke,
    ),
  );
}

/** The flag only matters on a terminal. Otherwise the password is always read from standard input. */
function interactiveOption(): Option {
  return new Option(
    '--interactive [BOOL]',
    'if false, read the password from the first line of standard input, even on a terminal',
  ).hideHelp();
}
