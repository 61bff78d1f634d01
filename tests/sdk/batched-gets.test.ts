// Tests the option `batchGets` of `connect` against DistroKV and, if one is installed, a real etcd.
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { type TestContext, after, before, describe, test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type Client, type ClientOptions, createAuthClient, createClient } from '@distrokv/client';
import { type KvError, type Store, connect, json } from '@distrokv/kv';
import { STEADY_LEADER, TestCluster } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { installHint } from '../support/programs.ts';
import { HANG_MS } from '../support/wait.ts';

interface Watched {
  readonly kv: Store;
  /** Returns the requests since its last call: the number of keys of each read, and `'write'` for a write. */
  readonly requests: () => (number | 'write')[];
  /** The responses to the batches. */
  readonly batches: Promise<unknown>[];
  /** While it is set, responses to batches do not reach the store until it resolves. */
  gate?: Promise<void> | undefined;
}

/** Connects with `batchGets`, through a client that records what the store asks of it. */
async function watched(t: TestContext, options: ClientOptions): Promise<Watched> {
  const client = createClient({ requestTimeoutMs: HANG_MS, waitsOutOutages: true, ...options });
  t.after(() => client.close());
  const requests: (number | 'write')[] = [];
  const recording: Client = {
    ...client,
    get(...args) {
      requests.push(1);
      return client.get(...args);
    },
    put(...args) {
      requests.push('write');
      return client.put(...args);
    },
    async txn(request, call) {
      requests.push(request.success?.length ?? 0);
      const response = client.txn(request, call);
      result.batches.push(response);
      await Promise.allSettled([response]);
      await result.gate;
      return response;
    },
  };
  const result: Watched = { kv: await connect(recording, { batchGets: true }), requests: () => requests.splice(0), batches: [] };
  return result;
}

