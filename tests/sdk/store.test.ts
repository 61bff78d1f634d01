// Tests the TypeScript API against a DistroKV member and, if one is installed, a real etcd. Tests that need a failing
// server are in packages/kv.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { hex, seededRandom, utf8 } from '@distrokv/base';
import { type Client, createClient } from '@distrokv/client';
import { type Change, type KvError, type Store, bytes, connect, json, tuple } from '@distrokv/kv';
import { open } from 'distrokv';
import { createAuthority } from '../support/certificates.ts';
import { TestCluster, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { installHint } from '../support/programs.ts';

interface User {
  readonly name: string;
  readonly visits: number;
}

const failsWith = (code: string, more: Partial<KvError> = {}): object => ({ name: 'KvError', code, ...more });

/** Returns the next `count` items of an async iterable, and then ends the iteration. */
async function take<T>(from: AsyncIterable<T>, count: number): Promise<T[]> {
  const taken: T[] = [];
  for await (const each of from) if (taken.push(each) === count) break;
  return taken;
}

for (const kind of ['distrokv', 'etcd'] as const) {
  describe(`against ${kind}`, () => {
    let server: TestCluster | RealEtcd | undefined;
    let client: Client;
    let kv: Store;

    before(async () => {
      server = await (kind === 'etcd' ? RealEtcd.start() : TestCluster.start(1));
      if (server === undefined) return;
      client = createClient({ endpoints: server.endpoints });
      kv = await connect(server.endpoints);
    });
    after(async () => {
      await kv?.close();
      await client?.close();
      await server?.[Symbol.asyncDispose]();
    });

    /** Defines a test with its own key prefix, which is its title followed by a slash. */
    function testWithPrefix(title: string, run: (prefix: `${string}/`) => Promise<void>): void {
      test(title, async (t) => (server === undefined ? t.skip(installHint('etcd')) : run(`${title}/`)));
    }

    testWithPrefix('a value can be set, read at the current or an earlier revision, and deleted', async (prefix) => {
      const users = kv.space(prefix, json<User>());
      assert.equal(await users.get('ada'), undefined);
      assert.deepEqual(await users.entry('ada'), { value: undefined, revision: 0, created: 0, version: 0, expires: undefined });
      const first = await users.set('ada', { name: 'Ada', visits: 0 });
      const second = await users.set('ada', { name: 'Ada', visits: 1 });
      assert.deepEqual(await users.get('ada'), { name: 'Ada', visits: 1 });
      assert.deepEqual(await users.get('ada', { at: first }), { name: 'Ada', visits: 0 });
      const entry = await users.entry('ada');
      assert.deepEqual([entry.revision, entry.created, entry.version, entry.expires], [second, first, 2, undefined]);
      assert.equal(await users.delete('ada'), true);
      assert.equal(await users.delete('ada'), false);
      assert.equal(await users.get('ada'), undefined);
    });

    testWithPrefix('a failed conditional write reports a conflict with the current revision', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      const revision = await space.set('n', 1, { ifAbsent: true });
      await assert.rejects(space.set('n', 2, { ifAbsent: true }), failsWith('conflict', { revision }));
      await assert.rejects(space.set('n', 2, { ifRevision: revision - 1 }), failsWith('conflict', { revision }));
      await assert.rejects(space.delete('n', { ifRevision: revision - 1 }), failsWith('conflict', { revision }));
      await assert.rejects(space.set('other', 2, { ifRevision: revision }), failsWith('conflict', { revision: 0 }));
      assert.ok((await space.set('n', 2, { ifRevision: revision })) > revision);
      assert.equal(await space.get('n'), 2);
    });

    testWithPrefix('a condition that is accidentally undefined is rejected', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      const entry: { revision?: number } = {};
      const options = { ifRevision: entry.revision } as { ifRevision: number };
      await assert.rejects(space.set('n', 1, options), TypeError);
      await assert.rejects(space.delete('n', options), TypeError);
      await assert.rejects(space.get('n', { at: 0 }), TypeError);
      assert.equal(await space.get('n'), undefined);
    });

    testWithPrefix('concurrent updates are all applied, and an update function that returns no value is rejected', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      await Promise.all(Array.from({ length: 20 }, () => space.update('hits', (n = 0) => n + 1)));
      assert.equal(await space.get('hits'), 20);
      await assert.rejects(
        space.update('hits', () => undefined as never),
        TypeError,
      );
      await assert.rejects(space.update('hits', (async () => 1) as never), TypeError);
      assert.equal(await space.get('hits'), 20);
    });

    testWithPrefix('concurrent updates and transactions in one process cause few retries', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      let runs = 0;
      const add = (n = 0): number => n + Math.sign(++runs);
      await Promise.all(Array.from({ length: 50 }, () => space.update('n', add)));
      assert.deepEqual([await space.get('n'), runs], [50, 50]);
      await Promise.all(Array.from({ length: 50 }, () => space.transaction(async (tx) => tx.set('n', add(await tx.get('n'))))));
      assert.equal(await space.get('n'), 100);
      assert.ok(runs < 150, `${runs} runs: each transaction should need at most one retry`);
    });

    testWithPrefix(
      'a TTL is preserved by update and by keep, replaced by touch or a new ttl, and removed by a plain set',
      async (prefix) => {
        const space = kv.space(prefix, json<number>());
        const remainingSeconds = async (key: string): Promise<number | undefined> => {
          const { expires } = await space.entry(key);
          return expires && (expires.getTime() - Date.now()) / 1000;
        };
        const assertTtlNear = (left: number | undefined, ttl: number): void =>
          assert.ok(left !== undefined && left > ttl - 10 && left <= ttl + 1, `${left}`);
        const { leases: before } = await client.leases();
        await Promise.all(Array.from({ length: 50 }, (_, i) => space.set(`${i}`, i, { ttl: '1h' })));
        const granted = (await client.leases()).leases.length - before.length;
        assert.equal(granted, kind === 'etcd' ? 1 : 0, 'concurrent keys share a lease on etcd, and need none otherwise');
        assertTtlNear(await remainingSeconds('7'), 3600);
        await space.set('7', 8, { ttl: 'keep' });
        assertTtlNear(await remainingSeconds('7'), 3600);
        await space.update('7', (n = 0) => n + 1);
        assertTtlNear(await remainingSeconds('7'), 3600);
        assert.equal(await space.touch('7', '2h'), true);
        assertTtlNear(await remainingSeconds('7'), 7200);
        assert.equal(await space.get('7'), 9);
        for (const key of ['7', 'hit']) await space.update(key, (n = 0) => n + 1, { ttl: '3h' });
        for (const key of ['7', 'hit']) assertTtlNear(await remainingSeconds(key), 10_800);
        await space.set('7', 7);
        assert.equal(await remainingSeconds('7'), undefined);
        assert.equal(await space.touch('nobody', '2h'), false);
        await space.set('new', 1, { ttl: 'keep' });
        assert.equal(await remainingSeconds('new'), undefined);
        await assert.rejects(space.set('7', 7, { ttl: 30 as never }), TypeError);
        await assert.rejects(space.set('7', 7, { ttl: '0s' }), TypeError);
      },
    );

    if (kind === 'etcd')
      testWithPrefix('a write gets a new lease if the shared lease was revoked', async (prefix) => {
        const space = kv.space(prefix, json<number>());
        const { lease } = await setAndGetLease(space, prefix, client);
        await client.leaseRevoke(lease);
        assert.equal(await space.get('n'), undefined);
        const rewritten = await setAndGetLease(space, prefix, client);
        assert.notEqual(rewritten.lease, lease);
      });

    testWithPrefix('list reads a consistent snapshot across pages, in both directions', async (prefix) => {
      const space = kv.space(prefix, json<number>(), tuple<[string, number]>());
      await kv.transaction(async (tx) => {
        for (let i = 0; i < 120; i++) tx.in(space).set(['n', i], i);
      });
      const found: number[] = [];
      for await (const [[, i], value] of space.list()) {
        if (i === 0) await space.set(['n', 119], -1);
        found.push(value);
      }
      assert.deepEqual(
        found,
        Array.from({ length: 120 }, (_, i) => i),
      );
      const descending = await space.keys({ reverse: true, gte: ['n', 5], lt: ['n', 118] }).toArray();
      assert.deepEqual([descending.length, descending[0], descending.at(-1)], [113, ['n', 117], ['n', 5]]);
      assert.deepEqual(await space.keys({ gt: ['n', 5], lte: ['n', 7] }).toArray(), [['n', 6], ['n', 7]]); // prettier-ignore
      assert.deepEqual(await space.list({ limit: 1 }).toArray(), [[['n', 0], 0]]);
      assert.deepEqual(await space.list({ gt: ['n', 7], lt: ['n', 7] }).toArray(), []);
    });

    testWithPrefix('folders lists only the next level, regardless of how many keys a folder has', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      await space.transaction(async (tx) => {
        for (let i = 0; i < 101; i++) tx.set(`ada/${i}`, i);
        for (const key of ['alone', 'bob/1/2', 'bob/3', 'zoe/']) tx.set(key, 0);
      });
      assert.deepEqual(await space.folders().toArray(), ['ada/', 'bob/', 'zoe/']);
      assert.deepEqual(await space.space('bob/', json()).folders().toArray(), ['1/']);
      assert.deepEqual(await space.space('nobody/', json()).folders().toArray(), []);
      await assert.rejects(kv.space(prefix, json(), tuple<[string]>()).folders().toArray(), {
        name: 'TypeError',
        message: /^folders: keys of tuple/,
      });
    });

    testWithPrefix('search finds a substring in keys and values across pages', async (prefix) => {
      const space = kv.space(prefix, json<string>());
      const first = await space.set('ada', 'likes Tea');
      await space.transaction(async (tx) => {
        for (let i = 0; i < 110; i++) tx.set(`n/${i}`, 'coffee');
        for (const key of ['teapot', 'zoe']) tx.set(key, 'tea');
      });
      assert.deepEqual(await space.search('tea').toArray(), [['teapot', 'tea'], ['zoe', 'tea']]); // prettier-ignore
      assert.deepEqual(await space.search('TEA', { ignoreCase: true, limit: 2 }).toArray(), [['ada', 'likes Tea'], ['teapot', 'tea']]); // prettier-ignore
      assert.deepEqual(await space.search('a', { at: first }).toArray(), [['ada', 'likes Tea']]);
      // The prefix of the space, which contains the word "search", is not searched.
      assert.deepEqual(await space.search('search').toArray(), []);
    });

    testWithPrefix('clear deletes within its bounds, and rejects missing or invalid bounds', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      for (const key of ['a', 'b', 'c']) await space.set(key, 1);
      for (const bounds of [undefined, { gte: undefined }, { prefix: undefined }, { start: 'a' }])
        await assert.rejects(space.clear(bounds as object), TypeError);
      assert.equal(await space.clear({ gte: 'b' }), 2);
      assert.deepEqual(await space.keys().toArray(), ['a']);
      assert.equal(await space.clear({}), 1);
    });

    testWithPrefix('a value that cannot be decoded is reported with its key, and does not stop a watch or a live map', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      await using live = await space.live();
      await using changes = space.watch();
      await changes.ready;
      await space.set('bad', 1);
      const revision = await kv.space(prefix, bytes).set('bad', utf8('{'));
      await space.set('good', 2);
      const unreadable = failsWith('unreadable', { key: utf8(`${prefix}bad`), revision });
      await assert.rejects(space.get('bad'), unreadable);
      await assert.rejects(space.list().toArray(), unreadable);
      await assert.rejects(
        space.update('bad', () => 1),
        unreadable,
      );
      assert.deepEqual(
        (await take(changes, 3)).map(({ type }) => type),
        ['set', 'unreadable', 'set'],
      );
      await live.sync();
      for (const read of [() => live.get('bad'), () => [...live]]) assert.throws(read, unreadable);
      assert.deepEqual([[...live.keys()], live.get('good')], [['bad', 'good'], 2]); // prettier-ignore
      assert.deepEqual(
        live.unreadable.map((error) => error.revision),
        [revision],
      );
      await space.delete('bad');
      await live.sync();
      assert.deepEqual([[...live.keys()], live.unreadable], [['good'], []]);
    });

    testWithPrefix('a watch delivers every write after ready, and replays history from a revision', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      const first = await space.set('a', 1);
      const now = space.watch();
      assert.ok((await now.ready) >= first);
      const second = await space.set('a', 2);
      const third = await kv
        .transaction(async (tx) => {
          tx.in(space).delete('a');
          tx.in(space).set('b', 3);
        })
        .then(() => space.entry('b'));
      const seen: Change<string, number>[] = [
        { type: 'set', key: 'a', value: 2, revision: second },
        { type: 'delete', key: 'a', revision: third.revision },
        { type: 'set', key: 'b', value: 3, revision: third.revision },
      ];
      assert.deepEqual(await take(now, 3), seen);
      assert.deepEqual(await take(space.watch({ from: second }), 3), seen);
      assert.deepEqual(await take(space.watch({ from: 0, key: 'b' }), 1), seen.slice(2));
      assert.deepEqual(await take(space.watch({ from: first, gt: 'a' }), 1), seen.slice(2));
      assert.throws(() => space.watch({ key: 'a', gt: 'a' }), TypeError);
    });

    testWithPrefix(
      'a watch ends normally when it is disposed or its store is closed, and throws when its signal is aborted',
      async (prefix) => {
        const space = kv.space(prefix, json<number>());
        const disposed = space.watch();
        const quiet = take(disposed, 1);
        await disposed[Symbol.asyncDispose]();
        assert.deepEqual(await quiet, []);
        const stop = new AbortController();
        const watch = space.watch({ signal: stop.signal });
        await watch.ready;
        const early = space.watch({ signal: stop.signal });
        stop.abort();
        await assert.rejects(early.ready, failsWith('cancelled'));
        await assert.rejects(take(watch, 1), failsWith('cancelled'));
        assert.throws(() => space.watch({ signal: stop.signal }), failsWith('cancelled'));
        const other = await connect(client);
        const live = await other.live();
        const loops = [take(other.watch(), 1), take(live.changes(), 1), take(other.observe(prefix), 1)];
        await other.close();
        assert.deepEqual(await Promise.all(loops), [[], [], []]);
        await assert.rejects(other.get('a'), failsWith('closed'));
        assert.ok(await client.status(client.endpoints[0] as string), 'a client provided by the caller stays open');
      },
    );

    testWithPrefix('many concurrent calls can share one abort signal without a warning', async (prefix) => {
      const { signal } = new AbortController();
      const warnings: Error[] = [];
      const onWarning = (warning: Error): void => void warnings.push(warning);
      process.on('warning', onWarning);
      const space = kv.space(prefix, json<number>());
      const watches = Array.from({ length: 12 }, () => space.watch({ signal }));
      await Promise.all(watches.flatMap((watch) => [watch.ready, space.get('n', { signal }), space.set('n', 1, { signal })]));
      await Promise.all(watches.map((watch) => watch[Symbol.asyncDispose]()));
      process.off('warning', onWarning);
      assert.deepEqual(warnings, []);
    });

    testWithPrefix('a live map is up to date after sync, and reports which keys changed', async (prefix) => {
      const space = kv.space(prefix, json<number>(), tuple<[string, number]>());
      await space.set(['n', 1], 1);
      await using live = await space.live();
      assert.deepEqual([live.get(['n', 1]), live.has(['n', 2]), live.size, live.stale], [1, false, 1, false]);
      const changes = live.changes()[Symbol.asyncIterator]();
      const changed = changes.next();
      await space.set(['n', 2], 2);
      await live.sync();
      assert.equal(live.get(['n', 2]), 2);
      assert.deepEqual((await changed).value, ['n', 2]);
      for (let i = 0; i < 5; i++) await space.set(['n', 3], i);
      await space.delete(['n', 1]);
      await live.sync();
      assert.deepEqual([...live], [[['n', 2], 2], [['n', 3], 4]]); // prettier-ignore
      const merged = [(await changes.next()).value, (await changes.next()).value];
      assert.deepEqual(merged, [['n', 3], ['n', 1]]); // prettier-ignore
      await changes.return?.();
    });

    testWithPrefix('a transaction is retried if a key in a range that it read is modified, created or deleted', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      await space.set('a', 1);
      await space.set('gone', 1);
      /**
       * Runs a transaction whose first attempt calls `interfere` between its read and its write. Returns the number of
       * attempts.
       */
      const runWithInterference = async (interfere: () => Promise<unknown>): Promise<number> => {
        let runs = 0;
        await space.transaction(async (tx) => {
          const all = await tx.list();
          if (runs++ === 0) await interfere();
          tx.set(
            'sum',
            all.filter(([key]) => key !== 'sum').reduce((sum, [, n]) => sum + n, 0),
          );
        });
        return runs;
      };
      assert.equal(await runWithInterference(async () => undefined), 1);
      assert.equal(await runWithInterference(() => space.set('a', 2)), 2, 'changed');
      assert.equal(await runWithInterference(() => space.set('b', 3)), 2, 'came');
      assert.equal(await runWithInterference(() => space.delete('gone')), 2, 'went');
      assert.equal(await runWithInterference(() => kv.set('elsewhere', '')), 1);
      assert.equal(await space.get('sum'), 5);
    });

    testWithPrefix('random concurrent transactions preserve an invariant, with no write skew', async (prefix) => {
      const random = seededRandom(7);
      const guards = kv.space(prefix, json<number>());
      await guards.set('0', 0);
      const sizes = new Set<number>();
      /**
       * The invariant is that one to three guards are on duty. The transactions mostly write different keys, so the
       * invariant depends on the validation of their reads.
       */
      const joinOrLeave = (): Promise<void> =>
        guards.transaction(async (tx) => {
          const onDuty = (await tx.list()).map(([name]) => name);
          sizes.add(onDuty.length);
          if (random.chance(0.5) && onDuty.length < 3) tx.set(hex(random.bytes(4)), 0);
          else if (onDuty.length > 1) tx.delete(onDuty[random.below(onDuty.length)] as string);
        });
      const worker = async (): Promise<void> => {
        for (let i = 0; i < 25; i++) await joinOrLeave();
      };
      await Promise.all(Array.from({ length: 5 }, worker));
      assert.deepEqual(sizes, new Set([1, 2, 3]));
    });

    testWithPrefix('a transaction sees its own writes on top of a snapshot taken at its first read', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      for (const [i, key] of ['a', 'b', 'c', 'd'].entries()) await space.set(key, i);
      const seen: unknown[] = [];
      await space.transaction(async (tx) => {
        await tx.get('a');
        if (seen.length === 0) await space.set('late', 9);
        tx.delete('a');
        tx.set('aa', 7);
        tx.set('c', 8);
        seen.push(await tx.get('a'), await tx.get('aa'), await tx.get('late'), await tx.list({ limit: 3 }), await tx.list({ gt: 'c' }));
      });
      assert.deepEqual(seen.slice(0, 5), [undefined, 7, undefined, [['aa', 7], ['b', 1], ['c', 8]], [['d', 3]]]); // prettier-ignore
      assert.equal(seen[7], 9, 'the transaction was retried because its reads were stale');
    });

    testWithPrefix('a write guarded by a lock is applied only while the lock is held', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      const lock = await kv.lock(`${prefix}lock`);
      await space.set('n', 1, { holding: lock });
      await space.update('n', (n = 0) => n + 1, { holding: lock });
      await space.transaction(async (tx) => tx.set('m', (await tx.get('n')) ?? 0), { holding: lock });
      // Another client deletes the lock before its holder notices.
      await client.delete(`${prefix}lock/`, { prefix: true });
      const lost = failsWith('lost', { maybeApplied: false });
      await assert.rejects(space.set('n', 9, { holding: lock }), lost);
      await assert.rejects(space.delete('n', { holding: lock }), lost);
      await assert.rejects(space.clear({}, { holding: lock }), lost);
      await assert.rejects(
        space.transaction(async (tx) => tx.set('m', 9), { holding: lock }),
        lost,
      );
      await lock.release();
      await assert.rejects(
        space.update('n', () => 9, { holding: lock }),
        lost,
      );
      assert.deepEqual(await space.list({ gte: 'm' }).toArray(), [['m', 2], ['n', 2]]); // prettier-ignore
      await assert.rejects(space.set('n', 9, { holding: { fence: 1, signal: new AbortController().signal } }), TypeError);
    });

    testWithPrefix('a job is enqueued only if its transaction commits', async (prefix) => {
      const queue = kv.queue(`${prefix}jobs`, json<number>());
      const space = kv.space(prefix, json<number>());
      let runs = 0;
      await space.transaction(async (tx) => {
        await tx.get('n');
        if (runs++ === 0) await space.set('n', 1);
        tx.send(queue, runs);
      });
      const job = await new Promise((resolve) => queue.work(async (value) => resolve(value)));
      assert.equal(job, 2, 'the job comes from the attempt that committed');
    });

    testWithPrefix('a transaction or value above the server limit fails with too-large', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      const tooMany = space.transaction(async (tx) => {
        for (let i = 0; i < 129; i++) tx.set(`${i}`, i);
      });
      await assert.rejects(tooMany, failsWith('too-large', { maybeApplied: false }));
      await assert.rejects(kv.set(`${prefix}big`, 'x'.repeat(2 << 20)), failsWith('too-large'));
      assert.deepEqual(await space.keys().toArray(), []);
    });

    testWithPrefix('iterating over a watch keeps the process alive, but an idle store does not', async () => {
      const child = fork(fileURLToPath(new URL('../support/unclosed-store.js', import.meta.url)), [...client.endpoints]);
      const ended = once(child, 'exit');
      assert.deepEqual(await once(child, 'message'), ['waiting', undefined]);
      // The child has no other work, so it would exit during this delay if the watch did not keep it alive.
      await new Promise((resolve) => setTimeout(resolve, 100));
      const nextMessage = once(child, 'message');
      await kv.delete('visitor');
      assert.deepEqual(await nextMessage, ['delete', undefined]);
      assert.deepEqual(await ended, [0, null]);
    });

    testWithPrefix('reading compacted history fails, and a watch reports the first available revision', async (prefix) => {
      const space = kv.space(prefix, json<number>());
      const first = await space.set('n', 1);
      for (let i = 0; i < 150; i++) await space.set(`${i}`, i);
      const slow = async (): Promise<void> => {
        let isFirst = true;
        for await (const _ of space.keys()) {
          if (!isFirst) continue;
          isFirst = false;
          await client.compact(await space.set('n', 2));
        }
      };
      await assert.rejects(slow(), failsWith('compacted'));
      await assert.rejects(space.get('n', { at: first }), failsWith('compacted'));
      const { revision } = await space.entry('n');
      await assert.rejects(take(space.watch({ from: first }), 1), failsWith('compacted', { revision }));
    });
  });
}

