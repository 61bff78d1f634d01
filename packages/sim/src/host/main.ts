// The entry point of `npm run sim`. It replays one seed, or runs a campaign of many seeds, the mutation tests or a sweep.
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { type WorkerRequest, runCampaign } from './campaign.ts';
import { MISSED_MUTATIONS } from './ci-seeds.ts';
import { runLeakSweep } from './leak-runner.ts';
import { mutations } from './mutations.ts';
import { type MutationResult, ciRuns, consecutiveRuns, isApplicable, runMutations } from './mutation-runner.ts';
import type { Mutation } from './mutation-types.ts';
import { preloadServer } from './preload.ts';
import { runSweep } from './sweep-runner.ts';
import { OPERATOR_ERROR_KINDS } from '../operator-error-plan.ts';
import type { OperatorErrorKind } from '../faults.ts';
import { SCENARIO_NAMES, type ScenarioName, runScenario, scenarioOf } from '../scenarios/run.ts';
import { FEATURE_NAMES, type FeatureName } from '../features/names.ts';
import { shrinkPlan } from '../shrink.ts';
import { drawPlan } from '../plan.ts';
import { hashOf } from '../random-choice.ts';
import {
  describeFailure,
  describeGaps,
  describePlan,
  describeMutationResult,
  describeSchedule,
  describeSummary,
  mutationTable,
  progress,
  timeline,
} from '../report.ts';
import { recordingFileOf } from '../recording/file.ts';
import { runPlan } from '../run.ts';
import { knownFailureOf } from '../sweep/known-failures.ts';
import type { CellResult } from '../sweep/sweep.ts';

const HELP = `Deterministic simulator: runs clusters of the real server on simulated clocks, disks and networks, with faults
drawn from a seed.

Usage:
  npm run sim -- --seed N        replay one seed and print its plan, timeline and verdict; a failure is shrunk first
  npm run sim -- --seeds N       run a campaign of N seeds on all cores
  npm run sim -- --mutations N   apply each known bug to a copy of the code, and run up to N seeds until it is detected
  npm run sim -- --mutations ci  check that CI's seeds miss only the bugs that ci-seeds.ts lists; --seeds N tries only N for each
  npm run sim -- --sweep TEXT    run the sweep of calls against failures: "all", or the cells whose names start with TEXT
  npm run sim -- --leaks TEXT    run the leak sweep: "all", "sample", or the calls whose names start with TEXT

Options:
  --from N               first seed of a campaign or mutation test, or the seed of a sweep (default 1)
  --seconds N            simulated duration of the fault phase (default 30)
  --part I/N             run only the Ith of N equal parts of the sweep's cells (default 1/1)
  --repeat N             repetitions of each call and ending in the leak sweep (default 10)
  --members N            size of the leak sweep's cluster (default 1)
  --bug TEXT             test only the mutations whose name contains TEXT
  --operator-errors A,B  inject only these kinds of operator error
  --features A,B         run only plans, with exactly these features, or with "all" or "none"
  --full-stack           run only each seed's full-stack scenario, not its plan
  --scenario NAME        run only this full-stack scenario, for every seed
  --workers N            number of worker threads (default: one per core)
  --stop                 stop a campaign at the first failure
  --messages             include the messages between members in the timeline
  --no-shrink            do not shrink a failing plan
  --record               write a recording that the playground can display
  --quiet                print only the plan and the verdict

Aliases: --planted (--mutations), --accidents (--operator-errors), --whole (--no-shrink), --film (--record).

Exit status: 0 on success, 1 if a seed or a cell failed or a mutation survived or could not be applied, 2 for invalid arguments.`;

/** `index` counts from 1. */
interface Part {
  readonly index: number;
  readonly count: number;
}

interface Arguments {
  readonly seed: number | undefined;
  readonly seeds: number | undefined;
  readonly seedsPerMutation: number | 'ci' | undefined;
  readonly sweep: string | undefined;
  readonly part: Part;
  readonly leaks: string | undefined;
  readonly repetitions: number;
  readonly members: number;
  readonly bug: string;
  readonly from: number;
  readonly seconds: number;
  readonly operatorErrors: readonly OperatorErrorKind[] | undefined;
  readonly features: readonly FeatureName[] | undefined;
  readonly fullStack: boolean;
  readonly scenario: ScenarioName | undefined;
  readonly workers: number;
  readonly stop: boolean;
  readonly messages: boolean;
  readonly noShrink: boolean;
  readonly quiet: boolean;
  readonly record: boolean;
}

