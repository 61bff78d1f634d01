// Changes to the definition of an indexed space, and what its calls leave behind.
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { utf8 } from '@distrokv/base';
import { type IndexDefinition, type MigrateProgress, type Space, bytes, indexed, json } from '@distrokv/kv';
import { quotapb } from '@distrokv/proto';
import { CLEAN, INDEXES, type User, bypass, ids, setUpUsers, storeDefinition, user } from '../test-support/indexed-users.ts';
import { setUp, track } from '../test-support/store-fixture.ts';

const RANKED = { ...INDEXES, rank: { key: ({ rank }: User): number => rank, unique: true } };

/** Returns an `onProgress` that calls `action` after each batch of the backfill. */
function afterBatch(action: () => void): (progress: MigrateProgress) => void {
  return ({ step, done }) => void (step === 'backfill' && done > 0 && action());
}

async function fill(space: Space<User>, count: number): Promise<void> {
  for (let first = 0; first < count; first += 50)
    await space.setMany(Array.from({ length: 50 }, (_, i) => [`${1000 + first + i}`, user(`${first + i}@`, { rank: first + i })]));
}

test('nothing is written before the first migration, which indexes the existing records', async (t) => {
  const { kv } = await setUp(t);
  const plain = kv.space('users/', json<User>());
  const users = indexed(plain, { version: 1, indexes: INDEXES });
  // These have more entries than one transaction takes.
  await plain.setMany(Array.from({ length: 30 }, (_, i) => [`${i}`, user(`${i}@`, { tags: 'abcdefghij'.split('') })]));
  await assert.rejects(users.set('a', user('a')), { name: 'IndexError', kind: 'incomplete', message: /call migrate/ });
  await assert.rejects(users.by.email.find('1@'), { kind: 'incomplete', index: 'email' });
  await Promise.all([users.migrate(), users.migrate()]);
  assert.deepEqual(await users.verify(), { ...CLEAN, records: 30 });
});

test('an interrupted backfill resumes, and its index is kept but not read meanwhile', async (t) => {
  const { users, plain, count } = await setUpUsers(t);
  await fill(users, 250);
  const next = indexed(plain, { version: 2, indexes: RANKED });
  await next.set('0', user('early', { rank: -1 }));
  const stop = new AbortController();
  await assert.rejects(next.migrate({ signal: stop.signal, onProgress: afterBatch(() => stop.abort()) }), {
    code: 'cancelled',
    maybeApplied: true,
  });
  await assert.rejects(next.by.rank.find(0), { kind: 'incomplete', index: 'rank' });
  assert.equal((await users.by.email.find('early'))?.[0], '0');
  await next.set('1', user('behind', { rank: -2 }));
  const progress: MigrateProgress[] = [];
  await next.migrate({ onProgress: (each) => progress.push(each) });
  // A new start would report the first 100 again.
  assert.deepEqual(
    progress,
    [100, 200, 251].map((done) => ({ step: 'backfill', done, total: 251 })),
  );
  assert.deepEqual([await next.verify(), await count('users.index/progress')], [{ ...CLEAN, records: 252 }, 0]);
});

test('a duplicate or an unreadable record stops a migration until it is corrected or skipped', async (t) => {
  const { kv, users, plain, count, force } = await setUpUsers(t);
  await users.setMany([['1', user('a')], ['2', user('b')]]); // prettier-ignore
  const stored = async (): Promise<unknown> => [
    { ...(await kv.space('users.index/', json<object>()).get('state')), replaced: 0 },
    await count('users.index/'),
  ];
  const before = await stored();
  const next = indexed(plain, { version: 2, indexes: RANKED });
  await assert.rejects(next.migrate(), { kind: 'duplicate', index: 'rank', message: /"users\/2" .* "users\/1"/ });
  // A library that cannot undo a migration can work with this definition too.
  assert.deepEqual(await stored(), before);
  await users.set('2', user('b', { rank: 2 }));
  await force('3', 'not JSON');
  await force('4', 'null');
  await assert.rejects(next.migrate(), { code: 'unreadable', message: /"users\/3"/ });
  const skipped: string[] = [];
  await next.migrate({ onUnreadable: ({ message }) => skipped.push(/users\/\d/.exec(message)?.[0] ?? message) });
  assert.deepEqual([skipped, await ids(next.by.rank.list())], [['users/3', 'users/4'], '12']);
});

