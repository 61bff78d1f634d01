// `npm test` and `npm run coverage`.
//
// A run of a tier (test-tiers.mjs) lints, and then runs the tests. Meanwhile, the simulator's tests use whatever CPU time
// is left. The run ends with Node's summary, the simulator's result, the most expensive files and the skipped tests.
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism, devNull, tmpdir } from 'node:os';
import { join } from 'node:path';
import { lint } from './lint.mjs';
import { Failure, run, log } from './processes.mjs';
import { summarizeSkips, unexpectedSkips } from './skip-report.mjs';
import { planBatches, withBatches } from './test-batches.mjs';
import { matches, testSources } from './test-files.mjs';
import { quickPackages, tiers } from './test-tiers.mjs';
import { budgetWarnings, formatTimes, readBudgets, saveTimes, updateBudgets } from './test-times.mjs';

/** The runner's own flags. Every other option goes to `node --test`. */
const FLAGS = ['--quick', '--all', '--soak', '--no-skips', '--cpu', '--update-budgets'];
const PRELOADS = ['./test-resolver.mjs', './test-preload.mjs', '../packages/env/dist/test-support/portable-disk.js'].map(
  (file) => `--import=${import.meta.resolve(file)}`,
);
/** Only a hung test reaches this limit. On a loaded machine, a test can take thirty times as long as on an idle one. */
const TIMEOUT_MS = 3_600_000;

const HELP = `npm test                lint, then run the tests of every package with few seeds, and a real cluster
npm test -- --quick     lint, then run the unit tests of ${quickPackages.join(', ')}
npm test -- NAME…       run the test files whose path contains NAME, such as raft/src/paper
npm test -- --quick NAME…  run the named files as \`npm test\` does, with few cases
npm test -- --all       lint, then run every test as CI does
npm test -- --soak NAME…  run the named files with the further cases of \`npm run soak\`
npm test -- --no-skips  fail if a test is skipped unexpectedly, such as for a missing program
npm test -- --cpu       print the time of every file, instead of the ten most expensive
npm test -- --update-budgets  make the times of this run the budgets in scripts/test-budgets.json
npm test -- --OPTION…   pass an option to \`node --test\`, such as --test-name-pattern='torn tail' or --test-reporter=tap
`;

export async function runTests({ root }, args) {
  const started = performance.now();
  if (args.includes('--help')) {
    process.stdout.write(HELP);
    return;
  }
  isolateFromAws();
  const { tier, names, options, files: selected } = parseArguments(root, args);
  exportTier(tier);
  if (names.length === 0) shareCompileCache();
  let files = selected;
  const failed = [];
  /** The results of the runs of `node --test`. */
  const results = [];
  let simulator;
  // Other options select tests or name a report, which requires a single run.
  if (names.length === 0 && tier !== 'quick' && options.every((option) => option.startsWith('--test-timeout='))) {
    simulator = runInBackground(root, files.filter(isSimulator));
    files = files.filter((file) => !isSimulator(file));
  }
  if (names.length === 0) await lint({ root }).catch((error) => failed.push(error.message));
  const result = await runFiles(options, files, { cwd: root });
  if (result.code !== 0) failed.push('tests');
  results.push(result);
  if (simulator !== undefined) {
    const { code, text } = await simulator;
    if (code !== 0) process.stdout.write(text);
    log(`the simulator's tests: ${code === 0 ? 'passed' : 'FAILED'}`);
    if (code !== 0) failed.push("the simulator's tests");
    results.push(await simulator);
  }
  reportTimes(
    root,
    { args, names },
    results.flatMap(({ times }) => times),
  );
  const skips = results.map((each) => each.skips).join('');
  for (const line of summarizeSkips(skips)) log(line);
  const unexpected = args.includes('--no-skips') ? unexpectedSkips(skips) : [];
  for (const line of unexpected) log(`unexpected skip: ${line}`);
  if (unexpected.length > 0) failed.push('tests were skipped despite --no-skips');
  const seconds = ((performance.now() - started) / 1_000).toFixed(0);
  if (failed.length > 0) throw new Failure(`failed after ${seconds} s: ${failed.join('; ')}`);
  log(`${selected.length} test files passed in ${seconds} s${isSampled(tier) ? '; `npm test -- --all` runs every test' : ''}`);
}

function reportTimes(root, { args, names }, times) {
  const tier = process.env.DISTROKV_TEST_TIER;
  for (const line of formatTimes(times, args.includes('--cpu') ? Infinity : 10)) log(line);
  log(`${saveTimes(root, names.length > 0 ? 'named' : tier, times)} has the time of every file`);
  if (args.includes('--update-budgets')) updateBudgets(root, tier, times);
  else if (tier !== 'soak') for (const line of budgetWarnings(times, readBudgets(root, tier))) log(line);
}

