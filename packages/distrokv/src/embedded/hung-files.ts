// Keeps a hung disk from blocking an application without a word, or its `close` forever.
import { type FileWatch, HUNG_MS, describeHang } from '@distrokv/env';
import { KvError, warn } from '@distrokv/kv';

/** Without a timeout, `close` lets one file operation take this long. */
const DEFAULT_HUNG_MS = 30_000;

/** Releases a store's resources. `remainingMs` is what is left of the timeout of `close`, if it has one. */
type Close = (remainingMs?: number) => Promise<void>;

/**
 * Reports a warning for each hung file operation, until the store is closed or `stop` is called. `guard` wraps a `close`, so that it
 * rejects if one operation hangs, but not if the disk is only slow. The directory then stays locked until that operation returns.
 */
export function reportHangs(watch: FileWatch): { readonly guard: (close: Close) => Close; readonly stop: () => void } {
  const stop = watch.onHang((hang) =>
    warn(watch.env, { code: 'disk-hung', message: describeHang(hang), fields: { operation: hang.operation, path: hang.path } }),
  );
  const guard =
    (close: Close): Close =>
    async (remainingMs) => {
      const patience = remainingMs === undefined ? { waitMs: 0, hungMs: DEFAULT_HUNG_MS } : { waitMs: remainingMs, hungMs: HUNG_MS };
      const hang = await watch.waitUnlessHung(close(remainingMs).finally(stop), patience);
      if (hang === undefined) return;
      const state = 'the data directory is still locked, and any writes that were not yet synced may be lost';
      throw new KvError('locked', `close gave up: ${state}, because ${describeHang(hang)}`);
    };
  return { guard, stop };
}
