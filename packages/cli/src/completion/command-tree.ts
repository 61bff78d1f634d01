// Flattens the command tree for shell completion: each command with its visible subcommands and flags.
import type { Command, Option } from 'commander';

export interface CommandNode {
  /** The command names from the root, each preceded by a space: "", " endpoint", " endpoint status". */
  readonly path: string;
  readonly commands: readonly { readonly name: string; readonly description: string }[];
  readonly flags: readonly Option[];
}

export function flattenCommands(command: Command, path = ''): CommandNode[] {
  const help = command.createHelp();
  const commands = help
    .visibleCommands(command)
    // Commander adds "help" to every command group. Offer it only at the top level.
    .filter((subcommand) => path === '' || subcommand.name() !== 'help')
    .map((subcommand) => ({ name: subcommand.name(), description: subcommand.description() }));
  const flags = [...help.visibleOptions(command), ...help.visibleGlobalOptions(command)];
  return [
    { path, commands, flags },
    ...command.commands.flatMap((subcommand) => flattenCommands(subcommand, `${path} ${subcommand.name()}`)),
  ];
}
