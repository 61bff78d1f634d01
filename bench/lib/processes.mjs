// Child processes and temporary directories. Both are cleaned up when the benchmark exits, even after a failure or
// Ctrl-C.
import { fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { waitFor } from './async.mjs';

/** How long a process may take to shut down before it is killed. */
const STOP_TIMEOUT_MS = 30_000;

const children = new Set();
const directories = new Set();

process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
  for (const path of directories) removeDirectory(path);
});

function removeDirectory(path) {
  // A process that was just killed may still create a file.
  fs.rmSync(path, { recursive: true, force: true, maxRetries: 3 });
  directories.delete(path);
}

/** Creates a directory that is removed on disposal, or on exit at the latest. */
export function temporaryDirectory(parent = os.tmpdir()) {
  const path = fs.mkdtempSync(join(parent, 'distrokv-bench-'));
  directories.add(path);
  return { path, [Symbol.dispose]: () => removeDirectory(path) };
}

/** Resolves when the process has ended or has failed to start, with a description of which. */
function track(child) {
  children.add(child);
  return once(child, 'close')
    .then(
      ([code, signal]) => (signal === null ? `exited with code ${code}` : `was killed by ${signal}`),
      (error) => `could not be started (${error.message})`,
    )
    .finally(() => children.delete(child));
}

/**
 * Starts a program with its stdout and stderr in `logFile`. Disposal kills it.
 *
 * @param {string[]} command
 * @param {string} logFile
 * @param {Record<string, string>} [env]
 * @param {number} [gid]
 */
export function startProcess([program, ...args], logFile, env = {}, gid) {
  const log = fs.openSync(logFile, 'w');
  const child = spawn(program, args, { stdio: ['ignore', log, log], env: { ...process.env, ...env }, gid });
  fs.closeSync(log);
  const exited = track(child);
  const output = () => fs.readFileSync(logFile, 'utf8');

  async function assertRunning() {
    if (!children.has(child)) throw new Error(`${program} ${await exited}\narguments: ${args.join(' ')}\n${output().slice(-2000)}`);
  }

  /** Like `waitFor`, but fails at once if the process ends. */
  const waitWhileRunning = (what, condition, options) => waitFor(what, () => assertRunning().then(condition), options);

  async function stop(signal = 'SIGTERM') {
    child.kill(signal);
    const timer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await exited;
    clearTimeout(timer);
  }

  return {
    pid: child.pid,
    exited,
    output,
    assertRunning,
    waitWhileRunning,
    waitForOutput: (text) => waitWhileRunning(`"${text}" in ${logFile}`, () => output().includes(text)),
    stop,
    [Symbol.asyncDispose]: () => stop('SIGKILL'),
  };
}

/**
 * Runs a program and yields the lines of its stdout. Throws if it fails, and kills it if the caller stops early.
 *
 * @param {string[]} command
 */
export async function* outputLines([program, ...args]) {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = track(child);
  try {
    yield* createInterface({ input: child.stdout });
    const ending = await exited;
    if (child.exitCode !== 0) throw new Error(`${program} ${ending}`);
  } finally {
    child.kill('SIGKILL');
  }
}

/**
 * Runs the module at `url` in new network, mount and PID namespaces, and yields the lines of JSON that it prints. Its
 * argument is `job` with a temporary `directory`, as JSON. When it ends, the kernel ends its processes and removes its
 * devices and mounts.
 *
 * @param {URL} url
 * @param {object} job
 */
export async function* runIsolated(url, job) {
  using directory = temporaryDirectory();
  const unshare = ['unshare', '--net', '--pid', '--mount-proc', '--kill-child'];
  const argument = JSON.stringify({ ...job, directory: directory.path });
  for await (const line of outputLines([...unshare, process.execPath, fileURLToPath(url), argument])) yield JSON.parse(line);
}

/**
 * Starts a program that answers on stdout, one line at a time. Disposal kills it.
 *
 * @param {string[]} command
 */
export function startDialog([program, ...args]) {
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const exited = track(child);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  // `nextLine` reports that the program has ended.
  child.stdin.on('error', () => {});
  return {
    send: (line) => void child.stdin.write(`${line}\n`),
    async nextLine() {
      const { done, value } = await lines.next();
      if (done) throw new Error(`${program} ${await exited}`);
      return value;
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL');
      await exited;
    },
  };
}

/** Converts `{ name: 'n1' }` to `['--name=n1']`, and omits undefined values. */
export const toFlags = (values) => Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : [`--${name}=${value}`]));

/** Runs a job in a new Node process and resolves with its result. The module at `url` must call `handleJob`. */
export async function runJob(url, job) {
  const child = fork(url, { execArgv: [], serialization: 'advanced' });
  let response;
  child.once('message', (message) => (response = message));
  child.send(job);
  const ending = await track(child);
  if (response === undefined) throw new Error(`${url} ${ending}`);
  if (response.error !== undefined) throw new Error(response.error);
  return response.result;
}

/** The child's side of `runJob`: passes the job to `handler` and sends back its result or error. */
export function handleJob(handler) {
  const respond = (response) => process.send(response, () => process.exit());
  process.once('message', (job) => {
    handler(job).then(
      (result) => respond({ result }),
      (error) => respond({ error: error.stack }),
    );
  });
}
