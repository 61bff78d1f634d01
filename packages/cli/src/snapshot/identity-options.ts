// The flags that describe the member whose data directory a command creates.
import type { Command } from 'commander';

export function addIdentityOptions(command: Command): Command {
  return command
    .option('--data-dir <dir>', 'path of the data directory to create (default: NAME.distrokv)')
    .option('--wal-dir <dir>', 'path of a separate directory for the Raft log (default: inside --data-dir)')
    .option('--name <name>', 'name of the new member (default: default)')
    .option('--initial-cluster <list>', 'members of the new cluster, as NAME=URL,NAME=URL (default: only this member)')
    .option('--initial-cluster-token <text>', 'token that distinguishes clusters with the same peer URLs (default: etcd-cluster)')
    .option(
      '--initial-advertise-peer-urls <urls>',
      'peer URLs of this member to advertise to the cluster (default: http://127.0.0.1:2380)',
    );
}
