// Builds and runs go-client/, which sends requests through etcd's Go client, and measures what they cost the servers.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { UsageError } from './options.mjs';
import { outputLines, startDialog } from './processes.mjs';
import { serverTotals } from './procfs.mjs';

const SOURCE_DIRECTORY = fileURLToPath(new URL('../go-client', import.meta.url));
const programOf = (directory) =>
  fileURLToPath(new URL(`../../.cache/bench/${directory === '.' ? 'go-client' : directory}`, import.meta.url));
const PROGRAM = programOf('.');

/**
 * Builds the program in a directory of go-client/, and returns its path. Call this before the other functions. The
 * first build downloads the modules that go.mod pins.
 */
export function buildGoClient(directory = '.') {
  const program = programOf(directory);
  try {
    execFileSync('go', ['build', '-buildvcs=false', '-o', program, `./${directory}`], { cwd: SOURCE_DIRECTORY, stdio: 'inherit' });
    return program;
  } catch (error) {
    throw error.code === 'ENOENT' ? new UsageError('this benchmark needs Go on the PATH') : error;
  }
}

/** `job` has the fields of the type `job` in go-client/main.go. */
async function* runClient({ endpoints }, job) {
  for await (const line of outputLines([PROGRAM, JSON.stringify({ endpoints, ...job })])) yield JSON.parse(line);
}

/**
 * Writes each of `keys` keys `versions` times.
 *
 * @param {{ endpoints: string[] }} cluster
 * @param {{ keys?: number, scattered?: boolean, valueBytes?: number, versions?: number }} dataset
 */
export async function loadDataset(cluster, { keys, valueBytes, versions, scattered }) {
  await Array.fromAsync(runClient(cluster, { keys, valueBytes, versions, scattered }));
}

/** Runs a workload on a loaded data set, and yields the results of each interval. Latencies are in milliseconds. */
export async function* runWorkload(cluster, job) {
  let before;
  for await (const { operations, seconds, events, failures, p50 = NaN, p99 = NaN } of runClient(cluster, job)) {
    const totals = serverTotals(cluster);
    // The first line marks the end of the warm-up.
    if (before !== undefined)
      yield {
        perSecond: operations / seconds,
        eventsPerSecond: events / seconds,
        cpuUs: (totals.cpuUs - before.cpuUs) / operations,
        writtenBytes: (totals.writtenBytes - before.writtenBytes) / operations,
        p50,
        p99,
        failures,
      };
    before = totals;
  }
}

/** Starts a workload whose callers pause between calls of `runBlock`. Disposal ends it. */
export function startBlocks({ endpoints }, job) {
  const client = startDialog([PROGRAM, JSON.stringify({ endpoints, ...job, inBlocks: true })]);
  return {
    ...client,
    async runBlock(blockSeconds) {
      client.send(blockSeconds);
      const { operations, seconds, failures, p50 = NaN, p99 = NaN } = JSON.parse(await client.nextLine());
      return { requests: operations, perSecond: operations / seconds, failures, p50, p99 };
    },
  };
}
