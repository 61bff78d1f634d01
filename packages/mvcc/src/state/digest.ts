// The digest of the replicated state. Most parts have no history and cannot be hashed as of an earlier time, so a member
// remembers the digest after each recent log entry, and members and backups are compared at a log index.
import { mix } from '../hash/mix.ts';
import { eachPart } from './parts.ts';
import type { ReplicatedState } from './replicated-state.ts';

const REMEMBERED_ENTRIES = 1 << 16;
const digests = eachPart('digest').map(({ run }) => run);

/**
 * Combines the checksums of all parts of the state. Call it between log entries. The result is never 0, which stands for an unknown
 * digest. It folds from the right, so that unused parts at the end of the table, whose checksums are 0, do not affect it.
 */
export function digestOf(state: ReplicatedState): number {
  return digests.reduceRight((sum, digest) => mix(sum, digest(state) | 0), 0) >>> 0 || 1;
}

/** A ring buffer of the digests after the last `REMEMBERED_ENTRIES` log entries. */
export class RecentDigests {
  readonly #ring = new Uint32Array(REMEMBERED_ENTRIES);
  #firstIndex = 1;
  #lastIndex = 0;

  /** Call it after each log entry. `isComplete` is false while a large delete runs in the background, and the digest is then unknown. */
  record(state: ReplicatedState, isComplete = true): void {
    const index = state.keys.state.appliedIndex;
    // After a jump in the applied index, the ring has nothing for the entries in between.
    if (index > this.#lastIndex + 1) this.#firstIndex = index;
    this.#lastIndex = index;
    this.#ring[index % REMEMBERED_ENTRIES] = isComplete ? digestOf(state) : 0;
  }

  /** Returns the digest after the log entry `index`, or 0 if this member does not know it. */
  at(index: number): number {
    const isKnown = index >= this.#firstIndex && index <= this.#lastIndex && index > this.#lastIndex - REMEMBERED_ENTRIES;
    return isKnown ? (this.#ring[index % REMEMBERED_ENTRIES] as number) : 0;
  }
}
