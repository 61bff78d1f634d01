// The root of the CLI. It builds the command tree, parses the arguments, and turns every outcome into an exit code and
// at most one line on standard error.
import { CodedError, withNestedErrors } from '@distrokv/base';
import { withDiskRemedy } from '@distrokv/env';
import type { RefusalCode } from '@distrokv/proto';
import { Command, CommanderError, Help } from 'commander';
import { normalizeArguments } from './arguments.ts';
import { isWellFormed } from './byte-text.ts';
import { addGlobalOptions } from './client/commands.ts';
import { discoverEndpoints } from './client/discovery.ts';
import { OTHER_HEADING, addCommands } from './command-table.ts';
import { FEATURE_LEVEL_ADVICE } from './data-dir/advice.ts';
import { namedStore } from './data-dir/flag.ts';
import { CommandError, exitCodes, usage } from './errors.ts';
import type { Host } from './host.ts';
import { messageLine } from './output/terminal.ts';
import { etcdApiVersion, version } from 'distrokv/internal/version';

const description = `A distributed, strongly consistent key-value store with the etcd v3 API.

Getting started:
  distrokv server              start one member, serving on 127.0.0.1:2379
  distrokv cluster             or start a local three-member cluster
  distrokv put greeting hello  write a key (in another terminal)
  distrokv get greeting        read it back
  distrokv status              show the status of the endpoints`;

const closing = `
Run "distrokv COMMAND --help" for details on a command.
Any etcd v3 client also works, including etcdctl.
`;

