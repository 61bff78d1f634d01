// The public interface of a space: the keys under a prefix, with codecs for keys and values. `Transaction` and `Queue`
// are declared here too, because the three types refer to each other. They are implemented in `spaces/` and `queue/`.
import type { Call, Guard } from './call.ts';
import type { Codec } from '../codecs/codec.ts';
import type { KvError } from '../errors/errors.ts';
import type { JobListOptions } from './queue-listing.ts';
import type {
  DeadJob,
  Job,
  JobState,
  JobStatus,
  MessageOptions,
  MessageTarget,
  QueueMethods,
  SendOptions,
  Worker,
  WorkerSettings,
} from './queue.ts';
import type { Ttl } from '../arguments/ttl.ts';

/** The key prefix of a space. A string must end in a slash, because `users` would also match `users-old/…`. */
export type Prefix = `${string}/` | Uint8Array;

/**
 * A typed view of the keys under a prefix. Create one with {@link Space.space}; the store itself is the root space.
 *
 * Reads are linearizable. Any call can reject with a {@link KvError} whose code is `unreachable`, `no-answer`,
 * `refused`, `cancelled` or `closed`, and a write also with `unknown-outcome` or `too-large`. The methods list only
 * their additional codes. An invalid argument, an unknown option or a value that the codec cannot encode causes a
 * `TypeError`.
 *
 * @typeParam V - The type of the values.
 * @typeParam K - The type of the keys, without the prefix.
 * @typeParam In - What a write accepts besides a `V`; see {@link Codec}.
 */
