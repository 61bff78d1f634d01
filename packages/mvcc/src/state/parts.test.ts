// Tests the operations that iterate over the parts of the replicated state: the digest, restores and repair.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY, fromUtf8, logIndex, revision, term, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { keyspb, etcdserverpb as pb, type quotapb } from '@distrokv/proto';
import type { Command } from '../commands/table.ts';
import { LEVEL } from '../feature-levels.ts';
import { LOST_EXPIRY_SECONDS } from '../leases/leases.ts';
import { runSteps } from '../steps.ts';
import { openStoreEngine } from '../storage/open-engine.ts';
import { scan } from '../storage/scan.ts';
import { Store } from '../store.ts';
import { put } from '../test-support/requests.ts';
import { digestOf } from './digest.ts';
import { StoreLoader } from './loader.ts';
import type { PartName } from './parts.ts';
import { checkState, lostKeysInHistory, rebuildState } from './rebuild.ts';
import { ReplicatedState } from './replicated-state.ts';

const quota = (change: quotapb.QuotaCommand['change']): Command => ({ kind: 'quota', request: { change, countKeys: 1000 } });
const setQuota = (prefix: string, maxBytes: number): Command =>
  quota({ case: 'setQuota', value: { prefix: utf8(prefix), maxBytes, maxKeys: 0 } });
const setRate = (user: string, requestsPerSecond: number): Command =>
  quota({ case: 'setRateLimit', value: { user, requestsPerSecond, burst: 0, limits: undefined } });
const limitLeases = (maxLeases: number): Command => ({
  kind: 'user-limits',
  request: { user: 'root', requestsPerSecond: 5, burst: 0, limits: { maxLeases, maxLeaseTtl: 0, maxWatches: 0, maxWriteRate: 0 } },
});
const GRANT = { kind: 'lease-grant', request: { id: 8n, ttl: 60 } } as const;
/** Leaves a lease with an owner, and the rate limit of `SETUP`. */
const OWNED_LEASE: Command[] = [limitLeases(1), { kind: 'guarded', by: { name: 'root', revision: 0 }, request: GRANT }, limitLeases(0)];
const addUser = (name: string): Command => ({
  kind: 'auth',
  request: { method: 'userAdd', request: pb.AuthUserAddRequest.create({ name }) },
});
const alarm = (action: pb.AlarmAction, memberID: bigint): Command => ({
  kind: 'alarm',
  request: { action, memberID, alarm: pb.AlarmType.NOSPACE },
});

function write(kind: keyspb.KeyChangeKind, ttlMs: number): Command {
  const changes = [keyspb.KeyChange.create({ kind, key: utf8('k/expiring'), ttlMs })];
  return { kind: 'write', request: keyspb.WriteCommand.create({ request: { txn: undefined, changes } }) };
}

const skipTo = (revision: number): Command => ({ kind: 'skip-revisions', request: { revision, physical: false } });
const OPEN_SESSION: Command = { kind: 'open-session', request: { id: 1 } };
const MEMBERS = [pb.Member.create({ id: 1n, peerURLs: ['http://a:1', 'http://b:1'] })];
const SETUP: readonly Command[] = [
  { kind: 'lease-grant', request: { id: 7n, ttl: 60 } },
  { kind: 'put', request: put('k/leased', 'x', { lease: 7n }) },
  write(keyspb.KeyChangeKind.PUT, 5000),
  setQuota('k/', 2 ** 32),
  addUser('root'),
  { kind: 'auth', request: { method: 'userGrantRole', request: { user: 'root', role: 'root' } } },
  setRate('root', 5),
];

/** Applies each command as a log entry. */
async function storeAfter(commands: readonly Command[], members = MEMBERS): Promise<{ engine: Engine; store: Store }> {
  const engine = await openStoreEngine({ env: createMemoryEnv({ seed: 1 }), directory: '/db', memtableBytes: 64 << 10 });
  const store = new Store(engine);
  await store.bootstrap(members);
  for (const command of commands) {
    store.apply(command);
    await store.commit(logIndex(store.state.appliedIndex + 1), term(1));
  }
  return { engine, store };
}

