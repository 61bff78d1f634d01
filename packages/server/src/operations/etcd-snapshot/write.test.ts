// Tests that a snapshot lists changes in history order rather than key order, including within a transaction and after
// a compaction.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, logIndex, seededRandom, term, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { openEngine } from '@distrokv/lsm';
import { Store, storeKeyspaces } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { EtcdSnapshotReader } from './reader.ts';
import { writeEtcdSnapshot } from './write.ts';

const put = (key: string, value: string): pb.RequestOp =>
  pb.RequestOp.create({ request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8(key), value: utf8(value) }) } });
const del = (key: string): pb.RequestOp =>
  pb.RequestOp.create({ request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create({ key: utf8(key) }) } });

test('the rows of a snapshot match the history of the store, in order', async () => {
  for (const compactRevision of [-1, 40]) {
    const random = seededRandom(7);
    const env = createMemoryEnv({ seed: 7 });
    const engine = await openEngine({ env, directory: '/db', keyspaces: storeKeyspaces, wal: 'none' });
    const store = new Store(engine);
    const liveKeys = new Set<string>();
    const expected: string[] = [];
    for (let index = 1; index <= 120; index++) {
      const keys = new Set(Array.from({ length: random.between(1, 8) }, () => `k${random.below(20)}`));
      const success: pb.RequestOp[] = [];
      for (const key of keys) {
        const isDeletion = liveKeys.has(key) && random.chance(0.3);
        // Values of about a page or more bypass the sort.
        const value = `${index}`.padEnd(random.chance(0.2) ? random.between(4000, 4100) * random.between(1, 8) : random.below(40), key);
        expected.push(`${index + 1}/${success.length} ${key} ${isDeletion ? 'deleted' : value}`);
        success.push(isDeletion ? del(key) : put(key, value));
        if (isDeletion) liveKeys.delete(key);
        else liveKeys.add(key);
      }
      store.apply({ kind: 'txn', request: pb.TxnRequest.create({ success }) });
      if (index === 80 && compactRevision > 0) store.apply({ kind: 'compact', request: { revision: compactRevision, physical: false } });
      await store.commit(logIndex(index), term(1));
      if (index % 50 === 0) await engine.flush();
    }
    await engine.checkpoint('/checkpoint');
    await engine.close();
    await writeEtcdSnapshot({ env, checkpoint: '/checkpoint', path: '/copy', pause: () => undefined });
    const snapshot = await EtcdSnapshotReader.open(env, '/copy');
    const found: string[] = [];
    let compactedRows = 0;
    for (const row of snapshot.contents().rows()) {
      if (row === undefined) continue;
      const { revision, subRevision, isDeletion, kv } = row;
      if (revision < compactRevision) compactedRows++;
      else found.push(`${revision}/${subRevision} ${fromUtf8(kv.key)} ${isDeletion ? 'deleted' : fromUtf8(kv.value)}`);
    }
    await snapshot.close();
    assert.deepEqual(
      found,
      expected.filter((line) => Number.parseInt(line, 10) >= compactRevision),
    );
    assert.equal(compactedRows > 0, compactRevision > 0, 'keys last changed before the compaction revision are kept');
  }
});
