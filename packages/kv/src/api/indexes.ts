// The public interface of indexes. `indexed.ts` explains how they work.
import type { Call, Guard } from './call.ts';
import type { Codec } from '../codecs/codec.ts';
import type { TuplePart } from '../codecs/tuple.ts';
import type { Time } from '../arguments/date.ts';
import type { KvError } from '../errors/errors.ts';
import type {
  Bounds,
  Filter,
  IncrementOptions,
  KeyPrefix,
  ListOptions,
  PagedListing,
  Prefix,
  SkipUnreadable,
  Space,
  Transaction,
} from './space.ts';

/**
 * The key of an index: one part of a {@link tuple}, or several. Keys sort like tuples. A `Date` is the same part as its `getTime()`,
 * and so is a `Temporal.Instant`, which keeps its order to the microsecond.
 */
export type IndexKey = TuplePart | Time | readonly [TuplePart | Time, ...(TuplePart | Time)[]];

/**
 * How to compute the keys of a record in one index. The function gets the value as it will be read. It must depend on nothing
 * else, and must never change: to change an index, give it a new name.
 */
export type IndexDefinition<V> = {
  /**
   * Reject a write that would give two records the same key.
   *
   * @defaultValue `false`
   */
  readonly unique?: boolean | undefined;
} & (
  | {
      /** Returns the key of the record, or nothing to leave it out of the index. */
      readonly key: (value: V) => IndexKey | null | undefined;
      readonly keys?: never;
      /**
       * Declares that the last part of the key is an amount, and gives the index the methods of {@link IndexSums}, whose sums have
       * this type. It changes nothing that is stored.
       *
       * @defaultValue the index cannot be added up
       */
      readonly sum?: 'number' | 'bigint' | undefined;
    }
  | {
      /** Returns any number of keys. */
      readonly keys: (value: V) => readonly IndexKey[] | ReadonlySet<IndexKey> | null | undefined;
      readonly key?: never;
      readonly sum?: never;
    }
);

/** The second argument of {@link indexed}. */
export interface IndexedOptions<V, I> {
  /** A positive integer. Raise it to add or drop an index, or to run `rewrite`. */
  readonly version: number;
  /** The indexes, by names of letters, digits, `_` and `-`. */
  readonly indexes: I;
  /**
   * Converts a value to the shape of this version. {@link IndexedSpace.migrate} applies it to every record, possibly more than
   * once, so it must leave a value of the new shape as it is. `migrate` rejects a function that does not.
   *
   * If a record has a field that the codec's schema does not know, the result must set it to `undefined`, which removes it.
   * Otherwise `migrate` rejects with a `TypeError` before it changes anything. To keep the field, add it to the schema.
   */
  readonly rewrite?: ((value: V) => V) | undefined;
  /**
   * The lowest stored version from which {@link IndexedSpace.migrate} may go straight to this one, where 0 is a space that has
   * records but no version yet. Lower it only past versions that had no `rewrite`, or whose work this `rewrite` does too.
   *
   * @defaultValue `version - 1`
   */
  readonly upgradesFrom?: number | undefined;
}

/**
 * A space whose writes keep its indexes. Create one with {@link indexed}.
 *
 * Every write can also reject with an {@link IndexError}. While the space has an index, DistroKV refuses any other write to it.
 *
 * @typeParam I - The definitions of the indexes, by name.
 */
export interface IndexedSpace<V, K, I, In = never> extends Space<V, K, In> {
  /** The indexes, by name. */
  readonly by: { readonly [N in keyof I]: Index<V, K, KeyOf<I[N]>> & SumsOf<I[N]> };
  /** Changes nothing, and returns an error for each record that would make the migration fail. `Stub` lets a stub return nothing. */
  migrate<Stub = false>(options: { readonly dryRun: true } & MigrateOptions): Promise<Stub extends false ? DryRunResult : void>;
  /**
   * Brings the store to this definition: drops and builds indexes, and applies `rewrite`. It is safe beside writers and other
   * calls of `migrate`, and a later call resumes an interrupted one. It does nothing if the store has a later version under
   * which this process can still write, and which has all its unique indexes. If a record makes it fail, the previous definition
   * stays in force.
   *
   * @throws {@link IndexError} `duplicate` if existing records violate a unique index, `incomplete` if an existing index does
   * not match its function, or `outdated`.
   * @throws {@link KvError} `unreadable` if a record cannot be decoded and there is no `onUnreadable`.
   * @throws `TypeError` if it would skip a version that `upgradesFrom` does not allow.
   */
  migrate(options?: MigrateOptions): Promise<void>;
  /** Makes a dry run or migrates, as a flag says. */
  migrate<Stub = false>(
    options: { readonly dryRun: boolean | undefined } & MigrateOptions,
  ): Promise<Stub extends false ? DryRunResult | undefined : void>;
  /** Repeats the usual form, because `ReturnType` and the libraries for mocks see only the last. */
  migrate(options?: MigrateOptions): Promise<void>;
  /** Compares the complete indexes with the records, and optionally repairs them. It is safe beside writers. */
  verify(options?: VerifyOptions): Promise<VerifyResult>;
  /** Like {@link Space.transaction}, with a handle that can also read the indexes. */
  transaction<T>(run: (tx: IndexedTransaction<V, K, I, In>) => Promise<T>, options?: Guard): Promise<T>;
  /** A call does not compile, and causes a `TypeError`. The server cannot keep the indexes of a record that it increments. */
  increment(this: NoIncrement, key: K, by?: number, options?: IncrementOptions): Promise<number>;
  /** A call does not compile, and causes a `TypeError`. The keys of the inner space would count as records. */
  space<W, L = string, WIn = never>(this: NoInnerSpace, prefix: Prefix, values: Codec<W, WIn>, keys?: Codec<L>): Space<W, L, WIn>;
}

