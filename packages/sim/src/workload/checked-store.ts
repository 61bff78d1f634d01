// Checks the shutdown contract: before its deadline, `close` does not disconnect while an accepted write is unfinished.
import type { Client } from '@distrokv/client';
import type { Env } from '@distrokv/env';
import { type Store, storeOn } from '@distrokv/kv';

/** The deadline of a `close` without a timeout is at least this far away. */
const MIN_DEADLINE_MS = 30_000;

/**
 * Returns a store whose `set` counts the writes that began before `close` and have not ended. It calls `violate` if the store
 * closes its client while there are any, unless the deadline of `close` has passed.
 */
export function checkedStore(client: Client, env: Env, violate: (what: string) => void): Store {
  let unfinished = 0;
  // It is infinite until `close` is called. A `close` with a timeout of its own is not checked.
  let deadlineMs = Infinity;
  const disconnect = (): Promise<void> => {
    if (unfinished > 0 && env.clock.monotonicMs() < deadlineMs) violate(`close abandoned ${unfinished} accepted writes`);
    return client.close();
  };
  const store = storeOn(client, { env, close: disconnect });
  const plain = { ...store };
  store.set = async (...args) => {
    if (deadlineMs < Infinity) return plain.set(...args);
    unfinished++;
    try {
      return await plain.set(...args);
    } finally {
      unfinished--;
    }
  };
  store.close = (options) => {
    deadlineMs = env.clock.monotonicMs() + (options?.timeout === undefined ? MIN_DEADLINE_MS : 0);
    return plain.close(options);
  };
  return store;
}
