// Tests the KV hash of a snapshot against the values that etcd 3.7.4 returns for the same writes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logIndex, term, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { openEngine } from '@distrokv/lsm';
import { Store, storeKeyspaces } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { etcdSnapshotHash } from './hash.ts';
import { writeEtcdSnapshot } from './write.ts';

test('the snapshot hash matches etcd at any revision, before and after a compaction', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const engine = await openEngine({ env, directory: '/db', keyspaces: storeKeyspaces, wal: 'none' });
  const store = new Store(engine);
  const put = (key: string, value: string): unknown =>
    store.apply({ kind: 'put', request: pb.PutRequest.create({ key: utf8(key), value: utf8(value) }) });
  let count = 0;
  const hashOf = async (revision: number): Promise<readonly number[]> => {
    await store.commit(logIndex(++count), term(1));
    await engine.checkpoint(`/db${count}`);
    await writeEtcdSnapshot({ env, checkpoint: `/db${count}`, path: `/copy${count}`, pause: () => undefined });
    const found = await etcdSnapshotHash(env, `/copy${count}`, revision, () => Promise.resolve());
    return [found.hash, found.revision, found.compactRevision];
  };
  for (const [i, key] of ['k1', 'k2', 'k0', 'k1', 'k2', 'k0'].entries()) put(key, `v${i + 1}`);
  store.apply({ kind: 'delete-range', request: pb.DeleteRangeRequest.create({ key: utf8('k1') }) });
  put('z', '1');
  assert.deepEqual(await hashOf(0), [36513139, 9, -1]);
  assert.deepEqual(await hashOf(5), [3427579149, 5, -1]);
  store.apply({ kind: 'compact', request: { revision: 6, physical: false } });
  put('y', '1');
  assert.deepEqual(await hashOf(0), [2441555559, 10, 6]);
  await assert.rejects(hashOf(3), /revision 3 has been compacted: the oldest available revision is 6/);
  await assert.rejects(hashOf(11), /revision 11 is a future revision: the latest revision is 10/);
  await engine.close();
});
