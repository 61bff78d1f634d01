// What the process fault sweep runs, for each command of the CLI that builds or reads a data directory or a backup.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { READY, repository } from '../cluster.ts';

export interface Scenario {
  /**
   * The arguments. `@` stands for a directory with copies of `data`, `backup`, `standby` and `snapshot.db`. `ENDPOINT` is
   * that of a member, or with `needsEtcd` of etcd. `PORT1` and `PORT2` are free, and `SSTABLE` is a file of `data`.
   */
  readonly words: string;
  /** For a command that runs until it is stopped, what it prints once it works. */
  readonly runsUntil?: string;
  readonly needsEtcd?: true;
  /** The script to run instead of the CLI. */
  readonly program?: string;
}

export const SERVER =
  'server --data-dir @/data --backup-to @/backup --bcrypt-cost 4 --listen-client-urls http://127.0.0.1:PORT1 --listen-peer-urls http://127.0.0.1:PORT2';

/** A string says why a command needs no scenario. */
export const SCENARIOS: Readonly<Record<string, readonly Scenario[] | string>> = {
  // The last flag is one of etcd's that have no effect, so a warning is logged before the start.
  server: [{ words: `${SERVER.replace('@/backup', '@/new-backup')} --backend-batch-limit 1`, runsUntil: READY }],
  cluster: [{ words: 'cluster --nodes 1 --data-dir @/new --base-port PORT1', runsUntil: READY }],
  'make-mirror': 'it is only a client',
  mirror: 'it is only a client',
  migrate: [
    { words: 'migrate --from ENDPOINT --data-dir @/new --cutover', needsEtcd: true },
    { words: 'migrate --from ENDPOINT --data-dir @/new --dry-run', needsEtcd: true },
  ],
  'snapshot save': [{ words: 'snapshot save @/saved.db --endpoints ENDPOINT' }],
  'snapshot status': [{ words: 'snapshot status @/snapshot.db' }],
  'snapshot restore': [{ words: 'snapshot restore @/snapshot.db --data-dir @/new' }],
  hashkv: [{ words: 'hashkv @/snapshot.db' }],
  restore: [
    { words: 'restore @/backup --data-dir @/new' },
    { words: 'restore @/backup --data-dir @/new --follow', runsUntil: 'following' },
  ],
  'backup list': [{ words: 'backup list @/backup' }],
  'backup status': [{ words: 'backup status @/backup --max-lag 24h' }],
  'backup verify': [{ words: 'backup verify @/backup --offline' }],
  'backup prune': [{ words: 'backup prune @/backup --keep 1s' }],
  'backup get': [{ words: 'backup get @/backup key' }],
  'backup put': [{ words: 'backup put @/backup key --endpoints ENDPOINT' }],
  'backup promote': [{ words: 'backup promote --data-dir @/standby' }],
  repair: [{ words: 'repair @/data --yes' }],
  'lsm inspect': [{ words: 'lsm inspect @/data' }],
  'lsm dump': [{ words: 'lsm dump SSTABLE' }],
  'lsm verify': [{ words: 'lsm verify @/data' }],
  'lsm repair': [{ words: 'lsm repair @/data' }],
  'lsm bench': 'it keeps no data',
};

export const EMBEDDED: Scenario = { words: '@/embedded', program: fileURLToPath(new URL('./embedded.js', import.meta.url)) };

const GROUPS: readonly string[] = ['Servers:', 'Migration:', 'Backup and repair:'];

interface Command {
  name(): string;
  helpGroup(): string;
  readonly commands: readonly Command[];
}

/** The commands that the CLI's command table lists under the headings for servers, migration, backup and repair. */
export async function commandsWithFiles(): Promise<string[]> {
  const module = pathToFileURL(path.join(repository, 'packages/cli/dist/program.js')).href;
  const { createProgram } = (await import(module)) as { readonly createProgram: (host: object) => Command };
  const leavesOf = (command: Command): string[] =>
    command.commands.length === 0 ? [command.name()] : command.commands.flatMap(leavesOf).map((name) => `${command.name()} ${name}`);
  return createProgram({})
    .commands.filter((command) => GROUPS.includes(command.helpGroup()))
    .flatMap(leavesOf);
}

export function argumentsOf(words: string, directory: string, values: Readonly<Record<string, string | number | undefined>>): string[] {
  const db = path.join(directory, 'data/db');
  const table = words.includes('SSTABLE') ? fs.readdirSync(db).find((name) => name.endsWith('.sst')) : undefined;
  const all: typeof values = { ...values, '@': directory, SSTABLE: path.join(db, table ?? '') };
  return words.split(' ').map((word) => word.replace(/@|ENDPOINT|PORT\d|SSTABLE/, (name) => String(all[name])));
}
