// Defines the `server` command from the flag table in flags.ts.
import { type Command, Option } from 'commander';
import type { Host } from '../host.ts';
import { ignoredFlags, refusedFlags } from './etcd-flags.ts';
import type { FlagGroup } from './flag-row.ts';
import { findServerFlag, serverFlagNames, serverFlags } from './flags.ts';
import type { RawSetting } from './settings.ts';

const groupHeadings: Readonly<Record<FlagGroup, string>> = {
  member: 'Member:',
  cluster: 'Clustering:',
  backup: 'Continuous backup:',
  discovery: 'Discovery:',
  limits: 'Resource limits and keepalive:',
  TLS: 'TLS:',
  authentication: 'Authentication:',
  timing: 'Raft timing:',
  history: 'History compaction and watches:',
  logging: 'Logging and tracing:',
  'config file': 'Config file:',
};

const examples = `
Every flag can also be set as an environment variable: --data-dir is DISTROKV_DATA_DIR or ETCD_DATA_DIR. Flags take
precedence over DISTROKV_* variables, which take precedence over ETCD_* variables. With --config-file, settings are
read only from the file.

Examples:
  distrokv server
  distrokv server --name n1 --data-dir /var/lib/distrokv --listen-client-urls http://10.0.0.1:2379
  distrokv server --config-file etcd.conf.yml
  distrokv server node1 50051        legacy form: member node1, serving clients on 127.0.0.1:50051

To start the first member of a three-machine cluster:
  distrokv server --name n1 \\
    --listen-client-urls http://10.0.0.1:2379 --listen-peer-urls http://10.0.0.1:2380 \\
    --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380
`;

/**
 * A hidden flag that only `distrokv cluster` sets. It means that the parent process prints the banner and the ready
 * line.
 */
export const supervisedFlag = '--supervised';

export function addServerCommand(program: Command, host: Host): void {
  const command = program
    .command('server')
    .description('run a member, either standalone or as part of a cluster')
    .argument('[name]', 'member name (legacy form of --name)')
    .argument('[client-port]', 'client port on 127.0.0.1 (legacy form of --listen-client-urls)')
    .configureHelp({ showGlobalOptions: false })
    .addHelpText('after', examples);
  let group = '';
  for (const flag of serverFlags) {
    if (flag.group !== group) command.optionsGroup(groupHeadings[(group = flag.group)]);
    const shown = flag.shownDefault === '' ? '' : ` (default: ${flag.shownDefault})`;
    command.addOption(new Option(`--${flag.name} ${flag.kind === 'boolean' ? '[BOOL]' : `<${flag.placeholder}>`}`, `${flag.help}${shown}`));
  }
  const aliases = serverFlagNames.slice(serverFlags.length).map((name) => ({ name, kind: findServerFlag(name)?.kind }));
  for (const flag of [...aliases, ...ignoredFlags, ...refusedFlags])
    command.addOption(new Option(`--${flag.name} ${flag.kind === 'boolean' ? '[value]' : '<value>'}`).hideHelp());
  command.addOption(new Option(supervisedFlag).hideHelp());
  command.action(async (name: string | undefined, clientPort: string | undefined) => {
    const { runServer } = await import('./run.ts');
    const positionals = name === undefined ? ([] as const) : clientPort === undefined ? ([name] as const) : ([name, clientPort] as const);
    await runServer(host, { positionals, flags: givenFlags(command), supervised: command.getOptionValue('supervised') === true });
  });
}

/** Returns the flags that were set on the command line. */
export function givenFlags(command: Command): RawSetting[] {
  return command.options.flatMap((option) => {
    const value: unknown = command.getOptionValue(option.attributeName());
    const source = option.long ?? option.flags;
    const flag = source.replace(/^--/, '');
    if (value === true && findServerFlag(flag)) return [{ flag, value: 'true', source }];
    return typeof value === 'string' ? [{ flag, value, source }] : [];
  });
}
