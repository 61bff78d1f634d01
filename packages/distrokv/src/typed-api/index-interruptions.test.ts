// Stops every kind of migration at each of its requests, by a crash and by an error. Then the old and the new release of the
// application start in both orders. Each must work, or reject with a remedy that works.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { type Client, ClientError, createClient } from '@distrokv/client';
import { type IndexDefinition, IndexError, type IndexedOptions, type IndexedSpace, indexed, json, rollBack, storeOn } from '@distrokv/kv';
import { OwnChannel } from '@distrokv/server';
import { CLEAN, type User, user } from '../test-support/indexed-users.ts';
import { clientEnv, createTestEnvironment, startMember } from '../testing/memory-member.ts';

type Indexes = Readonly<Record<string, IndexDefinition<User>>>;
type Release = IndexedOptions<User, Indexes>;
type Users = IndexedSpace<User, string, Indexes>;

interface Change extends Omit<Release, 'version'> {
  /** The records `a` and `b` have the same team, and `A@` is not in lower case. */
  readonly fault?: 'duplicate' | 'unreadable' | 'function';
  /** How many further records there are. */
  readonly more?: number;
}

const email = { key: (each: User) => each.email, unique: true };
const tag = { keys: (each: User) => each.tags };
const rank = { key: (each: User) => each.rank, unique: true };
const team = { key: (each: User) => each.team, unique: true };
const lower = { key: (each: User) => each.email.toLowerCase(), unique: true };
const rewrite = (each: User): User => ({ ...each, tags: ['rewritten'] });
const OLD: Release = { version: 1, indexes: { email, tag } };

const CHANGES: Readonly<Record<string, Change>> = {
  'replacing an index by one with a duplicate': { indexes: { team, tag }, fault: 'duplicate' },
  ...(process.env['DISTROKV_TEST_TIER'] !== 'default' && {
    'adding a unique index': { indexes: { email, tag, rank } },
    'dropping an index': { indexes: { email } },
    'replacing an index': { indexes: { lower, tag } },
    'changing a function': { indexes: { email: lower, tag }, fault: 'function' },
    'a rewrite with a duplicate': { indexes: { email, tag, team }, rewrite, fault: 'duplicate' },
    'adding an index': { indexes: { email, tag, ranks: { key: rank.key } } },
    'raising only the version': { indexes: { email, tag } },
    'adding a unique index with a duplicate': { indexes: { email, tag, team }, fault: 'duplicate' },
    'a rewrite that replaces an index': { indexes: { rank, tag }, rewrite },
    'a rewrite': { indexes: { email, tag }, rewrite },
    'adding an index that fails on a record': {
      indexes: { email, tag, initial: { key: (each) => (each.team === 'same' && each.rank === 1 ? assert.fail('no initial') : 'x') } },
      fault: 'unreadable',
    },
    // This has more than one chunk, so a position is saved.
    'replacing an index of many records': { indexes: { rank, tag }, more: 100 },
  }),
};

interface World {
  readonly admin: Client;
  /** Starts a process. Its requests fail while `fails` returns true. */
  readonly launch: (prefix: `${string}/`, release: Release, fails?: () => boolean) => Users;
  readonly rollBack: (prefix: string) => Promise<unknown>;
  readonly sleep: (ms: number) => Promise<void>;
  readonly until: <A>(work: Promise<A>) => Promise<A>;
}

async function setUpWorld(t: TestContext): Promise<World> {
  const testEnv = createTestEnvironment();
  const { time, host } = testEnv;
  const server = await startMember(testEnv);
  await time.until(server.ready);
  const env = { ...clientEnv(testEnv), warn() {} };
  const admin = createClient({ endpoints: ['memory'], env, channelTo: (name) => new OwnChannel(name, () => server) });
  host.stay?.begin();
  t.after(async () => {
    await admin.close();
    await time.until(server.stop({ graceMs: 0 }));
    time.close();
    host.stay?.end();
  });
  const launch: World['launch'] = (prefix, release, fails = () => false) => {
    const client = new Proxy(admin, {
      get(target, name) {
        const member: unknown = Reflect.get(target, name);
        if (typeof member !== 'function') return member;
        return (...args: unknown[]): unknown =>
          fails() ? Promise.reject(new ClientError('unreachable', 'stopped')) : Reflect.apply(member, target, args);
      },
    });
    return indexed(storeOn(client, { env, close: async () => {} }).space(prefix, json<User>()), release);
  };
  const operator = storeOn(admin, { env, close: async () => {} });
  return {
    admin,
    launch,
    rollBack: (prefix) => rollBack(operator, utf8(prefix)),
    sleep: (ms) => env.timers.sleep(ms),
    until: (work) => time.until(work),
  };
}

