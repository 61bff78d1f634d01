// Brings the backup of an embedded member up to date before the member stops, or before its process exits without `close`.
import type { Env } from '@distrokv/env';
import type { BackupSettings, OwnServer } from '@distrokv/server';
import { offProcess, onProcess } from './process-events.ts';

/**
 * It can take long, so the member still serves its other clients meanwhile. Only a graceful stop then ships what those have
 * written, and reports whether the backup is complete.
 */
export type FinishBackup = (withinMs?: number) => Promise<void>;

export function backupFinisher(env: Env, server: OwnServer, { onFailure }: BackupSettings): FinishBackup {
  let isStopping = false;
  const finishAtExit = async (): Promise<void> => {
    env.stay?.begin();
    const message = await server.completeBackup(Infinity);
    if (message !== undefined && !isStopping) onFailure?.({ message, error: new Error(message), isAtStop: true });
    env.stay?.end();
  };
  const beforeExit = (): void => {
    offProcess('beforeExit', beforeExit);
    void finishAtExit();
  };
  onProcess('beforeExit', beforeExit);
  return async (withinMs = Infinity) => {
    isStopping = true;
    offProcess('beforeExit', beforeExit);
    await server.completeBackup(withinMs);
  };
}
