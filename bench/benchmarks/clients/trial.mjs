// A trial: a new cluster of one server, all clients at once, and one failure.
import fs from 'node:fs';
import { join } from 'node:path';
import { forEachConcurrently, sleep, waitFor } from '../../lib/async.mjs';
import { temporaryDirectory } from '../../lib/processes.mjs';
import { logProgress } from '../../lib/report.mjs';
import { put, range } from '../../lib/rpc.mjs';
import { FAILURES } from './failures.mjs';
import { startMembers } from './members.mjs';
import { EVENT_INTERVAL_MS, SETTLE_MS, WARM_UP_MS, WINDOW_MS, forEachTick } from './schedule.mjs';

/**
 * @typedef {object} Plan
 * @property {string} label
 * @property {string} failure
 * @property {'distrokv' | 'etcd'} server
 * @property {string[]} command
 * @property {import('./catalog.mjs').Cell[]} cells
 * @property {Record<string, string>} parts
 * @property {string} [logs] A directory to copy the logs to.
 *
 * @typedef {Record<string, import('./catalog.mjs').Figures & { lostLeases: number }>} Outcome The figures of each cell.
 */

const EVENTS = WINDOW_MS / EVENT_INTERVAL_MS;
const CONCURRENT_STARTS = 6;
const ATTEMPTS = 3;

/** The trial did not reach its failure in good order, so it says nothing about the server and may be tried again. */
class SetupError extends Error {}

const asSetupError = (error) => Promise.reject(new SetupError(error.message, { cause: error }));

/**
 * Runs the trials in batches of `parallel`. Starting the clients takes much CPU, so a batch starts all of them before
 * any of its failures.
 *
 * @param {Plan[]} plans
 * @param {number} parallel
 * @returns {Promise<Outcome[]>}
 */
export async function runTrials(plans, parallel) {
  const outcomes = new Map();
  for (let attempt = 1; outcomes.size < plans.length; attempt++) {
    const pending = plans.filter((plan) => !outcomes.has(plan));
    while (pending.length > 0) {
      const batch = pending.splice(0, parallel);
      await using cleanup = new AsyncDisposableStack();
      const starts = batch.map((plan) => startTrial(plan, cleanup).catch(asSetupError));
      await Promise.allSettled(starts);
      const results = await Promise.allSettled(starts.map(async (start) => (await start)()));
      for (const [i, { status, value, reason }] of results.entries()) {
        if (status === 'fulfilled') outcomes.set(batch[i], value);
        else if (reason instanceof SetupError && attempt < ATTEMPTS) logProgress(`${batch[i].label} starts over: ${reason.message}`);
        else throw new Error(`${batch[i].label} could not be run`, { cause: reason });
      }
    }
  }
  return plans.map((plan) => outcomes.get(plan));
}

/**
 * Starts the members and the clients, and returns the function that runs the trial.
 *
 * @param {Plan} plan
 * @param {AsyncDisposableStack} cleanup
 */
async function startTrial({ failure, server, command, cells, parts, logs }, cleanup) {
  const directory = cleanup.use(temporaryDirectory()).path;
  if (logs !== undefined) cleanup.defer(() => copyLogs(directory, logs));
  const { role, inject } = FAILURES[failure];
  const cluster = cleanup.use(await startMembers({ server, command, directory, role }));
  const endpoints = [cluster.target, ...cluster.others].map(({ endpoint }) => endpoint);
  const channel = cleanup.use(cluster.others[0].connect());
  const clients = await startClients(cells, { endpoints, memberId: cluster.targetId, directory, parts }, cleanup);
  const work = (ms) => Promise.all(clients.map((client) => client.work(ms)));
  const readLeases = () => Promise.all(clients.map((client) => leaseOf(channel, client)));

  async function warmUp() {
    await cluster.restoreRole();
    await work(WARM_UP_MS);
    const leases = await readLeases();
    const broken = cells.filter((_, i) => leases[i] === undefined || clients[i].figures(0).endedStreams > 0).map(({ name }) => name);
    if (broken.length > 0) throw new Error(`${broken.join(', ')} lost a lease or a stream before the failure`);
    if (!(await cluster.hasRole())) throw new Error(`the target is no longer a ${role}`);
    return leases;
  }

  return async () => {
    const before = await warmUp().catch(asSetupError);
    const failing = inject(cluster);
    const startedAt = new Date();
    const [after] = await Promise.all([work(WINDOW_MS).then(readLeases), failing, writeEvents(channel)]);
    const deadlineMs = performance.now() + SETTLE_MS;
    while (performance.now() < deadlineMs && !clients.every((client) => client.isSettled(EVENTS))) await sleep(100);
    const figuresOf = (i) => ({ lostLeases: Number(after[i] !== before[i]), ...clients[i].figures(EVENTS) });
    const outcome = Object.fromEntries(cells.map(({ name }, i) => [name, figuresOf(i)]));
    fs.writeFileSync(join(directory, 'trial.json'), JSON.stringify({ target: cluster.target.name, startedAt, outcome }, undefined, 2));
    return outcome;
  };
}

/** Waits for every start, even after one has failed, so that `cleanup` gets all of the processes. */
async function startClients(cells, job, cleanup) {
  const [clients, errors] = [[], []];
  await forEachConcurrently(cells.length, CONCURRENT_STARTS, async (i) => {
    const { name, start, endpointCount } = cells[i];
    if (errors.length > 0) return;
    await start({ ...job, name, endpoints: job.endpoints.slice(0, endpointCount) }).then(
      (client) => (clients[i] = cleanup.use(client)),
      (error) => errors.push(error),
    );
  });
  if (errors.length > 0) throw new Error(errors.map(({ message }) => message).join('\n'), { cause: errors[0] });
  return clients;
}

/** Repeats a call to a member that does not fail, which may have to wait for a new leader. */
async function persist(what, call) {
  let cause;
  const attempt = () => call({ timeoutMs: 1000 }).catch((error) => void (cause = error));
  return waitFor(what, attempt, { timeoutMs: 60_000, intervalMs: 100 }).catch(({ message }) => {
    throw new Error(`${message}; the last attempt failed with: ${cause?.message}`, { cause });
  });
}

/** Writes the same events in every trial, however long the cluster is without a leader. */
const writeEvents = (channel) =>
  forEachTick(WINDOW_MS, EVENT_INTERVAL_MS, (tick) =>
    persist('an event to be written', (options) => put(channel, { key: Buffer.from('events'), value: Buffer.from(`${tick}`) }, options)),
  );

/** Returns the lease that a client holds, if any. One that its library no longer renews is as good as lost. */
async function leaseOf(channel, client) {
  const { kvs } = await persist('a read', (options) => range(channel, { key: Buffer.from(client.leasedKey) }, options));
  return client.hasGivenUpLease() ? undefined : kvs[0]?.lease;
}

function copyLogs(from, to) {
  fs.mkdirSync(to, { recursive: true });
  for (const file of fs.readdirSync(from)) if (/\.(log|json)$/.test(file)) fs.copyFileSync(join(from, file), join(to, file));
}
