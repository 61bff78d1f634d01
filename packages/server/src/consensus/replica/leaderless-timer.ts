// Measures how long the cluster has been without a leader, as seen by this member.
import type { SoftState } from '@distrokv/raft';

export class LeaderlessTimer {
  readonly #now: () => number;
  /** When the last leader was last heard from, or when this member started. Undefined while there is a leader. */
  #leaderLostAtMs: number | undefined;
  /** The length of the leaderless period before the current leader. 0 after a leadership transfer. */
  lastMs = 0;

  constructor(now: () => number) {
    this.#now = now;
    this.#leaderLostAtMs = now();
  }

  /** The length of the current leaderless period. Undefined while there is a leader. */
  get currentMs(): number | undefined {
    return this.#leaderLostAtMs === undefined ? undefined : this.#now() - this.#leaderLostAtMs;
  }

  /**
   * Records a change of Raft state. `silentMs` is the time since the last message from the previous leader, whose loss
   * is noticed only after a timeout.
   */
  changed(previous: SoftState, next: SoftState, silentMs: number): void {
    if (next.leader === previous.leader) return;
    // If this member was the leader, the period starts now.
    if (next.leader === undefined) this.#leaderLostAtMs = this.#now() - (previous.role === 'leader' ? 0 : silentMs);
    else {
      this.lastMs = this.currentMs ?? 0;
      this.#leaderLostAtMs = undefined;
    }
  }
}
