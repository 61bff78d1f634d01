// The writes and reads of an indexed space. index-migration.test.ts changes definitions, and the simulator adds concurrency and crashes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32 } from 'node:zlib';
import { fromUtf8, seededRandom } from '@distrokv/base';
import { IndexError, KvError, type Space, bytes, indexed, json, text, tuple } from '@distrokv/kv';
import { CLEAN, INDEXES, type User, bypass, ids, setUpUsers, user } from '../test-support/indexed-users.ts';
import { setUp } from '../test-support/store-fixture.ts';
import { memoryStore } from '../testing/memory-store.ts';

const DUPLICATE = { name: 'IndexError', code: 'conflict', kind: 'duplicate', index: 'email', maybeApplied: false };

test('the stored keys are those of FORMAT.md', async (t) => {
  const { users, admin } = await setUpUsers(t);
  await users.set('ada', user('a', { team: 't', rank: 1, tags: ['x'] }));
  const { kvs } = await admin.get('users.index/', { prefix: true });
  const stored = kvs.map(({ key, value }) => [Buffer.from(key).toString('latin1').slice('users.index/'.length), fromUtf8(value)]);
  const indexes = ['email', 'team', 'tag'].map((name) => ({ name, unique: name === 'email', since: 1, complete: true }));
  const replaced = { version: 0, minVersion: 1, rewriting: false, indexes: [] };
  assert.deepEqual(stored, [
    ['by/email/\x02a\0', 'ada'],
    ['by/tag/\x02x\0\0ada', 'ada'],
    ['by/team/\x02t\0\x21\xbf\xf0\0\0\0\0\0\0\0ada', 'ada'],
    [
      'checked',
      Object.entries(INDEXES)
        .map(([name, index]) => `${name} ${crc32(String('key' in index ? index.key : index.keys))}`)
        .join('\n'),
    ],
    ['state', JSON.stringify({ format: 1, version: 1, minVersion: 1, rewriting: false, indexes, dropping: [], replaced })],
  ]);
});

test('an index has none, one or several entries for a record, and takes every bound', async (t) => {
  const { users } = await setUpUsers(t);
  const { email, team, tag } = users.by;
  await users.setMany([
    ['1', user('ab', { team: 'x', rank: 10, tags: ['a', 'a', 'ab'] })],
    ['2', user('a', { team: 'x', rank: -1, tags: ['a\0', 'é'] })],
    ['3', user('b', { team: 'xy', rank: 2, tags: ['a'] })],
    ['4', user('c')],
  ]);
  assert.deepEqual(
    [await email.find('a').then((pair) => pair?.[0]), await email.find('x'), (await tag.find('a'))?.[0]],
    ['2', undefined, '1'],
  );
  const listings = [
    [email.list(), '2134'],
    [email.list({ prefix: 'a', reverse: true }), '12'],
    [email.list({ gt: 'a', lte: 'b' }), '13'],
    [team.list(), '213'],
    [team.list({ prefix: ['x'] }), '21'],
    [team.list({ prefix: ['x'], gte: ['x', 0] }), '1'],
    [tag.list({ key: 'a' }), '13'],
    [tag.list({ gt: 'a', lt: 'é' }), '21'],
    [tag.list({ lte: 'a', reverse: true, limit: 1 }), '3'],
    [tag.list({ key: 'a', gt: 'a' }), ''],
  ] as const;
  for (const [listing, wanted] of listings) assert.equal(await ids(listing), wanted);
  await assert.rejects(email.find(undefined as never), TypeError);
  await assert.rejects(tag.list({ key: undefined as never }).toArray(), TypeError);
  const first = await tag.list({ limit: 1 }).page();
  await users.delete('3');
  assert.equal((await tag.list({ limit: 1 }).page(first.cursor)).items[0]?.[0], '2');
  assert.equal(await ids(tag.list({ key: 'a', at: first.revision })), '13');
});

test('every write rejects a duplicate as a whole, and records can exchange their keys', async (t) => {
  const { kv, users } = await setUpUsers(t);
  const revision = await users.setMany([['1', user('a')], ['2', user('b')]]); // prettier-ignore
  const again = indexed(kv.space('users/', json<User>()), { version: 1, indexes: INDEXES });
  for (const write of [
    () => users.set('3', user('a')),
    () => users.update('2', () => user('a')),
    () => users.setMany([['3', user('c')], ['4', user('c')]]), // prettier-ignore
    () => users.setMany([['1', user('a')], ['2', user('a')]]), // prettier-ignore
    () =>
      kv.transaction(async (tx) => {
        tx.set('other', '');
        return tx.in(users).set('3', user('b'));
      }),
    () =>
      users.transaction(async (tx) => {
        tx.set('3', user('c'));
        return tx.in(again).set('4', user('c'));
      }),
  ])
    await assert.rejects(write, DUPLICATE);
  assert.equal((await kv.keys({ lt: 'a' }).page()).revision, revision);
  const error: unknown = await users.set('3', user('a')).catch((thrown: unknown) => thrown);
  assert.ok(error instanceof IndexError && error instanceof KvError && fromUtf8(error.key as Uint8Array) === 'users/1');
  await users.transaction(async (tx) => {
    tx.set('1', user('b'));
    return tx.set('2', user('a'));
  });
  assert.equal(await ids(users.by.email.list()), '21');
  const results = await Promise.allSettled(['5', '6', '7'].map((id) => users.set(id, user('new'))));
  assert.equal(results.filter(({ status }) => status === 'fulfilled').length, 1);
  assert.deepEqual(await users.verify(), { ...CLEAN, records: 3 });
});

