// Tests the timing of TTLs with real members in simulated time: exactness, restarts, stalls and mass expiry.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type Pair, type Store, type Transaction, indexed, text } from '@distrokv/kv';
import { type Method, browse, etcdserverpb as pb, keyspb, kvservice, v3electionpb } from '@distrokv/proto';
import type { OwnServer } from '@distrokv/server';
import { World, setExpiring } from '../test-support/expiry-world.ts';
import { slowTest } from '../test-support/tier.ts';

const DAY_MS = 86_400_000;

const TTLS = [
  ['100ms', 100],
  ['3s', 3000],
  ['30d', 30 * DAY_MS],
] as const;

for (const [ttl, ttlMs] of TTLS) {
  test(`a key with a TTL of ${ttl} is readable until then, and is deleted soon after`, async () => {
    const world = new World();
    await world.run(async (kv) => {
      await world.until(kv.set('other', 'keeps the clock running', { ttl: '100d' }));
      await world.time.advance(1234);
      const startMs = world.nowMs;
      await world.until(kv.set('key', 'x', { ttl }));
      const changes = kv.watch({ key: 'key' })[Symbol.asyncIterator]().next();
      assert.ok(Math.abs(Number((await world.until(kv.entry('key'))).expires) - startMs - ttlMs) < 50);
      world.stallMs += Math.max(0, ttlMs - 5000);
      await world.time.advance(startMs + ttlMs - world.nowMs - 1);
      assert.equal(await world.until(kv.get('key')), 'x');
      assert.equal((await world.until(changes)).value?.type, 'delete');
      assert.ok(world.nowMs - startMs - ttlMs < 200, `${world.nowMs - startMs - ttlMs} ms late`);
    });
  });
}

test('no call sees a key that expired during a stall', async () => {
  const world = new World();
  await world.run(async (kv, server) => {
    const [channel, key, prefix] = [server.connect('member'), utf8('e/1'), utf8('e/')];
    const call = <Q, R>(method: Method<Q, R, 'unary'>, request: Partial<Q>): Promise<R> =>
      channel.unary(method, method.request.create(request));
    const succeeds = async (work: Promise<unknown>): Promise<boolean> => (await Promise.allSettled([work]))[0].status === 'fulfilled';
    const { range, rangeStream, put, deleteRange, txn } = pb.KV.methods;
    const isAbsent = pb.Compare.create({ key, target: pb.CompareTarget.MOD, targetUnion: { case: 'modRevision', value: 0 } });
    const create: pb.RequestOp = { request: { case: 'requestPut', value: pb.PutRequest.create({ key, value: key }) } };
    /** Each resolves to a truthy value if it has seen the key. */
    const doors: Record<string, () => Promise<unknown>> = {
      peek: async () => typeof server.peek(key) === 'object',
      peekExpiry: async () => server.peekExpiry?.(key)?.remainingMs,
      Range: async () => (await call(range, { key })).count,
      RangeStream: async () => {
        const stream = channel.stream(rangeStream);
        stream.send(pb.RangeRequest.create({ key }));
        stream.finish();
        return (await stream.responses[Symbol.asyncIterator]().next()).value?.rangeResponse?.count;
      },
      Put: () => call(put, { key, value: key }).then(async () => (await call(range, { key })).kvs[0]?.version !== 1),
      'Put with prev_kv': async () => (await call(put, { key, prevKv: true })).prevKv,
      'Put with ignore_value': () => succeeds(call(put, { key, ignoreValue: true })),
      DeleteRange: async () => (await call(deleteRange, { key })).deleted,
      Txn: async () => !(await call(txn, { compare: [isAbsent], success: [create] })).succeeded,
      'Keys.Write': () => kv.touch('e/1', '1s'),
      'Keys.Expiries': async () => (await call(keyspb.Keys.methods.expiries, { keys: [key] })).expiries[0]?.remainingMs,
      'Keys.Values': async () => (await call(keyspb.Keys.methods.values, { keys: [key] })).lengths[0],
      'KVService.Get': async () => (await call(kvservice.KVService.methods.get, { key: 'e/1' })).found,
      'Browse.Count': async () => (await call(browse.Browse.methods.count, { prefix })).count,
      'Browse.Author': async () => (await call(browse.Browse.methods.author, { key })).modRevision,
      'Election.Leader': () => succeeds(call(v3electionpb.Election.methods.leader, { name: utf8('e') })),
    };
    for (const [name, sees] of Object.entries(doors)) {
      for (const stallMs of [0, 3000]) {
        await world.until(kv.set('e/1', 'x', { ttl: new Date(world.nowMs + 1000) }));
        await world.time.advance(200);
        world.stallMs += stallMs;
        assert.equal(Boolean(await world.until(sees())), stallMs === 0, `${name} after a stall of ${stallMs} ms`);
      }
    }
  });
});

