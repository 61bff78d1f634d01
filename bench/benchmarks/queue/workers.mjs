// The parts of the queue benchmark that run several worker processes: their speed with and without groups, the order of groups
// through kills, and a worker's memory for grouped jobs.
import fs from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { forEachConcurrently } from '../../lib/async.mjs';
import { allocateAddresses, startCluster, startMember } from '../../lib/cluster.mjs';
import { startDialog } from '../../lib/processes.mjs';
import { serverTotals } from '../../lib/procfs.mjs';
import { logProgress } from '../../lib/report.mjs';
import { sum } from '../../lib/statistics.mjs';
import { openDashboard } from './reading.mjs';

/** @typedef {{ library: string, endpoints: string[], concurrency: number, ttl?: string, startLog?: string, isBlocked?: boolean }} WorkerSettings */
/** @typedef {{ started: number, firstStartMs: number, cpuUs: number, heapBytes: number }} WorkerFigures */
/** @typedef {{ distrokv: string[], jobs: number, concurrency: number, groups: number }} Settings */

export const THIS_CHECKOUT = fileURLToPath(new URL('../../../', import.meta.url));
const WORKER = fileURLToPath(new URL('worker.mjs', import.meta.url));
const WORKERS = 3;
const BATCH_JOBS = 100;
const POLL_MS = 25;
const WORKER_KILLS = 12;
const WORKER_KILLS_PER_LEADER_KILL = 3;

/** @param {string} checkout */
const libraryOf = (checkout) => pathToFileURL(resolve(checkout, 'packages/kv/dist/index.js')).href;

/** @param {WorkerSettings} settings */
async function startWorker(settings) {
  const dialog = startDialog([process.execPath, '--expose-gc', '--no-warnings', WORKER, JSON.stringify(settings)]);
  await dialog.nextLine();
  /** @type {(request?: 'memory') => Promise<WorkerFigures>} */
  const figures = async (request) => {
    dialog.send(request ?? '');
    return JSON.parse(await dialog.nextLine());
  };
  return { figures, [Symbol.asyncDispose]: dialog[Symbol.asyncDispose] };
}

/** @param {string[]} endpoints */
async function openQueue(endpoints) {
  const { connect, json } = await import('distrokv');
  const kv = await connect(endpoints, { requestTimeout: '60s' });
  const queue = kv.queue('jobs', json());
  /**
   * Sends the numbers below `jobs` in order. With `groups`, each goes to the group of its remainder.
   *
   * @type {(jobs: number, groups?: number) => Promise<void>}
   */
  const fill = async (jobs, groups) => {
    for (let first = 0; first < jobs; first += BATCH_JOBS)
      await kv.transaction(async (tx) => {
        for (let i = first; i < Math.min(jobs, first + BATCH_JOBS); i++)
          tx.send(queue, i, groups === undefined ? {} : { group: `account/${i % groups}` });
      });
  };
  return { kv, queue, fill, [Symbol.asyncDispose]: () => kv.close() };
}

/**
 * Times a backlog on a new member. The workers use the library of `checkout`, and have started before the queue is resumed.
 *
 * @param {Settings} settings
 * @param {{ groups?: number | undefined, checkout?: string | undefined, hasDashboard?: boolean }} side
 */
export async function measureWorkers({ distrokv, jobs, concurrency }, { groups, checkout = THIS_CHECKOUT, hasDashboard = false }) {
  await using server = await startCluster(distrokv);
  await using client = await openQueue(server.endpoints);
  await client.queue.pause();
  await client.fill(jobs, groups);
  await using cleanup = new AsyncDisposableStack();
  if (hasDashboard) cleanup.use(await openDashboard(server.endpoints[0]));
  const start = async () => cleanup.use(await startWorker({ library: libraryOf(checkout), endpoints: server.endpoints, concurrency }));
  const beforeUs = serverTotals(server).cpuUs;
  const workers = await Promise.all(Array.from({ length: WORKERS }, start));
  const total = async (/** @type {keyof WorkerFigures} */ name) =>
    sum(await Promise.all(workers.map(async (worker) => (await worker.figures())[name])));
  const startMs = performance.now();
  await client.queue.resume();
  while ((await total('started')) < jobs) await sleep(POLL_MS);
  while ((await client.kv.count({ prefix: 'jobs/todo/' })) > 0) await sleep(POLL_MS);
  const perSecond = jobs / ((performance.now() - startMs) / 1000);
  const [serverUs, clientUs] = [(serverTotals(server).cpuUs - beforeUs) / jobs, (await total('cpuUs')) / jobs];
  if ((await total('started')) !== jobs) throw new Error(`${await total('started')} jobs ran instead of ${jobs}`);
  return { perSecond, serverUs, clientUs, totalUs: serverUs + clientUs };
}

