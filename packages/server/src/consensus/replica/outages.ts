// Decides when a member gives up on the requests that wait for the cluster.
import { LEADERLESS_ELECTIONS, STRANDED_ELECTIONS } from './limits.ts';

export class Outages {
  readonly #electionMs: number;
  #leaderSeenMs = 0;
  #cutOffSinceMs = Infinity;
  readonly #leaderlessListeners: (() => void)[] = [];
  readonly #strandedListeners: (() => void)[] = [];

  constructor(electionMs: number) {
    this.#electionMs = electionMs;
  }

  /** Adds a listener that is called on every tick once there has been no leader for `LEADERLESS_ELECTIONS`. */
  onLeaderless(listener: () => void): void {
    this.#leaderlessListeners.push(listener);
  }

  /** Adds a listener that is called on every tick once this member has been cut off for `STRANDED_ELECTIONS`. */
  onStranded(listener: () => void): void {
    this.#strandedListeners.push(listener);
  }

  /** A member is cut off if it is isolated from a majority that is up. */
  tick(sinceStartMs: number, hasLeader: boolean, isCutOff: boolean): void {
    if (hasLeader) this.#leaderSeenMs = sinceStartMs;
    this.#cutOffSinceMs = isCutOff ? Math.min(this.#cutOffSinceMs, sinceStartMs) : Infinity;
    if (sinceStartMs - this.#leaderSeenMs >= LEADERLESS_ELECTIONS * this.#electionMs)
      for (const listener of this.#leaderlessListeners) listener();
    if (sinceStartMs - this.#cutOffSinceMs >= STRANDED_ELECTIONS * this.#electionMs)
      for (const listener of this.#strandedListeners) listener();
  }
}
