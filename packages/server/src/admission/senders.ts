// Finds the `Sender` of a call, and knows whether senders currently compete for the member. A sender holds the limits and accounts of
// one user, or of one connection that has no user.
import { ApiError, type Caller } from '@distrokv/mvcc';
import type { Credentials } from '../common/network/credentials.ts';
import { Sender, type SenderBudgets, type SenderHost } from './sender.ts';

/**
 * The member counts as contended for this long after work has come from two different sources. So a client that makes a call this often
 * stays protected from the others between its calls.
 */
const CONTENDED_MS = 5000;
/** Idle senders are forgotten whenever the number of senders has doubled since the last sweep, and is at least this. */
const MIN_SWEEP_SIZE = 64;

export interface SendersHost extends SenderHost {
  readonly auth: { readonly authenticator: { identify(call: Credentials): Caller | undefined } };
}

export class Senders {
  readonly #host: SendersHost;
  readonly #budgets: SenderBudgets;
  readonly #users = new Map<string, Sender>();
  readonly #connections = new Map<string, Sender>();
  #sweepSize = MIN_SWEEP_SIZE;
  /** The source of the latest work, and when that last changed. */
  #lastSource: unknown;
  #switchedMs = -Infinity;

  constructor(host: SendersHost, budgets: SenderBudgets) {
    this.#budgets = budgets;
    this.#host = host;
  }

  /** `principal` saves identifying a call that has been authorized. */
  of(call: Credentials, principal: Pick<Caller, 'name'> | undefined = this.#identify(call)): Sender {
    if (principal !== undefined && principal.name !== '') return this.ofUser(principal.name);
    const peer = call.peer ?? '';
    return this.#connections.get(peer) ?? this.#add(this.#connections, peer, new Sender(this.#host, this.#budgets, peer, ''));
  }

  ofUser(name: string): Sender {
    return this.#users.get(name) ?? this.#add(this.#users, name, new Sender(this.#host, this.#budgets, `user ${name}`, name));
  }

  /** Records that a sender, or another member, has brought work. */
  noteWork(source: Sender | bigint): void {
    if (source === this.#lastSource) return;
    if (this.#lastSource !== undefined) this.#switchedMs = this.#host.env.clock.monotonicMs();
    this.#lastSource = source;
  }

  /** A sender that has the member to itself may use all of it, and is not charged. */
  isContended(nowMs: number): boolean {
    return nowMs - this.#switchedMs < CONTENDED_MS;
  }

  #identify(call: Credentials): Caller | undefined {
    try {
      return this.#host.store.auth.isOn ? this.#host.auth.authenticator.identify(call) : undefined;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return undefined; // The token is unknown, or has expired since the call was authorized.
    }
  }

  #add(senders: Map<string, Sender>, name: string, sender: Sender): Sender {
    if (this.#users.size + this.#connections.size >= this.#sweepSize) {
      for (const map of [this.#users, this.#connections]) for (const [key, { isIdle }] of map) if (isIdle) map.delete(key);
      this.#sweepSize = Math.max(MIN_SWEEP_SIZE, 2 * (this.#users.size + this.#connections.size));
    }
    senders.set(name, sender);
    return sender;
  }
}