test('a transaction writes all entries of a record that others create and delete while it commits', async (t) => {
  let afterNextCall: (() => Promise<unknown>) | undefined;
  const { users } = await setUpUsers(t, async (_path, send) => {
    const then = afterNextCall;
    afterNextCall = undefined;
    const response = await send();
    await then?.();
    return response;
  });
  let runs = 0;
  await users.transaction(async (tx) => {
    assert.equal(await tx.get('1'), undefined);
    tx.set('1', user('a'));
    if (++runs > 1) return;
    await users.set('1', user('a'));
    afterNextCall = () => users.delete('1');
  });
  assert.equal(await ids(users.by.email.list()), '1');
});

test('conditions, claims and the order of calls hold as in a plain space', async (t) => {
  const { kv, users } = await setUpUsers(t);
  const [revision] = await Promise.all([users.set('1', user('a')), users.delete('1'), users.update('1', (old) => user(old ? 'b' : 'c'))]);
  assert.equal((await users.get('1'))?.email, 'c');
  const failed = { name: 'KvError', code: 'conflict' };
  await assert.rejects(users.set('1', user('d'), { ifAbsent: true }), failed);
  await assert.rejects(users.delete('1', { ifRevision: revision }), failed);
  const holding = await kv.lock('lock');
  await kv.clear({ prefix: 'lock/' });
  for (const write of [users.set('1', user('d'), { holding }), users.clear({}, { holding }), users.clear({ lt: '2' }, { holding })].map(
    (each) => assert.rejects(each, { code: 'lost' }),
  ))
    await write;
  assert.deepEqual([await users.delete('2'), await users.touch('2', '1h'), await users.delete('1')], [false, false, true]);
});

test('an index is computed from the value as it is read', async (t) => {
  const { kv } = await setUp(t);
  const trimmed = { encode: (value: string) => text.encode(value), decode: (stored: Uint8Array) => text.decode(stored).trim() };
  const words = indexed(kv.space('words/', trimmed, tuple<[number]>()), { version: 1, indexes: { word: { key: (word) => word } } });
  await words.migrate();
  await words.set([1], ' a ');
  assert.deepEqual(await words.by.word.find('a'), [[1], 'a']);
});

test('entries expire with their record, whichever call set or kept its TTL', async (t) => {
  const { users, advance, count, now, until } = await setUpUsers(t);
  await users.set('set', user('a'), { ttl: '10s' });
  await users.set('kept', user('b'), { ttl: '10s' });
  await users.set('date', user('c'), { ttl: new Date(now() + 10_000) });
  await users.set('touched', user('d'));
  await users.set('longer', user('e'), { ttl: '2s' });
  await users.set('forever', user('f'), { ttl: '2s' });
  await advance(1000);
  await users.update('kept', () => user('b2'));
  await users.transaction(async (tx) => tx.set('date', user('c2'), { ttl: 'keep' }));
  await users.touch('touched', '9s');
  await users.touch('longer', '9s');
  await users.set('forever', user('f'));
  await advance(7000);
  assert.equal(await ids(users.by.email.list()), 'setkeptdatetouchedlongerforever');
  await until(async () => (await users.get('set')) === undefined);
  await users.set('heir', user('a'));
  await advance(5000);
  assert.deepEqual([await ids(users.by.email.list()), await count('users.index/by/')], ['heirforever', 2]);
});

