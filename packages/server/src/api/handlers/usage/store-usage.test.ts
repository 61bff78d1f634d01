// Compares the estimate of live data and history with stores whose contents are known.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { logIndex, seededRandom, term, utf8 } from '@distrokv/base';
import { SimulatedTime, createMemoryEnv } from '@distrokv/env';
import { openEngine } from '@distrokv/lsm';
import { type Command, Store, storeKeyspaces } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { storageUsage } from './store-usage.ts';

const random = seededRandom(1);
const NOISE = new Uint8Array(Uint32Array.from({ length: 1 << 18 }, () => random.uint32()).buffer);

async function openStore(t: TestContext) {
  const time = new SimulatedTime();
  const env = createMemoryEnv({ seed: 1, time });
  const onFatal = (error: unknown): void => assert.fail(String(error));
  const engine = await openEngine({ env, directory: '/db', keyspaces: storeKeyspaces, wal: 'none', memtableBytes: 4 << 20, onFatal });
  const store = new Store(engine);
  const finish = async <T>(work: Promise<T> | undefined): Promise<T | undefined> => {
    let isDone = work === undefined;
    const done = work?.finally(() => (isDone = true));
    while (!isDone) await time.advance(10);
    return await done;
  };
  t.after(() => finish(engine.close()));
  const apply = (command: Command): Promise<unknown> => {
    store.apply(command);
    return finish(store.commit(logIndex(store.state.appliedIndex + 1), term(1)));
  };
  return {
    apply,
    reclaim: () => finish(store.reclaim()),
    store,
    putAll: async (prefix: string, keys: number, valueBytes: number): Promise<void> => {
      for (let i = 0; i < keys; i++) {
        const value = NOISE.subarray(random.uint32() % (NOISE.length - valueBytes)).subarray(0, valueBytes);
        await apply({ kind: 'put', request: pb.PutRequest.create({ key: utf8(`${prefix}${i}`), value }) });
      }
    },
    /** Checks the live data to within a tenth of the store's size. */
    assertLive: async (expectedBytes: number): Promise<void> => {
      const { liveBytes, historyBytes } = (await finish(storageUsage({ engine, env, store }))) ?? assert.fail();
      assert.equal(liveBytes + historyBytes, store.sizeBytes);
      assert.ok(
        Math.abs(liveBytes - expectedBytes) < store.sizeBytes / 10,
        `${liveBytes} of ${store.sizeBytes} instead of ${expectedBytes}`,
      );
    },
  };
}

test('overwritten and deleted values count as history until they are compacted', async (t) => {
  const { apply, assertLive, putAll, reclaim, store } = await openStore(t);
  await putAll('a', 100, 10_000);
  await putAll('b', 100, 10_000);
  await assertLive(2e6);
  await putAll('a', 100, 10_000);
  await assertLive(2e6);
  await reclaim();
  await apply({ kind: 'delete-range', request: pb.DeleteRangeRequest.create({ key: utf8('b'), rangeEnd: utf8('c') }) });
  await assertLive(1e6);
  await apply({ kind: 'compact', request: pb.CompactionRequest.create({ revision: store.state.revision }) });
  await reclaim();
  await assertLive(1e6);
});

test('small keys that were written once have no history, in a memtable, in SSTables and after a history compaction', async (t) => {
  const { apply, assertLive, putAll, reclaim, store } = await openStore(t);
  await putAll('/registry/services/endpoints/default/', 2000, 8);
  await assertLive(store.sizeBytes);
  await reclaim();
  await assertLive(store.sizeBytes);
  await apply({ kind: 'compact', request: pb.CompactionRequest.create({ revision: store.state.revision }) });
  await assertLive(store.sizeBytes);
  await putAll('/registry/services/endpoints/default/', 2000, 8);
  await assertLive(store.sizeBytes / 2);
});

test('compacted versions count as history until their space is reclaimed', async (t) => {
  const { apply, assertLive, putAll, store } = await openStore(t);
  for (let version = 0; version < 3; version++) await putAll('a', 100, 10_000);
  await apply({ kind: 'compact', request: pb.CompactionRequest.create({ revision: store.state.revision }) });
  await assertLive(1e6);
});

for (const [values, valueBytes] of [
  ['separated', 60_000],
  ['inline', 900],
] as const) {
  test(`the live data of a store with more ${values} values than are read is found, although its history is unevenly spread`, async (t) => {
    const { assertLive, putAll, reclaim } = await openStore(t);
    await putAll('cold', 60e6 / valueBytes, valueBytes);
    for (let version = 0; version < 10; version++) await putAll('hot', 2e6 / valueBytes, valueBytes);
    await reclaim();
    await assertLive(62e6);
  });
}
