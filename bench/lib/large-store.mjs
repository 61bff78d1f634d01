// The parts of a benchmark of a very large store: its options, a load with progress, and the restart times.
import fs from 'node:fs';
import { join } from 'node:path';
import { secondsSince } from './async.mjs';
import { comparisonOptions, membersOption, startCluster } from './cluster.mjs';
import { loadDataset } from './go-client.mjs';
import { choice, number, string } from './options.mjs';
import { memoryMiB, serverTotals } from './procfs.mjs';
import { formatNumber, logProgress } from './report.mjs';

export const largeStoreOptions = {
  members: membersOption,
  memoryLimit: string('SIZE', 'the --memory-limit of each DistroKV member', '1GiB'),
  order: choice('order in which the keys are loaded', ['ascending', 'scattered'], 'ascending'),
  interval: number('seconds between two lines of output', 30),
  server: choice('server to measure', ['distrokv', 'etcd'], 'distrokv'),
  distrokv: comparisonOptions.distrokv,
  etcd: comparisonOptions.etcd,
};

/** Starts a cluster whose quota is out of reach. `location` has the `directory` and the `addresses` of `startCluster`. */
export function startLargeStore(settings, location) {
  const flags = { 'quota-backend-bytes': 2 ** 40, ...(settings.server === 'distrokv' && { 'memory-limit': settings.memoryLimit }) };
  return startCluster(settings[settings.server], { ...location, flags });
}

/** Returns the highest disk use of a member, and the highest resident memory of a member since it started. */
export function footprint({ directory, members }) {
  return {
    diskGB: Math.max(...members.map(({ name }) => allocatedBytes(join(directory, name)))) / 1e9,
    peakMiB: Math.max(...members.map(({ pid }) => memoryMiB(pid).peak)),
  };
}

/** Counts hard links once. Files may come and go meanwhile. */
function allocatedBytes(path, seen = new Set()) {
  try {
    const stats = fs.statSync(path);
    if (stats.isDirectory()) return fs.readdirSync(path).reduce((total, name) => total + allocatedBytes(join(path, name), seen), 0);
    if (seen.has(stats.ino)) return 0;
    seen.add(stats.ino);
    return stats.blocks * 512;
  } catch (error) {
    if (error.code === 'ENOENT') return 0;
    throw error;
  }
}

/** Loads a data set, logs the progress, and prints what the load has cost. */
export async function loadWithProgress(cluster, dataset, { order, interval }) {
  const total = dataset.keys * dataset.versions;
  const [startMs, before] = [performance.now(), serverTotals(cluster)];
  const describe = (puts, perSecond) => {
    const [{ diskGB, peakMiB }, { cpuUs, writtenBytes }] = [footprint(cluster), serverTotals(cluster)];
    const costs = [(cpuUs - before.cpuUs) / puts, (writtenBytes - before.writtenBytes) / puts].map(formatNumber);
    return (
      `${formatNumber(puts)} of ${formatNumber(total)} puts in ${formatNumber(secondsSince(startMs))} s, ${formatNumber(perSecond)}/s, ` +
      `${costs[0]} µs of CPU and ${costs[1]} disk bytes per put, ${formatNumber(diskGB)} GB on disk, peak RSS ${formatNumber(peakMiB)} MiB`
    );
  };
  let last = { atMs: startMs, puts: 0 };
  await loadDataset(cluster, { ...dataset, scattered: order === 'scattered' }, (puts) => {
    if (secondsSince(last.atMs) < interval) return;
    logProgress(`loading: ${describe(puts, (puts - last.puts) / secondsSince(last.atMs))}`);
    last = { atMs: performance.now(), puts };
  });
  console.log(`loaded in ${order} order: ${describe(total, total / secondsSince(startMs))}`);
}

/** Restarts the cluster after a kill and after a clean shutdown, and prints the times. It is left stopped. */
export async function measureRestarts(cluster, settings, location) {
  await cluster.stop('SIGKILL');
  for (const cause of ['kill -9', 'a clean shutdown']) {
    await using restarted = await startLargeStore(settings, location);
    console.log(`restart after ${cause}: ${formatNumber(restarted.startupMs / 1000)} s until every member serves a linearizable read`);
    await restarted.stop();
  }
}
