// The one watch that all of a store's calls of `Queue.wait` on a queue share. A job that ends or moves deletes its `todo/`
// key, so the watch asks only for those deletions, and receives no values.
import type { Timer } from '@distrokv/env';
import type { QueueKeys } from '@distrokv/queue-store';
import { CancelScope } from '../../common/cancel-scope.ts';
import { retryInBackground } from '../../requests/retry.ts';
import { waitForChange } from '../../requests/txn-builders.ts';
import type { Session } from '../../session/session.ts';

/** The watch outlasts its last caller by up to this time, because a new one would cost the next caller more than a short job takes. */
const LINGER_MS = 1000;

const watches = new WeakMap<Session, Map<string, JobWatch>>();

/** A caller's interest in one job. Create it before reading the job, so that no later deletion can pass unnoticed. */
export interface JobInterest extends Disposable {
  /** Resolves when the job may have changed since it was read at `revision`. Rejects if the watch is refused for good. */
  changedAfter(revision: number): Promise<void>;
}

type Waiter = PromiseWithResolvers<void>;

export function interestIn(session: Session, keys: QueueKeys, id: string): JobInterest {
  const byName = watches.get(session) ?? new Map<string, JobWatch>();
  const watch = byName.get(keys.name) ?? new JobWatch(session, keys, () => byName.delete(keys.name));
  watches.set(session, byName.set(keys.name, watch));
  return watch.add(id);
}

class JobWatch {
  readonly #session: Session;
  readonly #keys: QueueKeys;
  readonly #onUnused: () => void;
  /** By job ID. */
  readonly #waiters = new Map<string, Set<Waiter>>();
  /** Undefined until a caller has to wait. The watch reports the deletions after `revision`. */
  #running: { readonly revision: number; readonly scope: CancelScope } | undefined;
  #lingering: Timer | undefined;

  constructor(session: Session, keys: QueueKeys, onUnused: () => void) {
    this.#session = session;
    this.#keys = keys;
    this.#onUnused = onUnused;
  }

  add(id: string): JobInterest {
    const waiter = Promise.withResolvers<void>();
    // The watch can fail while this caller is still reading.
    waiter.promise.catch(() => undefined);
    const others = this.#waiters.get(id) ?? new Set();
    this.#waiters.set(id, others.add(waiter));
    return {
      changedAfter: (revision) => {
        if (this.#running === undefined) void this.#follow(revision);
        else if (revision < this.#running.revision) waiter.resolve();
        return waiter.promise;
      },
      [Symbol.dispose]: () => {
        if (others.delete(waiter) && others.size === 0) this.#waiters.delete(id);
        if (this.#waiters.size > 0) return;
        if (this.#running === undefined) this.#endIfUnused();
        else this.#lingering ??= this.#session.env.timers.after(LINGER_MS, () => this.#endIfUnused());
      },
    };
  }

  #endIfUnused(): void {
    this.#lingering?.cancel();
    this.#lingering = undefined;
    if (this.#waiters.size > 0) return;
    this.#running?.scope.abortAfter(0);
    this.#onUnused();
  }

  async #follow(revision: number): Promise<void> {
    const [session, keys] = [this.#session, this.#keys];
    using scope = new CancelScope(session.env.timers, session.closed);
    this.#running = { revision, scope };
    const { rangeEnd } = keys.range('todo');
    // The next caller must not inherit a watch that waits to reconnect, perhaps to a restored store.
    const onLost = (): void => {
      if (this.#lingering !== undefined) this.#endIfUnused();
    };
    const options = { rangeEnd, only: 'delete', afterRevision: revision, onLost, signal: scope.signal } as const;
    const watch = (): Promise<void> =>
      waitForChange(session.client, `${keys.name}/todo/`, options, (events) => {
        for (const { kv } of events)
          for (const waiter of this.#waiters.get((kv && keys.readTodo(kv.key)?.id) ?? '') ?? []) waiter.resolve();
        return false;
      });
    // It ends without an error if deletions that it has not seen are compacted. Every caller must then read again.
    // The callers keep the process alive, and a watch without callers must not.
    const end = await retryInBackground(session, scope.signal, watch).then(
      () => (waiter: Waiter) => waiter.resolve(),
      (error: unknown) => (waiter: Waiter) => waiter.reject(error),
    );
    this.#running = undefined;
    if (this.#lingering !== undefined) this.#endIfUnused();
    for (const waiters of this.#waiters.values()) waiters.forEach(end);
  }
}