/** Builds the command tree, or the part of it that the command `only` needs. */
export function createProgram(host: Host, only?: string): Command {
  const program: Command = new Command('distrokv')
    .description(description)
    .version(`distrokv ${version} (etcd API ${etcdApiVersion})`, '--version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .commandsGroup(OTHER_HEADING)
    .helpCommand('help [command]', 'print help for a command')
    .configureHelp({
      showGlobalOptions: true,
      subcommandTerm,
      // With its default of 40, commander leaves the descriptions unwrapped on a terminal of 80 columns.
      get minWidthToWrap() {
        return host.stdout.isTerminal ? 20 : 40;
      },
    })
    .configureOutput({
      writeOut: (text) => host.stdout.write(text),
      writeErr: (text) => host.stderr.write(text),
    })
    .exitOverride()
    .addHelpText('after', closing)
    .hook('preAction', async (_, command) => {
      rejectNonUtf8(command);
      if (namedStore(command, host) === undefined) await discoverEndpoints(host, program, command);
    });
  addGlobalOptions(program);
  addCommands(program, host, only);
  configureUsageErrors(program, 'distrokv');
  return program;
}

/**
 * Returns how the help lists a subcommand. A command that parses its own `words` argument is shown with its usage line, but without
 * "[options]", which would widen the whole list.
 */
function subcommandTerm(command: Command): string {
  const hasWords = command.registeredArguments.some((argument) => argument.name() === 'words');
  return hasWords ? `${command.name()} ${command.usage().replace('[options] ', '')}` : new Help().subcommandTerm(command);
}

/** The commands whose arguments are keys or values, which may be any bytes. All other input must be valid UTF-8. */
const binaryArgumentCommands: ReadonlySet<string> = new Set([
  'put',
  'get',
  'del',
  'increment',
  'watch',
  'grant-permission',
  'revoke-permission',
]);

function rejectNonUtf8(command: Command): void {
  // The text may be a password, so the message names only its position.
  const [flag] = Object.entries(command.optsWithGlobals()).find(([, value]) => typeof value === 'string' && !isWellFormed(value)) ?? [];
  const word = binaryArgumentCommands.has(command.name()) ? -1 : command.args.findIndex((text) => !isWellFormed(text));
  if (flag === undefined && word < 0) return;
  const subject = flag === undefined ? `argument ${word + 1}` : `the value of --${flag.replace(/[A-Z]/g, '-$&').toLowerCase()}`;
  throw usage(`${subject} is not valid UTF-8; only keys and values may contain arbitrary bytes`);
}

/** Makes each command print a usage error as one line that ends with a pointer to that command's help. */
function configureUsageErrors(command: Command, name: string): void {
  command.configureOutput({ outputError: (text, write) => write(formatUsageError(text, name)) });
  for (const subcommand of command.commands) configureUsageErrors(subcommand, `${name} ${subcommand.name()}`);
}

/** Runs one command line (without the program name) and resolves to the exit code. It throws only if there is a bug. */
export async function runCommandLine(argv: readonly string[], host: Host): Promise<number> {
  const program = createProgram(host, argv[0] === '--version' ? 'version' : argv[0]);
  let running: Command | undefined;
  program.hook('preAction', (_, command) => void (running = command));
  try {
    const words = argv.length === 0 ? ['--help'] : normalizeArguments(argv, program);
    try {
      await program.parseAsync(words, { from: 'user' });
    } finally {
      if (running !== undefined) await namedStore(running, host)?.close();
    }
    return exitCodes.ok;
  } catch (error) {
    // Commander has already printed its own errors. It also throws after printing help or the version.
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.ok : exitCodes.usage;
    if (!(error instanceof CodedError)) throw error;
    const lines = hasChoices(error) ? [error.summary, ...error.choices].map(messageLine) : [await describeError(error, running, host)];
    host.stderr.write(`Error: ${lines.join('\n  ')}\n`);
    if (error instanceof CommandError) return error.exitCode;
    if (error.code === 'no-backup') return exitCodes.noBackup;
    return isUsageError(error) ? exitCodes.usage : exitCodes.failed;
  }
}

/** Suggestions for command names that users know from a shell, Redis or etcd v2. */
const commandSuggestions: Readonly<Record<string, string>> = {
  set: 'put',
  ...Object.fromEntries(['delete', 'remove', 'rm'].map((name) => [name, 'del'])),
  ...Object.fromEntries(['keys', 'list', 'ls', 'scan'].map((name) => [name, 'get --prefix "" --keys-only'])),
};

/**
 * Reformats a commander error, such as "error: unknown option '--prefx'\n(Did you mean --prefix?)", as one "Error: …"
 * line.
 */
function formatUsageError(text: string, command: string): string {
  const message = text
    .trim()
    .replace(/^error: /, '')
    .replace(/\s*\n\s*/g, ' ')
    // Hide the value of a misspelled option, which may be a password: --pasword=secret, -uroot:secret.
    .replace(/^(unknown option '(?:--?[\w-]+(?==)|-\w(?![\w-]*'))).+'/, "$1…'")
    .replace(/^unknown command '(.*?)'.*$/, (whole, name: string) => {
      const suggestion = command === 'distrokv' && Object.hasOwn(commandSuggestions, name) ? commandSuggestions[name] : undefined;
      return suggestion === undefined ? whole : `unknown command '${name}' (Did you mean ${suggestion}?)`;
    });
  return `Error: ${messageLine(message)} (see "${command} --help")\n`;
}

/** `command` is the command that failed, if the error came after parsing. */
async function describeError(error: CodedError<string>, command: Command | undefined, host: Host): Promise<string> {
  const { ClientError, isRefusal } = await import('@distrokv/client');
  const isCausedBy = (code: RefusalCode): boolean => withNestedErrors(error).some((each) => isRefusal(each, code));
  const hasDataDir = command !== undefined && namedStore(command, host) !== undefined;
  if (hasDataDir && isCausedBy('feature-level-held')) return FEATURE_LEVEL_ADVICE;
  const message =
    error instanceof ClientError
      ? (await import('./client/error-advice.ts')).formatErrorWithRemedy(error, command?.name(), hasDataDir)
      : withDiskRemedy(error.message, error);
  if (command === undefined || hasDataDir || !isCausedBy('permission-denied')) return messageLine(message);
  const { explainDenial } = await import('./client/denial.ts');
  return messageLine(message + explainDenial(error, command, host));
}

/** Whether the error asks the user to choose, as between the timelines of a backup. */
function hasChoices(error: object): error is { readonly summary: string; readonly choices: readonly string[] } {
  return 'choices' in error;
}

/** Invalid settings are usage errors, even when the server or the client library detects them. */
function isUsageError(error: CodedError<string>): boolean {
  return error.code === 'invalid-config' || error.code === 'invalid-endpoint';
}