test('an index is dropped beside older writers, who cannot damage a later one of the same name', async (t) => {
  const { users, plain, count } = await setUpUsers(t);
  await fill(users, 150);
  const without = indexed(plain, { version: 2, indexes: { tag: INDEXES.tag } });
  await assert.rejects(without.set('1', user('a')), { kind: 'outdated', index: 'email', message: /call migrate/ });
  const progress: MigrateProgress[] = [];
  await without.migrate({ onProgress: (each) => progress.push(each) });
  assert.deepEqual(
    progress.filter(({ step }) => step === 'drop'),
    [0, 100, 150].map((done) => ({ step: 'drop', done, total: 150 })),
  );
  for (const dryRun of [true, false])
    await assert.rejects(users.migrate({ dryRun }), { kind: 'outdated', index: 'email', message: /raise the version to 3/ });
  await indexed(plain, { version: 1, indexes: { tag: INDEXES.tag, team: INDEXES.team } }).migrate();
  await users.set('1', user('a', { tags: ['x'] }));
  assert.equal(await count('users.index/by/'), 1);
  await assert.rejects(users.by.email.find('a'), { kind: 'outdated' });
  await indexed(plain, { version: 3, indexes: { email: { key: ({ email }) => email.toUpperCase(), unique: true } } }).migrate();
  await assert.rejects(users.set('2', user('b')), { kind: 'outdated', index: 'email' });
  await assert.rejects(indexed(plain, { version: 3, indexes: INDEXES }).migrate(), { name: 'TypeError', message: /raise the version/ });
  await assert.rejects(indexed(plain, { version: 4, indexes: { email: { key: ({ email }) => email } } }).migrate(), /new name/);
});

test('a rewrite keeps indexes and TTLs, writes only what changes, and fences the old shape', async (t) => {
  const { users, plain, advance, count } = await setUpUsers(t);
  await users.set('1', user('a'), { ttl: '10s' });
  const revision = await users.setMany([['2', user('b')], ['3', user('C')]]); // prettier-ignore
  await advance(5000);
  const broken = indexed(plain, { version: 2, indexes: INDEXES, rewrite: () => undefined as never });
  await assert.rejects(broken.migrate(), { code: 'unreadable', message: /"users\/1": rewrite: / });
  const next = indexed(plain, { version: 2, indexes: INDEXES, rewrite: (old) => ({ ...old, email: old.email.toUpperCase() }) });
  await next.migrate();
  await assert.rejects(users.set('4', user('d')), { kind: 'outdated', index: undefined });
  assert.deepEqual([await ids(next.by.email.list({ lt: 'a' })), (await next.entry('3')).revision], ['123', revision]);
  await advance(8000);
  assert.deepEqual([await ids(next.list()), await count('users.index/by/')], ['23', 2]);
});

test('a backfill finishes beside a writer that never leaves a record alone, and close interrupts one', async (t) => {
  const { kv, users, plain } = await setUpUsers(t);
  await fill(users, 150);
  const next = indexed(plain, { version: 2, indexes: RANKED });
  const migration = { isDone: false };
  const migrating = next.migrate().finally(() => (migration.isDone = true));
  for (let i = 0; !migration.isDone; i++) await next.update('1007', (old) => ({ ...(old as User), tags: [`${i}`] }));
  await migrating;
  assert.deepEqual(await next.verify(), { ...CLEAN, records: 150 });
  let closing: Promise<void> | undefined;
  const last = indexed(plain, { version: 3, indexes: {} });
  await assert.rejects(last.migrate({ onProgress: ({ step }) => void (step === 'drop' && (closing ??= kv.close())) }), { code: 'closed' });
  await closing;
});