/** The texts that the compiler's errors show. As the type of `this`, one rejects a call but leaves the object a valid `Space`. */
type NoIncrement = 'an indexed space cannot increment; call update or set instead';
type NoInnerSpace = 'an indexed space cannot contain another; use a separate prefix';

/** The handle of a transaction in an indexed space. {@link Transaction.in} also returns one for such a space. */
export interface IndexedTransaction<V, K, I, In = never> extends Transaction<V, K, In> {
  /** The indexes, by name. */
  readonly by: { readonly [N in keyof I]: TransactionIndex<V, K, KeyOf<I[N]>> };
  /** A call does not compile, and causes a `TypeError`. */
  increment(this: NoIncrement, key: K, by?: number, options?: Pick<IncrementOptions, 'ttl'>): void;
}

/**
 * An {@link Index} as a transaction sees it, with its own writes. It is a conflict if another writer changes what a read has
 * returned, which includes adding a record to the range that was read.
 *
 * @example
 * ```ts
 * import { indexed, json } from 'distrokv';
 *
 * const members = indexed(kv.space('members/', json<{ team: string }>()), {
 *   version: 1,
 *   indexes: { team: { key: (member) => member.team } },
 * });
 * await members.migrate();
 * await members.transaction(async (tx) => {
 *   if ((await tx.by.team.list({ key: 'core' })).length < 5) tx.set('ada', { team: 'core' });
 * });
 * ```
 */
export interface TransactionIndex<V, K, X> {
  /** Like {@link Index.find}. */
  find(key: X): Promise<[K, V] | undefined>;
  /** Like {@link Index.list}, but returns an array. Each record in it counts as a key read, and so does the range. */
  list(options?: { readonly key?: X } & Bounds<X> & Pick<ListOptions<X>, 'limit' | 'reverse'>): Promise<[K, V][]>;
}

type KeyOf<D> = D extends { readonly key: (value: never) => infer R }
  ? NonNullable<R>
  : D extends { readonly keys: (value: never) => Iterable<infer R> | null | undefined }
    ? R
    : never;

/**
 * The records of a space in the order of an index, and for equal index keys in the order of their own keys. A read rejects with
 * an {@link IndexError} `incomplete` until {@link IndexedSpace.migrate} has built the index.
 *
 * @typeParam X - The type of the index keys.
 */
export interface Index<V, K, X> {
  /** Returns the key and the value of the first record with this index key, or undefined if there is none. */
  find(key: X, options?: { readonly at?: number | undefined } & Call): Promise<[K, V] | undefined>;
  /** Lists the records whose index key is `key`, or lies within the bounds. A record appears once for each such key. */
  list(options?: { readonly key?: X } & ListOptions<X> & Filter<V, K>): PagedListing<[K, V]>;
  /**
   * Returns the number of results that `list` would have. A repeated count is fast, except on etcd, with `at`, or if a record in the
   * range has a TTL.
   */
  count(options?: { readonly key?: X } & Bounds<X> & { readonly at?: number | undefined } & Call): Promise<number>;
  /**
   * Deletes the records that `list` would return, however many there are. Each batch is atomic, but the call is not: if it fails,
   * `maybeApplied` says whether some may be gone, and it can be repeated. A record that another store moves into the bounds, or
   * within them, during the call may remain. A bound that is present but undefined is a `TypeError`.
   *
   * @returns The number of deleted records.
   * @throws {@link KvError} `lost` if `holding` is no longer held, or `unreadable`.
   */
  clear(bounds: { readonly key?: X } & Bounds<X>, options?: Guard): Promise<number>;
}

