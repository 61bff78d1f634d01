// The phases of `large` that run on a server. Each starts the member on the same directory, and leaves it stopped.
import { join } from 'node:path';
import { forEachConcurrently, repeatUntil, secondsSince, sleep } from '../../lib/async.mjs';
import { footprint, startCluster } from '../../lib/cluster.mjs';
import { openFiles, transferredBytes } from '../../lib/procfs.mjs';
import { formatNumber, logProgress } from '../../lib/report.mjs';
import { compact, put, putOperation, range, txn } from '../../lib/rpc.mjs';
import { rateOf, secondsOf, watchMemory } from './meters.mjs';
import { PAGE_KEYS, PREFIX, PREFIX_END, keyOf, recordsOf } from './records.mjs';

/**
 * @typedef {object} Store
 * @property {string[]} command Starts the server.
 * @property {string} directory
 * @property {import('../../lib/cluster.mjs').Address} address
 * @property {import('./records.mjs').Dataset} dataset
 * @property {number} seconds How long each rate is measured.
 * @property {() => void} evict Evicts the store's files from the page cache.
 */

/** A transaction stays within etcd's default limits of 128 operations and 1.5 MiB. */
const MAX_TXN_PUTS = 128;
const MAX_TXN_BYTES = 500_000;
const TXNS_IN_FLIGHT = 16;
const PROGRESS_SECONDS = 30;
/** A get beside a long operation follows the previous one after this pause, so that it hardly slows that operation. */
const PROBE_PAUSE_MS = 2;

/** @param {Store} store */
export const dataDirectoryOf = ({ directory, address }) => join(directory, address.name);

/** @param {Store} store */
async function start({ command, directory, address, dataset }) {
  const startMs = performance.now();
  const cluster = await startCluster(command, { directory, addresses: [address], flags: { 'quota-backend-bytes': 2 ** 37 } });
  const startSeconds = secondsSince(startMs);
  const [member] = cluster.members;
  const pid = /** @type {number} */ (member.pid);
  const [channel, memory, records] = [member.connect(), watchMemory(pid), recordsOf(dataset)];
  return {
    cluster,
    channel,
    pid,
    records,
    startSeconds,
    peakMiB: memory.peakMiB,
    get: async (index = records.anyIndex()) => {
      records.check(index, (await range(channel, { key: Buffer.from(keyOf(index)) })).kvs[0]?.value);
    },
    put: (index = records.anyIndex()) => put(channel, { key: Buffer.from(keyOf(index)), value: records.valueOf(index) }),
    async [Symbol.asyncDispose]() {
      memory[Symbol.dispose]();
      channel.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

/**
 * Writes `count` records in the order of their numbers, starting over after the last.
 *
 * @param {unknown} channel
 * @param {import('./records.mjs').Dataset} dataset
 * @param {number} count
 * @param {(written: number, seconds: number) => void} [onTxn] Receives the records so far, and the time of the last transaction.
 */
export async function writeRecords(channel, dataset, count, onTxn) {
  const { valueOf } = recordsOf(dataset);
  const txnPuts = Math.max(1, Math.min(MAX_TXN_PUTS, dataset.keys, Math.floor(MAX_TXN_BYTES / dataset.valueBytes)));
  let [written, loggedMs] = [0, performance.now()];
  await forEachConcurrently(Math.ceil(count / txnPuts), TXNS_IN_FLIGHT, async (/** @type {number} */ batch) => {
    const indexes = Array.from({ length: Math.min(txnPuts, count - batch * txnPuts) }, (_, i) => (batch * txnPuts + i) % dataset.keys);
    const operations = indexes.map((index) => putOperation({ key: Buffer.from(keyOf(index)), value: valueOf(index) }));
    const seconds = await secondsOf(() => txn(channel, operations));
    written += operations.length;
    onTxn?.(written, seconds);
    if (secondsSince(loggedMs) < PROGRESS_SECONDS) return;
    loggedMs = performance.now();
    logProgress(`wrote ${formatNumber(written)} of ${formatNumber(count)} keys`);
  });
}

/** Writes every record, and kills the member. @param {Store} store */
export async function load(store) {
  const { keys, valueBytes } = store.dataset;
  await using member = await start(store);
  const startMs = performance.now();
  let slowestSeconds = 0;
  let lastFifth = { loaded: 0, startMs };
  await writeRecords(member.channel, store.dataset, keys, (loaded, seconds) => {
    slowestSeconds = Math.max(slowestSeconds, seconds);
    if (loaded <= 0.8 * keys) lastFifth = { loaded, startMs: performance.now() };
  });
  return {
    loadSeconds: secondsSince(startMs),
    loadPerSecond: (keys - lastFifth.loaded) / secondsSince(lastFifth.startMs),
    loadSlowestMs: 1000 * slowestSeconds,
    loadMiB: member.peakMiB(),
    writeAmplification: transferredBytes(member.pid).written / (keys * (keyOf(0).length + valueBytes)),
    diskGB: footprint(member.cluster).diskGB,
  };
}

/** Starts the member that `load` has killed, reads and writes random keys, and stops it. @param {Store} store */
export async function serve(store) {
  const { seconds } = store;
  store.evict();
  await using member = await start(store);
  const figures = {
    killedStartSeconds: member.startSeconds,
    loneGetsPerSecond: await rateOf({ callers: 1, seconds }, member.get),
    getsPerSecond: await rateOf({ callers: 32, seconds }, member.get),
    mixedPerSecond: await rateOf({ callers: 32, seconds }, () => (Math.random() < 0.5 ? member.get() : member.put())),
    serveMiB: member.peakMiB(),
    openFiles: openFiles(member.pid),
  };
  await member.cluster.stop('SIGTERM');
  return figures;
}

/** Starts the member that `serve` has stopped, and runs the operations that may visit all data. @param {Store} store */
export async function scan(store) {
  const { keys } = store.dataset;
  store.evict();
  await using member = await start(store);
  const stoppedStart = { stoppedStartSeconds: member.startSeconds, startReadMB: transferredBytes(member.pid).read / 1e6 };
  /** @param {string} from */
  const page = (from) => range(member.channel, { key: Buffer.from(from), rangeEnd: Buffer.from(PREFIX_END), limit: PAGE_KEYS });

  const first = await besideGets(member.get, async () => {
    const { count } = await page(PREFIX);
    if (count !== keys) throw new Error(`the server counts ${count} of ${keys} keys`);
  });
  const laterPageMs = 1000 * (await secondsOf(() => page(`${PREFIX}8`)));
  const { header } = await member.put();
  const compaction = await besideGets(member.get, () => compact(member.channel, { revision: header.revision, physical: true }));
  const figures = {
    ...stoppedStart,
    firstPageSeconds: first.seconds,
    firstPageGetMs: first.slowestGetMs,
    laterPageMs,
    compactionSeconds: compaction.seconds,
    compactionGetMs: compaction.slowestGetMs,
    scanMiB: member.peakMiB(),
  };
  await member.cluster.stop('SIGTERM');
  return figures;
}

/**
 * Times an operation, and the slowest get of one caller meanwhile.
 *
 * @param {() => Promise<unknown>} get
 * @param {() => Promise<unknown>} operation
 */
async function besideGets(get, operation) {
  const end = new AbortController();
  let slowestGetMs = 0;
  const [seconds] = await Promise.all([
    secondsOf(operation).finally(() => end.abort()),
    repeatUntil(end.signal, 1, async () => {
      slowestGetMs = Math.max(slowestGetMs, 1000 * (await secondsOf(get)));
      await sleep(PROBE_PAUSE_MS);
    }),
  ]);
  return { seconds, slowestGetMs };
}
