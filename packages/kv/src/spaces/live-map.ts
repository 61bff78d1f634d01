// `Space.live`: an in-memory map that mirrors a key range.
//
// It uses the list-then-watch pattern: read the range at one revision, then apply the events after that revision. If
// the watch cannot resume, because the history was compacted or the store was replaced, the map lists the range
// again and reports the differences as changes.
import { interruptible, retryBackoff } from '@distrokv/client';
import type { etcdserverpb, mvccpb } from '@distrokv/proto';
import { KvError } from '../errors/errors.ts';
import { CancelScope } from '../common/cancel-scope.ts';
import { type Range, mapKeyOf } from '../common/key-range.ts';
import { checkOptions } from '../arguments/options.ts';
import type { Call } from '../api/call.ts';
import type { Bounds, Live } from '../api/space.ts';
import { ViewWatch } from '../requests/view-watch.ts';
import { pages } from './listing.ts';
import { BOUND_OPTIONS, type Namespace } from './namespace.ts';

const MAX_BACKOFF_MS = 10_000;
/**
 * The server ignores a progress request while the watch is catching up, so the request is repeated at this interval.
 */
const PROGRESS_RETRY_MS = 200;
/** The value of `mvccpb.EventType.DELETE`. */
const DELETE = 1;

/** The state of a stored key, whether or not the codecs can decode it. */
interface TrackedKey<K> {
  readonly revision: number;
  /** The decoded key, if the entry is in the map. */
  readonly key: K | undefined;
  readonly error: KvError | undefined;
}

/** Stands in the map for a value that cannot be decoded. The last one that could be is out of date, and must not be returned. */
class Unreadable {
  readonly error: KvError;

  constructor(error: KvError) {
    this.error = error;
  }
}

function orUnreadable<A>(decode: () => A): A | Unreadable {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return new Unreadable(error);
  }
}

function readable<V>(value: V | Unreadable): V {
  if (value instanceof Unreadable) throw value.error;
  return value;
}

export async function live<V, K>(ns: Namespace<V, K>, options: Bounds<K> & Call): Promise<Live<K, V>> {
  const { signal, ...bounds } = checkOptions('live', options, { ...BOUND_OPTIONS, signal: true });
  const range = ns.range(bounds);
  if (range === undefined) throw new TypeError('live: the bounds describe an empty range');
  const map = new LiveMap(ns, range, bounds);
  try {
    await map.reload({ signal });
    await ns.boundTypes?.checkRead(ns.session, bounds, { signal });
  } catch (error) {
    await map[Symbol.asyncDispose]();
    throw error;
  }
  void map.follow();
  return map;
}

class LiveMap<V, K> implements Live<K, V> {
  stale = false;
  readonly #ns: Namespace<V, K>;
  readonly #range: Range;
  readonly #bounds: Bounds<K>;
  readonly #lifetime: CancelScope;
  readonly #source: ViewWatch;
  readonly #content = new Map<K, V | Unreadable>();
  /** Indexed by the encoded key (see `mapKeyOf`), so that tuple keys are found by value rather than by identity. */
  readonly #tracked = new Map<string, TrackedKey<K>>();
  /** The revision that the map reflects. */
  #revision = 0;
  #requestProgress: () => void = () => undefined;
  /** How often the watch has been created. */
  #connections = 0;
  /** The undelivered keys of each `changes` loop. */
  readonly #readers = new Set<Map<string, K>>();
  /** Resolves at the next change. */
  #nextChange: PromiseWithResolvers<void> = Promise.withResolvers();

  constructor(ns: Namespace<V, K>, range: Range, bounds: Bounds<K>) {
    this.#ns = ns;
    this.#range = range;
    this.#bounds = bounds;
    this.#lifetime = this.#createScope(ns.session.closed);
    this.#source = new ViewWatch(ns.session, range);
  }

