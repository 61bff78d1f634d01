// The in-memory stores as applications use them in tests: advancing time, stopping leaders, and running under fake
// timers.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Store, json, register, text } from '@distrokv/kv';
import { memoryCluster, memoryStore } from './index.ts';

test('the clock advances on demand even under fake timers, and a transaction runs twice', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate'] });
  const kv = await memoryStore();
  await kv.set('session', 'ada', { ttl: '2m' });
  await kv.clock.advance('110s');
  assert.equal(await kv.get('session'), 'ada');
  await kv.clock.advance('1m');
  assert.equal(await kv.get('session'), undefined);
  let runs = 0;
  const written = await kv.transaction(async (tx) => {
    tx.set('run', String(++runs));
    return runs;
  });
  assert.deepEqual([runs, written, await kv.get('run')], [2, 2, '2']);
  await kv.close();
});

test('a memory store keeps an hour of history, as an embedded store does', async () => {
  await using kv = await memoryStore();
  const at = await kv.set('a', 'old');
  await kv.set('a', 'new');
  await kv.clock.advance('50m');
  assert.equal(await kv.get('a', { at }), 'old');
  await kv.clock.advance('20m');
  await assert.rejects(kv.get('a', { at }), { code: 'compacted' });
});

test('a memory store takes the limits of `open`, and its errors name them', async () => {
  const write = (kv: Store): Promise<void> =>
    kv.transaction(async (tx) => {
      for (let i = 0; i < 200; i++) tx.set(`key-${i}`, 'value');
    });
  const large = 'x'.repeat(2 ** 21);
  await using usual = await memoryStore();
  await assert.rejects(write(usual), { code: 'too-large', message: /raise the option maxTxnOps of memoryStore$/ });
  await assert.rejects(usual.set('large', large), { code: 'too-large', message: /raise the option maxRequestBytes of memoryStore$/ });

  await using raised = await memoryStore({ maxTxnOps: 200, maxRequestBytes: 2 ** 22 });
  await write(raised);
  await raised.set('large', large);
  assert.equal(await raised.count(), 201);
  await assert.rejects(memoryStore({ maxTxnOps: 0 }), { name: 'TypeError', message: /^maxTxnOps: expected an integer/ });
});

test('a memory store passes its warnings to onWarning', async () => {
  const codes: string[] = [];
  const kv = await memoryStore({ onWarning: ({ code }) => codes.push(code) });
  const jobs = kv.queue('jobs', text);
  jobs.work(() => Promise.reject(new Error('failed')), { attempts: 1 });
  await jobs.wait(await jobs.send('job'));
  await kv.close();
  assert.deepEqual(codes, ['job-failed']);
});

test('the clock skips idle time while a key is registered', async () => {
  await using kv = await memoryStore();
  await register(kv.space('services/', text), 'api-1', 'up');
  // Stopping for each check of the registration, this would take hours.
  await kv.clock.advance('3650d');
  assert.equal(await kv.get('services/api-1'), 'up');
});

test('a single worker runs jobs in the order in which they were sent', async () => {
  const kv = await memoryStore();
  const jobs = kv.queue('jobs', json<number>());
  const sent = Array.from({ length: 30 }, (_, i) => i);
  await kv.transaction(async (tx) => {
    for (const i of sent) tx.send(jobs, i);
  });
  const done: number[] = [];
  await new Promise<void>((resolve) => {
    jobs.work(async (i) => {
      if (done.push(i) === sent.length) resolve();
    });
  });
  assert.deepEqual(done, sent);
  await kv.close();
});

test('stores keep working while leaders stop and members are partitioned and restarted', async () => {
  const cluster = await memoryCluster(3);
  const [one, other] = [cluster.connect(), cluster.connect()];
  await one.set('n', '1');
  const stopped = await cluster.stopLeader();
  await one.set('n', '2');
  assert.equal(await other.get('n'), '2');
  await cluster.start(stopped);
  const next = await cluster.stopLeader();
  await other.set('n', '3');
  assert.equal(await one.get('n'), '3');
  await cluster.start(next);
  // A read fails over if its member is the partitioned one.
  cluster.cutOff(stopped);
  assert.deepEqual([await one.get('n'), await other.get('n')], ['3', '3']);
  cluster.heal();
  await assert.rejects(cluster.stop('nobody'), { name: 'TypeError' });
  await cluster.close();
});

test('a value read from memory belongs to the caller, even if the codec returns its input', async () => {
  const kv = await memoryStore();
  const aliasing = { encode: (value: Uint8Array) => value, decode: (stored: Uint8Array) => stored };
  const raw = kv.space('raw/', aliasing);
  await raw.set('a', Uint8Array.of(1, 2, 3));
  const first = (await raw.get('a')) ?? new Uint8Array(0);
  first.fill(9);
  assert.deepEqual([await raw.get('a'), await raw.get('b')], [Uint8Array.of(1, 2, 3), undefined]);
  await assert.rejects(kv.space('raw/', { ...aliasing, decode: () => assert.fail('no') }).get('a'), { code: 'unreadable', revision: 2 });
  await kv.close();
});

test('in-memory lookups work for keys of any length and script, in any order', async (t) => {
  const kv = await memoryStore();
  t.after(() => kv.close());
  const spaces = [kv, kv.space('users/', text), kv.space('ключи/', text)];
  const keys = ['a', 'ab', 'a'.repeat(63), 'a'.repeat(64), 'a'.repeat(65), 'a'.repeat(1000), 'é', `${'a'.repeat(60)}é`, '鍵'.repeat(30)];
  for (const [i, space] of spaces.entries()) await Promise.all(keys.map((key) => space.set(key, `${i} ${key}`)));
  for (const [i, space] of spaces.entries()) for (const key of keys) assert.equal(await space.get(key), `${i} ${key}`);
  assert.equal(await kv.get('aba'), undefined);
  await assert.rejects(kv.get('\ud800'), { name: 'TypeError', message: /lone surrogate/ });
});

for (const kind of ['store', 'cluster'])
  // Without skipping, a year takes more than an hour.
  test(`a year passes at once for a ${kind}: keys expire, jobs fall due, and locks stay held`, { timeout: 60_000 }, async (t) => {
    const system = kind === 'store' ? await memoryStore() : await memoryCluster(3);
    t.after(() => system.close());
    const [kv, { clock }] = ['connect' in system ? system.connect() : system, system];
    const startMs = clock.now();
    const days = (): number => Math.round((clock.now() - startMs) / 86_400_000);
    const held = await kv.lock('locks/a', { ttl: '5s' });
    await kv.set('trial', '', { ttl: '30d' });
    const runOnce = (): Promise<boolean> => kv.once('once/a', async () => {}, { keep: '30d' });
    await runOnce();
    const jobs = kv.queue('jobs', text);
    const ranOn: number[] = [];
    jobs.work(async () => void ranOn.push(days()));
    await jobs.send('', { delay: '100d' });
    await clock.advance('29d');
    assert.deepEqual([await kv.get('trial'), await runOnce()], ['', false]);
    await clock.advance('336d');
    assert.deepEqual([days(), await kv.get('trial'), await runOnce(), ranOn], [365, undefined, true, [100]]);
    await kv.set('guarded', '', { holding: held });
  });
