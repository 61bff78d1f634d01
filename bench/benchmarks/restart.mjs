// Compares how long DistroKV and etcd take to serve again after a crash, with the same data on both sides.
import { secondsSince, sleep } from '../lib/async.mjs';
import { comparisonOptions } from '../lib/cluster.mjs';
import { boldLowest, formatCases, titlesOf, totalsOf } from '../lib/comparison.mjs';
import { integer } from '../lib/options.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { formatNumber, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { sum } from '../lib/statistics.mjs';
import { startSides } from './fleet/side.mjs';

/** The load runs for this long before a kill. */
const LEAD_MS = 300;
/** `seconds` is how long the load runs, and `victims` returns the positions of the members to kill. */
const INCIDENTS = {
  'kill-all': { label: 'All three members crash', seconds: 9, victims: () => [0, 1, 2] },
  'kill-one': { label: 'One member crashes', seconds: 5, victims: (/** @type {number} */ round) => [round % 3] },
};

/** @import { Rounds } from '../lib/comparison.mjs' */
/** @typedef {{ readySeconds: number, cpuSeconds: number }} Figures */

export const description = `Three members with mutual TLS are killed and started again under the load of "fleet". Both clusters get the same pods
and the same rate, never a burst, so they hold the same data. The kills alternate between them.

What a start replays grows until the next flush, and four rounds span one such cycle, so the figures are means.`;

/** @param {{ rate: number, pods: number }} settings */
export const conditions = ({ rate, pods }) =>
  `Three members with mutual TLS hold ${formatNumber(pods)} pods of 10 KiB, and take ${rate} requests per second of the generated ` +
  'Kubernetes load. Both stores get the same data. Members are killed with SIGKILL, and started again at once.';

export const averages = 'means';

export const options = {
  rounds: integer('kills of each kind', 4),
  rate: integer('requests per second', 400),
  pods: integer('pods of 10 KiB', 10_000),
  ...comparisonOptions,
};

/**
 * @param {Parameters<typeof startSides>[0] & { rounds: number }} settings
 * @param {import('../lib/results.mjs').Results} results
 */
export async function run(settings, results) {
  if (settings.servers.includes('etcd')) results.compareWith('etcd', () => versionOf(settings.etcd));
  await using cleanup = new AsyncDisposableStack();
  const sides = await startSides(settings, cleanup);
  for (const { runPhase } of sides) await runPhase('steady', 3);
  for (let round = 0; round < settings.rounds; round++)
    for (const [name, { seconds, victims }] of Object.entries(INCIDENTS)) {
      /** @type {Record<string, Figures>} */
      const figures = {};
      for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
        const result = (figures[side.server] = await crash(side, victims(round), seconds));
        logProgress(`${side.server}, ${name}: serving after ${formatNumber(result.readySeconds)} s`);
      }
      results.add(name, figures);
    }
}

/**
 * @param {import('./fleet/side.mjs').Side} side
 * @param {number[]} victims
 * @param {number} seconds
 * @returns {Promise<Figures>}
 */
async function crash({ cluster, runPhase }, victims, seconds) {
  const load = runPhase('steady', seconds);
  await sleep(LEAD_MS);
  const startMs = performance.now();
  const restarts = cluster.members
    .filter((_, i) => victims.includes(i))
    .map(async (victim) => {
      await victim.stop('SIGKILL');
      const member = cluster.restart(victim);
      await member.ready();
      return serverTotals({ members: [member] }).cpuUs / 1e6;
    });
  const cpuSeconds = sum(await Promise.all(restarts)) / victims.length;
  const readySeconds = secondsSince(startMs);
  await load;
  return { readySeconds, cpuSeconds };
}

/** @type {(rounds: Rounds, metric: keyof Figures) => number[]} */
export const meansOf = (rounds, metric) => totalsOf(rounds, metric).map((total) => total / rounds.length);

/** @param {Record<string, Rounds>} rows */
export function format(rows) {
  /** @type {[string, Rounds][]} */
  const cases = Object.entries(INCIDENTS).flatMap(([name, { label }]) => (name in rows ? [[label, rows[name]]] : []));
  return formatCases('Incident', titlesOf(cases[0][1]), cases, {
    'until all members serve (s)': (rounds) => boldLowest(meansOf(rounds, 'readySeconds')),
    "CPU time of a member's start (s)": (rounds) => boldLowest(meansOf(rounds, 'cpuSeconds')),
  });
}
