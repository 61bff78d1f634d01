// What a process of a shared store asks of the owner's backup, since only the owner writes one.
import type { CallOptions, Client } from '@distrokv/client';
import { type BackupSettings, backupModeOf } from '@distrokv/server';

/**
 * Resolves to the reason why the owner does not write the backup that `settings` describe. With `flushes`, the owner first
 * brings it up to date, and a failure of that is a reason too. Rejects if no owner responds.
 */
export async function askOwner(client: Client, settings: BackupSettings, flushes: boolean, call: CallOptions): Promise<string | undefined> {
  const { target, isEncrypted, shortfall, mode } = await client.backup({ flushes }, call);
  const advice = 'pass the same backup in every process, or none; to change it, first stop all of them';
  if (target !== settings.place.title) return `another process backs this store up to ${target || 'no target'}: ${advice}`;
  if (isEncrypted !== (settings.keys !== undefined))
    return `another process backs this store up ${isEncrypted ? 'with' : 'without'} a keyFile: ${advice}`;
  // Any process may become the owner, and one that promises less would lose the writes of the others.
  if (mode !== '' && mode !== backupModeOf(settings)) return `another process has another backup.restore or backup.wait: ${advice}`;
  return shortfall || undefined;
}
