// Runs child processes transparently: they share this process's terminal and receive its signals, and their exit status
// can become its own.
import { spawn } from 'node:child_process';
import { constants, setPriority } from 'node:os';
import { onNpmExit } from './npm-watch.mjs';

/** An expected failure. run.mjs prints its message without a stack trace. */
export class Failure extends Error {
  expected = true;
}

/**
 * Runs a command and resolves to its exit code, signal and captured output.
 *
 * - With `stopsWithParent`, the child receives SIGTERM when npm exits. It also gets an IPC channel, which closes when
 *   this process exits, even after SIGKILL.
 * - With `capture`, its output is returned as `text` instead of being printed.
 * - With `lowPriority`, the child and its descendants get only the CPU time that other processes leave.
 *
 * @param {string} command
 * @param {string[]} args
 * @param {{ cwd?: string, env?: Record<string, string | undefined>, stopsWithParent?: boolean, capture?: boolean, lowPriority?: boolean,
 *   shell?: boolean }} [options]
 * @returns {Promise<{ code: number | null, signal: string | null, text: string }>}
 */
export function run(command, args, { cwd, env, stopsWithParent = false, capture = false, lowPriority = false, shell = false } = {}) {
  const output = capture ? 'pipe' : 'inherit';
  const child = spawn(command, args, { cwd, env, shell, stdio: ['inherit', output, output, ...(stopsWithParent ? ['ipc'] : [])] });
  if (lowPriority && child.pid !== undefined) setPriority(child.pid, constants.priority.PRIORITY_LOW);
  const forward = (signal) => {
    // On a terminal, Ctrl-C already reaches the whole foreground process group, including the child.
    if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal);
  };
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];
  for (const signal of signals) process.on(signal, forward);
  if (stopsWithParent) onNpmExit(() => child.kill('SIGTERM'));
  let text = '';
  for (const stream of [child.stdout, child.stderr]) stream?.setEncoding('utf8').on('data', (data) => (text += data));
  return new Promise((resolve, reject) => {
    child.on('error', (error) => reject(new Failure(`cannot run ${command}: ${error.message}`)));
    child.on('close', (code, signal) => {
      for (const each of signals) process.off(each, forward);
      resolve({ code, signal, text });
    });
  });
}

/** Makes this process end with the exit code or signal of a child. */
export function propagateExit({ code, signal }) {
  if (signal !== null) process.kill(process.pid, signal);
  else process.exitCode = code;
}

/** Throws a `Failure` if the child failed. If a signal killed the child, raises the same signal in this process. */
export function mustSucceed({ code, signal }, what) {
  if (signal !== null) process.kill(process.pid, signal);
  if (code !== 0) throw new Failure(`${what} failed (see above)`);
}

export function log(line) {
  process.stderr.write(`> ${line}\n`);
}
