// Runs one step of the `breadth` benchmark on one store, and prints its result as a line of JSON.
import { setTimeout as sleep } from 'node:timers/promises';
import { load } from './records.mjs';
import { ROWS } from './rows.mjs';
import { createTimer } from './timer.mjs';

/** @import { Job } from './types.js' */

/** @type {Job} */
const job = JSON.parse(process.argv[2]);
const module = ['sqlite', 'redis'].includes(job.store) ? `./${job.store}.mjs` : './distrokv.mjs';
const store = await (await import(module)).openStore(job);
const timer = createTimer(job);

/** @type {Record<string, () => unknown>} */
const steps = {
  /** Returns the names of the operations that the store has. */
  async load() {
    await load(store.setMany, job.keys);
    return Object.keys(store);
  },
  settle: () => undefined,
  /** Is the owner of a shared store until it is stopped. */
  async own() {
    const stopped = new Promise((resolve) => process.once('SIGTERM', resolve));
    console.log('ready');
    await Promise.race([stopped, sleep(2 ** 30)]);
  },
  async crash() {
    await load(store.setMany, job.keys / 10);
    process.kill(process.pid, 'SIGKILL');
  },
};

const result = await (steps[job.step]?.() ?? ROWS[job.step]?.measure(store, { ...job, ...timer, job }));
await timer.settle(job.step in steps ? 1500 : 200);
await store.close();
console.log(JSON.stringify(result ?? null));
process.exit();