test('no call leaves a listener on its signal, a key behind, or a reference to its handle', async (t) => {
  const { kv, plain, count, advance } = await setUpUsers(t);
  const { signal } = new AbortController();
  const call = { signal };
  const useAll = async (version: number): Promise<WeakRef<object>> => {
    const rank = { ...RANKED.rank };
    const users = indexed(plain, { version, indexes: { ...INDEXES, [`rank${version}`]: rank } });
    await users.migrate(call);
    await Promise.allSettled([
      ...['1', '1', '2'].map((id) => users.set(id, user('a'), call)),
      users.setMany([['3', user('b', { rank: 3 })]], { ttl: '1h', ...call }),
      users.update('3', () => user('c', { rank: 4 }), call),
      users.touch('1', '1h', call),
      users.transaction(async (tx) => tx.set('4', user('a')), call),
      users.by.email.find('a', call),
      users.by.email.list({ limit: 1, ...call }).page(),
      users.by.email.list(call)[Symbol.asyncIterator]().next(),
      users.list(call).page('malformed'),
    ]);
    await users.verify({ repair: true, ...call });
    await users.delete('1', call);
    await users.clear({ gt: '1' }, call);
    return new WeakRef(rank);
  };
  const definitions = [await useAll(2), await useAll(3)];
  await advance(10_000);
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  assert.deepEqual([getEventListeners(signal, 'abort'), await count('users'), definitions[0]?.deref()], [[], 2, undefined]);
  await kv.close();
});

test('a record that a migration skips is in every index once it is corrected', async (t) => {
  const { kv } = await setUp(t);
  const inUpperCase = ({ team }: User): string => (team as string).toUpperCase();
  const definitions: { indexes: Record<string, IndexDefinition<User>>; rewrite?: (old: User) => User }[] = [
    { indexes: { email: INDEXES.email, team: { key: inUpperCase } } },
    { indexes: { email: INDEXES.email }, rewrite: (old: User): User => ({ ...old, team: inUpperCase(old) }) },
  ];
  for (const [i, definition] of definitions.entries()) {
    const plain = kv.space(`users${i}/`, json<User>());
    await plain.set('1', user('a'));
    const users = indexed(plain, { version: 1, ...definition });
    await users.migrate({ onUnreadable() {} });
    await users.set('1', user('a', { team: 'X' }));
    await assert.rejects(users.set('2', user('a', { team: 'X' })), { kind: 'duplicate' });
    assert.deepEqual(await users.verify(), { ...CLEAN, records: 1 });
  }
});

test('a record that is moved behind a running rewrite gets the new shape too', async (t) => {
  const { users, plain } = await setUpUsers(t);
  await fill(users, 150);
  const next = indexed(plain, { version: 2, indexes: INDEXES, rewrite: (old) => ({ ...old, team: 'new' }) });
  const stop = new AbortController();
  await assert.rejects(next.migrate({ signal: stop.signal, onProgress: afterBatch(() => stop.abort()) }), { code: 'cancelled' });
  await assert.rejects(indexed(plain, { version: 3, indexes: INDEXES }).migrate(), /rewrite of version 2 is unfinished/);
  await next.transaction(async (tx) => {
    tx.set('0', (await tx.get('1149')) as User);
    tx.delete('1149');
  });
  await next.migrate();
  assert.equal((await next.by.team.list({ prefix: ['new'] }).toArray()).length, 150);
});

