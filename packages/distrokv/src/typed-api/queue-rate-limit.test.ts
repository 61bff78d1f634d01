// The rate limit of a queue, on a real member in memory with simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcError } from '@distrokv/grpc';
import { type Queue, type WorkOptions, json } from '@distrokv/kv';
import { setUp } from '../test-support/store-fixture.ts';
import { isSampled } from '../test-support/tier.ts';

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i);
const sendAll = (queue: Queue<number>, count: number): Promise<string[]> => Promise.all(range(0, count).map((i) => queue.send(i)));
/** The clock also follows real time, so windows are far longer than any test runs. */
const WINDOW_MS = 300_000;
const rateLimit = { limit: 10, window: '5m' } as const;

const FLEETS: readonly (readonly [workers: number, options: WorkOptions])[] = [
  [1, { concurrency: 1 }],
  [1, { concurrency: 30 }],
  [4, { concurrency: 1 }],
  [3, { concurrency: 8 }],
];

for (const [workers, options] of isSampled ? FLEETS.slice(-1) : FLEETS)
  test(`${workers} × ${options.concurrency} slots start the oldest jobs of each window, and leave the others untouched`, async (t) => {
    const { kv, admin, advance, until, now } = await setUp(t);
    const [queue, ran, times] = [kv.queue('q', json<number>()), [] as number[], [] as number[]];
    await sendAll(queue, 40);
    const { header } = await admin.get('q/');
    const startMs = now();
    for (let i = 0; i < workers; i++)
      queue.work(
        (value) => {
          ran.push(value);
          times.push(now());
        },
        { ...options, rateLimit },
      );
    for (let window = 0; window < 3; window++) {
      if (window > 0) await advance(WINDOW_MS);
      await until(() => ran.length >= 10 * (window + 1));
      await advance(1000);
      assert.deepEqual(
        ran.slice(10 * window).sort((a, b) => a - b),
        range(10 * window, 10 * (window + 1)),
      );
      assert.ok((times[10 * window] as number) >= startMs + WINDOW_MS * window);
      const { kvs } = await admin.get('q/', { prefix: true, minModRevision: (header?.revision ?? 0) + 1 });
      assert.deepEqual(
        kvs.map(({ key }) => Buffer.from(key).toString()),
        ['q/window'],
      );
    }
  });

test('an urgent job starts first in the next window, a retry counts, and a new worker gets no new allowance', async (t) => {
  const { kv, advance, until } = await setUp(t);
  const [queue, ran] = [kv.queue('q', json<number>()), [] as number[]];
  const work = (): AsyncDisposable =>
    queue.work((value) => assert.ok(ran.push(value) > 1), { backoff: () => '0ms', rateLimit: { limit: 2, window: '5m' } });
  await queue.send(0);
  {
    await using _worker = work();
    await until(() => ran.length === 2);
  }
  await queue.send(1);
  work();
  await advance(5000);
  await queue.send(2, { priority: 1 });
  assert.deepEqual(ran, [0, 0]);
  await advance(WINDOW_MS);
  await until(() => ran.length === 4);
  assert.deepEqual(ran, [0, 0, 2, 1]);
});

test('a worker uses none of the limit and makes no request while it has no job or no allowance', async (t) => {
  let requests = 0;
  const { kv, advance, until, count } = await setUp(t, (path, send) => {
    requests += Number(path.endsWith('/Txn'));
    return send();
  });
  const [queue, ran] = [kv.queue('q', json<number>()), [] as number[]];
  queue.work((value) => ran.push(value), { concurrency: 4, globalConcurrency: 2, rateLimit });
  await advance(5000);
  assert.equal(await count('q/'), 0);
  await sendAll(queue, 15);
  await until(async () => ran.length === 10 && (await count('q/')) === 6);
  const before = requests;
  await advance(5000);
  assert.deepEqual([requests, ran.length], [before, 10]);
});

test('a reservation whose response was lost is not made twice, and an unreadable window counts as none', async (t) => {
  let losesResponse = false;
  const { kv, until } = await setUp(t, async (path, send) => {
    const response = await send();
    if (!losesResponse || !path.endsWith('/Txn') || (await kv.get('q/window')) === 'damaged') return response;
    losesResponse = false;
    throw new GrpcError('unavailable', 'connection reset');
  });
  const [queue, ran] = [kv.queue('q', json<number>()), [] as number[]];
  await Promise.all([sendAll(queue, 5), kv.set('q/window', 'damaged')]);
  losesResponse = true;
  queue.work((value) => ran.push(value), { concurrency: 3, rateLimit: { limit: 3, window: '1d' } });
  await until(() => ran.length === 3);
  assert.equal(losesResponse, false);
});

test('a window that is shorter than a round trip still starts jobs', async (t) => {
  const { kv, client, advance, until } = await setUp(t);
  const [queue, ran] = [kv.queue('q', json<number>()), [] as number[]];
  await sendAll(queue, 3);
  const txn = client.txn.bind(client);
  const inFlight: (() => void)[] = [];
  t.mock.method(client, 'txn', async (...request: Parameters<typeof txn>) => {
    await new Promise<void>((resolve) => inFlight.push(resolve));
    return txn(...request);
  });
  queue.work((value) => ran.push(value), { rateLimit: { limit: 1, window: '1ms' } });
  await until(async () => {
    const sent = inFlight.splice(0);
    await advance(10);
    for (const arrive of sent) arrive();
    return ran.length === 3;
  });
});

test('a window from a clock that was far ahead holds the queue back for one window', async (t) => {
  const { kv, advance, until, now } = await setUp(t);
  const [queue, times, startMs] = [kv.queue('q', json<number>()), [] as number[], now()];
  await Promise.all([queue.send(0), kv.set('q/window', JSON.stringify({ startMs: startMs + 1e10, used: 10 }))]);
  queue.work(() => times.push(now()), { rateLimit });
  await advance(1.5 * WINDOW_MS);
  await until(() => times.length === 1);
  assert.ok((times[0] as number) >= startMs + WINDOW_MS);
});
