// The application of `large`, which opens the member's directory as an embedded store. Each job runs in a new process.
import { bytes, open } from 'distrokv';
import { secondsSince } from '../../lib/async.mjs';
import { handleJob } from '../../lib/processes.mjs';
import { rateOf, secondsOf, watchMemory } from './meters.mjs';
import { PAGE_KEYS, PREFIX, idOf, recordsOf } from './records.mjs';

/** @typedef {Awaited<ReturnType<typeof measure>>} Figures */

/** @param {{ directory: string, dataset: import('./records.mjs').Dataset, seconds: number, memoryLimit?: `${number}MiB` }} job */
async function measure({ directory, dataset, seconds, memoryLimit }) {
  const { anyIndex, check, valueOf } = recordsOf(dataset);
  using memory = watchMemory(process.pid);
  const startMs = performance.now();
  await using kv = await open(directory, memoryLimit === undefined ? {} : { memoryLimit });
  const records = kv.space(PREFIX, bytes);
  const get = async (index = anyIndex()) => check(index, await records.get(idOf(index)));
  const set = (index = anyIndex()) => records.set(idOf(index), valueOf(index));
  await get();
  return {
    openSeconds: secondsSince(startMs),
    listMs: 1000 * (await secondsOf(() => records.list({ limit: PAGE_KEYS }).toArray())),
    getsPerSecond: await rateOf({ callers: 1, seconds }, get),
    mixedPerSecond: await rateOf({ callers: 32, seconds }, () => (Math.random() < 0.5 ? get() : set())),
    peakMiB: memory.peakMiB(),
  };
}

handleJob(measure);