test('a touch extends a key without a revision, an event or a conflict', async () => {
  const world = new World();
  await world.run(async (kv) => {
    const revision = await world.until(kv.set('session', 'ada', { ttl: '2s' }));
    for (let i = 0; i < 5; i++) {
      await world.time.advance(1500);
      assert.equal(await world.until(kv.touch('session', '2s')), true);
    }
    assert.equal(await world.until(kv.set('session', 'bob', { ifRevision: revision, ttl: 'keep' })), revision + 1);
    await world.time.advance(2200);
    assert.equal(await world.until(kv.touch('session', '2s')), false);
  });
});

test('only a duration on the running clock pauses while the store is closed', async () => {
  const world = new World();
  const limit = async (kv: Store): Promise<boolean> => (await world.until(kv.rateLimit('limit', { limit: 1, window: '1h' }))).allowed;
  await world.run(
    async (kv) => {
      await world.until(
        kv.setMany([
          ['duration', 'x', { ttl: '1h' }],
          ['date', 'x', { ttl: new Date(world.nowMs + 3_600_000) }],
        ]),
      );
      assert.deepEqual([await limit(kv), await limit(kv)], [true, false]);
    },
    { ttlClock: 'running' },
  );
  await world.run((kv) => world.until(kv.set('wall', 'x', { ttl: '1h' })));
  world.stallMs += 2 * DAY_MS;
  await world.run(async (kv) => {
    assert.deepEqual(await world.until(Promise.all(['date', 'wall', 'duration'].map((key) => kv.get(key)))), [undefined, undefined, 'x']);
    assert.equal(await limit(kv), true);
  });
});

test('a change of the system time does not affect a duration on the running clock', async () => {
  const world = new World();
  await world.run(
    async (kv) => {
      await world.until(kv.set('key', 'x', { ttl: '2s' }));
      world.wallOffsetMs += DAY_MS;
      await world.time.advance(1000);
      assert.equal(await world.until(kv.get('key')), 'x');
      world.wallOffsetMs -= 2 * DAY_MS;
      await world.time.advance(1200);
      assert.equal(await world.until(kv.get('key')), undefined);
    },
    { ttlClock: 'running' },
  );
});

for (const [crashes, mostRuns] of [
  [false, 11],
  [true, 16],
] as const) {
  test(`time passes in runs of 50 ms that ${crashes ? 'crash' : 'close the store'}`, async () => {
    const world = new World();
    await world.run((kv) => world.until(kv.set('key', 'x', { ttl: '500ms' })));
    const survives = async (kv: Store): Promise<boolean> => {
      await world.time.advance(50);
      return (await world.until(kv.get('key'))) !== undefined;
    };
    let runs = 1;
    while (runs <= mostRuns && (await world.run(survives, { crashes }))) runs++;
    assert.ok(runs >= 5 && runs <= mostRuns, `${runs} runs`);
  });
}

test('a lease, as earlier versions used for TTLs, also expires in short runs', async () => {
  const world = new World();
  const runsJob = async (kv: Store): Promise<boolean> => {
    await world.time.advance(800);
    return world.until(kv.once('job', async () => undefined, { keep: '2s' }));
  };
  const ran: boolean[] = [];
  for (let run = 0; run < 6; run++) ran.push(await world.run(runsJob));
  assert.deepEqual([ran.slice(0, 3), ran.filter(Boolean).length], [[true, false, false], 2]);
});