test('a record does not delete the entry of its duplicate in an index that is being built', async (t) => {
  const { users, plain } = await setUpUsers(t);
  await fill(users, 150);
  await users.set('2', user('late'));
  const next = indexed(plain, { version: 2, indexes: RANKED });
  const stop = new AbortController();
  await assert.rejects(next.migrate({ signal: stop.signal, onProgress: afterBatch(() => stop.abort()) }), { code: 'cancelled' });
  await next.set('2', user('late', { rank: -1 }));
  await assert.rejects(next.set('3', user('c')), { kind: 'duplicate', index: 'rank' });
});

test('a dry run names every record at fault, and neither it nor a rewrite that must fail changes anything', async (t) => {
  const { users, plain, admin, force } = await setUpUsers(t);
  await fill(users, 150);
  await users.setMany([['2', user('x', { rank: 1 })], ['3', user('y', { rank: 149 })]]); // prettier-ignore
  await force('4', 'not JSON');
  const revision = async (): Promise<unknown> => (await admin.get('users/')).header?.revision;
  const before = await revision();
  const next = indexed(plain, { version: 2, indexes: RANKED });
  const named = ({ errors }: { errors: readonly Error[] }): unknown => errors.map(({ message }) => message.match(/(?<=users\/)\d+/g));
  assert.deepEqual(named(await next.migrate({ dryRun: true })), [['2', '1001'], ['3', '1149'], ['4']]);
  assert.equal((await next.migrate({ dryRun: true, onUnreadable() {} })).errors.length, 2);
  const rewriting = indexed(plain, { version: 2, indexes: RANKED, rewrite: (old) => ({ ...old, team: 'new' }) });
  await assert.rejects(rewriting.migrate(), { kind: 'duplicate' });
  assert.equal(await revision(), before);
});

test('the previous version waits for a running migration, and neither its writes nor its start undo it', async (t) => {
  let gate: PromiseWithResolvers<void> | undefined;
  let isHolding = false;
  const { users, plain, until, count } = await setUpUsers(t, async (path, send) => {
    // This holds up the migration's second scan.
    if (path.endsWith('/Range') && gate !== undefined && !isHolding) {
      isHolding = true;
      await gate.promise;
    }
    return send();
  });
  await fill(users, 150);
  const next = indexed(plain, { version: 2, indexes: RANKED });
  const migration = track(next.migrate({ onProgress: afterBatch(() => void (gate ??= Promise.withResolvers())) }));
  await until(() => isHolding);
  const calls = [users.set('1', user('old')), users.migrate(), users.transaction(async (tx) => tx.delete('1000'))];
  const tracked = calls.map(track);
  await until(() => tracked.every(({ state }) => state !== 'pending'));
  for (const call of calls) await assert.rejects(call, { kind: 'outdated', message: /is being migrated to version 2/ });
  gate?.resolve();
  await until(() => migration.state === 'resolved');
  assert.deepEqual([await next.verify(), await count('users.index/running/')], [{ ...CLEAN, records: 150 }, 0]);
});

test('a write of the previous version succeeds if the migration for which it waits fails', async (t) => {
  const { users, plain, until } = await setUpUsers(t);
  await fill(users, 150);
  await users.set('2', user('duplicate'));
  let write: { state: string } | undefined;
  const onProgress = afterBatch(() => void (write ??= track(users.delete('2'))));
  await assert.rejects(indexed(plain, { version: 2, indexes: RANKED }).migrate({ onProgress }), { kind: 'duplicate' });
  await until(() => write?.state !== 'pending');
  assert.equal(write?.state, 'resolved');
});

test('concurrent migrators rewrite each record once', async (t) => {
  const { users, plain } = await setUpUsers(t);
  await fill(users, 250);
  const rewrite = (old: User): User => (old.team === 'new' ? old : { ...old, team: 'new', rank: 100 * old.rank });
  await Promise.all([1, 2, 3].map(() => indexed(plain, { version: 2, indexes: RANKED, rewrite }).migrate()));
  const entries = await Promise.all(Array.from({ length: 250 }, (_, i) => plain.entry(`${1000 + i}`)));
  assert.deepEqual(
    entries.map(({ value, version }) => [value?.rank, version]),
    entries.map((_, i) => [100 * i, 2]),
  );
});

