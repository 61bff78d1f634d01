// What the guest's trials share on the host: paths, the log, and child processes.
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { blocksOf } from '../../tests/dist/support/manual.js';

export const root = fileURLToPath(new URL('../..', import.meta.url));
export const cache = join(process.env.XDG_CACHE_HOME || join(os.homedir(), '.cache'), 'distrokv-guest');
/** Holds the logs and the disk of the current trial. Outside a trial, it is the parent of these directories. */
export const work = join(cache, 'run', process.env.GUEST_TRIAL ?? '');

/** Only a hang reaches this deadline, even under emulation. */
const HANG_MS = 1_800_000;
/** The image's build is the longest command. */
const LONGEST_COMMAND_MS = 4 * HANG_MS;

/** @param {string} file A path in the repository. */
export const read = (file) => fs.readFileSync(join(root, file), 'utf8');

/**
 * Runs a program, logs its output, and resolves to its standard output. Rejects if it fails.
 *
 * @param {string[]} command
 * @param {string | Uint8Array} [input]
 * @returns {Promise<string>}
 */
export function exec([program, ...args], input = '') {
  const log = (text) => fs.appendFileSync(join(work, 'commands.log'), text);
  log(`\n${new Date().toISOString()} ${program}: ${args.at(-1)}\n`);
  const child = spawn(program, args, { cwd: work, timeout: LONGEST_COMMAND_MS });
  let [stdout, output] = ['', ''];
  child.stdout.setEncoding('utf8').on('data', (text) => (stdout += text));
  for (const stream of [child.stdout, child.stderr.setEncoding('utf8')]) stream.on('data', log).on('data', (text) => (output += text));
  // A program that exits without reading its input reports its own failure.
  child.stdin.on('error', () => {}).end(input);
  return new Promise((resolve, reject) => {
    child.on('error', reject).on('close', (code, signal) => {
      if (code === 0) resolve(stdout.trim());
      else reject(new Error(`${args.at(-1)}\nexited with ${code ?? signal}: ${output.slice(-2000)}`));
    });
  });
}

/** @type {(script: string, input?: string | Uint8Array) => Promise<string>} */
export const sh = (script, input) => exec(['bash', '-euo', 'pipefail', '-c', script], input);

/**
 * Starts a program that runs until it is killed, with a log file of its own.
 *
 * @param {string} name
 * @param {string[]} command
 */
export function start(name, [program, ...args]) {
  const log = fs.openSync(join(work, `${name}.log`), 'a');
  const child = spawn(program, args, { cwd: work, stdio: ['ignore', log, log] });
  fs.closeSync(log);
  const exited = new Promise((resolve) => child.on('exit', resolve));
  const kill = () => {
    child.kill('SIGKILL');
    return exited;
  };
  return { exited, kill };
}

/**
 * Calls `condition` until it neither throws nor returns false. It pauses for long, to leave the CPU to the guest.
 *
 * @param {string} what Completes the sentence "timed out waiting until …".
 * @param {() => Promise<unknown>} condition
 */
export async function until(what, condition) {
  let cause;
  for (const startMs = performance.now(); performance.now() - startMs < HANG_MS; await sleep(3000)) {
    try {
      if ((await condition()) !== false) return;
    } catch (error) {
      if (error.message !== cause?.message) fs.appendFileSync(join(work, 'commands.log'), `\nwaiting until ${what}: ${error.message}\n`);
      cause = error;
    }
  }
  throw new Error(`timed out waiting until ${what}: ${cause?.message ?? 'it stayed false'}`);
}

/**
 * Returns the code blocks under a heading of a page in docs/operations/.
 *
 * @type {(page: string, heading: string, language?: string) => string[]}
 */
export const manual = (page, heading, language) => blocksOf(`operations/${page}`, heading, language);
