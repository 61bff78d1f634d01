// What one attempt of a transaction reads: the store at the revision of its first read.
//
// The snapshot records the read set as conditions, such as "this key still has this mod revision", which the commit then checks.
// Gets that start in the same microtask, as in a `Promise.all`, share one request.
import { KEY_EXPIRY_LEASE, type mvccpb } from '@distrokv/proto';
import type { Call } from '../api/call.ts';
import { KvError, orRolledBack } from '../errors/errors.ts';
import { type Range, isWithin, mapKeyOf } from '../common/key-range.ts';
import type { Peeked, Session } from '../session/session.ts';
import { type Condition, unchanged } from '../spaces/commit.ts';
import type { LaterRead } from './overdue-reads.ts';
import { readChunks } from '../spaces/reads.ts';

export class Snapshot {
  /** The reads after the first that have returned pairs with a TTL. Those pairs may have expired already (overdue-reads.ts). */
  readonly unchecked: LaterRead[] = [];
  /** Set if a read failed because its revision was compacted. The attempt must then be retried. */
  compactedError: KvError | undefined;
  readonly #session: Session;
  readonly #options: Call;
  /** The revision of the first read, which all later reads use. It is a promise while that read is in flight. */
  #revision: number | Promise<void> | undefined;
  /** The gets that have not been sent yet. */
  #batch: Batch | undefined;
  #keyConditions: Map<string, Condition> | undefined;
  /** The gets that are not in `#keyConditions` yet. Their conditions are built on demand, since a read-only transaction needs none. */
  readonly #newGets: { readonly key: Uint8Array; readonly modRevision: number }[] = [];
  readonly #rangesRead: Condition[] = [];
  #isEnded = false;

  constructor(session: Session, options: Call) {
    this.#session = session;
    this.#options = options;
  }

  /** Whether the first read has begun, so that the next one will use its revision instead of the latest. */
  get isFixed(): boolean {
    return this.#revision !== undefined;
  }

  /** Call this when the transaction's function has returned. */
  end(): void {
    this.#isEnded = true;
  }

