// Tables of the calls that store or return a value, for tests that cross them with codecs or arguments.
import type { Queue, Space, Store, Transaction } from '@distrokv/kv';

type Values = Space<unknown>;
type Jobs = Queue<unknown>;

/** The compiler requires each method to be listed, as a call that takes or returns a value, or with null. */
export type EachMethod<Interface, Run> = Readonly<Record<keyof Interface, Run | null>>;
type Write = (space: Values, key: string, value: unknown) => Promise<unknown>;
type Read = (space: Values, key: string, revision: number) => Promise<unknown>;
type Access = { readonly write: Write } | { readonly read: Read };

const SPACE_CALLS: EachMethod<Values, Access> = {
  set: { write: (space, key, value) => space.set(key, value, { ttl: '1h' }) },
  setMany: { write: (space, key, value) => space.setMany([[key, value]]) },
  update: { write: (space, key, value) => space.update(key, () => value).then(() => space.update(key, (old) => old)) },
  touch: { write: (space, key, value) => space.set(key, value).then(() => space.touch(key, '1h')) },
  get: { read: (space, key) => space.get(key) },
  getMany: { read: async (space, key, at) => (await space.getMany([key, key], { at }))[1] },
  entry: { read: async (space, key) => (await space.entry(key)).value },
  list: { read: async (space, key) => (await space.list({ gte: key }).toArray())[0]?.[1] },
  search: { read: async (space, key) => new Map(await space.search(key).toArray()).get(key) },
  watch: {
    async read(space, key, from) {
      for await (const change of space.watch({ key, from })) return change.type === 'set' ? change.value : change;
      return undefined;
    },
  },
  live: {
    async read(space, key) {
      await using live = await space.live();
      return live.get(key);
    },
  },
  // These two have tables of their own.
  ...{ increment: null, transaction: null },
  ...{ delete: null, clear: null, keys: null, count: null, folders: null, space: null },
};

const TRANSACTION_CALLS: EachMethod<Transaction<unknown>, Access> = {
  set: {
    write: (space, key, value) =>
      space.transaction(async (tx) => {
        tx.set(key, value);
        await Promise.all([tx.get(key), tx.list()]);
      }),
  },
  get: { read: (space, key) => space.transaction((tx) => tx.get(key)) },
  list: { read: (space, key) => space.transaction(async (tx) => new Map(await tx.list()).get(key)) },
  ...{ increment: null, send: null, cancel: null, notify: null, delete: null, in: null },
};

export const ACCESSES = [SPACE_CALLS, TRANSACTION_CALLS].flatMap((table, i) =>
  Object.entries(table).map(([name, access]) => ({ name: i === 0 ? name : `tx.${name}`, ...access })),
) as readonly { name: string; write?: Write; read?: Read }[];

export const SENDS: Readonly<Record<string, (kv: Store, queue: Jobs, value: unknown) => Promise<unknown>>> = {
  send: (_, queue, value) => queue.send(value),
  replace: (_, queue, value) => queue.send(value, { id: 'a', onDuplicate: 'replace' }),
  'tx.send': (kv, queue, value) => kv.transaction(async (tx) => tx.send(queue, value)),
  schedule: (_, queue, value) => queue.schedule('a', value, { cron: '* * * * * *' }),
};
