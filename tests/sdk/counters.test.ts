// Tests counters, shared commits, bulk calls, the rate limiter and the session store against a DistroKV member and, if
// one is installed, a real etcd, where they use their fallbacks. The timing of TTLs is tested in packages/distrokv.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type RequestListener, createServer } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { after, before, describe, test } from 'node:test';
import { fromUtf8 } from '@distrokv/base';
import { KEY_EXPIRY_LEASE, createAuthClient, createClient } from '@distrokv/client';
import { type KvError, type Pair, type Store, bytes, connect, json, sessionStore, text } from '@distrokv/kv';
import { z } from 'zod';
import { TestCluster } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { installHint } from '../support/programs.ts';
import { HANG_MS } from '../support/wait.ts';

const require = createRequire(import.meta.url);
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const secondsUntil = (date: Date | undefined): number => (Number(date) - Date.now()) / 1000;
const assertNear = (seconds: number, ttl: number): void => assert.ok(seconds > ttl - 30 && seconds <= ttl + 1, `${seconds} s`);

interface SessionRequest {
  readonly url: string;
  readonly session: { user?: string; destroy(done: () => void): void };
}

interface SessionMethods {
  length(done: (error: unknown, count: number) => void): void;
  all(done: (error: unknown, sessions: Record<string, { user: string }>) => void): void;
}

/** The parts of express-session that the test uses. It has no types of its own. */
const session = require('express-session') as {
  (options: object): (request: unknown, response: unknown, next: () => void) => void;
  readonly Store: abstract new () => SessionMethods;
};

