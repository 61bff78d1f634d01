// The `--data-dir` flag, with which a client command works on an embedded store instead of a server. The table of commands
// says which commands have it. They get their connection from `readConnection`, like any other.
//
// No environment variable stands in for the flag, because ETCD_DATA_DIR and DISTROKV_DATA_DIR are set wherever a server runs.
import { type Command, Option } from 'commander';
import type { Host } from '../host.ts';
import type { CommandVisit } from './command-visit.ts';
import type { StoreUse } from 'distrokv/internal/embedded/visit/visit-options';

/**
 * What a command may do to the store, or a function that decides this for each subcommand. `none` leaves a command without the flag, or
 * with a flag of that name that it defines itself.
 */
export type DataDirRule = StoreUse | 'none' | ((subcommand: Command) => StoreUse | 'none');

/** The store that a command line names. It is opened when the command first needs a connection. */
export interface NamedStore {
  readonly path: string;
  /** Returns the object through which the command connects to the store. Every call returns the same one. */
  visit(): Promise<CommandVisit>;
  /** Closes the store, if it has been opened. */
  close(): Promise<void>;
}

const HELP = 'use the embedded store in this directory instead of a server; it must be closed or shared';

const rules = new WeakMap<Command, DataDirRule>();
const stores = new WeakMap<Command, NamedStore>();

const useOf = (command: Command, rule = rules.get(command) ?? 'none'): StoreUse | 'none' =>
  typeof rule === 'function' ? rule(command) : rule;

/** Adds the flag to a command, or to those of its subcommands for which the rule allows it. */
export function addDataDirFlag(command: Command, rule: DataDirRule): void {
  for (const subcommand of command.commands) addDataDirFlag(subcommand, rule);
  if (command.commands.length > 0 || useOf(command, rule) === 'none') return;
  rules.set(command, rule);
  command.addOption(new Option('--data-dir <path>', HELP));
}

/** Returns undefined if the parsed command uses a server. `runCommandLine` closes the store. */
export function namedStore(command: Command, host: Host): NamedStore | undefined {
  const use = useOf(command);
  const { dataDir: path } = command.opts<{ dataDir?: string }>();
  if (use === 'none' || path === undefined) return undefined;
  let visit: Promise<CommandVisit> | undefined;
  const begin = async (): Promise<CommandVisit> =>
    (await import('./command-visit.ts')).CommandVisit.begin(host, path, use, fullName(command));
  const store = stores.get(command) ?? {
    path,
    visit: () => (visit ??= begin()),
    close: async () => await (await visit?.catch(() => undefined))?.end(),
  };
  stores.set(command, store);
  return store;
}

function fullName(command: Command): string {
  return command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;
}
