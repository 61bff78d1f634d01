// Tests which epochs a store records, also if a version that records none applies some of its entries.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { logIndex, term } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Store } from '../store.ts';
import { put } from '../test-support/requests.ts';
import { MAX_EPOCHS } from './epochs.ts';
import { openStoreEngine } from './open-engine.ts';

/**
 * Each step is an entry, after which the store is loaded again: `T` begins a term, `w` writes, `p` publishes the member
 * unchanged, `r` renames it, and `-` changes no key. With `!`, an older version applies it.
 * Returns the first revisions of the epochs.
 */
async function epochsAfter(steps: string): Promise<string> {
  const engine = await openStoreEngine({ env: createMemoryEnv({ seed: 1 }), directory: '/db', memtableBytes: 64 << 10 });
  let store = new Store(engine);
  await store.bootstrap([pb.Member.create({ id: 1n })]);
  for (const step of steps.split(' ')) {
    const entryTerm = term(store.state.appliedTerm + Number(step.startsWith('T')));
    if (step.includes('w')) store.apply({ kind: 'put', request: put('key', '') });
    if (step.includes('p')) store.apply({ kind: 'member-attributes', request: pb.Member.create({ id: 1n }) });
    if (step.includes('r')) store.apply({ kind: 'member-attributes', request: pb.Member.create({ id: 1n, name: 'new' }) });
    if (!step.endsWith('!')) store.epochs.record(entryTerm, 7);
    await store.commit(logIndex(store.state.appliedIndex + 1), entryTerm);
    store = new Store(engine);
  }
  await engine.close();
  return store.epochs.list.map(({ firstRevision }) => firstRevision).join(' ');
}

test('an epoch begins with the first write of a term', async () => {
  assert.deepEqual(await epochsAfter('T - w w T - T w T'), '2 4');
});

test('the command that opens a restored log has no session, so it names no epoch', async () => {
  assert.deepEqual(await epochsAfter('Tw - w'), '3');
});

test('a store has no epoch that an older version has begun, and none before that', async () => {
  assert.deepEqual(await epochsAfter('T! w! w T w'), '4');
  assert.deepEqual(await epochsAfter('T w T! w! w'), '');
  assert.deepEqual(await epochsAfter('T w T w! w T w'), '5');
  assert.deepEqual(await epochsAfter('T w w! T w'), '2 4');
});

test('a member that is published unchanged ends the epoch, so that one that was upgraded during it knows the next', async () => {
  assert.deepEqual(await epochsAfter('T w w p w'), '2 4');
  assert.deepEqual(await epochsAfter('T! w! w p w'), '4');
  assert.deepEqual(await epochsAfter('T wp w'), '2 3');
  assert.deepEqual(await epochsAfter('T w r w'), '2');
});

test('one mark stands for the epochs beyond the limit', async () => {
  const latest = Array.from({ length: MAX_EPOCHS }, (_, i) => 5 + i);
  assert.deepEqual(await epochsAfter('T w '.repeat(MAX_EPOCHS + 3).trim()), [0, ...latest].join(' '));
});