async function adopt(engine: Engine, { state }: Store): Promise<Store> {
  await StoreLoader.adopt(engine, true).finish({
    ...state,
    members: MEMBERS,
    clusterUuid: Uint8Array.of(1),
    index: logIndex(1),
    term: term(1),
  });
  return new Store(engine);
}

/** For each part, sequences of commands that each lead from `SETUP` to another state. */
const variants: Record<Exclude<PartName, 'authors' | 'historyUsage' | 'epochs'>, Command[][]> = {
  keys: [[], [{ kind: 'put', request: put('other', '') }], [{ kind: 'compact', request: { revision: 2, physical: false } }]],
  leases: [[GRANT], OWNED_LEASE],
  expiries: [[write(keyspb.KeyChangeKind.TOUCH, 6000)], [{ kind: 'expire', request: { fromMs: 0, toMs: 1, keys: [] } }]],
  auth: [
    [{ kind: 'auth', request: { method: 'authEnable', request: {} } }],
    [addUser('a')],
    [addUser('b')],
    [addUser('a'), setRate('a', 1), { kind: 'auth', request: { method: 'userDelete', request: { name: 'a' } } }],
  ],
  quotas: [[setQuota('k/', 2 ** 33)], [setQuota('a', 1)], [setQuota('b', 1)], Array.from({ length: 40 }, (_, i) => setQuota(`${i}`, 1))],
  rateLimits: [[setRate('root', 6)], [limitLeases(1)], [quota({ case: 'removeRateLimit', value: { user: 'root' } })]],
  alarms: [[alarm(pb.AlarmAction.ACTIVATE, 2n), alarm(pb.AlarmAction.ACTIVATE, 1n), alarm(pb.AlarmAction.DEACTIVATE, 2n)]],
  sessions: [
    [OPEN_SESSION],
    ...[3, 4000].map((slot): Command[] => [OPEN_SESSION, { kind: 'resolve-write', request: { session: 1, slot, sequence: 1 } }]),
  ],
  cluster: [[{ kind: 'member-attributes', request: pb.Member.create({ id: 1n, name: 'n1' }) }]],
  skipped: [[skipTo(1000)], [skipTo(500), skipTo(1000)]],
};

test('every change alters the digest, a restart does not, and a restore tells apart the states that it keeps', async () => {
  const [live, restored] = [new Set<number>(), new Set<number>()];
  for (const [part, sequences] of Object.entries(variants))
    for (const commands of sequences) {
      const { engine, store } = await storeAfter([...SETUP, ...commands]);
      const digest = store.digests.at(store.state.appliedIndex);
      assert.equal(digest, digestOf(new ReplicatedState(engine)), part);
      assert.ok(!live.has(digest), part);
      live.add(digest);
      const { cluster, quotas } = await adopt(engine, store);
      assert.equal(restored.has(cluster.initialDigest), ['alarms', 'cluster', 'sessions'].includes(part), part);
      restored.add(cluster.initialDigest);
      assert.deepEqual([checkState(engine), quotas.list()], [[], store.quotas.list()], part);
    }
});

test('the digest of a state is fixed, whatever the order of the peer URLs in the flags', async () => {
  const reversed = MEMBERS.map((member) => ({ ...member, peerURLs: member.peerURLs.toReversed() }));
  for (const members of [MEMBERS, reversed]) assert.equal(digestOf((await storeAfter(SETUP, members)).store), 205_317_693);
});

