// Keeps the key of a registration in the store.
//
// A lease deletes the key of a dead process, but also that of one that was only paused or cut off. So the process reads its
// key every third of the TTL, and writes it again if it is missing or outdated. The lease also shows whose key it is:
//
// 1. Only the first write is unconditional. A later one needs the key to be absent or on one of this registration's leases,
//    so two processes never fight over it.
// 2. The key is deleted only by the end of those leases, which cannot affect a successor's value.
// 3. All steps wait their turn in the store's queue of writes to the key (`KeyOrder`), so none overlaps another.
import { equalBytes, fromUtf8, messageOf, quote } from '@distrokv/base';
import type { Lease } from '@distrokv/client';
import type { Call } from '../api/call.ts';
import { CancelScope } from '../common/cancel-scope.ts';
import { KvError, asKvError, isLeaseGone, isPassing } from '../errors/errors.ts';
import type { WriteCall } from '../order/pipeline.ts';
import type { Session } from '../session/session.ts';
import { unchanged } from '../spaces/commit.ts';
import { put } from '../requests/txn-builders.ts';
import { warn } from '../errors/warnings.ts';

const RETRY_MS = 1000;
/** A write starts over if its lease ends or the key changes under it. */
const MAX_ATTEMPTS = 5;

type Requests = Pick<Session, 'read' | 'write'>;

const inBackground: Session['read'] = ({ signal }, request) => request(signal ? { signal } : {}).catch(throwAsKvError);
/**
 * Sends the requests of the periodic check without keeping the process alive, as the session's own methods would. In an outage, the
 * checks of a few registrations would overlap without end, and the process could never exit.
 */
const BACKGROUND: Requests = { read: inBackground, write: inBackground };

export class RegisteredKey {
  readonly #session: Session;
  readonly #key: Uint8Array;
  readonly #ttlSeconds: number;
  /** The entry through which `close` releases the registration, as it does a leadership. Aborting `stop` ends the periodic checks. */
  readonly #claim = { stop: new AbortController(), release: (): Promise<void> => this.release() };
  /** The last value whose write was acknowledged. */
  #value: Uint8Array;
  /** A later value that may have been written. The checks complete that write, so that the key does not go back. */
  #doubtful: Uint8Array | undefined;
  /** The leases that the key may be on, newest last. After an outage, the server can still have one that the client gave up. */
  #leases: Lease[] = [];
  /** While it is `releasing`, the updates that were called earlier still run. */
  #state: 'registered' | 'releasing' | 'revoked' = 'registered';
  #releasing: Promise<void> | undefined;

  constructor(session: Session, key: Uint8Array, value: Uint8Array, ttlSeconds: number) {
    this.#session = session;
    this.#key = key;
    this.#value = value;
    this.#ttlSeconds = ttlSeconds;
  }