  throwIfEnded(): void {
    if (this.#isEnded) throw new TypeError('the transaction has ended: await all reads and make all writes before its function returns');
  }

  /** Returns the read set. */
  conditions(): Condition[] {
    return [...this.#keysRead.values(), ...this.#rangesRead];
  }

  /** Returns the condition on a key that has been read by itself, or that a listing has returned. */
  conditionOf(key: Uint8Array): Condition | undefined {
    return this.#keysRead.get(mapKeyOf(key));
  }

  hasRead(key: Uint8Array): boolean {
    return this.#keysRead.has(mapKeyOf(key)) || this.#rangesRead.some(({ compare }) => isWithin(compare, key));
  }

  /** Adds a listing to the read set. */
  addRange(range: Condition, keys: Iterable<Condition>): void {
    for (const condition of keys) this.#keysRead.set(mapKeyOf(condition.compare.key), condition);
    this.#rangesRead.push(range);
  }

  /** The conditions on single keys, by `mapKeyOf` of the key. It first moves `#newGets` into them. */
  get #keysRead(): Map<string, Condition> {
    const conditions = (this.#keyConditions ??= new Map<string, Condition>());
    for (const { key, modRevision } of this.#newGets) conditions.set(mapKeyOf(key), unchanged(key, modRevision));
    this.#newGets.length = 0;
    return conditions;
  }

  /**
   * Like `fetch`, but from the session's in-memory fast path. That has only the latest value of a key, which is also its value at
   * this revision unless it was written later. Returns undefined if the caller must use `fetch`.
   */
  peek(key: Uint8Array): Peeked | undefined {
    this.throwIfEnded();
    const at = this.#revision;
    if (at instanceof Promise) return undefined;
    const peeked = this.#session.peekAccepted(key, this.#options.signal);
    if (typeof peeked !== 'object' || peeked.revision === undefined) return undefined;
    this.#revision = at ?? peeked.revision;
    if (peeked.modRevision > this.#revision) return undefined;
    this.#newGets.push({ key, modRevision: peeked.modRevision });
    return peeked;
  }

  /** Reads a stored key, and adds it to the read set. */
  async fetch(key: Uint8Array): Promise<mvccpb.KeyValue | undefined> {
    const batch = (this.#batch ??= this.#openBatch());
    const { keys, fetched } = batch;
    const position = keys.push(key) - 1;
    let pair: mvccpb.KeyValue | undefined;
    try {
      pair = (await fetched).pairs[position];
    } catch (error) {
      // The server denies the whole request if one key lacks permission, and does not say which, so each key is read again alone.
      if (keys.length === 1 || !isDenied(error)) throw error;
      // All gets of the batch wait for all of these reads. Otherwise a function that catches the denial from a `Promise.all`
      // would return while its other gets are still open.
      batch.retried ??= Promise.allSettled(keys.map((each) => this.read((at) => this.#fetchOne(each, at))));
      const retry = (await batch.retried)[position] as PromiseSettledResult<Fetched>;
      if (retry.status === 'rejected') throw retry.reason;
      [pair] = retry.value.pairs;
    }
    this.#newGets.push({ key, modRevision: pair?.modRevision ?? 0 });
    return pair;
  }

  #openBatch(): Batch {
    const keys: Uint8Array[] = [];
    const fetched = this.read(async (at) => {
      // The gets that start together with the first one join during this microtask.
      await Promise.resolve();
      this.#batch = undefined;
      return keys.length === 1 ? await this.#fetchOne(keys[0] as Uint8Array, at) : await this.#fetchMany(keys, at);
    });
    return { keys, fetched };
  }

  async #fetchOne(key: Uint8Array, at: number | undefined): Promise<Fetched> {
    const session = this.#session;
    const { kvs, header } = await session.read(this.#options, (signal) => session.client.get(key, { revision: at ?? 0, ...signal }));
    if (at !== undefined) this.noteLaterRead(kvs);
    return { pairs: kvs, revision: at ?? header?.revision ?? 0 };
  }

  async #fetchMany(keys: readonly Uint8Array[], at: number | undefined): Promise<Fetched> {
    const { pairs, firstKeys, revision } = await readChunks(this.#session, keys, at ?? 0, this.#options);
    // A large batch takes several requests, and only the first, with `firstKeys` keys, can have read the latest revision.
    this.noteLaterRead(pairs.slice(at === undefined ? firstKeys : 0).filter((pair) => pair !== undefined));
    return { pairs, revision };
  }

  /** Adds a read after the first to `unchecked`, if any of its pairs has a TTL. `range` is given for a listing. */
  noteLaterRead(pairs: readonly mvccpb.KeyValue[], range?: Range): void {
    const expiring = pairs.filter(({ lease }) => lease === KEY_EXPIRY_LEASE);
    if (expiring.length > 0) this.unchecked.push({ expiring, range });
  }

  /** Calls `read` with the revision to read at. The first read gets undefined and fixes the revision for the rest. */
  async read<A extends { readonly revision: number }>(read: (at: number | undefined) => Promise<A>): Promise<A> {
    this.throwIfEnded();
    try {
      while (this.#revision instanceof Promise) await this.#revision;
      if (this.#revision !== undefined) return await read(this.#revision);
      const first = read(undefined);
      this.#revision = first.then(
        ({ revision }) => void (this.#revision = revision),
        (error: unknown) => {
          // After a denial, the next read becomes the first. Any other error fails the waiting reads too, because in an outage
          // each of them would otherwise wait for its own timeout.
          if (!isDenied(error)) throw error;
          this.#revision = undefined;
        },
      );
      // The caller gets the error from `first`, so this promise must not count as an unhandled rejection.
      this.#revision.catch(() => undefined);
      return await first;
    } catch (error) {
      const failure = orRolledBack(error);
      if (failure instanceof KvError && failure.code === 'compacted') this.compactedError = failure;
      throw failure;
    }
  }
}

/** Gets that share a request. The pairs are in the order of the keys. */
type Batch = { readonly keys: Uint8Array[]; readonly fetched: Promise<Fetched>; retried?: Promise<PromiseSettledResult<Fetched>[]> };
type Fetched = { readonly pairs: readonly (mvccpb.KeyValue | undefined)[]; readonly revision: number };

function isDenied(error: unknown): boolean {
  return error instanceof KvError && error.reason === 'permission-denied';
}