  /** Reads the whole range and updates the map to match. */
  async reload(call: Call): Promise<void> {
    const before = this.#revision;
    const pairs: mvccpb.KeyValue[] = [];
    let revision = 0;
    for await (const page of pages(this.#ns, { ...this.#bounds, ...call }, false)) {
      for (const pair of page.pairs) pairs.push(pair);
      revision = page.revision;
    }
    // The revisions of a store that was replaced, for example by a restore, cannot be compared with the tracked ones.
    const isReplaced = revision < before || this.#source.isOtherStore(pairs);
    if (isReplaced) this.#revision = revision;
    this.#source.reset(revision);
    this.#source.sample(pairs, { hasValues: true });
    const deleted = new Set(this.#tracked.keys());
    for (const pair of pairs) {
      const id = mapKeyOf(pair.key);
      deleted.delete(id);
      if (isReplaced || this.#tracked.get(id)?.revision !== pair.modRevision) this.#put(id, pair);
    }
    for (const id of deleted) this.#delete(id);
    this.#advanceTo(revision);
  }

  /** Applies watch events until the map is disposed of or the store is closed. */
  async follow(): Promise<void> {
    const { session } = this.#ns;
    const { signal } = this.#lifetime;
    const backoff = retryBackoff(session.env.random, MAX_BACKOFF_MS);
    for (;;) {
      try {
        for await (const response of this.#watch()) {
          this.#apply(response);
          backoff.reset();
        }
      } catch {
        // The missed events are compacted, or the server rejects the watch for now.
      }
      this.stale = true;
      await session.sleep(backoff.nextMs(), signal);
      if (signal.aborted) return;
      await this.reload({ signal }).catch(() => undefined); // If this fails, the loop retries.
    }
  }

  /** Watches the range from the map's revision on. */
  #watch(): AsyncGenerator<etcdserverpb.WatchResponse, void, undefined> {
    const onCreated = (requestProgress: () => void): void => {
      this.stale = false;
      this.#connections++;
      this.#requestProgress = requestProgress;
      // A `sync` call may already be waiting.
      requestProgress();
    };
    const onLost = (): void => void (this.stale = true);
    return this.#source.follow({ onCreated, onLost, signal: this.#lifetime.signal });
  }

  #apply({ events, header }: etcdserverpb.WatchResponse): void {
    for (const { type, kv } of events) {
      if (kv === undefined) continue;
      if (type === DELETE) this.#delete(mapKeyOf(kv.key));
      else this.#put(mapKeyOf(kv.key), kv);
    }
    this.#advanceTo(events.at(-1)?.kv?.modRevision ?? header?.revision ?? 0);
  }

  #put(id: string, pair: mvccpb.KeyValue): void {
    const revision = pair.modRevision;
    const key = this.#tracked.get(id)?.key ?? orUnreadable(() => this.#ns.decodeKey(pair));
    if (key instanceof Unreadable) return void this.#tracked.set(id, { revision, key: undefined, error: key.error });
    const value = orUnreadable(() => this.#ns.decodeValue(pair));
    this.#content.set(key, value);
    this.#tracked.set(id, { revision, key, error: value instanceof Unreadable ? value.error : undefined });
    for (const unread of this.#readers) unread.set(id, key);
  }

  #delete(id: string): void {
    const key = this.#tracked.get(id)?.key;
    this.#tracked.delete(id);
    if (key === undefined) return;
    this.#content.delete(key);
    for (const unread of this.#readers) unread.set(id, key);
  }

  #advanceTo(revision: number): void {
    this.#revision = Math.max(this.#revision, revision);
    this.#nextChange.resolve();
    this.#nextChange = Promise.withResolvers();
  }

  /** Reads the store's revision, then requests progress notifications until the watch has reached it. */
  async sync(options: Call = {}): Promise<void> {
    const { signal } = checkOptions('sync', options, { signal: true });
    const { session } = this.#ns;
    const throwIfStopped = (): void => {
      session.throwIfStopped(signal);
      if (this.#lifetime.signal.aborted) throw new KvError('closed', 'the live map was disposed of');
    };
    throwIfStopped();
    let target = Infinity;
    // The value of `#connections` when the target was last read.
    let readOnConnection = -1;
    // Until the watch is back, the revision that was read may be that of another store.
    const isBehind = (): boolean => this.#revision < target || (this.stale && this.#source.hasStoreId);
    const startedMs = session.env.clock.monotonicMs();
    while (isBehind()) {
      // A new connection may lead to a restored store, which would never reach the target.
      if (readOnConnection !== this.#connections) {
        const before = this.#revision;
        readOnConnection = this.#connections;
        const { header } = await session.read({ signal }, (call) => session.client.get(this.#range.key, { countOnly: true, ...call }));
        target = Math.min(target, header?.revision ?? 0);
        // The map is loaded again if the store's revision has gone back, or if a store without an ID, such as etcd, fails the check.
        const needsCheck = this.stale && !this.#source.hasStoreId;
        if ((header?.revision ?? 0) < before || (needsCheck && !(await this.#isSameStore(signal)))) await this.reload({ signal });
        continue;
      }
      session.checkGrace(startedMs);
      this.#requestProgress();
      using interval = this.#createScope(this.#lifetime.signal, signal);
      interval.abortAfter(PROGRESS_RETRY_MS);
      while (isBehind() && !interval.signal.aborted) await this.#waitForChange();
      throwIfStopped();
    }
  }

  async #isSameStore(signal: AbortSignal | undefined): Promise<boolean> {
    const { session } = this.#ns;
    using scope = this.#createScope(this.#lifetime.signal, session.closing, signal);
    return await session.keepProcessAlive(() => this.#source.check(scope.signal));
  }

  changes(options: Call = {}): AsyncGenerator<K, void, undefined> {
    checkOptions('changes', options, { signal: true });
    return interruptible(this, (ended) => this.#changes(options, ended));
  }

  async *#changes({ signal }: Call, ended: AbortSignal): AsyncGenerator<K, void, undefined> {
    using lifetime = this.#createScope(this.#lifetime.signal, signal, ended);
    const unread = new Map<string, K>();
    this.#readers.add(unread);
    try {
      while (!lifetime.signal.aborted) {
        for (const [id, key] of unread) {
          unread.delete(id);
          yield key;
        }
        // The abort may have happened during a yield, in which case it would not wake this wait.
        if (!lifetime.signal.aborted) await this.#waitForChange();
      }
    } finally {
      this.#readers.delete(unread);
    }
    this.#ns.session.throwIfCancelled(signal);
  }

  /** Waits for the next change or for a scope to abort, and keeps the process alive meanwhile. */
  #waitForChange(): Promise<void> {
    return this.#ns.session.keepProcessAlive(() => this.#nextChange.promise);
  }

  /** Creates a scope that wakes the callers of `#waitForChange` when it aborts. */
  #createScope(...parents: readonly (AbortSignal | undefined)[]): CancelScope {
    const scope = new CancelScope(this.#ns.session.env.timers, ...parents);
    scope.signal.addEventListener('abort', () => this.#advanceTo(0), { once: true });
    return scope;
  }

  get unreadable(): readonly KvError[] {
    return Array.from(this.#tracked.values(), ({ error }) => error).filter((error) => error !== undefined);
  }

  /** Returns the key object that the map holds for an equal key. */
  #canonicalKey(key: K): K {
    return this.#content.has(key) ? key : (this.#tracked.get(mapKeyOf(this.#ns.encodeKey(key)))?.key ?? key);
  }

  get(key: K): V | undefined {
    return readable(this.#content.get(this.#canonicalKey(key)));
  }

  has(key: K): boolean {
    return this.#content.has(this.#canonicalKey(key));
  }

  get size(): number {
    return this.#content.size;
  }

  keys(): MapIterator<K> {
    return this.#content.keys();
  }

  values(): MapIterator<V> {
    return this.#content.values().map(readable);
  }

  entries(): MapIterator<[K, V]> {
    return this.#content.entries().map(([key, value]) => [key, readable(value)]);
  }

  [Symbol.iterator](): MapIterator<[K, V]> {
    return this.entries();
  }

  forEach(run: (value: V, key: K, map: ReadonlyMap<K, V>) => void): void {
    for (const [key, value] of this.#content) run(readable(value), key, this);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#lifetime.abortAfter(0);
    this.#lifetime[Symbol.dispose]();
  }
}