test('clear deletes the entries, and what cannot keep an index is rejected with a reason', async (t) => {
  const { kv, users, count } = await setUpUsers(t);
  for (let i = 100; i < 300; i++) await users.set(`${i}`, user(`${i}`));
  assert.deepEqual([await users.clear({ lt: '110' }), await count('users.index/by/')], [10, 190]);
  await assert.rejects(users.clear({ gte: '1' }), { code: 'too-large', message: /each entry .* is an operation too/ });
  assert.deepEqual([await users.clear({}), await count('users.index/by/')], [190, 0]);
  const tags = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => prefix + i);
  await assert.rejects(users.set('1', user('a', { tags: tags('a', 60) })), {
    code: 'too-large',
    message: /"users\/1" needs 61 index entries/,
  });
  for (const prefix of ['a', 'b'])
    await users.set('1', user(prefix, { tags: tags(prefix, 59) }), { ttl: prefix === 'a' ? undefined : 'keep' });
  const asPlain: Space<User> = users;
  await assert.rejects(asPlain.increment('1'), { name: 'TypeError', message: /^increment: .* call update/ });
  await assert.rejects(
    asPlain.transaction(async (tx) => tx.increment('1')),
    TypeError,
  );
  await assert.rejects(users.set('2', user('c', { tags: 'abc' as never })), { name: 'TypeError', message: /^index tag: / });
  assert.throws(() => asPlain.space('inner/', text), TypeError);
  const key = (): string => '';
  for (const indexes of [{ 'a/b': { key } }, { a: {} }, { a: { key, keys: key } }, { a: { key, uniqe: true } }, undefined])
    assert.throws(() => indexed(users, { version: 1, indexes: indexes as never }), TypeError);
  assert.throws(() => indexed(kv, { version: 1, indexes: {} }), TypeError);
  assert.throws(() => indexed(users, { version: 0, indexes: {} }), TypeError);
});

test('reads skip the entries that other writers have made stale, and verify repairs the index', async (t) => {
  const { kv, users, force, advance } = await setUpUsers(t);
  for (const id of ['1', '2', '3', '4']) await users.set(id, user(id), { ttl: id === '4' ? '5s' : undefined });
  await force('1', undefined);
  await force('2', user('moved'));
  await bypass(kv, (tx) => tx.set('users/4', JSON.stringify(user('4')), { ttl: '1h' }));
  await force('5', user('3'));
  await force('6', 'not JSON');
  assert.deepEqual([await users.by.email.find('2'), (await users.by.email.list({ limit: 1 }).page()).items[0]?.[0]], [undefined, '3']);
  const summary = async (repair: boolean): Promise<unknown> => {
    const { missing, stale, errors } = await users.verify({ repair });
    return [missing, stale, errors.map(({ code }) => code)];
  };
  assert.deepEqual(await summary(false), [3, 2, ['unreadable']]);
  assert.deepEqual(await summary(true), [3, 2, ['unreadable', 'conflict']]);
  await users.delete('5');
  await users.set('6', user('1'));
  await advance(10_000);
  assert.deepEqual([await users.verify(), await ids(users.by.email.list())], [{ ...CLEAN, records: 4 }, '6342']);
  await force('3', 'not JSON');
  await assert.rejects(users.by.email.find('3'), { code: 'unreadable' });
  assert.equal(await ids(users.by.email.list({ onUnreadable: () => undefined })), '642');
});

test('the fast paths of an embedded store agree with a model', async () => {
  await using kv = await memoryStore();
  const plain = kv.space('users/', json<User>());
  const users = indexed(plain, { version: 1, indexes: INDEXES });
  await users.migrate();
  const [random, model] = [seededRandom(1), new Map<string, string>()];
  const holder = (email: string): string | undefined => [...model].find(([, each]) => each === email)?.[0];
  const list = async (): Promise<void> => {
    const { items, revision } = await users.by.email.list().page();
    const stored = await plain.list({ at: revision }).toArray();
    assert.deepEqual(
      items,
      stored.sort(([, a], [, b]) => a.email.localeCompare(b.email)),
    );
  };
  for (let i = 0; i < 200; i++) {
    const [id, email] = [`${random.below(6)}`, `${random.below(9)}`];
    assert.equal((await users.by.email.find(email))?.[0], holder(email));
    if (random.chance(0.2))
      await (random.chance(0.5) ? users.delete(id) : bypass(kv, (tx) => tx.delete(`users/${id}`))).then(() => model.delete(id));
    else if ((holder(email) ?? id) !== id) await assert.rejects(users.set(id, user(email)), DUPLICATE);
    else await Promise.all([list(), users.set(id, user(email)).then(() => model.set(id, email)), list()]);
  }
  await users.set('ttl', user('old'), { ttl: '5s' });
  await users.update('ttl', () => user('new'));
  const revision = (await users.entry('ttl')).revision;
  await users.update('ttl', () => user('new', { rank: 1 }));
  assert.equal((await users.by.email.find('new', { at: revision }))?.[1].rank, 0);
  await kv.clock.advance('8s');
  assert.deepEqual(
    [await users.get('ttl'), await kv.space('users.index/by/email/', bytes, tuple()).count({ prefix: ['new'] })],
    [undefined, 0],
  );
  await indexed(plain, { version: 2, indexes: {} }).migrate();
  await assert.rejects(users.by.email.find('1'), { kind: 'outdated', index: 'email' });
});