slowTest('no call sees an overdue key, even if thousands expire while the process stalls', async () => {
  const world = new World();
  const calls: Readonly<Record<string, (kv: Store) => Promise<boolean>>> = {
    get: async (kv) => (await kv.get('k2499')) !== undefined,
    count: async (kv) => (await kv.count()) > 0,
    getMany: async (kv) => (await kv.getMany(['k2499']))[0] !== undefined,
    search: async (kv) => (await kv.search('k2499').toArray()).length > 0,
    touch: (kv) => kv.touch('k2499', '1h'),
    delete: (kv) => kv.delete('k2499'),
    increment: async (kv) => (await kv.increment('k2499')) > 1,
  };
  await world.run(async (kv) => {
    for (const [name, seesKey] of Object.entries(calls)) {
      const count = name === 'get' ? 2500 : 1;
      const pairs = Array.from({ length: count }, (_, i): Pair<string, string> => [`k${2499 - i}`, '1', { ttl: `${5000 - i}ms` }]);
      await world.until(kv.setMany(pairs));
      world.stallMs += 6000;
      assert.equal(await world.until(seesKey(kv)), false, name);
    }
  });
});

slowTest('a mass expiry delays only the calls that could observe its keys', async () => {
  const world = new World();
  await world.run(async (kv, server) => {
    const channel = server.connect('member');
    const call = <Q, R>(method: Method<Q, R, 'unary'>, request: Partial<Q>): Promise<R> =>
      channel.unary(method, method.request.create(request));
    const { range, deleteRange, txn } = pb.KV.methods;
    const prefixed = (name: string) => ({ key: utf8(`${name}/`), rangeEnd: utf8(`${name}0`) });
    /** A read that names its revision waits for no deletion. */
    const staleCount = async (name: string): Promise<number> => {
      const { header } = await call(range, { key: utf8('none') });
      return (await call(range, { ...prefixed(name), countOnly: true, revision: header?.revision ?? 0 })).count;
    };
    const list: pb.RequestOp = { request: { case: 'requestRange', value: pb.RangeRequest.create(prefixed('txn')) } };
    const nested: pb.RequestOp = { request: { case: 'requestTxn', value: pb.TxnRequest.create({ success: [list] }) } };
    /** Each has keys under its name, which sort after those of the mass expiry, and resolves to how many it has seen. */
    const doors: Record<string, () => Promise<number>> = {
      range: async () => (await call(range, prefixed('range'))).count,
      get: async () => (await call(range, { key: utf8('get/1') })).count,
      delete: async () => (await call(deleteRange, prefixed('delete'))).deleted,
      txn: async () =>
        Number(JSON.stringify(await call(txn, { success: [nested] }), ['responses', 'response', 'value', 'count']).match(/\d+/)),
      write: async () => (await kv.increment('write/1')) - 1,
      browse: async () => (await call(browse.Browse.methods.count, { prefix: utf8('browse/') })).count,
    };
    const ttl = new Date(world.nowMs + 5000);
    for (const [name, count] of [['a', 6000], ['b', 6000], ...Object.keys(doors).map((door) => [door, 450] as const)] as const)
      await setExpiring(world, kv, name, count, ttl);
    await world.until(kv.set('later/1', '1', { ttl: new Date(Number(ttl) + 1050) }));
    world.slowDisk(5);
    world.stallMs += Number(ttl) + 1000 - world.nowMs;

    const all = call(range, { key: utf8('a'), rangeEnd: utf8('c'), countOnly: true });
    const seen = await world.until(Promise.all(Object.values(doors).map((sees) => sees())));
    assert.deepEqual(seen, [0, 0, 0, 0, 0, 0]);
    while ((await world.until(staleCount('later'))) > 0) await world.time.advance(5);
    assert.ok((await world.until(staleCount('b'))) > 0, 'neither the calls nor a later expiry waited for the mass expiry');
    assert.equal((await world.until(all)).count, 0);
  });
});

