// Runs the `kubernetes` workload for a long time on a store that is much larger than its memory and is half history.
import fs from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { trackPeak } from '../lib/async.mjs';
import { allocateAddresses } from '../lib/cluster.mjs';
import { buildGoClient, runWorkload } from '../lib/go-client.mjs';
import { footprint, largeStoreOptions, loadWithProgress, measureRestarts, startLargeStore } from '../lib/large-store.mjs';
import { UsageError, flag, integer, number, string } from '../lib/options.mjs';
import { temporaryDirectory } from '../lib/processes.mjs';
import { formatNumber, formatTable, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { compact, openChannel, status } from '../lib/rpc.mjs';
import { medianOf, sum } from '../lib/statistics.mjs';
import { kubernetes } from './workloads/catalog.mjs';

const VALUE_BYTES = 10_000;
const DISK_SAMPLE_MS = 500;

export const description = `Loads two versions of each of many 10 kB objects, runs the "kubernetes" workload with periodic history compaction,
and then measures restarts. CPU time and disk writes are those of all members together; disk use and peak RSS are the
highest of any member. The data stays in --dir, so delete it when you are done. A later run reuses it, and first
overwrites every object once if the history has been compacted.

To see whether disk use levels off under churn, give it a small store and compact often:
--fresh --gigabytes 0.2 --minutes 4 --compact-every 15`;

export const options = {
  gigabytes: number('size of all versions before compression, per member', 30, { min: 0.001 }),
  minutes: number('duration of the workload; 0 only loads the data', 30, { min: 0 }),
  compactEvery: number('seconds between history compactions', 300),
  listKeys: integer('keys in the range of a list, which it counts; 0 extends it to the last key', 0, { min: 0 }),
  asIs: flag('do not overwrite the objects again if the history has been compacted'),
  fresh: flag('start from an empty temporary directory instead of --dir, and remove it afterward'),
  dir: string('DIR', 'where the data is kept', join(os.tmpdir(), 'distrokv-aged-store')),
  ...largeStoreOptions,
};

export async function run(settings, results) {
  buildGoClient();
  const { gigabytes, members, server, minutes, interval, listKeys } = settings;
  if (server === 'etcd') results.compareWith('etcd', () => versionOf(settings.etcd));
  const directory = join(settings.fresh ? temporaryDirectory().path : settings.dir, server);
  const state = await openState(directory, { gigabytes, members });
  const location = { directory, addresses: state.addresses };
  const dataset = { keys: Math.ceil((gigabytes * 1e9) / 2 / VALUE_BYTES), valueBytes: VALUE_BYTES };
  if (state.versions < (settings.asIs ? 1 : 2)) {
    await using loader = await startLargeStore(settings, location);
    await loadWithProgress(loader, { ...dataset, versions: 2 - state.versions }, settings);
    await loader.stop();
    state.setVersions(2);
  }
  if (minutes === 0) return;

  await using cluster = await startLargeStore(settings, location);
  {
    await using _compactions = await compactPeriodically(cluster, settings.compactEvery, () => state.setVersions(1));
    const timing = { intervalSeconds: interval, intervals: Math.max(1, Math.round((60 * minutes) / interval)) };
    for await (const figures of measureIntervals(cluster, { ...kubernetes, ...dataset, listKeys, ...timing })) {
      results.add(`${server}, ${formatNumber(gigabytes / 2)} GB of live values`, figures);
      logProgress(
        Object.entries(COLUMNS)
          .map(([field, label]) => `${label}: ${formatNumber(figures[field])}`)
          .join(', '),
      );
      if (figures.failures > 0) process.exitCode = 1;
    }
  }
  await measureRestarts(cluster, settings, location);
}

/** Reads or creates the record of what the directory holds. `versions` is the number of versions of every object. */
async function openState(directory, { gigabytes, members }) {
  const file = join(directory, 'aged-store.json');
  const saved = fs.existsSync(file)
    ? JSON.parse(fs.readFileSync(file, 'utf8'))
    : { gigabytes, versions: 0, addresses: await allocateAddresses(members) };
  if (saved.gigabytes !== gigabytes || saved.addresses.length !== members)
    throw new UsageError(
      `${directory} holds other data; delete it, or pass --gigabytes ${saved.gigabytes} --members ${saved.addresses.length}`,
    );
  // Discard what an interrupted first load left behind.
  if (saved.versions === 0) for (const { name } of saved.addresses) fs.rmSync(join(directory, name), { recursive: true, force: true });
  return Object.assign(saved, {
    setVersions(versions) {
      saved.versions = versions;
      fs.writeFileSync(file, `${JSON.stringify(saved)}\n`);
    },
  });
}

/** Compacts to the revision of one period ago, as the Kubernetes API server does. Dispose of the result to stop. */
async function compactPeriodically({ endpoints }, seconds, onCompact) {
  const channel = openChannel(endpoints[0]);
  const currentRevision = async () => (await status(channel)).header.revision;
  let previous = await currentRevision();
  const compactOnce = async () => {
    const revision = previous;
    previous = await currentRevision();
    onCompact();
    await compact(channel, { revision });
    logProgress(`compacted the history before revision ${revision}`);
  };
  let running;
  const timer = setInterval(() => {
    running = compactOnce().catch((error) => logProgress(`compaction failed: ${error.message}`));
  }, 1000 * seconds);
  return {
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      await running;
      channel.close();
    },
  };
}

/** Yields the figures of each interval. Disk use is the peak within it, so that the phase of compaction does not matter. */
async function* measureIntervals(cluster, job) {
  using channel = openChannel(cluster.endpoints[0]);
  const currentRevision = async () => (await status(channel)).header.revision;
  const firstRevision = await currentRevision();
  using disk = trackPeak(() => footprint(cluster).diskGB, DISK_SAMPLE_MS);
  let count = 0;
  for await (const result of runWorkload(cluster, job)) {
    // Each revision of this workload is one put.
    const putGB = (((await currentRevision()) - firstRevision) * job.valueBytes) / 1e9;
    yield { seconds: ++count * job.intervalSeconds, putGB, ...result, peakMiB: footprint(cluster).peakMiB, diskGB: disk.takePeak() };
  }
}

const COLUMNS = {
  seconds: 'Time (s)',
  putGB: 'Values put so far (GB)',
  diskGB: 'Peak disk use (GB)',
  perSecond: 'Operations/s',
  p50: 'p50 (ms)',
  p99: 'p99 (ms)',
  cpuUs: 'CPU per op (µs)',
  writtenBytes: 'Disk bytes per op',
  peakMiB: 'Peak RSS (MiB)',
  failures: 'Failures',
};

export function format(rows) {
  const fields = Object.keys(COLUMNS);
  const summaries = {
    seconds: () => 'median',
    putGB: () => '',
    failures: (intervals) => `${sum(intervals.map(({ failures }) => failures))} in all`,
  };
  const tables = Object.entries(rows).map(([row, intervals]) => {
    const summary = fields.map((field) => summaries[field]?.(intervals) ?? medianOf(intervals, (each) => each[field]));
    const lines = intervals.map((each) => fields.map((field) => each[field] ?? NaN));
    return `${row.replace('distrokv', 'DistroKV')}:\n\n${formatTable(Object.values(COLUMNS), [...lines, summary])}`;
  });
  return tables.join('\n\n');
}