/**
 * The further methods of an index whose definition has `sum`. They add up the last parts of its keys, exactly and at one revision,
 * in a time that grows with their number.
 *
 * @typeParam X - The type of the index keys.
 * @typeParam S - The type of a sum.
 * @example
 * ```ts
 * import { indexed, json } from 'distrokv';
 *
 * const sales = indexed(kv.space('sales/', json<{ month: string; cents: number }>()), {
 *   version: 1,
 *   indexes: { revenue: { key: (sale) => [sale.month, sale.cents], sum: 'number' } },
 * });
 * await sales.migrate();
 * await sales.set('1', { month: '2030-01', cents: 900 });
 * await sales.by.revenue.sum({ gte: ['2030-01'], lt: ['2031-01'] }); // 900
 * await sales.by.revenue.totals({ groupBy: 1 }); // [{ key: ['2030-01'], count: 1, sum: 900 }]
 * ```
 */
export interface IndexSums<X, S = number> {
  /**
   * Returns the sum of the amounts within the bounds, which is zero if there are none.
   *
   * @throws {@link KvError} `unreadable` if an amount is neither a safe integer nor a `bigint`, or `too-large` if the sum is of the
   * type `number` and no safe integer.
   */
  sum(options?: SumOptions<X>): Promise<S>;
  /** Returns the count and the sum of each group of index keys whose first `groupBy` parts are equal, in the order of the index. */
  totals<N extends number>(options: { readonly groupBy: N } & SumOptions<X>): Promise<Total<FirstParts<X, N>, S>[]>;
}

/**
 * Options for {@link IndexSums}. A bound may leave out the last parts of a key. There is no `key`, `gt` or `lte`, because they
 * compare whole keys: `lte: ['2030-12']` would omit all of December.
 */
export interface SumOptions<X> extends Pick<Bounds<X>, 'prefix'>, Call {
  /** Only index keys from this one on. */
  readonly gte?: KeyPrefix<X> | undefined;
  /** Only index keys before this one. */
  readonly lt?: KeyPrefix<X> | undefined;
  /**
   * The revision to read at.
   *
   * @defaultValue the current revision
   */
  readonly at?: number | undefined;
}

/** One group of {@link IndexSums.totals}. */
export interface Total<G, S = number> {
  /** The parts that its index keys share. A date is given as its Unix time in milliseconds. */
  readonly key: G;
  /** The number of its records. */
  readonly count: number;
  /** The sum of their amounts. */
  readonly sum: S;
}

/** An index whose key is known to end in something else than an amount, such as a date, gets no methods. */
type SumsOf<D> = D extends { readonly sum: infer S extends 'number' | 'bigint' }
  ? [LastPart<KeyOf<D>>] extends [number | bigint]
    ? IndexSums<KeyOf<D>, S extends 'bigint' ? bigint : number>
    : unknown
  : unknown;

type LastPart<X> = X extends readonly [...unknown[], infer P] ? P : X extends readonly unknown[] ? number : X;

type FirstParts<X, N, Taken extends unknown[] = []> = number extends N
  ? TuplePart[]
  : Taken['length'] extends N
    ? Taken
    : X extends readonly [infer P, ...infer Rest]
      ? FirstParts<Rest, N, [...Taken, P extends TuplePart ? P : number]>
      : TuplePart[];

/** Options for {@link IndexedSpace.migrate}. An unreadable record that is skipped is neither indexed nor rewritten. */
export interface MigrateOptions extends SkipUnreadable, Call {
  /** Called when a step begins, and after each of its batches. */
  readonly onProgress?: ((progress: MigrateProgress) => void) | undefined;
}

/** What a dry run of {@link IndexedSpace.migrate} has found. */
export interface DryRunResult {
  /** All duplicates, records that cannot be read, rewritten or indexed, and records that an existing index lacks. */
  readonly errors: readonly KvError[];
}

/** How far {@link IndexedSpace.migrate} has come. */
export interface MigrateProgress {
  /**
   * The steps are, if they are needed:
   *
   * - `check` compares the existing indexes with the records, and counts both entries and records.
   * - `dry-run` counts the records on which it has tried a `rewrite`.
   * - `drop` counts the entries of dropped indexes.
   * - `backfill` counts records, including those of interrupted calls.
   */
  readonly step: 'check' | 'dry-run' | 'drop' | 'backfill';
  /** How many are finished. */
  readonly done: number;
  /** How many there are. It is an estimate while others write. */
  readonly total: number;
}

/** Options for {@link IndexedSpace.verify}. */
export interface VerifyOptions extends Call {
  /**
   * Add the missing entries, and delete the stale ones.
   *
   * @defaultValue `false`
   */
  readonly repair?: boolean | undefined;
}

/** What {@link IndexedSpace.verify} has found, before any repair. */
export interface VerifyResult {
  /** The number of records that were checked. */
  readonly records: number;
  /** The number of entries that a record lacks, or that would not expire with it. */
  readonly missing: number;
  /** The number of entries that match no record. Reads skip them. */
  readonly stale: number;
  /** The first 100 records that cannot be indexed: those that are unreadable or, in a repair, duplicates. */
  readonly errors: readonly KvError[];
}
