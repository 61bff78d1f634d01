// Tests that a former owner of the directory cannot damage the store with calls that it had already begun.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { type Env, createMemoryEnv, createNodeEnv } from '@distrokv/env';
import type { Engine } from './engine.ts';
import { openEngine } from './open.ts';
import { keyspaces } from './test-support/model.ts';

const onPosix = { skip: process.platform === 'win32' && 'Windows does not replace an open file' };

async function openAndPut(env: Env, directory: string, key: string): Promise<Engine> {
  const engine = await openEngine({ env, directory, keyspaces, wal: 'sync', memtableBytes: 1 << 20 });
  const batch = engine.batch();
  batch.put(engine.keyspace('meta'), utf8(key), utf8('value'));
  await engine.write(batch);
  return engine;
}

test('after a takeover, late writes to the WAL and the manifest have no effect', onPosix, async (t) => {
  const path = fs.mkdtempSync(`${tmpdir()}/distrokv-takeover-`);
  t.after(() => fs.rmSync(path, { recursive: true }));
  await (await openAndPut(createNodeEnv(), path, 'former')).close();
  const descriptors = ['manifest', '000001.wal'].map((name) => fs.openSync(`${path}/${name}`, 'r+'));
  fs.writeFileSync(`${path}/LOCK/evicted`, '');
  await (await openAndPut(createNodeEnv(), path, 'owner')).close();
  for (const fd of descriptors) {
    fs.writeSync(fd, Buffer.alloc(4096, 0xff), 0, 4096, 0);
    fs.closeSync(fd);
  }
  const next = await openAndPut(createNodeEnv(), path, 'next');
  for (const key of ['former', 'owner']) assert.ok(next.keyspace('meta').getSync(utf8(key)), key);
  await next.close();
});

test('a new table never takes the name of an orphan, which its former owner may still delete', async () => {
  for (const orphan of ['000050.sst', '000050.sst.tmp', '000050.val']) {
    const env = createMemoryEnv({ seed: 1 });
    await (await openAndPut(env, '/db', 'former')).close();
    await (await env.fs.open(`/db/${orphan}`, 'create')).close();
    const engine = await openAndPut(env, '/db', 'owner');
    await engine.flush();
    const tables = (await env.fs.readDirectory('/db')).filter((name) => name.endsWith('.sst'));
    assert.ok(tables.length > 0 && tables.every((name) => Number.parseInt(name) > 50), `${tables.join()} after ${orphan}`);
    await engine.close();
  }
});
