// Measures what optional optimizations gain, by comparing the build with a copy in which one of them is switched off.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { etcdserverpb as pb } from '@distrokv/proto';
import { forEachConcurrently } from '../lib/async.mjs';
import { alternateServers, startCluster } from '../lib/cluster.mjs';
import { generateLoad, loadKey, printableBytes } from '../lib/load.mjs';
import { integer, list, number } from '../lib/options.mjs';
import { temporaryDirectory } from '../lib/processes.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { logProgress, printTable } from '../lib/report.mjs';
import { openChannel, put, putOperation, range, txn } from '../lib/rpc.mjs';
import { median } from '../lib/statistics.mjs';

const KEYS = 100_000;
const VALUE = printableBytes(256);
const WARMUP_SECONDS = 3;

const NO_ROWS = [
  [/!this\.rowCache\$Reader\.find\(epoch, lookup, found\)/, 'true'],
  [/\tcacheRow\$Reader\(version, search, block\) \{/, '$& if (!block.used) block.used = true; return;'],
];

/**
 * `patches` switch the mechanism off in the bundle. `prepare` starts a store from one build and returns its CPU clock and
 * its workloads. A workload runs for some seconds and returns its number of operations.
 */
const mechanisms = {
  'row-cache': { patches: NO_ROWS, prepare: gets },
  'range-summaries': { patches: [[/summary\.scanCost < MIN_SCAN_COST[$\d]*/, 'true']], prepare: lists },
  'segment-counts': { patches: [[/&& isUseful\)/, '&& false)']], prepare: firstPages },
};

export const description = `Two stores run side by side, one with the mechanism and one without, and take the same load in turn. The result
is the CPU time of the store's process per operation. The saving is the median of the rounds, with their range.`;

export const options = {
  only: list('mechanisms to measure', Object.keys(mechanisms)),
  seconds: number('duration of one measurement', 1),
  rounds: integer('rounds', 5),
};

export async function run(settings) {
  const rows = [];
  for (const name of settings.only) {
    await using cleanup = new AsyncDisposableStack();
    const { patches, prepare } = mechanisms[name];
    const stores = { on: await prepare(copyBuild([], cleanup), cleanup), off: await prepare(copyBuild(patches, cleanup), cleanup) };
    for (const workload of Object.keys(stores.on.workloads)) {
      rows.push([`${name}: ${workload}`, ...(await compare(stores, workload, settings))]);
      logProgress(rows.at(-1).join(' '));
    }
  }
  printTable(['Workload', 'With (µs)', 'Without (µs)', 'Saving (%)', 'Lowest', 'Highest'], rows);
}

async function compare(stores, workload, { rounds, seconds }) {
  for (const { workloads } of Object.values(stores)) await workloads[workload](WARMUP_SECONDS);
  const { on, off } = await alternateServers({ servers: ['on', 'off'], rounds }, async (side) => {
    const { cpuUs, workloads } = stores[side];
    const beforeUs = cpuUs();
    const operations = await workloads[workload](seconds);
    return (cpuUs() - beforeUs) / operations;
  });
  const savings = on.map((us, round) => Math.round(100 * (1 - us / off[round])));
  return [median(on), median(off), median(savings), Math.min(...savings), Math.max(...savings)];
}

function copyBuild(patches, cleanup) {
  const { path } = cleanup.use(temporaryDirectory());
  for (const name of ['bin', 'dist', 'package.json'])
    fs.cpSync(new URL(`../../${name}`, import.meta.url), join(path, name), { recursive: true });
  for (const [pattern, replacement] of patches) {
    const files = fs.globSync(join(path, 'dist/*.js')).filter((file) => pattern.test(fs.readFileSync(file, 'utf8')));
    assert.equal(files.length, 1, `${pattern} must match one file of the bundle`);
    fs.writeFileSync(files[0], fs.readFileSync(files[0], 'utf8').replace(pattern, replacement));
  }
  return path;
}

async function startServer(build, cleanup) {
  const cluster = cleanup.use(await startCluster([process.execPath, join(build, 'bin/distrokv.mjs'), 'server']));
  const { endpoints } = cluster;
  return { endpoints, channel: cleanup.use(openChannel(endpoints[0])), cpuUs: () => serverTotals(cluster).cpuUs };
}

/** Writes `versions` versions of each key, and flushes them. */
async function fill(channel, keyOf, versions) {
  const puts = (batch) => Array.from({ length: 100 }, (_, i) => putOperation({ key: keyOf((100 * batch + i) % KEYS), value: VALUE }));
  await forEachConcurrently((versions * KEYS) / 100, 8, (batch) => txn(channel, puts(batch)));
  await channel.unary(pb.Maintenance.methods.defragment, {});
}

/** Returns a workload that keeps `inFlight` calls of `operation` running. */
const repeat = (inFlight, operation) => async (seconds) => {
  const endMs = performance.now() + 1000 * seconds;
  let count = 0;
  await forEachConcurrently(inFlight, inFlight, async () => {
    while (performance.now() < endMs) await operation(count++);
  });
  return count;
};

async function gets(build, cleanup) {
  const { endpoints, channel, cpuUs } = await startServer(build, cleanup);
  await fill(channel, loadKey, 5);
  const ofKeys = (keys) => async (seconds) => {
    const { perSecond, errors } = await generateLoad(endpoints, { op: 'range', keys, seconds, warmup: 0 });
    assert.equal(errors, 0);
    return perSecond * seconds;
  };
  return { cpuUs, workloads: { 'get, 1,000 hot keys': ofKeys(1000), 'get, 100,000 hot keys': ofKeys(KEYS) } };
}

async function lists(build, cleanup) {
  const { channel, cpuUs } = await startServer(build, cleanup);
  const keyOf = (i) => Buffer.from(`pods/${String(i).padStart(8, '0')}`);
  await fill(channel, keyOf, 3);
  const all = { key: Buffer.from('pods/'), rangeEnd: Buffer.from('pods0') };
  let drawn = 0;
  const scatteredKey = () => keyOf((++drawn * 7919) % KEYS);
  /** Creates a key before every tenth read, so that the caches must follow the store's revision. */
  const withWrites = (read) =>
    repeat(1, async (i) => {
      if (i % 10 === 0) await put(channel, { key: Buffer.concat([scatteredKey(), Buffer.from('-new')]), value: VALUE });
      await read();
    });
  const pages = (limit, sortOrder) => {
    let rest = all;
    return withWrites(async () => {
      const { kvs, more } = await range(channel, { ...rest, limit, sortOrder });
      const { key } = kvs.at(-1);
      const bound = sortOrder === pb.SortOrder.DESCEND ? { rangeEnd: key } : { key: Buffer.concat([key, Uint8Array.of(0)]) };
      rest = more ? { ...all, ...bound } : all;
    });
  };
  const workloads = {
    count: withWrites(() => range(channel, { ...all, countOnly: true })),
    'page of 500': pages(500, pb.SortOrder.NONE),
    'page of 50': pages(50, pb.SortOrder.NONE),
    'page of 500, descending': pages(500, pb.SortOrder.DESCEND),
  };
  return { cpuUs, workloads };
}

async function firstPages(build, cleanup) {
  const { channel, cpuUs } = await startServer(build, cleanup);
  await fill(channel, loadKey, 3);
  let pages = 0;
  const read = () => range(channel, { key: loadKey((++pages * 7919) % KEYS), rangeEnd: Uint8Array.of(0), limit: 500 });
  return { cpuUs, workloads: { 'first page of 500, from a new key': repeat(1, read) } };
}
