// `Space.transaction`: serializable transactions with optimistic concurrency control, like the STM in etcd's Go client.
//
// All reads of an attempt use the revision of its first read (snapshot.ts), and writes are buffered
// (buffered-writes.ts). When the function returns, one etcd transaction applies the writes on the condition that nothing in
// the read set has changed. Each key that was read is compared by mod revision, and each listed range is checked for newer
// keys, which prevents phantoms. ../indexes/calls/snapshot.ts does the same for the range of an index. On a conflict the function
// runs again, so it must have no other side effects.
//
// The read set and the writes must each fit within the server's limit on operations per transaction.
import { copyOut, equalBytes } from '@distrokv/base';
import { beforeNextEvent } from '@distrokv/env';
import type { mvccpb } from '@distrokv/proto';
import { isStripping } from '../codecs/unknown-fields/index.ts';
import { addChecked, checkAmount, isBounded } from '../codecs/counter.ts';
import { type KvError, isPassing } from '../errors/errors.ts';
import { type BufferedRecord, checkOutside, planBuffered } from '../indexes/calls/buffered.ts';
import { type DeclaredIndex, INDEX_BOUND_OPTIONS, type IndexBounds } from '../indexes/definition/declared-index.ts';
import { throwCountingEntries } from '../indexes/entries/plan.ts';
import { readSnapshot } from '../indexes/calls/snapshot.ts';
import { type Table, isTable, rejectIncrement } from '../indexes/definition/table.ts';
import type { TransactionIndex } from '../api/indexes.ts';
import { successor, mapKeyOf, isWithin, singleKeyRange } from '../common/key-range.ts';
import { checkOptions } from '../arguments/options.ts';
import { ConflictRetries, gaveUp } from '../requests/conflict-retries.ts';
import type { Session } from '../session/session.ts';
import type { Guard } from '../api/call.ts';
import type { Bounds, ListOptions, Transaction } from '../api/space.ts';
import { type Write, applyWrites, asPair, followedBy, keyOf } from './buffered-writes.ts';
import { type Condition, type Deletion, type Put, checkClaim, commit, claimConditions, nothingNewer, unchanged } from '../spaces/commit.ts';
import { guardOf } from '../spaces/counter-guard.ts';
import type { CheckedIncrement } from '../spaces/increment.ts';
import { type Chunk, limitOf, pages } from '../spaces/listing.ts';
import { BOUND_OPTIONS, type Namespace, namespaceOf } from '../spaces/namespace.ts';
import { OverdueReads } from './overdue-reads.ts';
import type { CommitPart, Join, Participant } from './participant.ts';
import { readLatest } from '../spaces/reads.ts';
import { Snapshot } from './snapshot.ts';
import { ValuesRead } from './values-read.ts';

/**
 * How often a commit is repeated at once after the guard of a counter has failed because the count's leading digits changed
 * (spaces/counter-guard.ts). Most of the failed commits can then pass together, whereas in the local queue for the key they would
 * take two round trips each. The limit keeps a large burst from repeating all its requests many times.
 */
const MAX_UNQUEUED_RETRIES = 3;

