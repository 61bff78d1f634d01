// An indexed space of users, for the tests of indexes.
import type { TestContext } from 'node:test';
import { type IndexedSpace, type Listing, type Space, type Store, type Transaction, indexed, json } from '@distrokv/kv';
import { type Fixture, type Interceptor, setUp } from './store-fixture.ts';

export interface User {
  readonly email: string;
  readonly team?: string;
  readonly rank: number;
  readonly tags: readonly string[];
}

export const INDEXES = {
  email: { key: ({ email }: User): string => email, unique: true },
  team: { key: ({ team, rank }: User): [string, number] | undefined => (team === undefined ? undefined : [team, rank]) },
  tag: { keys: ({ tags }: User): readonly string[] => tags },
} as const;
export const CLEAN = { missing: 0, stale: 0, errors: [] } as const;

export const user = (email: string, more: Partial<User> = {}): User => ({ email, rank: 0, tags: [], ...more });

/** Returns the keys of a listing as one string. */
export async function ids(listing: Listing<[string, User]>): Promise<string> {
  return (await listing.toArray()).map(([id]) => id).join('');
}

/** Writes to `users/` without keeping its indexes, as any client can on etcd. The read makes the transaction compare the definition. */
export function bypass(kv: Store, write: (tx: Transaction<string, string>) => void): Promise<void> {
  return kv.transaction(async (tx) => {
    await tx.get('users.index/state');
    write(tx);
  });
}

interface UsersFixture extends Fixture {
  /** Writes a record past the indexes, or deletes it. A string is stored as it is. */
  readonly force: (id: string, value: User | string | undefined) => Promise<void>;
  readonly plain: Space<User>;
  readonly users: IndexedSpace<User, string, typeof INDEXES>;
}

export async function setUpUsers(t: TestContext, interceptor?: Interceptor): Promise<UsersFixture> {
  const fixture = await setUp(t, interceptor);
  const plain = fixture.kv.space('users/', json<User>());
  const users = indexed(plain, { version: 1, indexes: INDEXES });
  await users.migrate();
  const force: UsersFixture['force'] = (id, value) =>
    bypass(fixture.kv, (tx) =>
      value === undefined ? tx.delete(`users/${id}`) : tx.set(`users/${id}`, typeof value === 'string' ? value : JSON.stringify(value)),
    );
  return { ...fixture, plain, users, force };
}

/** Stores a definition of the space `NAME/` as the library does, because a server refuses any other write to that key. */
export function storeDefinition(kv: Store, name: string, definition: string): Promise<void> {
  return kv.transaction(async (tx) => {
    await tx.get(`${name}.index/state`);
    tx.set(`${name}.index/state`, definition);
    tx.delete(`${name}.index/progress`);
  });
}
