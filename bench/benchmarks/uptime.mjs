// Weeks of uptime in an hour: clients come and go while the live data stays the same size, so nothing should grow.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { join, resolve } from 'node:path';
import { repeatUntil, sleep } from '../lib/async.mjs';
import { distrokvOption } from '../lib/cluster.mjs';
import { integer, number, string } from '../lib/options.mjs';
import { temporaryDirectory } from '../lib/processes.mjs';
import { logProgress, printTable } from '../lib/report.mjs';
import { median } from '../lib/statistics.mjs';
import { startApplication } from './uptime/application.mjs';
import { RESTARTED, startDeployment } from './uptime/deployment.mjs';
import { measure, requestMeasurement } from './uptime/probe.mjs';

const MAX_HEAP_GROWTH_MIB = 3;
const MAX_LOGGED_ERRORS = 20;
const FIGURES = ['heapMiB', 'buffersMiB', 'rssMiB', 'descriptors', 'handles', 'diskMiB'];

export const description = `Visitors connect to three members with mutual TLS, authentication, backups and the audit log. They watch, lock,
write, run a job and leave. Between two samples, the leader is stopped, killed or paused. Only n3 is ever restarted, so
the application, n1 and n2 keep whatever they leak. Each sample follows a garbage collection, and goes to stderr as JSON.
The result is the growth from the median of the middle third to that of the last. The exit code is 1 if a heap has grown
by ${MAX_HEAP_GROWTH_MIB} MiB.`;

export const options = {
  samples: integer('number of samples', 60, { min: 3 }),
  seconds: number('time between two samples', 60),
  visitors: integer('visitors at a time', 4),
  rate: number('most visits per second', 8),
  snapshots: string('DIR', 'write heap snapshots there, at the end of each third'),
  distrokv: distrokvOption(),
};

export async function run({ samples: count, seconds, visitors, rate, snapshots, distrokv }) {
  using directory = temporaryDirectory();
  process.env.UPTIME_PROBE_DIR = directory.path;
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import=${new URL('uptime/probe.mjs', import.meta.url).href}`;
  if (snapshots !== undefined) fs.mkdirSync(snapshots, { recursive: true });
  await using deployment = await startDeployment(distrokv, directory.path);
  await using application = await startApplication(deployment.access);

  const tally = { visits: 0, errors: 0, incidents: 0 };
  const noteError = (error) => tally.errors++ < MAX_LOGGED_ERRORS && logProgress(String(error));
  const end = new AbortController();
  const load = repeatUntil(end.signal, visitors, (n) =>
    Promise.all([application.visit(n).then(() => tally.visits++, noteError), sleep((1000 * visitors) / rate)]),
  );

  const samples = [];
  const third = Math.floor(count / 3);
  const startMs = performance.now();
  for (let i = 1; i <= count; i++) {
    await deployment.incidents[i % deployment.incidents.length]().then(() => tally.incidents++, noteError);
    await sleep(Math.max(0, startMs + 1000 * seconds * i - performance.now()));
    const snapshotOf = (name) => (snapshots !== undefined && i % third === 0 ? resolve(snapshots, `${name}-${i}.heapsnapshot`) : undefined);
    samples.push(await takeSample(deployment.members, directory.path, snapshotOf));
    logProgress(
      JSON.stringify({ sample: i, ...tally, ...samples.at(-1) }, (_, value) => (typeof value === 'number' ? round(value) : value)),
    );
  }
  end.abort();
  // A visit that never ends must not withhold the result.
  await Promise.race([load, sleep(60_000, undefined, { ref: false })]);
  report(samples.slice(-2 * third, -third), samples.slice(-third), tally);
}

/** Fails if a member has exited. */
async function takeSample(members, directory, snapshotOf) {
  const sample = { application: measure(snapshotOf('application')) };
  for (const { name, pid, assertRunning, waitWhileRunning } of members.toSpliced(RESTARTED, 1)) {
    await assertRunning();
    const figures = await waitWhileRunning(`a sample of ${name}`, requestMeasurement(pid, snapshotOf(name)), { intervalMs: 100 });
    sample[name] = { ...figures, diskMiB: diskMiB(join(directory, name), join(directory, `${name}-audit`)) };
  }
  return { ...sample, backup: { diskMiB: diskMiB(join(directory, 'backup')) } };
}

/** `du` reports an error if a file is deleted while it runs, and still prints the total. */
function diskMiB(...paths) {
  return Number(/(\d+)\s+total/.exec(spawnSync('du', ['-skc', ...paths], { encoding: 'utf8' }).stdout)[1]) / 1024;
}

const round = (value) => Number(value.toFixed(2));

function report(middle, last, { visits, errors, incidents }) {
  const level = (samples, name, figure) => median(samples.map((sample) => sample[name][figure] ?? NaN));
  const growth = (name, figure) => round(level(last, name, figure) - level(middle, name, figure));
  const names = Object.keys(last[0]);
  printTable(
    ['growth of', ...FIGURES],
    names.map((name) => [name, ...FIGURES.map((figure) => growth(name, figure))]),
  );
  console.log(`\n${visits} visits, ${incidents} incidents, ${errors} errors`);
  if (visits === 0 || names.some((name) => growth(name, 'heapMiB') >= MAX_HEAP_GROWTH_MIB)) process.exitCode = 1;
}
