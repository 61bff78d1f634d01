// Tests the accounting and the decisions of quotas on a store. The simulator's model (`sim/src/api/model-store.test.ts`)
// checks them under random calls.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, logIndex, term, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { keyspb, etcdserverpb as pb, type quotapb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import type { Command } from '../commands/table.ts';
import { isSteps } from '../steps.ts';
import { openStoreEngine } from '../storage/open-engine.ts';
import { Store } from '../store.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { compare, del, put, range, txn } from '../test-support/requests.ts';
import { MAX_QUOTAS } from './quotas.ts';

const command = (change: quotapb.QuotaCommand['change'], countKeys = 1000): Command => ({ kind: 'quota', request: { change, countKeys } });
const setQuota = (prefix: string, { maxBytes = 0, maxKeys = 0, countKeys = 1000 } = {}): Command =>
  command({ case: 'setQuota', value: { prefix: utf8(prefix), maxBytes, maxKeys } }, countKeys);
const removeQuota = (prefix: string): Command => command({ case: 'removeQuota', value: { prefix: utf8(prefix) } });
const putCommand = (key: string, value = ''): Command => ({ kind: 'put', request: put(key, value) });

function write(...changes: (Partial<Omit<keyspb.KeyChange, 'key'>> & { key: string })[]): Command {
  const request = { txn: undefined, changes: changes.map((change) => keyspb.KeyChange.create({ ...change, key: utf8(change.key) })) };
  return { kind: 'write', request: keyspb.WriteCommand.create({ request }) };
}

/** Formats each quota as "prefix bytes/keys", with a "+" while it is being counted. */
const usageOf = ({ quotas }: Store): string[] =>
  quotas.list().map(({ prefix, usedBytes, usedKeys, counting }) => `${fromUtf8(prefix)} ${usedBytes}/${usedKeys}${counting ? '+' : ''}`);

const codesOf = (results: readonly unknown[]): string[] => results.map((result) => (result instanceof ApiError ? result.code : 'ok'));

const EXCEEDED = { code: 'quota-exceeded' };

test('a write may fill a quota exactly, and the next one fails with an error that names the prefix and the limit', async () => {
  const f = await StoreFixture.open();
  await f.apply(setQuota('a/', { maxBytes: 10 }), setQuota('b/', { maxKeys: 1 }));
  await f.put(put('a/1', '1234567'));
  await f.put(put('b/1', 'x'));
  const { revision } = f.store.state;
  await assert.rejects(f.put(put('a/1', '12345678')), {
    status: 'resource-exhausted',
    message: 'etcdserver: quota exceeded: prefix "a/" is limited to 10 bytes; delete keys under it, or raise its quota',
  });
  await assert.rejects(f.put(put('b/2')), { message: /prefix "b\/" is limited to 1 key;/ });
  await assert.rejects(f.txn(txn([compare('b/2', 'version', '=', 0)], [put('b/2', 'x')])), EXCEEDED);
  assert.equal(f.store.state.revision, revision);
  await f.put(put('a', 'a key that is shorter than the prefix is outside it'));
  assert.deepEqual(usageOf(f.store), ['a/ 10/1', 'b/ 4/1']);
  assert.deepEqual(f.store.alarms.list(pb.AlarmType.NONE), []);
  assert.equal(f.store.counts.quotaRejections, 3);
});

test('a key counts toward every quota above it, and each of them can reject it', async () => {
  const f = await StoreFixture.open();
  await f.apply(setQuota('t/a/', { maxKeys: 1 }), setQuota('', { maxKeys: 3 }), setQuota('t/', { maxKeys: 2 }));
  await f.put(put('t/a/1'));
  await assert.rejects(f.put(put('t/a/2')), { message: /"t\/a\/"/ });
  await f.put(put('t/b'));
  await assert.rejects(f.put(put('t/c')), { message: /"t\/"/ });
  await f.apply(removeQuota('t/'));
  await f.put(put('t/c'));
  await assert.rejects(f.put(put('u')), { message: /prefix "" / });
  assert.deepEqual(usageOf(f.store), [' 11/3', 't/a/ 5/1']);
});

