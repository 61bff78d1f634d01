// Tests that the checker of replicas compares the changes in the history, and not how they are packed into records.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { logIndex, term, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { Store, openStoreEngine } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { checkReplicas } from './replicas.ts';

type Replica = Parameters<typeof checkReplicas>[0][number];

/** Puts the keys of each entry. An entry ends a history record. */
async function replicaOf(t: TestContext, entries: readonly (readonly string[])[]): Promise<Replica> {
  const engine = await openStoreEngine({ env: createMemoryEnv({ seed: 1 }), directory: '/store' });
  t.after(() => engine.close());
  const store = new Store(engine);
  for (const [i, keys] of entries.entries()) {
    for (const key of keys) store.apply({ kind: 'put', request: pb.PutRequest.create({ key: utf8(key) }) });
    await store.commit(logIndex(i + 1), term(1));
  }
  return { name: entries.join('|'), storage: { engine, store } as Replica['storage'] };
}

test('replicas may differ in where their history records end, but not in the changes', async (t) => {
  const replicas = [await replicaOf(t, [['a'], ['b', 'c']]), await replicaOf(t, [['a', 'b'], ['c']])];
  checkReplicas(replicas);
  for (const [i, { storage }] of replicas.entries()) {
    if (i === 0) storage.store.keys.history.forget(0, 3);
    await storage.store.commit(logIndex(3), term(1));
  }
  assert.throws(() => checkReplicas(replicas), /diverged/);
});
