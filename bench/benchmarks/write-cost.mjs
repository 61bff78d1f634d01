// Measures the CPU time of a write through the TypeScript API, in the client and the members together.
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { forEachConcurrently } from '../lib/async.mjs';
import { membersOption, pairedRounds, startCluster } from '../lib/cluster.mjs';
import { integer, string } from '../lib/options.mjs';
import { handleJob, runJob } from '../lib/processes.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { formatPair, formatTable } from '../lib/report.mjs';
import { commitOf } from '../lib/results.mjs';
import { medianOf } from '../lib/statistics.mjs';

const THIS_CHECKOUT = fileURLToPath(new URL('../..', import.meta.url));
const KEYS = 10_000;
const VALUE = 'x'.repeat(100);
const OPERATIONS = {
  set: (kv, i) => kv.set(`key/${i % KEYS}`, VALUE),
  increment: (kv, i) => kv.increment(`counter/${i % KEYS}`),
};

export const description = `Each checkout runs its own client against its own members, in alternating rounds. The result is the median.`;

export const options = {
  baseline: string('DIRECTORY', 'a built checkout to compare with'),
  writes: integer('writes of each kind per round, after half as many to warm up', 100_000),
  callers: integer('concurrent callers', 64),
  rounds: integer('rounds', 3),
  members: membersOption,
};

export async function run({ baseline, writes, callers, rounds, members: size }, results) {
  const checkouts = { own: THIS_CHECKOUT, ...(baseline !== undefined && { baseline }) };
  if (baseline !== undefined) results.compareWith('baseline commit', () => commitOf(baseline).commit);
  const measureCheckout = async (side) => {
    const checkout = checkouts[side];
    await using cluster = await startCluster([process.execPath, join(checkout, 'bin/distrokv.mjs'), 'server'], { size });
    const members = cluster.members.map(({ pid, endpoint }) => ({ pid, endpoint }));
    return await runJob(new URL(import.meta.url), { checkout, members, writes, callers });
  };
  for await (const round of pairedRounds({ servers: Object.keys(checkouts), rounds }, measureCheckout))
    for (const name of Object.keys(OPERATIONS)) results.add(name, { own: round.own[name], baseline: round.baseline?.[name] });
}

export function format(rows) {
  const sides = Object.values(rows)[0][0].baseline === undefined ? ['own'] : ['own', 'baseline'];
  const cell = (rounds, metric) => formatPair(sides.map((side) => medianOf(rounds, (round) => round[side][metric])));
  return formatTable(
    [sides.length === 1 ? 'Write' : 'Result / baseline commit', 'CPU time per write (µs)', 'Of which client'],
    Object.entries(rows).map(([name, rounds]) => [`\`${name}\``, cell(rounds, 'totalUs'), cell(rounds, 'clientUs')]),
  );
}

async function measure({ checkout, members, writes, callers }) {
  const { connect } = await import(pathToFileURL(join(checkout, 'packages/distrokv/dist/index.js')).href);
  await using kv = await connect(members.map(({ endpoint }) => endpoint));
  const costs = {};
  for (const [name, write] of Object.entries(OPERATIONS)) {
    await forEachConcurrently(writes >> 1, callers, (i) => write(kv, i));
    const [client, servers] = [process.cpuUsage(), serverTotals({ members }).cpuUs];
    await forEachConcurrently(writes, callers, (i) => write(kv, i));
    const { user, system } = process.cpuUsage(client);
    const clientUs = (user + system) / writes;
    costs[name] = { totalUs: clientUs + (serverTotals({ members }).cpuUs - servers) / writes, clientUs };
  }
  return costs;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) handleJob(measure);
