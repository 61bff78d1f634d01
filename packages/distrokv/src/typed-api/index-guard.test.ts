// The server refuses the writes that would bypass an index. cli/src/indexes/indexes.test.ts has the commands, and the simulator adds a cluster.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/client';
import { indexed, json, text } from '@distrokv/kv';
import { CLEAN, INDEXES, type User, setUpUsers, user } from '../test-support/indexed-users.ts';
import { setUp } from '../test-support/store-fixture.ts';
import { memoryStore } from '../testing/memory-store.ts';

const INDEXED = { code: 'refused', reason: 'indexed', maybeApplied: false, retryable: false, message: /"users\/"/ };
const BYPASSES = { status: 'failed-precondition', message: /write bypasses an index: "users\/" is an indexed space/ };

const put = (key: string): pb.RequestOp => ({ request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8(key) }) } });

test('each write of a plain space is refused, and changes nothing', async (t) => {
  const { kv, users, plain } = await setUpUsers(t);
  const revision = await users.set('a', user('a'));
  for (const write of [
    () => plain.set('b', user('b')),
    () => plain.set('b', user('b'), { ttl: '1h' }),
    () => plain.set('a', user('b'), { ifRevision: revision }),
    () => plain.setMany([['b', user('b')]]),
    () => plain.update('a', () => user('b')),
    () => plain.touch('a', '1h'),
    () => plain.delete('a'),
    () => plain.clear({}),
    () => plain.transaction(async (tx) => tx.set('b', user('b'))),
    () => kv.increment('users/count'),
    () => kv.set('users/nested/deeply', ''),
  ])
    await assert.rejects(write(), INDEXED, String(write));
  assert.deepEqual([await users.verify(), (await users.entry('a')).revision], [{ ...CLEAN, records: 1 }, revision]);
});

test('a transaction cannot mix the plain handle of a space with its indexed one', async (t) => {
  const { users, plain } = await setUpUsers(t);
  for (const use of ['read', 'write'])
    await assert.rejects(
      users.transaction(async (tx) => {
        await (use === 'read' ? tx.by.email.find('a') : tx.set('a', user('a')));
        tx.in(plain).set('b', user('a'));
      }),
      INDEXED,
    );
});

test('the etcd API cannot change a record or an entry, in any branch of a transaction', async (t) => {
  const { users, admin } = await setUpUsers(t);
  await users.set('a', user('a'));
  const nested: pb.RequestOp = { request: { case: 'requestTxn', value: pb.TxnRequest.create({ success: [put('users/b')] }) } };
  for (const write of [
    () => admin.put('users/b', ''),
    () => admin.delete('users/a'),
    () => admin.delete('users/', { prefix: true }),
    () => admin.delete('users/b', { fromKey: true }),
    () => admin.delete('users.index/by/', { prefix: true }),
    () => admin.delete('a', { rangeEnd: 'users.index/by/f' }),
    () => admin.txn({ success: [put('other'), put('users/b')] }),
    () => admin.txn({ compare: [pb.Compare.create({ key: utf8('users/a') })], failure: [put('users/b')] }),
    () => admin.txn({ success: [nested] }),
  ])
    await assert.rejects(write(), BYPASSES, String(write));
  assert.deepEqual(await users.verify(), { ...CLEAN, records: 1 });
});