/** Runs attempts of `run` until one succeeds, the function throws, or the time for retries is used up. */
export async function transaction<T, V, K>(
  ns: Namespace<V, K>,
  run: (tx: Transaction<V, K>) => Promise<T>,
  options: Guard,
  join: Join,
): Promise<T> {
  const { session } = ns;
  checkOptions('transaction', options, { holding: true, signal: true });
  using retries = new ConflictRetries(session);
  // A rehearsal runs the function one extra time and discards its writes, as a conflict would.
  if (session.rehearses) {
    const dryRun = new Attempt(session, options, join);
    await dryRun.run(() => run(dryRun.in(ns)));
  }
  const followed = new Set<string>();
  for (let overdue: OverdueReads | undefined; ;) {
    session.throwIfStopped(options.signal);
    const attempt = new Attempt(session, options, join);
    let outcome: PromiseSettledResult<AttemptResult<T>>;
    // `Promise.allSettled` would cost each transaction several more promises.
    try {
      outcome = { status: 'fulfilled', value: await attempt.execute(() => run(attempt.in(ns)), retries, followed) };
    } catch (reason) {
      outcome = { status: 'rejected', reason };
    }
    // No commit has validated the reads, so they may have returned expired keys. If so, the function runs again
    // (overdue-reads.ts).
    if (!attempt.isCheckedByCommit && attempt.snapshot.unchecked.length > 0) {
      overdue ??= new OverdueReads(session, options);
      if (await isInDoubt(overdue, attempt, outcome)) continue;
    }
    if (outcome.status === 'rejected') {
      retries.fail(outcome.reason);
      throw outcome.reason;
    }
    const { result, error: fault } = outcome.value;
    if (fault === undefined) return result;
    if (fault.code === 'lost') throw fault;
    if (!(await retries.next(options.signal, fault.key))) throw gaveUp(fault);
  }
}

/**
 * Whether the outcome may rest on an expired key. If the check itself fails, its error replaces a result of the function, but not
 * an error that the function has thrown.
 */
async function isInDoubt(overdue: OverdueReads, attempt: Attempt, outcome: PromiseSettledResult<unknown>): Promise<boolean> {
  if (outcome.status === 'fulfilled') return overdue.includeAny(attempt.snapshot.unchecked);
  // In an outage, another request would only delay the error.
  return !isPassing(outcome.reason) && overdue.includeAny(attempt.snapshot.unchecked).catch(() => false);
}

/** The function's result, or the reason why nothing was written. */
type AttemptResult<T> = { readonly result: T; readonly error?: undefined } | { readonly result?: undefined; readonly error: KvError };

/** One run of the transaction's function, with its snapshot, its buffered writes and its commit. */
class Attempt {
  readonly snapshot: Snapshot;
  /** Set if a commit validates the reads. The function must then not run again because of `Snapshot.unchecked`. */
  isCheckedByCommit = false;
  readonly #session: Session;
  readonly #options: Guard;
  readonly #writes = new Map<string, Write>();
  readonly #participant: Participant;
  /** Created by the first read through a schema. */
  #valuesRead: ValuesRead | undefined;
  /** For the keys of `#writes` that are records of an indexed space, that space. */
  #tables: Map<string, Table<unknown, unknown>> | undefined;
  /** The indexed spaces for which `in` has returned a handle. */
  #indexed: Set<Table<unknown, unknown>> | undefined;
  /** The calls of `get`, `list` and `find` whose results the function has not received yet. */
  #openReads = 0;
  /** Every such call so far. */
  readonly #reads: Promise<unknown>[] = [];
  #hasReadRejected = false;
  /** Grows with each write, and with each call of the participant. */
  #writeCalls = 0;

