// An in-memory store for applications' tests.
import { is } from '@distrokv/base';
import { type KvWarning, type Store, checkOptions, storeOn, withOnWarning } from '@distrokv/kv';
import { createInProcessClient } from '../embedded/in-process-client.ts';
import { limitRemediesOf } from '../embedded/option-names.ts';
import { type IdleOptions, untilIdle } from './idle.ts';
import { clientEnv, createTestEnvironment, startMember, storeEnv } from './memory-member.ts';
import { ageHistoryBySkips } from './skipped-history.ts';
import type { TestClock } from './test-clock.ts';

/** A {@link Store} that lives in memory and has a controllable clock. Create one with {@link memoryStore}. */
export interface MemoryStore extends Store {
  /** The store's clock. Advance it to expire keys and to make delayed jobs due. */
  readonly clock: TestClock;
  /**
   * Resolves when no job is running or due in any queue for which this store has a worker. It does not wait for a job that is
   * delayed, such as by a backoff or a sleep, nor for a paused queue.
   *
   * @throws {@link KvError} `cancelled` after the timeout, with a message that names such a job.
   */
  untilIdle(options?: IdleOptions): Promise<void>;
}

/** Options for {@link memoryStore}. */
export interface MemoryStoreOptions {
  /**
   * Run each transaction function one extra time and discard that run's writes. In production a conflict reruns the
   * function, so this exposes side effects in the first test instead of the first conflict.
   *
   * @defaultValue `true`
   */
  readonly runsTwice?: boolean;
  /**
   * How many keys one transaction may write, and how many it may read. Pass what your application passes to `open`.
   *
   * @defaultValue `128`
   */
  readonly maxTxnOps?: number | undefined;
  /**
   * The largest size of one write or transaction. Pass what your application passes to `open`.
   *
   * @defaultValue `1572864` (1.5 MiB)
   */
  readonly maxRequestBytes?: number | undefined;
  /**
   * Receives each warning, such as that of a failed job.
   *
   * @defaultValue process warnings
   */
  readonly onWarning?: ((warning: KvWarning) => unknown) | undefined;
}

/**
 * Starts an empty store for a test. It runs the real server code, but uses no disk and no port.
 *
 * @example
 * ```ts
 * import { memoryStore } from 'distrokv/testing';
 *
 * const kv = await memoryStore();
 * await kv.set('sessions/s1', 'ada', { ttl: '2m' });
 * await kv.clock.advance('3m');
 * console.log(await kv.get('sessions/s1')); // undefined
 * await kv.close();
 * ```
 */
export async function memoryStore(options: MemoryStoreOptions = {}): Promise<MemoryStore> {
  const {
    runsTwice = true,
    maxTxnOps,
    maxRequestBytes,
    onWarning,
  } = checkOptions('memoryStore', options, { runsTwice: is.optional(is.boolean), maxTxnOps: true, maxRequestBytes: true, onWarning: true });
  const testEnv = createTestEnvironment();
  const env = withOnWarning(storeEnv(testEnv), onWarning);
  const server = await startMember(testEnv, { maxTxnOps, maxRequestBytes });
  await testEnv.time.until(server.ready);
  testEnv.time.leases = () => server.leases();
  const client = createInProcessClient(server, { name: 'memory', env: clientEnv(testEnv) });
  ageHistoryBySkips(testEnv.time, client);
  const close = async (): Promise<void> => {
    await client.close();
    await testEnv.time.until(server.stop({ graceMs: 0 }));
    testEnv.time.close();
  };
  const store = storeOn(client, {
    env,
    close,
    peek: (key, end) => server.peek(key, end),
    peekRange: server.peekRange,
    peekExpiry: server.peekExpiry,
    rehearses: runsTwice,
    limitRemedies: limitRemediesOf('memoryStore'),
  });
  return Object.assign(store, { clock: testEnv.time, untilIdle: (idle?: IdleOptions) => untilIdle(testEnv, [store], idle) });
}
