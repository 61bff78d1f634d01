// The machines of the manual's examples: on one network, with DistroKV installed and kubeadm's certificates for etcd.
import { execFileSync } from 'node:child_process';
import { blocksOf, commandsOf } from '../../../tests/dist/support/manual.js';
import { PKI, configure, runPhases } from '../control-plane/kubeadm.mjs';
import { createMachine } from '../control-plane/machine.mjs';

/** @import { Machine } from '../control-plane/machine.mjs' */
/** @typedef {import('../control-plane/host.mjs').Job & { packages: { previous: string, latest: string } }} Job */

/** @param {string[]} commands */
const ip = (...commands) => execFileSync('ip', ['-batch', '-'], { input: commands.join('\n') });

/** The job's own address on the network. It forwards nothing. */
export const GATEWAY = '10.0.0.254';

export const createNetwork = () => ip('link add lan type bridge', `address add ${GATEWAY}/16 dev lan`, 'link set lan up');

/** Returns the value of `--initial-cluster`. @param {Machine[]} machines */
export const clusterOf = (machines) => machines.map(({ name, address }) => `${name}=https://${address}:2380`).join();

/**
 * Runs those of the manual's commands for an installation that match `only`.
 *
 * @type {(machine: Machine, tarball: string, only?: RegExp) => Promise<string>}
 */
export function install(machine, tarball, only = /./) {
  const commands = commandsOf(blocksOf('operations/deploy', 'Install', 'sh root')[0]).filter((command) => only.test(command));
  return machine.sh(`export npm_config_offline=true\n${commands.join('\n').replace(/\S+\.tgz/, `'${tarball}'`)}`);
}

/**
 * Returns three machines on the network, with Node.
 *
 * @param {import('../control-plane/host.mjs').Job} job
 * @param {{ prefix: string, subnet: string }} group
 */
export async function bootMachines(job, { prefix, subnet }) {
  /** @param {number} i */
  const create = (i) => createMachine(job, { name: prefix + i, address: `${subnet}.${i}`, hasOwnNetwork: true });
  const machines = await Promise.all([1, 2, 3].map(create));
  for (const machine of machines) {
    ip(`link add ${machine.name} type veth peer name eth0 netns ${machine.pid}`, `link set ${machine.name} master lan up`);
    // The user distrokv may be unable to reach this Node where it is.
    await machine.sh(`ip link set lo up; ip address add ${machine.address}/16 dev eth0; ip link set eth0 up
      touch /run/node; mount --bind '${process.execPath}' /run/node; ln -sf /run/node /usr/bin/; ln -sf /run/node /usr/local/bin/`);
  }
  return machines;
}

/**
 * Returns three machines, each with kubeadm's configuration for a stacked etcd. All machines of a job share one CA.
 *
 * @param {Job} job
 * @param {{ prefix: string, subnet: string, tarball: string }} group
 */
export async function createMachines(job, { prefix, subnet, tarball }) {
  const machines = await bootMachines(job, { prefix, subnet });
  const etcd = { local: { extraArgs: [{ name: 'initial-cluster', value: clusterOf(machines) }] } };
  for (const machine of machines) {
    await machine.sh(`mkdir -p /mnt/ca ${PKI}/etcd; cp -a /mnt/ca/. ${PKI}/etcd`);
    await configure(machine, job, `apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\netcd: ${JSON.stringify(etcd)}`);
    const certificates = ['etcd-ca', 'etcd-server', 'etcd-peer', 'etcd-healthcheck-client', 'apiserver-etcd-client'];
    await Promise.all([install(machine, tarball), runPhases(machine, ...certificates.map((name) => `certs ${name}`))]);
    await machine.sh(`cp -a ${PKI}/etcd/ca.* /mnt/ca`);
  }
  return machines;
}
