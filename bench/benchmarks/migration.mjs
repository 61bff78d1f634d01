// Measures how long writes pause when `distrokv migrate` moves an etcd to three DistroKV members.
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { createClient } from '@distrokv/client';
import { forEachConcurrently, secondsSince, sleep } from '../lib/async.mjs';
import { DISTROKV_BIN, DISTROKV_SERVER, allocateAddresses, comparisonOptions, startCluster, startMember } from '../lib/cluster.mjs';
import { integer } from '../lib/options.mjs';
import { startProcess, temporaryDirectory, toFlags } from '../lib/processes.mjs';
import { formatNumber, formatTable, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';

const WRITE_INTERVAL_MS = 10;

export const description = `Fills one etcd member, copies it to three members while a client writes, and fences it. The pause lasts from the last
write that etcd acknowledged to the first that DistroKV did. A run with a hundredth of the data and the leases comes
first, to show whether the pause grows.`;

export const conditions = ({ size }) =>
  `One etcd member with values of ${formatNumber(size)} bytes is moved to three members, while a client keeps writing to it.`;

export const options = {
  megabytes: integer('size of the values in etcd', 1000),
  size: integer('bytes in each value', 20_000),
  leases: integer('leases in etcd, over which the keys are spread', 20_000),
  etcd: comparisonOptions.etcd,
};

export async function run(settings, results) {
  results.compareWith('etcd', () => versionOf(settings.etcd));
  for (const [row, divisor] of Object.entries({ small: 100, full: 1 })) {
    const amounts = { megabytes: settings.megabytes / divisor, leases: Math.ceil(settings.leases / divisor) };
    results.add(row, { ...amounts, ...(await measure({ ...settings, ...amounts })) });
  }
}

export function format(rows) {
  return formatTable(
    ['Data (MB)', 'Leases', 'Copy and verify (s)', 'Cutover (s)', 'Pause of writes (s)'],
    Object.values(rows).map(([{ megabytes, leases, copySeconds, cutoverSeconds, pauseSeconds }]) => [
      megabytes,
      leases,
      copySeconds,
      cutoverSeconds,
      pauseSeconds,
    ]),
  );
}

async function measure({ megabytes, size, leases, etcd }) {
  await using cleanup = new AsyncDisposableStack();
  const directory = cleanup.use(temporaryDirectory()).path;
  const { endpoints } = cleanup.use(await startCluster(etcd));
  const source = cleanup.use(createClient({ endpoints, requestTimeoutMs: 60_000 }));
  const ids = [];
  await forEachConcurrently(leases, 64, async () => ids.push((await source.leaseGrant(3600)).id));
  await forEachConcurrently(Math.ceil((megabytes * 1e6) / size), 64, (i) =>
    source.put(`key/${i}`, randomBytes(size), { lease: ids[i % leases] ?? 0n }),
  );
  logProgress(`filled etcd with ${megabytes} MB and ${leases} leases`);

  const writing = writeUntilRejected(source);
  const peers = await allocateAddresses(3);
  const migrate = (name, flags) =>
    cleanup.use(
      startProcess(
        [process.execPath, DISTROKV_BIN, 'migrate', `--from=${endpoints.join()}`, ...flags],
        join(directory, `migrate-${name}.log`),
      ),
    );
  const cluster = peers.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
  const startMs = performance.now();
  const copies = peers.map(({ name, peerUrl }) =>
    migrate(name, toFlags({ name, 'data-dir': join(directory, name), 'initial-cluster': cluster, 'initial-advertise-peer-urls': peerUrl })),
  );
  // Copying takes as long as --megabytes and the machine require.
  const untilReady = (copy) => copy.waitWhileRunning('a copy', () => copy.output().includes('ready:'), { timeoutMs: Infinity });
  await Promise.all(copies.map(untilReady));
  const copySeconds = secondsSince(startMs);

  let cutOverMs;
  const takeOver = async (address, i) => {
    await succeeded(copies[i]);
    cutOverMs = performance.now();
    const member = cleanup.use(startMember(DISTROKV_SERVER, { directory, address, peers }));
    await member.ready();
    return member.endpoint;
  };
  const [, ...newEndpoints] = await Promise.all([succeeded(migrate('fence', ['--fence'])), ...peers.map(takeOver)]);
  const { header } = await cleanup.use(createClient({ endpoints: newEndpoints })).put('live', '');
  const last = await writing;
  if (header.revision !== last.revision + 1) throw new Error(`revision ${header.revision} follows ${last.revision}`);
  return { copySeconds, cutoverSeconds: (cutOverMs - last.atMs) / 1000, pauseSeconds: secondsSince(last.atMs) };
}

async function succeeded({ exited, output }) {
  if ((await exited) !== 'exited with code 0') throw new Error(output());
}

/** Resolves with the revision and the time of the last acknowledged write. */
async function writeUntilRejected(client) {
  for (let last; ; await sleep(WRITE_INTERVAL_MS)) {
    const response = await client.put('live', randomBytes(1000)).catch(() => undefined);
    if (response === undefined) return last;
    last = { revision: response.header.revision, atMs: performance.now() };
  }
}