/** One leaked object usually retains many others. */
const MAX_PRINTED_FINDINGS = 40;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

async function replay(seed: number, options: Arguments): Promise<boolean> {
  await preloadServer();
  if (options.features) return await replayPlan(seed, options);
  return (options.fullStack || (await replayPlan(seed, options))) && (await replayScenario(seed, options));
}

async function replayScenario(seed: number, { fullStack, scenario = scenarioOf(seed), quiet, messages }: Arguments): Promise<boolean> {
  if (scenario === undefined) {
    if (fullStack) print(`seed ${seed} has no full-stack scenario`);
    return true;
  }
  print(`${fullStack ? '' : '\n'}seed ${seed}: full-stack scenario ${scenario}`);
  const { violation, lines, hash } = await runScenario(scenario, seed, true);
  if (!quiet) print(`\ntimeline\n${timeline(lines, messages)}`);
  print(`\n${violation ? `FAILED  ${violation.message}` : 'passed'}  (hash ${hash})`);
  return violation === undefined;
}

async function replayPlan(
  seed: number,
  { seconds, operatorErrors, features, messages, noShrink, quiet, record }: Arguments,
): Promise<boolean> {
  let plan = drawPlan(seed, seconds * 1000, operatorErrors, features);
  print(describePlan(plan));
  let report = await runPlan(plan, { keepsLines: true });
  const { violation } = report;
  if (violation && !noShrink) {
    const showsProgress = process.stderr.isTTY;
    const onRun = (runs: number): void => void (showsProgress && process.stderr.write(`\rshrinking: ${runs} runs`));
    const { plan: shrunk, runs } = await shrinkPlan(plan, violation.judge, { onRun });
    if (showsProgress) process.stderr.write('\r\x1b[K');
    plan = shrunk;
    report = await runPlan(plan, { keepsLines: true });
    print(`\nshrunk in ${runs} runs to\n${describePlan(plan)}\n\nschedule\n${describeSchedule(plan)}`);
  }
  if (!quiet) print(`\ntimeline\n${timeline(report.lines, messages)}`);
  if (!report.violation) print(`\n${describeGaps(report)}`);
  print(`\n${report.violation ? `FAILED  ${report.violation.message}` : 'passed'}  (${report.events} events, hash ${report.hash})`);
  if (record) {
    const file = `seed-${seed}.film.json`;
    writeFileSync(file, JSON.stringify(await recordingFileOf(plan, report.hash)));
    print(`recording written to ${file}; view it with: npm run playground -- --film ${file}`);
  }
  return report.violation === undefined;
}

async function campaign(
  seeds: number,
  { from, seconds, operatorErrors, features, fullStack, scenario, workers, stop }: Arguments,
): Promise<boolean> {
  const stopping = new AbortController();
  process.once('SIGINT', () => stopping.abort());
  const isTerminal = process.stderr.isTTY;
  const every = isTerminal ? 1 : Math.max(1, Math.floor(seeds / 20));
  const summary = await runCampaign({
    from,
    seeds,
    workers,
    durationMs: seconds * 1000,
    operatorErrors,
    features,
    isFullStackOnly: fullStack,
    scenario,
    stopsAtFailure: stop,
    signal: stopping.signal,
    onReport(report, totals) {
      if (report.violation !== undefined) process.stderr.write(`${isTerminal ? '\r\x1b[K' : ''}${describeFailure(report)}\n`);
      if (totals.seeds % every === 0)
        process.stderr.write(`${isTerminal ? '\r\x1b[K' : ''}${progress(totals, seeds)}${isTerminal ? '' : '\n'}`);
    },
  });
  if (isTerminal) process.stderr.write('\r\x1b[K');
  print(describeSummary(summary));
  return summary.failures.length === 0;
}

