// Measures every table of the README and of docs/performance.md whose code has changed since it was measured.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { fileURLToPath } from 'node:url';
import { WITHOUT_PROSE, digestOf } from '../../scripts/tracked-files.mjs';
import { UsageError, flag } from '../lib/options.mjs';
import { MISSED_TARGET, logProgress } from '../lib/report.mjs';
import { removeResults } from '../lib/results.mjs';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** `fleet` cuts members off only in a network namespace of its own. */
const ISOLATED = ['unshare', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];

/** The benchmarks that the manual shows, with their arguments. */
export const PARTS = {
  'control-plane': [],
  'large-fleet': [],
  fleet: ['--warmup', '20'],
  restart: [],
  'control-plane-soak': [],
  memory: [],
  workloads: ['--warmup', '14', '--seconds', '4', '--only', 'kubernetes,put-4k,get-4k,get-100k,list-aged,fanout,leases,lock'],
  light: ['--only', 'steady,put-leader,put-follower,idle'],
  tenants: ['--nice', '19', '--seconds', '3', '--warmup', '8'],
  honest: [],
  app: ['--only', 'open,connect,indexes'],
  queue: ['--only', 'bullmq', '--scenarios', 'backlog,backlog-warm'],
  migration: [],
};

/** Maps each benchmark that has finished to the digest of the code that it measured. */
const FINISHED = `${ROOT}bench/results/finished.json`;
/** No measurement depends on tests, on the playground or on the number of the version. */
const MEASURED = [
  ...['packages', 'bin', 'bench', 'scripts/package', 'scripts/package.json', ...WITHOUT_PROSE],
  ...['*.test.ts', '*/test-support/*', '*/testdata/*', 'packages/playground'].map((path) => `:!${path}`),
  ...['packages/*/package.json', 'packages/base/src/release.ts'].map((path) => `:!${path}`),
];
/** The packages that only some benchmarks run. */
const USERS = { 'packages/kv': ['app', 'queue', 'honest'], 'packages/sim': ['honest'] };

/** @param {string} name */
function digestFor(name) {
  const unused = Object.entries(USERS).flatMap(([path, users]) => (users.includes(name) ? [] : `:!${path}`));
  return digestOf(ROOT, [...MEASURED, ...unused]);
}

export const description = `Runs each benchmark that the manual shows with --save, and then "report". Commit the source first, and run nothing
else on the machine. It needs root, and everything that those benchmarks need.

It skips each benchmark that has finished on the same code, whatever else has been committed since. So if it is
interrupted or a benchmark fails, the same command goes on with the rest.`;

export const options = {
  list: flag('print the benchmarks, their commands and which have finished, and run nothing'),
};

export function run({ list }) {
  const digests = Object.fromEntries(Object.keys(PARTS).map((name) => [name, digestFor(name)]));
  if (Object.values(digests).includes(undefined) && !list)
    throw new UsageError('the source has uncommitted changes; commit them, so that the figures belong to a commit');
  const finished = fs.existsSync(FINISHED) ? JSON.parse(fs.readFileSync(FINISHED, 'utf8')) : {};
  const saveFinished = () => fs.writeFileSync(FINISHED, `${JSON.stringify(finished, undefined, 2)}\n`);
  const failed = [];
  for (const [name, args] of Object.entries(PARTS)) {
    const isFinished = name in finished && finished[name] === digests[name];
    const line = `${isFinished ? 'finished' : 'to do   '}  ${['npm run bench --', name, ...args].join(' ')}`;
    if (list) console.log(line);
    else logProgress(line);
    if (list || isFinished) continue;
    delete finished[name];
    saveFinished();
    removeResults(name);
    if (bench(name, [...args, '--save'])) {
      finished[name] = digests[name];
      saveFinished();
    } else failed.push(name);
  }
  if (list) return;
  if (failed.length > 0) logProgress(`these benchmarks failed, and the same command repeats them: ${failed.join(', ')}`);
  if (failed.length > 0 || !bench('report', [])) process.exitCode = 1;
}

/** Returns whether the benchmark has measured everything, whether or not it met its own targets. */
function bench(name, args) {
  const [program, ...rest] = [...(name === 'fleet' ? ISOLATED : []), process.execPath, `${ROOT}bench/main.mjs`, name, ...args];
  const { status, error } = spawnSync(program, rest, { stdio: 'inherit' });
  if (error) throw error;
  if (status === null || status > 128) throw new UsageError(`${name} was interrupted; the same command resumes the run`);
  return status === 0 || status === MISSED_TARGET;
}
