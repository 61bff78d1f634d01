// Locates the command on a command line the way cobra does for etcdctl and etcdutl: flags may come before the command's
// name, and a name may be abbreviated to a unique prefix. Both rules apply only to the commands that those programs
// have.
import type { Command, Option } from 'commander';

const etcdCommands: ReadonlySet<string> = new Set([
  ...['alarm', 'auth', 'check', 'compaction', 'defrag', 'del', 'downgrade', 'elect', 'endpoint', 'get', 'hashkv', 'lease', 'lock'],
  ...['make-mirror', 'member', 'move-leader', 'put', 'role', 'snapshot', 'txn', 'user', 'version', 'watch'],
]);

/** Returns `argv` with the unabbreviated command names first. Any other command line is returned unchanged. */
export function moveCommandFirst(argv: readonly string[], program: Command): readonly string[] {
  const names: string[] = [];
  const flags: string[] = [];
  let command = program;
  let i = 0;
  for (; i < argv.length && command.commands.length > 0; i++) {
    const token = argv[i] as string;
    if (token.startsWith('-') && token !== '--') {
      flags.push(token);
      if (takesValue(token, command)) flags.push(...argv.slice(++i, i + 1));
      continue;
    }
    const subcommand = findSubcommand(token, command);
    if (!subcommand) return argv;
    names.push(subcommand.name());
    command = subcommand;
  }
  return command.commands.length > 0 ? argv : [...names, ...flags, ...argv.slice(i)];
}

function candidatesOf(group: Command): readonly Command[] {
  return group.commands.filter((command) => group.parent !== null || etcdCommands.has(command.name()));
}

function findSubcommand(word: string, group: Command): Command | undefined {
  const exact = group.commands.find((command) => command.name() === word || command.aliases().includes(word));
  const matches = candidatesOf(group).filter((command) => (exact ? command === exact : word !== '' && command.name().startsWith(word)));
  return matches.length === 1 ? matches[0] : undefined;
}

/**
 * Returns whether a flag consumes the next argument. The command is not known yet, so this searches the enclosing
 * groups and every command that could follow.
 */
function takesValue(token: string, group: Command): boolean {
  const descendantOptions = (command: Command): Option[] =>
    candidatesOf(command).flatMap((each) => [...each.options, ...descendantOptions(each)]);
  const ancestorOptions = (command: Command | null): Option[] => (command ? [...command.options, ...ancestorOptions(command.parent)] : []);
  return [...ancestorOptions(group), ...descendantOptions(group)].some(
    ({ long, short, required }) => required && [long, long?.slice(1), short].includes(token),
  );
}
