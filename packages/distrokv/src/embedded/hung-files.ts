// Keeps a hung disk from blocking an application without a word, or its `close` forever.
import { type FileWatch, HUNG_MS, type Hang, describeHang } from '@distrokv/env';
import { type KvWarningCode, warn } from '@distrokv/kv';

/** Without a timeout, `close` lets one file operation take this long. */
const DEFAULT_HUNG_MS = 30_000;

/** Releases a store's resources. `remainingMs` is what is left of the timeout of `close`, if it has one. */
type Close = (remainingMs?: number) => Promise<void>;

/**
 * Reports a warning for each hang until the store is closed. Returns a function that makes a `close` give up on a
 * hung call, though never on a disk that is only slow. The directory then stays locked until the call returns.
 */
export function reportHangs(watch: FileWatch): { readonly guard: (close: Close) => Close; readonly stop: () => void } {
  const report = (code: KvWarningCode, hang: Hang, prefix = ''): void =>
    warn(watch.env, { code, message: prefix + describeHang(hang), fields: { operation: hang.operation, path: hang.path } });
  const stop = watch.onHang((hang) => report('disk-hung', hang));
  const guard =
    (close: Close): Close =>
    async (remainingMs) => {
      const patience = remainingMs === undefined ? { waitMs: 0, hungMs: DEFAULT_HUNG_MS } : { waitMs: remainingMs, hungMs: HUNG_MS };
      const hang = await watch.waitUnlessHung(close(remainingMs).finally(stop), patience);
      if (hang !== undefined) report('still-locked', hang, 'close returned while the data directory is still locked, because ');
    };
  return { guard, stop };
}
