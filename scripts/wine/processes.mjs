// Child processes for trial.mjs: the `distrokv` command and cluster members.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { createServer } from 'node:net';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const PROGRAM = resolve('node_modules/distrokv/bin/distrokv.mjs');
const TIMEOUT_MS = 600_000;
const running = new Set();
process.on('exit', () => running.forEach((child) => child.kill('SIGKILL')));

/** Starts Node with its output appended to `logFile`. */
export function startNode(args, logFile) {
  const log = fs.openSync(logFile, 'a');
  const child = spawn(process.execPath, args, { stdio: ['ignore', log, log] });
  fs.closeSync(log);
  running.add(child);
  const exited = once(child, 'exit').finally(() => running.delete(child));
  const kill = async () => {
    child.kill('SIGKILL');
    await exited;
  };
  return { pid: child.pid, exited, kill };
}

/** Runs a `distrokv` command, which must succeed, and returns its output. */
export async function distrokv(...args) {
  fs.rmSync('command.log', { force: true });
  const [code] = await startNode([PROGRAM, ...args], 'command.log').exited;
  const output = fs.readFileSync('command.log', 'utf8');
  assert.equal(code, 0, `distrokv ${args.join(' ')}: ${output}`);
  return output;
}

export async function waitFor(what, condition) {
  const deadline = Date.now() + TIMEOUT_MS;
  while (!(await condition())) {
    assert.ok(Date.now() < deadline, `timed out waiting for ${what}`);
    await sleep(100);
  }
}

export async function freeUrl() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await new Promise((done) => server.close(done));
  return `http://127.0.0.1:${port}`;
}

export class Member {
  #process;

  constructor(name, url, peerUrl) {
    Object.assign(this, { name, url, peerUrl, directory: resolve(name), logFile: `${name}.log` });
  }

  get log() {
    return fs.existsSync(this.logFile) ? fs.readFileSync(this.logFile, 'utf8') : '';
  }

  /** Resolves when the member serves clients. */
  async start(flags) {
    const logOffset = this.log.length;
    const baseFlags = [
      '--name',
      this.name,
      '--data-dir',
      this.directory,
      '--listen-client-urls',
      this.url,
      '--listen-peer-urls',
      this.peerUrl,
    ];
    this.#process = startNode([PROGRAM, 'server', ...baseFlags, ...flags], this.logFile);
    let hasExited = false;
    void this.#process.exited.then(() => (hasExited = true));
    await waitFor(`${this.name} to start`, () => hasExited || this.log.includes('ready to serve', logOffset));
    assert.ok(!hasExited, this.log.slice(logOffset));
  }

  kill() {
    return this.#process.kill();
  }

  /** The hash of the member's key-value history. */
  async hash() {
    const output = await distrokv('--endpoints', this.url, '--command-timeout', '120s', 'endpoint', 'hashkv');
    const [, hash] = /, (\d+)/.exec(output) ?? assert.fail(output);
    return hash;
  }
}