  /** Takes the key. If it rejects, nothing is renewed or written again. */
  start(options: Call): Promise<void> {
    const session = this.#session;
    return session.accept(async () => {
      try {
        await session.order.write(this.#key, options, (call) => this.#attempt(() => this.#put(session, call, this.#value)));
      } catch (error) {
        this.release().catch(() => undefined); // If this fails, the lease expires.
        throw error;
      }
      session.shutdown.claims.add(this.#claim);
      void this.#keep();
    });
  }

  update(value: Uint8Array): Promise<void> {
    const session = this.#session;
    const key = this.#key;
    return session.accept(() => {
      if (this.#state !== 'registered') throw released(key);
      return session.order.write(key, {}, (call) => this.#attempt(() => this.#reconcile(session, call, value)));
    });
  }

  release(): Promise<void> {
    if (this.#state === 'registered') this.#state = 'releasing';
    this.#claim.stop.abort();
    this.#session.shutdown.claims.delete(this.#claim);
    return (this.#releasing ??= this.#session.finishBeforeClose(this.#revokeInTurn()).catch((error: unknown) => {
      this.#releasing = undefined;
      throwAsKvError(error);
    }));
  }

  async #revokeInTurn(): Promise<void> {
    let revoking: Promise<unknown> | undefined;
    const revoke = (): Promise<unknown> => {
      this.#state = 'revoked';
      return (revoking ??= Promise.all(this.#leases.map((lease) => lease.revoke())));
    };
    try {
      await this.#session.order.write(this.#key, {}, revoke);
    } catch {
      // The renewals must stop even if the turn never came, because the store is closed or an earlier write is stuck.
      await revoke();
    }
  }

  /** Checks and repairs the key periodically, until the registration ends. After a temporary failure, it checks again sooner. */
  async #keep(): Promise<void> {
    const session = this.#session;
    const { signal } = this.#claim.stop;
    const intervalMs = (this.#ttlSeconds * 1000) / 3;
    const isOver = (): boolean => signal.aborted || session.closed.aborted;
    let failure: unknown;
    for (;;) {
      await session.idle(isPassing(failure) ? Math.min(RETRY_MS, intervalMs) : intervalMs, signal);
      if (isOver()) return;
      try {
        await session.order.write(this.#key, { signal }, (call) => this.#attempt(() => this.#reconcile(BACKGROUND, call)));
        failure = undefined;
      } catch (error) {
        if (isOver()) return;
        // Warn at the first of a series of failures, and again if an outage turns into a refusal, which the first warning would hide.
        if (failure === undefined || (isPassing(failure) && !isPassing(error)))
          warn(session.env, {
            code: 'registration-failed',
            message: `cannot keep ${quote(this.#key)} registered, and will keep trying: ${messageOf(error)}`,
            fields: { key: fromUtf8(this.#key) },
            error,
          });
        failure = error;
      }
    }
  }

  async #attempt(write: () => Promise<boolean>): Promise<void> {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) if (await write()) return;
    const message = `${quote(this.#key)} changed or lost its lease during each of ${MAX_ATTEMPTS} writes; stop other writers, or raise the ttl`;
    throw new KvError('conflict', message, { key: this.#key });
  }

  /** Writes `next`, or without it repairs the key if it needs that. Resolves to false if it has to start over. */
  async #reconcile(requests: Requests, call: WriteCall, next?: Uint8Array): Promise<boolean> {
    const key = this.#key;
    // With `keysOnly`, etcd 3.7 would leave out the lease.
    const [pair] = (await requests.read(call, (options) => this.#session.client.get(key, options))).kvs;
    const lease = this.#leases.find(({ id }) => id === pair?.lease);
    this.#dropLeases((each) => each.signal.aborted && each !== lease);
    if (pair !== undefined && lease === undefined) {
      const message = `another writer has taken ${quote(key)}; unless that is a successor, give each process its own key`;
      throw new KvError('conflict', message, { key, revision: pair.modRevision });
    }
    const value = next ?? this.#doubtful ?? this.#value;
    if (next === undefined && pair !== undefined && lease?.signal.aborted === false && equalBytes(pair.value, value)) {
      [this.#value, this.#doubtful] = [value, undefined];
      return true;
    }
    return this.#put(requests, call, value, pair?.modRevision ?? 0);
  }

  /** Resolves to false if the lease has ended, or the key is not at `ifRevision`. */
  async #put(requests: Requests, call: WriteCall, value: Uint8Array, ifRevision?: number): Promise<boolean> {
    const lease = await this.#liveLease(requests, call);
    const compare = ifRevision === undefined ? [] : [unchanged(this.#key, ifRevision).compare];
    const txn = { compare, success: [put(this.#key, value, lease.id)] };
    try {
      const { succeeded } = await requests.write(call, (options) => this.#session.client.txn(txn, options));
      if (succeeded) [this.#value, this.#doubtful] = [value, undefined];
      return succeeded;
    } catch (error) {
      if (error instanceof KvError && error.maybeApplied) this.#doubtful = value;
      else if (isLeaseGone(error)) {
        this.#dropLeases((each) => each === lease);
        return false;
      }
      // A value that the server refuses must not keep the key from returning.
      else if (value === this.#doubtful && !isPassing(error)) this.#doubtful = undefined;
      throw error;
    }
  }

  async #liveLease(requests: Requests, call: WriteCall): Promise<Lease> {
    const newest = this.#leases.at(-1);
    if (newest?.signal.aborted === false) return newest;
    const { client, env } = this.#session;
    // The scope ends with the grant, because the signal of a lease would also stop its renewals.
    using grant = new CancelScope(env.timers, call.signal);
    const lease = await requests.read(call, () => client.lease({ ttl: this.#ttlSeconds, signal: grant.signal }));
    this.#leases.push(lease);
    if (this.#state !== 'revoked') return lease;
    // The release has overtaken this write.
    this.#dropLeases((each) => each === lease);
    throw released(this.#key);
  }

  /** Revoking an unused lease frees its place in the user's limit, and keeps a delayed write from using it. */
  #dropLeases(isUnused: (lease: Lease) => boolean): void {
    const unused = this.#leases.filter(isUnused);
    this.#leases = this.#leases.filter((lease) => !unused.includes(lease));
    for (const lease of unused) lease.revoke().catch(() => undefined); // If this fails, the lease expires.
  }
}

function released(key: Uint8Array): KvError {
  return new KvError('lost', `the registration of ${quote(key)} was released; call register again`);
}

function throwAsKvError(error: unknown): never {
  throw asKvError(error);
}
