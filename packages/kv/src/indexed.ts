// Assembles an `IndexedSpace`.
//
// Indexes live in the client, as in FoundationDB's Record Layer. An index entry is an ordinary key that names a record, and is written
// in the record's transaction (plan.ts). A stored definition says which indexes exist and which are complete (state.ts). Every write
// compares the revision of that definition, so a process learns of a new index before it could damage it. The server refuses a write
// without that compare (proto/src/recipes/index-guard.ts). ../FORMAT.md has the keys.
//
// All operations work on a `Table`, which is the space's prefix and codecs together with its declared indexes.
import type { TuplePart } from './codecs/tuple.ts';
import type { Time } from './arguments/date.ts';
import type { Space } from './api/space.ts';
import { createSpace } from './create-space.ts';
import { namespaceOf, registerSpace } from './spaces/namespace.ts';
import { clearByIndex } from './indexes/calls/clear.ts';
import { count } from './indexes/calls/count.ts';
import type { DeclaredIndex } from './indexes/definition/declared-index.ts';
import { migrate } from './indexes/migration/migrate.ts';
import { find, list } from './indexes/calls/reads.ts';
import { Table, rejectIncrement } from './indexes/definition/table.ts';
import { sum, totals } from './indexes/calls/totals.ts';
import type { Index, IndexDefinition, IndexKey, IndexSums, IndexedOptions, IndexedSpace, MigrateOptions } from './api/indexes.ts';
import { update } from './indexes/calls/update.ts';
import { verify } from './indexes/migration/verify.ts';
import { clear, remove, set, setMany, touch } from './indexes/calls/writes.ts';

/**
 * Like `IndexDefinition`, but `key` may return an array of any length. That is the type which the compiler infers for a composite key
 * if the definitions are in a constant without a type annotation.
 */
type Definition<V> =
  | Exclude<IndexDefinition<V>, { readonly keys?: never }>
  | {
      readonly key: (value: V) => IndexKey | readonly (TuplePart | Time)[] | null | undefined;
      readonly keys?: never;
      readonly unique?: boolean | undefined;
      readonly sum?: 'number' | 'bigint' | undefined;
    };

/**
 * Lets the compiler infer `I` from the indexes, but check them against the plain type. Against `I`, it would accept a misspelled
 * option, because that is part of what it has inferred. The condition always holds.
 */
type CheckedIndexes<V, I> = [I] extends [object]
  ? Readonly<Record<string, [I] extends [Readonly<Record<string, IndexDefinition<V>>>] ? IndexDefinition<V> : Definition<V>>>
  : I;

/**
 * Returns a handle to `space` whose writes keep the declared indexes. This makes no request. Call
 * {@link IndexedSpace.migrate} before the first use. From then on, the space accepts only writes through such a handle.
 *
 * @example
 * ```ts
 * import { indexed, json } from 'distrokv';
 *
 * const users = indexed(kv.space('users/', json<{ email: string }>()), {
 *   version: 1,
 *   indexes: { email: { key: (user) => user.email, unique: true } },
 * });
 * await users.migrate();
 * await users.set('ada', { email: 'ada@example.com' });
 * await users.by.email.find('ada@example.com'); // ['ada', { email: 'ada@example.com' }]
 * ```
 */
export function indexed<V, K, I extends Readonly<Record<string, Definition<V>>>, In = never>(
  space: Space<V, K, In>,
  options: IndexedOptions<NoInfer<V>, CheckedIndexes<NoInfer<V>, I>>,
): IndexedSpace<V, K, I, In>;
export function indexed<V, K, I extends Readonly<Record<string, IndexDefinition<V>>>>(
  space: Space<V, K>,
  options: IndexedOptions<V, I>,
): IndexedSpace<V, K, I> {
  const table = new Table(namespaceOf(space), options);
  const { session } = table;
  const handleOf = (index: DeclaredIndex<V>): Index<V, K, unknown> & IndexSums<unknown, number | bigint> => ({
    find: (key, options) => find(table, index, key, options),
    list: (options = {}) => list(table, index, options),
    count: (options = {}) => session.accept(() => count(table, index, options)),
    sum: (options = {}) => session.accept(() => sum(table, index, options)),
    totals: (options) => session.accept(() => totals(table, index, options) as Promise<never[]>),
    clear: (bounds, options = {}) => session.accept(() => clearByIndex(table, index, bounds, options)),
  });
  const migrateWith = (options: MigrateOptions = {}): Promise<unknown> => session.accept(() => migrate(table, options));
  const result: IndexedSpace<V, K, I> = {
    // A transaction gives its handle `by` if the namespace is a table.
    ...(createSpace(table) as Space<V, K> & Pick<IndexedSpace<V, K, I>, 'transaction'>),
    by: Object.fromEntries(table.indexes.map((index) => [index.name, handleOf(index)])) as unknown as IndexedSpace<V, K, I>['by'],
    set: (key, value, options = {}) => session.accept(() => set(table, key, value, options)),
    setMany: (pairs, options = {}) => session.accept(() => setMany(table, pairs, options)),
    update: (key, change, options = {}) => session.accept(() => update(table, key, change, options)),
    delete: (key, options = {}) => session.accept(() => remove(table, key, options)),
    clear: (bounds, options = {}) => session.accept(() => clear(table, bounds, options)),
    touch: (key, ttl, options = {}) => session.accept(() => touch(table, key, ttl, options)),
    increment: async () => rejectIncrement(),
    space() {
      throw new TypeError('space: an indexed space cannot contain another, whose keys would count as its records; use a separate prefix');
    },
    migrate: migrateWith as IndexedSpace<V, K, I>['migrate'],
    verify: (options = {}) => session.accept(() => verify(table, options)),
  };
  return registerSpace(result, table);
}