test('a member knows only the digests of recent entries since its start', async () => {
  const store = new Store((await storeAfter(SETUP)).engine);
  const known = (): boolean[] => [-1, 0, 1].map((offset) => store.digests.at(SETUP.length + offset) !== 0);
  assert.deepEqual(known(), [false, true, false]);
  for (let i = 1; i <= 2 ** 16; i++) {
    store.keys.state.appliedIndex = logIndex(SETUP.length + i);
    store.digests.record(store);
  }
  assert.deepEqual(known(), [false, false, true]);
});

test('a restored store needs the highest feature level of what it holds', async () => {
  const large: Command = { kind: 'put', request: put('large', 'x'.repeat(5000)) };
  for (const [level, ...commands] of [
    [LEVEL.auth, large],
    [LEVEL.valueFiles, { kind: 'separate-values', request: undefined }, large],
    [LEVEL.keyExpiry, write(keyspb.KeyChangeKind.PUT, 1)],
    [LEVEL.quotas, setQuota('', 1)],
    [LEVEL.quotas, addUser('a'), setRate('a', 1)],
    [LEVEL.userLimits, addUser('root'), limitLeases(1)],
    [LEVEL.userLimits, addUser('root'), ...OWNED_LEASE],
    [LEVEL.skippedRevisions, skipTo(1000)],
    [LEVEL.auth, skipTo(1000), { kind: 'compact', request: { revision: 1000, physical: false } }],
  ] as const) {
    const { engine, store } = await storeAfter(commands);
    await engine.flush();
    assert.equal((await adopt(engine, store)).level, level);
  }
});

test('a rebuild restores any one lost record of an index or a counter', async () => {
  const { engine, store } = await storeAfter(SETUP);
  const { writer, leaseKeys, expiries, meta } = store.spaces;
  for (const [part, keyspace, prefix] of [
    ['leases', leaseKeys],
    ['expiries', expiries],
    ['quotas', meta, utf8('quota-usage/')],
  ] as const)
    for (const { key, value } of scan(keyspace, prefix)) {
      writer.delete(keyspace, key);
      await writer.commit();
      assert.deepEqual(checkState(engine), [part]);
      await rebuildState(engine);
      assert.deepEqual([checkState(engine), keyspace.getSync(key)?.join()], [[], value.join()]);
    }
});

test('a check reads the keys once, and still finds one that its index lacks, whatever its older versions had', async (t) => {
  const large = 'x'.repeat(5000);
  const { engine, store } = await storeAfter([
    { kind: 'separate-values', request: undefined },
    ...SETUP.slice(0, 3),
    { kind: 'put', request: put('k/large', large, { lease: 7n }) },
    { kind: 'put', request: put('k/released', large, { lease: 7n }) },
    { kind: 'put', request: put('k/released', large) },
    { kind: 'put', request: put('k/deleted', 'x', { lease: 7n }) },
    { kind: 'delete-range', request: pb.DeleteRangeRequest.create({ key: utf8('k/deleted') }) },
  ]);
  await engine.flush();
  assert.ok(engine.stats().valueFiles > 0);
  const scans = t.mock.method(store.spaces.kv, 'iterator');
  assert.deepEqual([checkState(engine), scans.mock.callCount()], [[], 0]);
  store.leases.detach(7n, utf8('k/large'));
  store.expiries.remove(utf8('k/expiring'));
  await store.commit(logIndex(store.state.appliedIndex + 1), term(1));
  assert.deepEqual([checkState(engine), scans.mock.callCount()], [['leases', 'expiries'], 2]);
});

test('a rebuild drops what refers to lost keys and users', async () => {
  const { engine, store } = await storeAfter(SETUP);
  const { writer, kv, meta, leaseKeys } = store.spaces;
  for (const { key } of scan(kv)) writer.delete(kv, key, store.state.revision + 1);
  writer.delete(meta, utf8('auth-user/root'));
  await writer.commit();
  assert.deepEqual(checkState(engine), ['leases', 'expiries', 'quotas', 'rateLimits']);
  await rebuildState(engine);
  const { expiries, quotas, rateLimits, spaces } = new ReplicatedState(engine);
  assert.deepEqual([leaseKeys.count(), expiries.size, expiries.sum, quotas.list()[0]?.usedBytes, rateLimits.size], [0, 0, 0, 0, 0]);
  assert.equal(spaces.expiries.count(), 1, 'only the totals remain');
});