export interface Space<V, K = string, In = never> {
  /**
   * Returns the value of a key, or undefined if the key does not exist. With `at`, reads at that past revision.
   *
   * @throws {@link KvError} `unreadable` if the value cannot be decoded, or `compacted` if `at` has been compacted.
   * @example
   * ```ts
   * const revision = await kv.set('color', 'red');
   * await kv.set('color', 'blue');
   * await kv.get('color'); // 'blue'
   * await kv.get('color', { at: revision }); // 'red'
   * ```
   */
  get(key: K, options?: { readonly at?: number | undefined } & Call): Promise<V | undefined>;
  /**
   * Returns the values of any number of keys, in the same order and as of one revision.
   *
   * @throws {@link KvError} `unreadable` or `compacted`.
   */
  getMany(keys: Iterable<K>, options?: { readonly at?: number | undefined } & Call): Promise<(V | undefined)[]>;
  /**
   * Like {@link Space.get}, but also returns the key's metadata. A missing key has revision 0.
   *
   * @throws {@link KvError} `unreadable` or `compacted`.
   * @example Compare-and-swap.
   * ```ts
   * const { value, revision } = await kv.entry('color');
   * await kv.set('color', `dark ${value}`, { ifRevision: revision });
   * ```
   */
  entry(key: K, options?: { readonly at?: number | undefined } & Call): Promise<Entry<V>>;
  /**
   * Sets the value of a key.
   *
   * @returns The revision of the write.
   * @throws {@link KvError} `conflict` if `ifAbsent` or `ifRevision` does not hold, or `lost` if `holding` does not.
   * @example
   * ```ts
   * await kv.set('sessions/s1', 'ada', { ttl: '30m', ifAbsent: true });
   * ```
   */
  set(key: K, value: Written<V, In>, options?: SetOptions): Promise<number>;
  /**
   * Atomically sets up to 4096 keys, or 128 against etcd. A pair may have a third element with its own `ttl`.
   *
   * @returns The revision of the write.
   * @throws {@link KvError} `lost` if `holding` is no longer held.
   * @example
   * ```ts
   * await kv.setMany(Object.entries({ color: 'red', size: 'large' }), { ttl: '1h' });
   * await kv.getMany(['color', 'shape']); // ['red', undefined]
   * ```
   */
  setMany(pairs: Iterable<Pair<K, Written<V, In>>>, options?: SetManyOptions): Promise<number>;
  /**
   * Atomically adds an integer, by default 1, to a counter. A missing key counts as 0. The counter is stored as decimal
   * text, which the codecs {@link json} and {@link text} both read. If the codec would not read the sum, as `cbor` never
   * does, the call rejects with a `TypeError`. An increment toward a bound of a schema is checked against the stored count,
   * and can conflict like {@link Space.update}. Any other is added on the server.
   *
   * @returns The new value.
   * @throws {@link KvError} `unreadable` if the key holds something else, `too-large` if the result is not a safe integer,
   * `lost` if `holding` is no longer held, or, toward a bound or against etcd, `conflict` if conflicts persist for 10 s.
   * @example
   * ```ts
   * await kv.increment('downloads/today', 1, { ttl: '1d' }); // 1
   * ```
   */
  increment(key: K, by?: number, options?: IncrementOptions): Promise<number>;
  /**
   * Atomically replaces the value of a key with the result of `change`. After a concurrent write, `change` runs again
   * on the new value, so it must have no side effects. It must be synchronous and must not return undefined.
   * Concurrent updates of one key in one process share a commit, and watches see only the last of their values.
   *
   * A stored field that the codec's schema does not know stays with its object, unless the result sets it to `undefined`.
   *
   * @returns The value that was written.
   * @throws {@link KvError} `conflict` if conflicts persist for 10 s, `lost` if `holding` is no longer held, `unreadable`, or
   * `refused` if it is unclear what has become of an object with such a field.
   * @example
   * ```ts
   * import { json } from 'distrokv';
   *
   * const visits = kv.space('visits/', json<number>());
   * await visits.update('home', (count = 0) => count + 1);
   * ```
   */
  update(key: K, change: (old: V | undefined) => Written<V, In>, options?: UpdateOptions): Promise<V>;
  /**
   * Deletes a key. With `ifRevision`, deletes it only if it was last modified at that revision.
   *
   * @returns Whether the key existed.
   * @throws {@link KvError} `conflict` if `ifRevision` does not hold, or `lost` if `holding` does not.
   */
  delete(key: K, options?: { readonly ifRevision?: number } & Guard): Promise<boolean>;
  /**
   * Atomically deletes all keys within the bounds. Pass `{}` to clear the whole space. A bound that is present but
   * undefined is a `TypeError`, so that a mistake cannot widen the range.
   *
   * @returns The number of deleted keys.
   * @throws {@link KvError} `lost` if `holding` is no longer held.
   */
  clear(bounds: Bounds<K>, options?: Guard): Promise<number>;
  /**
   * Gives a key a new TTL, counted from now, and keeps its value. If the key already has a TTL, its revision stays the
   * same and watches see nothing. Otherwise, and always against etcd, the key is written again.
   *
   * @returns Whether the key exists.
   */
  touch(key: K, ttl: Ttl, options?: Call): Promise<boolean>;
  /**
   * Lists key-value pairs in the order of their encoded keys. Pages are fetched as the loop runs, all at one revision.
   *
   * @throws {@link KvError} `unreadable` if a pair cannot be decoded and there is no `onUnreadable`, or `compacted` if
   * the listing's revision has been compacted.
   * @example
   * ```ts
   * import { text } from 'distrokv';
   *
   * const cities = kv.space('cities/', text);
   * for await (const [key, value] of cities.list({ gte: 'a', lt: 'n' })) console.log(key, value);
   * const saints = await cities.list({ prefix: 'san' }).toArray();
   * const lastTen = await cities.list({ reverse: true, limit: 10 }).toArray();
   * ```
   */
  list<Stub = false>(options?: ListOptions<K> & Filter<V, K>): ListingOf<[K, V], Stub>;
  /** Lets a stub of this method leave out `page`, as for {@link Store.rateLimit}. */
  list<Stub = false>(options?: ListOptions<K> & Filter<V, K>): ListingOf<[K, V], Stub>;
  /** Like {@link Space.list}, but fetches only the keys. */
  keys<Stub = false>(options?: ListOptions<K>): ListingOf<K, Stub>;
  /** Lets a stub of this method leave out `page`. */
  keys<Stub = false>(options?: ListOptions<K>): ListingOf<K, Stub>;
  /** Returns the number of keys in the space, or within the bounds, without fetching them. */
  count(options?: Bounds<K> & { readonly at?: number | undefined } & Call): Promise<number>;
  /**
   * Lists the distinct key prefixes up to the next slash, like the subdirectories of a directory: the keys `ada/name`,
   * `ada/email` and `bob/name` give `ada/` and `bob/`.
   *
   * @throws `TypeError` if the space has {@link tuple} keys.
   */
  folders<Held extends Listing<string> = Listing<string>>(options?: SkipUnreadable & Call): Held;
  /** Lets a stub of this method return a plain {@link Listing}. `Held` is as for {@link Space.search}. */
  folders<Held extends Listing<string> = Listing<string>>(options?: SkipUnreadable & Call): Held;
  /**
   * Lists the pairs whose encoded key or value contains `text`. There is no index: DistroKV scans the space on the
   * server, and against etcd the client reads all of it.
   *
   * @typeParam Held - Inferred, so that a variable that holds a `list()` accepts the result. It still has no `page`.
   * @throws {@link KvError} `unreadable` or `compacted`.
   */
  search<Held extends Listing<[K, V]> = Listing<[K, V]>>(text: string, options?: SearchOptions): Held;
  /** Lets a stub of this method return a plain {@link Listing}. */
  search<Held extends Listing<[K, V]> = Listing<[K, V]>>(text: string, options?: SearchOptions): Held;
  /**
   * Watches the space, a range of it (bounds) or a single `key`. With `from`, the watch starts at that revision, which
   * can be in the past.
   *
   * Each change is delivered once and in order, even across reconnects. The loop ends when the watch is disposed of or
   * the store is closed.
   *
   * @throws {@link KvError} `compacted`, from the loop, if the next revision has been compacted or the store was rolled
   * back.
   * @example
   * ```ts
   * const watch = kv.watch({ key: 'color' });
   * await watch.ready;
   * await kv.set('color', 'blue');
   * for await (const change of watch) {
   *   console.log(change.type, change.key); // set color
   *   break;
   * }
   * ```
   */
  watch(options?: { readonly key?: K; readonly from?: number | undefined } & Bounds<K> & Call): Watch<Change<K, V>>;
  /**
   * Loads the space, or a range of it, into an in-memory map that stays up to date until it is disposed of. `signal`
   * cancels only the initial load.
   *
   * @example
   * ```ts
   * import { text } from 'distrokv';
   *
   * const settings = await kv.space('settings/', text).live();
   * await kv.set('settings/color', 'blue');
   * await settings.sync();
   * console.log(settings.get('color')); // blue
   * ```
   */
  live(options?: Bounds<K> & Call): Promise<Live<K, V>>;
  /**
   * Runs a serializable transaction. Reads see one snapshot, and the writes are applied atomically when `run` returns,
   * provided that nothing it read has changed. Otherwise `run` runs again, so it must have no other side effects. If
   * `run` throws, nothing is written.
   *
   * By default, the server limits a transaction that writes to 128 keys read and 128 keys written.
   *
   * @returns The result of `run`.
   * @throws {@link KvError} `conflict` if conflicts persist for 10 s, or `lost` if `holding` is no longer held.
   * @example
   * ```ts
   * import { json } from 'distrokv';
   *
   * const accounts = kv.space('accounts/', json<number>());
   * await accounts.transaction(async (tx) => {
   *   tx.set('ada', ((await tx.get('ada')) ?? 0) - 3);
   *   tx.set('bob', ((await tx.get('bob')) ?? 0) + 3);
   * });
   * ```
   */
  transaction<T>(run: (tx: Transaction<V, K, In>) => Promise<T>, options?: Guard): Promise<T>;
  /**
   * Returns the space under a further prefix. This makes no request and stores nothing.
   *
   * @param prefix - Appended to the prefix of this space.
   * @param values - The codec for values.
   * @param keys - The codec for keys. The default is {@link text}.
   * @example
   * ```ts
   * import { json } from 'distrokv';
   *
   * const users = kv.space('users/', json<{ name: string }>());
   * await users.set('ada', { name: 'Ada' }); // Writes the key users/ada.
   * ```
   */
  space<W, L = string, WIn = never>(prefix: Prefix, values: Codec<W, WIn>, keys?: Codec<L>): Space<W, L, WIn>;
}

