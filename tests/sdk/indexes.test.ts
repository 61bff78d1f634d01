// Indexes against a real etcd, whose transactions have rules of their own, and whose TTLs are leases.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { connect, indexed, json } from '@distrokv/kv';
import { distrokv } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { installHint } from '../support/programs.ts';

interface User {
  readonly email: string;
  readonly tags: readonly string[];
}

test('against etcd, indexes are built, kept, repaired and read serializably, and entries share the lease of their record', async (t) => {
  await using etcd = await RealEtcd.start();
  if (etcd === undefined) return t.skip(installHint('etcd'));
  const client = createClient({ endpoints: etcd.endpoints, requestTimeoutMs: 60_000 });
  t.after(() => client.close());
  await using kv = await connect(client);
  const plain = kv.space('users/', json<User>());
  const user = (email: string, tags = ['a', 'b']): User => ({ email, tags });
  await plain.setMany(Array.from({ length: 120 }, (_, i) => [`${i}`, user(`${i}@`)]));
  await plain.touch('0', '1h');
  const users = indexed(plain, {
    version: 1,
    indexes: { email: { key: ({ email }) => email, unique: true }, tag: { keys: ({ tags }) => tags } },
    rewrite: (old) => ({ ...old, tags: old.tags.map((tag) => tag.toUpperCase()) }),
  });
  await users.migrate();
  await assert.rejects(users.set('new', user('1@')), { kind: 'duplicate', index: 'email' });
  await users.transaction(async (tx) => {
    tx.set('0', user('1@'), { ttl: 'keep' });
    return tx.set('1', user('0@'), { ttl: '2h' });
  });
  for (const prefix of ['x', 'y'])
    await users.update('2', () =>
      user(
        prefix,
        Array.from({ length: 59 }, (_, i) => prefix + i),
      ),
    );
  await users.touch('2', '3h');
  await plain.set('3', user('moved', ['A', 'B']));
  assert.deepEqual(await users.verify({ repair: true }), { records: 120, missing: 1, stale: 1, errors: [] });
  assert.deepEqual((await users.by.email.list({ lte: '1@', reverse: true, limit: 1 }).page()).items, [['0', user('1@')]]);
  for (const id of ['0', '1', '2']) await client.leaseRevoke((await client.get(`users/${id}`)).kvs[0]?.lease ?? 0n);
  assert.deepEqual(await users.verify(), { records: 117, missing: 0, stale: 0, errors: [] });
  assert.equal(await users.clear({ prefix: '11' }), 11);
  assert.equal((await users.by.tag.list({ key: 'A' }).toArray()).length, 106);
  const sparse = users.by.tag.list({ key: 'A', limit: 1, where: ({ email }) => email === '99@' });
  const bounded = await sparse.page(undefined, { scanLimit: 100 });
  assert.deepEqual([bounded.items, (await sparse.page(bounded.cursor)).items[0]?.[0]], [[], '99']);
  const payments = indexed(kv.space('payments/', json<number>()), {
    version: 1,
    indexes: { cents: { key: (cents) => cents, sum: 'number' } },
  });
  await payments.migrate();
  await payments.setMany([
    ['a', 5],
    ['b', 7, { ttl: '1h' }],
  ]);
  assert.deepEqual(await payments.by.cents.totals({ groupBy: 0 }), [{ key: [], count: 2, sum: 12 }]);
  const records = [
    'records',
    'payments/',
    '--index',
    'cents',
    '--gte',
    '6',
    '--command-timeout',
    '60s',
    '--endpoints',
    etcd.endpoints.join(),
  ];
  assert.equal((await promisify(execFile)(process.execPath, [distrokv, ...records])).stdout, '{"key":"b","indexKey":[7],"value":7}\n');

  // Both find the tag free before either writes.
  const [bothHaveRead, attempts] = [Promise.withResolvers<void>(), [] as string[]];
  const takeTag = (id: string): Promise<boolean> =>
    users.transaction(async (tx) => {
      const isFree = (await tx.by.tag.find('sole')) === undefined;
      if (attempts.push(id) === 2) bothHaveRead.resolve();
      await bothHaveRead.promise;
      if (isFree) tx.set(id, user(id, ['sole']), { ttl: '1h' });
      return isFree;
    });
  const taken = await Promise.all(['p', 'q'].map(takeTag));
  assert.deepEqual([taken.filter(Boolean).length, attempts.length, await users.by.tag.count({ key: 'sole' })], [1, 3, 1]);
  await Promise.all(Array.from({ length: 200 }, () => users.update('4', (old) => user(`${old?.email}+`, ['A', 'B', 'C', 'D']))));
  assert.equal((await users.by.email.find(`4@${'+'.repeat(200)}`))?.[0], '4');
  assert.deepEqual([await users.by.tag.count({ key: 'A' }), await users.by.tag.clear({ lte: 'B' })], [106, 106]);
  assert.deepEqual(await users.verify(), { records: 1, missing: 0, stale: 0, errors: [] });
});

