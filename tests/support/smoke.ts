// A smoke test of the installed package, for every supported runtime. tests/repo/package.test.ts copies the compiled file
// into a project, so it imports only the package. Its arguments are a new directory and the address of a server.
import assert from 'node:assert/strict';
import type * as Lsm from '@distrokv/lsm';
import { type Store, connect, json, open } from 'distrokv';

const [directory = '', endpoint = ''] = process.argv.slice(2);
const LARGE_VALUE = 'large '.repeat(50_000);

/** In the repository, the other entry points are workspaces with names of their own. */
function load<Module>(entryPoint: string): Promise<Module> {
  return import(`distrokv/${entryPoint}`) as Promise<Module>;
}

async function exercise(kv: Store): Promise<void> {
  await kv.set('large', LARGE_VALUE, { ttl: '1h' });
  assert.ok((await kv.get('large')) === LARGE_VALUE);
  assert.equal(await kv.space('counters/', json<number>()).increment('visits'), 1);
  const lock = await kv.lock('lock');
  await kv.set('guarded', 'done', { holding: lock });
  await lock.release();
  const queue = kv.queue('mail', json<string>());
  let deliver = (_job: string): void => {};
  const delivered = new Promise<string>((resolve) => (deliver = resolve));
  await using _worker = queue.work(async (job) => deliver(job));
  await queue.send('welcome');
  assert.equal(await delivered, 'welcome');
}

async function checkEmbedded(): Promise<void> {
  const path = `${directory}/embedded`;
  const kv = await open(path);
  await exercise(kv);
  await kv.close();
  await using reopened = await open(path);
  assert.ok((await reopened.get('large')) === LARGE_VALUE);
}

async function checkRemote(): Promise<void> {
  await using kv = await connect(endpoint);
  await exercise(kv);
}

async function checkEngine(): Promise<void> {
  const lsm = await load<typeof Lsm>('lsm');
  const engine = await lsm.open(`${directory}/engine`, { memtableBytes: 64 << 10 });
  const data = engine.keyspace('data');
  for (let i = 0; i < 40; i++) {
    const batch = engine.batch();
    batch.put(data, Uint8Array.of(i), new Uint8Array(10_000));
    await engine.write(batch);
  }
  await engine.settle();
  assert.ok(engine.stats().flushes > 0);
  assert.equal(data.count({}), 40);
  await engine.close();
}

async function checkInMemory(): Promise<void> {
  const { memoryStore } = await load<{ readonly memoryStore: () => Promise<Store> }>('testing');
  await using kv = await memoryStore();
  await exercise(kv);
}

await Promise.all(['cbor', 'keyv', 'level', 's3', 'server', 'unstorage'].map(load));
await checkEmbedded();
await checkRemote();
await checkEngine();
await checkInMemory();
process.stdout.write('passed\n');
