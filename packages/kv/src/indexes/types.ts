// The public interface of indexes. `indexed.ts` explains how they work.
import type { Call } from '../call.ts';
import type { TuplePart } from '../codecs/tuple.ts';
import type { KvError } from '../errors.ts';
import type { ListOptions, PagedListing, SkipUnreadable, Space } from '../space.ts';

/** The key of an index: one part of a {@link tuple}, or several. Keys sort like tuples. */
export type IndexKey = TuplePart | readonly [TuplePart, ...TuplePart[]];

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
    }
  | {
      /** Returns any number of keys. */
      readonly keys: (value: V) => readonly IndexKey[] | ReadonlySet<IndexKey> | null | undefined;
      readonly key?: never;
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
   * once, so it must leave a value of the new shape as it is.
   */
  readonly rewrite?: ((value: V) => V) | undefined;
}

/**
 * A space whose writes keep its indexes. Create one with {@link indexed}.
 *
 * Every write can also reject with an {@link IndexError}. `increment` and `space` cause a `TypeError`.
 *
 * @typeParam I - The definitions of the indexes, by name.
 */
export interface IndexedSpace<V, K, I> extends Space<V, K> {
  /** The indexes, by name. */
  readonly by: { readonly [N in keyof I]: Index<V, K, KeyOf<I[N]>> };
  /** Changes nothing, and returns an error for each record that would make the migration fail. */
  migrate(options: { readonly dryRun: true } & MigrateOptions): Promise<DryRunResult>;
  /**
   * Brings the store to this definition: drops and builds indexes, and applies `rewrite`. It is safe beside writers and other
   * calls of `migrate`, and a later call resumes an interrupted one. It does nothing if the store has a later version under
   * which this process can still write. If a record makes it fail, the previous definition stays in force.
   *
   * @throws {@link IndexError} `duplicate` if existing records violate a new unique index, `incomplete` if an existing index does
   * not match its function, or `outdated`.
   * @throws {@link KvError} `unreadable` if a record cannot be decoded and there is no `onUnreadable`.
   */
  migrate(options?: MigrateOptions): Promise<void>;
  /** Compares the complete indexes with the records, and optionally repairs them. It is safe beside writers. */
  verify(options?: VerifyOptions): Promise<VerifyResult>;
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
  list(options?: { readonly key?: X } & ListOptions<X>): PagedListing<[K, V]>;
}

/** Options for {@link IndexedSpace.migrate}. An unreadable record that is skipped is neither indexed nor rewritten. */
export interface MigrateOptions extends SkipUnreadable, Call {
  /** Called after each batch. */
  readonly onProgress?: ((progress: MigrateProgress) => void) | undefined;
}

/** What a dry run of {@link IndexedSpace.migrate} has found. */
export interface DryRunResult {
  /** All duplicates, records that cannot be read, rewritten or indexed, and records that an existing index lacks. */
  readonly errors: readonly KvError[];
}

/** How far {@link IndexedSpace.migrate} has come. */
export interface MigrateProgress {
  /** `drop` counts the entries of dropped indexes. `backfill` then counts records, including those of interrupted calls. */
  readonly step: 'drop' | 'backfill';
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
