// Lists every top-level command under its heading in `--help`, with the function that registers it and with
// what `--data-dir` means for it.
//
// `--data-dir` makes a client command open an embedded store instead of calling a server. Its rule says what the command may do to that
// store: `only-reads`; `keeps-level`, which writes nothing that would keep an older release from opening it; `may-raise-level`, whose
// writes may need a newer feature level; or `may-create`. With `none`, the command does not get that flag.
import { assert } from '@distrokv/base';
import type { Command } from 'commander';
import { etcdApiVersion, version } from 'distrokv/internal/version';
import { addAuthCommands } from './auth/auth-commands.ts';
import { addBackupCommands } from './backup/command.ts';
import * as client from './client/commands.ts';
import { addToolCommands } from './client/tool-commands.ts';
import { addClusterCommand } from './cluster/command.ts';
import { addCompletionCommand } from './completion/command.ts';
import { addDashboardCommand } from './dashboard/command.ts';
import { type DataDirRule, addDataDirFlag } from './data-dir/flag.ts';
import type { StoreUse } from 'distrokv/internal/embedded/visit/visit-options';
import type { Host } from './host.ts';
import { addIndexCommands } from './indexes/commands.ts';
import { addLsmCommands } from './lsm/commands.ts';
import { addMigrateCommand } from './migrate/command.ts';
import { addQueueCommands } from './queue/commands.ts';
import { addQuotaCommands } from './quota/commands.ts';
import { addRecordsCommand } from './records/command.ts';
import { addRepairCommand } from './repair/command.ts';
import { addServerCommand } from './server/command.ts';
import { addTenantCommands } from './tenant/commands.ts';
import { addSnapshotCommands } from './snapshot/command.ts';
import { addTransferCommands } from './transfer/commands.ts';

/** Registers one or more commands. */
type Add = (program: Command, host: Host) => void;

interface Group {
  readonly heading: string;
  /** Whether the commands accept the flags that etcdctl has on every command. */
  readonly hasSharedFlags: boolean;
  readonly commands: Readonly<Record<string, readonly [add: Add, dataDir: DataDirRule]>>;
}

export const OTHER_HEADING = 'Other commands:';

/** The subcommands `get`, `list` and `status` only read. All others have the given `use`. */
function readsOr(use: StoreUse): DataDirRule {
  return (command) => (['get', 'list', 'status'].includes(command.name()) ? 'only-reads' : use);
}

const administers = readsOr('may-raise-level');

/** Only the subcommand `name` gets the flag. */
function forSubcommand(name: string, use: StoreUse): DataDirRule {
  return (command) => (command.name() === name ? use : 'none');
}

const groups: readonly Group[] = [
  { heading: 'Servers:', hasSharedFlags: false, commands: { server: [addServerCommand, 'none'], cluster: [addClusterCommand, 'none'] } },
  {
    heading: 'Keys:',
    hasSharedFlags: true,
    commands: {
      put: [client.addPut, (put) => (put.getOptionValue('ttl') === undefined ? 'keeps-level' : 'may-raise-level')],
      get: [client.addGet, 'only-reads'],
      del: [client.addDelete, 'keeps-level'],
      increment: [client.addIncrement, 'may-raise-level'],
      txn: [client.addTxn, 'keeps-level'],
      watch: [client.addWatch, 'only-reads'],
      export: [addTransferCommands, 'only-reads'],
      import: [addTransferCommands, 'may-create'],
      records: [addRecordsCommand, 'only-reads'],
      index: [addIndexCommands, readsOr('keeps-level')],
    },
  },
  {
    heading: 'Leases, locks and elections:',
    hasSharedFlags: true,
    commands: {
      lease: [client.addLeaseCommands, readsOr('keeps-level')],
      lock: [client.addLockCommands, 'keeps-level'],
      elect: [client.addLockCommands, 'keeps-level'],
    },
  },
  { heading: 'Job queues:', hasSharedFlags: true, commands: { queue: [addQueueCommands, readsOr('keeps-level')] } },
  {
    heading: 'Users and tenants:',
    hasSharedFlags: true,
    commands: {
      tenant: [addTenantCommands, administers],
      auth: [addAuthCommands, administers],
      user: [addAuthCommands, administers],
      role: [addAuthCommands, administers],
      quota: [addQuotaCommands, administers],
      'rate-limit': [addQuotaCommands, administers],
    },
  },
  {
    heading: 'Monitoring:',
    hasSharedFlags: true,
    commands: {
      status: [client.addEndpointCommands, 'only-reads'],
      endpoint: [client.addEndpointCommands, 'only-reads'],
      du: [addToolCommands, 'only-reads'],
      dashboard: [addDashboardCommand, 'keeps-level'],
      top: [addToolCommands, 'none'],
      check: [addToolCommands, 'none'],
    },
  },
  {
    heading: 'Cluster administration:',
    hasSharedFlags: true,
    commands: {
      member: [client.addEndpointCommands, 'none'],
      'move-leader': [client.addEndpointCommands, 'none'],
      compaction: [client.addMaintenanceCommands, 'keeps-level'],
      alarm: [client.addMaintenanceCommands, readsOr('keeps-level')],
      defrag: [client.addMaintenanceCommands, 'none'],
      purge: [client.addMaintenanceCommands, 'may-raise-level'],
      upgrade: [addToolCommands, 'none'],
      downgrade: [client.addEndpointCommands, 'none'],
    },
  },
  {
    heading: 'Migration:',
    hasSharedFlags: true,
    commands: { migrate: [addMigrateCommand, 'none'], mirror: [addToolCommands, 'none'], 'make-mirror': [addToolCommands, 'none'] },
  },
  {
    heading: 'Backup and repair:',
    hasSharedFlags: false,
    commands: {
      snapshot: [addSnapshotCommands, forSubcommand('save', 'only-reads')],
      hashkv: [addSnapshotCommands, 'none'],
      backup: [addBackupCommands, forSubcommand('put', 'may-raise-level')],
      restore: [addBackupCommands, 'none'],
      repair: [addRepairCommand, 'none'],
      lsm: [addLsmCommands, 'none'],
    },
  },
  {
    heading: OTHER_HEADING,
    hasSharedFlags: false,
    commands: {
      client: [client.addLegacyClientCommand, 'none'],
      completion: [addCompletionCommand, 'none'],
      version: [addVersionCommand, 'none'],
    },
  },
];

const groupOf = (name: string): Group | undefined => groups.find(({ commands }) => Object.hasOwn(commands, name));

/**
 * Registers the commands. If `only` names one, most others are omitted, which makes startup faster. Completion needs the
 * full tree, and so does an unknown name, so that the error can suggest a similar command.
 */
export function addCommands(program: Command, host: Host, only = ''): void {
  const wanted = only === 'completion' ? undefined : groupOf(only)?.commands[only];
  const rows = wanted ? [wanted] : groups.flatMap(({ commands }) => Object.values(commands));
  for (const add of new Set(rows.map(([each]) => each))) add(program, host);
  for (const command of program.commands) {
    const group = groupOf(command.name());
    const [, dataDir] = group?.commands[command.name()] ?? [];
    assert(group !== undefined && dataDir !== undefined, `the command ${command.name()} is missing from the command table`);
    command.helpGroup(group.heading);
    addDataDirFlag(command, dataDir);
    if (group.hasSharedFlags) client.addSharedFlags(command);
  }
}

function addVersionCommand(program: Command, host: Host): void {
  const text = `distrokv version: ${version}\nAPI version: ${etcdApiVersion}\n`;
  program
    .command('version')
    .description('print the version and the etcd API version')
    .action(() => host.stdout.write(text));
}