test('a prefix that is over its quota can shrink, rewrite and delete keys, and lose them to leases and expiry', async () => {
  const f = await StoreFixture.open();
  await f.grant(1n, 1);
  await f.grant(2n, 100);
  await f.apply(putCommand('a1', 'xxxx'), putCommand('a2', 'xxxx'), write({ key: 'a3', value: utf8('xxxx'), expiresAtMs: 5 }));
  for (const lease of [1n, 2n]) await f.put(put(`al${lease}`, 'xxx', { lease }));
  await f.apply(setQuota('a', { maxBytes: 1, maxKeys: 1 }));
  assert.deepEqual(usageOf(f.store), ['a 30/5']);
  await f.put(put('a1', 'yyyy'));
  await f.put(put('a1', '', { ignoreValue: true }));
  assert.deepEqual(codesOf(await f.apply(write({ key: 'a1', kind: keyspb.KeyChangeKind.TOUCH, ttlMs: 9999 }))), ['ok']);
  await f.put(put('a1', 'y'));
  await assert.rejects(f.put(put('a1', 'yy')), EXCEEDED);
  await f.revoke(2n);
  for (let second = 0; second < 3; second++) await f.tick(1000);
  await f.apply({ kind: 'expire', request: { fromMs: 0, toMs: 0, keys: [{ key: utf8('a3'), wallClock: true, atMs: 5 }] } });
  assert.deepEqual(usageOf(f.store), ['a 9/2']);
  await f.del(del('a1'));
  await f.del(del('a', { end: 'b' }));
  assert.deepEqual(usageOf(f.store), ['a 0/0']);
});

test('a transaction is judged by its net effect, and fails as a whole', async () => {
  const f = await StoreFixture.open();
  await f.apply(setQuota('a', { maxKeys: 2 }), putCommand('a1'), putCommand('a2'), putCommand('b1'));
  await assert.rejects(f.txn(txn([], [put('b2'), del('b1'), txn([], [put('a3')])])), EXCEEDED);
  assert.equal(f.range(range('b1')).count - f.range(range('b2')).count, 1);
  // Overlapping deletes free a key only once.
  await assert.rejects(f.txn(txn([], [put('a3'), put('a4'), del('a1'), del('a0', { end: 'a2' })])), EXCEEDED);
  await f.txn(txn([], [put('a3'), put('a4'), del('a1'), del('a0', { end: 'a3' })]));
  // Only the chosen branch counts.
  await f.txn(txn([compare('a3', 'version', '=', 0)], [put('a5')], [put('a3', 'x')]));
  assert.deepEqual(usageOf(f.store), ['a 5/2']);
});

test('a counter is charged for its digits', async () => {
  const f = await StoreFixture.open();
  const increment = (key: string, by: number) => ({ key, kind: keyspb.KeyChangeKind.INCREMENT, by });
  await f.apply(setQuota('n', { maxBytes: 2 }));
  const results = await f.apply(write(increment('n', 9)), write(increment('n', 1)), write(increment('other', 1), increment('n', 1)));
  assert.deepEqual(codesOf(results), ['ok', 'quota-exceeded', 'quota-exceeded']);
  assert.equal(f.range(range('other')).count, 0);
});

test('existing keys are counted by a series of commands, exactly, while they change and across a crash', async () => {
  const f = await StoreFixture.open();
  await f.apply(...[1, 2, 3, 4, 5, 6].map((n) => putCommand(`a${n}`, 'x')), putCommand('b', 'x'));
  await f.apply(setQuota('a', { maxKeys: 3, countKeys: 2 }));
  assert.deepEqual(usageOf(f.store), ['a 6/2+']);
  // A write is rejected only once the counted keys alone would exceed the limit with it.
  assert.deepEqual(codesOf(await f.apply(putCommand('a9'), putCommand('a0'), putCommand('a8'))), ['ok', 'ok', 'quota-exceeded']);
  await f.apply({ kind: 'delete-range', request: del('a2', { end: 'a4' }) }, command(undefined, 2));
  await f.flush();
  await f.crashAndRecover();
  assert.deepEqual(usageOf(f.store), ['a 11/4+']);
  await f.apply(command(undefined, 2));
  assert.deepEqual(usageOf(f.store), ['a 16/6']);
  assert.equal(f.store.quotas.isCounting, false);
});

test('a usage that a repair has left too low is counted again, instead of stopping the member', async () => {
  const f = await StoreFixture.open();
  await f.apply(putCommand('a1', 'x'), putCommand('a2', 'x'));
  f.store.quotas.set({ prefix: utf8('a'), maxBytes: 0, maxKeys: 5 }, true);
  await f.del(del('a1'));
  assert.deepEqual(usageOf(f.store), ['a 0/0+']);
  await f.apply(command(undefined));
  assert.deepEqual(usageOf(f.store), ['a 3/1']);
});

test('a reader between commands does not see a quota whose command is still counting', async () => {
  const f = await StoreFixture.open();
  await f.apply(...Array.from({ length: 600 }, (_, i) => putCommand(`k${i}`)));
  const change = { case: 'setQuota', value: { prefix: utf8('k'), maxBytes: 0, maxKeys: 5 } } as const;
  const applying = f.store.applySteps({ kind: 'quota', request: { change, countKeys: 8192 } });
  assert.equal(applying.next().done, false);
  const reader = f.store.betweenCommands();
  assert.equal(reader.next().done, false);
  while (applying.next().done !== true);
  assert.equal(reader.next().done, true);
});

