// Defines the `dashboard` command. Its handler is imported on demand.
import type { Command } from 'commander';
import { namedStore } from '../data-dir/flag.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';

export function addDashboardCommand(program: Command, host: Host): void {
  const command = program
    .command('dashboard')
    .description('serve the dashboard of an embedded store on 127.0.0.1 until interrupted')
    .option('--read-only', 'refuse every change through the dashboard')
    .option('--port <port>', 'listen on this port instead of a free one')
    .configureHelp({ showGlobalOptions: false })
    .addHelpText('after', '\nExample:\n  distrokv dashboard --data-dir ./data\n');
  command.action(async ({ readOnly = false, port = '0' }: { readonly readOnly?: boolean; readonly port?: string }) => {
    if (!/^\d+$/.test(port) || Number(port) > 65_535) throw usage(`--port: expected a number from 0 to 65535, got "${port}"`);
    const store = namedStore(command, host);
    if (store === undefined)
      throw usage('dashboard requires --data-dir; a server serves its own on its client port, such as http://127.0.0.1:2379/');
    await (await import('./run.ts')).runDashboard(host, store, { readOnly, port: Number(port) });
  });
}
