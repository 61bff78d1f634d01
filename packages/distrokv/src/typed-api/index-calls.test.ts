// The calls of an index beyond `find` and `list`: reads in a transaction, `count`, `clear`, and updates that share a commit.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, seededRandom } from '@distrokv/base';
import type { etcdserverpb as pb } from '@distrokv/client';
import { IndexError, type IndexedTransaction, type KvError, indexed, json } from '@distrokv/kv';
import { z } from 'zod';
import { CLEAN, INDEXES, type User, ids, setUpUsers, user } from '../test-support/indexed-users.ts';
import { setUp, track } from '../test-support/store-fixture.ts';
import { memoryStore } from '../testing/memory-store.ts';

type Tx = IndexedTransaction<User, string, typeof INDEXES>;

const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i);
const member = (id: string, rank: number, team = 't'): [string, User] => [id, user(id, { team, rank })];

test('concurrent transactions that look for an overlap by an index of dates book a room once', async () => {
  await using kv = await memoryStore();
  const Booking = z.object({ room: z.string(), start: z.coerce.date(), end: z.coerce.date() });
  const bookings = indexed(kv.space('bookings/', json(Booking)), {
    version: 1,
    indexes: { slot: { key: ({ room, end }) => [room, end] } },
  });
  await bookings.migrate();
  const book = (room: string, hour: number, i: number): Promise<boolean> =>
    kv.transaction(async (root) => {
      const [tx, start, end] = [root.in(bookings), new Date(hour * 3_600_000), new Date((hour + 2) * 3_600_000)];
      const [next] = await tx.by.slot.list({ prefix: [room], gt: [room, start], limit: 1 });
      if (next !== undefined && next[1].start < end) return false;
      tx.set(`${room}${i}`, { room, start, end });
      return true;
    });
  const booked = await Promise.all(['a', 'b'].flatMap((room) => numbers(4).map((i) => book(room, i % 2, i))));
  assert.deepEqual([booked.filter(Boolean).length, await bookings.count()], [2, 2]);
});

test('a transaction runs again exactly if another writer changes what it has read by an index', async (t) => {
  const { users, force } = await setUpUsers(t);
  const cases: readonly (readonly [name: string, runs: number, write: () => Promise<unknown>])[] = [
    ['an insertion', 2, () => users.set(...member('new', 3))],
    ['a move into the range', 2, () => users.set(...member('far', 3))],
    ['a stale entry that becomes right', 2, () => users.set(...member('stale', 3))],
    ['a move out of the range', 2, () => users.set(...member('a', 2, 'other'))],
    ['a deletion', 2, () => users.delete('b')],
    ['a change to a field that is not indexed', 2, () => users.update('a', (old) => ({ ...(old as User), note: '' }))],
    ['an insertion beyond the limit', 1, () => users.set(...member('new', 5))],
    ['a deletion beyond the limit', 1, () => users.delete('far')],
    ['an insertion outside the bounds', 1, () => users.set(...member('new', 3, 'other'))],
  ];
  for (const reverse of [false, true])
    for (const [name, wanted, write] of cases) {
      await users.clear({});
      await users.setMany([member('a', 2), member('stale', 3), member('b', 4), member('far', reverse ? 0 : 6)]);
      await force('stale', undefined);
      let runs = 0;
      await users.transaction(async (tx) => {
        await tx.by.team.list({ prefix: ['t'], limit: 2, reverse });
        if (++runs === 1) await (reverse && name === 'an insertion beyond the limit' ? users.set(...member('new', 1)) : write());
        tx.set('result', user('result'));
      });
      assert.equal(runs, wanted, name);
    }
});