/** It is `V | In`. The condition only lowers its priority in inference, so that a function of a `Space<V>` infers the type that is read. */
type Written<V, In> = [V] extends [unknown] ? V | In : V;

/** A value with the metadata of its key. For a missing key, all numbers are 0. */
export interface Entry<V> {
  /** The value, or undefined if the key does not exist. */
  readonly value: V | undefined;
  /** The revision at which the key was last modified (etcd's mod revision). Use it as `ifRevision`. */
  readonly revision: number;
  /** The revision at which the key was created. */
  readonly created: number;
  /** The number of writes since the key was created, starting at 1. */
  readonly version: number;
  /** When the key expires (against etcd, to about a second), or undefined if it has no TTL. */
  readonly expires: Date | undefined;
}

/** The start of a key: any string for string keys, and the first parts for tuple keys. */
export type KeyPrefix<K> = K extends string ? string : K extends readonly unknown[] ? Readonly<Partial<K>> : K;

/**
 * A range of keys within a space. Keys are compared by their encoded bytes, and an omitted bound is unlimited. With {@link tuple} keys
 * or an index, a bound that would select or miss keys because it has another type makes the call reject with a `TypeError`.
 */
export interface Bounds<K> {
  /**
   * Only keys that start with this text or these bytes. For {@link tuple} keys, only those whose first parts are these, so
   * `['ada']` does not match `['adam', 1]`. With your own key codec, the encoded key must start with the encoded prefix. Keys of
   * `json` and `cbor` have no prefixes, and the call rejects with a `TypeError`. So it does for `prefix: undefined`.
   */
  readonly prefix?: KeyPrefix<K>;
  /** Only keys greater than this one. */
  readonly gt?: K | undefined;
  /** Only keys greater than or equal to this one. */
  readonly gte?: K | undefined;
  /** Only keys less than this one. */
  readonly lt?: K | undefined;
  /** Only keys less than or equal to this one. */
  readonly lte?: K | undefined;
}

