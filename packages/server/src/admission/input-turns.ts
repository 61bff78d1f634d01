// Reads the connections of one user in turns.
//
// A request takes time before it can be queued or refused: to be received, and to be decoded. So the connections of a
// user are read for one short turn in each event-loop iteration, and less often while the user is in debt. TCP then slows
// its clients down. Reading never stops, because lease renewals and pings arrive among the other requests.
import type { Timers } from '@distrokv/env';
import type { ConnectionMeter } from '@distrokv/grpc';

const TURN_MS = 2;
const MAX_PAUSE_MS = 25;

export interface InputTurnsOptions {
  readonly timers: Pick<Timers, 'after' | 'defer'>;
  readonly debtor: { readonly restMs: number };
  readonly charge: (ms: number) => void;
}

export class InputTurns implements ConnectionMeter {
  readonly #options: InputTurnsOptions;
  readonly #waiting = new Set<() => void>();
  #usedMs = 0;

  constructor(options: InputTurnsOptions) {
    this.#options = options;
  }

  get mustWait(): boolean {
    return this.#usedMs >= TURN_MS;
  }

  charge(ms: number): void {
    const { charge, debtor, timers } = this.#options;
    const wasOver = this.mustWait;
    charge(ms);
    this.#usedMs += ms;
    if (wasOver || !this.mustWait) return;
    const { restMs } = debtor;
    if (restMs === 0) timers.defer(() => this.#beginTurn());
    else timers.after(Math.min(restMs, MAX_PAUSE_MS), () => this.#beginTurn());
  }

  defer(read: () => void): void {
    this.#waiting.add(read);
  }

  #beginTurn(): void {
    this.#usedMs = 0;
    for (const read of this.#waiting) {
      if (this.mustWait) return;
      this.#waiting.delete(read);
      read();
    }
  }
}
