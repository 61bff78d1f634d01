// The application of the benchmark `embedded-backup`. It runs one step, and prints its result as a line of JSON.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const { bundle, step, data, openOptions, snapshot, megabytes, records } = JSON.parse(process.argv[2]);
/** @type {typeof import('distrokv')} */
const { open } = await import(pathToFileURL(join(bundle, 'dist/index.js')).href);
const kv = await open(data, openOptions);
const residentMiB = () => process.memoryUsage.rss() / 2 ** 20;

async function start() {
  await kv.get('rows/1');
  return { ms: performance.now(), mib: residentMiB() };
}

async function load() {
  const { randomBytes } = await import('node:crypto');
  for (let batch = 0; batch < megabytes; batch++)
    await kv.setMany(Array.from({ length: 1000 }, (_, i) => [`rows/${batch * 1000 + i}`, randomBytes(768).toString('base64')]));
  return {};
}

async function loadRecords() {
  const { randomBytes } = await import('node:crypto');
  for (let first = 0; first < records; first += 1000)
    await kv.setMany(Array.from({ length: 1000 }, (_, i) => [`rows/${first + i}`, randomBytes(100).toString('hex')]));
  return {};
}

async function close() {
  const startMs = performance.now();
  await kv.close();
  return { seconds: (performance.now() - startMs) / 1000 };
}

/** Runs until it is killed. */
async function write() {
  await kv.saveSnapshot(snapshot);
  console.log('{}');
  void (async () => {
    for (; ; await sleep(300)) await kv.saveSnapshot(snapshot);
  })();
  for (; ; await sleep(5))
    await kv.transaction(async (tx) => {
      const count = Number((await tx.get('count')) ?? 0) + 1;
      tx.set('count', String(count));
      tx.set(`rows/${count}`, String(Date.now()));
    });
}

/** Returns the longest gap between the ticks of a 1 ms timer, and the peak of the memory, while `work` runs. @param {() => Promise<void>} work */
async function observe(work) {
  const startMs = performance.now();
  let [lastMs, pauseMs, peakMiB, ticks] = [startMs, 0, 0, 0];
  const timer = setInterval(() => {
    pauseMs = Math.max(pauseMs, performance.now() - lastMs);
    if (++ticks % 10 === 0) {
      void kv.set('tick', String(ticks));
      peakMiB = Math.max(peakMiB, residentMiB());
    }
    lastMs = performance.now();
  }, 1);
  await work();
  clearInterval(timer);
  return { pauseMs, peakMiB, seconds: (performance.now() - startMs) / 1000 };
}

async function measureSnapshot() {
  await observe(() => sleep(2000));
  const idle = await observe(() => sleep(3000));
  const { seconds, pauseMs, peakMiB } = await observe(() => kv.saveSnapshot(snapshot));
  return { seconds, pauseMs, idlePauseMs: idle.pauseMs, addedMiB: peakMiB - idle.peakMiB };
}

/** @type {Record<string, () => Promise<unknown>>} */
const steps = { start, load, loadRecords, close, write, snapshot: measureSnapshot };
const result = await steps[step]();
await kv.close();
console.log(JSON.stringify(result));
