// The gets of a transaction that start together share a request, and otherwise behave like separate ones.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type KvError, connect, createAuthClient } from '../index.ts';
import { startRealServer } from '../test-support/real-server.ts';
import { setUp } from '../test-support/store-fixture.ts';

const keysUpTo = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`);

test('each round of concurrent gets takes one request for 128 keys, and a lone get a plain read', async (t) => {
  const methods: string[] = [];
  const { kv } = await setUp(t, (path, send) => {
    methods.push(path.slice(path.lastIndexOf('/') + 1));
    return send();
  });
  const keys = keysUpTo(100);
  await kv.setMany(keys.map((key, i) => [key, `k${i + 1}`]));
  methods.length = 0;
  const twoSteps = await kv.transaction((tx) => Promise.all(keys.map(async (key) => tx.get((await tx.get(key)) ?? ''))));
  assert.deepEqual(twoSteps, [...keysUpTo(101).slice(2), undefined]);
  assert.deepEqual(methods.splice(0), ['Txn', 'Txn']);
  await kv.transaction((tx) => Promise.all(keysUpTo(300).map((key) => tx.get(key))));
  assert.deepEqual(methods.splice(0), ['Txn', 'Txn', 'Txn']);
  await kv.transaction((tx) => tx.get('k1'));
  assert.deepEqual(methods, ['Range']);
});

test('shared gets see one revision, and a change of any of their keys is a conflict', async (t) => {
  const { kv, admin } = await setUp(t);
  for (const changed of ['a', 'b', 'absent']) {
    await kv.setMany(['a', 'b'].map((key) => [key, 'old']));
    const seen: unknown[] = [];
    await kv.transaction(async (tx) => {
      const readAll = (): Promise<unknown[]> => Promise.all(['a', 'b', 'absent', 'a'].map((key) => tx.get(key)));
      const before = await readAll();
      if (seen.push(before) === 1) await admin.put(changed, 'new');
      assert.deepEqual(await readAll(), before);
      tx.set('result', '');
    });
    assert.equal(seen.length, 2, changed);
  }
});

test('a denied key fails only its own get, wherever it stands', async (t) => {
  const server = await startRealServer();
  t.after(() => server.close());
  await using auth = createAuthClient({ endpoints: [server.endpoint], requestTimeoutMs: 60_000 });
  for (const name of ['root', 'ada']) {
    await auth.addUser(name, 'secret');
    await auth.addRole(name);
    await auth.grantRole(name, name);
  }
  await auth.grant('ada', 'readwrite', 'own/', { prefix: true });
  await auth.enable();
  await using kv = await connect(server.endpoint, { user: 'ada', password: 'secret', connectTimeout: '60s', requestTimeout: '60s' });
  await kv.set('own/a', 'mine');
  const wanted = (key: string): string => (key.startsWith('own/') ? 'mine' : 'permission-denied');
  for (const rounds of [[['x', 'y', 'own/a']], [['own/a', 'x', 'own/a']], [['x'], ['own/a'], ['x', 'own/a']]])
    await kv.transaction(async (tx) => {
      for (const keys of rounds)
        assert.deepEqual(await Promise.all(keys.map((key) => tx.get(key).catch((error: KvError) => error.reason))), keys.map(wanted));
      tx.set('own/b', 'written');
    });
  for (const keys of ['x own/a', 'own/a x', 'x y own/a'].map((list) => list.split(' '))) {
    await kv.transaction(async (tx) => {
      try {
        await Promise.all(keys.map((key) => tx.get(key)));
      } catch {
        tx.set('own/b', keys.join());
      }
    });
    assert.equal(await kv.get('own/b'), keys.join());
  }
  for (const isLate of [true, false]) {
    const writing = kv.transaction(async (tx) => {
      const denied = tx.get('x');
      const listed = tx.list({ prefix: 'own/' }).then(() => isLate && tx.set('own/late', 'written'));
      await Promise.all([denied, listed]).catch(() => tx.set('own/c', 'caught'));
    });
    await (isLate ? assert.rejects(writing, /await every read/) : writing);
    assert.deepEqual(await kv.getMany(['own/c', 'own/late']), [isLate ? undefined : 'caught', undefined]);
  }
});
