// A closed-loop write workload. Each client puts unique keys and records which writes were acknowledged.
//
// The clients write at full speed while a test waits for writes, and a little longer, so that the test's next step
// meets a busy cluster. After that they rest between writes, and leave the CPU to the members.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '@distrokv/base';
import { Api } from './api.ts';

/** A put that times out is abandoned, and its outcome is unknown. */
const CALL_TIMEOUT_MS = 60_000;
/** The number of writes at full speed that follow a wait. */
const BURST_WRITES = 200;
const REST_MS = 500;
const FAILURE_PAUSE_MS = 50;

export class Writers implements AsyncDisposable {
  /** The acknowledged writes, by key. */
  readonly acknowledged: Map<string, string> = new Map();
  /** The writes that failed or timed out, by key. Each may or may not have been applied. */
  readonly unknown: Map<string, string> = new Map();
  readonly #apis: readonly Api[];
  readonly #running: Promise<unknown>;
  #stopped = false;
  /** The number of acknowledged writes at which the clients begin to rest. */
  #burstEnd = BURST_WRITES;
  #waiters: { readonly count: number; readonly startedAfterMs: number; seen: number; readonly resolve: () => void }[] = [];

  /** Starts writing immediately. `prefix` separates the keys of different workloads. */
  constructor(options: {
    readonly endpoints: readonly string[];
    readonly clients: number;
    readonly prefix: string;
    readonly random: Random;
  }) {
    const { endpoints, clients, prefix, random } = options;
    this.#apis = endpoints.map((endpoint) => new Api(endpoint));
    this.#running = Promise.all(Array.from({ length: clients }, (_, i) => this.#write(`${prefix}/${i}`, i % endpoints.length, random)));
  }

  /** Resolves once `count` writes that started after this call have been acknowledged. */
  waitForWrites(count: number): Promise<void> {
    return new Promise((resolve) => this.#waiters.push({ count, startedAfterMs: performance.now(), seen: 0, resolve }));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
    for (const api of this.#apis) api[Symbol.dispose]();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #write(prefix: string, first: number, random: Random): Promise<void> {
    let endpointIndex = first;
    for (let i = 0; !this.#stopped; i++) {
      const [key, value] = [`${prefix}/${i}`, `value ${random.uint32()}`];
      const startedMs = performance.now();
      try {
        await (this.#apis[endpointIndex] as Api).put(key, value, { timeoutMs: CALL_TIMEOUT_MS });
        this.acknowledged.set(key, value);
        this.#recordAck(startedMs);
      } catch {
        // The write may have been applied. This member may be down, so continue with the next one.
        this.unknown.set(key, value);
        endpointIndex = (endpointIndex + 1) % this.#apis.length;
        await sleep(FAILURE_PAUSE_MS);
      }
      if (this.#waiters.length === 0 && this.acknowledged.size >= this.#burstEnd) await sleep(REST_MS);
    }
  }

  #recordAck(startedMs: number): void {
    if (this.#waiters.length > 0) this.#burstEnd = this.acknowledged.size + BURST_WRITES;
    for (const waiter of this.#waiters) if (startedMs >= waiter.startedAfterMs && ++waiter.seen >= waiter.count) waiter.resolve();
    this.#waiters = this.#waiters.filter((waiter) => waiter.seen < waiter.count);
  }
}
