// Compares DistroKV and etcd under a real Kubernetes control plane, through incidents. See control-plane/README.md.
import { releases } from '../../tests/dist/support/released.js';
import { serverOfCommit } from '../lib/build-commit.mjs';
import { comparisonOptions } from '../lib/cluster.mjs';
import { command, integer, list, number } from '../lib/options.mjs';
import { MISSED_TARGET, logProgress } from '../lib/report.mjs';
import { roundsByRow, versionOf } from '../lib/results.mjs';
import { MODES, missedTargets, rowOf, summarizeFigures } from './control-plane/figures.mjs';
import { loadOptions, prepareHost } from './control-plane/host.mjs';
import { INCIDENTS } from './control-plane/incidents.mjs';

export { format, summarize, tableOf } from './control-plane/figures.mjs';

/**
 * @typedef {import('./control-plane/host.mjs').LoadSettings & import('../lib/cluster.mjs').ComparisonSettings &
 *   { only: string[], endpoints: string[], rounds: number, seconds: number, previousEtcd: string[] }} Settings
 */

const JOB = new URL('control-plane/round.mjs', import.meta.url);

export const description = `A control plane that kubeadm has configured stores its data in three members with mutual TLS. Pods come and go on
simulated nodes, and a Deployment is scaled up as each incident begins. It needs root, a full clone, micromamba, Go,
OpenSSL, strace and nft. The exit code is ${MISSED_TARGET} if a target is missed. The targets compare medians, whereas
the tables add up counts over all rounds.

With --save, it measures only the rounds that this commit still lacks. So the same command resumes, and --rounds,
--endpoints, --servers and --only can divide the work.`;

/** @param {Settings} settings */
export const conditions = ({ nodes, pods, churn, seconds }) =>
  `Three members with mutual TLS store a control plane of ${nodes} simulated nodes, on which ${churn} single pods are created and ` +
  `deleted per second. As each incident begins, a Deployment is scaled from 0 to ${pods} pods. A slow disk adds 200 ms to each ` +
  `sync, and a hung one adds 10 s. Both last ${seconds} s, and the leader is cut off from its peers for as long.`;

export const options = {
  only: list('incidents', Object.keys(INCIDENTS)),
  endpoints: list("the API server's members", Object.keys(MODES)),
  rounds: integer('rounds per server', 3),
  seconds: number('duration of a slow disk, a hung disk and a cut; a node is NotReady after 50', 60),
  ...loadOptions,
  ...comparisonOptions,
  previousEtcd: command('command that starts an etcd member before its upgrade', ['etcd3.6']),
};

/**
 * @param {Settings} settings
 * @param {import('../lib/results.mjs').Results} results
 */
export async function run(settings, results) {
  const { servers, nodes, pods, churn, seconds } = settings;
  const runJob = await prepareHost(settings, results, ['openssl', 'strace', 'nft']);
  const incidents = Object.keys(INCIDENTS).filter((name) => settings.only.includes(name));
  const previous = incidents.includes('upgrade') ? previousCommands(settings, results) : {};
  const load = { nodes, pods, churn, seconds };
  results.resume((round) => JSON.stringify(round.load) === JSON.stringify(load));
  for (let round = 1; round <= settings.rounds; round++)
    for (const mode of settings.endpoints)
      for (const server of round % 2 === 1 ? servers : servers.toReversed()) {
        const only = incidents.filter((name) => (results.rows[rowOf(mode, name, server)]?.rounds.length ?? 0) < round);
        if (only.length === 0) continue;
        const job = { command: settings[server], firstCommand: only.includes('upgrade') ? previous[server] : undefined, mode, only };
        for await (const { name, figures } of runJob(JOB, `round-${round}-${mode}-${server}`, job)) {
          results.add(rowOf(mode, name, server), { ...figures, load });
          logProgress(`  ${name}: ${summarizeFigures(figures)}`);
        }
      }
  if (missedTargets(roundsByRow(results.rows)).length > 0) process.exitCode = MISSED_TARGET;
}

/**
 * Returns the command of each server's previous release.
 *
 * @param {Settings} settings
 * @param {import('../lib/results.mjs').Results} results
 * @returns {{ distrokv?: string[], etcd?: string[] }}
 */
function previousCommands({ servers, previousEtcd }, results) {
  if (servers.includes('etcd')) {
    const version = versionOf(previousEtcd);
    results.compareWith('previous etcd', () => version);
  }
  return { etcd: previousEtcd, distrokv: servers.includes('distrokv') ? serverOfCommit(releases[releases.length - 1]) : undefined };
}
