// Tests that the combined store hash equals a sequential CRC of the keys and changes. Members of the first release
// compute it sequentially, and the values must match.
import assert from 'node:assert/strict';
import { type Random, crc32Pure, logIndex, seededRandom, term } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { type Engine, openEngine } from '@distrokv/lsm';
import { test } from 'node:test';
import { hashStore } from './store-hash.ts';
import { History } from '../storage/history.ts';
import { keyspacesOf, storeKeyspaces } from '../storage/keyspaces.ts';
import { type Steps, runSteps } from '../steps.ts';
import { Store } from '../store.ts';
import { del, put, txn } from '../test-support/requests.ts';
import { isSampled, isSoak } from '../test-support/tier.ts';

/** Computes the hash sequentially, with one lookup per change. */
function referenceHash(engine: Engine, from: number, to: number): number {
  const spaces = keyspacesOf(engine);
  let hash = 0;
  const add = (key: Uint8Array, version: number, value: Uint8Array | undefined): void => {
    const head = Buffer.alloc(17);
    head.writeBigUInt64BE(BigInt(version), 0);
    head.writeUInt32BE(key.length, 8);
    head.writeInt32BE(value?.length ?? -1, 12);
    hash = crc32Pure(value ?? new Uint8Array(0), crc32Pure(key, crc32Pure(head, hash)));
  };
  if (from > 0) {
    const keys = spaces.kv.iterator({ at: from });
    while (keys.next()) add(keys.key, keys.version, keys.value);
    keys.close();
  }
  for (const { key, revision } of new History(spaces).between(Math.max(1, from + 1), to)) {
    const found = spaces.kv.getEntrySync(key, revision);
    add(key, revision, found?.version === revision ? found.value : undefined);
  }
  return hash;
}

async function applyRandomEntry(store: Store, index: number, random: Random): Promise<void> {
  const keys = new Set(Array.from({ length: random.between(1, 6) }, () => `k${random.below(40)}`));
  const puts = [...keys].map((key) => put(key, 'x'.repeat(random.below(50))));
  if (random.chance(0.3))
    store.apply({ kind: 'delete-range', request: del(`k${random.below(40)}`, random.chance(0.2) ? { end: 'k3' } : {}) });
  else store.apply({ kind: 'txn', request: txn([], [...puts, ...(random.chance(0.2) ? [del('a', { end: 'k' })] : [])]) });
  if (random.chance(0.1)) store.apply({ kind: 'put', request: put(`a${index}`, 'of a range') });
  await store.commit(logIndex(index), term(1));
}

test('the combined hash equals the sequential hash', async () => {
  for (let seed = 1; seed <= (isSoak ? 8 : 2); seed++) {
    const random = seededRandom(seed);
    const engine = await openEngine({
      env: createMemoryEnv({ seed }),
      directory: '/db',
      keyspaces: storeKeyspaces,
      wal: 'none',
      memtableBytes: 1 << 20,
    });
    const store = new Store(engine);
    for (let index = 1; index <= 300; index++) {
      await applyRandomEntry(store, index, random);
      if (random.chance(0.02)) await engine.flush();
      if (index === 150 && seed % 2 === 0) store.apply({ kind: 'compact', request: { revision: random.between(1, 100), physical: false } });
    }
    const { kv } = keyspacesOf(engine);
    const { compactRevision: from, revision } = store.state;
    for (const changesPerPass of isSampled ? [7, 1 << 20] : [1, 7, 100, 1 << 20]) {
      for (const to of [revision, random.between(Math.max(1, from), revision), Math.max(1, from)]) {
        const steps: Steps<number> = hashStore(kv, new History(keyspacesOf(engine)), { from, to, changesPerPass });
        assert.equal(
          runSteps(steps),
          referenceHash(engine, from, to),
          `seed ${seed}, from ${from} to ${to}, ${changesPerPass} changes per pass`,
        );
      }
    }
    await engine.close();
  }
});

test('the hash is correct for a transaction whose deletes overlap and span many history records', async () => {
  const engine = await openEngine({
    env: createMemoryEnv({ seed: 1 }),
    directory: '/db',
    keyspaces: storeKeyspaces,
    wal: 'none',
    memtableBytes: 1 << 20,
  });
  const store = new Store(engine);
  for (let i = 0; i < 500; i++) store.apply({ kind: 'put', request: put(`k${i}`.padEnd(i % 7 === 0 ? 5000 : 100, '.'), 'v') });
  const ops = [put('z', 'v'), del('k3', { end: 'k4' }), del('k2', { end: 'k6' }), put('a', 'v'), del('k', { end: 'l' }), put('m', 'v')];
  store.apply({ kind: 'txn', request: txn([], ops) });
  store.apply({ kind: 'put', request: put('b', 'v') });
  await store.commit(logIndex(1), term(1));
  assert.equal(runSteps(store.reads.hash(0)).hash, referenceHash(engine, -1, store.state.revision));
  await engine.close();
});