/** One space, on which the old release is running. */
class Trial {
  static #count = 0;
  readonly #world: World;
  readonly #change: Change;
  readonly #name = `trial${Trial.#count++}`;
  readonly #running: Users;
  #writes = 0;

  constructor(world: World, change: Change) {
    this.#world = world;
    this.#change = change;
    this.#running = this.#launch(OLD);
  }

  /** Returns whether the migration had that many requests. */
  async interrupt(at: number, by: 'crash' | 'error'): Promise<boolean> {
    const { indexes, rewrite, more = 0 } = this.#change;
    await this.#running.migrate();
    await this.#running.setMany([
      ['a', user('A@', { team: 'same', rank: 0, tags: ['x'] })],
      ['b', user('b@', { team: 'same', rank: 1, tags: ['x', 'y'] })],
    ]);
    for (let first = 0; first < more; first += 50)
      await this.#running.setMany(Array.from({ length: 50 }, (_, i) => [`m${first + i}`, user(`m${first + i}@`, { rank: 2 + first + i })]));
    let requests = 0;
    const fails = (): boolean => (by === 'crash' ? ++requests >= at : ++requests === at);
    await Promise.allSettled([this.#launch({ version: 2, indexes, rewrite }, fails).migrate()]);
    return requests >= at;
  }

  /** Returns what the migration has left, which is all that later processes can depend on. */
  async contents(): Promise<string> {
    const { kvs } = await this.#world.admin.get(`${this.#name}.`, { rangeEnd: Buffer.from(`${this.#name}0`) });
    const nameOf = (key: Uint8Array): string =>
      Buffer.from(key.subarray(this.#name.length))
        .toString('latin1')
        .replace(/running\/.*/, '');
    return JSON.stringify(kvs.map(({ key, value }) => [nameOf(key), fromUtf8(value)]));
  }

  /** The running process goes first, because it never calls `migrate` again. Only a finished migration may outdate it. */
  async runOld(): Promise<void> {
    const { version, indexes, rewriting } = await this.#state();
    const isFinished = version > 1 && !rewriting && indexes.every(({ complete }) => complete);
    try {
      await this.#write(this.#running);
    } catch (error) {
      // A rewrite drops a replaced index at its start, and nothing can ensure uniqueness until it has been built again.
      const hasLostIndex = this.#change.rewrite !== undefined && !('email' in this.#change.indexes);
      if (!isFinished && hasLostIndex && error instanceof IndexError && error.kind === 'incomplete') return this.#use(OLD);
      if (!(isFinished && error instanceof IndexError && error.kind === 'outdated')) throw error;
      await assert.rejects(this.#launch(OLD).migrate(), { kind: 'outdated' });
      if (this.#change.rewrite !== undefined) {
        assert.match(error.message, new RegExp(`roll back .* as version ${version + 1}`));
        return this.#use({ ...OLD, version: version + 1 });
      }
      assert.match(error.message, new RegExp(`distrokv index rollback "${this.#name}/"`));
      await this.#world.rollBack(`${this.#name}/`);
      return this.#use(OLD);
    }
    if (!isFinished) return this.#use(OLD);
    // An index has been dropped, and only reading it is rejected.
    await this.#launch(OLD).migrate();
    await this.#use({ ...OLD, version: version + 1 });
  }

  async runNew(): Promise<void> {
    const { fault, rewrite } = this.#change;
    let { indexes } = this.#change;
    const stored = (await this.#state()).version;
    // After a rollback, the next attempt needs a higher version.
    const version = stored > 2 ? stored + 1 : 2;
    if (fault !== undefined) {
      const message = { duplicate: /\/b" .*\/a".* change one/, unreadable: /\/b".* correct or delete/, function: /\/a".* new name/ }[fault];
      await assert.rejects(this.#launch({ version, indexes, rewrite }).migrate(), { message });
      await this.#use(OLD);
      if (fault === 'function') indexes = { lower, tag };
      else await this.#running.delete('b');
    }
    await this.#use({ version, indexes, rewrite });
    if (rewrite !== undefined) for await (const [, { tags }] of this.#running.list()) assert.deepEqual(tags, ['rewritten']);
  }

  /** Starts a release, writes, and compares each index with the records. */
  async #use(release: Release): Promise<void> {
    const users = this.#launch(release);
    await users.migrate();
    await this.#write(users);
    const records = await users.list().toArray();
    for (const [name, { key, keys }] of Object.entries(release.indexes)) {
      const wanted = records.flatMap(([id, value]) =>
        [...(keys?.(value) ?? [key?.(value)])].flatMap((each) => (each === undefined ? [] : id)),
      );
      const listed = await users.by[name]?.list().toArray();
      assert.deepEqual(listed?.map(([id]) => id).sort(), wanted.sort(), name);
    }
    assert.deepEqual(await users.verify(), { ...CLEAN, records: records.length });
    const { dropping, previous } = await this.#state();
    const names = [...(await this.contents()).matchAll(/\.index\/by\/(\w+)/g)].map(([, name = '']) => name);
    assert.deepEqual([dropping, previous, names.filter((name) => !(name in release.indexes))], [[], undefined, []]);
  }

  /** The new key sorts first, where a resumed backfill does not look. */
  async #write(users: Users): Promise<void> {
    const n = ++this.#writes;
    await users.set(`0${n}`, user(`${n}@`, { rank: -n, tags: ['rewritten'] }));
    await users.delete(`0${n - 2}`);
  }

  async #state(): Promise<{
    version: number;
    rewriting: boolean;
    indexes: { complete: boolean }[];
    dropping: string[];
    previous?: object;
  }> {
    const { kvs } = await this.#world.admin.get(`${this.#name}.index/state`);
    return JSON.parse(fromUtf8(kvs[0]?.value as Uint8Array)) as never;
  }

  #launch(release: Release, fails?: () => boolean): Users {
    return this.#world.launch(`${this.#name}/`, release, fails);
  }
}

for (const [name, change] of Object.entries(CHANGES)) {
  test(`both releases work after ${name} has stopped at any request`, async (t) => {
    const world = await setUpWorld(t);
    const seen = new Set<string>();
    /** Returns whether there are further requests to stop at. */
    const tryAt = async (at: number, by: 'crash' | 'error'): Promise<boolean> => {
      const [oldFirst, newFirst] = [new Trial(world, change), new Trial(world, change)];
      const wasStopped = await oldFirst.interrupt(at, by);
      const contents = await oldFirst.contents();
      if (seen.has(contents)) return wasStopped;
      seen.add(contents);
      await oldFirst.runOld();
      await oldFirst.runNew();
      await newFirst.interrupt(at, by);
      await newFirst.runNew();
      await newFirst.runOld();
      return wasStopped;
    };
    for (const by of ['crash', 'error'] as const) {
      for (let at = 1, hasMore = true; hasMore; at++) {
        hasMore = await world.until(tryAt(at, by)).catch((cause: unknown) => {
          throw new Error(`after the ${by} at request ${at}`, { cause });
        });
      }
    }
  });
}

test('a rollback is refused if a migrator renews its key, or if that key does not expire', async (t) => {
  const { admin, launch, rollBack, sleep, until } = await setUpWorld(t);
  const [key, refusal] = ['live.index/running/other', { code: 'refused', message: /a process is migrating it to version 1/ }];
  const renewOnce = async (): Promise<void> => {
    await sleep(1500);
    await admin.put(key, '');
    await sleep(2000);
    await admin.delete(key);
  };
  await until(launch('live/', OLD).migrate());
  await until(admin.put(key, ''));
  await until(assert.rejects(rollBack('live/'), refusal));
  await until(Promise.all([assert.rejects(rollBack('live/'), refusal), renewOnce()]));
  await until(rollBack('live/'));
});

test('a rollback that waits for a crashed migrator does not undo a migration that runs meanwhile', async (t) => {
  const { admin, launch, rollBack, sleep, until } = await setUpWorld(t);
  const [key, next] = ['live.index/running/other', launch('live/', { version: 2, indexes: { email, tag, rank } })];
  const migrateMeanwhile = async (): Promise<void> => {
    await sleep(100);
    await admin.delete(key);
    await next.migrate();
  };
  await until(launch('live/', OLD).migrate());
  await until(admin.put(key, ''));
  await until(Promise.all([assert.rejects(rollBack('live/'), { code: 'refused', message: /meanwhile/ }), migrateMeanwhile()]));
  await until(next.set('a', user('a@', { rank: 1 })));
});
