// A control plane of three nodes that `kubeadm init` and `kubeadm join` create, each with a member and an API server.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { basename } from 'node:path';
import { root } from '../../../scripts/guest/host.mjs';
import { blocksOf } from '../../../tests/dist/support/manual.js';
import { waitFor } from '../../lib/async.mjs';
import { mustMatch } from '../../lib/match.mjs';
import { Api } from '../control-plane/api.mjs';
import { KUBECONFIG, configure } from '../control-plane/kubeadm.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';
import { startBalancer } from './balancer.mjs';
import { startKubelet } from './kubelet.mjs';
import { GATEWAY, bootMachines, createNetwork } from './machines.mjs';

/** @import { Machine } from '../control-plane/machine.mjs' */
/** @typedef {import('./kubelet.mjs').Kubelet & { api: Api }} Node */
/** @typedef {import('./machines.mjs').Job & { kubeadm?: string, previous?: { program: string, command: string }, steps: string[] }} Job */

/** Returns the commands for root under a heading of a page in docs/operations/. @type {(heading: string, page?: string) => string[]} */
export const manual = (heading, page = 'control-plane') => blocksOf(`operations/${page}`, heading, 'sh root');

const [CONFIGURATION] = blocksOf('operations/control-plane', 'Start a cluster', 'yaml');
const [, REPOSITORY, MANUAL_TAG] = mustMatch(/imageRepository: (\S+).*\n *imageTag: (\S+)/, CONFIGURATION);
/** In ascending order. `previous` is the previous release, and the others are the current build, which may have the same version. */
export const TAGS = { previous: `${MANUAL_TAG}-0`, latest: MANUAL_TAG, next: '998.0.0', broken: '999.0.0' };
/** These checks need a container runtime. */
const WITHOUT_PREFLIGHT = '--skip-phases=preflight';

export class Cluster {
  #job;
  #joinCommand;

  /**
   * Resolves when `kubeadm init` has succeeded on the first node.
   *
   * @param {Job} job
   * @param {string | undefined} tag Without one, kubeadm runs etcd.
   */
  static async init(job, tag) {
    createNetwork();
    const programs = job.programs.map((program) => (basename(program) === 'kubeadm' ? (job.kubeadm ?? program) : program));
    const machines = await bootMachines({ ...job, programs }, { prefix: 'cp', subnet: '10.0.0' });
    // kubeadm finds a machine's address by its default route.
    for (const machine of machines) await machine.sh(`ip route add default via ${GATEWAY}`);
    await buildImages(machines[0], job);
    await writeConfiguration(machines, job, tag);

    const file = machines[0].pathOf(KUBECONFIG);
    const credentials = waitFor('the credentials', () => fs.existsSync(file) && fs.readFileSync(file, 'utf8'), PATIENCE);
    const laterApi = credentials.then((kubeconfig) => new Api(kubeconfig));
    const kubelets = await Promise.all(machines.map((machine) => startKubelet(machine, laterApi)));
    const laterNodes = credentials.then((kubeconfig) => {
      /** @param {Machine} machine */
      const apiOf = ({ address }) => new Api(kubeconfig.replace(/(?<=server: https:\/\/)[^:]*/, address));
      const nodes = kubelets.map((kubelet) => ({ ...kubelet, api: apiOf(kubelet.machine) }));
      startBalancer(nodes.map(({ machine, api }) => ({ address: machine.address, api })));
      return nodes;
    });
    const output = await machines[0].sh(`${manual('Start a cluster')[0].trim()} ${WITHOUT_PREFLIGHT}`);
    const [joinCommand] = mustMatch(/kubeadm join .*\n.*\n.*--control-plane .*/, output);
    return new Cluster(job, await laterNodes, await laterApi, joinCommand);
  }

  /**
   * @param {Job} job
   * @param {Node[]} nodes
   * @param {Api} api Goes through the load balancer.
   * @param {string} joinCommand
   */
  constructor(job, nodes, api, joinCommand) {
    this.#job = job;
    this.#joinCommand = joinCommand;
    this.nodes = nodes;
    this.api = api;
    this.machine = nodes[0].machine;
  }

