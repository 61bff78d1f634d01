// Runs a real etcd cluster, if etcd is installed, as the reference for compatibility tests.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { messageOf } from '@distrokv/base';
import { Api } from './api.ts';
import { freePorts, temporaryDirectory } from './cluster.ts';
import { isBefore, versionOf } from './programs.ts';

export type EtcdProgram = 'etcd' | 'etcd3.5' | 'etcd3.6';

export class RealEtcd implements AsyncDisposable {
  readonly endpoints: readonly string[];
  /** The major and minor version, such as "3.4". */
  readonly version: string;
  readonly #launch: (member: number) => ChildProcess;
  readonly #children: ChildProcess[];
  readonly #directory: string;

  /**
   * Starts a cluster of `size` members, or returns undefined if `program` is not installed.
   * Every member gets `flags`, which use the flag names of etcd 3.7. A single member can listen on `moreClientUrls` too.
   */
  static async start(
    size = 1,
    flags: readonly string[] = [],
    moreClientUrls: readonly string[] = [],
    program: EtcdProgram = 'etcd',
  ): Promise<RealEtcd | undefined> {
    const version = versionOf(program);
    if (version === undefined) return undefined;
    const isOld = isBefore(version, '3.6');
    const versionFlags = flags.map((flag) => (isOld ? flag.replace('--watch-progress', '--experimental-watch-progress') : flag));
    const addresses = (await freePorts(2 * size)).map((port) => `127.0.0.1:${port}`);
    const [clients, peers] = [addresses.slice(0, size), addresses.slice(size)];
    const directory = temporaryDirectory();
    const cluster = peers.map((peer, i) => `n${i + 1}=http://${peer}`).join(',');
    const launch = (i: number): ChildProcess =>
      spawn(
        program,
        [
          ...[`--name=n${i + 1}`, `--data-dir=${directory}/n${i + 1}`, `--initial-cluster=${cluster}`],
          ...[`--listen-client-urls=${[`http://${clients[i]}`, ...moreClientUrls].join()}`, `--advertise-client-urls=http://${clients[i]}`],
          ...[`--listen-peer-urls=http://${peers[i]}`, `--initial-advertise-peer-urls=http://${peers[i]}`],
          ...versionFlags,
        ],
        { stdio: 'ignore' },
      );
    const etcd = new RealEtcd(clients, version, launch, directory);
    for (const client of clients) await untilReady(client);
    return etcd;
  }

  private constructor(endpoints: readonly string[], version: string, launch: (member: number) => ChildProcess, directory: string) {
    this.endpoints = endpoints;
    this.version = version;
    this.#launch = launch;
    this.#children = endpoints.map((_, member) => launch(member));
    this.#directory = directory;
  }

  async kill(member: number, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const child = this.#children[member];
    if (!child || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill(signal);
    await exited;
  }

  /** Stops a member gracefully if it is running, and starts it again. Only a sole member can start without its data. */
  async restart(member: number, { keepsData = true }: { readonly keepsData?: boolean } = {}): Promise<void> {
    await this.kill(member, 'SIGTERM');
    if (!keepsData) fs.rmSync(`${this.#directory}/n${member + 1}`, { recursive: true });
    this.#children[member] = this.#launch(member);
    await untilReady(this.endpoints[member] as string);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#children.map((_, member) => this.kill(member)));
    fs.rmSync(this.#directory, { recursive: true, force: true });
  }
}

async function untilReady(endpoint: string): Promise<void> {
  using api = new Api(endpoint);
  await api.range({ key: Uint8Array.of(0) }, { waitForReady: true, timeoutMs: 60_000 }).catch((error: unknown) => {
    // A member that rejects the request because authentication is enabled is also ready.
    if (!messageOf(error).includes('user name is empty')) throw error;
  });
}