/** The option of all listings for rows that the codecs cannot decode. */
export interface SkipUnreadable {
  /**
   * Called with the error for each such row, which is then skipped and does not count toward `limit`.
   *
   * @defaultValue the listing ends with the error
   */
  readonly onUnreadable?: ((error: KvError) => void) | undefined;
}

/** Options for {@link Space.list} and {@link Space.keys}. */
export interface ListOptions<K> extends Bounds<K>, SkipUnreadable, Call {
  /**
   * The maximum number of results.
   *
   * @defaultValue no limit
   */
  readonly limit?: number | undefined;
  /**
   * List in descending key order.
   *
   * @defaultValue `false`
   */
  readonly reverse?: boolean | undefined;
  /**
   * The revision to read at.
   *
   * @defaultValue the current revision
   */
  readonly at?: number | undefined;
}

/** The option of {@link Space.list} and {@link Index.list} that leaves records out. */
export interface Filter<V, K = string> {
  /**
   * Lists only the records for which this returns true, and only those count toward `limit`. It must be synchronous. It runs in
   * your process, so the other records within the bounds are read too.
   *
   * @defaultValue all records
   */
  readonly where?: ((value: V, key: K) => boolean) | undefined;
}

/** Options for {@link Space.search}. */
export interface SearchOptions extends SkipUnreadable, Call {
  /**
   * The maximum number of results.
   *
   * @defaultValue no limit
   */
  readonly limit?: number | undefined;
  /**
   * The revision to read at.
   *
   * @defaultValue the current revision
   */
  readonly at?: number | undefined;
  /**
   * Ignore the case of letters.
   *
   * @defaultValue `false`
   */
  readonly ignoreCase?: boolean | undefined;
}