async function runMutationTests(maxSeeds: number | 'ci', { from, seeds: maxCiSeeds, seconds, workers, bug }: Arguments): Promise<boolean> {
  const selected = mutations.filter(({ name }) => name.includes(bug));
  const stale = selected.filter((each) => !isApplicable(each));
  for (const { name, file } of stale)
    process.stderr.write(`cannot apply mutation: ${name} (its snippet must occur exactly once in ${file})\n`);
  const onResult = (result: MutationResult): void => void process.stderr.write(`${describeMutationResult(result)}\n`);
  const applicable = selected.filter((each) => !stale.includes(each));
  const runsOf = (mutation: Mutation): Iterable<WorkerRequest> =>
    maxSeeds === 'ci' ? ciRuns(mutation).slice(0, maxCiSeeds) : consecutiveRuns(mutation, from, maxSeeds, seconds * 1000);
  const results = await runMutations(applicable, { runsOf, workers, onResult });
  print(mutationTable(results));
  const missed = results.filter(({ seeds }) => seeds === undefined).map(({ mutation }) => mutation.name);
  if (maxSeeds !== 'ci') return missed.length === 0 && stale.length === 0;
  print(`CI's seeds detect ${results.length - missed.length} of ${selected.length} mutations`);
  const unlisted = missed.filter((name) => !MISSED_MUTATIONS.includes(name));
  for (const name of unlisted) print(`FAILED  newly missed: ${name}; find a seed for ci-seeds.ts with --mutations 500 --bug "${name}"`);
  for (const { name } of applicable)
    if (MISSED_MUTATIONS.includes(name) && !missed.includes(name))
      print(`now detected: ${name}; remove it from MISSED_MUTATIONS in ci-seeds.ts`);
  return unlisted.length === 0 && stale.length === 0;
}

async function runSweepCells(text: string, { from: seed, part }: Arguments): Promise<boolean> {
  const includes = (name: string): boolean => hashOf(name, seed) % part.count === part.index - 1;
  const onResult = (result: CellResult): void => {
    const known = knownFailureOf(result);
    if (known !== undefined) print(`KNOWN   ${result.name}: ${known.reason}`);
    else if (result.violation !== undefined) print(`FAILED  ${result.name}: ${result.violation}`);
  };
  const { cells, omitted, missed, failed } = await runSweep({ seed, prefix: text === 'all' ? '' : text, includes }, onResult);
  print(`${cells} cells of the sweep with seed ${seed}, ${failed} failed`);
  if (omitted > 0) print(`this sample is ${((100 * cells) / (cells + omitted)).toFixed(1)} % of ${cells + omitted} cells`);
  if (missed > 0) print(`in ${missed} cells, the calls ended before the failure could strike`);
  return failed === 0 && cells > missed;
}

async function findLeaks(text: string, { from: seed, members, repetitions }: Arguments): Promise<boolean> {
  const only = text === 'all' || text === 'sample' ? '' : text;
  const { subjects, cells, calls, findings } = await runLeakSweep({ seed, members, repetitions, only, isSample: text === 'sample' });
  for (const finding of findings.slice(0, MAX_PRINTED_FINDINGS)) print(`FAILED  ${finding}`);
  print(`${calls} calls in ${cells} cells of ${subjects} subjects with seed ${seed}, ${findings.length} findings`);
  return findings.length === 0 && cells > 0;
}