test('a transaction reads an index at its revision, and only while the index exists', async (t) => {
  const { kv, users, plain } = await setUpUsers(t);
  await users.transaction(async (tx) => {
    await tx.get('a');
    await users.set(...member('a', 1));
    assert.equal(await tx.by.email.find('a'), undefined);
  });
  const next = indexed(plain, { version: 2, indexes: { email: INDEXES.email, rank: { key: ({ rank }) => rank } } });
  await assert.rejects(
    next.transaction((tx) => tx.by.rank.find(1)),
    { kind: 'incomplete' },
  );
  const missingThePhantom = kv.transaction(async (tx) => {
    await tx.in(users).by.team.list();
    await next.migrate();
    await next.set(...member('b', 2));
    tx.set('result', '');
  });
  await assert.rejects(missingThePhantom, { kind: 'outdated', index: 'team' });
});

test('a transaction reads an index as it will be after the commit', async (t) => {
  const { users, plain } = await setUpUsers(t);
  const again = indexed(plain, { version: 1, indexes: INDEXES });
  const random = seededRandom(1);
  const tag = (): string => 'abcd'.charAt(random.below(4));
  for (let round = 0; round < 25; round++) {
    const options = { gte: tag(), limit: random.below(7), reverse: random.chance(0.5) };
    const seen = await users.transaction(async (tx) => {
      for (const handle of [tx, tx, tx.in(again)] satisfies Tx[]) {
        const id = `${random.below(8)}`;
        if (random.chance(0.3)) handle.delete(id);
        else handle.set(id, user(id, { rank: round, tags: [tag(), tag()] }));
      }
      return [await tx.by.tag.list(options), await tx.by.tag.find(options.gte)];
    });
    assert.deepEqual(seen, [await users.by.tag.list(options).toArray(), await users.by.tag.find(options.gte)], `round ${round}`);
  }
});

test('a date is the same index key as its time, and an invalid one is rejected', async (t) => {
  const { kv } = await setUp(t);
  const events = indexed(kv.space('events/', json<number | string>()), { version: 1, indexes: { at: { key: (at) => new Date(at) } } });
  await events.migrate();
  await events.setMany([['late', 10], ['early', -1], ['middle', 9]]); // prettier-ignore
  assert.deepEqual(await events.by.at.list({ lt: new Date(10) }).toArray(), [['early', -1], ['middle', 9]]); // prettier-ignore
  assert.deepEqual(await events.by.at.find(10 as never), ['late', 10]);
  await assert.rejects(events.set('never', 'soon'), { name: 'TypeError', message: /^index at: .* the date is invalid/ });
});

test('a long count is left to the server, unless an entry expires', async (t) => {
  let fetched = 0;
  const { users, plain, until } = await setUpUsers(t, async (_path, send) => {
    const response = (await send()) as { readonly kvs?: readonly unknown[] };
    fetched += response.kvs?.length ?? 0;
    return response;
  });
  for (const i of numbers(10)) await users.setMany(numbers(30).map((j) => member(`${i}.${j}`, j)));
  fetched = 0;
  assert.deepEqual([await users.by.team.count(), fetched], [300, 100]);
  await users.set(...member('last', 99), { ttl: '5s' });
  assert.equal(await users.by.team.count(), 301);
  await until(async () => (await users.get('last')) === undefined);
  assert.equal(await users.by.team.count(), 300);
  await assert.rejects(indexed(plain, { version: 1, indexes: { team: { ...INDEXES.team, unique: true } } }).by.team.count(), IndexError);
});

test('verify reads no record twice if all is well, and goes on when its revision is compacted', async (t) => {
  let onRange = (_key: string): Promise<unknown> | undefined => undefined;
  const { users, admin, force } = await setUpUsers(t, async (path, send, request) => {
    if (path.endsWith('/Range') && !(request as pb.RangeRequest).countOnly) await onRange(fromUtf8((request as pb.RangeRequest).key));
    return send();
  });
  for (const i of numbers(5)) await users.setMany(numbers(30).map((j) => member(`${i}.${j}`, j)));
  // A record that has been compared is deleted before the second page is read.
  let deleted = 0;
  onRange = (key) => {
    assert.ok(!key.startsWith('users.index/by/'));
    return key.startsWith('users/3') ? users.delete(`0.${deleted++}`) : undefined;
  };
  assert.deepEqual([await users.verify(), deleted], [{ ...CLEAN, records: 150 }, 1]);
  await force('2.2', undefined);
  onRange = (key) => (key.startsWith('users/3') ? users.delete(`0.${deleted++}`) : undefined);
  assert.deepEqual(await users.verify(), { ...CLEAN, records: 148, stale: 2 });
  onRange = async (key) => key.startsWith('users/3') && admin.compact((await admin.put('other', '')).header?.revision ?? 0);
  assert.deepEqual(await users.verify(), { ...CLEAN, records: 147, stale: 2 });
});

