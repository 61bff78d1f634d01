// Passes the mistakes of a JavaScript caller to the engine, the adapters and a client on a real connection. The typed API has
// its own test in packages/distrokv/src/typed-api.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient, open } from 'distrokv';
import { DistroKeyv } from 'distrokv/keyv';
import { DistroLevel } from 'distrokv/level';
import { open as openEngine } from 'distrokv/lsm';
import { memoryStore } from 'distrokv/testing';
import { distroDriver } from 'distrokv/unstorage';
import { freePorts, temporaryDirectory } from '../support/cluster.ts';

const KEY = Uint8Array.of(1);
const WRONG = [undefined, null, 42, true, {}, ['a'], new Date(0), Promise.resolve('a')] as never[];

test('the engine takes only bytes, with or without a log', async (t) => {
  const directory = temporaryDirectory();
  const [logged, unlogged] = await Promise.all([openEngine(`${directory}/a`), openEngine(`${directory}/b`, { wal: 'none' })]);
  t.after(() => Promise.all([logged.close(), unlogged.close()]).then(() => fs.rmSync(directory, { recursive: true })));
  for (const [engine, writer] of [
    [logged, logged.batch()],
    [unlogged, unlogged.unlogged()],
  ] as const) {
    const data = engine.keyspace('data');
    for (const wrong of [...WRONG, 'text', new ArrayBuffer(1)] as never[]) {
      assert.throws(() => writer.put(data, KEY, wrong), { code: 'invalid' });
      assert.throws(() => writer.put(data, wrong, KEY), { code: 'invalid' });
      assert.throws(() => writer.delete(data, wrong), { code: 'invalid' });
      assert.throws(() => writer.deleteRange(data, wrong, undefined));
    }
  }
  const [data, writer] = [unlogged.keyspace('data'), unlogged.unlogged()];
  assert.throws(() => writer.put(data, KEY, [300] as never), { code: 'invalid' });
  writer.put(data, KEY, [1, 44, true, '7'] as never);
  await writer.commit();
  assert.deepEqual([...((await data.get(KEY)) ?? [])], [1, 44, 1, 7]);
});

test('the adapters for Keyv and unstorage store nothing of a wrong key or value', async () => {
  await using kv = await memoryStore();
  const [keyv, driver] = [new DistroKeyv(kv), distroDriver({ store: kv })];
  for (const set of [keyv.set.bind(keyv), driver.setItem.bind(driver), driver.setItemRaw.bind(driver)])
    for (const wrong of WRONG) {
      await assert.rejects(set('a', wrong), TypeError);
      await assert.rejects(set(wrong, 'a'), TypeError);
    }
  assert.equal(await kv.count(), 0);
});

test('the adapter for Level rejects a value, or stores its text as every Level database does', async (t) => {
  const directory = temporaryDirectory();
  const db = new DistroLevel(directory);
  t.after(() => db.close().then(() => fs.rmSync(directory, { recursive: true })));
  for (const wrong of WRONG as unknown[]) {
    if (wrong === undefined || wrong === null) await assert.rejects(db.put('a', wrong as never));
    else assert.equal(await db.put('a', wrong as never).then(() => db.get('a')), String(wrong as never));
  }
});

test('a call without its value rejects, and its deadline does not end the process later', async (t) => {
  const directory = temporaryDirectory();
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const kv = await open(directory, { listen: `http://${address}` });
  const client = createClient({ endpoints: [address] });
  t.after(() =>
    client
      .close()
      .then(() => kv.close())
      .then(() => fs.rmSync(directory, { recursive: true })),
  );
  await client.put('a', 'kept');
  await assert.rejects(client.put('a', undefined as never, { timeoutMs: 50 }));
  await sleep(100);
  assert.equal(await kv.get('a'), 'kept');
});
