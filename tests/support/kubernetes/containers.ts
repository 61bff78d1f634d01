// Runs the command lines of containers as local processes, for want of a container engine. It requires Linux, where all
// of 127.0.0.0/8 is loopback.
//
// A command line changes in two ways only. 0.0.0.0 becomes the container's own loopback address, so that all containers
// can use the same ports. An absolute path moves into the container's directory, which holds nothing but its mounts.
import { type ChildProcess, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { distrokv, temporaryDirectory } from '../cluster.ts';
import { HOSTS_VARIABLE } from './resolver.ts';

/** A child process and its output. */
export class Process {
  readonly exited: Promise<number>;
  output = '';
  /** The exit code, or 128 after a signal. It is undefined while the process runs. */
  exitCode: number | undefined;
  readonly #child: ChildProcess;

  constructor([file = '', ...args]: readonly string[], env: NodeJS.ProcessEnv) {
    this.#child = spawn(file, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.setEncoding('utf8').on('data', (text: string) => (this.output += text));
    this.exited = new Promise((resolve) => this.#child.on('close', (code) => resolve((this.exitCode = code ?? 128))));
  }

  kill(signal: NodeJS.Signals): Promise<number> {
    this.#child.kill(signal);
    return this.exited;
  }

  /** Waits for the process and returns its output. Throws with that output if the process fails. */
  async result(): Promise<string> {
    if ((await this.exited) !== 0) throw new Error(`${this.#child.spawnargs.join(' ')} exited with ${this.exitCode}:\n${this.output}`);
    return this.output;
  }
}

export interface Sandbox {
  readonly address: string;
  /** Starts a process. `distrokv` on its PATH runs the sandbox's program. */
  run(command: readonly string[], env: Readonly<Record<string, string>>): Process;
}

export class Containers implements AsyncDisposable {
  readonly directory: string = temporaryDirectory();
  /** A random network keeps concurrent runs apart. */
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  readonly #hostsFile = path.join(this.directory, 'hosts.json');
  readonly #processes: Process[] = [];
  #sandboxes = 0;

  /** The calling process resolves names as the containers do, so only one instance may exist at a time. */
  constructor() {
    this.setHosts({});
    process.env[HOSTS_VARIABLE] = this.#hostsFile;
    process.once('exit', this.#cleanUp);
  }

  setHosts(hosts: Readonly<Record<string, readonly string[]>>): void {
    replaceFile(this.#hostsFile, JSON.stringify(hosts));
  }

  /** Returns the directory of a volume, which is empty at first. */
  volume(name: string): string {
    const directory = path.join(this.directory, 'volumes', name);
    fs.mkdirSync(directory, { recursive: true });
    return directory;
  }

  /** `mounts` maps a path in the container to a directory. `program` is the `distrokv` script of the image. */
  sandbox(mounts: Readonly<Record<string, string>>, program: string = distrokv): Sandbox {
    const address = `${this.#network}.${++this.#sandboxes}`;
    const root = path.join(this.directory, address);
    fs.mkdirSync(path.join(root, 'bin'), { recursive: true });
    fs.writeFileSync(path.join(root, 'bin/distrokv'), `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`, { mode: 0o755 });
    for (const [target, source] of Object.entries(mounts)) {
      fs.mkdirSync(path.dirname(root + target), { recursive: true });
      fs.symlinkSync(source, root + target);
    }
    const translate = (text: string): string => text.replaceAll('0.0.0.0', address).replace(/(?<=^|[\s="'])\/(?=[a-z])/g, `${root}/`);
    const image = {
      PATH: `${root}/bin:${path.dirname(process.execPath)}:/usr/bin:/bin`,
      TMPDIR: `${root}/tmp`,
      NODE_OPTIONS: `--import=${new URL('resolver.js', import.meta.url).href}`,
      NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? this.volume('compile-cache'),
      AWS_EC2_METADATA_DISABLED: 'true',
      [HOSTS_VARIABLE]: this.#hostsFile,
    };
    return {
      address,
      run: (command, env) => {
        const translated = Object.fromEntries(Object.entries(env).map(([name, value]) => [name, translate(value)]));
        return this.start(command.map(translate), { ...image, ...translated });
      },
    };
  }

  /** Starts a process outside any sandbox. It is killed on disposal. */
  start(command: readonly string[], env: NodeJS.ProcessEnv): Process {
    const started = new Process(command, env);
    this.#processes.push(started);
    return started;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#processes.map((each) => each.kill('SIGKILL')));
    process.off('exit', this.#cleanUp);
    this.#cleanUp();
  }

  /** Also runs if the calling process exits early, for example when a benchmark is interrupted. */
  readonly #cleanUp = (): void => {
    for (const each of this.#processes) void each.kill('SIGKILL');
    delete process.env[HOSTS_VARIABLE];
    fs.rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
  };
}

/** Replaces a file atomically, so that a reader never sees a part of it. */
export function replaceFile(file: string, contents: string | Uint8Array): void {
  fs.writeFileSync(`${file}.new`, contents);
  fs.renameSync(`${file}.new`, file);
}