slowTest('a call that reads at the revision of its first request sees no overdue key in a mass expiry', async () => {
  const world = new World();
  await world.run(async (kv) => {
    const people = indexed(kv.space('people/', text), { version: 1, indexes: { name: { key: (name) => name } } });
    await world.until(people.migrate());
    const unreadable = kv.space('tokens/', { ...text, decode: (): string => assert.fail() });
    const lasting = Array.from({ length: 200 }, (_, i) => `lasting/${i}`);
    const afterAnotherRead = <T>(read: (tx: Transaction<string, string>) => Promise<T>): Promise<T> =>
      kv.transaction((tx) => tx.get('other').then(() => read(tx)));
    /** Each resolves to how many of the expired keys it has seen. */
    const calls: Readonly<Record<string, () => Promise<number>>> = {
      getMany: async () => (await kv.getMany([...lasting, 'tokens/1'])).filter((value) => value !== undefined).length,
      'getMany in transactions': async () => (await kv.getMany([...Array<string>(4096).fill('other'), 'tokens/1'])).filter(Boolean).length,
      'tx.get': () => afterAnotherRead(async (tx) => Number((await tx.get('tokens/1')) !== undefined)),
      'tx.get, and then a throw': () =>
        afterAnotherRead(async (tx) => ((await tx.get('tokens/1')) === undefined ? 0 : assert.fail())).catch(() => 1),
      'tx.get of a value that cannot be decoded': () =>
        afterAnotherRead(async (tx) => Number((await tx.in(unreadable).get('1')) !== undefined)).catch(() => 1),
      'tx.list': () => afterAnotherRead(async (tx) => (await tx.list({ prefix: 'tokens/', limit: 1 })).length),
      'tx.by': () => afterAnotherRead(async (tx) => (await tx.in(people).by.name.list()).length),
    };
    for (const [name, call] of Object.entries(calls)) {
      const ttl = new Date(world.nowMs + DAY_MS);
      world.slowDisk(0);
      await setExpiring(world, kv, 'cache', 5000, ttl);
      await setExpiring(world, kv, 'tokens', 50, ttl);
      await world.until(people.set('ada', 'Ada', { ttl }));
      assert.ok((await world.until(call())) > 0, name);
      world.slowDisk(10);
      world.wallOffsetMs += 2 * DAY_MS;
      assert.equal(await world.until(call()), 0, name);
      await world.until(kv.count());
    }
  });
});

test('a transaction that only reads is repeated at most once, however long it takes and however many of its keys expire', async () => {
  const world = new World();
  await world.run(async (kv) => {
    const sessions = Array.from({ length: 60 }, (_, i): Pair<string, string> => [`sessions/${i}`, '1', { ttl: `${i + 1}s` }]);
    await world.until(kv.setMany(sessions));
    let attempts = 0;
    const report = kv.transaction(async (tx) => {
      attempts++;
      await tx.get('other');
      const found = await tx.list({ prefix: 'sessions/', limit: 5 });
      await tx.list({ gte: `sessions/${attempts}` });
      await world.time.timers.sleep(12_500);
      return found.length;
    });
    await world.time.advance(30_000);
    assert.deepEqual([await world.until(report), attempts], [5, 2]);
  });
});

test('a transaction keeps the error of its function if it cannot check the keys that it has read', async () => {
  const world = new World();
  await world.run(async (kv) => {
    await world.until(kv.set('hold', 'x', { ttl: '1h' }));
    const stop = new AbortController();
    const booking = kv.transaction(
      async (tx) => {
        await tx.get('seat');
        await tx.list({ prefix: 'hold' });
        stop.abort();
        throw new RangeError('the seat is held');
      },
      { signal: stop.signal },
    );
    await assert.rejects(world.until(booking), RangeError);
  });
});

slowTest('a follower deletes no key before one with an earlier deadline', async () => {
  const world = new World();
  const { names, stores, stop } = await world.startCluster(['a', 'b', 'c']);
  const [leader, follower] = stores as [Store, Store];
  const atMs = world.nowMs + DAY_MS;
  await world.until(leader.set('record', 'x', { ttl: new Date(atMs) }));
  await world.until(leader.set('entry', 'x', { ttl: new Date(atMs + 1000) }));
  const deletions = leader.watch()[Symbol.asyncIterator]();
  const first = deletions.next();
  await world.time.advance(1050);
  // The follower's request arrives before the leader's next sweep.
  for (const name of names) world.setClockAhead(name, 2 * DAY_MS);
  assert.equal(await world.until(follower.get('entry')), undefined);
  const [one, other] = [(await world.until(first)).value, (await world.until(deletions.next())).value];
  assert.ok(one?.key === 'record' || one?.revision === other?.revision, 'the record has outlived its entry');
  await stop();
});

