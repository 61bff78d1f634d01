// Tests that a tool's store fails on a full disk, where a member's would wait for space.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logIndex, seededRandom, term, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { Store } from '@distrokv/mvcc';
import { Members } from '../test-support/members.ts';
import { withEngine } from './offline-engine.ts';

test('applying more entries than the disk and the memory hold fails, and names the cause', async (t) => {
  const members = new Members(1);
  t.after(() => members.world.close());
  const env = createMemoryEnv({ seed: 1, time: members.time });
  env.fs.capacityBytes = 4 << 20;
  const value = seededRandom(1).bytes(1 << 20);
  const applying = withEngine(env, '/db', async (engine) => {
    const store = new Store(engine);
    for (let i = 1; i < 1000; i++) {
      store.spaces.writer.put(store.spaces.meta, utf8(`filler ${i}`), value);
      await store.commit(logIndex(i), term(1));
    }
  });
  await assert.rejects(members.waitFor(applying), { code: 'no-space', message: /the disk is full; cannot write \/db/ });
});
