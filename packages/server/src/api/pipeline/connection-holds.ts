// Delays the handshake of the connections that replace drained ones.
//
// An unfit member steers a client away (`redirector.ts`) in two steps. It drains the client's connection with GOAWAY, and then
// holds the next connection by leaving its handshake unanswered for a while, so that the client prefers its other endpoints.
//
// Connections are anonymous, but a drained client reconnects at once, so a host's next connection is taken for the
// successor of its drained one. The successors of one host may be mixed up, so each is held only for as long as all of
// their clients can spare.
import type { Env, Timer } from '@distrokv/env';

/** What is known of a connection that was drained. */
export interface Drain {
  /** How long the successor may be held. */
  readonly holdMs: number;
  /** The shortest timeout of its client's recent calls. */
  readonly shortestTimeoutMs: number;
  /** The same for the calls that need only this member's own state. */
  readonly localTimeoutMs: number;
  /** The timeout of the call at which it was drained. */
  readonly timeoutMs: number;
}

/** The drained connections of one host. */
interface Host {
  readonly drains: Drain[];
  /** How many of them have no successor yet. */
  pending: number;
  expiry: Timer;
}

/** Bounds the work for each successor. A forgotten timeout only makes a client keep its connection. */
const MAX_DRAINS = 256;

export class ConnectionHolds {
  readonly #timers: Env['timers'];
  readonly #hosts = new Map<string, Host>();
  readonly #releases = new Map<Timer, () => void>();

  constructor(timers: Env['timers']) {
    this.#timers = timers;
  }

  /** Records that the connection from `peer` was drained, and expects its successor within `reconnectMs`. */
  expectSuccessor(peer: string, drain: Drain, reconnectMs: number): void {
    const name = hostOf(peer);
    const { drains = [], pending = 0, expiry } = this.#hosts.get(name) ?? {};
    expiry?.cancel();
    if (drains.push(drain) > MAX_DRAINS) drains.shift();
    this.#hosts.set(name, { drains, pending: pending + 1, expiry: this.#timers.after(reconnectMs, () => this.#hosts.delete(name)) });
  }

  /** Returns the drained connections that a new one from `peer` may replace. */
  takePredecessors(peer: string): readonly Drain[] {
    const name = hostOf(peer);
    const host = this.#hosts.get(name);
    if (host === undefined) return [];
    if (--host.pending === 0) {
      host.expiry.cancel();
      this.#hosts.delete(name);
    }
    return [...host.drains];
  }

  /** Resolves after `holdMs`, or at `clear`. */
  hold(holdMs: number): Promise<void> {
    return new Promise((resolve) => {
      const release = (): void => {
        timer.cancel();
        this.#releases.delete(timer);
        resolve();
      };
      const timer = this.#timers.after(holdMs, release);
      this.#releases.set(timer, release);
    });
  }

  /** Releases all connections, and forgets their clients. */
  clear(): void {
    for (const { expiry } of this.#hosts.values()) expiry.cancel();
    this.#hosts.clear();
    for (const release of [...this.#releases.values()]) release();
  }
}

function hostOf(peer: string): string {
  return peer.slice(0, peer.lastIndexOf(':'));
}