for (const names of [['a'], ['a', 'b', 'c']]) {
  slowTest(
    `with a cluster size of ${names.length}, a mass expiry costs a call on its keys one sync per thousand, and others a few`,
    async () => {
      const [world, keys, syncMs] = [new World(), 20_000, 10];
      const { stores, stop } = await world.startCluster(names);
      const [leader] = stores as [Store];
      await setExpiring(world, leader, 'cache', keys, new Date(world.nowMs + DAY_MS));
      for (const name of names) world.slowDisk(syncMs, name);
      world.wallOffsetMs += 2 * DAY_MS;
      await world.time.advance(1);

      const assertWithin = async (syncs: number, call: () => Promise<unknown>, expected: unknown): Promise<void> => {
        const startMs = world.nowMs;
        assert.deepEqual(await call(), expected);
        assert.ok(world.nowMs - startMs <= syncs * syncMs, `${String(call)} took ${world.nowMs - startMs} ms`);
      };
      const cache = leader.space('cache/', text);
      const others = async (kv: Store, i: number): Promise<void> => {
        await assertWithin(5, () => kv.set(`other/${i}/key`, 'x').then(() => true), true);
        await assertWithin(2, () => kv.get(`other/${i}/key`), 'x');
        await assertWithin(2, () => kv.space(`other/${i}/`, text).count(), 1);
      };
      await world.until(
        Promise.all([
          assertWithin((1.25 * keys) / 1000, () => cache.count(), 0),
          assertWithin((1.25 * keys) / 1000, () => cache.list({ limit: 1 }).toArray(), []),
          assertWithin(5, () => cache.get('9999'), undefined),
          assertWithin(9, () => leader.increment('cache/9998').then((value) => cache.delete('9998').then(() => value)), 1),
          ...stores.map(others),
        ]),
      );
      await stop();
    },
  );
}

slowTest('a follower neither returns nor renews a key that the leader has not got to yet', async () => {
  const world = new World();
  const { names, stores, stop } = await world.startCluster(['a', 'b', 'c']);
  const [leader, follower] = stores as [Store, Store];
  for (const folder of ['cache', 'tokens'])
    await setExpiring(world, leader, folder, folder === 'cache' ? 20_000 : 5, new Date(world.nowMs + DAY_MS));
  for (const name of names) world.slowDisk(10, name);
  world.wallOffsetMs += 2 * DAY_MS;
  const startMs = world.nowMs;
  const calls = [follower.get('tokens/0'), follower.touch('tokens/1', '1h'), follower.increment('tokens/2')];
  assert.deepEqual(await world.until(Promise.all(calls)), [undefined, false, 1]);
  assert.deepEqual(await world.until(follower.space('tokens/', text).keys().toArray()), ['2']);
  assert.ok(world.nowMs - startMs < 150, `the calls waited ${world.nowMs - startMs} ms for the other keys`);
  assert.equal(await world.until(follower.space('cache/', text).count()), 0);
  await stop();
});

slowTest('a follower whose clock is behind neither returns nor renews an expired key', async () => {
  const world = new World();
  const { names, stores, stop } = await world.startCluster(['a', 'b', 'c']);
  const [leader, follower] = stores as [Store, Store];
  world.setClockAhead(names[1] as string, -3 * DAY_MS);
  for (const folder of ['cache', 'tokens'])
    await setExpiring(world, leader, folder, folder === 'cache' ? 20_000 : 5, new Date(world.nowMs + DAY_MS));
  for (const name of names) world.slowDisk(10, name);
  world.wallOffsetMs += 2 * DAY_MS;
  assert.deepEqual(await world.until(Promise.all([follower.get('tokens/0'), follower.touch('tokens/1', '1h')])), [undefined, false]);
  await stop();
});

slowTest('a follower that lags does not return a key that expired before it arrived', async () => {
  const world = new World();
  const { names, servers, stores, stop } = await world.startCluster(['a', 'b', 'c']);
  const [leader, follower] = stores as [Store, Store];
  const deadline = new Date(world.nowMs + DAY_MS);
  await setExpiring(world, leader, 'cache', 20_000, deadline);
  const heal = world.cut(names[0] as string, names[1] as string);
  await setExpiring(world, leader, 'tokens', 5, deadline);
  for (const name of names) world.slowDisk(100, name);
  world.wallOffsetMs += 2 * DAY_MS;
  const value = follower.get('tokens/0');
  await world.time.advance(450);
  const put = servers[1]
    ?.connect('member')
    .unary(pb.KV.methods.put, { key: utf8('tokens/1'), value: utf8('x'), lease: 0n, prevKv: true, ignoreValue: false, ignoreLease: false });
  await world.time.advance(50);
  heal();
  assert.equal(await world.until(value), undefined);
  assert.equal((await world.until(put ?? assert.fail())).prevKv, undefined);
  await stop();
});