for (const kind of ['distrokv', 'etcd'] as const) {
  describe(`against ${kind}`, () => {
    let server: TestCluster | RealEtcd | undefined;
    let kv: Store;
    /** Stands for a second process. */
    let other: Store;

    before(async () => {
      server = await (kind === 'etcd' ? RealEtcd.start() : TestCluster.start(1, ['--bcrypt-cost=4']));
      if (server !== undefined) [kv, other] = await Promise.all([connect(server.endpoints), connect(server.endpoints)]);
    });
    after(async () => {
      await Promise.all([kv?.close(), other?.close()]);
      await server?.[Symbol.asyncDispose]();
    });

    let tests = 0;
    function testWithPrefix(title: string, run: (prefix: `${string}/`) => Promise<void>): void {
      test(title, { timeout: HANG_MS }, async (t) => (server === undefined ? t.skip(installHint('etcd')) : run(`${++tests}/`)));
    }

    testWithPrefix('concurrent increments each get their own value, and share commits', async (prefix) => {
      const values = await Promise.all(range(200).map((i) => (i % 2 === 0 ? kv : other).increment(`${prefix}n`)));
      assert.deepEqual(
        values.toSorted((a, b) => a - b),
        range(200).map((i) => i + 1),
      );
      const { value, version } = await kv.space(prefix, json<number>()).entry('n');
      assert.deepEqual([value, version], [200, 4]);
      assert.equal(await kv.increment(`${prefix}n`, -250), -50);
    });

    testWithPrefix('two processes stop at the bound of a schema, also with a hundred counters in a transaction', async (prefix) => {
      const spaces = [kv, other].map((store) => store.space(prefix, json(z.number().min(0))));
      for (const count of [1, 100]) {
        await kv.setMany(range(count).map((i) => [`${prefix}${i}`, '12']));
        const orders = spaces.flatMap((space) => [
          ...range(count === 1 ? 5 : 0).map(() => space.increment('0', -2)),
          ...range(5).map(() => space.transaction(async (tx) => range(count).forEach((i) => tx.increment(`${i}`, -2)))),
        ]);
        const accepted = (await Promise.allSettled(orders)).filter(({ status }) => status === 'fulfilled');
        assert.deepEqual([accepted.length, await kv.get(`${prefix}${count - 1}`)], [6, '0']);
      }
    });

    testWithPrefix('a transaction whose count has reached a bound since its reads runs again', async (prefix) => {
      const seats = kv.space(prefix, json(z.number().max(10)));
      for (const how of ['get', 'list', 'another key']) {
        await seats.setMany([
          ['n', 9],
          ['o', 9],
        ]);
        const isBooked = await seats.transaction(async (tx) => {
          if ((how === 'list' ? (await tx.list())[0]?.[1] : await tx.get(how === 'get' ? 'n' : 'o')) === 10) return false;
          await seats.setMany([
            ['n', 10],
            ['o', 10],
          ]);
          tx.increment('n');
          return true;
        });
        assert.equal(isBooked, false, how);
      }
      await assert.rejects(
        seats.transaction(async (tx) => tx.increment('n', await tx.get('o'))),
        /would pass its schema's maximum/,
      );
    });

    testWithPrefix('a conflict on a bounded counter runs a transaction again only if it has read that counter', async (prefix) => {
      const stock = kv.space(prefix, json(z.number().min(0)));
      await stock.set('n', 100);
      let runs = 0;
      await Promise.all(
        range(10).map(() =>
          stock.transaction(async (tx) => {
            runs++;
            tx.increment('n', -1);
          }),
        ),
      );
      assert.deepEqual([runs, await stock.get('n')], [10, 90]);
      // A listing covers a key that is absent, too.
      const seats = kv.space(`${prefix}seats/`, json(z.number().max(10)));
      const seen = await Promise.all(
        range(5).map(() =>
          seats.transaction(async (tx) => {
            const [pair] = await tx.list();
            tx.increment('n');
            return pair?.[1] ?? 0;
          }),
        ),
      );
      assert.deepEqual(
        seen.toSorted((a, b) => a - b),
        range(5),
      );
    });

    testWithPrefix('the TTL of an increment applies only when the key is created', async (prefix) => {
      const counters = kv.space(prefix, json<number>());
      await counters.increment('new', 1, { ttl: '1h' });
      await counters.increment('new', 1, { ttl: '2h' });
      await counters.increment('new');
      assertNear(secondsUntil((await counters.entry('new')).expires), 3600);
      await counters.set('old', 5);
      assert.equal(await counters.increment('old', 1, { ttl: '1h' }), 6);
      assert.equal((await counters.entry('old')).expires, undefined);
    });

    testWithPrefix('an increment rejects what is not an integer, and only the calls that would overflow', async (prefix) => {
      const values = kv.space(prefix, text);
      for (const value of ['', 'one', '1.5', '01', '-0', '1e3', ' 1', '9007199254740992']) {
        await values.set('n', value);
        await assert.rejects(
          values.increment('n'),
          (error: KvError) => error.code === 'unreadable' && fromUtf8(error.key ?? Buffer.of()) === `${prefix}n`,
        );
      }
      await assert.rejects(values.increment('n', 0.5), /expected a safe integer to add, got 0.5/);
      await values.set('n', `${Number.MAX_SAFE_INTEGER - 3}`);
      const outcomes = [1, 1, 5, 1].map((by) =>
        values.increment('n', by).then(
          (sum) => Number.MAX_SAFE_INTEGER - sum,
          ({ code }: KvError) => code,
        ),
      );
      assert.deepEqual(await Promise.all(outcomes), [2, 1, 'too-large', 0]);
    });

    testWithPrefix('a transaction increments atomically with its writes, and reads its own increments', async (prefix) => {
      const counters = kv.space(prefix, json<number>());
      await counters.setMany([
        ['a', 10],
        ['b', 20],
        ['c', 30],
        ['fraction', 0.5],
      ]);
      const seen = await counters.transaction(async (tx) => {
        tx.increment('a');
        tx.increment('a', 2);
        tx.set('b', 5);
        tx.increment('b');
        tx.delete('c');
        tx.increment('c', 7);
        tx.increment('d', 1, { ttl: '1h' });
        return [await tx.get('a'), await tx.list({ lt: 'e' }), await tx.list({ limit: 1 })];
      });
      const expected = Object.entries({ a: 13, b: 6, c: 7, d: 1 });
      assert.deepEqual(seen, [13, expected, [['a', 13]]]);
      assertNear(secondsUntil((await counters.entry('d')).expires), 3600);
      const failing = counters.transaction(async (tx) => {
        tx.set('a', 0);
        tx.increment('b');
        tx.increment('fraction');
      });
      await assert.rejects(failing, { code: 'unreadable' });
      assert.deepEqual(await counters.list({ lt: 'e' }).toArray(), expected);
    });

    testWithPrefix('an increment in a transaction does not conflict with other increments', async (prefix) => {
      let runs = 0;
      await kv.transaction(async (tx) => {
        runs++;
        tx.increment(`${prefix}n`);
        await other.increment(`${prefix}n`, 10);
      });
      assert.deepEqual([runs, await kv.get(`${prefix}n`)], [1, '11']);
    });

    testWithPrefix('an increment or an update under a lost lock writes nothing', async (prefix) => {
      const lock = await kv.lock(`${prefix}lock`);
      assert.equal(await kv.increment(`${prefix}n`, 1, { holding: lock }), 1);
      await kv.space(`${prefix}lock/`, text).clear({});
      const calls = [kv.increment(`${prefix}n`), kv.increment(`${prefix}n`, 10, { holding: lock }), kv.increment(`${prefix}n`)];
      assert.deepEqual(await Promise.all(calls.map((call) => call.catch(({ code }: KvError) => code))), [2, 'lost', 3]);
      await assert.rejects(
        kv.update(`${prefix}n`, () => '0', { holding: lock }),
        { code: 'lost' },
      );
      await lock.release();
    });

    testWithPrefix('concurrent updates share a commit, and a function that throws fails only its own call', async (prefix) => {
      const lists = kv.space(prefix, json<number[]>());
      const append =
        (i: number) =>
        (list: number[] = []): number[] => {
          list.push(i);
          return i === 2 ? assert.fail('as planned') : list;
        };
      const stop = new AbortController();
      const calls = range(5).map((i) =>
        lists.update('l', append(i), { signal: i === 3 ? stop.signal : undefined, ttl: i === 1 ? '1h' : undefined }),
      );
      stop.abort();
      const outcomes = await Promise.all(calls.map((call) => call.catch(({ message }: Error) => message)));
      assert.deepEqual(outcomes, [[0], [0, 1], 'as planned', 'the call was cancelled', [0, 1, 4]]);
      const { value, version, expires } = await lists.entry('l');
      assert.deepEqual([value, version], [[0, 1, 4], 2]);
      assertNear(secondsUntil(expires), 3600);
      await Promise.all(range(100).map((i) => (i % 2 === 0 ? kv : other).update(`${prefix}n`, (n = '0') => `${Number(n) + 1}`)));
      assert.equal(await kv.get(`${prefix}n`), '100');
    });

    testWithPrefix('setMany is one revision, getMany takes any number of keys, and count counts', async (prefix) => {
      const numbers = kv.space(prefix, json<number>());
      const most = kind === 'etcd' ? 128 : 4096;
      const pairs = range(most + 1).map((i): Pair<string, number> => [`k${i}`, i]);
      await assert.rejects(numbers.setMany(pairs), {
        code: 'too-large',
        message: kind === 'etcd' ? /--max-txn-ops/ : /at most 4096 keys: split it$/,
      });
      const at = await numbers.setMany(pairs.slice(1));
      await numbers.setMany(
        [
          ['k1', 0],
          ['k1', -1],
          ['k2', -2, { ttl: '2h' }],
        ],
        { ttl: '1h' },
      );
      assertNear(secondsUntil((await numbers.entry('k1')).expires), 3600);
      assertNear(secondsUntil((await numbers.entry('k2')).expires), 7200);
      assert.deepEqual(
        await numbers.getMany(
          pairs.map(([key]) => key),
          { at },
        ),
        [undefined, ...range(most + 1).slice(1)],
      );
      assert.deepEqual(await numbers.getMany(['k0', 'k1', 'k2', 'k3', 'k4']), [undefined, -1, -2, 3, 4]);
      assert.deepEqual([await numbers.getMany(['k2', 'k1', 'k2']), await numbers.getMany([])], [[-2, -1, -2], []]);
      assert.deepEqual([await numbers.count(), await numbers.count({ lte: 'k10' }), await numbers.count({ at: at - 1 })], [most, 2, 0]);
    });

    testWithPrefix('listings can skip unreadable rows, which do not count toward the limit', async (prefix) => {
      await kv.space(prefix, text).setMany(Object.entries({ a: '1', b: '{1', c: '11', d: '111', 'e/f': '0' }));
      await kv.space(prefix, text, bytes).set(Uint8Array.of(0xff, 0x2f), '0');
      const numbers = kv.space(prefix, json<number>());
      const skipped: string[] = [];
      const onUnreadable = ({ code }: KvError): void => void skipped.push(code);
      await assert.rejects(numbers.list().toArray(), { code: 'unreadable' });
      for (const rows of [numbers.list({ limit: 2, onUnreadable }), numbers.search('1', { limit: 2, onUnreadable })])
        assert.deepEqual(await rows.toArray(), Object.entries({ a: 1, c: 11 }));
      assert.deepEqual(await numbers.keys({ gte: 'd', onUnreadable }).toArray(), ['d', 'e/f']);
      assert.deepEqual(await numbers.folders({ onUnreadable }).toArray(), ['e/']);
      assert.deepEqual(
        skipped,
        range(4).map(() => 'unreadable'),
      );
    });

    testWithPrefix('a rate limit allows exactly its limit across processes, and says when to retry', async (prefix) => {
      const options = { limit: 5, window: '1h' } as const;
      const results = await Promise.all(range(20).map((i) => (i % 2 === 0 ? kv : other).rateLimit(`${prefix}ada`, options)));
      const allowed = results.filter((result) => result.allowed).map(({ remaining }) => remaining);
      assert.deepEqual(
        allowed.toSorted((a, b) => a - b),
        range(5),
      );
      const sweepMs = kind === 'etcd' ? 500 : 0;
      for (const { retryAfterMs } of results.filter((result) => !result.allowed)) assertNear((retryAfterMs - sweepMs) / 1000, 3600);
      await kv.set(`${prefix}stuck`, '99');
      assert.equal((await kv.rateLimit(`${prefix}stuck`, options)).allowed, false);
      assertNear(secondsUntil((await kv.entry(`${prefix}stuck`)).expires), 3600);
    });

    testWithPrefix('express-session stores, extends and destroys a session', async (prefix) => {
      const store = sessionStore(session, kv, { prefix });
      const middleware = session({ store, secret: 'secret', resave: false, saveUninitialized: false, cookie: { maxAge: 3_600_000 } });
      const listener: RequestListener = (request, response) =>
        middleware(request, response, () => {
          const { url, session: data } = request as unknown as SessionRequest;
          if (url === '/login') data.user = 'ada';
          if (url === '/logout') data.destroy(() => response.end());
          else response.end(data.user ?? 'nobody');
        });
      await using http = createServer(listener).listen(0, '127.0.0.1');
      await once(http, 'listening');
      let cookie = '';
      const visit = async (path: string): Promise<string> => {
        const response = await fetch(`http://127.0.0.1:${(http.address() as AddressInfo).port}${path}`, { headers: { cookie } });
        cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
        return response.text();
      };
      const sessions = kv.space(prefix, text);
      assert.deepEqual([await visit('/'), await visit('/login')], ['nobody', 'ada']);
      const [id = ''] = await sessions.keys().toArray();
      await sessions.touch(id, '1m');
      assert.equal(await visit('/'), 'ada');
      const { version, expires } = await sessions.entry(id);
      assert.equal(version, kind === 'etcd' ? 3 : 1);
      assertNear(secondsUntil(expires), 3600);
      assert.equal(await new Promise((resolve) => store.length((_, count) => resolve(count))), 1);
      assert.equal(await new Promise((resolve) => store.all((_, all) => resolve(all[id]?.user))), 'ada');
      assert.deepEqual([await visit('/logout'), await visit('/'), await sessions.count()], ['', 'nobody', 0]);
    });

    // This enables authentication, so it comes last.
    if (kind === 'distrokv')
      testWithPrefix('roles apply to counters, touches and expiries, and the reserved lease cannot be granted', async () => {
        const endpoints = server?.endpoints ?? [];
        await using admin = createClient({ endpoints, username: 'root', password: 'secret' });
        await using anonymous = createClient({ endpoints });
        await assert.rejects(anonymous.leaseGrant(60, { id: KEY_EXPIRY_LEASE }), /lease already exists/);
        await kv.set('private/n', '1', { ttl: '1h' });
        await enableRoles(endpoints);
        await using app = await connect(endpoints, { user: 'app', password: 'secret' });
        assert.equal(await app.increment('own/n', 2, { ttl: '1h' }), 2);
        assertNear(secondsUntil((await app.entry('own/n')).expires), 3600);
        await app.set('drop/n', '1', { ttl: '1h' });
        assert.equal(await app.touch('drop/n', '2h'), true);
        const denied = [
          () => app.increment('drop/n'),
          () => app.increment('private/n'),
          () => app.touch('private/n', '1ms'),
          () =>
            app.setMany(
              [
                ['own/a', ''],
                ['private/n', ''],
              ],
              { ttl: '1h' },
            ),
          () =>
            app.transaction(async (tx) => {
              tx.increment('own/n');
              return tx.delete('private/n');
            }),
        ];
        for (const call of denied) await assert.rejects(call, { code: 'refused', reason: 'permission-denied' }, String(call));
        await using client = createClient({ endpoints, username: 'app', password: 'secret' });
        await assert.rejects(client.expiries(['private/n']), /permission denied/);
        await assert.rejects(anonymous.expiries([]), /user name is empty/);
        await assert.rejects(kv.increment('own/n'), /user name is empty/);
        const own = ['own/n', 'own/a', 'own/b', 'own/c', 'own/d'];
        assert.deepEqual(await app.getMany(own), ['2', undefined, undefined, undefined, undefined]);
        await assert.rejects(app.getMany([...own, 'drop/n']), { code: 'refused', reason: 'permission-denied' });
        await assert.rejects(kv.getMany(own), /user name is empty/);
        assertNear(((await admin.expiries(['private/n'])).expiries[0]?.remainingMs ?? 0) / 1000, 3600);
      });
  });
}

/** The user `app` may read and write `own/`, and only write `drop/`. */
async function enableRoles(endpoints: readonly string[]): Promise<void> {
  await using auth = createAuthClient({ endpoints });
  for (const name of ['root', 'app']) {
    await auth.addUser(name, 'secret');
    await auth.addRole(name);
    await auth.grantRole(name, name);
  }
  await auth.grant('app', 'readwrite', 'own/', { prefix: true });
  await auth.grant('app', 'write', 'drop/', { prefix: true });
  await auth.enable();
}