function parse(): Arguments | 'help' {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string' },
      seeds: { type: 'string' },
      mutations: { type: 'string' },
      sweep: { type: 'string' },
      part: { type: 'string', default: '1/1' },
      leaks: { type: 'string' },
      repeat: { type: 'string', default: '10' },
      members: { type: 'string', default: '1' },
      bug: { type: 'string', default: '' },
      from: { type: 'string', default: '1' },
      seconds: { type: 'string', default: '30' },
      'operator-errors': { type: 'string' },
      'full-stack': { type: 'boolean', default: false },
      features: { type: 'string' },
      scenario: { type: 'string' },
      workers: { type: 'string', default: `${availableParallelism()}` },
      stop: { type: 'boolean', default: false },
      messages: { type: 'boolean', default: false },
      'no-shrink': { type: 'boolean', default: false },
      quiet: { type: 'boolean', default: false },
      record: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
      // Aliases of --mutations, --operator-errors, --no-shrink and --record.
      planted: { type: 'string' },
      accidents: { type: 'string' },
      whole: { type: 'boolean', default: false },
      film: { type: 'boolean', default: false },
    },
  });
  const { seed, seeds, sweep, leaks, bug, from, seconds, workers, stop, messages, quiet } = values;
  if (!mutations.some(({ name }) => name.includes(bug)))
    throw new TypeError(`--bug must be part of a name in packages/sim/src/host/mutations.ts, got ${JSON.stringify(bug)}`);
  const seedsPerMutation = values.mutations ?? values.planted;
  if (values.help || [seed, seeds, seedsPerMutation, sweep, leaks].every((each) => each === undefined)) return 'help';
  const parseNatural = (name: string, text: string): number => {
    if (/^\d{1,15}$/.test(text)) return Number(text);
    throw new TypeError(`--${name} must be a non-negative integer, got ${JSON.stringify(text)}`);
  };
  return {
    sweep,
    part: parsePart(values.part),
    leaks,
    repetitions: Math.max(1, parseNatural('repeat', values.repeat)),
    members: Math.max(1, parseNatural('members', values.members)),
    bug,
    stop,
    messages,
    quiet,
    fullStack: values['full-stack'] || values.scenario !== undefined,
    scenario: values.scenario === undefined ? undefined : parseScenario(values.scenario),
    features: values.features === undefined ? undefined : parseFeatures(values.features),
    noShrink: values['no-shrink'] || values.whole,
    record: values.record || values.film,
    seed: seed === undefined ? undefined : parseNatural('seed', seed),
    seeds: seeds === undefined ? undefined : parseNatural('seeds', seeds),
    seedsPerMutation:
      seedsPerMutation === undefined || seedsPerMutation === 'ci' ? seedsPerMutation : parseNatural('mutations', seedsPerMutation),
    from: parseNatural('from', from),
    seconds: Math.max(1, parseNatural('seconds', seconds)),
    operatorErrors: (values['operator-errors'] ?? values.accidents)?.split(',').map(parseOperatorErrorKind),
    workers: Math.max(1, parseNatural('workers', workers)),
  };
}

function parsePart(text: string): Part {
  const [, index = 0, count = 0] = /^(\d{1,9})\/(\d{1,9})$/.exec(text)?.map(Number) ?? [];
  if (index < 1 || index > count) throw new TypeError(`--part must be I/N with I from 1 to N, such as 2/8; got ${JSON.stringify(text)}`);
  return { index, count };
}

function parseFeatures(text: string): readonly FeatureName[] {
  if (text === 'all' || text === 'none') return text === 'all' ? FEATURE_NAMES : [];
  const names = text.split(',');
  const unknown = names.find((name) => !FEATURE_NAMES.some((each) => each === name));
  if (unknown !== undefined)
    throw new TypeError(
      `--features must be all, none or a comma-separated list of ${FEATURE_NAMES.join(', ')}; got ${JSON.stringify(unknown)}`,
    );
  return FEATURE_NAMES.filter((name) => names.includes(name));
}

function parseScenario(text: string): ScenarioName {
  const name = SCENARIO_NAMES.find((each) => each === text);
  if (name === undefined) throw new TypeError(`--scenario must be one of ${SCENARIO_NAMES.join(', ')}; got ${JSON.stringify(text)}`);
  return name;
}

function parseOperatorErrorKind(text: string): OperatorErrorKind {
  const kind = OPERATOR_ERROR_KINDS.find((each) => each === text);
  if (kind === undefined)
    throw new TypeError(
      `--operator-errors must be a comma-separated list of ${OPERATOR_ERROR_KINDS.join(', ')}; got ${JSON.stringify(text)}`,
    );
  return kind;
}

async function main(): Promise<number> {
  let options: Arguments | 'help';
  try {
    options = parse();
  } catch (error) {
    process.stderr.write(`error: ${(error as Error).message}; see --help\n`);
    return 2;
  }
  if (options === 'help') {
    print(HELP);
    return 0;
  }
  if (options.leaks !== undefined) return (await findLeaks(options.leaks, options)) ? 0 : 1;
  if (options.sweep !== undefined) return (await runSweepCells(options.sweep, options)) ? 0 : 1;
  if (options.seedsPerMutation !== undefined) return (await runMutationTests(options.seedsPerMutation, options)) ? 0 : 1;
  const passed = options.seed === undefined ? await campaign(options.seeds ?? 0, options) : await replay(options.seed, options);
  return passed ? 0 : 1;
}

process.exitCode = await main();
