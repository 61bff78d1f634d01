// Measures the memory of an application whose embedded store is lightly used. Its process has no flags of DistroKV's.
import { randomBytes } from 'node:crypto';
import { getHeapSpaceStatistics } from 'node:v8';
import { open } from 'distrokv';
import { sleep } from '../lib/async.mjs';
import { integer } from '../lib/options.mjs';
import { temporaryDirectory } from '../lib/processes.mjs';
import { memoryMiB } from '../lib/procfs.mjs';
import { MISSED_TARGET, formatNumber, logProgress, printTable } from '../lib/report.mjs';
import { levelsOff, quarterPeaks } from './control-plane/soak-verdicts.mjs';

export const description = `This process opens a store, and gets and sets one record after another at a low rate. The history is compacted as by
default. The exit code is ${MISSED_TARGET} unless the anonymous memory levels off, by the rule of "control-plane-soak".`;

export const options = {
  minutes: integer('duration', 30),
  rate: integer('records that are read and written per second', 50),
  records: integer('records', 5000),
  bytes: integer('size of a record', 2000),
};

/** @param {{ minutes: number, rate: number, records: number, bytes: number }} settings */
export async function run({ minutes, rate, records, bytes }) {
  using directory = temporaryDirectory();
  await using kv = await open(directory.path);
  const startMs = performance.now();
  /** @type {number[]} */
  const samples = [];
  /** @type {number[]} */
  const young = [];
  for (let i = 1; i <= 60 * minutes * rate; i++) {
    const key = `records/${i % records}`;
    await kv.get(key);
    await kv.set(key, randomBytes(bytes >> 1).toString('hex'));
    await sleep(Math.max(0, startMs + (1000 * i) / rate - performance.now()));
    if (i % rate !== 0) continue;
    samples.push(memoryMiB(process.pid).anonymous);
    young.push(youngGenerationMiB());
    if (i % (60 * rate) === 0) logProgress(`minute ${i / rate / 60}: at most ${formatNumber(Math.max(...samples.slice(-60)))} MiB`);
  }
  printTable(
    ['Measurement', 'Result'],
    [
      ['Anonymous memory, peak of each quarter (MiB)', formatPeaks(samples)],
      ["V8's young generation (MiB)", formatPeaks(young)],
      ['The rest (MiB)', formatPeaks(samples.map((mib, i) => mib - young[i]))],
    ],
  );
  if (!levelsOff(samples)) process.exitCode = MISSED_TARGET;
}

/** @param {number[]} samples */
const formatPeaks = (samples) => quarterPeaks(samples).map(Math.round).join(', ');

/** V8 doubles this space now and then, up to a maximum that only the application can set. */
function youngGenerationMiB() {
  return (getHeapSpaceStatistics().find((space) => space.space_name === 'new_space')?.physical_space_size ?? NaN) / 2 ** 20;
}
