// Write sessions: what they remember, for whom, and for how long.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logIndex, term, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { SESSION_SLOTS, etcdserverpb as pb } from '@distrokv/proto';
import type { Unguarded } from '../commands/table.ts';
import { openStoreEngine } from '../storage/open-engine.ts';
import { Store } from '../store.ts';
import { put } from '../test-support/requests.ts';

const ID = { session: 1, slot: 20, sequence: 5 };
const WRITE: Unguarded = { kind: 'put', request: put('k', 'v'), writeId: ID };
const RESOLVE: Unguarded = { kind: 'resolve-write', request: ID };
const open = (id: number): Unguarded => ({ kind: 'open-session', request: { id } });

async function setUp(): Promise<{ store: Store; restart: (atIndex: number) => Promise<Store> }> {
  const engine = await openStoreEngine({ env: createMemoryEnv({ seed: 1 }), directory: '/db', memtableBytes: 4 << 20 });
  const store = new Store(engine, { answerBytes: 1000 });
  await store.bootstrap([pb.Member.create({ id: 1n })]);
  store.apply(open(1));
  const restart = async (atIndex: number): Promise<Store> => {
    await store.commit(logIndex(atIndex), term(1));
    const restarted = new Store(engine);
    assert.equal(restarted.sessions.sum, store.sessions.sum);
    return restarted;
  };
  return { store, restart };
}

test('a number is used once, by its write or by its resolution, and a restart keeps both', async () => {
  const { store, restart } = await setUp();
  const late = { ...ID, slot: 0 };
  store.apply(WRITE);
  assert.deepEqual(store.apply({ ...RESOLVE, request: late }), { applied: false, summary: Uint8Array.of() });
  const restarted = await restart(1);
  for (const writeId of [ID, late]) assert.throws(() => restarted.apply({ ...WRITE, writeId }), { code: 'write-number-used' });
  assert.deepEqual(restarted.apply(RESOLVE), { applied: true, summary: Uint8Array.of(2) });
  restarted.apply({ ...WRITE, writeId: { ...ID, sequence: 6 } });
  assert.throws(() => restarted.apply(RESOLVE), { code: 'write-number-used' });
  assert.throws(() => restarted.apply({ ...WRITE, writeId: { ...ID, slot: SESSION_SLOTS } }), { code: 'session-not-found' });
});

test('a session serves only its user, and ends with that user', async () => {
  const { store } = await setUp();
  const as = (name: string, request: Unguarded): unknown => store.apply({ kind: 'guarded', by: { name, revision: 1 }, request });
  const resolve = { ...RESOLVE, request: { ...ID, session: 2 } };
  store.apply({ kind: 'auth', request: { method: 'userAdd', request: pb.AuthUserAddRequest.create({ name: 'ada' }) } });
  as('ada', open(2));
  as('ada', resolve);
  for (const command of [resolve, WRITE]) assert.throws(() => as('root', command), { code: 'session-not-found' });
  store.apply({ kind: 'auth', request: { method: 'userDelete', request: { name: 'ada' } } });
  assert.throws(() => as('ada', resolve), { code: 'session-not-found' });
});

test('a write whose response is too large still counts as applied', async () => {
  const { store } = await setUp();
  for (const key of ['k1', 'k2']) store.apply({ kind: 'put', request: put(key, 'v'.repeat(2000)) });
  const request = pb.DeleteRangeRequest.create({ key: utf8('k'), rangeEnd: utf8('l'), prevKv: true });
  assert.throws(() => store.apply({ kind: 'delete-range', request, writeId: ID }), { code: 'answer-too-large' });
  assert.deepEqual(store.apply(RESOLVE), { applied: true, summary: Uint8Array.of() });
});

test('the least recently used sessions make room for new ones, and an idle one expires', async () => {
  const { store, restart } = await setUp();
  store.apply(open(2));
  await restart(1);
  for (let id = 3; id < 16_000; id++) store.apply(open(id));
  await store.commit(logIndex(2), term(1));
  store.apply(WRITE);
  for (let id = 16_000; id < 17_000; id++) store.apply(open(id));
  assert.throws(() => store.apply({ ...WRITE, writeId: { ...ID, session: 2 } }), { code: 'session-not-found' });
  assert.deepEqual(store.apply(RESOLVE), { applied: true, summary: Uint8Array.of(2) });
  const { size } = store.sessions;
  assert.ok(size <= 16_384);
  assert.equal((await restart(2 ** 24)).sessions.size, size - 1);
});

test('only its user can close a session, which frees its space and its records', async () => {
  const { store, restart } = await setUp();
  const close: Unguarded = { kind: 'close-session', request: { id: 1 } };
  store.apply(WRITE);
  assert.throws(() => store.apply({ kind: 'guarded', by: { name: 'ada', revision: 1 }, request: close }), { code: 'session-not-found' });
  store.apply(close);
  assert.throws(() => store.apply(RESOLVE), { code: 'session-not-found' });
  assert.equal((await restart(1)).sessions.size, 0);
});
