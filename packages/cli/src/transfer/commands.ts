// Defines the `export` and `import` commands. Handlers are imported on demand.
import type { Command } from 'commander';
import type { Host } from '../host.ts';
import { INVALIDATE_INDEXES } from '../indexes/flag.ts';
import type { ExportFlags } from './export.ts';
import type { ImportFlags } from './import.ts';

export function addTransferCommands(program: Command, host: Host): void {
  const exporting = program
    .command('export')
    .description('write keys, values and TTLs as JSON Lines')
    .argument('[prefix]', 'export only the keys with this prefix (default: all keys)')
    .option('-o, --output <file>', 'write to this file, which appears only when complete (default: standard output)');
  exporting.action(async (prefix: string | undefined, flags: ExportFlags) => {
    const [{ runExport }, { readGlobals }] = await Promise.all([import('./export.ts'), import('../client/globals.ts')]);
    await runExport(host, readGlobals(exporting, host), prefix ?? '', flags);
  });

  const importing = program
    .command('import')
    .description('write the keys of a JSON Lines, JSON or CSV file, after checking all of it')
    .argument('<file>', 'file from "distrokv export" or the dashboard, or "-" for standard input')
    .option('--dry-run', 'only check the file')
    .option('--encoding <name>', 'encoding of a file without a byte order mark, such as windows-1252 (default: utf-8)')
    .option(...INVALIDATE_INDEXES);
  importing.action(async (file: string, flags: ImportFlags) => {
    const [{ runImport }, { readGlobals }] = await Promise.all([import('./import.ts'), import('../client/globals.ts')]);
    await runImport(host, readGlobals(importing, host), file, flags);
  });
}
