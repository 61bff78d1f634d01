// Defines the `snapshot save`, `snapshot status`, `snapshot restore` and `hashkv` commands, with the same syntax as
// etcdctl and etcdutl. Each command imports its implementation only when it runs.
import { type Command, Option } from 'commander';
import { addLockTimeout } from '../client/commands.ts';
import type { Host } from '../host.ts';
import { addIdentityOptions } from './identity-options.ts';
import type { RestoreFlags } from './restore.ts';

const examples = `
Snapshot files use etcd's format: etcdutl can read DistroKV's snapshots, and DistroKV can restore etcd's.

Examples:
  distrokv snapshot save backup.db
  distrokv snapshot status backup.db -w table
  distrokv snapshot restore backup.db --data-dir /var/lib/distrokv
`;

const restoreExamples = `
After the restore, start the member as usual, with the same --name and --data-dir.

For a multi-member cluster, run the restore on every machine, with the same file and the same --initial-cluster:
  distrokv snapshot restore backup.db --name n1 --data-dir /var/lib/distrokv \\
    --initial-advertise-peer-urls http://10.0.0.1:2380 \\
    --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380

To restore from the data directory of a stopped etcd member:
  distrokv snapshot restore default.etcd/member/snap/db --skip-hash-check
`;

export function addSnapshotCommands(program: Command, host: Host): void {
  const snapshot = program.command('snapshot').description('save, inspect and restore snapshot files').addHelpText('after', examples);
  const save = snapshot
    .command('save')
    .description('save a snapshot of a running member, or of an embedded store, to a file')
    .argument('<file>', 'path of the snapshot file to write');
  save.action(async (file: string) => {
    const [{ runSave }, { readGlobals }] = await Promise.all([import('./save.ts'), import('../client/globals.ts')]);
    await runSave(host, readGlobals(save, host), file);
  });
  const status = snapshot
    .command('status')
    .description('verify a snapshot file and print its hash, revision, key count and size')
    .argument('<file>', 'path to the snapshot file');
  addLockTimeout(status).action(async (file: string) => {
    const [{ runStatus }, { readGlobals }] = await Promise.all([import('./status.ts'), import('../client/globals.ts')]);
    await runStatus(host, readGlobals(status, host), file);
  });
  addRestore(snapshot, host);
  const hash = program
    .command('hashkv')
    .description('print the KV history hash of a snapshot file, computed as etcd members compute it')
    .argument('<file>', "path to a snapshot file or to an etcd member's db file")
    .option('--rev <n>', 'maximum revision to hash (default: latest)');
  addLockTimeout(hash).action(async (file: string, { rev }: { readonly rev?: string }) => {
    const [{ runHash }, { readGlobals }] = await Promise.all([import('./hashkv.ts'), import('../client/globals.ts')]);
    await runHash(host, readGlobals(hash, host), file, rev ?? '0');
  });
}

/** Adds the options that describe the restored member. `snapshot restore` and `restore` share them. */
export function addMemberOptions(command: Command): Command {
  return addIdentityOptions(command)
    .option(
      '--bump-revision <n>',
      '0 continues at the restored revision, so revisions may be used again; by default, the revision rises above all earlier ones',
    )
    .option('--mark-compacted', 'discard the restored history, so that every watch has to start over');
}

function addRestore(snapshot: Command, host: Host): void {
  const restore = snapshot
    .command('restore')
    .description('restore a snapshot from DistroKV or etcd 3.4 to 3.7 into a new data directory')
    .argument('<file>', 'path to the snapshot file');
  addMemberOptions(addLockTimeout(restore))
    .option('--skip-hash-check', 'skip the integrity hash check; required for a db file copied from an etcd data directory')
    .addOption(new Option('--initial-memory-map-size <n>', 'ignored; accepted for compatibility with etcdutl').hideHelp())
    .configureHelp({ showGlobalOptions: false })
    .addHelpText('after', restoreExamples)
    .action(async (file: string, _: object, command: Command) => {
      const flags: RestoreFlags = command.optsWithGlobals();
      await (await import('./restore.ts')).runRestore(host, file, flags);
    });
}
