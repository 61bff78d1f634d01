// Spaces out the changes to users and roles, so that they cannot starve writes.
//
// A write is rejected if any such change is applied between its authorization and its own turn in the log. The chain
// then authorizes and proposes it again, but that fails too as long as another change is always in flight. Changes
// therefore go in rounds. After a round, the member waits for as long as the round took, which is enough for a follower
// to learn of it and to forward its writes again. The changes that arrive in the meantime form the next round.
import type { Env } from '@distrokv/env';

/** A round may have waited for an election or a stalled disk, which says nothing about the latency of a follower. */
const MAX_PAUSE_MS = 500;

export class AuthRounds {
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  /** The changes of the next round. Undefined unless a round or its pause is in progress. */
  #waiting: (() => Promise<unknown>)[] | undefined;

  constructor(env: Pick<Env, 'clock' | 'timers'>) {
    this.#env = env;
  }

  /** Calls `propose` at the start of the next round, and returns its result. */
  run<T>(propose: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const change = (): Promise<unknown> => propose().then(resolve, reject);
      if (this.#waiting === undefined) void this.#runRounds([change]);
      else this.#waiting.push(change);
    });
  }

  async #runRounds(first: (() => Promise<unknown>)[]): Promise<void> {
    const { clock, timers } = this.#env;
    for (let round = first; round.length > 0; round = this.#waiting) {
      this.#waiting = [];
      const startedMs = clock.monotonicMs();
      await Promise.all(round.map((change) => change()));
      await timers.sleep(Math.min(MAX_PAUSE_MS, clock.monotonicMs() - startedMs));
    }
    this.#waiting = undefined;
  }
}
