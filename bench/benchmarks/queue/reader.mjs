// The application of the part "reading" of the queue benchmark. It runs in its own process, so that its memory can be measured.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { handleJob } from '../../lib/processes.mjs';
import { median } from '../../lib/statistics.mjs';

const PAGE_JOBS = 50;
/** The calls that take milliseconds are timed this often, after as many calls that warm them up. */
const REPEATS = 25;
const SAMPLE_MS = 100;

/** @param {() => Promise<boolean>} call Resolves to whether its result was the expected one. */
async function timeMs(call) {
  const startMs = performance.now();
  if (!(await call())) throw new Error(`an unexpected result of ${String(call)}`);
  return performance.now() - startMs;
}

/** @param {() => Promise<boolean>} call */
async function medianMs(call) {
  const times = [];
  for (let i = 0; i < 2 * REPEATS; i++) times.push(await timeMs(call));
  return median(times.slice(REPEATS));
}

/**
 * Returns the most memory that survived a garbage collection during `call`.
 *
 * @param {() => Promise<unknown>} call
 */
async function liveMiB(call) {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  let mostBytes = 0;
  const sample = () => {
    collect();
    const { heapUsed, external } = process.memoryUsage();
    mostBytes = Math.max(mostBytes, heapUsed + external);
  };
  const timer = setInterval(sample, SAMPLE_MS);
  await call().finally(() => clearInterval(timer));
  sample();
  return mostBytes / 2 ** 20;
}

handleJob(async (/** @type {{ endpoints: string[], jobs: number, group: string }} */ { endpoints, jobs, group }) => {
  const { connect, json } = await import('distrokv');
  await using kv = await connect(endpoints, { requestTimeout: '60s' });
  const queue = kv.queue('jobs', json());
  // The first count comes before everything else, because the server caches it.
  return {
    countsMs: await timeMs(async () => (await queue.counts()).waiting === jobs),
    pageMs: await medianMs(async () => (await queue.list('waiting', { limit: PAGE_JOBS }).page()).items.length === PAGE_JOBS),
    ageMs: await medianMs(async () => (await queue.oldestWaitingMs()) > 0),
    groupCountsMs: await timeMs(async () => (await queue.counts({ group })).waiting === 1),
    groupPageMs: await timeMs(async () => (await queue.list('waiting', { group, limit: PAGE_JOBS }).page()).items.length === 1),
    clientMiB: await liveMiB(() => Promise.all([queue.counts({ group }), queue.list('waiting', { group }).toArray()])),
  };
});
