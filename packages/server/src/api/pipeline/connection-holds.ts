// Holds the new connections of a member that has stepped aside, each for as long as its client can spare it.
//
// A new client may have no other endpoint, so it is held only briefly. A client that has been drained again and again
// evidently has one, and is held longer each time, which also keeps its reconnects rare. Connections are anonymous, but
// a drained client reconnects at once, so a host's next connection is taken for the successor of its drained one.
import type { Env, Timer } from '@distrokv/env';
import { hostOf } from './refusals.ts';

/** Longer than the 250 ms after which a client that uses one endpoint at a time dials the next (RFC 8305). */
export const MIN_HOLD_MS = 500;
/** A new client may be taken for a successor, and many give up connecting after 5 s. */
const MAX_HOLD_MS = 4000;
const HOLD_FACTOR = 4;
/** A starved member takes seconds for a TLS handshake. */
const RECONNECT_MS = 4000;
/** Bounds the memory for clients that do not reconnect. */
const MAX_REMEMBERED = 10_000;

interface Drain {
  readonly host: string;
  readonly atMs: number;
  readonly nextHoldMs: number;
}

export class ConnectionHolds {
  readonly #env: Pick<Env, 'clock' | 'timers'>;
  /** The drained connections that have no successor yet, oldest first. */
  #drains: Drain[] = [];
  /** The hold of each connection that is a successor, by its address. */
  readonly #heldMs = new Map<string, number>();
  readonly #releases = new Map<Timer, () => void>();

  constructor(env: Pick<Env, 'clock' | 'timers'>) {
    this.#env = env;
  }

  /** Resolves when the connection from `peer` may be answered. */
  hold(peer: string): Promise<void> {
    const { clock, timers } = this.#env;
    const [host, oldestMs] = [hostOf(peer), clock.monotonicMs() - RECONNECT_MS];
    while (this.#drains[0] !== undefined && this.#drains[0].atMs < oldestMs) this.#drains.shift();
    const at = this.#drains.findLastIndex((drain) => drain.host === host);
    const holdMs = at < 0 ? undefined : this.#drains.splice(at, 1)[0]?.nextHoldMs;
    if (holdMs !== undefined && this.#heldMs.size < MAX_REMEMBERED) this.#heldMs.set(peer, holdMs);
    return new Promise((resolve) => {
      const release = (): void => {
        timer.cancel();
        this.#releases.delete(timer);
        resolve();
      };
      const timer = timers.after(holdMs ?? MIN_HOLD_MS, release);
      this.#releases.set(timer, release);
    });
  }

  /** Records that the connection from `peer` was drained, and that its client can wait for at most `maxHoldMs`. */
  drained(peer: string, maxHoldMs: number): void {
    const heldMs = this.#heldMs.get(peer);
    this.#heldMs.delete(peer);
    const nextHoldMs = heldMs === undefined ? MIN_HOLD_MS : Math.min(MAX_HOLD_MS, maxHoldMs, HOLD_FACTOR * heldMs);
    if (this.#drains.push({ host: hostOf(peer), atMs: this.#env.clock.monotonicMs(), nextHoldMs }) > MAX_REMEMBERED) this.#drains.shift();
  }

  /** Records that the client of the connection from `peer` has no other endpoint. */
  kept(peer: string): void {
    this.#heldMs.delete(peer);
  }

  /** Releases all connections, and forgets their clients. */
  clear(): void {
    this.#drains = [];
    this.#heldMs.clear();
    for (const release of [...this.#releases.values()]) release();
  }
}
