// The `move-leader` command, which transfers leadership to another member.
import { hexId } from '@distrokv/base';
import { moveLeader } from '@distrokv/client';
import type { Host } from '../host.ts';
import { loadFormat } from '../output/format.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { parseMemberId } from './members.ts';

export async function runMoveLeader(host: Host, globals: Globals, text: string): Promise<void> {
  const to = parseMemberId(text);
  const format = await loadFormat(globals.format ?? 'simple', globals);
  const from = await moveLeader({ ...(await readConnection(globals)), to });
  // As in etcd, the response has no header and no fields.
  host.stdout.write(format.record({ text: `Leadership transferred from ${hexId(from)} to ${hexId(to)}\n`, header: undefined, fields: [] }));
}
