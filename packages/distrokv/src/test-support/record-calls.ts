// A table of the calls with which an application changes a record that exists, for the tests in which two releases share one.
import type { Index, IndexedSpace, IndexedTransaction, Space, TransactionIndex } from '@distrokv/kv';
import type { EachMethod } from './value-calls.ts';

/** The records of these tests have further fields. Their address is their key, followed by `@X`. */
export interface Account {
  readonly email: string;
  readonly logins: number;
}

type ByEmail = { readonly email: { readonly key: (account: Account) => string } };
export type Accounts = IndexedSpace<Account, string, ByEmail>;
type Tx = IndexedTransaction<Account, string, ByEmail>;

interface RecordCall {
  /** What it does to the stored record. A login adds one to `logins`, and must change nothing else. */
  readonly effect: 'login' | 'none' | 'replace' | 'delete';
  readonly needsIndex?: true;
  /** `fresh` is a record that the caller's release could have created. */
  readonly run: (accounts: Accounts, id: string, fresh: Account) => Promise<unknown>;
}

export const emailOf = (id: string): string => `${id}@X`;
export const loggedIn = (account: Account | undefined): Account => ({ ...(account as Account), logins: (account as Account).logins + 1 });

function afterReading(read: (tx: Tx, id: string) => Promise<Account | undefined>): RecordCall {
  return { effect: 'login', run: (accounts, id) => accounts.transaction(async (tx) => tx.set(id, loggedIn(await read(tx, id)))) };
}

const SPACE: EachMethod<Accounts, readonly RecordCall[]> = {
  set: [
    { effect: 'replace', run: (accounts, id, fresh) => accounts.set(id, fresh) },
    {
      effect: 'login',
      async run(accounts, id) {
        const { value, revision } = await accounts.entry(id);
        await accounts.set(id, loggedIn(value), { ifRevision: revision });
      },
    },
  ],
  setMany: [{ effect: 'replace', run: (accounts, id, fresh) => accounts.setMany([[id, fresh]]) }],
  update: [
    { effect: 'login', run: (accounts, id) => accounts.update(id, loggedIn) },
    {
      // The first runs alone, and the others share a commit.
      effect: 'login',
      run: (accounts, id) => Promise.all([0, 1, 2].map((i) => accounts.update(id, (old) => (i === 2 ? loggedIn(old) : (old as Account))))),
    },
  ],
  touch: [{ effect: 'none', run: (accounts, id) => accounts.touch(id, '1d') }],
  delete: [{ effect: 'delete', run: (accounts, id) => accounts.delete(id) }],
  clear: [{ effect: 'delete', run: (accounts, id) => accounts.clear({ gte: id, lte: id }) }],
  // These have tables of their own, are steps of a deployment, or take no record.
  ...{ transaction: null, by: null, migrate: null, verify: null, increment: null, space: null },
  ...{ get: null, getMany: null, entry: null, list: null, keys: null, count: null, folders: null, search: null, watch: null, live: null },
};

const TRANSACTION: EachMethod<Tx, readonly RecordCall[]> = {
  get: [afterReading((tx, id) => tx.get(id))],
  list: [afterReading(async (tx, id) => (await tx.list({ gte: id, lte: id }))[0]?.[1])],
  set: [{ effect: 'replace', run: (accounts, id, fresh) => accounts.transaction(async (tx) => tx.set(id, fresh)) }],
  delete: [{ effect: 'delete', run: (accounts, id) => accounts.transaction(async (tx) => tx.delete(id)) }],
  in: [
    {
      effect: 'login',
      run: (accounts, id) => accounts.transaction(async (tx) => tx.in(accounts as Space<Account>).set(id, loggedIn(await tx.get(id)))),
    },
  ],
  ...{ by: null, increment: null, send: null, cancel: null, notify: null },
};

const TRANSACTION_INDEX: EachMethod<TransactionIndex<Account, string, string>, readonly RecordCall[]> = {
  find: [{ ...afterReading(async (tx, id) => (await tx.by.email.find(emailOf(id)))?.[1]), needsIndex: true }],
  list: [{ ...afterReading(async (tx, id) => (await tx.by.email.list({ key: emailOf(id) }))[0]?.[1]), needsIndex: true }],
};

const INDEX: EachMethod<Index<Account, string, string>, readonly RecordCall[]> = {
  clear: [{ effect: 'delete', needsIndex: true, run: (accounts, id) => accounts.by.email.clear({ key: emailOf(id) }) }],
  ...{ find: null, list: null, count: null },
};

export const RECORD_CALLS: readonly (RecordCall & { readonly name: string })[] = Object.entries({
  space: SPACE,
  tx: TRANSACTION,
  'tx.by': TRANSACTION_INDEX,
  by: INDEX,
}).flatMap(([owner, table]) =>
  Object.entries<readonly RecordCall[] | null>(table).flatMap(([method, calls]) =>
    (calls ?? []).map((call, i) => ({ name: `${owner}.${method}${i === 0 ? '' : i + 1}`, ...call })),
  ),
);