/**
 * Runs grouped jobs on three members, and kills workers and the leader at even steps of the progress.
 *
 * @param {Settings} settings
 */
export async function measureKills({ distrokv, jobs, concurrency, groups }) {
  const addresses = await allocateAddresses(3);
  await using cluster = await startCluster(distrokv, { addresses });
  await using cleanup = new AsyncDisposableStack();
  const { directory, endpoints, members } = cluster;
  await using client = await openQueue(endpoints);
  await client.fill(jobs, groups);
  const startLog = join(directory, 'starts');
  const start = async () =>
    cleanup.use(await startWorker({ library: libraryOf(THIS_CHECKOUT), endpoints, concurrency, ttl: '5s', startLog }));
  const workers = await Promise.all(Array.from({ length: WORKERS }, start));
  const untilLeft = async (/** @type {number} */ count) => {
    for (; ; await sleep(10 * POLL_MS)) {
      const left = await client.kv.count({ prefix: 'jobs/todo/' });
      if (left <= count) return left;
    }
  };
  let [workerKills, leaderKills] = [0, 0];
  for (let kill = 1; kill <= WORKER_KILLS; kill++) {
    // If restarts are slow, the jobs can run out before the kills do.
    if ((await untilLeft(jobs * (1 - kill / (WORKER_KILLS + 1)))) === 0) break;
    await workers[kill % WORKERS]?.[Symbol.asyncDispose]();
    workers[kill % WORKERS] = await start();
    logProgress(`killed ${++workerKills} workers`);
    if (kill % WORKER_KILLS_PER_LEADER_KILL !== 0) continue;
    const leader = await cluster.findMember('leader');
    const index = members.indexOf(leader);
    await leader.stop('SIGKILL');
    const restarted = cleanup.use(startMember(distrokv, { directory, address: addresses[index], peers: addresses }));
    members[index] = restarted;
    await restarted.ready();
    leaderKills++;
  }
  await untilLeft(0);
  const starts = fs.readFileSync(startLog, 'utf8').trimEnd().split('\n').map(Number);
  /** The last job that each group has started. */
  const latest = Array.from({ length: groups }, (_, group) => group - groups);
  let misordered = 0;
  for (const number of starts) {
    const previous = latest[number % groups] ?? 0;
    if (number !== previous && number !== previous + groups) misordered++;
    latest[number % groups] = number;
  }
  const ran = new Set(starts).size;
  return { jobs, lost: jobs - ran, misordered, repeated: starts.length - ran, workerKills, leaderKills };
}

/**
 * Grows one group to each of `sizes`, and yields what it costs a new worker. A worker reads only the `todo/` keys, so only those
 * are written, in the form that a real send has produced. That is several times faster than sending millions of jobs.
 *
 * @param {Settings} settings
 * @param {number[]} sizes
 */
export async function* measureMemory({ distrokv }, sizes) {
  await using server = await startCluster(distrokv);
  await using client = await openQueue(server.endpoints);
  const { kv, fill } = client;
  await fill(1, 1);
  const [sent = ''] = await kv.keys({ prefix: 'jobs/todo/' }).toArray();
  const [, prefix, turn = '', group, id = ''] = /^(.*)\/([^/]+)\/([^/]+)\/([^/]+)$/.exec(sent) ?? [];
  const keyOf = (/** @type {number} */ i) =>
    `${prefix}/${i.toString(36).padStart(turn.length, '0')}/${group}/${String(i).padStart(id.length, '0')}`;
  let written = 1;
  for (const jobs of sizes) {
    const from = written;
    await forEachConcurrently(Math.ceil((jobs - from) / BATCH_JOBS), 16, (/** @type {number} */ batch) =>
      kv.transaction(async (tx) => {
        for (let i = from + batch * BATCH_JOBS; i < Math.min(jobs, from + (batch + 1) * BATCH_JOBS); i++) tx.set(keyOf(i), '0');
      }),
    ).catch(async (/** @type {unknown} */ error) => {
      // If the member has died, its log says more.
      await server.members[0].assertRunning();
      throw error;
    });
    written = jobs;
    // The previous worker was killed, and its claim would block the group.
    await kv.clear({ prefix: 'jobs/busy/' });
    await using worker = await startWorker({
      library: libraryOf(THIS_CHECKOUT),
      endpoints: server.endpoints,
      concurrency: 1,
      isBlocked: true,
    });
    while ((await worker.figures()).started === 0) await sleep(POLL_MS);
    const { firstStartMs, cpuUs, heapBytes } = await worker.figures('memory');
    logProgress(`${jobs} jobs: ${Math.round(heapBytes / jobs)} bytes each, and a start of ${Math.round(firstStartMs)} ms`);
    yield { jobs, bytesPerJob: heapBytes / jobs, startMs: firstStartMs, startCpuMs: cpuUs / 1000 };
  }
}
