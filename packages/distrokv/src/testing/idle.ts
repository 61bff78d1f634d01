// Waits until the workers of in-memory stores have nothing left to do.
import { type Duration, KvError, type Store, checkOptions, findActiveJob, toPositiveMs } from '@distrokv/kv';
import type { TestEnvironment } from './memory-member.ts';

/** Options for {@link MemoryStore.untilIdle} and {@link MemoryCluster.untilIdle}. */
export interface IdleOptions {
  /**
   * How long to wait, in real time.
   *
   * @defaultValue `'30s'`
   */
  readonly timeout?: Duration | undefined;
}

const POLL_MS = 5;

export async function untilIdle({ host }: TestEnvironment, stores: readonly Store[], options: IdleOptions = {}): Promise<void> {
  const { timeout = '30s' } = checkOptions('untilIdle', options, { timeout: true });
  const deadlineMs = host.clock.monotonicMs() + toPositiveMs(timeout, 'untilIdle: timeout');
  for (let active = await findActiveJob(stores); active !== undefined; active = await findActiveJob(stores)) {
    if (host.clock.monotonicMs() >= deadlineMs)
      throw new KvError('cancelled', `untilIdle: ${active} is still due or running after ${String(timeout)}`);
    await host.timers.sleep(POLL_MS);
  }
}