slowTest('a follower whose clock is ahead neither ends a TTL early nor holds up a call', async () => {
  const world = new World();
  const { names, stores, stop } = await world.startCluster(['a', 'b', 'c']);
  const [leader, follower] = stores as [Store, Store];
  await world.until(leader.set('key', 'x', { ttl: '1h' }));
  world.setClockAhead(names[1] as string, DAY_MS);
  for (let i = 0; i < 3; i++) {
    const startMs = world.nowMs;
    assert.deepEqual(await world.until(Promise.all([follower.get('key'), follower.count()])), ['x', 1]);
    assert.ok(world.nowMs - startMs < 50);
    await world.time.advance(1000);
  }
  await stop();
});

test('a read rejects if a stalled disk keeps an overdue key that it would see from being deleted', async () => {
  const world = new World();
  await world.run(async (kv) => {
    await world.until(kv.set('key', 'x', { ttl: '100ms' }));
    await world.until(kv.set('other', 'x'));
    const resume = world.stallDisk();
    await world.time.advance(1000);
    await assert.rejects(world.until(kv.get('key')), { retryable: true });
    await assert.rejects(world.until(kv.count()), { retryable: true, message: /expired keys, which cannot be deleted now/ });
    assert.equal(await world.until(kv.get('other')), 'x');
    resume();
    await world.time.advance(200);
    assert.equal(await world.until(kv.count()), 1);
  });
});

test('a key that is too long to store has no expiry', async () => {
  const world = new World();
  await world.run(async (kv) => {
    await world.until(kv.set('key', 'x', { ttl: '1h' }));
    world.stallMs += 1000;
    assert.equal(await world.until(kv.get('k'.repeat(1_200_000))), undefined);
  });
});

test('a member that holds its feature level serves counters and TTLs through the etcd API', async () => {
  const world = new World();
  world.holdsFeatureLevel = true;
  await world.run(async (kv) => {
    assert.equal(await world.until(kv.increment('n', 2, { ttl: '1h' })), 2);
    await world.until(kv.touch('n', '2h'));
    assert.equal((await world.until(kv.entry('n'))).version, 2, 'only the fallback writes a touched key again');
  });
});

slowTest('a new cluster has counters and exact TTLs while a member is down, and so has that member when it starts', async () => {
  const world = new World();
  const members = { a: 'http://a:2380', b: 'http://b:2380', c: 'http://c:2380' };
  const running = new Map<string, OwnServer>();
  const start = async (name: string): Promise<void> => void running.set(name, await world.start({ name, members }));
  for (const name of ['a', 'b']) await start(name);
  await world.until(Promise.all([...running.values()].map(({ ready }) => ready)));
  const stores = Object.keys(members).map((name) => world.storeOf(name, running));
  const [kv] = stores as [Store];
  const leaseCount = (): number => [...(running.get('a')?.leases() ?? [])].length;
  assert.deepEqual([await world.until(kv.increment('old', 2, { ttl: '1h' })), leaseCount()], [2, 0]);

  await start('c');
  await world.time.advance(3000);
  world.stallMs += 60_000;
  assert.equal(await world.until(kv.increment('old')), 3);
  assert.equal(await world.until(kv.touch('old', '1s')), true);
  for (const store of stores) {
    const startMs = world.nowMs;
    await world.until(store.set('new', 'x', { ttl: '5s' }));
    await world.time.advance(startMs + 4950 - world.nowMs);
    assert.equal(await world.until(store.get('new')), 'x');
    await world.time.advance(startMs + 6000 - world.nowMs);
    assert.deepEqual([await world.until(store.count()), leaseCount()], [0, 0]);
  }
  await world.until(
    Promise.all([...stores.map((store) => store.close()), ...[...running.values()].map((each) => each.stop({ graceMs: 0 }))]),
  );
});