test('a rewrite that would change a record twice is rejected before it has changed any', async (t) => {
  const { users, plain, admin } = await setUpUsers(t);
  await fill(users, 150);
  const revision = async (): Promise<unknown> => (await admin.get('users/')).header?.revision;
  const before = await revision();
  const next = indexed(plain, {
    version: 2,
    indexes: INDEXES,
    rewrite: (old) => (old.rank < 120 ? old : { ...old, rank: 100 * old.rank }),
  });
  const rejection = { name: 'TypeError', message: /^rewrite: it changes "users\/1120" again/ };
  await assert.rejects(next.migrate({ dryRun: true }), rejection);
  await assert.rejects(next.migrate(), rejection);
  assert.equal(await revision(), before);
});

test('an edited function is rejected if it differs on any record, with or without a new version', async (t) => {
  const { users, plain } = await setUpUsers(t);
  await fill(users, 150);
  const changed = (version: number, key: (value: User) => string): Promise<void> =>
    indexed(plain, { version, indexes: { ...INDEXES, email: { key, unique: true } } }).migrate();
  // This record is outside every sample, and is newer than its entry.
  await users.update('1050', (old) => ({ ...(old as User), rank: -1 }));
  for (const version of [1, 2])
    await assert.rejects(
      changed(version, ({ email }) => email.replace(/^50@/, 'x')),
      { kind: 'incomplete', index: 'email', message: /new name/ },
    );
  await changed(2, (value) => value['email']);
});

test('two builds whose functions differ only in their text compare all records once, and not at every start', async (t) => {
  const { users, plain } = await setUpUsers(t);
  await fill(users, 150);
  const bundled = indexed(plain, { version: 1, indexes: { ...INDEXES, email: { key: (a) => a.email, unique: true } } });
  const scans: boolean[] = [];
  for (const build of [users, bundled, users, bundled]) {
    const steps: string[] = [];
    await build.migrate({ onProgress: ({ step }) => steps.push(step) });
    scans.push(steps.includes('check'));
  }
  assert.deepEqual(scans, [false, true, false, false]);
});

test('onProgress reports each step from its start', async (t) => {
  const { users, plain } = await setUpUsers(t);
  await fill(users, 150);
  const starts: string[] = [];
  const next = indexed(plain, {
    version: 2,
    indexes: { email: INDEXES.email, rank: RANKED.rank },
    rewrite: (old) => ({ ...old, team: 't' }),
  });
  await next.migrate({ onProgress: ({ step, done }) => void (done === 0 && starts.push(step)) });
  assert.deepEqual(starts, ['check', 'dry-run', 'backfill']);
});

test('an index on a computed default is rejected until a rewrite stores the default', async (t) => {
  const { kv } = await setUp(t);
  await kv.set('posts/a', '{}');
  let clock = 0;
  const plain = json<{ at?: number }>();
  const posts = kv.space('posts/', {
    encode: (post: { at?: number }) => plain.encode(post),
    decode: (bytes: Uint8Array) => ({ at: clock++, ...plain.decode(bytes) }),
  });
  const indexes = { at: { key: ({ at }: { at?: number }) => at } };
  await assert.rejects(indexed(posts, { version: 1, indexes }).migrate(), { name: 'TypeError', message: /"posts\/a" another key/ });
  const stored = indexed(posts, { version: 1, indexes, rewrite: (value) => value });
  await stored.migrate();
  assert.equal((await stored.by.at.list().toArray()).length, 1);
});