/** A lazy, paginated result. Nothing is read until it is iterated, and each iteration reads the store again. */
export interface Listing<T> extends AsyncIterable<T> {
  /** Reads all results into an array. */
  toArray(): Promise<T[]>;
}

/** A listing by key or by index, which can also be read one page at a time. */
export interface PagedListing<T> extends Listing<T> {
  /**
   * Reads up to `limit` results at one revision: the first ones, or those that the `cursor` or `previous` of another page leads
   * to. A cursor may come from an untrusted source, because it cannot widen the bounds of the listing.
   *
   * @throws {@link CursorError} if the cursor is malformed, or belongs to a listing in the other direction.
   * @example
   * ```ts
   * const { items, cursor, revision } = await kv.list({ limit: 20 }).page();
   * if (cursor !== undefined) console.log(items, await kv.list({ limit: 20 }).page(cursor));
   * await using changes = kv.watch({ from: revision + 1 });
   * ```
   */
  page(cursor?: string | null, options?: PageOptions): Promise<Page<T>>;
}

/** Options for {@link PagedListing.page}. */
export interface PageOptions {
  /**
   * Ends the page after this many records, whether or not they match `where`. The page can then be short or empty and still have
   * a cursor, and its cursors can hold the key of a record that does not match.
   *
   * @defaultValue no limit
   */
  readonly scanLimit?: number | undefined;
}

type ListingOf<T, Stub> = Stub extends false ? PagedListing<T> : Listing<T>;

/** The result of {@link PagedListing.page}. */
export interface Page<T> {
  /** The results, in the order of the listing. */
  readonly items: T[];
  /** The revision at which they were read. A watch from the next revision sees exactly the later changes. */
  readonly revision: number;
  /** The position after the last result, which is safe in a URL and never expires. Undefined on the last page, which can be empty. */
  readonly cursor: string | undefined;
  /**
   * The cursor of the results before the first, which are also in the order of the listing. The first page has none. If they have
   * all been deleted, it leads to the first page.
   */
  readonly previous?: string | undefined;
}

/** Options for {@link Space.update}. */
export interface UpdateOptions extends Guard {
  /**
   * A new TTL for the key. See {@link SetOptions.ttl}.
   *
   * @defaultValue `'keep'`
   */
  readonly ttl?: Ttl | 'keep' | undefined;
}

/** Options for {@link Space.increment}. */
export interface IncrementOptions extends Guard {
  /**
   * The TTL of the key if this call creates it. An existing key keeps its expiry.
   *
   * @defaultValue no expiry
   */
  readonly ttl?: Ttl | undefined;
}

/** A key and a value for {@link Space.setMany}, optionally with a TTL for this key. */
export type Pair<K, V> = readonly [key: K, value: V, options?: { readonly ttl?: Ttl | undefined }];

/** Options for {@link Space.setMany}. */
export interface SetManyOptions extends Guard {
  /**
   * The TTL of the pairs that have none of their own.
   *
   * @defaultValue no expiry; an existing TTL is removed
   */
  readonly ttl?: Ttl | undefined;
}

/** Options for {@link Space.set}. */
export interface SetOptions extends Guard {
  /**
   * How long the key lives, when it expires, or `'keep'` to leave its current expiry unchanged. The key is deleted
   * within a second after that time.
   *
   * @defaultValue no expiry; an existing TTL is removed
   */
  readonly ttl?: Ttl | 'keep' | undefined;
  /** Write only if the key does not exist. */
  readonly ifAbsent?: true | undefined;
  /**
   * Write only if the key was last modified at this revision, where 0 means that it does not exist. An explicit
   * `undefined` is a `TypeError`. Like `update`, such a write keeps the stored fields that a schema does not know.
   */
  readonly ifRevision?: number;
}

/**
 * The handle that {@link Space.transaction} passes to its function. Reads see the transaction's own buffered writes.
 * Using the handle after the function has returned is a `TypeError`.
 */
