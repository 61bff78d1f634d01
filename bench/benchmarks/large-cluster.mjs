// Takes three members with a large store through the incidents that get harder with size, beside steady requests.
import { createClient } from '@distrokv/client';
import { secondsSince, sleep } from '../lib/async.mjs';
import { allocateAddresses, comparisonOptions, startCluster, startMember } from '../lib/cluster.mjs';
import { choice, integer, number, string } from '../lib/options.mjs';
import { formatNumber, formatTable, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { compact, range, status } from '../lib/rpc.mjs';
import { SLOW_MS, besideRequests, watchFootprint } from './large-cluster/meters.mjs';
import { writeRecords } from './large/member.mjs';
import { PAGE_KEYS, PREFIX, PREFIX_END, keyOf, recordsOf } from './large/records.mjs';

/**
 * @typedef {object} Settings
 * @property {number} gb
 * @property {number} valueSize
 * @property {number} missedMb
 * @property {number} rate
 * @property {number} seconds
 * @property {string | undefined} dir
 * @property {'distrokv' | 'etcd'} server
 * @property {string[]} distrokv
 * @property {string[]} etcd
 */
/** @typedef {Awaited<ReturnType<typeof measure>>} Figures */

const FLAGS = { 'quota-backend-bytes': 2 ** 37, 'log-level': 'info' };
const REQUEST_TIMEOUT_MS = 10_000;
/** What DistroKV and etcd log when they have received a Raft snapshot. */
const SNAPSHOT_RECEIVED = /received a snapshot|received and saved database snapshot/;

const PHASES = {
  steady: 'No incident',
  page: `First page of ${PAGE_KEYS} keys, with the count of all`,
  leader: 'The leader is killed, and returns',
  follower: 'A follower returns after it has missed many writes',
  compaction: 'History compaction, until its space is free',
};

export const description = `Loads three members in scattered order. Gets and puts then arrive at a fixed rate during a listing, the death of the
leader, the return of a follower that needs a Raft snapshot, and a history compaction. A wrong value or count ends the run.`;

/** @param {Settings} settings */
export const conditions = ({ rate, missedMb }) =>
  `Three members are loaded with values that do not compress, and then serve ${formatNumber(rate)} gets and puts per second. ` +
  `The follower has missed ${formatNumber(missedMb)} MB of writes when it returns.`;

export const options = {
  gb: number('gigabytes of values', 4.6, { min: 0.0001 }),
  valueSize: integer('bytes per value', 1024),
  missedMb: number('megabytes of writes that the follower misses; it needs a snapshot if the leader keeps fewer in its log', 700),
  rate: number('gets and puts per second', 300),
  seconds: number('seconds for which each phase lasts at least', 10),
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
  if (settings.server === 'etcd') results.compareWith('etcd', () => versionOf(settings.etcd));
  results.add(`${settings.server}/${settings.gb}`, await measure(settings));
}

/** @param {Settings} settings */
async function measure(settings) {
  const { server, valueSize: valueBytes } = settings;
  const dataset = { keys: Math.ceil((settings.gb * 1e9) / valueBytes), valueBytes };
  const [records, addresses] = [recordsOf(dataset), await allocateAddresses(3)];
  await using cleanup = new AsyncDisposableStack();
  const cluster = cleanup.use(await startCluster(settings[server], { addresses, parent: settings.dir, flags: FLAGS }));
  const footprint = cleanup.use(watchFootprint(cluster));
  const client = createClient({ endpoints: cluster.endpoints, requestTimeoutMs: REQUEST_TIMEOUT_MS });
  cleanup.defer(() => client.close());

  /** @type {<T>(call: (channel: ReturnType<import('../lib/cluster.mjs').Member['connect']>) => Promise<T>) => Promise<T>} */
  const onLeader = async (call) => {
    using channel = (await cluster.findMember('leader')).connect();
    return await call(channel);
  };

  /** Returns the index of the member. @param {'leader' | 'follower'} role */
  async function kill(role) {
    const member = await cluster.findMember(role);
    await member.stop('SIGKILL');
    return cluster.members.indexOf(member);
  }

  /** Resolves when the member serves a linearizable read. @param {number} index */
  async function restart(index) {
    const member = { directory: cluster.directory, address: addresses[index], peers: addresses, flags: FLAGS };
    cluster.members[index] = cleanup.use(startMember(settings[server], member));
    await cluster.members[index].ready(Infinity);
  }

  /** Resolves to whether the request has succeeded, and rejects if it has read a wrong value. */
  async function request(index = records.anyIndex()) {
    const isPut = Math.random() < 0.5;
    const response = await (isPut ? client.put(keyOf(index), records.valueOf(index)) : client.get(keyOf(index))).catch(() => undefined);
    if (response !== undefined && 'kvs' in response) records.check(index, response.kvs[0]?.value);
    return response !== undefined;
  }

  /** @type {(name: keyof typeof PHASES, incident: () => Promise<unknown>) => ReturnType<typeof besideRequests>} */
  const phase = (name, incident) => {
    logProgress(PHASES[name]);
    return besideRequests(settings, request, incident);
  };

  const loadStartMs = performance.now();
  await onLeader((channel) => writeRecords(channel, dataset, dataset.keys));
  const loadSeconds = secondsSince(loadStartMs);

  const steady = await phase('steady', () => sleep(1000 * settings.seconds));
  const page = await phase('page', async () => {
    const request = { key: Buffer.from(PREFIX), rangeEnd: Buffer.from(PREFIX_END), limit: PAGE_KEYS };
    const { count } = await onLeader((channel) => range(channel, request));
    if (count !== dataset.keys) throw new Error(`the server counts ${count} of ${dataset.keys} keys`);
  });
  const leader = await phase('leader', async () => restart(await kill('leader')));

  using channel = (await cluster.findMember('leader')).connect();
  const absent = await kill('follower');
  await writeRecords(channel, dataset, Math.ceil((settings.missedMb * 1e6) / valueBytes));
  const { dbSize } = await status(channel);
  const follower = await phase('follower', () => restart(absent));
  const snapshotMB = SNAPSHOT_RECEIVED.test(cluster.members[absent].output()) ? dbSize / 1e6 : undefined;

  const { header } = await status(channel);
  const compaction = await phase('compaction', () => compact(channel, { revision: header.revision, physical: true }));
  return { server, ...dataset, loadSeconds, snapshotMB, ...footprint.peaks(), phases: { steady, page, leader, follower, compaction } };
}

/** @param {Figures} figures */
function formatRun({ server, keys, valueBytes, loadSeconds, snapshotMB, diskGB, memoryMiB, phases }) {
  const rows = Object.entries(phases).map(([name, { seconds, p50, p99, max, affectedPercent }]) => {
    return [PHASES[/** @type {keyof typeof PHASES} */ (name)], seconds, p50, p99, max, affectedPercent];
  });
  const headings = ['Phase', 'Seconds', 'Median (ms)', 'p99 (ms)', 'Slowest (ms)', `Failed or over ${SLOW_MS} ms (%)`];
  const returned =
    snapshotMB === undefined
      ? 'The follower needed no snapshot.'
      : `The follower received a store of ${formatNumber(snapshotMB)} MB, at ${formatNumber(snapshotMB / phases.follower.seconds)} MB/s.`;
  return `${server === 'etcd' ? 'etcd' : 'DistroKV'} loaded ${formatNumber(keys)} values of ${formatNumber(valueBytes)} bytes in ${formatNumber(loadSeconds)} s.
A member used at most ${formatNumber(diskGB)} GB of disk and ${formatNumber(memoryMiB)} MiB of anonymous memory.
${returned}

${formatTable(headings, rows)}`;
}

/** @param {Record<string, Figures[]>} rows */
export const format = (rows) =>
  Object.values(rows)
    .map(([figures]) => formatRun(figures))
    .join('\n\n');