  constructor(session: Session, options: Guard, join: Join) {
    this.snapshot = new Snapshot(session, options);
    this.#session = session;
    this.#options = options;
    this.#participant = join({
      session,
      options,
      read: (read) => this.snapshot.read(read),
      write: (put) => this.#write(put),
      countCall: () => this.#countCall(),
    });
  }

  /**
   * Calls the transaction's function. Afterward, any read or write throws.
   *
   * It also detects a missing `await`. If the function has written and returns while one of its reads is still open, the writes
   * that depend on that read would be lost, so this throws a TypeError instead of letting the rest commit.
   */
  async run<T>(run: () => Promise<T>): Promise<T> {
    try {
      const result = await run();
      const hasLeftReads = this.#openReads > 0;
      // A `Promise.all` that rejects leaves its other reads behind. They are awaited here, and only a write that follows them is refused.
      const allowedWrites = this.#hasReadRejected ? this.#writeCalls : 0;
      // A result may still be on its way through the promises of a helper, and lead to a write.
      if (this.#reads.length > 0) await new Promise<void>(beforeNextEvent);
      // A function without a result is there to write, so it is worth waiting to see whether a read that it left behind leads to a write.
      // Any other may have given up on that read at a deadline. A write that follows the read then throws.
      while ((result === undefined || allowedWrites > 0) && this.#openReads > 0 && this.#writeCalls === allowedWrites) {
        await Promise.allSettled(this.#reads.splice(0));
        await new Promise<void>(beforeNextEvent);
      }
      if (this.#participant.isActive) await this.#participant.finish();
      // The writes that depend on such a read could be missing from the commit.
      if ((hasLeftReads || this.#openReads > 0) && this.#writeCalls > allowedWrites)
        throw new TypeError(
          'transaction: the function returned before one of its reads, so nothing was written; await every read, and use for...of instead of forEach',
        );
      return result;
    } finally {
      this.snapshot.end();
    }
  }

  /**
   * Runs the function and commits its writes. `followed` has the keys for which an attempt of this transaction has already waited
   * for the store's earlier writes.
   */
  async execute<T>(run: () => Promise<T>, retries: ConflictRetries, followed: Set<string>): Promise<AttemptResult<T>> {
    let result: T;
    try {
      result = await this.run(run);
    } catch (error) {
      if (this.snapshot.compactedError === undefined) throw error;
      return { error: this.snapshot.compactedError };
    }
    if (this.snapshot.compactedError !== undefined) return { error: this.snapshot.compactedError };
    // The reads came from one snapshot, so a read-only transaction needs to validate only its claim and `unchecked`.
    if (this.#writes.size === 0 && !this.#participant.isActive) {
      if (this.#options.holding !== undefined) await checkClaim(this.#session, this.#options);
      return { result };
    }
    this.isCheckedByCommit = true;
    const earlierWrites = this.#session.order.follow(this.#keysToFollow(followed), this.#options);
    if (earlierWrites !== undefined) {
      // Those writes may be waiting for the local lock of this retry.
      retries.release();
      await earlierWrites;
    }
    // A counter is bounded if its schema could reject the sum. Each round of the loop checks the latest counts, guards them with
    // conditions, and commits. The loop repeats only if such a guard fails.
    const bounded = [...this.#writes.values()].filter((write) => 'by' in write).filter(isBounded);
    let unqueuedRetries = 0;
    let hasQueued = false;
    for (;;) {
      const outdated = bounded.length > 0 ? await this.#guardCounters(bounded) : undefined;
      const error = outdated ?? (await this.#commit(retries));
      if (error === undefined) return { result };
      // A count that the function has not read cannot change its result, so only the commit is repeated.
      const counter = bounded.find(({ key }) => error.code === 'conflict' && error.key !== undefined && equalBytes(key, error.key));
      if (counter === undefined || this.snapshot.hasRead(counter.key)) {
        // After a conflict, the reads still need the check for expired keys. The server has deleted only the expired keys that
        // the commit compared, so the next attempt could list further ones.
        this.isCheckedByCommit = error.code !== 'conflict';
        return { error };
      }
      const { guard } = this.#writes.get(mapKeyOf(counter.key)) as CheckedIncrement;
      // A wide guard lets many increments pass together, so the first few retries skip the local queue for the key.
      if (guard?.isWide === true && !hasQueued && unqueuedRetries++ < MAX_UNQUEUED_RETRIES) continue;
      if (!(await retries.next(this.#options.signal, counter.key))) {
        // A function that has used up the time for retries still gets one turn.
        if (hasQueued) return { error };
        await retries.lockKey(counter.key, this.#options.signal);
      }
      hasQueued = true;
    }
  }

  /**
   * Returns the written keys that are not in `followed` yet, and adds them to it. A retry does not wait for a key again, because
   * the writes that are queued for it by then come from later calls.
   */
  #keysToFollow(followed: Set<string>): Uint8Array[] {
    const keys: Uint8Array[] = [];
    for (const [id, write] of this.#writes) if (!followed.has(id) && followed.add(id)) keys.push(keyOf(write));
    for (const key of this.#participant.keys) if (!followed.has(mapKeyOf(key)) && followed.add(mapKeyOf(key))) keys.push(key);
    return keys;
  }

  /** Commits the buffered writes. Returns undefined on success, and otherwise the reason why nothing was written. */
  async #commit(retries: ConflictRetries): Promise<KvError | undefined> {
    for (const table of this.#indexed ?? [])
      for (const [id, write] of this.#writes) if (this.#tables?.has(id) !== true) checkOutside(table, keyOf(write));
    const parts = this.#participant.isActive
      ? await this.#participant.plan(this.snapshot.conditions().length + this.#writes.size, retries.hasRetried)
      : [];
    const conditions = [...claimConditions(this.#options.holding), ...this.snapshot.conditions()];
    for (const part of parts) conditions.push(...part.conditions);
    if (this.#tables !== undefined) return this.#commitWithEntries(this.#tables, conditions, parts, retries);
    return (await commit(this.#session, conditions, [...this.#writes.values(), ...parts], this.#options, false, retries)).error;
  }

  /**
   * Like `#commit`, and also writes the index entries of the records. A duplicate in a unique index is thrown, but only after a
   * commit without writes has shown that the reads still hold.
   */
  async #commitWithEntries(
    tables: ReadonlyMap<string, Table<unknown, unknown>>,
    conditions: readonly Condition[],
    parts: readonly CommitPart[],
    retries: ConflictRetries,
  ): Promise<KvError | undefined> {
    const plan = await planBuffered(this.#bufferedRecords(), this.#options);
    // A record that the function has read at the same revision must not count twice toward the limit.
    const isNew = ({ compare }: Condition): boolean =>
      this.snapshot.conditionOf(compare.key)?.compare.targetUnion?.value !== compare.targetUnion?.value;
    const all = [...conditions, ...plan.conditions.filter(isNew)];
    const others = [...this.#writes].flatMap(([id, write]) => (tables.has(id) ? [] : [write]));
    const writes = plan.duplicate === undefined ? [...others, ...plan.writes, ...parts] : [];
    const { error } = await commit(this.#session, all, writes, this.#options, false, retries).catch(throwCountingEntries);
    if (error === undefined && plan.duplicate !== undefined) throw plan.duplicate;
    return error;
  }

  /** An increment of a record follows a put or a deletion, and has been merged into it. */
  #bufferedRecords(): BufferedRecord[] {
    return Array.from(this.#tables ?? [], ([id, table]) => {
      const write = this.#writes.get(id) as Put | Deletion;
      return { table, key: keyOf(write), write };
    });
  }

  /** Returns the handle through which the function reads and writes one space. */
  in<V, K>(ns: Namespace<V, K>): Transaction<V, K> {
    const table = isTable(ns) ? (ns as Table<unknown, unknown>) : undefined;
    const handle: Transaction<V, K> = {
      get: (key) => this.#awaited(this.#get(ns, key)),
      list: (options = {}) => this.#awaited(this.#list(ns, options)),
      set: (key, value, options = {}) => {
        const { ttl } = checkOptions('set', options, { ttl: true });
        const expiry = ttl === 'keep' ? ttl : this.#session.expiryOf(ttl);
        const put: Put = { key: ns.encodeKey(key), value: ns.encodeValue(value), expiry };
        this.#write(this.#valuesRead?.complete(ns, put, value) ?? put, table);
      },
      increment: (key, by = 1, options = {}) => {
        if (table !== undefined) rejectIncrement();
        const expiry = this.#session.expiryOf(checkOptions('increment', options, { ttl: true }).ttl);
        const increment = { key: ns.encodeKey(key), by: checkAmount(by), expiry, codec: ns.values };
        this.#write(followedBy(this.#writes.get(mapKeyOf(increment.key)), increment));
      },
      delete: (key) => {
        if (ns.deletionRefusal !== undefined) throw new TypeError(`delete: ${ns.deletionRefusal}`);
        this.#write({ deleteRange: singleKeyRange(ns.encodeKey(key)) }, table);
      },
      send: (queue, value, options) => this.#participant.send(queue, value, options),
      cancel: (queue, id) => this.#participant.cancel(queue, id),
      notify: (queue, id, name, value, options) => this.#participant.notify(queue, id, name, value, options),
      in: (space) => this.in(this.#checked(namespaceOf(space))),
    };
    if (table === undefined) return handle;
    (this.#indexed ??= new Set()).add(table);
    return Object.assign(handle, { by: Object.fromEntries(table.indexes.map((index) => [index.name, this.#indexHandle(table, index)])) });
  }

  #indexHandle<V, K>(table: Table<V, K>, index: DeclaredIndex<V>): TransactionIndex<V, K, unknown> {
    return {
      find: (key) => this.#awaited(this.#listByIndex(table, index, { key, limit: 1 }).then(([first]) => first)),
      list: (options = {}) => this.#awaited(this.#listByIndex(table, index, options)),
    };
  }

  /** Counts a read that the function must await. */
  #awaited<A>(read: Promise<A>): Promise<A> {
    this.#openReads++;
    this.#reads.push(read);
    // An embedded store answers at once. With the extra step, a function that does not wait returns first there too.
    return read.then().then(
      (result) => {
        this.#openReads--;
        return result;
      },
      (error: unknown) => {
        this.#openReads--;
        this.#hasReadRejected = true;
        throw error;
      },
    );
  }

  #checked<V, K>(ns: Namespace<V, K>): Namespace<V, K> {
    if (ns.session !== this.#session) throw new TypeError('in: the space must belong to the same store as the transaction');
    return ns;
  }

  #write(write: Write, table?: Table<unknown, unknown>): void {
    this.#countCall();
    const id = mapKeyOf(keyOf(write));
    this.#writes.set(id, write);
    if ('deleteRange' in write) this.#valuesRead?.forget(keyOf(write));
    if (table !== undefined) (this.#tables ??= new Map()).set(id, table);
  }

  #countCall(): void {
    this.snapshot.throwIfEnded();
    this.#writeCalls++;
  }

  async #get<V, K>(ns: Namespace<V, K>, typedKey: K): Promise<V | undefined> {
    const key = ns.encodeKey(typedKey);
    const buffered = this.#writes.size === 0 ? undefined : this.#writes.get(mapKeyOf(key));
    if (buffered !== undefined && !('by' in buffered)) return 'deleteRange' in buffered ? undefined : this.#decode(ns, asPair(buffered));
    const peeked = buffered === undefined ? this.snapshot.peek(key) : undefined;
    if (peeked !== undefined) {
      const value = ns.decodePeeked(typedKey, peeked);
      this.#valuesOf(ns)?.note(ns, key, copyOut(peeked.bytes, peeked.start, peeked.end), value);
      return value;
    }
    const pair = await this.snapshot.fetch(key);
    return buffered === undefined ? pair && this.#decode(ns, pair) : ns.decodeValue(asPair(buffered, pair));
  }

  #decode<V, K>(ns: Namespace<V, K>, pair: mvccpb.KeyValue): V {
    const value = ns.decodeValue(pair);
    this.#valuesOf(ns)?.note(ns, pair.key, pair.value, value);
    return value;
  }

  #valuesOf<V, K>(ns: Namespace<V, K>): ValuesRead | undefined {
    return isStripping(ns.values) ? (this.#valuesRead ??= new ValuesRead()) : undefined;
  }

  /**
   * Checks the latest counts. One that would leave its bounds is an error only if the function's reads are still current. Otherwise
   * this returns the conflict, because the function might now decide otherwise.
   */
  async #guardCounters(counters: readonly CheckedIncrement[]): Promise<KvError | undefined> {
    const keys = counters.map(({ key }) => key);
    const stored = await readLatest(this.#session, keys, this.#options);
    try {
      for (const [i, counter] of counters.entries()) addChecked(counter, stored[i]?.value);
    } catch (fault) {
      const reads = this.snapshot.conditions();
      const { error } = reads.length === 0 ? {} : await commit(this.#session, reads, [], this.#options);
      if (error === undefined) throw fault;
      return error;
    }
    for (const [i, counter] of counters.entries()) {
      // The commit compares the revision of a count that the function has read. An absent one may have come and gone since.
      if (!this.snapshot.conditionOf(counter.key)?.compare.targetUnion?.value)
        this.#writes.set(mapKeyOf(counter.key), { ...counter, guard: guardOf(counter.key, stored[i], [counter]) });
    }
    return undefined;
  }

  async #list<V, K>(ns: Namespace<V, K>, options: Bounds<K> & Order): Promise<[K, V][]> {
    const {
      limit = Infinity,
      reverse = false,
      ...bounds
    } = checkOptions('list', options, { ...BOUND_OPTIONS, limit: true, reverse: true });
    const range = ns.range(bounds);
    if (range === undefined) await ns.boundTypes?.checkRead(this.#session, bounds, this.#options);
    if (limitOf({ limit }) === 0 || range === undefined) return [];
    const buffered = [...this.#writes.values()].filter((write) => isWithin(range, keyOf(write)));
    // Fetch one extra key for each buffered delete, which may hide a result.
    const fetchLimit = limit + buffered.filter((write) => 'deleteRange' in write).length;
    const isLater = this.snapshot.isFixed;
    const { pairs, revision } = await this.snapshot.read((at) =>
      readAll(pages(ns, { ...bounds, limit: fetchLimit, reverse, at, signal: this.#options.signal }, false)),
    );
    await ns.boundTypes?.checkRead(this.#session, bounds, this.#options, pairs[0]?.key);
    if (isLater) this.snapshot.noteLaterRead(pairs, range);
    // If the limit has cut the listing short, only the part of the range up to its last key joins the read set.
    const last = pairs.at(-1);
    const upToLast = last && (reverse ? { ...range, key: last.key } : { ...range, rangeEnd: successor(last.key) });
    const seen = upToLast === undefined || pairs.length < fetchLimit ? range : upToLast;
    const keysRead = pairs.map(({ key, modRevision }) => unchanged(key, modRevision));
    this.snapshot.addRange(nothingNewer(seen, revision), keysRead);
    // A key beyond the fetched ones cannot be in the result, and its stored value is not known.
    return applyWrites(
      pairs,
      buffered.filter((write) => isWithin(seen, keyOf(write))),
      reverse,
    )
      .slice(0, limit)
      .map((pair) => [ns.decodeKey(pair), this.#decode(ns, pair)]);
  }

  async #listByIndex<V, K>(table: Table<V, K>, index: DeclaredIndex<V>, options: IndexBounds & Order): Promise<[K, V][]> {
    const { reverse = false } = checkOptions('list', options, { ...INDEX_BOUND_OPTIONS, limit: true, reverse: true });
    const range = index.range(options);
    const limit = limitOf(options);
    const { signal } = this.#options;
    if (range === undefined) await index.boundTypes.checkRead(this.#session, options, this.#options);
    if (range === undefined || limit === 0) return [];
    const buffered = this.#bufferedRecords().filter((record) => equalBytes(record.table.prefix, table.prefix));
    const isLater = this.snapshot.isFixed;
    const { rows, pairs, keysRead, rangeRead } = await this.snapshot.read((at) =>
      readSnapshot(table, index, { range, limit, reverse, at, signal }, buffered),
    );
    await index.boundTypes.checkRead(this.#session, options, this.#options);
    if (isLater) this.snapshot.noteLaterRead(pairs, range);
    for (const { record, value } of rows) this.#valuesOf(table)?.note(table, record.key, record.value, value);
    this.snapshot.addRange(rangeRead, keysRead);
    return rows.map(({ record, value }) => [table.decodeKey(record), value]);
  }
}

type Order = Pick<ListOptions<unknown>, 'limit' | 'reverse'>;

async function readAll(read: ReturnType<typeof pages>): Promise<Omit<Chunk, 'more'>> {
  const pairs: mvccpb.KeyValue[] = [];
  let revision = 0;
  for await (const page of read) {
    for (const pair of page.pairs) pairs.push(pair);
    revision = page.revision;
  }
  return { pairs, revision };
}
