// Lists every top-level command under its heading in `--help`, with the function that registers it.
import { assert } from '@distrokv/base';
import type { Command } from 'commander';
import { etcdApiVersion, version } from '../version.ts';
import { addAuthCommands } from './auth/auth-commands.ts';
import { addBackupCommands } from './backup/command.ts';
import * as client from './client/commands.ts';
import { addToolCommands } from './client/tool-commands.ts';
import { addClusterCommand } from './cluster/command.ts';
import { addCompletionCommand } from './completion/command.ts';
import type { Host } from './host.ts';
import { addLsmCommands } from './lsm/commands.ts';
import { addMigrateCommand } from './migrate/command.ts';
import { addQuotaCommands } from './quota/commands.ts';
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
  readonly commands: Readonly<Record<string, Add>>;
}

export const OTHER_HEADING = 'Other commands:';

const groups: readonly Group[] = [
  { heading: 'Servers:', hasSharedFlags: false, commands: { server: addServerCommand, cluster: addClusterCommand } },
  {
    heading: 'Keys:',
    hasSharedFlags: true,
    commands: {
      put: client.addPut,
      get: client.addGet,
      del: client.addDelete,
      increment: client.addIncrement,
      txn: client.addTxn,
      watch: client.addWatch,
      export: addTransferCommands,
      import: addTransferCommands,
    },
  },
  {
    heading: 'Leases, locks and elections:',
    hasSharedFlags: true,
    commands: { lease: client.addLeaseCommands, lock: client.addLockCommands, elect: client.addLockCommands },
  },
  {
    heading: 'Users and tenants:',
    hasSharedFlags: true,
    commands: {
      tenant: addTenantCommands,
      auth: addAuthCommands,
      user: addAuthCommands,
      role: addAuthCommands,
      quota: addQuotaCommands,
      'rate-limit': addQuotaCommands,
    },
  },
  {
    heading: 'Monitoring:',
    hasSharedFlags: true,
    commands: {
      status: client.addEndpointCommands,
      endpoint: client.addEndpointCommands,
      du: addToolCommands,
      top: addToolCommands,
      check: addToolCommands,
    },
  },
  {
    heading: 'Cluster administration:',
    hasSharedFlags: true,
    commands: {
      member: client.addEndpointCommands,
      'move-leader': client.addEndpointCommands,
      compaction: client.addMaintenanceCommands,
      alarm: client.addMaintenanceCommands,
      defrag: client.addMaintenanceCommands,
      upgrade: addToolCommands,
      downgrade: client.addEndpointCommands,
    },
  },
  {
    heading: 'Migration:',
    hasSharedFlags: true,
    commands: { migrate: addMigrateCommand, mirror: addToolCommands, 'make-mirror': addToolCommands },
  },
  {
    heading: 'Backup and repair:',
    hasSharedFlags: false,
    commands: {
      snapshot: addSnapshotCommands,
      hashkv: addSnapshotCommands,
      backup: addBackupCommands,
      copy: addBackupCommands,
      restore: addBackupCommands,
      repair: addRepairCommand,
      lsm: addLsmCommands,
    },
  },
  {
    heading: OTHER_HEADING,
    hasSharedFlags: false,
    commands: { client: client.addLegacyClientCommand, completion: addCompletionCommand, version: addVersionCommand },
  },
];

const groupOf = (name: string): Group | undefined => groups.find(({ commands }) => Object.hasOwn(commands, name));

/**
 * Registers the commands. If `only` names one, most others are omitted, which makes startup faster. Completion needs the
 * full tree, and so does an unknown name, so that the error can suggest a similar command.
 */
export function addCommands(program: Command, host: Host, only = ''): void {
  const wanted = only === 'completion' ? undefined : groupOf(only)?.commands[only];
  for (const add of wanted ? [wanted] : new Set(groups.flatMap(({ commands }) => Object.values(commands)))) add(program, host);
  for (const command of program.commands) {
    const group = groupOf(command.name());
    assert(group !== undefined, `the command ${command.name()} is missing from the command table`);
    command.helpGroup(group.heading);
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
