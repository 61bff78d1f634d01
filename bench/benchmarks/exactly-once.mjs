// Counts the errors and the lost or doubled increments while a cluster's leader, or a shared store's owner, is killed.
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect, open } from 'distrokv';
import { forEachConcurrently } from '../lib/async.mjs';
import { allocateAddresses, distrokvOption, startCluster, startMember } from '../lib/cluster.mjs';
import { integer, list } from '../lib/options.mjs';
import { startProcess, temporaryDirectory } from '../lib/processes.mjs';
import { formatTable, logProgress } from '../lib/report.mjs';

const CALLERS = 16;

export const description = `${CALLERS} callers increment one counter with the default options. The increments are divided into one round per kill, and
SIGKILL is sent in the middle of each round, to the process that the callers are connected to.`;

export const options = {
  increments: integer('increments', 100_000),
  kills: integer('kills', 30),
  only: list('what to kill', ['leader', 'owner']),
  distrokv: distrokvOption(),
};

export async function run(settings, results) {
  for (const victim of settings.only) {
    const tally = { errors: 0, results: new Set(), counter: undefined };
    await (victim === 'leader' ? killLeaders : killOwners)(settings, (kv, round, child) => count(settings, tally, kv, round, child));
    const { kills, increments } = settings;
    results.add(victim, { kills, increments, errors: tally.errors, distinct: tally.results.size, counter: Number(tally.counter) });
  }
}

export function format(rows) {
  return formatTable(
    ['Killed', 'Kills', 'Increments', 'Errors', 'Distinct results', 'Counter'],
    Object.entries(rows).map(([victim, [{ kills, increments, errors, distinct, counter }]]) => [
      victim,
      kills,
      increments,
      errors,
      distinct,
      counter,
    ]),
  );
}

async function count({ increments, kills }, tally, kv, round, victim) {
  const calls = Math.floor((increments * (round + 1)) / kills) - Math.floor((increments * round) / kills);
  await forEachConcurrently(calls, CALLERS, async (i) => {
    // The timer lets the kill fall at any point of a request.
    if (i === calls >> 1) setTimeout(() => void victim.stop('SIGKILL'), 1);
    try {
      tally.results.add(await kv.increment('counter'));
    } catch (error) {
      if (tally.errors++ === 0) logProgress(String(error));
    }
  });
  await victim.stop('SIGKILL');
  tally.counter = await kv.get('counter');
}

async function killLeaders({ kills, distrokv }, runRound) {
  const peers = await allocateAddresses(3);
  await using cluster = await startCluster(distrokv, { addresses: peers });
  await using restarted = new AsyncDisposableStack();
  const { members, directory, endpoints } = cluster;
  for (let round = 0; round < kills; round++) {
    const leader = await cluster.findMember('leader');
    await using kv = await connect([leader.endpoint, ...endpoints]);
    await runRound(kv, round, leader);
    const i = members.indexOf(leader);
    members[i] = restarted.use(startMember(distrokv, { directory, address: peers[i], peers }));
    await members[i].ready();
  }
}

/** This process takes over in each round, and then closes the store so that the next child becomes the owner. */
async function killOwners({ kills }, runRound) {
  using directory = temporaryDirectory();
  const data = join(directory.path, 'data');
  for (let round = 0; round < kills; round++) {
    await using owner = startProcess([process.execPath, fileURLToPath(import.meta.url), data], join(directory.path, 'owner.log'));
    await owner.waitForOutput('ready');
    await using kv = await open(data, { shared: true });
    await runRound(kv, round, owner);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const kv = await open(process.argv[2], { shared: true });
  console.log('ready');
  setInterval(() => void kv.get('counter'), 60_000);
}
