// Brings the backup of an embedded member up to date before the member stops, or before its process exits without `close`.
import type { Env } from '@distrokv/env';
import type { OwnServer } from '@distrokv/server';

/** How long the backup may delay the exit of a process that has nothing else to do. */
export const EXIT_BACKUP_MS = 5000;

/**
 * It can take long, so the member still serves its other clients meanwhile. Only a graceful stop then ships what those have
 * written, and reports whether the backup is complete.
 */
export type FinishBackup = (withinMs?: number) => Promise<void>;

export function backupFinisher(env: Env, server: OwnServer): FinishBackup {
  const beforeExit = (): void => {
    env.stay?.begin();
    void server.completeBackup(EXIT_BACKUP_MS).finally(() => env.stay?.end());
  };
  process.once('beforeExit', beforeExit);
  return (withinMs = Infinity) => {
    process.off('beforeExit', beforeExit);
    return server.completeBackup(withinMs);
  };
}
