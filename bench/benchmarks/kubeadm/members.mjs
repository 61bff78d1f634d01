// Runs the commands of the manual's page on backups as the user distrokv, with mutual TLS added.
import { START, VARIABLES } from '../../../tests/dist/support/hand-started.js';
import { blocksOf, commandsOf } from '../../../tests/dist/support/manual.js';
import { PKI } from '../control-plane/kubeadm.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';

/** @import { Machine } from '../control-plane/machine.mjs' */

export const BACKUPS = 'guides/backups';
const AS_USER = ['setpriv', '--reuid=distrokv', '--regid=distrokv', '--clear-groups', 'bash', '-e'];
const CLIENT_TLS = `--cacert ${PKI}/etcd/ca.crt --cert ${PKI}/apiserver-etcd-client.crt --key ${PKI}/apiserver-etcd-client.key`;
/** @type {(prefix: string, name: string) => string} */
const serverTls = (prefix, name) =>
  [`cert-file ${PKI}/etcd/${name}.crt`, `key-file ${PKI}/etcd/${name}.key`, `trusted-ca-file ${PKI}/etcd/ca.crt`, 'client-cert-auth']
    .map((flag) => `--${prefix}${flag}`)
    .join(' ');
const SERVER_FLAGS = `${serverTls('', 'server')} ${serverTls('peer-', 'peer')} --watch-progress-notify-interval=5s`;

export class Members {
  /** @type {ReturnType<Machine['start']>[]} */
  #processes = [];
  /** @type {string[]} */
  #commands = [];

  /** @param {Machine[]} machines */
  constructor(machines) {
    this.machines = machines;
  }

  /** Points a script at these machines' subnet, and at a backup target that they share. @param {string} script */
  #adapt(script) {
    const [{ name, address }] = this.machines;
    return (VARIABLES + script)
      .replaceAll('http://', 'https://')
      .replaceAll('10.0.0.', address.slice(0, -1))
      .replaceAll('/backups', `/mnt/backups-${name}`);
  }

  /** Runs commands on the first machine. @param {string} script */
  sh = (script) => this.machines[0].sh(AS_USER.join(' '), this.#adapt(script));

  /** Runs commands that connect to the cluster. @param {string} script */
  client = (script) =>
    this.sh(
      commandsOf(script)
        .map((command) => `${command} ${CLIENT_TLS}\n`)
        .join(''),
    );

  /** Starts a new cluster with continuous backups. */
  async bootstrap() {
    const key = '/etc/distrokv/backup.key';
    await this.machines[0].sh(this.#adapt(`${blocksOf(BACKUPS, 'Back up a cluster', 'sh root')[0]}cp -p ${key} /mnt`));
    for (const machine of this.machines)
      await machine.sh(`cp -p /mnt/backup.key ${key}; chown distrokv ${PKI}/{etcd/{server,peer},apiserver-etcd-client}.key`);
    await this.startAll(START);
  }

  /** @param {string} block Has the command of each member. */
  startAll(block) {
    this.#commands = commandsOf(block);
    return Promise.all(this.machines.map((_, i) => this.start(i)));
  }

  /** Resolves when the member's /readyz succeeds. @param {number} i */
  async start(i) {
    const machine = this.machines[i];
    const member = machine.start('distrokv', [...AS_USER, '-c', this.#adapt(`exec ${this.#commands[i]} ${SERVER_FLAGS}`)]);
    this.#processes[i] = member;
    const isReady = () => machine.sh(`curl -sf ${CLIENT_TLS} https://${machine.address}:2379/readyz`).catch(() => false);
    await member.waitWhileRunning(`the member on ${machine.name}`, isReady, { ...PATIENCE, intervalMs: 500 });
  }

  /** @param {number} i */
  stop = (i) => this.#processes[i].stop();
}