test('counting takes many short steps', async () => {
  const f = await StoreFixture.open();
  await f.apply(...Array.from({ length: 2000 }, (_, i) => putCommand(`k${i}`)));
  const steps = f.store.applyInSteps(setQuota('k', { countKeys: 2000 }));
  assert.ok(isSteps(steps) && [...steps].length >= 7);
});

test('the usage of many quotas survives a restart after insertions and removals have shifted them', async () => {
  const f = await StoreFixture.open();
  const prefixes = Array.from({ length: 97 }, (_, i) => `p${100 + ((i * 37) % 97)}/`);
  for (const [i, prefix] of prefixes.entries()) await f.apply(setQuota(prefix), putCommand(`${prefix}k`, 'x'.repeat(i)));
  for (const prefix of ['p100/', 'p150/']) {
    await f.apply(putCommand('p196/k', prefix), removeQuota(prefix));
    const expected = usageOf(f.store);
    await f.flush();
    await f.crashAndRecover();
    assert.deepEqual(usageOf(f.store), expected);
  }
  assert.deepEqual(codesOf(await f.apply(removeQuota('p100/'))), ['quota-not-found']);
});

test('the number of quotas is limited, and an existing one can still be changed', async () => {
  const { store } = await StoreFixture.open();
  const set = (n: number): unknown => store.quotas.set({ prefix: utf8(`${100_000 + n}`), maxBytes: 1, maxKeys: 0 });
  for (let n = 0; n < MAX_QUOTAS; n++) set(n);
  assert.throws(() => set(MAX_QUOTAS), { code: 'invalid-quota', message: /at most 10000 quotas/ });
  set(0);
});

test('the size of a separated value is known after a restart, and a quota adds no read to a put', async (t) => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openStoreEngine({ env, directory: '/db' });
  let store = new Store(engine);
  let index = 0;
  const apply = async (...commands: Command[]): Promise<void> => {
    for (const each of commands) store.apply(each);
    await store.commit(logIndex(++index), term(1));
  };
  const large = 'x'.repeat(5000);
  await apply({ kind: 'separate-values', request: undefined }, { kind: 'lease-grant', request: { id: 1n, ttl: 60 } });
  await apply(...['a1', 'a2', 'a3', 'b1'].map((key) => putCommand(key, large)), { kind: 'put', request: put('a4', large, { lease: 1n }) });
  await engine.flush();
  assert.ok(engine.stats().valueFiles > 0);
  // A new store has an empty cache of key metadata.
  store = new Store(engine);
  await apply(setQuota('a', { maxBytes: 20_008 }));
  assert.deepEqual(usageOf(store), ['a 20008/4']);
  const reads = t.mock.method(engine.keyspace('kv').prefixes, 'peekSync');
  await apply(putCommand('a1', 'x'), putCommand('b1', 'x'));
  assert.equal(reads.mock.callCount(), 2);
  await apply({ kind: 'delete-range', request: del('a2') }, { kind: 'lease-revoke', request: { id: 1n } });
  await apply({ kind: 'delete-range', request: del('a3', { end: 'a9' }) });
  assert.deepEqual(usageOf(store), ['a 3/1']);
  await engine.close();
});

test('a rate limit needs an existing user, survives a restart, and is removed with its user', async () => {
  const f = await StoreFixture.open();
  const limit = command({ case: 'setRateLimit', value: { user: 'ada', requestsPerSecond: 5, burst: 0, limits: undefined } });
  const add: Command = { kind: 'auth', request: { method: 'userAdd', request: pb.AuthUserAddRequest.create({ name: 'ada' }) } };
  const password = pb.AuthUserChangePasswordRequest.create({ name: 'ada' });
  assert.deepEqual(codesOf(await f.apply(limit, add, limit)), ['user-not-found', 'ok', 'ok']);
  await f.apply({ kind: 'auth', request: { method: 'userChangePassword', request: password } });
  await f.flush();
  await f.crashAndRecover();
  assert.deepEqual(f.store.rateLimits.list(), [{ user: 'ada', requestsPerSecond: 5, burst: 5, limits: undefined }]);
  await f.apply({ kind: 'auth', request: { method: 'userDelete', request: { name: 'ada' } } });
  await f.flush();
  await f.crashAndRecover();
  assert.deepEqual(f.store.rateLimits.list(), []);
});

test('the checksum that members compare covers the usage, and is unchanged by quotas that are gone', async () => {
  const digestAfter = async (...commands: Command[]): Promise<number> => {
    const f = await StoreFixture.open();
    await f.apply(...commands);
    return f.store.digests.at(1);
  };
  assert.equal(await digestAfter(setQuota('a'), putCommand('a'), removeQuota('a')), await digestAfter(putCommand('a')));
  assert.notEqual(await digestAfter(setQuota('a'), putCommand('a', 'x')), await digestAfter(setQuota('a'), putCommand('a', 'xx')));
});
