// A user's project in a temporary directory: the frameworks of frameworks/package.json, the packed package, the Next.js
// example, and the compiled files of programs/.
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { cacheKey, copyFromCache } from '../support/cache.ts';
import { freePorts, repository, temporaryDirectory } from '../support/cluster.ts';
import { linkPeers, npm, packedPackage } from '../support/package.ts';
import { waitUntil } from '../support/wait.ts';

/** A program and its arguments. */
export type Command = readonly [program: string, ...args: string[]];

export interface Output {
  readonly stdout: string;
  readonly stderr: string;
}

export interface WebServer {
  readonly url: string;
  /** Everything that it has printed so far. */
  output(): string;
  /** Kills its processes, as a crash would. */
  kill(): Promise<void>;
}

/** These variables keep the tools from sending telemetry and from checking for updates. */
const OFFLINE = { NEXT_TELEMETRY_DISABLED: '1', DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };

export class Project {
  readonly #temporary = temporaryDirectory();
  readonly #root = path.join(this.#temporary, 'project');

  /** Needs npm's registry, unless an earlier run has cached the frameworks. */
  install(): void {
    const isSource = (file: string): boolean => !/^(node_modules|\.next|data|package(-lock)?\.json)$/.test(path.basename(file));
    fs.cpSync(path.join(repository, 'examples/next'), this.#root, { recursive: true, filter: isSource });
    fs.cpSync(new URL('programs', import.meta.url), this.path('programs'), { recursive: true });
    const frameworks = path.join(repository, 'tests/hosts/frameworks');
    const manifests = ['package.json', 'package-lock.json'].map((file) => path.join(frameworks, file));
    copyFromCache(cacheKey('frameworks', manifests), this.#root, (directory) => {
      fs.cpSync(frameworks, directory, { recursive: true });
      npm(directory, 'ci', '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund');
    });
    // `npm install` would inspect all the frameworks again, and write to files that belong to the cache.
    fs.mkdirSync(this.path('node_modules/distrokv'));
    execFileSync('tar', ['-xzf', packedPackage(), '--strip-components=1', '-C', this.path('node_modules/distrokv')]);
    linkPeers(this.#root);
  }

  remove(): void {
    fs.rmSync(this.#temporary, { recursive: true, maxRetries: 3 });
  }

  path(file: string): string {
    return path.join(this.#root, file);
  }

  /** Creates a directory from which the project's node_modules cannot be reached. */
  directoryOutside(): string {
    return fs.mkdtempSync(path.join(this.#temporary, 'outside-'));
  }

  write(file: string, text: string): void {
    fs.mkdirSync(path.dirname(this.path(file)), { recursive: true });
    fs.writeFileSync(this.path(file), text);
  }

  /** Rejects unless the command succeeds. */
  run(t: TestContext, [program, ...args]: Command, env: NodeJS.ProcessEnv = {}): Promise<Output> {
    return promisify(execFile)(program, args, { cwd: this.#root, env: { ...process.env, ...OFFLINE, ...env }, signal: t.signal });
  }

  /** Starts a web server that listens on the port in `PORT`, and waits until it responds. It is killed when the test ends. */
  async serve(t: TestContext, [program, ...args]: Command, env: NodeJS.ProcessEnv = {}): Promise<WebServer> {
    const [port] = await freePorts(1);
    const variables = { ...process.env, ...OFFLINE, HOSTNAME: '127.0.0.1', PORT: String(port), ...env };
    // The server gets its own process group, because `next dev` forks.
    const child = spawn(program, args, { cwd: this.#root, env: variables, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    let isRunning = true;
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text: string) => (output += text));
    const closed = once(child, 'close').then(() => void (isRunning = false));
    const kill = async (): Promise<void> => {
      if (isRunning && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
      await closed;
    };
    t.after(kill);
    const url = `http://127.0.0.1:${port}`;
    await waitUntil(`${url} responds`, () => {
      if (!isRunning) throw new Error(`the server exited:\n${output}`);
      return fetch(`${url}/notes/none`).catch(() => undefined);
    });
    return { url, output: () => output, kill };
  }
}
