// Lets a store with `sync: 'periodic'` wait for the disk, and syncs it if its process exits without `close`.
import { messageOf } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { KvError } from '@distrokv/kv';
import type { OwnServer } from '@distrokv/server';

/** The open stores share one listener, because Node.js warns of more than ten. */
const servers = new Set<OwnServer>();

/** A warning would never be delivered at this point, so a failure goes to standard error. */
function syncAll(): void {
  for (const server of servers)
    try {
      server.syncAtExit();
    } catch (error) {
      process.stderr.write(`distrokv: ${mayBeLost(error)}\n`);
      process.exitCode ||= 1;
    }
}

function mayBeLost(error: unknown): string {
  return `the store has stopped, and its latest writes may be lost: ${messageOf(error)}; check the disk, and open it again`;
}

export interface PeriodicSync {
  /** See `StoreParts.sync`. */
  readonly sync: () => Promise<void>;
  /** Call it once the member has stopped. It rejects if some writes were never synced. */
  readonly end: () => Promise<void>;
}

export function periodicSync(env: Env, server: OwnServer): PeriodicSync {
  if (servers.size === 0) process.on('exit', syncAll);
  servers.add(server);
  const sync = async (): Promise<void> => {
    env.stay?.begin();
    try {
      await server.sync();
    } catch (error) {
      throw new KvError('unreachable', mayBeLost(error), { cause: error, reason: 'stopped' });
    } finally {
      env.stay?.end();
    }
  };
  const end = (): Promise<void> => {
    servers.delete(server);
    if (servers.size === 0) process.off('exit', syncAll);
    return sync();
  };
  return { sync, end };
}
