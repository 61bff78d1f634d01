// Tests a followed store with random revisions, some of which change a key more than once.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { type Engine, openEngine } from '@distrokv/lsm';
import { mvccpb } from '@distrokv/proto';
import { runSteps } from '../steps.ts';
import { storeKeyspaces } from '../storage/keyspaces.ts';
import { FollowedStore } from './followed-store.ts';
import { checkState } from './rebuild.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);

const newEngine = (): Promise<Engine> =>
  openEngine({ env: createMemoryEnv({ seed: 1 }), directory: '/db', keyspaces: storeKeyspaces, wal: 'none' });

function summed(engine: Engine): FollowedStore {
  const store = new FollowedStore(engine);
  runSteps(store.sumVersions());
  return store;
}

/** Changes `pairs` as etcd would, and returns the event. */
function change(pairs: Map<string, mvccpb.KeyValue>, key: string, value: string | undefined, modRevision: number): mvccpb.Event {
  const { createRevision = modRevision, version = 0 } = pairs.get(key) ?? {};
  const fields = value === undefined ? {} : { value: utf8(value), createRevision, version: version + 1 };
  const kv = mvccpb.KeyValue.create({ key: utf8(key), modRevision, ...fields });
  if (value === undefined) pairs.delete(key);
  else pairs.set(key, kv);
  return mvccpb.Event.create({ type: value === undefined ? mvccpb.EventType.DELETE : mvccpb.EventType.PUT, kv });
}

function randomRevision(random: Random, pairs: Map<string, mvccpb.KeyValue>, at: number): mvccpb.Event[] {
  return Array.from({ length: random.between(1, 4) }, (_, i) => {
    const key = `k${random.below(5)}`;
    return change(pairs, key, pairs.has(key) && random.chance(0.5) ? undefined : `${at}/${i}`, at);
  });
}

const lineOf = ({ key, value, createRevision, modRevision, version }: mvccpb.KeyValue): string =>
  [fromUtf8(key), fromUtf8(value), createRevision, modRevision, version].join();

test(`a revision keeps the net change of each key, and the running checksum equals that of a scan (seed ${SEED})`, async () => {
  const [random, engine, pairs] = [seededRandom(SEED), await newEngine(), new Map<string, mvccpb.KeyValue>()];
  const store = summed(engine);
  for (let at = 2; at < 200; at++) {
    await store.apply(randomRevision(random, pairs, at));
    if (random.chance(0.1)) await store.compact(random.between(Math.max(1, store.state.compactRevision), at));
    if (at % 50 === 0) await engine.flush();
    assert.deepEqual(Array.from(store.pairsFrom(utf8('k')), lineOf), Array.from(pairs.values(), lineOf).sort());
    assert.equal(store.checksum, summed(engine).checksum, `revision ${at}`);
    assert.deepEqual(checkState(engine), [], `revision ${at}`);
  }
  await engine.close();
});

test('the checksum tells apart stores that differ only in their history, until that is compacted', async () => {
  const checksumsWith = async (first: string): Promise<(number | undefined)[]> => {
    const [engine, pairs] = [await newEngine(), new Map<string, mvccpb.KeyValue>()];
    const store = summed(engine);
    await store.apply([change(pairs, 'key', first, 2)]);
    await store.apply([change(pairs, 'key', 'last', 3)]);
    const checksums = [];
    for (const oldest of [1, 2, 3]) {
      await store.compact(oldest);
      checksums.push(store.checksum);
    }
    await engine.close();
    return checksums;
  };
  const [right, wrong] = [await checksumsWith('right'), await checksumsWith('wrong')];
  assert.deepEqual(
    right.map((checksum, i) => checksum === wrong[i]),
    [false, false, true],
  );
});
