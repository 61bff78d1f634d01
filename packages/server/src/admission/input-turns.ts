// Reads the connections of one user in turns.
//
// A request takes time before it can be queued or refused: to be received, and to be decoded. So the connections of a
// user are read for one short turn in each event-loop iteration, and TCP slows down a client that sends more.
import type { Timers } from '@distrokv/env';
import type { ConnectionMeter } from '@distrokv/grpc';

const TURN_MS = 2;

export class InputTurns implements ConnectionMeter {
  readonly #timers: Pick<Timers, 'defer'>;
  readonly #waiting = new Set<() => void>();
  #usedMs = 0;

  constructor(timers: Pick<Timers, 'defer'>) {
    this.#timers = timers;
  }

  get mustWait(): boolean {
    return this.#usedMs >= TURN_MS;
  }

  charge(ms: number): void {
    const wasOver = this.mustWait;
    this.#usedMs += ms;
    if (!wasOver && this.mustWait) this.#timers.defer(() => this.#beginTurn());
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
