// Tests that the gate in front of an installation rejects stores whose checksums are intact, but that cannot be served.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logIndex, revision, term, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { STATE_KEY, Store, encodeState } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type CheckedStore, checkStore } from './check-store.ts';
import { withEngine } from './offline-engine.ts';
import { stagedStore } from './staging.ts';

/** Stages a store that refuses every client's write, changes it, and checks it. */
async function check(change: (store: Store) => void): Promise<CheckedStore> {
  const env = createMemoryEnv({ seed: 1 });
  const run = async (): Promise<CheckedStore> => {
    await withEngine(env, stagedStore('/data'), async (engine) => {
      const store = new Store(engine);
      await store.bootstrap([pb.Member.create({ id: 1n })]);
      store.apply({ kind: 'lease-grant', request: { id: 7n, ttl: 60 } });
      for (const key of ['a', 'b']) store.apply({ kind: 'put', request: pb.PutRequest.create({ key: utf8(key), lease: 7n }) });
      store.apply({
        kind: 'quota',
        request: { change: { case: 'setQuota', value: { prefix: utf8(''), maxBytes: 0, maxKeys: 2 } }, countKeys: 10 },
      });
      store.alarms.handle({ action: pb.AlarmAction.ACTIVATE, memberID: 1n, alarm: pb.AlarmType.NOSPACE });
      store.auth.apply({ method: 'userAdd', request: pb.AuthUserAddRequest.create({ name: 'root' }) });
      store.auth.apply({ method: 'userGrantRole', request: { user: 'root', role: 'root' } });
      store.auth.apply({ method: 'authEnable', request: {} });
      await store.commit(logIndex(1), term(1));
      change(store);
      await store.spaces.writer.commit();
      await engine.flush();
    });
    const before = env.fs.files();
    try {
      return await checkStore(env, '/data', { remedy: 'try another' });
    } finally {
      assert.deepEqual(env.fs.files(), before);
    }
  };
  let isDone = false;
  const checked = run().finally(() => (isDone = true));
  checked.catch(() => {});
  while (!isDone) await env.time.advance(10);
  return checked;
}

test('the policies of a store do not keep it from passing', async () => {
  assert.equal((await check(() => {})).index, 1);
});

test('a store is rejected if a part does not load, disagrees with the others, or cannot be written', async () => {
  const changes: [RegExp, (store: Store) => void][] = [
    [/whether authentication is enabled is missing/, ({ spaces }) => spaces.writer.delete(spaces.meta, utf8('auth'))],
    [/disagree with its data: leases/, ({ leases }) => leases.detach(7n, utf8('a'))],
    [/lower version/, ({ spaces, state }) => spaces.writer.put(spaces.meta, STATE_KEY, encodeState({ ...state, revision: revision(1) }))],
    [/no cluster membership/, ({ spaces }) => spaces.writer.deleteRange(spaces.meta, utf8('member/'), utf8('member0'))],
  ];
  for (const [reason, change] of changes)
    await assert.rejects(check(change), { code: 'corrupt', message: new RegExp(`${reason.source}.*nothing was replaced: try another`) });
});
