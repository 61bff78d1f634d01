// Tests that a log entry that writes far more than a memtable holds is applied atomically, in bounded memory, and with
// the same result as without spilling.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logIndex, term } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import { type Engine, openEngine } from '@distrokv/lsm';
import { etcdserverpb as pb } from '@distrokv/proto';
import { encodeCommand } from './command.ts';
import type { Command } from '../commands/table.ts';
import { keyRange } from '../key-range.ts';
import { storeKeyspaces } from '../storage/keyspaces.ts';
import { type Steps, type Work, isSteps } from '../steps.ts';
import { Store } from '../store.ts';
import { del, put, range, txn } from '../test-support/requests.ts';
import { RecordingSink, watch } from '../test-support/watching.ts';
import { isSampled } from '../test-support/tier.ts';

const MEMTABLE_BYTES = 16 << 10;
const KEYS = 400;
const LEASE = 7n;
/** The index of the last entry that populates the store. */
const FILLED_INDEX = KEYS / 10;

interface Replica {
  readonly env: MemoryEnv;
  readonly engine: Engine;
  readonly store: Store;
}

async function open(env: MemoryEnv): Promise<Replica> {
  const engine = await openEngine({ env, directory: '/db', keyspaces: storeKeyspaces, wal: 'none', memtableBytes: MEMTABLE_BYTES });
  return { env, engine, store: new Store(engine) };
}

const keyOf = (i: number): string => `k${i}`.padEnd(200, '.');

async function fill(): Promise<MemoryEnv> {
  const { env, store, engine } = await open(createMemoryEnv({ seed: 1 }));
  store.apply({ kind: 'lease-grant', request: { id: LEASE, ttl: 1 } });
  for (let i = 1; i <= KEYS; i++) {
    store.apply({ kind: 'put', request: put(keyOf(i), 'v'.repeat(i <= 100 ? 2000 : 1), { lease: LEASE }) });
    if (i % 10 === 0) await store.commit(logIndex(i / 10), term(1));
  }
  await engine.flush();
  await engine.close();
  return env;
}

let template: MemoryEnv | undefined;

async function filled(): Promise<Replica> {
  template ??= await fill();
  return open(createMemoryEnv({ seed: 1, fs: template.fs.crash('kept', template.random) }));
}

async function finish<T>(work: Work<T>, betweenSteps: () => Promise<void> | void = () => {}): Promise<T> {
  if (!isSteps(work)) return work;
  for (let step = work.next(); ; step = work.next()) {
    if (step.done === true) return step.value;
    await step.value;
    await betweenSteps();
  }
}

/** Applies the next entry as a member does, without committing it. */
async function applyLogged({ store }: Replica, entry: readonly Command[], betweenSteps?: () => Promise<void> | void): Promise<void> {
  for (const data of entry.map(encodeCommand))
    await finish(store.applyLogged({ data, start: 0, end: data.length }, undefined, false), betweenSteps);
}

const commit = ({ store }: Replica): Promise<void> | undefined => store.commit(logIndex(FILLED_INDEX + 1), term(1));

/** Returns every row of every keyspace, and the store hash. */
async function contentsOf({ engine, store }: Replica): Promise<unknown> {
  const rows = engine.keyspaces().map((keyspace) => {
    const iterator = keyspace.iterator();
    const entries = iterator.nextMany(Infinity).map(({ key, value }) => Buffer.concat([key, value]).toString('latin1'));
    iterator.close();
    return entries;
  });
  return { rows, hash: await finish(store.reads.hash(0) as Steps<unknown>) };
}

const deletion = del('k', { end: 'l' });
const rewrites = Array.from({ length: 100 }, (_, i) => pb.PutRequest.create({ key: Buffer.from(keyOf(i + 1)), ignoreValue: true }));
const tick = (fromMs: number): Command => ({ kind: 'lease-tick', request: { fromMs, toMs: fromMs + 1000 } });

const entries: Readonly<Record<string, readonly Command[]>> = {
  'a range delete': [{ kind: 'delete-range', request: deletion }],
  'a range delete in a transaction': [{ kind: 'txn', request: txn([], [put('z', 'v'), txn([], [deletion]), put('a', 'v')]) }],
  'a lease revocation': [{ kind: 'lease-revoke', request: { id: LEASE } }],
  'a lease expiry by the clock': [tick(0), tick(1000)],
  'a lease expiry by the leader': [{ kind: 'lease-end', request: { leases: [{ id: LEASE, ttl: 1, endsMs: 2000 }] } }],
  'a transaction of puts with ignore_value': [{ kind: 'txn', request: txn([], rewrites) }],
  'an entry of puts with ignore_value': rewrites.map((request) => ({ kind: 'put', request })),
};

for (const [name, entry] of Object.entries(entries).slice(0, isSampled ? 1 : undefined)) {
  test(`${name} needs only a few memtables and gives the same store as without spilling, even after a crash midway`, async () => {
    const unspilled = await filled();
    const before = await contentsOf(unspilled);
    for (const command of entry) unspilled.store.apply(command);
    assert.ok(unspilled.engine.stats().memtableBytes > 10 * MEMTABLE_BYTES, 'without spilling, the entry takes many memtables');
    await commit(unspilled);
    const after = await contentsOf(unspilled);

    const crashing = await filled();
    const { revision } = crashing.store.state;
    const count = (): Promise<{ count: number }> =>
      finish(crashing.store.reads.rangeSteps(range('k', { end: 'l', countOnly: true })).steps);
    const assertBounded = (): void => assert.ok(crashing.engine.stats().memtableBytes <= 4 * MEMTABLE_BYTES);
    await applyLogged(crashing, entry, async () => {
      assertBounded();
      if (crashing.store.state.revision === revision)
        assert.equal((await count()).count, KEYS, 'readers do not see a partly applied command');
    });
    assertBounded();
    assert.equal(await crashing.store.durableIndex(), FILLED_INDEX);

    const restarted = await open(createMemoryEnv({ seed: 2, fs: crashing.env.fs.kill() }));
    assert.deepEqual(await contentsOf(restarted), before);
    await applyLogged(restarted, entry);
    await commit(restarted);
    await restarted.engine.flush();
    const reopened = await open(createMemoryEnv({ seed: 3, fs: restarted.env.fs.kill() }));
    assert.deepEqual(await contentsOf(reopened), after);
    await Promise.all([unspilled.engine.close(), reopened.engine.close()]);
  });
}

test('a watcher reads a delete of many key bytes from the history in one batch, instead of from the change buffer', async () => {
  const { store, engine } = await open(createMemoryEnv({ seed: 1 }));
  for (let i = 0; i < 30; i++) store.apply({ kind: 'put', request: put(`k${i}`.padEnd(100_000, '.')) });
  await store.commit(logIndex(1), term(1));
  const sink = new RecordingSink(store.watches);
  store.watches.create(watch(keyRange(deletion.key, deletion.rangeEnd)), sink);
  store.apply({ kind: 'delete-range', request: deletion });
  await store.commit(logIndex(2), term(1));
  assert.equal(sink.all.length, 0);
  while (store.watches.step());
  assert.deepEqual(
    sink.batches.map(({ events }) => events.length),
    [30],
  );
  await engine.close();
});
