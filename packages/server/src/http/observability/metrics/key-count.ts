// Tracks the number of keys in the store. One full count at a single revision sets the baseline, and the store's
// running count of created and deleted keys keeps it current.
import type { Env } from '@distrokv/env';
import { type Steps, type Store } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { runInSlices } from '../../../common/scheduling/time-slices.ts';

/** How long a scrape waits for the initial count. On a large store, the metric appears in a later scrape. */
const INITIAL_COUNT_WAIT_MS = 200;

export class KeyCount {
  readonly #env: Env;
  readonly #store: Store;
  #counting: Promise<void> | undefined;
  /** The initial count, minus the value of `counts.newKeys` at that revision. */
  #base: number | undefined;

  constructor(env: Env, store: Store) {
    this.#env = env;
    this.#store = store;
  }

  async get(): Promise<number | undefined> {
    this.#counting ??= this.#count();
    if (this.#base === undefined) await Promise.race([this.#counting, this.#env.timers.sleep(INITIAL_COUNT_WAIT_MS)]);
    return this.#base === undefined ? undefined : this.#base + this.#store.counts.newKeys;
  }

  async #count(): Promise<void> {
    try {
      this.#base = await runInSlices(this.#env, this.#countSteps(), undefined);
    } catch {
      this.#counting = undefined; // A disk read failed. The next scrape retries.
    }
  }

  /** Starts between commands, because `newKeys` changes during a command while the revision changes only at its end. */
  *#countSteps(): Steps<number> {
    const { reads, counts } = this.#store;
    const everything = pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), countOnly: true });
    yield* this.#store.betweenCommands();
    const before = counts.newKeys;
    return (yield* reads.rangeSteps(everything).steps).count - before;
  }
}
