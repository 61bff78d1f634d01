// Creates the handle that the application gets for a lock, a leadership or a semaphore slot. A lock or a slot that cannot be
// used or released any more is released with a warning. That is when the handle and its functions have been garbage collected,
// and the application has never taken its signal: listeners and derived signals can depend on that without referring to it.
import { fromUtf8 } from '@distrokv/base';
import type { Held } from '@distrokv/client';
import { allowManyListeners } from '@distrokv/env';
import { registerClaim } from '../claims.ts';
import { asKvError } from '../errors.ts';
import type { Lock } from '../store.ts';
import type { Session } from '../session.ts';
import { type WarningSink, warn } from '../warnings.ts';

/** The key that proves ownership, with its create revision. */
export type Ownership = Pick<Held, 'key' | 'release' | 'revision' | 'signal'>;

interface LeakRecord {
  readonly label: string;
  readonly ownership: Ownership;
  readonly sink: WarningSink;
}

/** Keeps a handle alive for as long as one of its functions is. */
const handles = new WeakMap<object, Lock>();

function releaseLeaked({ label, ownership, sink }: LeakRecord): void {
  if (ownership.signal.aborted) return;
  const message = `${label} was never released and has been garbage collected; releasing it now. Keep a reference to it and call release()`;
  warn(sink, { code: 'lock-leaked', message, fields: { key: fromUtf8(ownership.key) } });
  ownership.release().catch(() => undefined); // If this fails, the lease expires.
}

/**
 * `isHeldForLife` marks a claim that applications keep until they exit, often without a reference to it. A garbage collection
 * never ends it, and `close` does not wait for its release.
 */
export function createLockHandle<Extra extends object>(
  session: Session,
  label: string,
  ownership: Ownership,
  extra: Extra,
  { isHeldForLife = false }: { readonly isHeldForLife?: boolean } = {},
): Lock & Extra {
  const { key, revision: fence, signal } = ownership;
  let releasing: Promise<void> | undefined;
  let wasLost: boolean | undefined;
  const release = (): Promise<void> => {
    // Releasing aborts the signal too, so only the first call can tell.
    wasLost ??= signal.aborted;
    return (releasing ??= session.finishBeforeClose(ownership.release())).catch((error: unknown) => {
      // A lost lock leaves nothing to release, and an error from a `finally` block would hide the one that matters.
      if (wasLost === true) return;
      releasing = undefined;
      throw asKvError(error, session.reword);
    });
  };
  // At the deadline of `close`, the holder is told to stop while it still has the lock.
  const stop = new AbortController();
  if (signal.aborted) stop.abort(signal.reason);
  else signal.addEventListener('abort', () => stop.abort(signal.reason), { once: true });
  // The lease renewal keeps this registry alive through `hold`, and neither may refer to the handle. A global registry would
  // keep the whole client for as long as its lock has not ended.
  const leakDetector = new FinalizationRegistry(releaseLeaked);
  const releaseByHolder = (): Promise<void> => release();
  const handle = {
    fence,
    get signal() {
      leakDetector.unregister(stop);
      return allowManyListeners(stop.signal);
    },
    release: releaseByHolder,
    [Symbol.asyncDispose]: releaseByHolder,
    ...extra,
  };
  handles.set(releaseByHolder, handle);
  if (!isHeldForLife) leakDetector.register(handle, { label, ownership, sink: session.env }, stop);
  // Closing the store releases the lock, so that waiters need not wait for the lease to expire.
  const { claims, criticalSections } = session.shutdown;
  const hold = async (): Promise<void> => {
    const claim = { stop, release };
    claims.add(claim);
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
    claims.delete(claim);
    leakDetector.unregister(stop);
  };
  void (isHeldForLife ? hold() : criticalSections.run(hold));
  return registerClaim(handle, key, stop.signal);
}
