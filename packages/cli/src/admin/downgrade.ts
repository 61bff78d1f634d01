// The `downgrade validate|enable|cancel` commands. Their output matches etcdctl's.
import { type DowngradeOptions, downgrade } from '@distrokv/client';
import type { Host } from '../host.ts';
import { loadFormat } from '../output/format.ts';
import { type Globals, readConnection } from '../client/globals.ts';

export async function runDowngrade(host: Host, globals: Globals, action: DowngradeOptions['action'], target = ''): Promise<void> {
  const format = await loadFormat(globals.format ?? 'simple', globals);
  const connection = await readConnection(globals);
  const { header, version } = await downgrade({ ...connection, action, version: target });
  const text = `Downgrade ${action} success, cluster version ${version}\n`;
  host.stdout.write(format.record({ text, header, fields: [{ name: 'Version', json: 'version', value: version }] }));
}
