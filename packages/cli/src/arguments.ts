// Accepts flags in the syntax of Go programs such as etcd and etcdctl (`-name n1`, `-name=n1`, `--prefix=false`,
// `-w=json`), and "help COMMAND" for "COMMAND --help". The arguments are rewritten into the syntax that commander
// parses. Unknown flags pass through unchanged, so that commander reports them.
import type { Command, Option } from 'commander';
import { moveCommandFirst } from './find-command.ts';
import { parseBooleanFlag } from './boolean.ts';

/** Rewrites a command line for `program`. Throws CommandError `usage` if a boolean flag has an invalid value. */
export function normalizeArguments(rawArgv: readonly string[], program: Command): string[] {
  const argv = moveCommandFirst(rawArgv, program);
  const out: (string | undefined)[] = [];
  const words = (...rest: readonly string[]): string[] => [...out.filter((word) => word !== undefined), ...rest];
  /** The index in `out` of each boolean flag seen so far. The last occurrence of a flag wins. */
  const booleanPositions = new Map<Option, number>();
  let command = program;
  let wantsHelp = false;
  for (let i = 0; i < argv.length; i++) {
    const token = argv[i] as string;
    // Commander drops the first "--", but `watch` needs one to find where its program starts, so it gets a second.
    if (token === '--') return words(...(command.name() === 'watch' ? ['--'] : []), ...argv.slice(i));
    const flag = readFlag(token, command);
    if (!flag) {
      const isGroup = command.commands.length > 0;
      if (isGroup && token === 'help') {
        wantsHelp = true;
        continue;
      }
      out.push(token === '-help' ? '--help' : token);
      const subcommand = command.commands.find((candidate) => candidate.name() === token || candidate.aliases().includes(token));
      // Stop at an unknown subcommand so that it is reported. With "--help" appended, commander would print the
      // parent's help instead.
      if (isGroup && !subcommand) return words();
      command = subcommand ?? command;
      continue;
    }
    const { option, name, value } = flag;
    if (option.isBoolean() || option.negate) {
      const previous = booleanPositions.get(option);
      if (previous !== undefined) out[previous] = undefined;
      booleanPositions.set(option, out.length);
      out.push(value === undefined || parseBooleanFlag(value, name) ? name : undefined);
    } else if (option.optional) {
      out.push(`${name}=${value ?? 'true'}`);
    } else {
      // Without "=", the next token is the value, even if it looks like a flag.
      const optionValue = value ?? argv[++i];
      if (optionValue === undefined) out.push(name);
      // Commander would treat a separate value such as "-w" as a flag of the parent command.
      else if (option.long !== undefined && isParentFlag(optionValue, command)) out.push(`${option.long}=${optionValue}`);
      else out.push(name, optionValue);
    }
  }
  return wantsHelp ? words('--help') : words();
}

interface Flag {
  readonly option: Option;
  /** The flag's name as registered with commander, including the dashes. */
  readonly name: string;
  /** The text after "=", if any. */
  readonly value: string | undefined;
}

/** Matches a token against the flags of `command` and its ancestors. Returns undefined if it is not one of them. */
function readFlag(token: string, command: Command): Flag | undefined {
  const match = /^(--?)([^=]+)(?:=(.*))?$/s.exec(token);
  if (!match) return undefined;
  const [, dashes, word, value] = match as unknown as [string, string, string, string | undefined];
  for (let owner: Command | null = command; owner; owner = owner.parent) {
    for (const option of owner.options) {
      if (option.long === `--${word}`) return { option, name: option.long, value };
      if (dashes === '-' && option.short === `-${word}`) return { option, name: option.short, value };
    }
  }
  return undefined;
}

function isParentFlag(value: string, { parent }: Command): boolean {
  if (parent === null) return false;
  const isFlag = ({ long, short }: Option): boolean => value.split('=')[0] === long || (short !== undefined && value.startsWith(short));
  return parent.options.some(isFlag) || isParentFlag(value, parent);
}