export interface Transaction<V, K = string, In = never> {
  /** Returns the value of a key, or undefined if the key does not exist. Gets that start together share a request. */
  get(key: K): Promise<V | undefined>;
  /** Returns the pairs within the bounds, like {@link Space.list}. A key that is later added to the listed range is a conflict. */
  list(options?: Bounds<K> & { readonly limit?: number | undefined; readonly reverse?: boolean | undefined }): Promise<[K, V][]>;
  /**
   * Buffers a write. For `ttl`, see {@link SetOptions.ttl}. If the transaction has read the key and not deleted it since, the
   * record keeps the stored fields that a schema does not know, as in {@link Space.update}.
   */
  set(key: K, value: Written<V, In>, options?: { readonly ttl?: Ttl | 'keep' | undefined }): void;
  /**
   * Buffers an increment; see {@link Space.increment}. The key does not count as read, so it conflicts with other increments
   * only if it moves toward a bound of its schema.
   */
  increment(key: K, by?: number, options?: { readonly ttl?: Ttl | undefined }): void;
  /** Buffers the deletion of a key. */
  delete(key: K): void;
  /**
   * Enqueues a job if, and only if, the transaction commits. The queue must belong to the same store. Where
   * {@link Queue.send} would reject with `conflict`, the transaction does, and writes nothing. With an `onDuplicate` other than
   * `ignore`, each job counts as up to four keys read.
   *
   * @returns The ID of the job. A generated one differs each time that the transaction's function runs.
   */
  send<T, R = unknown>(queue: Queue<T, R>, value: NoInfer<T>, options?: SendOptions): string;
  /**
   * Like {@link Queue.cancel}, if the transaction commits. It counts as two keys read. Afterward, the transaction may send a new
   * job with this ID, which also discards a kept result. Any other combination with a `send`, `cancel` or `notify` of the same job
   * is a `TypeError`. So is a `cancel` or a `send` of a job in its own `job.transaction` or `onDead`.
   */
  cancel<T, R = unknown>(queue: Queue<T, R>, id: string): Promise<boolean>;
  /** Like {@link StepQueue.notify}, if the transaction commits. It counts as up to four keys read. */
  notify<M, N extends keyof M & string>(
    queue: MessageTarget<M>,
    id: string,
    name: N,
    value: NoInfer<M[N]>,
    options?: MessageOptions,
  ): Promise<boolean>;
  /**
   * Returns a handle to the same transaction in another space of the same store.
   *
   * @typeParam Tx - Inferred: the handle that the space's own transactions get, which for an indexed space has `by`.
   * @example
   * ```ts
   * import { text } from 'distrokv';
   *
   * const [users, emails] = [kv.space('users/', text), kv.space('emails/', text)];
   * await users.transaction(async (tx) => {
   *   tx.set('ada', 'ada@example.com');
   *   tx.in(emails).set('ada@example.com', 'ada');
   * });
   * ```
   */
  in<W, L, Tx extends Transaction<W, L> = Transaction<W, L>>(space: Space<W, L> & Transacting<Tx>): Tx;
  /** Lets a stub of this method return a plain {@link Transaction}. */
  in<W, L, Tx extends Transaction<W, L> = Transaction<W, L>>(space: Space<W, L> & Transacting<Tx>): Tx;
}

type Transacting<Tx> = { transaction(run: (tx: Tx) => never): unknown };

/**
 * An event of a {@link Watch}.
 *
 * - `set`: the key was written.
 * - `delete`: the key was deleted or has expired. The store does not distinguish the two.
 * - `unreadable`: the codecs cannot decode the key or value. `key` is the full key in bytes, and the watch continues.
 */
export type Change<K, V> =
  | { readonly type: 'set'; readonly key: K; readonly value: V; readonly revision: number }
  | { readonly type: 'delete'; readonly key: K; readonly revision: number }
  | { readonly type: 'unreadable'; readonly key: Uint8Array; readonly revision: number; readonly error: KvError };

