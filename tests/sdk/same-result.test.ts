// The typed API gives the same result embedded, connected and on etcd. Every row of the simulator's sweep, which has one
// for each method, runs on a real store of each kind. Each must end in the same way and leave the same keys.
//
// CI runs a sample of the rows, and the soak all of them. DISTROKV_TEST_SWEEP selects the rows whose name contains it, or `all`.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from '@distrokv/client';
import { ROWS, hashOf, type Row, errorNameOf, shapeOf } from '@distrokv/sim';
import { type Store, bytes, connect, open } from 'distrokv';
import { TestCluster, temporaryDirectory } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { unless } from '../support/programs.ts';
import { isSoak } from '../support/tier.ts';

/** Opens a store. All those of one row share their keys. */
type Open = () => Promise<Store>;

interface Outcome {
  readonly ending: string;
  readonly keys: readonly string[];
}

const SOON_MS = 10 * 60_000;
const QUIET = { onWarning: () => undefined } as const;

const FILTER = process.env['DISTROKV_TEST_SWEEP'] ?? (isSoak ? 'all' : undefined);
/** CI runs one in so many rows. */
const CI_SHARE = 5;

const isSelected = (name: string): boolean =>
  FILTER === undefined ? hashOf(name, 1) % CI_SHARE === 0 : FILTER === 'all' || name.includes(FILTER);

/** Generated IDs, revisions and times differ between the stores. */
const masked = (text: string): string => text.replaceAll(/[\w-]*\d[\w-]{7,}|\d+/g, '#');

async function run(row: Row, openStore: Open, directory: string, isEmbedded = false): Promise<Outcome> {
  let ending: string;
  {
    await using stack = new AsyncDisposableStack();
    const opened = async (): Promise<Store> => stack.adopt(await openStore(), (store) => store.close({ timeout: '1s' }));
    const kv = await opened();
    // Only one store can have a directory open.
    const other = isEmbedded ? kv : await opened();
    const call = await row.prepare({ kv, other, count: 1, mayRollBack: false, call: {}, own: (resource) => resource, sleep, directory });
    ending = await call(0).then(shapeOf, (error: unknown) => {
      // On a busy machine, a call with a limit on its wait may end with another of its own errors.
      if (row.errors?.some((name) => name === errorNameOf(error))) return 'one of its own errors';
      throw error;
    });
  }
  await using store = await openStore();
  return { ending, keys: (await lastingKeys(store)).map(masked).sort() };
}

/** It depends on time whether a key is still there that expires soon, such as that of a lock which was never released. */
async function lastingKeys(store: Store): Promise<string[]> {
  const all = store.space(new Uint8Array(), bytes, bytes);
  const keys = await all.keys().toArray();
  const entries = await Promise.all(keys.map((key) => all.entry(key)));
  const isLasting = entries.map(({ value, expires }) => value !== undefined && (expires?.getTime() ?? Infinity) > Date.now() + SOON_MS);
  return keys.filter((_, i) => isLasting[i]).map((key) => Buffer.from(key).toString('latin1'));
}

async function onServer(row: Row, endpoint: string, directory: string): Promise<Outcome> {
  await using client = createClient({ endpoints: [endpoint], requestTimeoutMs: 60_000 });
  await client.delete('', { prefix: true });
  fs.mkdirSync(directory);
  return await run(row, () => connect(endpoint, { requestTimeout: '60s', ...QUIET }), directory);
}

test('every call gives the same result embedded, connected and on etcd', { skip: unless('etcd') }, async (t) => {
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true, force: true }));
  await using cluster = await TestCluster.start(1);
  await using etcd = (await RealEtcd.start()) ?? assert.fail('etcd is not installed');
  for (const [name, row] of [...ROWS].filter(([each]) => isSelected(each)))
    await t.test(name, async () => {
      const own = fs.mkdtempSync(path.join(directory, 'row-'));
      const runs = [
        onServer(row, cluster.endpoint(0), path.join(own, 'connected')),
        run(row, () => open(path.join(own, 'data'), QUIET), own, true),
        ...(row.needsDistroKv ? [] : [onServer(row, etcd.endpoints[0] ?? '', path.join(own, 'etcd'))]),
      ];
      // The next row uses the same servers.
      await Promise.allSettled(runs);
      const [connected, embedded, onEtcd = connected] = await Promise.all(runs);
      assert.deepEqual(embedded, connected);
      assert.deepEqual(onEtcd, connected);
    });
});
