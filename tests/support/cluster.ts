// Runs members as child processes on loopback, so that tests can start, kill and restart them as an operator would.
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { reservePorts as freePorts } from '@distrokv/env';
import { HANG_MS } from './wait.ts';

export const repository: string = fileURLToPath(new URL('../../../', import.meta.url));
export const distrokv: string = path.join(repository, 'packages/cli/bin/distrokv.mjs');

/** Every version logs this text once it serves clients. */
export const READY = 'ready to serve client requests';

/**
 * Flags for a cluster whose test relies on who leads, or expects no write to fail. With the default timeouts, a busy
 * machine can cause an election or a handover. They delay neither the first election nor the failover from a killed
 * leader, because members do not wait for the election timeout in those cases.
 */
export const STEADY_LEADER: readonly string[] = ['--heartbeat-interval=250', '--election-timeout=5000'];

/** The environment of a `distrokv` or etcdctl command that must not time out on a busy machine. */
export const LONG_TIMEOUTS: NodeJS.ProcessEnv = { ETCDCTL_DIAL_TIMEOUT: '60s', ETCDCTL_COMMAND_TIMEOUT: '60s' };

export function temporaryDirectory(): string {
  return fs.mkdtempSync(path.join(os.tmpdir(), 'distrokv-test-'));
}

export { freePorts };

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** A `distrokv` child process and its captured output. */
export class Distrokv {
  readonly child: ChildProcess;
  readonly exited: Promise<Exit>;
  #output = '';
  #stderr = '';
  #onOutput: () => void = () => {};

  /**
   * `program` selects another script to run, such as an earlier release. `maxFiles` limits the number of open file
   * descriptors (`ulimit -n`).
   */
  constructor(
    args: readonly string[],
    options: { readonly env?: NodeJS.ProcessEnv; readonly cwd?: string; readonly program?: string; readonly maxFiles?: number } = {},
  ) {
    const command = [process.execPath, options.program ?? distrokv, ...args];
    const limited = ['sh', '-c', `ulimit -n ${options.maxFiles} && exec "$0" "$@"`, ...command];
    const [file = '', ...rest] = options.maxFiles === undefined ? command : limited;
    this.child = spawn(file, rest, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...options.env },
      cwd: options.cwd,
    });
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.#output += text;
        if (stream === this.child.stderr) this.#stderr += text;
        this.#onOutput();
      });
    }
    this.exited = new Promise((resolve) => this.child.on('close', (code, signal) => resolve({ code, signal })));
  }

  /** Everything printed so far, with stdout and stderr interleaved. */
  get output(): string {
    return this.#output;
  }

  get stderr(): string {
    return this.#stderr;
  }

  /**
   * Resolves once stdout or stderr contains `text`, and rejects if the process exits first or hangs. Only one call may
   * be pending at a time.
   */
  waitForOutput(text: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const fail = (event: string): void =>
        reject(new Error(`the process ${event} before it printed ${JSON.stringify(text)}:\n${this.#output}`));
      setTimeout(fail, HANG_MS, 'hung').unref();
      this.#onOutput = () => {
        if (this.#output.includes(text)) resolve();
      };
      this.#onOutput();
      void this.exited.then(() => fail('exited'));
    });
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<Exit> {
    this.child.kill(signal);
    return this.exited;
  }
}

/** Waits for a command to exit with the expected code, and returns its output. */
export async function outputOf(command: Distrokv, code = 0): Promise<string> {
  assert.equal((await command.exited).code, code, command.output);
  return command.output;
}

interface MemberSlot {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
}

/**
 * A cluster of member processes on loopback. Members are identified by their index, starting at 0. Disposing of the
 * cluster kills its members and deletes their data.
 */
export class TestCluster implements AsyncDisposable {
  readonly directory: string = temporaryDirectory();
  /** The script that `launch` runs. Change it to restart members with another version. */
  program: string;
  readonly #slots: readonly MemberSlot[];
  readonly #flags: readonly string[];
  readonly #running = new Map<number, Distrokv>();
  readonly #size: number;