test('count agrees with list, also while entries outlive their records', async (t) => {
  const { users, plain, until, count } = await setUpUsers(t);
  for (const i of numbers(4)) await users.setMany(numbers(30).map((j) => member(`${i}.${j}`, j)));
  const at = await users.set('tagged', user('tagged', { tags: ['a', 'b'] }));
  for (const id of ['gone', 'moved']) await users.set(...member(id, 0), { ttl: '5s' });
  const { team, tag, email } = users.by;
  const counts = [team.count(), team.count({ at }), team.count({ key: ['t', 1] }), team.count({ prefix: ['t'], gt: ['t', 27] })];
  assert.deepEqual(await Promise.all([...counts, tag.count(), email.count({ gt: 'z', lt: 'a' })]), [122, 120, 4, 8, 2, 0]);
  await until(async () => (await users.get('moved')) === undefined);
  await users.set(...member('moved', 0, 'other'));
  assert.deepEqual([await count('users.index/by/team/'), await team.count({ prefix: ['t'] })], [123, 120]);
  await assert.rejects(team.count({ key: undefined as never }), TypeError);
  await assert.rejects(indexed(plain, { version: 2, indexes: { new: INDEXES.tag } }).by.new.count(), { kind: 'incomplete' });
});

test('a record that its writer cannot decode or index loses its old entries, and keeps those that it still has', async (t) => {
  const { kv, users } = await setUpUsers(t);
  for (const id of ['1', '2', '3', '4']) await users.set(id, user(id, { rank: -1, tags: ['a', 'b'] }));
  const Positive = z.object({ email: z.string(), rank: z.int().min(0), tags: z.array(z.string()).readonly() });
  const older = indexed(kv.space('users/', json(Positive)), { version: 1, indexes: INDEXES });
  await older.set('1', user('1', { tags: ['a'] }));
  await older.transaction(async (tx) => {
    tx.delete('2');
    tx.set('3', user('2'));
  });
  assert.deepEqual([await users.by.tag.count(), await users.verify()], [3, { ...CLEAN, records: 3 }]);

  const tag = { keys: ({ rank, tags }: User) => (rank < 0 ? assert.fail('no such rank') : tags) };
  await indexed(kv.space('users/', json<User>()), { version: 1, indexes: { ...INDEXES, tag } }).delete('4');
  assert.deepEqual([await users.by.tag.count(), await users.verify()], [1, { ...CLEAN, records: 2 }]);
});

test('a purge deletes the entries that have outlived their records, and no others', async (t) => {
  const { kv, users, until, count } = await setUpUsers(t);
  // These have more entries than the server reads at once.
  for (const i of numbers(20)) await users.set(`gone${i}`, user(`gone${i}@`, { tags: numbers(59).map(String) }), { ttl: '5s' });
  for (const id of ['reused', 'updated']) await users.set(id, user(id), { ttl: '5s' });
  await users.update('updated', () => user('changed'));
  await users.set('alive', user('alive'), { ttl: '20s' });
  await kv.set('plain.index/by/key', 'id', { ttl: '20s' });
  await until(async () => (await users.count()) === 1);
  await users.set('reused', user('heir'));
  assert.equal(await count('users.index/by/'), 1204);
  const purge = track(kv.purge());
  await until(async () => (await kv.get('users/alive', { at: 1 }).catch(() => 'compacted')) === 'compacted');
  assert.deepEqual([await count('users.index/by/'), await ids(users.by.email.list()), await count('plain')], [2, 'alivereused', 1]);
  await until(() => purge.state === 'resolved');
});

