// The limit on response size. Some results must be held in memory all at once: a range, the previous values of a
// delete, the responses of a transaction, the events of one revision and the keys of a lease. Their size is tracked
// while they are built.
//
// Members may have different limits, so the limit affects only the response that a client receives. It never changes
// which writes are applied.
import { type mvccpb, REFUSAL_MARKERS } from '@distrokv/proto';
import { StoreLimitError } from './errors.ts';

/** The default and maximum size of one response: its keys and values, plus a fixed overhead for each key-value pair. */
export const MAX_RANGE_BYTES: number = 512 * 1024 * 1024;
const KEY_VALUE_OVERHEAD_BYTES = 64;
/**
 * The remaining heap overhead of a key-value pair or an event. It is charged only under a reduced limit, where many
 * small objects could exhaust memory.
 */
const OBJECT_BYTES = 256;

/** Returns the bytes that a key-value pair counts toward the response size limit. */
export function keyValueBytes({ key, value }: mvccpb.KeyValue): number {
  return KEY_VALUE_OVERHEAD_BYTES + key.length + value.length;
}

export function responseTooLarge(maxBytes: number, remedy = 'request less data with limit, keys_only or count_only'): StoreLimitError {
  const reason = maxBytes < MAX_RANGE_BYTES ? " (derived from the member's memory limit)" : '';
  return new StoreLimitError(`${REFUSAL_MARKERS['response-too-large']} the size limit of ${maxBytes} bytes${reason}: ${remedy}`);
}

/** Tracks the size of one response, as it is built, against the limit `mostBytes`. */
export class ResponseSizeLimit {
  readonly mostBytes: number;
  readonly #objectBytes: number;
  #bytes = 0;
  #count = 0;

  constructor(mostBytes: number) {
    this.mostBytes = mostBytes;
    this.#objectBytes = mostBytes < MAX_RANGE_BYTES ? OBJECT_BYTES : 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get count(): number {
    return this.#count;
  }

  /**
   * Whether the limit is exceeded. A single item never exceeds it, so any value that could be stored can also be read.
   */
  get isOver(): boolean {
    return this.#bytes > this.mostBytes && this.#count > 1;
  }

  /** Charges one key-value pair, event or key. */
  add(bytes: number): void {
    this.#bytes += bytes + this.#objectBytes;
    this.#count++;
  }

  /** Rolls back to earlier values of `bytes` and `count`, after the items charged since then were discarded. */
  goBack(bytes: number, count: number): void {
    this.#bytes = bytes;
    this.#count = count;
  }
}
