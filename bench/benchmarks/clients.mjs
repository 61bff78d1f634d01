// Runs real clients through each failure of a member, with etcd as the control.
import { join, resolve } from 'node:path';
import { comparisonOptions } from '../lib/cluster.mjs';
import { integer, list, string } from '../lib/options.mjs';
import { logProgress } from '../lib/report.mjs';
import { commitOf, versionOf } from '../lib/results.mjs';
import { CLIENTS, cellsOf } from './clients/catalog.mjs';
import { FAILURES } from './clients/failures.mjs';
import { install, rerunInOwnNetwork } from './clients/host.mjs';
import { formatFailure, formatMatrix } from './clients/tables.mjs';
import { runTrials } from './clients/trial.mjs';
import { undocumentedCells } from './clients/verdict.mjs';
import { canCutOff } from './fleet/incidents.mjs';

export const description = `Each client writes, reads, watches and renews a lease on three members, while one member fails. The exit code
is 1 if a client fares worse than on etcd in a way that the manual does not list for an idle machine.
The first run installs the clients. It needs root on Debian 12.`;

export const options = {
  ...comparisonOptions,
  checkout: string('DIR', "run the server of another built checkout, instead of --distrokv's"),
  clients: list('clients to run, all at once', Object.keys(CLIENTS)),
  failures: list('failures to inject, each in a new cluster', Object.keys(FAILURES)),
  rounds: integer('most rounds of a failure; it is repeated only while a cell is worse than on etcd', 3),
  parallel: integer('clusters that run at the same time, except for a restart', 2),
  logs: string('DIR', 'keep the logs of the members and the clients, and the figures of each trial'),
};

export const format = formatMatrix;

export async function run(settings, results) {
  const { servers, checkout, clients, failures, rounds, parallel, logs } = settings;
  const cells = cellsOf(clients);
  const parts = install([...cells, ...failures.map((name) => FAILURES[name])].flatMap(({ needs }) => needs));
  if (!canCutOff && failures.some((name) => FAILURES[name].needs.includes('nftables'))) await rerunInOwnNetwork();

  const commands = { distrokv: settings.distrokv, etcd: settings.etcd };
  if (checkout !== undefined) {
    commands.distrokv = [process.execPath, resolve(checkout, 'bin/distrokv.mjs'), 'server'];
    results.compareWith('DistroKV', () => commitOf(checkout).commit);
  }
  if (servers.includes('etcd')) {
    const version = versionOf(commands.etcd);
    results.compareWith('etcd', () => version);
  }

  // The servers of one round run side by side if they can, so that a busy machine affects both alike.
  const failuresAtOnce = Math.max(1, Math.floor(parallel / servers.length));
  let pending = failures;
  for (let round = 1; round <= rounds && pending.length > 0; round++) {
    const plan = (failure, server) => {
      const label = `${failure}-${round}-${server}`;
      return { label, failure, server, command: commands[server], cells, parts, logs: logs && join(logs, label) };
    };
    for (let i = 0; i < pending.length; i += failuresAtOnce) {
      const group = pending.slice(i, i + failuresAtOnce);
      const plans = group.flatMap((failure) => servers.map((server) => plan(failure, server)));
      const outcomes = await runTrials(plans, group.some((failure) => FAILURES[failure].runsAlone) ? 1 : parallel);
      for (const failure of group) {
        results.add(failure, Object.fromEntries(servers.map((server) => [server, outcomes.shift()])));
        logProgress(`${formatFailure(failure, results.rows[failure].rounds)}\n`);
      }
    }
    pending = pending.filter((failure) => undocumentedCells(failure, results.rows[failure].rounds).length > 0);
  }
  if (pending.length > 0) process.exitCode = 1;
}