test('a start asks etcd for the end of a range only if that is short, because etcd sorts all of it', async (t) => {
  await using etcd = await RealEtcd.start();
  if (etcd === undefined) return t.skip(installHint('etcd'));
  const client = createClient({ endpoints: etcd.endpoints, requestTimeoutMs: 60_000 });
  t.after(() => client.close());
  const get = t.mock.method(client, 'get');
  await using kv = await connect(client);
  const users = indexed(kv.space('users/', json<User>()), { version: 1, indexes: { email: { key: ({ email }) => email } } });
  await users.migrate();
  const reversed: number[] = [];
  for (const [count, photo] of [
    [100, ''],
    [100, 'x'.repeat(500_000)],
    [1100, ''],
  ] as const) {
    for (let first = 0; first < count; first += 50)
      await users.setMany(Array.from({ length: 50 }, (_, i) => [`${first + i}`, { email: `${first + i}@`, tags: [] }]));
    // The first record stays small.
    for (let i = 10; i < 35; i++) await users.set(`${i}`, { email: `${i}@`, tags: [photo] });
    get.mock.resetCalls();
    await users.migrate();
    reversed.push(get.mock.calls.filter((call) => call.arguments[1]?.sort?.descending === true).length);
  }
  assert.deepEqual(reversed, [2, 1, 0]);
  await kv.space('users/', json<User>()).set('imported', { email: 'ada@', tags: [] });
  await users.migrate();
  assert.equal(await users.by.email.count(), 1101);

  const space = kv.space('users/', json<User>());
  const narrowed = { email: { key: ({ email }: User) => (email === 'ada@' ? undefined : email) } };
  await assert.rejects(indexed(space, { version: 2, indexes: narrowed }).migrate(), { kind: 'incomplete' });
  const withSparse = indexed(space, {
    version: 2,
    indexes: { email: { key: ({ email }) => email }, role: { key: ({ tags }) => tags[1] } },
  });
  await withSparse.migrate();
  await space.set('imported', { email: 'ada@', tags: ['', 'admin'] });
  await withSparse.migrate();
  assert.equal(await withSparse.by.role.count(), 1);
});

test('on etcd, a start indexes a record that was appended to a large space, whatever its keys look like', async (t) => {
  await using etcd = await RealEtcd.start();
  if (etcd === undefined) return t.skip(installHint('etcd'));
  const client = createClient({ endpoints: etcd.endpoints, requestTimeoutMs: 60_000 });
  t.after(() => client.close());
  const get = t.mock.method(client, 'get');
  await using kv = await connect(client);
  const shapes: Readonly<Record<string, (i: number) => string>> = {
    numbers: String,
    'a long common prefix': (i) => `${'order/'.repeat(50)}${String(i).padStart(20, '0')}`,
    'one key before its children': (i) => (i === 0 ? 'a' : `a\0${i}`),
    'a few keys far from the rest': (i) => (i < 10 ? `\u{10ffff}${i}` : `a${i}`),
  };
  for (const [name, keyOf] of Object.entries(shapes)) {
    const space = kv.space(`${name}/`, json<{ email?: string }>());
    const users = indexed(space, { version: 1, indexes: { email: { key: ({ email }) => email } } });
    await users.migrate();
    const keys = Array.from({ length: 3000 }, (_, i) => keyOf(i)).sort();
    for (let first = 0; first < keys.length; first += 100) await space.setMany(keys.slice(first, first + 100).map((key) => [key, {}]));
    get.mock.resetCalls();
    await users.migrate();
    assert.ok(get.mock.callCount() <= 40, `${name}: ${get.mock.callCount()} requests`);
    await space.set(keys.at(-32) as string, { email: 'ada@' });
    await users.migrate();
    assert.equal(await users.by.email.count(), 1, name);
  }
});

test('on etcd, the commands refuse to bypass an index, invalidate it on request, and roll a migration back', async (t) => {
  await using etcd = await RealEtcd.start();
  if (etcd === undefined) return t.skip(installHint('etcd'));
  await using kv = await connect(etcd.endpoints, { requestTimeout: '60s' });
  const run = (words: readonly string[], input = ''): Promise<unknown> => {
    const running = promisify(execFile)(process.execPath, [
      distrokv,
      ...words,
      `--endpoints=${etcd.endpoints.join()}`,
      '--command-timeout=60s',
    ]);
    running.child.stdin?.end(input);
    return running;
  };
  const space = kv.space('users/', json<User>());
  const indexes = { email: { key: ({ email }: User) => email, unique: true }, tag: { keys: ({ tags }: User) => tags } };
  const users = indexed(space, { version: 1, indexes });
  await users.migrate();
  await users.setMany(Array.from({ length: 40 }, (_, i) => [`${i}`, { email: `${i}@`, tags: ['a'] }]));
  const valueOf = (email: string): string => JSON.stringify({ email, tags: [] });
  const rows = Array.from({ length: 200 }, (_, i) => JSON.stringify({ key: `users/new${i}`, value: valueOf(`new${i}@`) })).join('\n');
  for (const [words, input] of [[['put', 'users/0', valueOf('edited@')]], [['del', 'users/1']], [['import', '-'], rows]] as const) {
    await assert.rejects(run(words, input), /"users\/" is an indexed space/);
    await run([...words, '--invalidate-indexes'], input);
    await assert.rejects(users.by.email.find('0@'), { kind: 'incomplete' });
    await users.migrate();
  }
  await run(['put', 'other/key', 'value']);
  await indexed(space, { version: 2, indexes: { ...indexes, length: { key: ({ email }) => email.length } } }).migrate();
  await run(['index', 'rollback', 'users/']);
  await users.set('last', { email: 'last@', tags: [] });
  assert.deepEqual(await users.verify(), { records: 240, missing: 0, stale: 0, errors: [] });
});
