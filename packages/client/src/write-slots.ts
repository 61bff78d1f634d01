// Hands out the numbers of exactly-once writes (writer.ts). A number consists of a write session, a slot of that session and a
// rising sequence number. The server remembers the outcome of the last write in each slot, so a slot serves one write at a time.
// This file opens a session when one is needed, and queues writes while none of its slots is free.
import { GrpcError } from '@distrokv/grpc';
import { SESSION_SLOTS, keyspb, hasEtcdPrefix } from '@distrokv/proto';
import { ClientError } from './errors.ts';
import type { Send } from './hedged-call.ts';
import type { Pool } from './pool.ts';
import { type CallKind, cancelledError } from './outcome.ts';

/** How long to wait before asking for a session again, if the server lacks the method. */
const UNSUPPORTED_MS = 60_000;
/** The same if the request has failed, or the cluster cannot open a session yet, as when another member may be too old. */
const NOT_YET_MS = 1000;

/** Without sessions, a write is of one of these kinds. */
type Unnumbered = Extract<CallKind, 'write' | 'etcd-write'>;
/** What a write needs before it is sent: its number or, if the server has no sessions, its kind of call. */
export type Ticket = keyspb.WriteId | Unnumbered;

interface Waiter {
  start(ticket: Ticket): void;
  fail(error: unknown): void;
}

export class WriteSlots {
  readonly #pool: Pool;
  readonly #waiters = new Set<Waiter>();
  /** The last slot to be released is reused first, so that the server stores few. */
  readonly #free: number[] = [];
  /** How many slots have been used so far. */
  #slots = 0;
  #sequence = 0;
  /** The session's ID, `none` until one has been opened, or the kind of call to use while the server has no sessions. */
  #session: number | 'none' | Unnumbered = 'none';
  #isOpening = false;
  /** When to ask a server without sessions again. */
  #nextProbeMs = 0;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  /** Returns undefined if the caller must `wait`. If the ticket is a number, the caller must `release` it when the write has ended. */
  take(): Ticket | undefined {
    const session = this.#session;
    if (typeof session === 'number') {
      const slot = this.#free.pop() ?? (this.#slots < SESSION_SLOTS ? this.#slots++ : undefined);
      return slot === undefined ? undefined : { session, slot, sequence: ++this.#sequence };
    }
    if (session === 'none' || this.#pool.clock.monotonicMs() >= this.#nextProbeMs) void this.#open();
    return session === 'none' ? undefined : session;
  }

  /** Calls `send` as soon as there is a ticket, and synchronously, so that a later write cannot overtake this one. */
  wait<A>(timeoutMs: number, signal: AbortSignal | undefined, send: (ticket: Ticket) => Promise<A>): Promise<A> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) throw cancelledError(signal);
      const end = <T>(settle: (result: T) => void, result: T): void => {
        this.#waiters.delete(waiter);
        timer?.cancel();
        signal?.removeEventListener('abort', cancel);
        settle(result);
      };
      const waiter: Waiter = { start: (ticket) => end(resolve, send(ticket)), fail: (error) => end(reject, error) };
      const cancel = (): void => waiter.fail(cancelledError(signal as AbortSignal));
      const expire = (): void => waiter.fail(notAppliedInTime(this.#pool));
      const timer = timeoutMs === Infinity ? undefined : this.#pool.timers.after(timeoutMs, expire);
      signal?.addEventListener('abort', cancel);
      this.#waiters.add(waiter);
    });
  }

  release({ slot }: keyspb.WriteId): void {
    this.#free.push(slot);
    if (this.#waiters.size > 0) this.#startWaiters();
  }

  /** Called when the server does not know the session of a write. */
  forget({ session }: keyspb.WriteId): void {
    if (this.#session === session) this.#session = 'none';
  }

  /** Returns the request that gives the session back, if there is one. */
  farewell(): Send<unknown> | undefined {
    const id = this.#session;
    return typeof id === 'number' ? (channel, options) => channel.unary(keyspb.Keys.methods.closeSession, { id }, options) : undefined;
  }

  #startWaiters(): void {
    for (const waiter of this.#waiters) {
      const ticket = this.take();
      if (ticket === undefined) return;
      waiter.start(ticket);
    }
  }

  async #open(): Promise<void> {
    if (this.#isOpening) return;
    this.#isOpening = true;
    try {
      // It is safe to repeat, because a surplus session just expires.
      this.#session = await this.#pool.send(this.#requestSession, 'read', {});
      if (typeof this.#session === 'number') this.#pool.useNumbers();
      this.#startWaiters();
    } catch (error) {
      this.#nextProbeMs = this.#pool.clock.monotonicMs() + NOT_YET_MS;
      for (const waiter of this.#waiters) waiter.fail(error);
    } finally {
      this.#isOpening = false;
    }
  }

  /** A lack of sessions counts as a response, or the pool would take the endpoint for a failed one. */
  readonly #requestSession: Send<number | Unnumbered> = async (channel, options) => {
    try {
      return (await channel.unary(keyspb.Keys.methods.openSession, {}, options)).id;
    } catch (error) {
      if (!(error instanceof GrpcError) || !meansUnsupported(error)) throw error;
      const isNotYet = error.code === 'failed-precondition';
      this.#nextProbeMs = this.#pool.clock.monotonicMs() + (isNotYet ? NOT_YET_MS : UNSUPPORTED_MS);
      return isNotYet ? 'write' : 'etcd-write';
    }
  };
}

/** `permission-denied` without etcd's prefix comes from a proxy that allows only the methods which it knows. */
function meansUnsupported({ code, message }: GrpcError): boolean {
  return !hasEtcdPrefix(message) && (code === 'unimplemented' || code === 'failed-precondition' || code === 'permission-denied');
}

export function notAppliedInTime({ endpoints }: Pool): ClientError {
  const message = `${endpoints.join(', ')}: no member accepted the write within its timeout; it was not applied, and is safe to repeat`;
  return new ClientError('unreachable', message, { status: 'deadline-exceeded' });
}