test('a start repairs indexes that were bypassed, and rejects until a duplicate is gone', async (t) => {
  const { kv, users, force } = await setUpUsers(t);
  await fill(users, 150);
  await force('1075', user('changed'));
  await force('2', user('149@'));
  await assert.rejects(users.migrate(), { kind: 'duplicate', message: /"users\/2"/ });
  await force('2', undefined);
  // Only the duplicate was in the sample.
  await force('1076', user('hidden'));
  await bypass(kv, (tx) => tx.set('users.index/stale', 'a key with personal data'));
  await users.migrate();
  assert.deepEqual([await users.verify(), await kv.get('users.index/stale')], [{ ...CLEAN, records: 150 }, undefined]);
});

test('a record that was edited past its index does not stop the start on a copy of the store', async (t) => {
  const [source, { kv }] = [await setUpUsers(t), await setUp(t)];
  await fill(source.users, 50);
  await source.force('1002', user('edited'));
  for (const prefix of [utf8('users/'), utf8('users.index/by/')])
    await kv.space(prefix, bytes, bytes).setMany(await source.kv.space(prefix, bytes, bytes).list().toArray());
  await kv.set('users.index/checked', (await source.kv.get('users.index/checked')) ?? assert.fail());
  await storeDefinition(kv, 'users', (await source.kv.get('users.index/state')) ?? assert.fail());
  const copy = indexed(kv.space('users/', json<User>()), { version: 1, indexes: INDEXES });
  await copy.migrate();
  assert.deepEqual(await copy.verify(), { ...CLEAN, records: 50 });
});

test('a start reads few records if they are large', async (t) => {
  const { users, kv } = await setUpUsers(t);
  for (let i = 0; i < 40; i++) await users.set(`${i}`, { ...user(`${i}@`), photo: 'x'.repeat(300_000) } as User);
  const decoded = new Set<string>();
  const codec = json<User>();
  const decode = (bytes: Uint8Array): User => {
    const value = codec.decode(bytes);
    decoded.add(value.email);
    return value;
  };
  await indexed(kv.space('users/', { encode: (value: User) => codec.encode(value), decode }), { version: 1, indexes: INDEXES }).migrate();
  assert.ok(decoded.size > 0 && decoded.size <= 4, `${decoded.size} records`);
});

test('a migration that meets a quota is undone, unless that would repeat its rewrite', async (t) => {
  const { users, plain, channel, count } = await setUpUsers(t);
  const setQuota = (maxKeys: number): Promise<unknown> =>
    channel.unary(quotapb.Quotas.methods.setQuota, { prefix: Buffer.from('users'), maxKeys, maxBytes: 0 });
  await fill(users, 200);
  await setQuota(520);
  await assert.rejects(indexed(plain, { version: 2, indexes: RANKED }).migrate(), { reason: 'quota-exceeded' });
  assert.equal(await count('users'), 402);
  const rewrite = (value: User): User => ({ ...value, rank: (value.rank % 1000) + 1000 });
  const next = indexed(plain, { version: 2, indexes: RANKED, rewrite });
  await assert.rejects(next.migrate(), { reason: 'quota-exceeded' });
  await setQuota(1000);
  await next.migrate();
  assert.equal(await next.by.rank.count({ gte: 1000, lt: 1200 }), 200);
});

test('concurrent writes and a reused key raise no alarm', async (t) => {
  const { users, plain, advance, warnings } = await setUpUsers(t);
  await users.set('1', user('expired'), { ttl: '10s' });
  await advance(10_000);
  await users.set('1', user('reused'));
  assert.deepEqual(await users.verify(), { ...CLEAN, records: 1 });
  const starts = track(users.migrate().then(() => indexed(plain, { version: 2, indexes: INDEXES }).migrate()));
  for (let i = 0; starts.state === 'pending'; i++) await users.set('1', user(`${i}`));
  assert.deepEqual([starts.state, warnings], ['resolved', []]);
});

test('a function that only takes keys away is rejected', async (t) => {
  const { users, plain } = await setUpUsers(t);
  await users.set('1', user('a', { tags: ['x', 'y'] }));
  const indexes = { ...INDEXES, tag: { keys: ({ tags }: User) => tags.slice(1) } };
  for (const version of [1, 2]) await assert.rejects(indexed(plain, { version, indexes }).migrate(), { kind: 'incomplete', index: 'tag' });
});

