// Defines the `restore` and `backup` commands, which read the continuous backup that `server --backup-to` writes. Each
// command imports its implementation only when it runs.
import type { Command } from 'commander';
import { globalsOf } from '../client/commands.ts';
import type { Globals } from '../client/globals.ts';
import type { Host } from '../host.ts';
import { INVALIDATE_INDEXES } from '../indexes/flag.ts';
import { addMemberOptions } from '../snapshot/command.ts';
import type { BackupRestoreFlags } from './restore.ts';

const restoreExamples = `
Examples:
  distrokv restore /backups --at 2026-03-01T12:30:00Z --dry-run
  distrokv restore /backups --at 2026-03-01T12:30:00Z --data-dir /var/lib/distrokv-new
  distrokv restore s3://bucket/folder --before-key-change app/config --data-dir /var/lib/distrokv-new
  distrokv restore /backups --follow --data-dir /var/lib/distrokv-standby

To restore a multi-member cluster, run the same restore on each machine, with that member's --name and
--initial-advertise-peer-urls and the full --initial-cluster. Or run it on one machine only, and then start the other
members on empty data directories with --initial-cluster-state existing.
`;

const backupExamples = `
Examples:
  distrokv backup list /backups
  distrokv backup status /backups -w json
  distrokv backup verify /backups
  distrokv backup get /backups app/config --at 2026-03-01T12:30
  distrokv backup put /backups users/ --prefix --at 2026-03-01T12:30

The verify, get and put commands rebuild the entire store in TMPDIR, which must have enough free space.
`;

export function addBackupCommands(program: Command, host: Host): void {
  const restore = program
    .command('restore')
    .description('restore a backup, at any point in time, into the data directory of a new cluster');
  addPointOptions(addSourceOptions(restore))
    .option('--before-key-change <key>', 'restore the state just before this key was last modified or deleted')
    .option('--follow', 'run as a warm standby that keeps applying the backup; once stopped, resume it or run "backup promote"')
    .option('--listen-metrics-urls <urls>', 'with --follow, serve the lag of the standby at /metrics on these URLs')
    .option('--dry-run', 'print what would be restored without writing anything');
  addMemberOptions(restore)
    .configureHelp({ showGlobalOptions: false })
    .addHelpText('after', restoreExamples)
    .action(async (target: string, _: object, command: Command) => {
      const flags: BackupRestoreFlags = command.optsWithGlobals();
      await (await import('./restore.ts')).runBackupRestore(host, target, flags);
    });
  const backup = program.command('backup').description('inspect, verify and prune backups, and recover individual keys from them');
  backup.configureHelp({ showGlobalOptions: false }).addHelpText('after', backupExamples);
  addMaintenanceCommands(backup, host);
  addKeyCommands(backup, host);
  addPromoteCommand(backup, host);
}

function addMaintenanceCommands(backup: Command, host: Host): void {
  type Run = (host: Host, globals: Globals, target: string, flags: object) => Promise<void>;
  const add = (name: string, description: string, load: () => Promise<Run>): Command =>
    addSourceOptions(backup.command(name).description(description)).action(async (target: string, flags: object, command: Command) =>
      (await load())(host, await globalsOf(command, host), target, flags),
    );
  add(
    'list',
    'list the timelines in a backup target; with --timeline, also list its base backups',
    async () => (await import('./inspect.ts')).runBackupList,
  );
  add(
    'status',
    'show the lag and completeness of a backup; exit with an error if it lags or has a gap',
    async () => (await import('./inspect.ts')).runBackupStatus,
  ).option('--max-lag <time>', 'maximum acceptable backup lag (default: 1m)');
  addPointOptions(
    add(
      'verify',
      'test-restore a backup and compare its state with that of the running cluster',
      async () => (await import('./verify.ts')).runBackupVerify,
    ),
  )
    .option('--offline', 'skip the comparison with the running cluster')
    .configureHelp({ showGlobalOptions: true });
  add(
    'prune',
    'delete old base backups and log segments, or an entire inactive timeline',
    async () => (await import('./prune.ts')).runBackupPrune,
  )
    .option('--keep <time>', 'retention period, counted back from the end of the timeline, such as 48h')
    .option('--all', 'delete the entire timeline given by --timeline')
    .option('--dry-run', 'print how much would be deleted without deleting anything');
}

function addPromoteCommand(backup: Command, host: Host): void {
  addMemberOptions(backup.command('promote').description('turn a stopped or killed standby into a member, without the backup target'))
    .option('--allow-incomplete', 'promote the standby even if it is known to lack writes that are in the backup')
    .addHelpText('after', '\n--data-dir names the standby. The other member flags default to those with which it last ran.\n')
    .action(async (_: object, command: Command) => (await import('./promote.ts')).runBackupPromote(host, command.optsWithGlobals()));
}

function addKeyCommands(parent: Command, host: Host): void {
  const add = (name: string, description: string, run: 'runBackupGet' | 'runBackupPut'): Command =>
    addPointOptions(addSourceOptions(parent.command(name).description(description)))
      .argument('<key>', 'key to recover, or key prefix with --prefix')
      .option('--prefix', 'select all keys that start with <key> ("" selects every key)')
      .action(async (target: string, key: string, flags: object, command: Command) =>
        (await import('./get-put.ts'))[run](host, await globalsOf(command, host), { url: target, key }, flags),
      );
  add('get', 'print a key, or all keys with a prefix, from a backup', 'runBackupGet').configureHelp({ showGlobalOptions: false });
  add('put', 'copy a key, or all keys with a prefix, from a backup into the running cluster', 'runBackupPut')
    .option('--drop-leases', 'write keys whose leases have expired as permanent keys instead of skipping them')
    .option(...INVALIDATE_INDEXES)
    .configureHelp({ showGlobalOptions: true });
}

function addSourceOptions(command: Command): Command {
  return command
    .argument('<place>', "backup target: the value of the servers' --backup-to flag")
    .option('--timeline <id>', 'timeline ID, if the target holds backups of more than one cluster')
    .option('--backup-key-file <file>', 'path to the key file of an encrypted backup (default: $DISTROKV_BACKUP_KEY_FILE)')
    .option('--allow-unencrypted', 'with a key file, also accept objects written before encryption was enabled');
}

function addPointOptions(command: Command): Command {
  return command
    .option('--at <time>', 'restore point as a time: 2026-03-01T12:30 (UTC) or 2026-03-01T13:30+01:00 (default: latest)')
    .option('--revision <n>', 'restore point as a revision: the state just after it was written')
    .option('--position <n>', 'restore point as a log position, as printed by the other backup commands')
    .option('--allow-incomplete', 'if the backup does not reach the restore point, use the last state before it');
}
