// Decides when a member gives up on the requests that wait for the cluster.
//
// It tells two kinds of outage apart. The member is leaderless if it has known no leader for a while. It is stranded if it has been
// stuck for a while: it cannot serve and applies nothing, although it is connected to a majority.
import type { LogIndex } from '@distrokv/base';
import type { GrpcError } from '@distrokv/grpc';
import { noLeader, steppedAside } from './errors.ts';
import { LEADERLESS_ELECTIONS, STRANDED_ELECTIONS } from './limits.ts';

export class Outages {
  /** Whether this member has been stuck for `STRANDED_ELECTIONS`. */
  isStranded = false;
  /** Whether there had been no leader for `LEADERLESS_ELECTIONS` at the last tick. */
  isLeaderless = false;
  #hasHadLeader = false;
  readonly #electionMs: number;
  #leaderSeenMs = 0;
  #stuckSinceMs = Infinity;
  #applied: LogIndex | undefined;
  readonly #leaderlessListeners: (() => void)[] = [];
  readonly #strandedListeners: (() => void)[] = [];

  constructor(electionMs: number) {
    this.#electionMs = electionMs;
  }

  /** Adds a listener that is called on every tick once there has been no leader for `LEADERLESS_ELECTIONS`. */
  onLeaderless(listener: () => void): void {
    this.#leaderlessListeners.push(listener);
  }

  /** Adds a listener that is called on every tick while this member is stranded. */
  onStranded(listener: () => void): void {
    this.#strandedListeners.push(listener);
  }

  /**
   * Returns the error for a stream that requires a leader. etcd's Go client gives a stream up for good on `noLeader`. etcd accepts
   * no client before its first leader, so until then this is an error on which the client tries again.
   */
  streamError(): GrpcError {
    return this.#hasHadLeader ? noLeader() : steppedAside('has had no leader since it started', false);
  }

  /** A member is stuck while it is left behind by a majority that is up, and its applied index stands still. */
  tick(sinceStartMs: number, hasLeader: boolean, isLeftBehind: boolean, applied: LogIndex): void {
    if (hasLeader) this.#leaderSeenMs = sinceStartMs;
    this.#hasHadLeader ||= hasLeader;
    if (!isLeftBehind || applied !== this.#applied) this.#stuckSinceMs = Infinity;
    if (isLeftBehind) this.#stuckSinceMs = Math.min(this.#stuckSinceMs, sinceStartMs);
    this.#applied = applied;
    this.isLeaderless = sinceStartMs - this.#leaderSeenMs >= LEADERLESS_ELECTIONS * this.#electionMs;
    if (this.isLeaderless) for (const listener of this.#leaderlessListeners) listener();
    this.isStranded = sinceStartMs - this.#stuckSinceMs >= STRANDED_ELECTIONS * this.#electionMs;
    if (this.isStranded) for (const listener of this.#strandedListeners) listener();
  }
}
