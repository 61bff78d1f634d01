// Measures the tables of the README, of docs/performance.md and of bench/results/README.md again.
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { UsageError, flag, list } from '../lib/options.mjs';
import { MISSED_TARGET, logProgress } from '../lib/report.mjs';
import { removeResults } from '../lib/results.mjs';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** The benchmarks that the manual shows, with their arguments. */
export const PARTS = {
  'control-plane': ['--endpoints', 'all'],
  'large-fleet': [],
  restart: [],
  memory: [],
  app: ['--only', 'open,rest,blocking,periodic,connect,batching,indexes'],
  queue: ['--only', 'bullmq', '--scenarios', 'backlog,backlog-warm'],
  migration: [],
  large: [],
  breadth: [],
};

export const description = `Runs each benchmark that the manual shows with --save, and then "report". Commit the source first, and run nothing
else on the machine. It needs root, and everything that those benchmarks need.`;

export const options = {
  only: list('benchmarks', Object.keys(PARTS)),
  list: flag('print the commands of the benchmarks, and run nothing'),
};

export function run({ only, list: onlyLists }) {
  const failed = [];
  for (const name of only) {
    const command = ['npm run bench --', name, ...PARTS[name]].join(' ');
    if (onlyLists) {
      console.log(command);
      continue;
    }
    logProgress(command);
    removeResults(name);
    if (!bench(name, [...PARTS[name], '--save'])) failed.push(name);
  }
  if (onlyLists) return;
  if (failed.length > 0) logProgress(`some benchmarks failed; repeat them with --only ${failed.join(',')}`);
  if (failed.length > 0 || !bench('report', [])) process.exitCode = 1;
}

/** Returns whether the benchmark has measured everything, whether or not it met its own targets. */
function bench(name, args) {
  const { status, error } = spawnSync(process.execPath, [`${ROOT}bench/main.mjs`, name, ...args], { stdio: 'inherit' });
  if (error) throw error;
  if (status === null || status > 128)
    throw new UsageError(`${name} was interrupted; name it and the remaining benchmarks in --only to go on`);
  return status === 0 || status === MISSED_TARGET;
}
