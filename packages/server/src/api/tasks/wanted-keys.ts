// The queue of overdue keys that calls are waiting for. It serves the flows round-robin.
import { FairQueue } from '@distrokv/base';
import { MAX_DUE_KEYS } from '@distrokv/mvcc';
import type { keyspb } from '@distrokv/proto';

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

/** Long keys count as several, which bounds the size of the command. */
export function weightOf(keys: readonly keyspb.DueKey[]): number {
  return keys.reduce((sum, { key }) => sum + 1 + (key.length >>> 8), 0);
}