test('a write of the new version drops a replaced index early, and the previous version builds it again', async (t) => {
  const { users, plain } = await setUpUsers(t);
  await fill(users, 150);
  const next = indexed(plain, { version: 2, indexes: { rank: RANKED.rank } });
  const stop = new AbortController();
  await assert.rejects(next.migrate({ signal: stop.signal, onProgress: afterBatch(() => stop.abort()) }), { code: 'cancelled' });
  assert.equal((await users.by.email.find('0@'))?.[0], '1000');
  await next.set('1000', user('moved'));
  await users.delete('1001');
  await assert.rejects(users.set('1', user('moved')), { kind: 'incomplete', index: 'email', message: /call migrate/ });
  await assert.rejects(users.by.email.find('moved'), { kind: 'incomplete' });
  await users.migrate();
  assert.deepEqual([(await users.by.email.find('moved'))?.[0], await users.verify()], ['1000', { ...CLEAN, records: 149 }]);
});

test('a migration that 0.4.0 has finished is not undone by a write, although it has copied the previous definition', async (t) => {
  const { kv, users, plain } = await setUpUsers(t);
  const definition = kv.space('users.index/', json<object>());
  const previous = await definition.get('state');
  await indexed(plain, { version: 2, indexes: RANKED }).migrate();
  await storeDefinition(kv, 'users', JSON.stringify({ ...(await definition.get('state')), previous, retiring: [] }));
  await assert.rejects(users.set('1', user('a')), { kind: 'outdated', message: /distrokv index rollback "users\/"/ });
});

test('a migration that keeps being undone gives up', async (t) => {
  const { kv, users, plain } = await setUpUsers(t);
  await fill(users, 150);
  const previous = (await kv.get('users.index/state')) as string;
  const onProgress = afterBatch(() => void storeDefinition(kv, 'users', previous));
  await assert.rejects(indexed(plain, { version: 2, indexes: RANKED }).migrate({ onProgress }), {
    code: 'conflict',
    message: /keep undoing/,
  });
});

test('a start with a changed function leaves the entries of the running release alone', async (t) => {
  // The first function changes the entries at both ends of the index, and the second only one in the middle.
  for (const key of [({ email }: User) => `${email}x`, ({ email }: User) => email.replace(/^4@/, 'x')]) {
    const { users, plain } = await setUpUsers(t);
    await fill(users, 150);
    // Records that are newer than their entries could also have been written past the index.
    for (const [id] of await users.list().toArray()) await users.update(id, (old) => old as User);
    const edited = indexed(plain, { version: 1, indexes: { ...INDEXES, email: { key, unique: true } } });
    await assert.rejects(edited.migrate(), /if the function has changed/);
    assert.deepEqual(await users.verify(), { ...CLEAN, records: 150 });
  }
});

test('a migration skips a version only in a new space, or as far as upgradesFrom allows', async (t) => {
  const { kv, users, plain } = await setUpUsers(t);
  await fill(users, 150);
  const at = (version: number, upgradesFrom?: number, space = plain) => indexed(space, { version, indexes: INDEXES, upgradesFrom });
  for (const dryRun of [true, false])
    await assert.rejects(at(4, 2).migrate({ dryRun }), { name: 'TypeError', message: /is at version 1, .* upgradesFrom: 1 / });
  await at(4, 1).migrate();

  // A rewrite that is unfinished has not run, even if the next version has one too.
  const rewriting = (version: number) => indexed(plain, { version, indexes: INDEXES, rewrite: (old) => ({ ...old, rank: version }) });
  const stop = new AbortController();
  await assert.rejects(rewriting(5).migrate({ signal: stop.signal, onProgress: afterBatch(() => stop.abort()) }), { code: 'cancelled' });
  await assert.rejects(rewriting(6).migrate(), /is at version 4/);

  const [empty, unversioned] = [kv.space('empty/', json<User>()), kv.space('unversioned/', json<User>())];
  await Promise.all([at(7, undefined, empty).migrate(), at(7, undefined, empty).migrate(), unversioned.set('1', user('a'))]);
  await assert.rejects(at(7, undefined, unversioned).migrate(), /has records but no version, .* upgradesFrom: 0 /);
  await at(7, 0, unversioned).migrate();
  for (const upgradesFrom of [-1, 1.5, 7, '1', null]) assert.throws(() => at(7, upgradesFrom as never), /upgradesFrom/);
});

