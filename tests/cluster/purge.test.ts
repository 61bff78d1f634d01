// Plants markers in real stores, deletes them and purges. No file may hold one afterward, and no other write may be lost.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from '@distrokv/base';
import { type Client, KvError, type Store, bytes, connect, createClient, open } from 'distrokv';
import { Distrokv, LONG_TIMEOUTS, STEADY_LEADER, TestCluster, freePorts, outputOf, temporaryDirectory } from '../support/cluster.ts';
import { Markers } from '../support/markers.ts';
import { isSoak } from '../support/tier.ts';
import { assertConsistent, assertNoLostWrites } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';
import { Writers } from '../support/writers.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const KILLS = isSoak ? 12 : 3;

/** Leaves deleted markers in the log, in SSTables and in value files. */
async function plantEverywhere(markers: Markers, kv: Store, client: Client, directory: string): Promise<void> {
  // A store starts to write value files once it has enough large values.
  const bulk = kv.space('bulk/', bytes);
  await waitUntil('a value file', async () => {
    await Promise.all(Array.from({ length: 700 }, (_, i) => bulk.set(String(i), randomBytes(8192))));
    const remove = await markers.plant(kv, client);
    for (const endpoint of client.endpoints) await client.defragment(endpoint);
    await remove();
    return markers.foundIn(directory).some((found) => found.endsWith('.val'));
  });
  const found = markers.foundIn(directory).join('\n');
  for (const name of markers.names) assert.ok(found.includes(`${name} in `), `${name} is in no file before the purge`);
  for (const kind of ['.raftlog', '.sst']) assert.ok(found.includes(kind), `no marker is in a ${kind} file before the purge`);
}

test('an embedded store and its next snapshot hold no marker after a purge, and calls go on meanwhile', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
  await using kv = await open(path.join(directory, 'data'), { listen: `http://${endpoint}` });
  await using client = createClient({ endpoints: [endpoint], requestTimeoutMs: 60_000 });
  const markers = new Markers();
  await plantEverywhere(markers, kv, client, directory);
  const before = (await client.get('address')).header?.revision ?? 0;
  await kv.purge();
  await kv.saveSnapshot(path.join(directory, 'snapshot.db'));
  assert.deepEqual(markers.foundIn(directory), []);
  await assert.rejects(kv.get('address', { at: before }), { code: 'compacted' });

  // This time a watch is behind at the compaction, so the store keeps history for it.
  await using live = await kv.space('many/', bytes).live();
  await (
    await markers.plant(kv, client)
  )();
  const purge = { isDone: false, updates: 0 };
  const purged = kv.purge().finally(() => (purge.isDone = true));
  for (; !purge.isDone; purge.updates++) await kv.update('count', (old = '0') => String(Number(old) + 1));
  await purged;
  assert.deepEqual(markers.foundIn(directory), []);
  assert.deepEqual([await kv.get('count'), await kv.get('address')], [String(purge.updates), 'withheld']);
  assert.equal(await kv.space('files/', bytes).count(), 100);
  await waitUntil('the live map to be empty', () => live.size === 0);
});

test('distrokv purge erases a closed store, including a key that has expired since', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const [endpoint, markers] = [`127.0.0.1:${(await freePorts(1))[0]}`, new Markers()];
  {
    await using kv = await open(directory, { listen: `http://${endpoint}` });
    await using client = createClient({ endpoints: [endpoint], requestTimeoutMs: 60_000 });
    await (
      await markers.plant(kv, client)
    )();
    await kv.set(markers.mark('key that expires while the store is closed'), '', { ttl: '1s' });
  }
  await sleep(1000);
  assert.notDeepEqual(markers.foundIn(directory), []);
  assert.match(await outputOf(new Distrokv(['purge', '--data-dir', directory])), /^Discarded the history/);
  assert.deepEqual(markers.foundIn(directory), []);
});

test('no member of a cluster holds a marker after distrokv purge', async () => {
  await using cluster = await TestCluster.start(3, STEADY_LEADER);
  await using kv = await connect(cluster.endpoints, { requestTimeout: '60s' });
  await using client = createClient({ endpoints: cluster.endpoints, requestTimeoutMs: 60_000 });
  const markers = new Markers();
  await plantEverywhere(markers, kv, client, cluster.directory);
  await outputOf(new Distrokv(['purge', '--endpoints', cluster.endpoint(0)], { env: LONG_TIMEOUTS }));
  await kv.saveSnapshot(path.join(cluster.directory, 'snapshot.db'));
  assert.deepEqual(markers.foundIn(cluster.directory), []);
});

test(`a purge that meets kills rejects or leaves no marker, and loses no acknowledged write (seed ${SEED})`, async () => {
  const random = seededRandom(SEED);
  await using cluster = await TestCluster.start(3);
  await using kv = await connect(cluster.endpoints, { requestTimeout: '60s' });
  await using client = createClient({ endpoints: cluster.endpoints, requestTimeoutMs: 60_000 });
  const markers = new Markers();
  await plantEverywhere(markers, kv, client, cluster.directory);
  await using writers = new Writers({ endpoints: cluster.endpoints, clients: 2, prefix: 'load', random });
  const succeeds = async (): Promise<boolean> => {
    const [result] = await Promise.allSettled([kv.purge()]);
    if (result.status === 'fulfilled') assert.deepEqual(markers.foundIn(cluster.directory), []);
    else assert.ok(result.reason instanceof KvError, result.reason as Error);
    return result.status === 'fulfilled';
  };
  for (let kill = 0; kill < KILLS; kill++) {
    const attempt = succeeds();
    await sleep(random.between(0, 3000));
    await cluster.kill(kill % 3);
    await cluster.startAll();
    await attempt;
  }
  await waitUntil('a purge to succeed', succeeds);
  await writers.stop();
  const stored = await assertConsistent(cluster.endpoints);
  assertNoLostWrites(new Map([...stored].filter(([key]) => key.includes('load'))), [writers]);
});
