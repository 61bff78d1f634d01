// Applies the `ttl`, `wait` and `signal` options to acquiring a lock, a leadership or a semaphore slot.
import type { HoldOptions } from '@distrokv/client';
import { toMs } from '../arguments/duration.ts';
import { asKvError, KvError } from '../errors/errors.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { LockOptions } from '../api/store.ts';
import { SHUTDOWN_GRACE_MS, type Session } from '../session/session.ts';
import { leaseSeconds } from '../arguments/ttl.ts';
import type { Ownership } from './lock-handle.ts';
import { CancelScope } from '../common/cancel-scope.ts';

const LOCK_OPTIONS: OptionNames<LockOptions> = { ttl: true, wait: true, signal: true };
/** The time allowed for the cluster to respond, on top of `wait`. */
const RESPONSE_TIMEOUT_MS = 5000;
/** How long a caller that has given up waits for its key to leave the wait queue. That then goes on in the background. */
export const LEAVE_TIMEOUT_MS = 500;

/** The options of one acquisition, in the form that the client's `lock` takes. */
export type AcquireOptions = Required<Pick<HoldOptions, 'signal' | 'onWait'>> & Pick<HoldOptions, 'ttl'>;

/**
 * Runs `attempt` under the caller's `wait` limit, and rejects with KvError `busy` when that elapses. The limit applies
 * only once a competitor is found ahead, so `0s` means one try however slow the network is.
 */
export async function acquireWithTimeout<T extends Ownership, H>(
  session: Session,
  label: string,
  options: LockOptions,
  attempt: (acquireOptions: AcquireOptions) => Promise<T>,
  toHandle: (ownership: T) => H,
): Promise<H> {
  checkOptions(label, options, LOCK_OPTIONS);
  const ttl = options.ttl === undefined ? {} : { ttl: leaseSeconds(options.ttl) };
  const waitMs = options.wait === undefined ? Infinity : toMs(options.wait, 'wait');
  session.throwIfNotAccepting(options.signal);
  const { clock } = session.env;
  const deadlineMs = clock.monotonicMs() + waitMs;
  using scope = new CancelScope(session.env.timers, options.signal, session.closed, session.overdue);
  if (waitMs < Infinity)
    scope.abortAfter(waitMs + RESPONSE_TIMEOUT_MS, new KvError('no-answer', `${label}: the cluster did not respond in time`));
  let isWaiting = false;
  const onWait = (): void => {
    if (!isWaiting && waitMs < Infinity)
      scope.abortAfter(Math.ceil(deadlineMs - clock.monotonicMs()), new KvError('busy', `${label} is held by another client`));
    isWaiting = true;
  };
  const grace = session.env.timers.after(SHUTDOWN_GRACE_MS, () => scope.addParent(session.closing));
  let handle: H | undefined;
  let hasGivenUp = false;
  const acquire = async (): Promise<H> => {
    const ownership = await attempt({ ...ttl, signal: scope.signal, onWait });
    // The fence must be durable. A failed sync stops the store, which leaves nothing to release.
    if (session.sync !== undefined) await session.sync();
    if (session.shutdown.isAccepting && !session.overdue.aborted && !hasGivenUp) return (handle = toHandle(ownership));
    await ownership.release().catch(() => undefined); // If this fails, the lease expires.
    throw hasGivenUp ? scope.signal.reason : session.closing.reason;
  };
  try {
    // A waiter has to leave the queue before the client closes, or its key blocks the others until its lease expires.
    const acquiring = session.finishBeforeClose(acquire());
    await scope.waitFor(acquiring, LEAVE_TIMEOUT_MS);
    if (handle !== undefined) return handle;
    hasGivenUp = true;
    scope.signal.throwIfAborted();
    return await acquiring;
  } catch (error) {
    if (scope.signal.reason instanceof KvError) throw scope.signal.reason;
    session.throwIfCancelled(options.signal);
    throw asKvError(error, session.limitRemedies);
  } finally {
    grace.cancel();
  }
}