test('clear by an index deletes more records than a transaction holds, and no others', async (t) => {
  const { kv, users, plain, force } = await setUpUsers(t);
  for (const i of numbers(4)) await users.setMany(numbers(30).map((j) => member(`${30 * i + j}`, 0, 30 * i + j < 110 ? 't' : 'u')));
  for (const id of ['10', '11', '119'])
    await users.update(id, (old) => ({ ...(old as User), tags: numbers(id === '119' ? 2 : 50).map(String) }));
  await force('3', user('3', { team: 'stale' }));
  const unbuilt = indexed(plain, { version: 2, indexes: { ...INDEXES, new: INDEXES.email } });
  await Promise.all([assert.rejects(unbuilt.by.new.clear({}), { kind: 'incomplete' }), unbuilt.touch('1', '1d')]);
  for (const bounds of [{ key: undefined }, { lt: undefined }, { limit: 1 }, undefined])
    await assert.rejects(users.by.team.clear(bounds as never), TypeError);
  const holding = await kv.lock('lock');
  await kv.clear({ prefix: 'lock/' });
  for (const team of ['t', 'none']) await assert.rejects(users.by.team.clear({ prefix: [team] }, { holding }), { code: 'lost' });
  assert.deepEqual([await users.by.team.clear({ prefix: ['t'] }), await users.by.tag.clear({})], [109, 1]);
  assert.deepEqual(await users.verify(), { records: 10, missing: 1, stale: 1, errors: [] });
});

test('clear by an index keeps its place among the writes of the store, which do not wait for all of it', async (t) => {
  const { users } = await setUpUsers(t);
  for (const i of numbers(3)) await users.setMany(numbers(40).map((j) => member(`${i}.${j}`, i)));
  const earlier = [users.set(...member('before', 0)), users.set(...member('0.0', 0, 'left'))];
  const clearing = users.by.team.clear({ prefix: ['t'] });
  const later = [
    users.set(...member('before', 9), { ifAbsent: true }),
    users.set(...member('after', 9)),
    users.update('2.9', (old) => user(old === undefined ? 'fresh' : 'survivor', { team: 't', rank: 4 })),
  ];
  await Promise.all([...earlier, ...later]);
  assert.notEqual(await users.get('2.8'), undefined);
  assert.deepEqual([await clearing, await ids(users.by.email.list())], [120, '0.0afterbefore2.9']);
});

test('a clear by an index that fails says whether it has deleted something, and can be repeated', async (t) => {
  let afterCall = (): void => undefined;
  const { users, count } = await setUpUsers(t, (_path, send) => send().finally(afterCall));
  for (const i of numbers(2)) await users.setMany(numbers(35).map((j) => member(`${i}.${j}`, i)));
  for (let [calls, left] = [1, 70]; left > 0; calls++) {
    const controller = new AbortController();
    let made = 0;
    afterCall = () => void (++made === calls && controller.abort());
    const error = await users.by.team.clear({}, { signal: controller.signal }).then(
      () => undefined,
      (thrown: KvError) => thrown,
    );
    const before = left;
    left = await count('users/');
    assert.ok(error === undefined ? left === 0 : error.code === 'cancelled' && (error.maybeApplied || left === before));
  }
  assert.equal(await count('users.index/by/'), 0);
});

test('a clear by an index that is dropped midway does not deny its deletions', async (t) => {
  let beforeCall = async (): Promise<void> => undefined;
  const { users, count, connect } = await setUpUsers(t, (_path, send) => beforeCall().then(() => send()));
  for (const i of numbers(2)) await users.setMany(numbers(35).map((j) => member(`${i}.${j}`, i)));
  const next = indexed(connect().space('users/', json<User>()), { version: 2, indexes: { other: { key: (each) => each.rank } } });
  beforeCall = async () => {
    if ((await count('users/')) < 70) await next.migrate();
  };
  await assert.rejects(users.by.team.clear({}), (error) => error instanceof IndexError && error.maybeApplied);
});

