// A campaign runs a range of seeds in parallel. This module distributes the seeds to worker threads and aggregates
// their reports.
import { Worker } from 'node:worker_threads';
import type { YieldPoint } from '@distrokv/base';
import { type Evidence, addCounts } from '../evidence.ts';
import type { OperatorErrorKind, FaultKind } from '../faults.ts';
import { type ScenarioName } from '../scenarios/run.ts';
import { type FeatureName, pairsOf } from '../features/names.ts';
import type { Report } from '../run.ts';

/** A worker's report on one seed. The plan's counters are absent if only the full-stack scenario ran. */
export interface SeedReport extends Partial<Omit<Report, 'seed' | 'violation'>> {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly scenario: ScenarioName | undefined;
}

export interface CampaignOptions {
  readonly from: number;
  readonly seeds: number;
  readonly workers: number;
  readonly durationMs: number;
  /** The kinds of operator error that plans may contain. The default is all kinds. */
  readonly operatorErrors?: readonly OperatorErrorKind[] | undefined;
  /** The features of every plan. By default, each seed draws its own. */
  readonly features?: readonly FeatureName[] | undefined;
  /** Skips each seed's plan and runs only its full-stack scenario. */
  readonly isFullStackOnly?: boolean | undefined;
  /** Runs this full-stack scenario for every seed, instead of the one that the seed selects. */
  readonly scenario?: ScenarioName | undefined;
  /** Called after each seed with its report and the running totals. */
  readonly onReport?: (report: SeedReport, summary: Summary) => void;
  /** Starts no further seeds after the first failure. */
  readonly stopsAtFailure?: boolean;
  readonly signal?: AbortSignal;
}

export interface Summary {
  seeds: number;
  simulatedMs: number;
  wallMs: number;
  answered: number;
  refused: number;
  unknown: number;
  undecided: number;
  committed: number;
  terms: number;
  failStops: number;
  messages: number;
  lostMessages: number;
  events: number;
  readonly evidence: Evidence;
  readonly faults: Partial<Record<FaultKind, number>>;
  readonly forcedYields: Partial<Record<YieldPoint, number>>;
  readonly scenarios: Partial<Record<ScenarioName, number>>;
  /** The number of plans that ran with each pair of features. */
  readonly pairs: Partial<Record<string, number>>;
  readonly failures: SeedReport[];
}

export interface WorkerRequest extends Partial<
  Pick<CampaignOptions, 'durationMs' | 'operatorErrors' | 'features' | 'isFullStackOnly' | 'scenario'>
> {
  readonly seed: number;
}

const WORKER = new URL('./campaign-worker.js', import.meta.url);

export async function runCampaign(options: CampaignOptions): Promise<Summary> {
  const started = performance.now();
  const summary: Summary = {
    ...emptyTotals(),
    wallMs: 0,
    evidence: {},
    faults: {},
    forcedYields: {},
    scenarios: {},
    pairs: {},
    failures: [],
  };
  let next = options.from;
  const end = options.from + options.seeds;
  const isDone = (): boolean =>
    next >= end || options.signal?.aborted === true || (options.stopsAtFailure === true && summary.failures.length > 0);
  const onReport = (report: SeedReport): void => {
    add(summary, report);
    summary.wallMs = performance.now() - started;
    options.onReport?.(report, summary);
  };
  const { durationMs, operatorErrors, features, isFullStackOnly = false, scenario } = options;
  const nextRequest = (): WorkerRequest | undefined =>
    isDone() ? undefined : { seed: next++, durationMs, operatorErrors, features, isFullStackOnly, scenario };
  const worker = (): Promise<void> => runWorker(WORKER, nextRequest, onReport);
  await Promise.all(Array.from({ length: Math.min(options.workers, options.seeds) }, worker));
  return summary;
}

/** Runs requests on a new thread, one at a time, until there are no more. */
export function runWorker(entry: URL, nextRequest: () => WorkerRequest | undefined, onReport: (report: SeedReport) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    const worker = new Worker(entry);
    let request: WorkerRequest | undefined;
    const runNext = (): void => {
      request = nextRequest();
      if (request) worker.postMessage(request);
      else void worker.terminate().then(() => resolve());
    };
    worker.on('message', (report: SeedReport) => {
      onReport(report);
      runNext();
    });
    worker.on('error', (cause) => reject(new Error(`seed ${request?.seed} crashed its worker: ${String(cause)}`, { cause })));
    runNext();
  });
}

function emptyTotals(): Omit<Summary, 'wallMs' | 'evidence' | 'faults' | 'forcedYields' | 'scenarios' | 'pairs' | 'failures'> {
  return {
    seeds: 0,
    simulatedMs: 0,
    answered: 0,
    refused: 0,
    unknown: 0,
    undecided: 0,
    committed: 0,
    terms: 0,
    failStops: 0,
    messages: 0,
    lostMessages: 0,
    events: 0,
  };
}

function add(summary: Summary, report: SeedReport): void {
  summary.seeds++;
  for (const key of Object.keys(emptyTotals()) as (keyof ReturnType<typeof emptyTotals>)[])
    if (key !== 'seeds') summary[key] += report[key] ?? 0;
  addCounts(summary.evidence, report.evidence ?? {});
  addCounts(summary.faults, report.faults ?? {});
  addCounts(summary.forcedYields, report.forcedYields ?? {});
  for (const pair of pairsOf(report.features ?? [])) addCounts(summary.pairs, { [pair]: 1 });
  if (report.scenario) addCounts(summary.scenarios, { [report.scenario]: 1 });
  if (report.violation !== undefined) summary.failures.push(report);
}