test('a key whose deadline is lost still expires after a rebuild', async () => {
  const { engine, store } = await storeAfter(SETUP);
  store.spaces.writer.deleteRange(store.spaces.expiries, EMPTY, undefined);
  await rebuildState(engine);
  assert.deepEqual(new Store(engine).expiries.get(utf8('k/expiring')), { wallClock: false, atMs: LOST_EXPIRY_SECONDS * 1000 });
  assert.deepEqual(checkState(engine), []);
});

test('a deadline that a repair left behind is never due, whatever is written to its key', async () => {
  const permanent: Command = { kind: 'put', request: put('k/expiring', 'x') };
  for (const command of [undefined, permanent, write(keyspb.KeyChangeKind.PUT, 5000)]) {
    const { store } = await storeAfter([]);
    store.expiries.add(utf8('k/expiring'), { wallClock: false, atMs: 1 });
    if (command) store.apply(command);
    await store.commit(logIndex(1), term(1));
    const dueAt = (runningMs: number): number => runSteps(store.expiries.due({ wallMs: 0, runningMs })).keys.length;
    assert.deepEqual([dueAt(10), dueAt(10_000)], [0, command?.kind === 'write' ? 1 : 0]);
  }
});

test('a replaced deadline that a repair left behind neither deletes its key nor stays due behind another one', async () => {
  const { store } = await storeAfter([]);
  const [key, first] = [utf8('k/expiring'), keyspb.KeyChange.create({ key: utf8('k/a'), expiresAtMs: 1 })];
  store.expiries.add(key, { wallClock: true, atMs: 2 });
  const changes = [first, keyspb.KeyChange.create({ key, expiresAtMs: 5000 })];
  store.apply({ kind: 'write', request: keyspb.WriteCommand.create({ request: { txn: undefined, changes } }) });
  await store.commit(logIndex(1), term(1));
  const due = (): readonly keyspb.DueKey[] => runSteps(store.expiries.due({ wallMs: 10, runningMs: 0 })).keys;
  store.apply({ kind: 'expire', request: { fromMs: 0, toMs: 0, keys: [...due()] } });
  await store.commit(logIndex(2), term(1));
  assert.deepEqual([due(), store.expiries.get(first.key), store.expiries.get(key)?.atMs], [[], undefined, 5000]);
});

test('the history names the keys of lost puts, and a rebuild removes only those changes', async () => {
  const { engine, store } = await storeAfter(['a', 'b'].map((key) => ({ kind: 'put', request: put(key, 'x') })));
  const { history } = store.keys;
  // Revision 4 overwrites a, 5 deletes b, 6 creates c, and 7 creates and deletes d. Only the deletes survive.
  for (const [i, key] of ['a', 'b', 'c', 'd', 'd'].entries()) history.write(revision(Math.min(4 + i, 7)), 0, utf8(key), 0, 1);
  history.endEntry();
  store.spaces.writer.delete(store.spaces.kv, utf8('b'), 5);
  store.spaces.writer.delete(store.spaces.kv, utf8('d'), 7);
  await store.spaces.writer.commit();
  const lost = lostKeysInHistory(engine).map(({ key, version }) => `${fromUtf8(key)}${version}`);
  assert.deepEqual([lost, checkState(engine)], [['a4', 'c6'], ['keys']]);
  await rebuildState(engine);
  const kept = [...history.between(1, 7)].map((change) => `${fromUtf8(change.key)}${change.revision}`);
  assert.deepEqual([kept, checkState(engine)], [['a2', 'b3', 'b5', 'd7', 'd7'], []]);
});
