// Tests the join of the history with the stored versions against a model.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { revision, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { runSteps } from '../steps.ts';
import { History } from './history.ts';
import { findIntactChanges } from './intact-changes.ts';
import { type StoreKeyspaces, keyspacesOf } from './keyspaces.ts';
import { checkHistory } from './lost-changes.ts';
import { openStoreEngine } from './open-engine.ts';

const REVISIONS = 600;

/** Writes puts and deletes of a few keys, and leaves out some of the versions. `intact` has a verdict for each change. */
async function storeWith(seed: number, lostPercent: number): Promise<{ spaces: StoreKeyspaces; intact: boolean[] }> {
  const env = createMemoryEnv({ seed });
  const below = (n: number): number => Buffer.from(env.random.bytes(2)).readUInt16LE() % n;
  const spaces = keyspacesOf(await openStoreEngine({ env, directory: '/db', memtableBytes: 64 << 10 }));
  const [history, live, storedLive, intact] = [new History(spaces), new Set<string>(), new Set<string>(), [] as boolean[]];
  for (let at = 1; at <= REVISIONS; at++) {
    const name = 'k'.repeat(below(4)) + below(20);
    const [key, isDelete, isStored] = [utf8(name), live.has(name) && below(3) === 0, below(100) >= lostPercent];
    history.write(revision(at), 0, key, 0, key.length);
    if (below(10) === 0 || at === REVISIONS) history.endEntry();
    intact.push(isStored && (!isDelete || storedLive.has(name)));
    for (const keys of isStored ? [live, storedLive] : [live]) keys[isDelete ? 'delete' : 'add'](name);
    if (isStored && isDelete) spaces.writer.delete(spaces.kv, key, at);
    else if (isStored) spaces.writer.put(spaces.kv, key, Buffer.alloc(below(200)), at);
    await spaces.writer.commit();
  }
  return { spaces, intact };
}

test('exactly the intact changes are found, however many batches the versions take', async () => {
  for (const seed of [1, 2, 3]) {
    const { spaces, intact } = await storeWith(seed, 20);
    for (const oldest of [0, REVISIONS / 2])
      for (const batchBytes of [1, 500, undefined]) {
        const isIntact = runSteps(findIntactChanges(spaces, oldest, { batchBytes }));
        assert.deepEqual(
          intact.map((_, n) => isIntact(n)),
          intact.map((expected, n) => expected && n >= oldest),
          `seed ${seed}, from revision ${oldest}, batches of ${batchBytes} bytes`,
        );
      }
  }
});

test('the check of an intact history looks up no key', async (t) => {
  const { spaces } = await storeWith(1, 0);
  const lookups = t.mock.method(spaces.kv.prefixes, 'getEntrySync');
  assert.deepEqual([[...checkHistory(spaces)].filter(Boolean), lookups.mock.callCount()], [[], 0]);
});
