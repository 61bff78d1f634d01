// The `check perf` command, and the setup that it shares with `check datascale`. The workloads, pass criteria and
// output match etcdctl's.
import { type Client, createClient } from '@distrokv/client';
import { parseDuration } from '../duration.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { ProgressBar } from '../lsm/progress-bar.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { type Measurements, type LoadOptions, putAtFixedRate } from './load.ts';
import { stopSignal } from '../client/stop-signal.ts';

export interface CheckFlags {
  readonly load?: string;
  readonly prefix?: string;
  readonly duration?: string;
  readonly autoCompact?: true;
  readonly autoDefrag?: true;
}

interface LoadSize {
  readonly names: readonly string[];
  /** The target rate of `check perf`. */
  readonly putsPerSecond: number;
  /** The number of key-value pairs that `check datascale` writes. */
  readonly pairs: number;
  readonly clients: number;
}

const loadSizes: readonly LoadSize[] = [
  { names: ['s', 'small'], putsPerSecond: 150, pairs: 10_000, clients: 50 },
  { names: ['m', 'medium'], putsPerSecond: 1000, pairs: 100_000, clients: 200 },
  { names: ['l', 'large'], putsPerSecond: 8000, pairs: 1_000_000, clients: 500 },
  { names: ['xl', 'xLarge'], putsPerSecond: 15_000, pairs: 3_000_000, clients: 1000 },
];

const CLEANUP_TIMEOUT_MS = 30_000;

export async function runCheckPerf(host: Host, globals: Globals, flags: CheckFlags): Promise<void> {
  const durationMs = parseDuration(flags.duration ?? '60s', '--duration');
  const { measured: measurements, putsPerSecond } = await withLoad(
    host,
    globals,
    { prefix: '/etcdctl-check-perf/', ...flags },
    async (load) => {
      const { putsPerSecond } = load.size;
      return { measured: await putAtFixedRate({ ...load, putsPerSecond, durationMs }), putsPerSecond };
    },
  );
  const { text, passed } = evaluate(measurements, putsPerSecond);
  host.stdout.write(text);
  if (!passed) throw new CommandError('failed', `the cluster failed the performance check (--load ${flags.load ?? 's'})`);
}

/**
 * Creates the clients for the requested load size and runs `work`. The prefix must hold no keys at the start, because
 * all keys under it are deleted afterwards.
 */
export async function withLoad<T>(
  host: Host,
  globals: Globals,
  flags: CheckFlags & { readonly prefix: string },
  work: (load: LoadOptions & { readonly size: LoadSize }) => Promise<T>,
): Promise<T> {
  const { load = 's', prefix } = flags;
  const size = loadSizes.find(({ names }) => names.includes(load));
  if (!size)
    throw usage(
      `--load: invalid value ${JSON.stringify(load)}: expected one of ${loadSizes.map(({ names: [short] }) => short).join(', ')}`,
    );
  if (prefix === '') throw usage('--prefix must not be empty, because all keys with this prefix are deleted after the check');
  const options = await readConnection(globals);
  const clients = Array.from({ length: size.clients }, () => createClient(options));
  const [first] = clients as [Client];
  const signal = stopSignal(host);
  const bar = new ProgressBar(host);
  try {
    if ((await first.get(prefix, { prefix: true, limit: 1 })).kvs.length > 0)
      throw new CommandError('failed', `prefix ${JSON.stringify(prefix)} has keys: delete them with "distrokv del --prefix ${prefix}"`);
    try {
      return await work({ clients, prefix, signal, size, onProgress: (fraction) => bar.show(fraction) });
    } finally {
      bar.end();
      await cleanUp(host, first, prefix, flags);
    }
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}

async function cleanUp(host: Host, client: Client, prefix: string, { autoCompact, autoDefrag }: CheckFlags): Promise<void> {
  const { header } = await client.delete(prefix, { prefix: true, timeoutMs: CLEANUP_TIMEOUT_MS });
  if (autoCompact && header) {
    host.stdout.write(`Compacting with revision ${header.revision}\n`);
    await client.compact(header.revision, { physical: true, timeoutMs: CLEANUP_TIMEOUT_MS });
    host.stdout.write(`Compacted with revision ${header.revision}\n`);
  }
  for (const endpoint of autoDefrag ? client.endpoints : []) {
    host.stdout.write(`Defragmenting "${endpoint}"\n`);
    await client.defragment(endpoint, { timeoutMs: CLEANUP_TIMEOUT_MS });
    host.stdout.write(`Defragmented "${endpoint}"\n`);
  }
}

/**
 * etcdctl's pass criteria: throughput relative to the target rate, maximum latency, and standard deviation of latency.
 */
const MIN_THROUGHPUT_RATIO = 0.9;
const MAX_LATENCY_SECONDS = 0.5;
const MAX_STDDEV_SECONDS = 0.1;

export function evaluate(
  { tookMs, latenciesMs, errors }: Measurements,
  putsPerSecond: number,
): { readonly text: string; readonly passed: boolean } {
  const seconds = latenciesMs.map((ms) => ms / 1000);
  const perSecond = seconds.length / (tookMs / 1000);
  const mean = seconds.reduce((sum, value) => sum + value, 0) / seconds.length;
  const stddev = Math.sqrt(seconds.reduce((sum, value) => sum + (value - mean) ** 2, 0) / seconds.length);
  const slowest = seconds.reduce((max, value) => Math.max(max, value), 0);
  const throughputOk = perSecond / putsPerSecond > MIN_THROUGHPUT_RATIO;
  const [latencyOk, stddevOk] = [slowest <= MAX_LATENCY_SECONDS, stddev <= MAX_STDDEV_SECONDS];
  const passed = errors.size === 0 && throughputOk && latencyOk && stddevOk;
  const lines = [
    ...errorLines(errors),
    `${throughputOk ? 'PASS: Throughput is' : 'FAIL: Throughput too low:'} ${Math.floor(perSecond) + 1} writes/s`,
    `${latencyOk ? 'PASS: Slowest request took' : 'Slowest request took too long:'} ${slowest.toFixed(6)}s`,
    `${stddevOk ? 'PASS: Stddev is' : 'Stddev too high:'} ${stddev.toFixed(6)}s`,
    passed ? 'PASS' : 'FAIL',
  ];
  return { text: `${lines.join('\n')}\n`, passed };
}

export function errorLines(errors: Measurements['errors']): string[] {
  if (errors.size === 0) return [];
  return ['FAIL: too many errors', ...[...errors].map(([error, count]) => `FAIL: ERROR(${error}) -> ${count}`)];
}
