// The queue of overdue keys that calls are waiting for. A call must not see such keys, so they are deleted ahead of the
// others (`expiry.ts`). The queue serves the flows, which are the senders of the calls, round-robin.
import { FairQueue } from '@distrokv/base';
import { MAX_DUE_KEYS } from '@distrokv/mvcc';
import type { keyspb } from '@distrokv/proto';

/** Keys that are deleted together. The task that takes them from the queue sets `state`. */
export interface Wanted {
  readonly keys: readonly keyspb.DueKey[];
  /** Whether they fill a batch by themselves. */
  readonly isFull: boolean;
  state: 'waiting' | 'deleted' | 'failed';
}

export class WantedKeys {
  readonly #queue = new FairQueue<Wanted>();

  get isEmpty(): boolean {
    return this.#queue.size === 0;
  }

  add(flow: string, keys: readonly keyspb.DueKey[], isFull: boolean): Wanted {
    const wanted: Wanted = { keys, isFull, state: 'waiting' };
    this.#queue.push(flow, wanted);
    return wanted;
  }

  /** Removes about as many keys as fit in a batch. */
  take(): Wanted[] {
    const taken: Wanted[] = [];
    for (let count = 0; count < MAX_DUE_KEYS;) {
      const wanted = this.#queue.next();
      if (wanted === undefined) break;
      taken.push(wanted);
      count += wanted.isFull ? MAX_DUE_KEYS : weightOf(wanted.keys);
    }
    return taken;
  }
}

/** Returns how much of a batch the keys take. A key counts once, and once more for every 256 bytes, which bounds the command's size. */
export function weightOf(keys: readonly keyspb.DueKey[]): number {
  return keys.reduce((sum, { key }) => sum + 1 + (key.length >>> 8), 0);
}
