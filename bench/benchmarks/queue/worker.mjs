// A worker process of the benchmarks in workers.mjs. Its argument is its settings as JSON. It prints its figures as a line of
// JSON once it has started its worker, and again for each line that it reads.
import fs from 'node:fs';
import { createInterface } from 'node:readline';

/** @type {import('./workers.mjs').WorkerSettings} */
const { library, endpoints, concurrency, ttl, startLog, isBlocked = false } = JSON.parse(process.argv[2] ?? '');
/** With `startLog`, this share of the jobs fails once. */
const FAILS_EVERY = 97;

const { connect, json } = await import(library);
const queue = (await connect(endpoints)).queue('jobs', json());
// All workers append to one file, which thus has the starts in their real order.
const log = startLog === undefined ? undefined : fs.openSync(startLog, 'a');
let started = 0;
let firstStartMs = 0;

function heapBytes() {
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** @type {(number: number, job: { attempt: number }) => Promise<void>} */
async function handle(number, { attempt }) {
  if (started++ === 0) firstStartMs = performance.now() - startMs;
  if (isBlocked) await new Promise(() => undefined);
  if (log === undefined) return;
  fs.writeSync(log, `${number}\n`);
  if (number % FAILS_EVERY === 0 && attempt === 1) throw new Error('as planned');
}

/** @param {string} request `memory` also collects the garbage, and measures the heap. */
function report(request) {
  const { user, system } = process.cpuUsage(startCpu);
  console.log(
    JSON.stringify({ started, firstStartMs, cpuUs: user + system, heapBytes: request === 'memory' ? heapBytes() - idleBytes : 0 }),
  );
}

const idleBytes = heapBytes();
const [startMs, startCpu] = [performance.now(), process.cpuUsage()];
queue.work(handle, { concurrency, ttl, attempts: 100 });
report('');
createInterface({ input: process.stdin }).on('line', report);