const keysOf = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`);
/** Stores each key as its own value. */
const fill = (kv: Store, keys: readonly string[]): Promise<unknown> => Promise.all(keys.map((key) => kv.set(key, key)));
const getAll = (kv: Store, keys: readonly string[]): Promise<unknown[]> =>
  Promise.all(keys.map((key) => kv.get(key).catch((error: KvError) => error.reason ?? error.code)));

async function addTenant(endpoints: readonly string[]): Promise<void> {
  await using auth = createAuthClient({ endpoints, requestTimeoutMs: HANG_MS });
  for (const name of ['root', 'app']) await auth.addUser(name, 'secret');
  await auth.addRole('app');
  await auth.grant('app', 'readwrite', 'app/', { prefix: true });
  for (const name of ['root', 'app']) await auth.grantRole(name, name);
  await auth.enable();
}

for (const kind of ['distrokv', 'etcd'] as const) {
  const start = (size: number, flags: readonly string[] = []): Promise<TestCluster | RealEtcd | undefined> =>
    kind === 'etcd' ? RealEtcd.start(size, flags) : TestCluster.start(size, flags);

  describe(`against ${kind}`, () => {
    let shared: TestCluster | RealEtcd | undefined;
    before(async () => void (shared = await start(1)));
    after(() => shared?.[Symbol.asyncDispose]());

    function testStore(title: string, run: (store: Watched) => Promise<void>): void {
      test(title, async (t) =>
        shared === undefined ? t.skip(installHint('etcd')) : run(await watched(t, { endpoints: shared.endpoints })),
      );
    }

    testStore('a lone get leaves at once, and concurrent ones share requests', async ({ kv, requests }) => {
      const keys = keysOf('share/', 70);
      await fill(kv, keys);
      requests();
      for (const key of keys.slice(0, 2)) {
        const lone = kv.get(key);
        assert.deepEqual(requests(), [1]);
        assert.equal(await lone, key);
      }
      assert.deepEqual(await getAll(kv, [...keys, 'absent', 'share/3']), [...keys, undefined, 'share/3']);
      assert.deepEqual(requests(), [1, 32, 32, 7]);
      const fromEvents = keys.slice(0, 20).map((key) => new Promise((resolve) => setImmediate(() => resolve(kv.get(key)))));
      assert.deepEqual(await Promise.all(fromEvents), keys.slice(0, 20));
      assert.deepEqual(requests(), [20]);
      assert.equal(await kv.get('absent'), undefined);
      const loneAgain = kv.get('absent');
      assert.deepEqual(requests(), [1, 1]);
      await loneAgain;
    });

    testStore('entries, past revisions, unreadable values and invalid keys each have their own result', async ({ kv, requests }) => {
      const first = await kv.set('own/a', '1');
      const second = await kv.set('own/a', '{');
      requests();
      const unreadable = kv.space('own/', json());
      const results = await Promise.all([
        kv.get('own/a'),
        kv.entry('own/a'),
        kv.get('own/a', { at: first }),
        unreadable.get('a').catch((error: KvError) => error.code),
      ]);
      assert.deepEqual(results, ['{', { value: '{', revision: second, created: first, version: 2, expires: undefined }, '1', 'unreadable']);
      assert.deepEqual(requests(), [1, 1, 2]);
      assert.deepEqual(await getAll(kv, ['own/a', 'own/a', '', 'own/a']), ['{', '{', 'refused', '{']);
    });

    testStore('a get sees a write that finished while an earlier batch was under way', async (store) => {
      const { kv, batches } = store;
      await kv.set('fresh', 'old');
      const gate = Promise.withResolvers<void>();
      store.gate = gate.promise;
      const early = getAll(kv, ['fresh', 'fresh', 'fresh']);
      await new Promise(setImmediate);
      await batches[0];
      await kv.set('fresh', 'new');
      const late = getAll(kv, ['fresh', 'fresh']);
      gate.resolve();
      assert.deepEqual([await early, await late], [Array(3).fill('old'), Array(2).fill('new')]);
    });

    testStore('a write does not pass the gets that were called before it', async ({ kv, requests }) => {
      await Promise.all([getAll(kv, keysOf('order/', 4)), kv.set('order/1', 'later')]);
      assert.deepEqual(requests(), [1, 3, 'write']);
    });

    testStore('a signal cancels only its own get, before or after the batch has left', async (store) => {
      const { kv, requests } = store;
      await kv.set('signal', 'v');
      requests();
      const gate = Promise.withResolvers<void>();
      store.gate = gate.promise;
      const [unsent, sent, kept] = [new AbortController(), new AbortController(), new AbortController()];
      const lone = kv.get('signal');
      const [first, second, ...others] = [unsent, sent, kept, kept].map(({ signal }) => kv.get('signal', { signal }));
      unsent.abort();
      await assert.rejects(first as Promise<unknown>, { name: 'KvError', code: 'cancelled' });
      await new Promise(setImmediate);
      assert.deepEqual(requests(), [1, 3]);
      sent.abort();
      await assert.rejects(second as Promise<unknown>, { name: 'KvError', code: 'cancelled' });
      gate.resolve();
      assert.deepEqual(await Promise.all([lone, ...others]), ['v', 'v', 'v']);
      for (const { signal } of [unsent, sent, kept]) assert.deepEqual(getEventListeners(signal, 'abort'), []);
    });

    testStore('close waits for the gets that have not left yet', async ({ kv }) => {
      await kv.set('closing', 'v');
      const [values] = await Promise.all([getAll(kv, Array(3).fill('closing')), kv.close()]);
      assert.deepEqual(values, ['v', 'v', 'v']);
    });

    test('a forbidden key fails alone, and stays out of batches until it is permitted', async (t) => {
      await using server = await start(1, ['--bcrypt-cost=4']);
      if (server === undefined) return t.skip(installHint('etcd'));
      const { endpoints } = server;
      await addTenant(endpoints);
      const { kv, requests } = await watched(t, { endpoints, username: 'app', password: 'secret' });
      const permitted = keysOf('app/', 4);
      await fill(kv, permitted);
      requests();
      const [keys, expected] = [
        [...permitted, 'secret'],
        [...permitted, 'permission-denied'],
      ];
      const [values, denial] = await Promise.all([getAll(kv, permitted), kv.get('secret').catch((error: KvError) => error)]);
      assert.deepEqual([values, (denial as KvError).key], [permitted, utf8('secret')]);
      assert.deepEqual(requests(), [1, 4, 1, 1, 1, 1]);
      assert.deepEqual(await getAll(kv, keys), expected);
      assert.deepEqual(requests(), [1, 4]);
      await using root = createAuthClient({ endpoints, username: 'root', password: 'secret', requestTimeoutMs: HANG_MS });
      await root.grant('app', 'read', 'secret');
      assert.equal(await kv.get('secret'), undefined);
      requests();
      assert.deepEqual(await getAll(kv, keys), [...permitted, undefined]);
      assert.deepEqual(requests(), [5]);
    });

    for (const [limit, later] of [
      [10, [8, 8, 8, 8, 1]],
      [1, Array(33).fill(1)],
    ] as const)
      test(`batches shrink to a --max-txn-ops of ${limit}`, async (t) => {
        await using server = await start(1, [`--max-txn-ops=${limit}`]);
        if (server === undefined) return t.skip(installHint('etcd'));
        const { kv, requests } = await watched(t, { endpoints: server.endpoints });
        const keys = keysOf('k', 33);
        await fill(kv, keys);
        assert.deepEqual(await getAll(kv, keys), keys);
        requests();
        assert.deepEqual(await getAll(kv, keys), keys);
        assert.deepEqual(requests(), later);
      });

    test('batches move to another member if theirs is killed', async (t) => {
      await using cluster = await start(3);
      if (cluster === undefined) return t.skip(installHint('etcd'));
      const { kv, requests } = await watched(t, { endpoints: cluster.endpoints });
      const keys = keysOf('k', 65);
      await fill(kv, keys);
      // The client may be using any member.
      for (const member of [0, 1, 2]) {
        requests();
        const killed = cluster.kill(member);
        assert.deepEqual(await getAll(kv, keys), keys);
        assert.deepEqual(
          requests().toSorted((a, b) => Number(a) - Number(b)),
          [1, 32, 32],
        );
        await killed;
        await (cluster instanceof TestCluster ? cluster.startAll() : cluster.restart(member));
      }
    });
  });
}

test('gets are batched only with the option, which must be a boolean', async () => {
  await using server = await TestCluster.start(1);
  const transactions = async (): Promise<number> => {
    const metrics = await (await fetch(`http://${server.endpoint(0)}/metrics`)).text();
    return Number(/^grpc_server_started_total\{.*"Txn".*\} (\d+)/m.exec(metrics)?.[1] ?? 0);
  };
  for (const batchGets of [undefined, false, true]) {
    await using kv = await connect(server.endpoints, { batchGets, requestTimeout: '5m', connectTimeout: '5m' });
    await getAll(kv, keysOf('k', 10));
    assert.equal(await transactions(), batchGets === true ? 1 : 0);
  }
  await assert.rejects(connect(server.endpoints, { batchGets: 'false' as never }), { name: 'TypeError', message: /^batchGets: expected/ });
});

