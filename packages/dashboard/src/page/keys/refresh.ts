// Keeps a list current while other clients change the store.
//
// A watch would send the page every value that is written below the folder. So the page polls the store's revision instead, and
// reads the list again when that has changed.
import { useEffect } from 'preact/hooks';
import { POLL_INTERVAL_MS, whileVisible } from '../live/visibility.ts';
import type { StoreClient } from './store-client.ts';

/** The pause after a refresh is at least this many times as long as the refresh took, which limits the load of a slow listing. */
const REST_FACTOR = 20;

/** `refresh` is taken from the first render. It resolves to false if it should be called again although nothing has changed. */
export function useRefresh(store: StoreClient, folder: string, refresh: (signal: AbortSignal) => Promise<boolean>): void {
  useEffect(() => {
    let shownRevision: string | undefined;
    let restMs = POLL_INTERVAL_MS;
    const check = async (signal: AbortSignal): Promise<void> => {
      const revision = await store.revision(folder);
      if (revision !== shownRevision && (await refresh(signal))) shownRevision = revision;
    };
    return whileVisible(async (signal) => {
      for (;;) {
        await new Promise((resolve) => setTimeout(resolve, restMs));
        if (signal.aborted) return;
        const startMs = performance.now();
        // A failed check counts as taking no time, or an outage would cause a long pause. The connection reports the outage itself.
        const tookMs = await check(signal).then(
          () => performance.now() - startMs,
          () => 0,
        );
        restMs = Math.max(POLL_INTERVAL_MS, REST_FACTOR * tookMs);
      }
    });
  }, []);
}
