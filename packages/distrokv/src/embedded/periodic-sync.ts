// Lets a store with `sync: 'periodic'` wait for the disk, and syncs it if its process exits without `close`.
import { messageOf } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { KvError } from '@distrokv/kv';
import type { OwnServer } from '@distrokv/server';
import { failAtExit, offProcess, onProcess } from './host/process-events.ts';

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
  const syncAtExit = (): void => {
    try {
      server.syncAtExit();
    } catch (error) {
      failAtExit(mayBeLost(error));
    }
  };
  onProcess('exit', syncAtExit);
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
    offProcess('exit', syncAtExit);
    return sync();
  };
  return { sync, end };
}
