// What building, verifying and dropping an index cost in requests, and that their shortcuts hold beside other writers.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { createClient, type etcdserverpb as pb } from '@distrokv/client';
import { indexed, json, rollBack, storeOn } from '@distrokv/kv';
import { OwnChannel } from '@distrokv/server';
import { CLEAN, INDEXES, type User, user } from '../test-support/indexed-users.ts';
import { clientEnv, createTestEnvironment, startMember } from '../testing/memory-member.ts';

/** Runs after each request of the store, and before the store gets the response. */
type Observer = (method: string, request: unknown, response: unknown) => unknown;

/** Returns a space with records and no indexes yet, whose store reads from the member's memory as an embedded one does. */
async function setUpRecords(t: TestContext, count: number) {
  const testEnv = createTestEnvironment();
  const { time, host } = testEnv;
  const server = await startMember(testEnv);
  await time.until(server.ready);
  const env = clientEnv(testEnv);
  const hooks: { onResponse?: Observer } = {};
  const channel = new OwnChannel('memory', () => server);
  const send = channel.unary.bind(channel);
  channel.unary = async (method, request, options) => {
    const response = await send(method, request, options);
    await hooks.onResponse?.(method.path.split('/').at(-1) ?? '', request, response);
    return response;
  };
  const client = createClient({ endpoints: ['memory'], env, channelTo: () => channel });
  const otherClient = createClient({ endpoints: ['memory'], env, channelTo: (name) => new OwnChannel(name, () => server) });
  host.stay?.begin();
  t.after(async () => {
    await Promise.all([client.close(), otherClient.close()]);
    await time.until(server.stop({ graceMs: 0 }));
    time.close();
    host.stay?.end();
  });

  const kv = storeOn(client, { env, close: async () => {}, peek: (key, end) => server.peek(key, end) });
  const otherKv = storeOn(otherClient, { env, close: async () => {} });
  const definition = { version: 1, indexes: INDEXES };
  const records = Array.from({ length: count }, (_, i): [string, User] => [`${1000 + i}`, user(`${i}@`, { team: 't', rank: i })]);
  await time.until(kv.space('users/', json<User>()).setMany(records));
  return {
    kv,
    hooks,
    users: indexed(kv.space('users/', json<User>()), definition),
    other: indexed(otherKv.space('users/', json<User>()), definition),
    until: <A>(work: Promise<A>): Promise<A> => time.until(work),
  };
}

function isPageFrom(key: string, method: string, response: unknown): boolean {
  const first = method === 'Range' ? (response as pb.RangeResponse).kvs[0] : undefined;
  return first !== undefined && fromUtf8(first.key) === key;
}

test('a backfill writes its entries in bulk', async (t) => {
  const { users, hooks, until } = await setUpRecords(t, 400);
  let entries = 0;
  hooks.onResponse = (method, _request, response) => {
    const written = method === 'Write' ? (response as { results: unknown[] }).results.length : 0;
    // A single key is the migrator's own.
    if (written > 1) entries += written;
  };
  await until(users.migrate());
  assert.equal(entries, 800);
});

test('a backfill adds no entry for a record that was changed or deleted after it was read', async (t) => {
  const { users, other, hooks, until } = await setUpRecords(t, 200);
  hooks.onResponse = async (method, _request, response) => {
    if (!isPageFrom('users/1100', method, response)) return;
    await other.delete('1120');
    await other.set('1190', user('changed@'));
  };
  await until(users.migrate());
  delete hooks.onResponse;
  assert.deepEqual(await until(users.verify()), { ...CLEAN, records: 199 });
  assert.equal(await until(users.by.team.count()), 198);
});

test('verify asks only for the entries that have changed since its revision', async (t) => {
  const { users, other, hooks, until } = await setUpRecords(t, 200);
  await until(users.migrate());
  let lookups = 0;
  let listedEntries = 0;
  hooks.onResponse = async (method, _request, response) => {
    if (method === 'Txn') lookups += (response as pb.TxnResponse).responses.length;
    if (method === 'Range') listedEntries += (response as pb.RangeResponse).kvs.filter(({ key }) => fromUtf8(key).includes('/by/')).length;
    if (!isPageFrom('users/1000', method, response)) return;
    // Two entries disappear, and one of them comes back for another record.
    await other.delete('1150');
    await other.set('new', user('150@'));
  };
  assert.deepEqual(await until(users.verify()), { ...CLEAN, records: 200 });
  assert.deepEqual({ lookups, listedEntries }, { lookups: 2, listedEntries: 0 });
});

test('a rollback deletes a bounded number of entries in each revision', async (t) => {
  const { kv, users, hooks, until } = await setUpRecords(t, 2200);
  await until(users.migrate());
  const deleted: number[] = [];
  hooks.onResponse = (method, _request, response) => {
    for (const { response: op } of method === 'Txn' ? (response as pb.TxnResponse).responses : [])
      if (op?.case === 'responseDeleteRange' && op.value.deleted > 0) deleted.push(op.value.deleted);
  };
  await until(rollBack(kv, utf8('users/')));
  assert.deepEqual(deleted, [100, 2000, 100, 100, 2000, 100]);
});
