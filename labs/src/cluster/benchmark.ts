// `npm run lab -- cluster --bench`: puts the same load on the reader's cluster and then on three members of DistroKV.
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { defined, messageOf, utf8 } from '@distrokv/base';
import { reservePorts } from '@distrokv/env';
import { type Channel, createChannel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { CLUSTER_DIRECTORY } from '../runner/workspace.ts';
import { HOST, IDS, addressOf } from './layout.ts';
import type { Part } from './parts.ts';
import { PROGRAM, type Running, startMember, startNode, stopOnRequest } from './processes.ts';

const KEYS = 100;
const VALUE = utf8('v'.repeat(100));
const WARM_UP_MS = 1000;
const MEASURE_MS = 2000;
const CALL_OPTIONS = { timeoutMs: 60_000, waitForReady: true };

const put = (channel: Channel, key: Uint8Array): Promise<unknown> =>
  channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key, value: VALUE }), CALL_OPTIONS);
const get = (channel: Channel, key: Uint8Array): Promise<unknown> =>
  channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ key }), CALL_OPTIONS);

const WORKLOADS = [
  { name: 'put, 32 clients', clients: 32, call: put },
  { name: 'put, 1 client', clients: 1, call: put },
  { name: 'get, 32 clients', clients: 32, call: get },
];

type Note = (line: string) => void;

interface Contender {
  readonly name: string;
  /** Starts three members on some of the six ports from `basePort`. They end when `signal` aborts. */
  start(directory: string, basePort: number, signal: AbortSignal): { processes: Running[]; addresses: string[] };
}

const labCluster = (parts: readonly Part[], note: Note): Contender => ({
  name: 'this cluster',
  start: (directory, basePort, signal) => ({
    processes: IDS.map((id) => startMember(parts, { directory, basePort }, id, signal, note)),
    addresses: IDS.map((id) => addressOf({ directory, basePort }, id)),
  }),
});

const realCluster = (note: Note): Contender => ({
  name: 'DistroKV',
  start(directory, basePort, signal) {
    const args = [PROGRAM, 'cluster', '--data-dir', directory, '--base-port', `${basePort}`, '--log-level', 'error'];
    const real = startNode(args, (line) => /error/i.test(line) && note(line));
    signal.addEventListener('abort', () => real.child.kill());
    return { processes: [real], addresses: IDS.map((_, i) => `${HOST}:${basePort + 2 * i}`) };
  },
});

/** The calls go to the members in turn, so it does not matter which one leads. */
const callNumber = (i: number, call: typeof put, channels: readonly Channel[]): Promise<unknown> =>
  call(defined(channels[i % channels.length], 'a channel'), utf8(`key-${i % KEYS}`));

/** Each client waits for its response before it makes the next call. */
async function callsPerSecond(
  channels: readonly Channel[],
  { clients, call }: (typeof WORKLOADS)[number],
  durationMs: number,
): Promise<number> {
  const startMs = performance.now();
  let calls = 0;
  const client = async (): Promise<void> => {
    do await callNumber(calls++, call, channels);
    while (performance.now() - startMs < durationMs);
  };
  await Promise.all(Array.from({ length: clients }, client));
  return (calls * 1000) / (performance.now() - startMs);
}

async function measure(contender: Contender, interrupt: AbortSignal, note: Note): Promise<number[]> {
  const [basePort = 0] = await reservePorts(2 * IDS.length);
  interrupt.throwIfAborted();
  // The system's temporary directory may be in memory, where a sync costs nothing.
  mkdirSync(CLUSTER_DIRECTORY, { recursive: true });
  const directory = mkdtempSync(join(CLUSTER_DIRECTORY, 'bench-'));
  const stop = new AbortController();
  const { processes, addresses } = contender.start(directory, basePort, stop.signal);
  const channels = addresses.map((address) => createChannel(address));
  stop.signal.addEventListener('abort', () => channels.forEach((channel) => channel.close()));
  interrupt.addEventListener('abort', () => stop.abort(interrupt.reason));
  for (const { ended } of processes) void ended.then((how) => stop.abort(new Error(`a process of ${contender.name} ${how}`)));
  try {
    note(`Starting ${contender.name}, and putting ${KEYS} keys`);
    // This waits for every member and for an election, and gives a slow store as many keys as a fast one.
    for (let i = 0; i < KEYS; i++) await callNumber(i, put, channels);
    const rates = [];
    for (const workload of WORKLOADS) {
      note(`Measuring ${contender.name}: ${workload.name}`);
      await callsPerSecond(channels, workload, WARM_UP_MS);
      rates.push(await callsPerSecond(channels, workload, MEASURE_MS));
    }
    return rates;
  } catch (error) {
    stop.signal.throwIfAborted();
    throw error;
  } finally {
    stop.abort();
    await Promise.all(processes.map(({ ended }) => ended));
    rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  }
}

/** Prints a table, with tabs for a pipe, and returns the exit status. Progress goes to `note`. */
export async function compareThroughput(parts: readonly Part[], note: Note): Promise<number> {
  const { signal } = stopOnRequest();
  const contenders = [labCluster(parts, note)];
  if (existsSync(PROGRAM)) contenders.push(realCluster(note));
  else note('This copy of the course does not have DistroKV itself, so only your cluster is measured.');
  const columns: number[][] = [];
  try {
    for (const contender of contenders) columns.push(await measure(contender, signal, note));
  } catch (error) {
    note(signal.aborted ? 'The measurement was interrupted.' : `The measurement failed: ${messageOf(error)}`);
    return 1;
  }
  const rows = [
    ['calls per second', ...contenders.map(({ name }) => name)],
    ...WORKLOADS.map(({ name }, i) => [name, ...columns.map((rates) => defined(rates[i], 'a rate').toFixed(0))]),
  ];
  const aligned = (row: string[]): string => row.map((cell, i) => (i === 0 ? cell.padEnd(16) : cell.padStart(14))).join('');
  for (const row of rows) process.stdout.write(`${process.stdout.isTTY ? aligned(row) : row.join('\t')}\n`);
  return 0;
}