test('concurrent updates of one record share commits, and keep their order and the TTL', async (t) => {
  const { users } = await setUpUsers(t);
  await users.set(...member('a', 0), { ttl: '1h' });
  const raise = (old: User | undefined): User => user(`a${old?.rank}`, { team: 't', rank: (old as User).rank + 1 });
  const results = await Promise.all(numbers(200).map(() => users.update('a', raise)));
  assert.ok(results.every(({ rank }, i) => rank === i + 1));
  const { version, expires } = await users.entry('a');
  assert.deepEqual([version, expires !== undefined, await users.verify()], [3, true, { ...CLEAN, records: 1 }]);
});

test('if another writer overtakes every long batch of updates, they keep their order, and only a faulty one fails', async (t) => {
  let rival = (): Promise<unknown> => Promise.resolve();
  let requests = 0;
  const { users, connect, until } = await setUpUsers(t, async (_path, send) => {
    if (++requests % 12 === 0) await rival();
    return send();
  });
  await users.set('a', user('a'));
  const other = indexed(connect().space('users/', json<User>()), { version: 1, indexes: INDEXES });
  rival = () => other.touch('a', '1d');
  const raise = (old = user('a')): User => user(`a${old.rank}`, { rank: old.rank + 1 });
  const inflate = (old?: User): User => ({ ...raise(old), padding: 'x'.repeat(1_700_000) }) as User;
  // The first update runs alone. The others are halved until they are five, so the sixth ends a batch.
  const updates = Promise.allSettled(numbers(40).map((i) => users.update('a', i === 5 ? inflate : raise)));
  const tracked = track(updates);
  await until(() => tracked.state !== 'pending');
  const outcomes = (await updates).map((result) => (result.status === 'fulfilled' ? result.value.rank : (result.reason as KvError).code));
  assert.deepEqual(outcomes, [1, 2, 3, 4, 5, 'too-large', ...numbers(34).map((i) => i + 6)]);
  assert.deepEqual(await users.verify(), { ...CLEAN, records: 1 });
});

test('an update that an index rejects fails alone, and later ones do not see its value', async (t) => {
  const { users } = await setUpUsers(t);
  await users.setMany([member('a', 0), member('taken', 0)]);
  const changes: Partial<User>[] = [
    {},
    {},
    { email: 'taken' },
    { email: 'b' },
    { tags: 7 as never },
    { tags: numbers(61).map(String) },
    {},
  ];
  const outcomes = changes.map((change) =>
    users
      .update('a', (old) => ({ ...(old as User), rank: (old as User).rank + 1, ...change }))
      .then(
        ({ rank }) => rank,
        (error: KvError) => error.code ?? error.name,
      ),
  );
  assert.deepEqual(await Promise.all(outcomes), [1, 2, 'conflict', 3, 'TypeError', 'too-large', 4]);
  assert.deepEqual(await users.verify(), { ...CLEAN, records: 2 });
});

test('if a key is taken while a batch of updates commits, only the update that asked for it fails', async (t) => {
  let afterNextCall: (() => Promise<unknown>) | undefined;
  const { users } = await setUpUsers(t, async (_path, send) => {
    const then = afterNextCall;
    afterNextCall = undefined;
    const response = await send();
    await then?.();
    return response;
  });
  const raise = (old = user('a')): User => ({ ...old, rank: old.rank + 1 });
  let runs = 0;
  const rename = (old: User | undefined): User => {
    if (++runs === 1) afterNextCall = () => users.set('rival', user('wanted'));
    return { ...raise(old), email: 'wanted' };
  };
  const results = await Promise.allSettled([raise, raise, rename, raise].map((change) => users.update('a', change)));
  assert.deepEqual(
    [results.map(({ status }) => status), await users.get('a')],
    [['fulfilled', 'fulfilled', 'rejected', 'fulfilled'], user('a', { rank: 3 })],
  );
});
