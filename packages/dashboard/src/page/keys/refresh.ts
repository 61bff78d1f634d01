// Keeps a list current while other clients change the store.
//
// A watch would send the page every value that is written below the folder. So the page polls the store's revision instead, and
// reads the list again when that has changed.
import { useEffect } from 'preact/hooks';
import { POLL_INTERVAL_MS, whileVisible } from '../live/visibility.ts';
import type { StoreClient } from './store-client.ts';

/** After a slow refresh, the page rests this many times as long. */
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
        // The connection reports an outage, which must not count as work.
        const tookMs = await check(signal).then(
          () => performance.now() - startMs,
          () => 0,
        );
        restMs = Math.max(POLL_INTERVAL_MS, REST_FACTOR * tookMs);
      }
    });
  }, []);
}