const REDEFINES = { message: /only the application's migrate may write the definition of the indexes of "users\/"/ };
const STATE = 'users.index/state';

test('the definition cannot be edited or deleted by hand, even with a compare of its revision', async (t) => {
  const { kv, users, admin } = await setUpUsers(t);
  await users.set('a', user('a'));
  const { revision, value = '' } = await kv.entry(STATE);
  const deletion: pb.RequestOp = { request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key: utf8(STATE) }) } };
  for (const write of [
    () => admin.put(STATE, ''),
    () => kv.set(STATE, '{}', { ifRevision: revision }),
    () => kv.set(STATE, value, { ifRevision: revision, ttl: '1s' }),
    () => kv.update(STATE, () => '{}'),
    () => kv.touch(STATE, '1s'),
    () => admin.delete(STATE),
    () => kv.delete(STATE, { ifRevision: revision }),
    () => admin.delete('users.index/s', { prefix: true }),
    () => admin.delete(STATE, { fromKey: true }),
    () => admin.delete('users.index/by/f', { rangeEnd: 'users0' }),
    () => admin.txn({ success: [deletion, put('users/b')] }),
    () => admin.txn({ compare: [pb.Compare.create({ key: utf8(STATE) })], failure: [deletion] }),
    () => admin.txn({ success: [{ request: { case: 'requestTxn', value: pb.TxnRequest.create({ success: [deletion] }) } }] }),
  ])
    await assert.rejects(write(), REDEFINES, String(write));
  assert.deepEqual([await users.verify(), (await kv.entry(STATE)).revision], [{ ...CLEAN, records: 1 }, revision]);
});

test('a definition that was deleted with its indexes cannot be put back', async (t) => {
  const { kv, users, plain, admin } = await setUpUsers(t);
  const definition = (await kv.get(STATE)) ?? '';
  await admin.delete('users.index/', { prefix: true });
  await plain.set('a', user('a'));
  for (const write of [
    () => admin.put(STATE, definition),
    () => kv.set(STATE, definition, { ifAbsent: true }),
    () => kv.set(STATE, definition, { ttl: '1h' }),
    () => kv.setMany([[STATE, definition]]),
  ])
    await assert.rejects(write(), REDEFINES, String(write));
  await assert.rejects(users.by.email.find('a'), { kind: 'incomplete' });
  await kv.set(STATE, 'a value that defines no index');
});

test('neighbors, expiry and the deletion of a whole space pass, also after a restart', async (t) => {
  const { kv, users, plain, admin, advance, count, restart } = await setUpUsers(t);
  await users.set('a', user('a'), { ttl: '5s' });
  await restart('kept');
  await assert.rejects(plain.set('b', user('b')), INDEXED);
  for (const key of ['users', 'users0', 'users.json', 'users2/a', 'app/users/a']) await kv.set(key, '');
  await advance(10_000);
  assert.deepEqual([await count('users/'), await count('users.index/by/')], [0, 0]);
  // A deletion of this many keys is finished in the background.
  for (let first = 0; first < 3000; first += 60)
    await users.setMany(Array.from({ length: 60 }, (_, i) => [`${first + i}`, user(`${first + i}@`)]));
  await admin.delete('users', { prefix: true });
  await plain.set('b', user('b'));
});

test('a space without indexes stays open, and one without a definition is open again', async (t) => {
  const { kv, admin } = await setUp(t);
  const plain = kv.space('users/', json<User>());
  await indexed(plain, { version: 1, indexes: {} }).migrate();
  await plain.set('a', user('a'));
  const users = indexed(plain, { version: 2, upgradesFrom: 0, indexes: INDEXES });
  await users.migrate();
  await admin.delete('users.index/', { prefix: true });
  await plain.set('a', user('b'));
  await assert.rejects(users.by.email.find('b'), { kind: 'incomplete' });
  await users.migrate();
  assert.deepEqual(await users.verify(), { ...CLEAN, records: 1 });
});

test('a plain write that races with the first migration of an embedded store is indexed or refused', async () => {
  await using kv = await memoryStore();
  for (let round = 0; round < 20; round++) {
    const plain = kv.space(`round${round}/`, text);
    const records = indexed(plain, { version: 1, indexes: { value: { key: (value) => value } } });
    let written = 0;
    const write = async (writer: number): Promise<void> => {
      for (let i = 0; i < 1000; i++, written++) await plain.set(`${-i}/${writer}`, 'x');
    };
    const writers = Array.from({ length: 1 + round }, (_, writer) => assert.rejects(write(writer), { reason: 'indexed' }));
    await Promise.all([records.migrate(), ...writers]);
    assert.deepEqual([await records.verify(), await records.by.value.count()], [{ ...CLEAN, records: written }, written]);
  }
});