async function setAndGetLease(
  space: { set(key: string, value: number, options: object): Promise<number> },
  prefix: string,
  client: Client,
): Promise<{ readonly lease: bigint }> {
  await space.set('n', 1, { ttl: '10m' });
  const [pair] = (await client.get(`${prefix}n`)).kvs;
  return { lease: pair?.lease ?? 0n };
}

test('an embedded store serves https to clients that trust its certificate', async () => {
  const authority = await createAuthority('ours');
  const { cert, key } = await authority.issue('server');
  const directory = temporaryDirectory();
  const files = { cert: path.join(directory, 'cert.pem'), key: path.join(directory, 'key.pem') };
  await Promise.all([writeFile(files.cert, cert), writeFile(files.key, key)]);
  const url = `https://127.0.0.1:${(await freePorts(1))[0]}`;
  const embedded = await open(path.join(directory, 'data'), { listen: url, tls: files });
  await embedded.set('a', '1');
  const caFile = path.join(directory, 'ca.pem');
  await writeFile(caFile, authority.cert);
  for (const ca of [caFile, authority.cert]) await (await connect(url, { tls: { ca } })).close();
  const other = await connect(url, { tls: { ca: utf8(authority.cert) } });
  assert.equal(await other.get('a'), '1');
  await using lowLevel = createClient({ endpoints: [url], tls: { ca: authority.cert as never } });
  assert.equal((await lowLevel.get('a')).count, 1);
  await assert.rejects(connect(url), { code: 'unreachable' });
  await other.close();
  await embedded.close();
});
