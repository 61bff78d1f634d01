// Makes the writes of a store that restores itself wait for its backup target.
//
// Invariant: a write is applied only once it is in the target, and no successor has taken over (`run-claims.ts`).
//
// `ApplyGate` holds an entry back between its commit and its application. Holding back only the response would not be enough,
// because a read, a watch or a lock would show a write that a kill can still undo. One upload carries all entries that are
// waiting, so concurrent writers share its latency and its price.
//
// An idle store keeps adding ticks of its clocks, and renewals of leases, to its log. A target bills each request, so these pass
// the gate, and travel with the next upload. A restore can do without them: keys then expire later, as they do after downtime,
// and every restored lease starts with its full TTL.
import { logIndex } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import type { Store } from '@distrokv/mvcc';
import type { Entry } from '@distrokv/raft';
import type { RaftLog } from '../../../consensus/raft-log/raft-log.ts';
import type { Replica } from '../../../consensus/replica/replica.ts';
import { isTimekeeping } from '../shipping/unshipped-writes.ts';

const RETRY_MS = 500;

export interface ApplyGateOptions {
  readonly env: Env;
  readonly store: Store;
  readonly log: RaftLog;
  readonly replica: Pick<Replica, 'status'>;
  /**
   * Tries to bring the log up to `index` into the target, and then checks that no successor has taken over. Resolves to
   * whether it has succeeded, and rejects only if the member must stop.
   */
  readonly upload: (index: number) => Promise<boolean>;
}

export class ApplyGate {
  readonly #options: ApplyGateOptions;
  #safeIndex = 0;

  constructor(options: ApplyGateOptions) {
    this.#options = options;
  }

  /** No write after this index has been applied. */
  get safeIndex(): number {
    return this.#safeIndex;
  }

  /** Returns a promise that resolves when the entries may be applied, or undefined if they may be applied at once. */
  beforeApply(entries: readonly Entry[]): Promise<void> | undefined {
    // In a cluster, the other members keep a write, and none of them restores itself.
    if (this.#options.store.members.length > 1) return undefined;
    const last = entries.findLast((entry) => entry.index > this.#safeIndex && !isTimekeeping(entry));
    return last && this.#waitFor(last.index);
  }

  /** The entries are committed, so there is no giving up. Their callers time out meanwhile. */
  async #waitFor(index: number): Promise<void> {
    const { env, log, replica, upload } = this.#options;
    // The callers that the last upload has released are about to write again. If they missed this upload, the writers would
    // split into two groups, of which each waits for the other's upload too.
    await env.timers.yield();
    await log.whenDurable(logIndex(log.lastIndex()));
    for (; ; await env.timers.sleep(RETRY_MS)) {
      const committed = Math.max(index, replica.status.commit);
      if (!(await upload(committed))) continue;
      this.#safeIndex = committed;
      return;
    }
  }
}
