// Counts what one request at a time costs each process, beside the least that Node needs for a round trip and for a sync.
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { DISTROKV_BIN, startCluster } from '../lib/cluster.mjs';
import { freePort } from '../lib/network.mjs';
import { integer, list } from '../lib/options.mjs';
import { startDialog, startProcess, temporaryDirectory } from '../lib/processes.mjs';
import { formatTable, logProgress } from '../lib/report.mjs';
import { medianOf } from '../lib/statistics.mjs';

const PROGRAM = fileURLToPath(new URL('lone-request/program.mjs', import.meta.url));
const PROBE = new URL('lone-request/probe.mjs', import.meta.url).href;
const CASES = {
  echo: { title: 'Floor: TCP echo', program: 'echo-client', call: 'echo' },
  'connect-get': { title: '`connect`: get', program: 'connect', call: 'get' },
  'connect-set': { title: '`connect`: set', program: 'connect', call: 'set' },
  'sync-blocking': { title: 'Floor: write, `fdatasyncSync`', program: 'file', call: 'blocking' },
  'sync-pooled': { title: 'Floor: write, `fdatasync`', program: 'file', call: 'pooled' },
  'open-get': { title: '`open`: get', program: 'open', call: 'get' },
  'open-set': { title: '`open`: set', program: 'open', call: 'set' },
};
const METRICS = {
  latencyUs: 'Latency (µs)',
  cpuUs: 'CPU (µs)',
  systemCalls: 'System calls',
  hops: 'Thread hops',
  timers: 'Timers',
  promises: 'Promises',
  bytes: 'Heap bytes',
};
/** Tracing is slow, and its counts need few requests. */
const TRACED_SHARE = 0.1;

export const description = `One caller gets or sets a JSON record of 300 bytes, and waits for each result. All figures are per request, and
include the caller's own "await". A thread hop is a voluntary context switch. Timers include "setImmediate" and
"process.nextTick". System calls, and then timers and promises, are counted in passes of their own. It needs strace.`;

export const options = {
  only: list('cases', Object.keys(CASES)),
  requests: integer('requests per measurement, after twice as many to warm up', 10_000),
  rounds: integer('rounds', 3),
};

export async function run({ only, requests, rounds }, results) {
  for (let round = 0; round < rounds; round++)
    for (const name of only) {
      results.add(name, await measure(CASES[name], requests));
      logProgress(`${name}: done`);
    }
}

async function measure({ program, call }, requests) {
  await using cleanup = new AsyncDisposableStack();
  const { path } = cleanup.use(temporaryDirectory());
  const node = (side) => [process.execPath, '--import', `${PROBE}?socket=${encodeURIComponent(join(path, side))}`];
  const pids = {};
  const start = async (side, ...args) => {
    const dialog = cleanup.use(startDialog([...node(side), PROGRAM, ...args]));
    pids[side] = await dialog.nextLine();
    return dialog;
  };
  let place = cleanup.use(temporaryDirectory()).path;
  if (program === 'echo-client') await start('server', 'echo-server', (place = String(await freePort())));
  if (program === 'connect')
    [{ pid: pids.server, endpoint: place }] = cleanup.use(await startCluster([...node('server'), DISTROKV_BIN, 'server'])).members;
  const client = await start('client', program, place);
  const makeCalls = async (count) => {
    client.send(JSON.stringify({ call, count }));
    return Number(await client.nextLine());
  };
  const sides = Object.keys(pids).sort();
  const probes = await Promise.all(sides.map(async (side) => cleanup.use(await connectToProbe(join(path, side)))));
  const readAll = (command) => Promise.all(probes.map((probe) => probe.read(command)));
  const figures = sides.map(() => ({}));
  const countPass = async (count, command, metrics) => {
    const [before, tookMs, after] = [await readAll(command), await makeCalls(count), await readAll(command)];
    for (const [i, own] of figures.entries()) for (const metric of metrics) own[metric] = (after[i][metric] - before[i][metric]) / count;
    return (1000 * tookMs) / count;
  };

  await makeCalls(2 * requests);
  figures[0].latencyUs = await countPass(requests, 'read', ['cpuUs', 'hops', 'bytes']);
  const traced = Math.ceil(TRACED_SHARE * requests);
  for (const [i, side] of sides.entries())
    figures[i].systemCalls = (await countSystemCalls(pids[side], join(path, `${side}.strace`), () => makeCalls(traced))) / traced;
  await countPass(traced, 'hook', ['timers', 'promises']);
  return Object.fromEntries(sides.map((side, i) => [side, figures[i]]));
}

async function connectToProbe(path) {
  const socket = net.connect(path);
  await once(socket, 'connect');
  const lines = createInterface({ input: socket })[Symbol.asyncIterator]();
  return {
    read: async (command) => {
      socket.write(`${command}\n`);
      return JSON.parse((await lines.next()).value);
    },
    [Symbol.dispose]: () => socket.destroy(),
  };
}

async function countSystemCalls(pid, logFile, work) {
  await using strace = startProcess(['strace', '--follow-forks', '--summary-only', '--summary-columns=calls', '-p', String(pid)], logFile);
  await strace.waitForOutput('attached');
  await work();
  await strace.stop('SIGINT');
  return Number(/(\d+) total$/m.exec(fs.readFileSync(logFile, 'utf8'))?.[1] ?? 0);
}

export function format(rows) {
  const cell = (rounds, side, metric) => Math.round(10 * medianOf(rounds, (round) => round[side][metric])) / 10;
  const lines = Object.entries(CASES).flatMap(([name, { title }]) => {
    const sides = Object.keys(rows[name]?.[0] ?? {});
    const label = (side) => (sides.length === 1 ? title : `${title}, ${side}`);
    return sides.map((side) => [label(side), ...Object.keys(METRICS).map((metric) => cell(rows[name], side, metric))]);
  });
  return formatTable(['Per request', ...Object.values(METRICS)], lines);
}