/**
 * A stream of changes that can be iterated once. It starts when {@link Space.watch} is called, not when the loop
 * begins. Leaving the loop or disposing of the watch ends it, and so does its garbage collection.
 */
export interface Watch<C> extends AsyncIterable<C>, AsyncDisposable {
  /** Resolves to the store's revision when the watch is established. The watch sees every write after that. */
  readonly ready: Promise<number>;
}

/**
 * A read-only map that mirrors a key range. It holds the whole range in memory and iterates in insertion order. It can
 * lag behind the store; call {@link Live.sync} to read your own writes.
 */
export interface Live<K, V> extends ReadonlyMap<K, V>, AsyncDisposable {
  /** True while the map is disconnected from the store. It keeps its last known contents and reconnects by itself. */
  readonly stale: boolean;
  /**
   * Resolves when the map includes every write that had completed at the time of the call.
   *
   * @throws {@link KvError} `closed` if the map was disposed of or the store was closed.
   */
  sync(options?: Call): Promise<void>;
  /**
   * Yields each key that is set or deleted while the loop runs. If the loop falls behind, changes to the same key are
   * coalesced. The loop ends when the map is disposed of or the store is closed.
   */
  changes(options?: Call): AsyncIterable<K>;
  /**
   * One error for each record that currently cannot be decoded. Reading such a value, with `get` or in a loop, throws that error.
   * If the key itself cannot be decoded, the map lacks the record.
   */
  readonly unreadable: readonly KvError[];
}

/**
 * A durable job queue with at-least-once delivery. Create one with {@link Store.queue}.
 *
 * @typeParam T - The type of a job's value.
 * @typeParam R - The type that handlers return.
 */
export interface Queue<T, R = unknown> extends QueueMethods<T, R> {
  /**
   * Starts a worker, which keeps the process alive until it is stopped. Any number of workers can serve one queue.
   *
   * If `handler` returns, the job is done. If it throws, the job is retried until its attempts are used up, unless the
   * error is a {@link PermanentError} or a {@link PostponeError}. A job can run more than once, so make the handler idempotent.
   *
   * @example
   * ```ts
   * import { text } from 'distrokv';
   *
   * const emails = kv.queue('queues/emails', text);
   * emails.work(async (address, job) => console.log(address, job.attempt), { concurrency: 4 });
   * ```
   */
  work(handler: (value: T, job: Required<Job>) => R | Promise<R>, options?: WorkOptions<T>): Worker;
  /**
   * Lists the jobs in a state. Waiting and delayed jobs are ordered by priority and then by due time, and the others by
   * ID. Each `page` is read at one revision. A loop is not a snapshot: a job whose state changes meanwhile may be missing or
   * appear twice.
   *
   * @example
   * ```ts
   * import { text } from 'distrokv';
   *
   * const emails = kv.queue('queues/emails', text);
   * for await (const job of emails.list('dead', { limit: 10 })) console.log(job.id, job.error?.message);
   * const { items, cursor } = await emails.list('waiting', { group: 'ada', limit: 20 }).page();
   * ```
   */
  list<Stub = false>(state: JobState, options?: JobListOptions): ListingOf<JobStatus<T>, Stub>;
  /** Lets a stub of this method leave out `page`, as for {@link Space.list}. */
  list<Stub = false>(state: JobState, options?: JobListOptions): ListingOf<JobStatus<T>, Stub>;
  /** The dead-letter space: the values of the dead jobs, by job ID. Use it to watch for them or to delete them all. */
  readonly dead: Space<T>;
}

/** Options for {@link Queue.work}. */
export interface WorkOptions<T = unknown> extends WorkerSettings<T> {
  /**
   * Runs in the transaction that makes a job dead, whatever the cause, so the job is dead if and only if these writes are
   * applied. Like the function of any transaction, it can run more than once. Pass it to every worker.
   *
   * If it throws or exceeds the worker's `timeout`, the job is delayed for 30 seconds, and then only this function runs again.
   */
  readonly onDead?: { method(tx: Transaction<string>, job: DeadJob<T>): unknown }['method'] | undefined;
}
