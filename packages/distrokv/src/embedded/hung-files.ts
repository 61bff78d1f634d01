// Keeps a hung disk from blocking an application without a word, or its `close` forever.
import { type FileWatch, HUNG_MS, describeHang } from '@distrokv/env';

/** Without a timeout, `close` lets one file operation take this long. */
const DEFAULT_HUNG_MS = 30_000;

/** Releases a store's resources. `remainingMs` is what is left of the timeout of `close`, if it has one. */
type Close = (remainingMs?: number) => Promise<void>;

/**
 * Emits a process warning for each hang until the store is closed. Returns a function that makes a `close` give up on a
 * hung call, though never on a disk that is only slow. The directory then stays locked until the call returns.
 */
export function reportHangs(watch: FileWatch): { readonly guard: (close: () => Promise<void>) => Close; readonly stop: () => void } {
  const { warn } = watch.env;
  const stop = watch.onHang((hang) => warn?.(describeHang(hang)));
  const guard =
    (close: () => Promise<void>): Close =>
    async (remainingMs) => {
      const patience = remainingMs === undefined ? { waitMs: 0, hungMs: DEFAULT_HUNG_MS } : { waitMs: remainingMs, hungMs: HUNG_MS };
      const hang = await watch.waitUnlessHung(close().finally(stop), patience);
      if (hang !== undefined) warn?.(`close returned while the data directory is still locked, because ${describeHang(hang)}`);
    };
  return { guard, stop };
}
