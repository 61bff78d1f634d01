// The data of the `breadth` benchmark, and the small tools that all of its stores share.
import { execFileSync } from 'node:child_process';

/** @import { Call, Pairs } from './types.js' */

const BATCH = 1000;
/** A prime, so that a load writes every key once, in no order. */
const STRIDE = 7919;

/** @type {<T>(count: number, make: (i: number) => T) => T[]} */
export const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));
/** @param {number} limit */
export const below = (limit) => Math.floor(Math.random() * limit);
/** @param {number} i */
export const key = (i) => String(i).padStart(8, '0');

/** @param {number} i */
export const record = (i) => ({
  name: `user ${i}`,
  email: `user${i}@example.com`,
  team: i % 100,
  balance: 100,
  note: Math.random().toString(36).repeat(18),
});

/**
 * Makes `count` calls, of which `callers` are in flight.
 *
 * @type {(count: number, callers: number, call: Call) => Promise<void>}
 */
export async function repeat(count, callers, call) {
  let next = 0;
  const caller = async () => {
    while (next < count) await call(next++);
  };
  await Promise.all(times(callers, caller));
}

/** @type {(setMany: (pairs: Pairs) => unknown, count: number) => Promise<void>} */
export async function load(setMany, count) {
  for (let first = 0; first < count; first += BATCH)
    await setMany(times(BATCH, (i) => ((first + i) * STRIDE) % count).map((i) => [key(i), record(i)]));
}

/** @type {(program: string, ...args: string[]) => void} */
export const runCommand = (program, ...args) => void execFileSync(program, args, { stdio: ['ignore', 'ignore', 'pipe'] });

/**
 * Runs a module in a new process.
 *
 * @param {string} code
 */
export const runProgram = (code) => runCommand(process.execPath, '--no-warnings', '--input-type=module', '-e', `${code}; process.exit()`);
