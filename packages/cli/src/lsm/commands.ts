// Defines the `lsm` commands, which work directly on the files of the storage engine. Handlers are imported on demand.
import type { Command } from 'commander';
import type { Host } from '../host.ts';
import type { LsmFormat } from './json.ts';

const examples = `
Examples:
  distrokv lsm inspect default.distrokv
  distrokv lsm inspect default.distrokv --html > store.html
  distrokv lsm dump default.distrokv/db/000007.sst | less
  distrokv lsm verify default.distrokv
  distrokv lsm bench --keys 1000000

DIR is the directory that contains the file "manifest", or a member's data directory, which keeps it in db/.
verify and inspect are read-only, but their results may be stale while another process is writing to the store.
`;

export function addLsmCommands(program: Command, host: Host): void {
  const lsm = program
    .command('lsm')
    .description('inspect, verify, repair and benchmark the files of the storage engine')
    .addHelpText('after', examples);
  lsm
    .command('inspect')
    .description('show the size, key range and entry count of each level and SSTable')
    .argument('<dir>', 'directory of the store, or the data directory of a member')
    .option('--html', 'print an HTML page with a diagram of the levels')
    .action(async (directory: string, { html }: { html?: true }, command: Command) => {
      const [{ runInspect }, store, format] = await Promise.all([
        import('./inspect.ts'),
        resolveStore(host, directory),
        formatOf(command, host),
      ]);
      await runInspect(host, store, html ? 'html' : format);
    });
  lsm
    .command('dump')
    .description('print every block, record and entry of one file')
    .argument('<file>', 'an SSTable (.sst), a value file (.val), a WAL segment (.wal) or the manifest')
    .action(async (file: string, _: object, command: Command) => {
      const [{ runDump }, format] = await Promise.all([import('./dump.ts'), formatOf(command, host)]);
      await runDump(host, file, format);
    });
  lsm
    .command('verify')
    .description('read and check every byte of a store; exits with code 1 if it is corrupt')
    .argument('<dir>', 'directory of the store, or the data directory of a member')
    .action(async (directory: string, _: object, command: Command) => {
      const [{ runVerify }, store, format] = await Promise.all([
        import('./verify.ts'),
        resolveStore(host, directory),
        formatOf(command, host),
      ]);
      await runVerify(host, store, format, store !== directory);
    });
  lsm
    .command('repair')
    .description('rebuild a corrupt store from its intact data; the original files are kept')
    .argument('<dir>', 'directory of the store, or the data directory of a member')
    .option(
      '--keyspace <name=mode...>',
      'name and versioning mode (caller or latest) of each keyspace, in creation order; needed only if the manifest is lost, and never for a member',
    )
    .action(async (directory: string, flags: { keyspace?: string[] }, command: Command) => {
      const [{ runRepair }, store, format] = await Promise.all([
        import('./repair.ts'),
        resolveStore(host, directory),
        formatOf(command, host),
      ]);
      await runRepair(host, store, flags.keyspace, format);
    });
  lsm
    .command('bench')
    .description('benchmark the storage engine on this machine with fills, gets and scans')
    .option('--keys <n>', 'number of keys', '200000')
    .option('--value-bytes <size>', 'size of each value, such as 100 or 4KiB', '100')
    .option('--dir <dir>', 'empty directory on the disk to benchmark, left empty afterwards (default: a temporary directory)')
    .action(async (flags: { keys: string; valueBytes: string; dir?: string }, command: Command) => {
      const [{ runBench }, format] = await Promise.all([import('./bench.ts'), formatOf(command, host)]);
      await runBench(host, flags, format);
    });
}

async function resolveStore(host: Host, directory: string): Promise<string> {
  const [{ storeDirectory }, { commandEnv }] = await Promise.all([import('./store-directory.ts'), import('../command-env.ts')]);
  return storeDirectory(commandEnv(host).fs, directory);
}

async function formatOf(command: Command, host: Host): Promise<LsmFormat> {
  const [{ readGlobals }, { usage }] = await Promise.all([import('../client/globals.ts'), import('../errors.ts')]);
  const { format } = readGlobals(command, host);
  if (format === 'fields') throw usage('--write-out: the lsm commands support only table and json');
  return format === 'json' ? 'json' : 'text';
}
