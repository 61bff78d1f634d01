// Follows the manual's procedures on a control plane that kubeadm has configured. See control-plane/README.md.
import { execFileSync } from 'node:child_process';
import { KUBERNETES, previousRelease } from '../../scripts/guest/downloads.mjs';
import { root } from '../../scripts/guest/host.mjs';
import { packedPackage } from '../../tests/dist/support/package.js';
import { previousRelease as commit, releasedProgram } from '../../tests/dist/support/released.js';
import { comparisonOptions } from '../lib/cluster.mjs';
import { UsageError, choice, list } from '../lib/options.mjs';
import { continueOnFailure, logProgress, printComparison, printTable } from '../lib/report.mjs';
import { loadOptions, prepareHost } from './control-plane/host.mjs';
import { STEPS } from './kubeadm/life.mjs';
import { NEWEST, newestKubeadm } from './kubeadm/newest.mjs';

/**
 * @typedef {import('./control-plane/host.mjs').LoadSettings &
 *   { only: string[], steps: string[], kubeadmVersion: string, servers: string[] }} Settings
 * @typedef {Awaited<ReturnType<typeof prepareHost>>} RunJob
 */

export const description = `Runs the manual's commands on machines that are namespaces, and fails if a procedure changes an object, loses an
acknowledged write, or leaves pods unable to start. It needs root, a full clone, micromamba, Go, curl, OpenSSL, strace
and etcd.

  life       kubeadm runs DistroKV in place of etcd on three nodes: init, two joins, and then the --steps.
  switch     Moves such a control plane from etcd to DistroKV and back, after a change of only the image.
  hung-disk  Measures such a control plane on each of the --servers, while the disk of one node hangs for a minute.
  external   Sets a control plane up on an external cluster of the previous release, upgrades the members, restores
             them to a point in time, moves events to a second cluster and enables authentication.
  stacked    Migrates from kubeadm's own etcd to a service on the same nodes.`;

export const options = {
  only: list('parts', ['life', 'switch', 'hung-disk', 'external', 'stacked']),
  steps: list('steps of "life"', Object.keys(STEPS)),
  kubeadmVersion: choice('kubeadm of the first three parts', [KUBERNETES, NEWEST], KUBERNETES),
  servers: comparisonOptions.servers,
  ...loadOptions,
};

const STACKED_COLUMNS = { acknowledged: 'Acknowledged writes', failed: 'Failed writes' };
const SINGLE_COLUMNS = { failedCalls: 'Failed calls', relists: 'Relists', slowestPodSeconds: 'Slowest pod (s)' };
const FIGURES = {
  readySeconds: 'New pods ready (s)',
  podMs: 'Median pod (ms)',
  slowestPodSeconds: 'Slowest pod (s)',
  failedCalls: 'Failed calls',
  restarts: 'Restarts',
  notReady: 'NotReady',
  cpuPercent: 'Host CPU (%)',
};

/**
 * @param {Settings} settings
 * @param {import('../lib/results.mjs').Results} results
 */
export async function run(settings, results) {
  const runJob = await prepareHost(settings, results, ['curl', ...new Set(settings.only.flatMap((name) => NEEDS[name]))]);
  const kubeadm = settings.kubeadmVersion === NEWEST ? { kubeadm: await newestKubeadm(), version: NEWEST } : {};
  for (const name of settings.only)
    await continueOnFailure(name, async () => {
      if (name === 'hung-disk') return await measureHungDisk(runJob, settings.servers, kubeadm);
      const hasThreeNodes = name === 'life' || name === 'switch';
      const packages = { latest: packedPackage(), previous: name === 'external' && `${await previousRelease()}/distrokv.tgz` };
      const fields = { packages, ...(hasThreeNodes && kubeadm), ...(name === 'life' && { previous: previousImage() }) };
      const columns = { title: 'Procedure', seconds: 'Duration (s)', objects: 'Equal objects', restarts: 'Restarts' };
      await runProcedures(runJob, name, fields, { ...columns, ...(hasThreeNodes ? STACKED_COLUMNS : SINGLE_COLUMNS) });
    });
}

/** @type {Record<string, string[]>} */
const NEEDS = { life: ['openssl'], switch: ['etcd', 'etcdutl'], 'hung-disk': ['etcd', 'strace'], external: [], stacked: ['etcd'] };

function previousImage() {
  const release = releasedProgram(commit);
  if ('missing' in release) throw new UsageError(release.missing);
  const command = execFileSync('git', ['show', `${commit}:deploy/container/kubeadm/etcd`], { cwd: root, encoding: 'utf8' });
  return { program: release.program, command };
}

/** @type {(runJob: RunJob, name: string, fields: object, columns: Record<string, string>) => Promise<void>} */
async function runProcedures(runJob, name, fields, columns) {
  const rows = [];
  for await (const step of runJob(new URL(`kubeadm/${name}.mjs`, import.meta.url), name, fields)) {
    rows.push(Object.keys(columns).map((column) => step[column] ?? NaN));
    logProgress(`  ${step.title}: passed`);
  }
  printTable(Object.values(columns), rows);
}

/** @type {(runJob: RunJob, servers: string[], fields: object) => Promise<void>} */
async function measureHungDisk(runJob, servers, fields) {
  /** @type {Record<string, object[]>} */
  const rounds = {};
  for (const server of servers)
    rounds[server] = await Array.fromAsync(
      runJob(new URL('kubeadm/hung-disk.mjs', import.meta.url), `hung-disk-${server}`, { ...fields, server }),
    );
  printComparison(rounds, FIGURES);
}
