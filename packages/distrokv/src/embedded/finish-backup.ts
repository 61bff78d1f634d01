// Brings the backup of an embedded member up to date when the application is done with its store.
//
// A backup lags a little behind the writes, and an application can end in two ways. If it closes the store, the owner of
// the member calls the function that is returned here. If its event loop just runs empty, Node emits `beforeExit`.
import type { Env } from '@distrokv/env';
import { KvError } from '@distrokv/kv';
import type { BackupSettings, OwnServer } from '@distrokv/server';
import { offProcess, onProcess } from './host/process-events.ts';

/**
 * Waits up to `withinMs` until the backup has every write so far. Call it before stopping the member: it can take long, and
 * other clients are still served meanwhile. The stop then ships what they have written, and reports a backup that is incomplete.
 */
export type FinishBackup = (withinMs?: number) => Promise<void>;

/** How long a write waits for the target. It outlasts one silent call to an object store, and the next attempt. */
export const TARGET_TIMEOUT_MS = 20_000;

/**
 * The disk of a store that restores itself is not expected to last, so a warning about writes that are left there is not enough.
 * Returns settings that remember such a report, and a function for the end of `close`, which throws it.
 */
export function strictAtClose(settings: BackupSettings | undefined): {
  readonly backup: typeof settings;
  readonly checkComplete: () => void;
} {
  if (settings?.restores !== true) return { backup: settings, checkComplete: () => {} };
  let incomplete: KvError | undefined;
  const onFailure: BackupSettings['onFailure'] = (failure) => {
    const message = `the last writes may be missing from ${settings.place.title}, and so from the next start: ${failure.message}`;
    if (failure.isAtStop) incomplete = new KvError('backup-incomplete', message, { cause: failure.error });
    settings.onFailure?.(failure);
  };
  const checkComplete = (): void => {
    if (incomplete) throw incomplete;
  };
  return { backup: { ...settings, onFailure }, checkComplete };
}

export function backupFinisher(env: Env, server: OwnServer, { onFailure }: BackupSettings): FinishBackup {
  let isClosing = false;

  async function finishAtExit(): Promise<void> {
    // A store's timers and sockets do not keep the process alive, so it could exit in the middle of an upload.
    env.stay?.begin();
    const shortfall = await server.completeBackup(Infinity);

    // No stop follows that would report it, unless the application has begun to close the store meanwhile.
    if (shortfall !== undefined && !isClosing) onFailure?.({ message: shortfall, error: new Error(shortfall), isAtStop: true });
    env.stay?.end();
  }

  function onBeforeExit(): void {
    // Node emits the event again after the work that it starts, so a listener that stayed would never let the process end.
    offProcess('beforeExit', onBeforeExit);
    void finishAtExit();
  }

  async function finishAtClose(withinMs = Infinity): Promise<void> {
    isClosing = true;
    offProcess('beforeExit', onBeforeExit);
    await server.completeBackup(withinMs);
  }

  onProcess('beforeExit', onBeforeExit);
  return finishAtClose;
}
