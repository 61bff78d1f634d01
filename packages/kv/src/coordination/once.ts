// `Store.once`: runs a job once across many processes.
//
// The key `NAME/done` marks the job as complete, and is written only while the lock `NAME/lock` is held. If a process
// crashes between finishing the job and writing the marker, the next one runs the job again. So the job runs at least
// once, in one process at a time.
import { checkArgument, is, utf8 } from '@distrokv/base';
import { ClientError } from '@distrokv/client';
import { CancelScope } from '../common/cancel-scope.ts';
import { toMs } from '../arguments/duration.ts';
import { KvError, asKvError, throwAfterEffect } from '../errors/errors.ts';
import { checkOptions } from '../arguments/options.ts';
import type { Call, Claim } from '../api/call.ts';
import type { Store } from '../api/store.ts';
import type { Session } from '../session/session.ts';
import { claimConditions } from '../spaces/commit.ts';
import { commitAll } from '../spaces/writes.ts';
import type { Expiry } from '../arguments/ttl.ts';
import { LEAVE_TIMEOUT_MS } from './acquire.ts';
import { lock } from './lock.ts';
import { retryTransient } from '../requests/retry.ts';

export async function once(
  session: Session,
  name: string,
  job: (held: Claim) => Promise<void>,
  options: Parameters<Store['once']>[2],
): Promise<boolean> {
  checkArgument('once: the name', name, is.string);
  checkArgument('once: the job', job, is.function);
  const { keep, signal } = checkOptions('once', options, { keep: true, signal: true });
  const expiry = session.expiryOf(toMs(keep, 'keep') === 0 ? '1ms' : keep, 'keep');
  session.throwIfNotAccepting(signal);
  // A closing store accepts calls for as long as any job runs.
  return session.shutdown.callbacks.run(async () => {
    if (await isDone(session, name, { signal })) return false;
    const held = await lock(session, `${name}/lock`, { signal });
    let marking = Promise.resolve();
    let isSettled: boolean;
    try {
      if (await isDone(session, name, { signal })) return false;
      if (held.signal.aborted) throw asKvError(held.signal.reason);
      await session.keepProcessAlive(() => job(held));
      marking = markDone(session, name, held, expiry);
    } finally {
      // A finished job is marked even if the caller stops waiting. If the release fails, the lease expires.
      const finishing = session.shutdown.calls.run(() => Promise.allSettled([marking]).then(() => held.release()));
      using scope = new CancelScope(session.env.timers, signal);
      isSettled = await scope.waitFor(finishing, LEAVE_TIMEOUT_MS);
    }
    if (!isSettled)
      throw new KvError('cancelled', 'the call was cancelled after its job had run', { cause: signal?.reason, maybeApplied: true });
    await marking.catch(throwAfterEffect);
    return true;
  });
}

async function isDone(session: Session, name: string, options: Call): Promise<boolean> {
  return (await session.read(options, (call) => session.client.get(`${name}/done`, { countOnly: true, ...call }))).count > 0;
}

async function markDone(session: Session, name: string, held: Claim, expiry: Expiry | undefined): Promise<void> {
  const marker = { key: utf8(`${name}/done`), value: utf8(''), expiry };
  await retryTransient(session, held.signal, () =>
    commitAll(session, claimConditions(held), [marker], {}).catch((error: unknown) => {
      if (!(error instanceof KvError)) throw error;
      if (error.code !== 'lost') throw error.cause instanceof ClientError ? error.cause : error;
      throw new KvError('lost', `the lock ${name}/lock was lost before the job was marked as done: it may run again`);
    }),
  );
}
