// Proposes the commands that count the existing keys of new quotas, one at a time, while this member is the leader.
// Other commands are applied in between. The progress is replicated (`mvcc/src/quotas/quotas.ts`), so a new leader
// continues where the old one stopped. The task has no timer while there is nothing to count.
import { isYieldForced } from '@distrokv/base';
import type { Timer } from '@distrokv/env';
import type { ServiceContext } from '../handlers/context.ts';

/** Counting this many keys delays other commands by a few milliseconds. */
const KEYS_PER_COUNT = 8192;
/** How often a member checks whether it has become the leader, and how long the leader waits after a failure. */
const RETRY_MS = 250;

/** Returns how many keys the next command counts. The simulator's forced yields split even a small count. */
export function keysPerCount(): number {
  return isYieldForced('step') ? 1 : KEYS_PER_COUNT;
}

export class QuotaCounter {
  readonly #context: Pick<ServiceContext, 'env' | 'logger' | 'replica' | 'store'>;
  /** Set from the moment when a run is scheduled until it ends. */
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(context: Pick<ServiceContext, 'env' | 'logger' | 'replica' | 'store'>) {
    this.#context = context;
  }

  start(): void {
    this.#context.store.quotas.onUncounted(() => this.#schedule(0));
    this.#schedule(0);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(delayMs: number): void {
    const { env, store } = this.#context;
    if (!this.#isStopped && store.quotas.isCounting) this.#timer ??= env.timers.after(delayMs, () => void this.#run());
  }

  async #run(): Promise<void> {
    const { logger, replica, store } = this.#context;
    try {
      while (!this.#isStopped && replica.leader === replica.id && store.quotas.isCounting)
        await replica.propose({ kind: 'quota', request: { change: undefined, countKeys: keysPerCount() } });
    } catch (error) {
      logger.debug('failed to count the keys of a quota', { error });
    }
    this.#timer = undefined;
    this.#schedule(RETRY_MS);
  }
}