  /** Sets the image in each machine's configuration file. @param {string | undefined} tag */
  setImage(tag) {
    const machines = this.nodes.map(({ machine }) => machine);
    return writeConfiguration(machines, this.#job, tag);
  }

  /** @param {Node} node */
  async join(node) {
    await node.machine.sh(`${this.#joinCommand} ${WITHOUT_PREFLIGHT}`);
    await this.ready([node]);
  }

  /** Waits until the probes of the members and the API servers pass, and checks that each member is the server of its image. */
  async ready(nodes = this.nodes) {
    for (const { machine, api, member } of nodes) {
      const probe = () => machine.sh('curl -sf --fail-early 127.0.0.1:2381/{livez,readyz}').then(() => api.call('GET', '/readyz'));
      await waitFor(`${machine.name} to be ready`, () => probe().catch(() => false), { ...PATIENCE, intervalMs: 1000 });
      const isDistrokv = /^distrokv_/m.test(await machine.sh('curl -sf 127.0.0.1:2381/metrics | cut -c-9 | sort -u'));
      assert.equal(isDistrokv, member.image.startsWith(REPOSITORY), `${machine.name} does not run ${member.image}`);
    }
  }

  /** Runs a script on all nodes at once. @param {string} script */
  onEach = (script) => Promise.all(this.nodes.map((node) => node.machine.sh(withVariables(node, script))));

  /** Copies a file of the first node to the others. @param {string} file */
  async distribute(file) {
    await this.machine.sh(`cp ${file} /mnt/copy`);
    await this.onEach(`cp /mnt/copy ${file}`);
  }
}

/** Prepends the manual's variables to a script. @type {(node: Node, script: string) => string} */
export const withVariables = ({ machine }, script) =>
  manual('Restore a snapshot')[0].replace('NAME=cp1 IP=10.0.0.1', `NAME=${machine.name} IP=${machine.address}`) + script;

/** Returns the image of a tag. @param {string} tag */
export const imageOf = (tag) => `${REPOSITORY}/etcd:${tag}`;

/** Runs the image's `etcdctl` against a node's own member. @type {(node: Node, command: string) => Promise<string>} */
export const etcdctl = (node, command) =>
  node.machine.sh(withVariables(node, `PATH=/mnt/images/${TAGS.latest}:$PATH etcdctl --endpoints https://127.0.0.1:2379 $TLS ${command}`));

/** @type {(machines: Machine[], job: Job, tag: string | undefined) => Promise<unknown>} */
function writeConfiguration(machines, job, tag) {
  const text = tag === undefined ? CONFIGURATION.replace(/^etcd:[^]*/m, '') : CONFIGURATION.replace(MANUAL_TAG, tag);
  return Promise.all(machines.map((machine) => configure(machine, job, text)));
}

/**
 * Gives each tag a directory with the commands of the real image. The broken one votes and acknowledges entries, but
 * does not listen where kubeadm checks it. That makes kubeadm roll back data which a member is still using.
 *
 * @type {(machine: Machine, job: Job) => Promise<void>}
 */
async function buildImages(machine, { previous }) {
  const latest = `'${root}bin/distrokv.mjs' "$@"`;
  const commands = {
    ...(previous !== undefined && { [TAGS.previous]: `'${previous.program}' "$@"` }),
    [TAGS.latest]: latest,
    [TAGS.next]: latest,
    [TAGS.broken]: `${latest} --listen-client-urls=https://127.0.0.1:2379`,
  };
  for (const [tag, command] of Object.entries(commands)) {
    await machine.write(`/mnt/images/${tag}/distrokv`, `#!/bin/sh\nexec node ${command}\n`, '755');
    await machine.sh(`cp '${root}'deploy/container/kubeadm/* /mnt/images/${tag}`);
  }
  if (previous !== undefined) await machine.write(`/mnt/images/${TAGS.previous}/etcd`, previous.command, '755');
}
