// Follows the manual's procedures on a control plane that kubeadm has configured. See control-plane/README.md.
import { previousRelease } from '../../scripts/guest/downloads.mjs';
import { packedPackage } from '../../tests/dist/support/package.js';
import { list } from '../lib/options.mjs';
import { continueOnFailure, logProgress, printTable } from '../lib/report.mjs';
import { loadOptions, prepareHost } from './control-plane/host.mjs';

export const description = `Runs the manual's commands on machines that are namespaces, and fails if a procedure changes an object, or if pods do not
start after it. "external" sets a control plane up on the previous release, upgrades the members, restores them to a
point in time, moves events to a second cluster and enables authentication. "stacked" migrates from kubeadm's own etcd.
It needs root, a full clone, micromamba, Go, curl and etcd.`;

export const options = { only: list('topologies', ['external', 'stacked']), ...loadOptions };

/**
 * @param {import('./control-plane/host.mjs').LoadSettings & { only: string[] }} settings
 * @param {import('../lib/results.mjs').Results} results
 */
export async function run(settings, results) {
  const runJob = await prepareHost(settings, results, ['curl', ...(settings.only.includes('stacked') ? ['etcd'] : [])]);
  const packages = { previous: `${await previousRelease()}/distrokv.tgz`, latest: packedPackage() };
  /** @type {(string | number)[][]} */
  const rows = [];
  for (const name of settings.only)
    await continueOnFailure(name, async () => {
      for await (const step of runJob(new URL(`kubeadm/${name}.mjs`, import.meta.url), name, { packages })) {
        rows.push([step.title, step.seconds, step.objects, step.restarts, step.failedCalls, step.relists, step.slowestPodSeconds ?? NaN]);
        logProgress(`  ${step.title}: passed`);
      }
    });
  printTable(['Procedure', 'Duration (s)', 'Equal objects', 'Restarts', 'Failed calls', 'Relists', 'Slowest pod (s)'], rows);
}