test('a rate limit counts a batch as one request, and a batch that it turns away is not split', async (t) => {
  await using server = await TestCluster.start(1, ['--bcrypt-cost=4', ...STEADY_LEADER]);
  const { endpoints } = server;
  await addTenant(endpoints);
  const { kv, requests, batches } = await watched(t, { endpoints, username: 'app', password: 'secret', requestTimeoutMs: 3000 });
  await using root = createClient({ endpoints, username: 'root', password: 'secret', requestTimeoutMs: HANG_MS });
  await root.setRateLimit('app', { requestsPerSecond: 1, burst: 3 });
  const startMs = performance.now();
  const results = await getAll(kv, keysOf('app/', 1 + 32 * 30));
  const tokens = 3 + (performance.now() - startMs) / 1000;
  assert.deepEqual(requests(), [1, ...Array<number>(30).fill(32)]);
  const served = (await Promise.allSettled(batches)).filter(({ status }) => status === 'fulfilled').length;
  assert.ok(served >= 1 && served <= tokens, `${served} batches were served`);
  assert.equal(results.slice(1).filter((result) => result === undefined).length, 32 * served);
  assert.ok(results.includes('overloaded'));
});

test('the gets of a batch whose response exceeds the size limit are repeated alone, and later gets share requests', async (t) => {
  await using server = await TestCluster.start(1, ['--memory-limit=128MiB']);
  const { kv, requests } = await watched(t, { endpoints: server.endpoints });
  const large = 'v'.repeat(1 << 20);
  await kv.set('large', large);
  requests();
  const values = await getAll(kv, ['absent', 'absent', ...Array<string>(15).fill('large')]);
  assert.deepEqual(
    values.map((value) => value === large || value),
    [undefined, undefined, ...Array<boolean>(15).fill(true)],
  );
  assert.deepEqual(requests(), [1, 16, ...Array<number>(16).fill(1)]);
  await getAll(kv, keysOf('k', 5));
  assert.deepEqual(requests(), [5]);
});

test('on a member that hangs, each get times out, and a batch that nobody waits for is cancelled', async (t) => {
  await using server = await TestCluster.start(1);
  const [hasty, patient] = [
    await watched(t, { endpoints: server.endpoints, requestTimeoutMs: 300 }),
    await watched(t, { endpoints: server.endpoints }),
  ];
  server.process(0).child.kill('SIGSTOP');
  const errors = await Promise.all(keysOf('k', 4).map((key) => hasty.kv.get(key).catch((error: KvError) => error)));
  assert.deepEqual(hasty.requests(), [1, 3]);
  assert.equal(new Set(errors).size, 4);
  for (const error of errors) assert.equal((error as KvError).retryable, true);

  const controllers = keysOf('k', 3).map(() => new AbortController());
  const gets = controllers.map(({ signal }) => assert.rejects(patient.kv.get('k', { signal }), { code: 'cancelled' }));
  await new Promise(setImmediate);
  for (const controller of controllers) controller.abort();
  await Promise.all([...gets, assert.rejects(patient.batches[0] as Promise<unknown>, { code: 'cancelled' })]);
});
