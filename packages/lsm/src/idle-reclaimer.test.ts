import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type Env, createNodeEnv } from '@distrokv/env';
import { openEngine } from './open.ts';
import { IDLE_CHECK_MS } from './idle-reclaimer.ts';

const KEYS = 6000;
const VALUE = new Uint8Array(1000).fill(7);

test('an idle store releases the memory used by a burst and keeps working', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-rest-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const host = createNodeEnv();
  /** The engine's next idle check, which the test triggers by hand. */
  let pendingCheck: (() => void) | undefined;
  const after: Env['timers']['after'] = (delayMs, callback) => {
    if (delayMs !== IDLE_CHECK_MS) return host.timers.after(delayMs, callback);
    pendingCheck = callback;
    return { cancel: () => (pendingCheck = undefined) };
  };
  const runIdleCheck = (): void => {
    const due = pendingCheck;
    pendingCheck = undefined;
    due?.();
  };
  const env = { ...host, timers: { ...host.timers, after } };
  const engine = await openEngine({ env, directory, keyspaces: [{ name: 'kv', versions: 'latest' }], wal: 'nosync' });
  const kv = engine.keyspace('kv');
  const put = (from: number, to: number): Promise<void> => {
    const batch = engine.batch();
    for (let i = from; i < to; i++) batch.put(kv, utf8(`key ${i}`), VALUE);
    return engine.write(batch);
  };

  await put(0, KEYS);
  runIdleCheck();
  assert.ok(engine.stats().memtableBytes > KEYS * VALUE.length, 'the writes kept the store from being idle');
  runIdleCheck();
  await engine.flush();
  assert.deepEqual([engine.stats().memtableBytes, engine.stats().flushes], [0, 1]);

  for (let i = 0; i < KEYS; i++) assert.equal(kv.getSync(utf8(`key ${i}`))?.length, VALUE.length);
  const borrowed = kv.peekSync(utf8('key 0'));
  runIdleCheck();
  assert.ok(engine.stats().blockCacheBytes > 0, 'the reads kept the store from being idle');
  runIdleCheck();
  const { blockCacheBytes, rowCacheBytes } = engine.stats();
  assert.deepEqual([blockCacheBytes, rowCacheBytes, borrowed?.bytes.length], [0, 0, 0]);
  // The background thread may still have work.
  for (; pendingCheck !== undefined; await host.timers.sleep(1)) runIdleCheck();

  await put(KEYS, 2 * KEYS);
  await engine.flush();
  assert.equal(kv.count(), 2 * KEYS);
  await engine.close();
});
