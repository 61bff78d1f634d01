// Generates the tables of docs/reference/cli.md from the command tree, so that the page says what `--help` says.
import { type Command, Help, type Option } from 'commander';
import { createProgram } from '../program.ts';
import { FakeHost } from './fake-host.ts';
import { table } from './markdown-table.ts';

const help = new Help();

export function renderGlobalFlags(): string {
  const rows = flagsOf(createProgram(new FakeHost())).map((flag) => [`\`${flag.flags}\``, describe(flag)]);
  return table(['Flag', 'Description'], rows);
}

/** Renders one table for each heading of the help, in which the rows of a command's flags follow its own. */
export function renderCommands(): string {
  const commands = subcommandsOf(createProgram(new FakeHost()));
  const described = new Map<string, string>();

  function rowsOf(command: Command, name: string): string[][] {
    if (command.commands.length > 0) return subcommandsOf(command).flatMap((each) => rowsOf(each, `${name} ${each.name()}`));
    const inherited = command.parent?.parent ? flagsOf(command.parent) : [];
    // The server's flags have their own page.
    const flags = command.name() === 'server' ? [] : [...flagsOf(command), ...inherited];
    const isRepeated = (flag: Option): boolean => described.get(flag.flags) === describe(flag);
    const repeated = flags.filter(isRepeated).map((flag) => `\`${flag.long}\``);
    const flagRows = flags.filter((flag) => !isRepeated(flag)).map((flag) => [`\`${flag.flags}\``, describe(flag)]);
    for (const flag of flags) described.set(flag.flags, describe(flag));

    const usage = `${name} ${command.usage().replace('[options]', '').trim()}`.trim();
    const aliases = command.aliases().map((alias) => `; alias \`${alias}\``);
    const shared = repeated.length > 0 ? `; takes ${repeated.join(', ')}` : '';
    return [[`**\`${usage}\`**`, escape(command.description()) + aliases.join('') + shared], ...flagRows];
  }

  return [...new Set(commands.map((command) => command.helpGroup()))]
    .map((heading) => {
      const rows = commands.filter((each) => each.helpGroup() === heading).flatMap((each) => rowsOf(each, `distrokv ${each.name()}`));
      return `### ${heading.replace(/:$/, '')}\n\n${table(['Command or flag', 'Description'], rows)}`;
    })
    .join('\n\n');
}

const subcommandsOf = (command: Command): Command[] => help.visibleCommands(command).filter((each) => each.name() !== 'help');
const flagsOf = (command: Command): Option[] => command.options.filter((flag) => !flag.hidden);
const describe = (flag: Option): string => escape(help.optionDescription(flag));

/** Keeps a placeholder such as `<key>` from being read as HTML. */
const escape = (text: string): string => text.replaceAll(/<\w+>/g, '`$&`');
