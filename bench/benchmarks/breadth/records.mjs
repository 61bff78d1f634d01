// The data of the `breadth` benchmark, and the small tools that all of its stores share.
import { execFileSync } from 'node:child_process';

const BATCH = 1000;
/** A prime, so that a load writes every key once, in no order. */
const STRIDE = 7919;

export const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));
export const below = (limit) => Math.floor(Math.random() * limit);
export const key = (i) => String(i).padStart(8, '0');

export const record = (i) => ({
  name: `user ${i}`,
  email: `user${i}@example.com`,
  team: i % 100,
  balance: 100,
  note: Math.random().toString(36).repeat(18),
});

/** Makes `count` calls, of which `callers` are in flight. */
export async function repeat(count, callers, call) {
  let next = 0;
  const caller = async () => {
    while (next < count) await call(next++);
  };
  await Promise.all(times(callers, caller));
}

export async function load(setMany, count) {
  for (let first = 0; first < count; first += BATCH)
    await setMany(times(BATCH, (i) => ((first + i) * STRIDE) % count).map((i) => [key(i), record(i)]));
}

export const runCommand = (program, ...args) => void execFileSync(program, args, { stdio: ['ignore', 'ignore', 'pipe'] });

/** Runs a module in a new process. */
export const runProgram = (code) => runCommand(process.execPath, '--no-warnings', '--input-type=module', '-e', `${code}; process.exit()`);