  /**
   * Starts `size` members and waits until they serve clients.
   *
   * Every member gets `flags`. If they include --cert-file, the client URLs use https, and if they include
   * --peer-cert-file, the peer URLs do. Names and ports are assigned to `spares` additional members, which a test can
   * start with `launch`.
   */
  static async start(size: number, flags: readonly string[] = [], spares = 0, program: string = distrokv): Promise<TestCluster> {
    const ports = await freePorts(2 * (size + spares));
    const slots = Array.from({ length: size + spares }, (_, i) => ({
      name: `n${i + 1}`,
      clientPort: ports[2 * i] as number,
      peerPort: ports[2 * i + 1] as number,
    }));
    const cluster = new TestCluster(slots, size, flags, program);
    try {
      await cluster.startAll();
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  private constructor(slots: readonly MemberSlot[], size: number, flags: readonly string[], program: string) {
    this.#slots = slots;
    this.#size = size;
    this.#flags = flags;
    this.program = program;
  }

  get endpoints(): string[] {
    return this.#slots.slice(0, this.#size).map((slot) => `127.0.0.1:${slot.clientPort}`);
  }

  get members(): readonly number[] {
    return Array.from({ length: this.#size }, (_, i) => i);
  }

  /** Starts every initial member that is not running, and waits until those members serve clients. */
  async startAll(): Promise<void> {
    const started = this.members.filter((i) => !this.#running.has(i)).map((i) => this.launch(i));
    await Promise.all(started.map((member) => member.waitForOutput(READY)));
  }

  /** Returns the client address (host:port) of a member or a spare. */
  endpoint(member: number): string {
    return `127.0.0.1:${(this.#slots[member] as MemberSlot).clientPort}`;
  }

  peerUrl(member: number): string {
    const scheme = this.#flags.includes('--peer-cert-file') ? 'https' : 'http';
    return `${scheme}://127.0.0.1:${(this.#slots[member] as MemberSlot).peerPort}`;
  }

  /**
   * Starts a member without waiting for it. `flags` are appended to the common flags. Its --initial-cluster lists the
   * initial members and the member itself.
   */
  launch(member: number, flags: readonly string[] = []): Distrokv {
    const { name, clientPort } = this.#slots[member] as MemberSlot;
    const scheme = this.#flags.includes('--cert-file') ? 'https' : 'http';
    const [client, peer] = [`${scheme}://127.0.0.1:${clientPort}`, this.peerUrl(member)];
    const initialMembers = new Set([...this.members, member]);
    const cluster = [...initialMembers].map((i) => `${(this.#slots[i] as MemberSlot).name}=${this.peerUrl(i)}`).join(',');
    const baseFlags = {
      name,
      'data-dir': path.join(this.directory, name),
      'listen-client-urls': client,
      'advertise-client-urls': client,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'initial-cluster': cluster,
    };
    const args = ['server', ...Object.entries(baseFlags).flatMap(([flag, value]) => [`--${flag}`, value]), ...this.#flags, ...flags];
    const running = new Distrokv(args, { program: this.program });
    this.#running.set(member, running);
    return running;
  }

  process(member: number): Distrokv {
    const running = this.#running.get(member);
    if (!running) throw new Error(`member ${member} is not running`);
    return running;
  }

  dataDirectory(member: number): string {
    return path.join(this.directory, (this.#slots[member] as MemberSlot).name);
  }

  async kill(member: number, signal: NodeJS.Signals = 'SIGKILL'): Promise<Exit> {
    const running = this.process(member);
    this.#running.delete(member);
    return running.kill(signal);
  }

  /** Kills the members, deletes their data, and calls `run` for each with the flags that a restore needs for it. */
  async restore(run: (flags: readonly string[]) => Promise<unknown>): Promise<void> {
    await Promise.all([...this.#running.keys()].map((member) => this.kill(member)));
    const nameOf = (member: number): string => (this.#slots[member] as MemberSlot).name;
    const cluster = this.members.map((member) => `${nameOf(member)}=${this.peerUrl(member)}`).join();
    for (const member of this.members) {
      fs.rmSync(this.dataDirectory(member), { recursive: true });
      const place = [`--data-dir=${this.dataDirectory(member)}`, `--initial-advertise-peer-urls=${this.peerUrl(member)}`];
      await run([`--name=${nameOf(member)}`, `--initial-cluster=${cluster}`, ...place]);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.keys()].map((member) => this.kill(member)));
    fs.rmSync(this.directory, { recursive: true, force: true });
  }
}
