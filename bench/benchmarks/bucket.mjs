// Measures what a store with `restore: true` pays for keeping its writes in a bucket: in latency, in requests, and at a deployment.
import { randomBytes } from 'node:crypto';
import { loadavg } from 'node:os';
import { open } from 'distrokv';
import { ServerError } from '@distrokv/server';
import { sleep } from '../lib/async.mjs';
import { integer, list, number } from '../lib/options.mjs';
import { temporaryDirectory } from '../lib/processes.mjs';
import { formatNumber, printTable } from '../lib/report.mjs';
import { median } from '../lib/statistics.mjs';

/** S3's prices, in dollars per request. */
const PRICES = { put: 5e-6, list: 5e-6, get: 0.4e-6, remove: 0 };
const MONTH_SECONDS = 30 * 86_400;

export const description = `The bucket is in memory, and answers each request after a fixed delay. "latency" measures a lone writer and 64 at once.
"cost" extrapolates a month's bill at S3's prices from the requests at three rates of writes. "deploy" starts a second store while
the first takes writes, and measures the time in which neither does.`;

export const options = {
  only: list('measurements', ['latency', 'cost', 'deploy']),
  delay: number('the duration of a request, in ms', 30),
  seconds: number('duration of "cost"', 180),
  megabytes: integer('size of the larger store of "deploy"', 100),
};

/** @typedef {{ only: string[], delay: number, seconds: number, megabytes: number }} Settings */

/** @param {Settings} settings */
export async function run(settings) {
  if (settings.only.includes('latency')) await measureLatency(settings);
  if (settings.only.includes('cost')) {
    const rows = await Promise.all([0, 1, 100].map((rate) => measureCost(rate, settings)));
    printTable(['Writes per second, beside a lock and a TTL', 'Dollars per month'], rows);
  }
  if (settings.only.includes('deploy')) {
    const rows = [await measureDeployment(1, settings), await measureDeployment(settings.megabytes, settings)];
    printTable(['Store (MB)', 'open (s)', 'Without writes (s)', 'Load of the machine'], rows);
  }
}

/** @param {number} delayMs */
function createBucket(delayMs) {
  /** @type {Map<string, Uint8Array>} */
  const objects = new Map();
  const bill = { dollars: 0, requests: 0 };
  /** @param {keyof typeof PRICES} kind */
  const request = (kind) => {
    bill.dollars += PRICES[kind];
    bill.requests++;
    return sleep(delayMs);
  };
  /** @type {import('@distrokv/server').BackupPlace} */
  const to = {
    title: 'bucket',
    put: (name, bytes) => request('put').then(() => void objects.set(name, Uint8Array.from(bytes))),
    get: (name) => request('get').then(() => objects.get(name) ?? Promise.reject(new ServerError('corrupt', `${name} is missing`))),
    remove: (name) => request('remove').then(() => void objects.delete(name)),
    async list(prefix) {
      await request('list');
      const names = [...objects.keys()].filter((name) => name.startsWith(prefix)).sort();
      return names.map((name) => ({ name, bytes: objects.get(name)?.length ?? 0 }));
    },
  };
  return { bill, openOptions: { backup: { to, restore: true }, onWarning: () => {} } };
}

/** @param {Settings} settings */
async function measureLatency({ delay }) {
  using directory = temporaryDirectory();
  const { bill, openOptions } = createBucket(delay);
  await using kv = await open(directory.path, openOptions);
  const rows = [];
  for (const callers of [1, 64]) {
    /** @type {number[]} */
    const latencies = [];
    bill.requests = 0;
    const startMs = performance.now();
    const writing = Array.from({ length: callers }, async (_, caller) => {
      for (let sentMs = startMs; sentMs < startMs + 10_000; sentMs = performance.now()) {
        await kv.set(`callers/${caller}`, String(latencies.length));
        latencies.push(performance.now() - sentMs);
      }
    });
    await Promise.all(writing);
    const rate = (1000 * latencies.length) / (performance.now() - startMs);
    rows.push([callers, ...[median(latencies), rate, (bill.requests * callers) / latencies.length, loadavg()[0]].map(formatNumber)]);
  }
  printTable(['Callers', 'Median (ms)', 'Writes per second', 'Requests until each has written once', 'Load of the machine'], rows);
}

/** @param {number} rate @param {Settings} settings */
async function measureCost(rate, { delay, seconds }) {
  using directory = temporaryDirectory();
  const { bill, openOptions } = createBucket(delay);
  await using kv = await open(directory.path, openOptions);
  await kv.set('expiring', '', { ttl: '30d' });
  await using _lock = await kv.lock('lock');
  await sleep(11_000);
  bill.dollars = 0;
  const startMs = performance.now();
  const writes = [];
  while (writes.length < rate * seconds) {
    writes.push(kv.set(`keys/${writes.length % 1000}`, 'value'));
    await sleep(Math.max(0, startMs + (1000 * writes.length) / rate - performance.now()));
  }
  await Promise.all([...writes, sleep(Math.max(0, startMs + 1000 * seconds - performance.now()))]);
  return [rate, ((bill.dollars * MONTH_SECONDS) / seconds).toFixed(2)];
}

/** @param {number} megabytes @param {Settings} settings */
async function measureDeployment(megabytes, { delay }) {
  using oldDirectory = temporaryDirectory();
  using newDirectory = temporaryDirectory();
  {
    await using kv = await open(oldDirectory.path);
    for (let i = 0; i < 10 * megabytes; i++) await kv.set(`values/${i}`, randomBytes(75_000).toString('base64'));
  }
  const { openOptions } = createBucket(delay);
  await using old = await open(oldDirectory.path, openOptions);
  let lastWriteMs = 0;
  const writing = (async () => {
    for (; ; lastWriteMs = performance.now()) await old.set('counter', String(lastWriteMs));
  })().catch((error) => (error.code === 'replaced' ? undefined : Promise.reject(error)));
  const startMs = performance.now();
  await using kv = await open(newDirectory.path, openOptions);
  const openMs = performance.now() - startMs;
  await kv.set('counter', '');
  const pauseMs = performance.now() - lastWriteMs;
  await writing;
  return [megabytes, ...[openMs / 1000, pauseMs / 1000, loadavg()[0]].map(formatNumber)];
}
