// A compile-time compatibility test: uses of the typed API that compiled against earlier releases. It is never run.
import type { Server } from 'node:http';
import type {
  Bounds,
  Codec,
  IndexDefinition,
  IndexedSpace,
  Listing,
  Page,
  RateLimit,
  Space,
  StandardSchemaV1,
  Store,
  Transaction,
} from 'distrokv';
import { indexed, json } from 'distrokv';

/** The methods of a store do not use `this`. The linter cannot know that unless they are properties. */
type Unbound = Omit<Store, 'close'> & { close: Store['close'] };

export async function closeAsCallback(kv: Unbound, server: Server): Promise<void> {
  await kv.space('users/', json<{ name: string }>()).get('ada').then(kv.close);
  const onClosed: (error?: Error) => unknown = kv.close;
  server.close(onClosed);
  const options: Parameters<Store['close']>[0] = { timeout: '5s' };
  await kv.close(options);
}

export function wrapClose(kv: Unbound): void {
  const { close } = kv;
  kv.close = (options) => close({ timeout: options?.timeout ?? '5s' });
}

export const stub: Pick<Store, 'rateLimit'> = {
  rateLimit: async (_name, { limit }) => ({ allowed: true, remaining: limit, retryAfterMs: 0 }),
};

export async function resetAfterMs(kv: Store): Promise<number> {
  const result: RateLimit = await kv.rateLimit('limits/ada', { limit: 5, window: '1m' });
  return result.resetAfterMs;
}

export function widen<K>(bounds: Bounds<'a' | 'b'>, generic: Bounds<K>, scores: Space<string, [string, number]>): unknown[] {
  const wider: [Bounds<string>, Bounds<unknown>, Space<unknown, unknown>] = [bounds, generic, scores];
  return wider;
}

/** In f964c899, all four methods returned the same type. */
export function listOrSearch(users: Space<number>, query: string | undefined): unknown[] {
  let [rows, names] = [users.list(), users.keys()];
  if (query !== undefined) rows = users.search(query);
  else names = users.folders();
  return [rows.toArray(), names.toArray()];
}

export async function searchOrOwn(users: Space<number>, query: string, own: Listing<[string, number]>): Promise<[string, number][]> {
  let rows = users.search(query);
  if (query === '') rows = own;
  for await (const [, age] of users.search(query)) age.toFixed();
  return rows.toArray();
}

export function stubListings(rows: Listing<[string, number]>, names: Listing<string>): Partial<Space<number>> {
  return { list: () => rows, search: () => rows, keys: () => names, folders: () => names };
}

export const firstPage = (users: Space<number>): Promise<Page<[string, number]>> => users.list({ limit: 20 }).page();

export const stubPage: Page<string> = { items: [], revision: 1, cursor: undefined };

export function stubTransaction(handleOf: <W, L>(space: Space<W, L>) => Transaction<W, L>): Partial<Transaction<number>> {
  return { in: (space) => handleOf(space) };
}

type Settings = { theme: string };

/** What is inferred from a codec or a space is the output of the schema, and not its input. */
export async function withDefaults(kv: Store, schema: StandardSchemaV1<Partial<Settings>, Settings>): Promise<unknown[]> {
  const read = async <V>(space: Space<V>): Promise<V> => (await space.get('ada')) as V;
  const codec: Codec<Settings> = json(schema);
  let settings = kv.space('settings/', json(schema));
  const records = indexed(settings, { version: 1, indexes: {} });
  const values = [await read(settings), await read(records), await read(kv.space('copy/', { ...json(schema) }))];
  settings = kv.space<Settings>('other/', codec);
  const wider: [Space<Settings>, Space<unknown>] = [settings, settings];
  return [values.map(({ theme }) => theme.length), wider];
}

export function withId<V extends { id: string }, I extends Record<string, IndexDefinition<V>>>(space: Space<V>, more: I): Space<V> {
  return indexed(space, { version: 1, indexes: { ...more, id: { key: (value: V) => value.id } } });
}

export function asPlainSpace<V, I extends Record<string, IndexDefinition<V>>>(space: Space<V>, indexes: I, key: string): Promise<Space<V>> {
  const records: IndexedSpace<V, string, I> = indexed(space, { version: 1, indexes });
  const remove = async (tx: Transaction<V>): Promise<void> => tx.delete(key);
  return records.transaction(async (tx) => {
    for (const handle of [tx, tx.in(records), tx.in(key === '' ? space : records), tx.in<V, string>(records)]) await remove(handle);
    return records;
  });
}