/** Selects tests as `runTests` does, prints the coverage of each source file, and writes coverage/lcov.info. */
export async function runCoverage({ root }, args) {
  isolateFromAws();
  const { tier, options, files } = parseArguments(root, args);
  exportTier(tier);
  mkdirSync(`${root}/coverage`, { recursive: true });
  const coverage = [
    '--experimental-test-coverage',
    '--test-coverage-include=packages/**',
    ...['**/*.test.*', '**/test-support/**', '**/generated/**'].map((glob) => `--test-coverage-exclude=${glob}`),
    ...['--test-reporter=spec', '--test-reporter-destination=stdout'],
    ...['--test-reporter=lcov', '--test-reporter-destination=coverage/lcov.info'],
  ];
  const { code } = await runFiles([...coverage, ...options], files, { cwd: root });
  if (code !== 0) throw new Failure('tests failed');
  log('wrote coverage/lcov.info');
}

export function parseArguments(root, args) {
  if (args.includes('--quick') && args.includes('--all')) throw new Failure('pass either --quick or --all, not both');
  const options = args.filter((arg) => arg.startsWith('-') && !FLAGS.includes(arg));
  const names = args.filter((arg) => !arg.startsWith('-'));
  let tier = names.length > 0 || args.includes('--all') ? 'all' : 'default';
  if (args.includes('--quick')) tier = 'quick';
  if (args.includes('--soak')) tier = 'soak';
  const files = testSources(root)
    .filter((file) => names.length === 0 || names.some((name) => matches(file, name)))
    .filter(tiers[tier === 'quick' && names.length > 0 ? 'default' : tier]);
  const unmatched = names.filter((name) => !files.some((file) => matches(file, name)));
  const candidates = tier === 'quick' ? 'test file that --quick includes' : 'test file';
  if (unmatched.length > 0) throw new Failure(`no ${candidates} has ${unmatched.join(' or ')} in its path`);
  return { tier, names, options, files };
}

const isSampled = (tier) => tier === 'quick' || tier === 'default';

/** Tells the tests how long to run. Randomized and exhaustive tests run few cases with `default`, and the most with `soak`. */
function exportTier(tier) {
  process.env.DISTROKV_TEST_TIER = isSampled(tier) ? 'default' : tier;
}

/**
 * Tests and their child processes must neither use a developer's AWS account nor reach a cloud metadata service, which
 * the AWS SDK queries when it finds no credentials. A profile can name that service explicitly, so profiles are hidden
 * too.
 */
function isolateFromAws() {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
  Object.assign(process.env, { AWS_EC2_METADATA_DISABLED: 'true', AWS_CONFIG_FILE: devNull, AWS_SHARED_CREDENTIALS_FILE: devNull });
}

/**
 * Lets the processes of one run reuse each other's compiled code. The directory is temporary, because many tests run
 * programs from paths that are never used again.
 */
function shareCompileCache() {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-compile-cache-'));
  process.env.NODE_COMPILE_CACHE = directory;
  process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
}

/** Resolves to the result of `run`, with the output of the reporter in skip-report.mjs as `skips`, and with `times`. */
async function runFiles(options, files, runOptions) {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-skips-'));
  const report = join(directory, 'skips');
  const has = (name) => options.some((option) => option.startsWith(`${name}=`));
  // Node pairs reporters and destinations by their order.
  const reporters = [
    ...[`--test-reporter=${import.meta.resolve('./skip-report.mjs')}`, `--test-reporter-destination=${report}`],
    ...(has('--test-reporter') ? ['--enable-source-maps'] : [`--test-reporter=${import.meta.resolve('./source-report.mjs')}`]),
    ...(has('--test-reporter-destination') ? [] : ['--test-reporter-destination=stdout']),
  ];
  try {
    const root = runOptions.cwd;
    const batches = planBatches(root, files, readBudgets(root, process.env.DISTROKV_TEST_TIER));
    const result = await withBatches(root, batches, (paths) =>
      run(process.execPath, testArguments([...reporters, ...options], paths), runOptions),
    );
    return { ...result, skips: readFileSync(report, { encoding: 'utf8', flag: 'a+' }) };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

function testArguments(options, files) {
  // One more than there are cores, because many tests wait for disks and other processes.
  const concurrency = 1 + Math.max(2, availableParallelism());
  const defaults = [`--test-concurrency=${concurrency}`, `--test-timeout=${TIMEOUT_MS}`, ...PRELOADS];
  return ['--test', ...defaults, ...options, ...files];
}

const isSimulator = (file) => file.startsWith('packages/sim/');

/**
 * Tests of real processes spend much of their time waiting, and the simulator's tests need nothing but CPU time. At the
 * lowest priority, they fill those gaps without delaying anything else. On a slow machine, there are no gaps, and one of
 * them waits for the whole run. So they have a time limit of their own.
 */
function runInBackground(root, files) {
  return runFiles([`--test-timeout=${4 * TIMEOUT_MS}`], files, { cwd: root, capture: true, lowPriority: true });
}