test('a process that does not migrate compares an index once if the text of its function is new', async (t) => {
  const { kv, users } = await setUpUsers(t);
  await fill(users, 150);
  let decoded = 0;
  const codec = json<User>();
  const decode = (stored: Uint8Array): User => {
    decoded++;
    return codec.decode(stored);
  };
  const counting = { encode: (value: User) => codec.encode(value), decode };
  const launch = (key: (value: User) => string) =>
    indexed(kv.space('users/', counting), { version: 1, indexes: { ...INDEXES, email: { key, unique: true } } });
  const scansIn = async (run: () => Promise<unknown>): Promise<number> => {
    decoded = 0;
    await run();
    return Math.floor(decoded / 150);
  };
  const minified = (a: User): string => a.email;
  const first = launch(minified);
  assert.equal(await scansIn(() => Promise.all([first.by.email.find('1@'), first.set('1', user('a')), first.by.email.count()])), 1);
  assert.equal(await scansIn(() => first.delete('1')), 0);
  assert.equal(await scansIn(() => launch(minified).migrate()), 1);
  assert.equal(await scansIn(() => launch(minified).delete('1')), 0);

  const edited = launch(({ email }) => email.replace(/^140@/, 'x'));
  const rejection = { kind: 'incomplete', index: 'email', message: /new name/ };
  await assert.rejects(edited.set('1', user('140@')), rejection);
  assert.equal(await scansIn(() => assert.rejects(edited.by.email.find('x'), rejection)), 0);

  // A repair gives the index to the edited function, and so takes it from the processes that are running.
  assert.equal((await users.by.email.find('140@'))?.[0], '1140');
  await edited.verify({ repair: true });
  assert.equal((await edited.by.email.find('x'))?.[0], '1140');
  await assert.rejects(users.set('1', user('140@')), rejection);
});

test('a read by an edited function that still agrees with every record does not spare it the comparison of a later start', async (t) => {
  const { kv, users } = await setUpUsers(t);
  await fill(users, 150);
  const email = { key: (value: User) => value.email.toLowerCase(), unique: true };
  const edited = () => indexed(kv.space('users/', json<User>()), { version: 1, indexes: { ...INDEXES, email } });
  assert.equal((await edited().by.email.find('1@'))?.[0], '1001');

  // The record and its entry lie in the middle, where no sample reaches.
  await users.set('1075x', user('5@X'));
  await assert.rejects(edited().migrate(), { kind: 'incomplete', index: 'email' });
  await assert.rejects(edited().set('twin', user('5@X')), { kind: 'incomplete', index: 'email' });
});

test('a process whose migration a restore has taken back writes only after it has migrated again', async (t) => {
  const { users, plain, copyDisk, restart } = await setUpUsers(t);
  await users.set('1', user('a'));
  const [disk, next] = [copyDisk(), indexed(plain, { version: 2, indexes: RANKED })];
  await next.migrate();
  await restart(disk);
  await assert.rejects(next.set('2', user('b')), { kind: 'incomplete', message: /gone back to version 1/ });
  await indexed(plain, { version: 2, indexes: RANKED }).migrate();
  await assert.rejects(next.set('2', user('b')), { kind: 'duplicate', index: 'rank' });
});
