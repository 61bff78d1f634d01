// Measures what grows with the size of a store: the same phases run on a large store, and on a hundredth of it.
import { execFileSync } from 'node:child_process';
import { allocateAddresses, comparisonOptions } from '../lib/cluster.mjs';
import { buildGoClient } from '../lib/go-client.mjs';
import { UsageError, choice, flag, list, number, string } from '../lib/options.mjs';
import { runJob, temporaryDirectory } from '../lib/processes.mjs';
import { formatNumber, formatTable, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { dataDirectoryOf, load, scan, serve } from './large/member.mjs';
import { MAX_KEYS, PAGE_KEYS } from './large/records.mjs';

/** @typedef {import('./large/member.mjs').Store} Store */
/** @typedef {import('./large/application.mjs').Figures} ApplicationFigures */
/**
 * @typedef {Awaited<ReturnType<typeof load>> & Awaited<ReturnType<typeof serve>> & Awaited<ReturnType<typeof scan>>} MemberFigures
 * @typedef {MemberFigures & Store['dataset'] & { server: string, embedded?: ApplicationFigures, limited?: ApplicationFigures }} Figures
 */
/**
 * @typedef {object} Settings
 * @property {(keyof typeof SHAPES)[]} only
 * @property {(keyof typeof SIZES)[]} sizes
 * @property {number} scale
 * @property {number} seconds
 * @property {boolean} warm
 * @property {string | undefined} dir
 * @property {'distrokv' | 'etcd'} server
 * @property {string[]} distrokv
 * @property {string[]} etcd
 */

const SHAPES = {
  'small-values': { keys: 50_000_000, valueBytes: 200 },
  'large-values': { keys: 3_000_000, valueBytes: 10_240 },
};
const SIZES = { control: 0.01, full: 1 };
const SMALL_LIMIT = '128MiB';

export const description = `Loads one member in scattered order: with 50 million values of 200 bytes, or with 3 million of 10 KiB. It then measures
starts, random reads and writes, a listing and a history compaction, and opens the same directory as an embedded store.
A control with a hundredth of the keys comes first. A wrong value or count ends the run. The data is removed afterward.`;

/** @param {Settings} settings */
export const conditions = ({ warm, seconds }) =>
  'One member is loaded in scattered order, with values that do not compress. An application then opens the same directory. ' +
  (warm ? '' : 'Before each start, the files are evicted from the page cache. ') +
  `Each rate covers ${seconds} s, and memory is the peak of the anonymous memory.`;

export const options = {
  only: list('data sets', Object.keys(SHAPES)),
  sizes: list('sizes of each data set', Object.keys(SIZES)),
  scale: number('factor for the number of keys', 1, { min: 0.0001 }),
  seconds: number('seconds for which each rate is measured', 10),
  warm: flag('leave the files in the page cache before a start, which needs no Go'),
  dir: string('DIR', 'where to create data directories, instead of the temporary directory', undefined),
  server: choice('server to measure', ['distrokv', 'etcd'], 'distrokv'),
  distrokv: comparisonOptions.distrokv,
  etcd: comparisonOptions.etcd,
};

/**
 * @param {Settings} settings
 * @param {import('../lib/results.mjs').Results} results
 */
export async function run(settings, results) {
  const { only, sizes, scale, seconds, server } = settings;
  if (only.some((shape) => scale * SHAPES[shape].keys > MAX_KEYS))
    throw new UsageError(`--scale ${scale} needs more than the ${formatNumber(MAX_KEYS)} distinct keys that there are`);
  if (server === 'etcd') results.compareWith('etcd', () => versionOf(settings.etcd));
  const evictor = settings.warm ? undefined : buildGoClient('evict');
  for (const shape of only) {
    for (const size of sizes) {
      using directory = temporaryDirectory(settings.dir);
      const dataset = { ...SHAPES[shape], keys: Math.round(SHAPES[shape].keys * SIZES[size] * scale) };
      const [address] = await allocateAddresses(1);
      const evict = () => void (evictor && execFileSync(evictor, [directory.path], { stdio: 'inherit' }));
      const store = { command: settings[server], directory: directory.path, address, dataset, seconds, evict };
      const row = `${server}/${shape}/${size}`;
      const figures = { server, ...dataset };
      for (const phase of [load, serve, scan, ...(server === 'distrokv' ? [embed] : [])]) {
        logProgress(`${row}: ${phase.name}`);
        Object.assign(figures, await phase(store));
      }
      results.add(row, figures);
    }
  }
}

/** @param {Store} store */
async function embed(store) {
  /** @param {string} [memoryLimit] */
  function application(memoryLimit) {
    const job = { directory: dataDirectoryOf(store), dataset: store.dataset, seconds: store.seconds, memoryLimit };
    store.evict();
    return runJob(new URL('large/application.mjs', import.meta.url), job);
  }
  return { embedded: await application(), limited: await application(SMALL_LIMIT) };
}

/** @type {[label: string, pick: (figures: Figures) => number | undefined, isDetail?: 'detail'][]} */
const MEASUREMENTS = [
  ['Load, whole (s)', (f) => f.loadSeconds, 'detail'],
  ['Load, in its last fifth (keys/s)', (f) => f.loadPerSecond],
  ['Slowest transaction of the load (ms)', (f) => f.loadSlowestMs],
  ['Bytes written for each byte loaded', (f) => f.writeAmplification],
  ['Disk space after the load (GB)', (f) => f.diskGB],
  ['Memory during the load (MiB)', (f) => f.loadMiB],
  ['Start after a kill (s)', (f) => f.killedStartSeconds],
  ['Start after a shutdown (s)', (f) => f.stoppedStartSeconds],
  ['Read during that start (MB)', (f) => f.startReadMB, 'detail'],
  ['Gets per second, 1 caller', (f) => f.loneGetsPerSecond],
  ['Gets per second, 32 callers', (f) => f.getsPerSecond, 'detail'],
  ['Gets and puts per second, 32 callers', (f) => f.mixedPerSecond],
  ['Memory during the gets and puts (MiB)', (f) => f.serveMiB, 'detail'],
  ['Open files', (f) => f.openFiles, 'detail'],
  [`First page of ${PAGE_KEYS} keys, with the count of all (s)`, (f) => f.firstPageSeconds],
  ['A later page (ms)', (f) => f.laterPageMs],
  ['Slowest get during the first page (ms)', (f) => f.firstPageGetMs],
  ['History compaction, until its space is free (s)', (f) => f.compactionSeconds],
  ['Slowest get during the compaction (ms)', (f) => f.compactionGetMs],
  ['Memory during the pages and the compaction (MiB)', (f) => f.scanMiB, 'detail'],
  ['Embedded: `open` and a first get (s)', (f) => f.embedded?.openSeconds],
  [`Embedded: first listing of ${PAGE_KEYS} keys (ms)`, (f) => f.embedded?.listMs],
  ['Embedded: gets per second, 1 caller', (f) => f.embedded?.getsPerSecond, 'detail'],
  ['Embedded: gets and sets per second, 32 callers', (f) => f.embedded?.mixedPerSecond],
  ['Embedded: memory (MiB)', (f) => f.embedded?.peakMiB],
  [`With a limit of ${SMALL_LIMIT}: \`open\` and a first get (s)`, (f) => f.limited?.openSeconds, 'detail'],
  [`With a limit of ${SMALL_LIMIT}: gets per second, 1 caller`, (f) => f.limited?.getsPerSecond, 'detail'],
  [`With a limit of ${SMALL_LIMIT}: gets and sets per second`, (f) => f.limited?.mixedPerSecond],
  [`With a limit of ${SMALL_LIMIT}: memory (MiB)`, (f) => f.limited?.peakMiB],
];

/**
 * @param {Record<string, Figures[]>} rows
 * @param {typeof MEASUREMENTS} measurements
 */
function tableOf(rows, measurements) {
  const stores = Object.values(rows).map(([figures]) => figures);
  const headings = stores.map(
    ({ server, keys, valueBytes }) => `${server === 'etcd' ? 'etcd: ' : ''}${formatNumber(keys)} × ${formatNumber(valueBytes)} bytes`,
  );
  return formatTable(
    ['Measurement', ...headings],
    measurements.map(([label, pick]) => [label, ...stores.map((figures) => pick(figures) ?? NaN)]),
  );
}

/** @param {Record<string, Figures[]>} rows */
export const format = (rows) => tableOf(rows, MEASUREMENTS);

/** @param {Record<string, Figures[]>} rows */
export const summarize = (rows) =>
  tableOf(
    rows,
    MEASUREMENTS.filter(([, , isDetail]) => isDetail === undefined),
  );
