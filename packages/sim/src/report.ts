// Formats plans, timelines, campaign summaries and mutation results for the terminal.
import type { SeedReport, Summary } from './host/campaign.ts';
import { EVIDENCE_KINDS, type Evidence, missingFrom } from './evidence.ts';
import { describeFault } from './faults.ts';
import { FEATURE_NAMES, pairOf, pairsOf } from './features/names.ts';
import type { MutationResult } from './host/mutation-runner.ts';
import type { Plan } from './plan.ts';
import { describeYields } from './world/forced-yields.ts';

export function describePlan({ seed, features, machines, weather, faults, scripts, victims, leaseDrift, api, yields }: Plan): string {
  const operations = scripts.reduce((sum, script) => sum + script.length, 0);
  const clients = scripts.filter((script) => script.length > 0).length;
  const percent = (chance: number): string => `${(100 * chance).toFixed(1)} %`;
  const lines = [
    `seed ${seed}: ${machines.length} machines, ${clients} clients with ${operations} operations, ${faults.length} faults`,
    `features: ${features.join(', ') || 'none'}`,
    features.includes('grpc')
      ? 'network: sockets'
      : `network: latency ${weather.delayMs.map((ms) => ms.toFixed(1)).join('–')} ms, loss ${percent(weather.loss)}, duplication ${percent(weather.duplication)}${weather.datagram ? ', reordering' : ''}`,
    ...(api
      ? [
          `full API: ${api.scripts.length} clients with ${count(api.scripts)} calls, ${api.watches.length} watch clients with ${count(api.watches)} actions`,
        ]
      : []),
    ...(leaseDrift === undefined ? [] : [`lease reads enabled, maximum clock drift ${percent(leaseDrift)}`]),
    ...(yields ? [describeYields(yields)] : []),
    ...(victims.length > 0 ? [`disks that may be lost or corrupted: ${victims.map((index) => `n${index + 1}`).join(' ')}`] : []),
  ];
  return lines.join('\n');
}

const count = (scripts: readonly (readonly object[])[]): number => scripts.reduce((sum, script) => sum + script.length, 0);

export function describeSchedule({ faults }: Plan): string {
  return faults.map((fault) => `${(fault.atMs / 1000).toFixed(3).padStart(9)}  ${describeFault(fault)}`).join('\n');
}

/**
 * Joins the lines of a trace. Unless `withMessages` is set, it omits the messages between members, which makes the
 * timeline much easier to follow.
 */
export function timeline(lines: readonly string[], withMessages: boolean): string {
  return (withMessages ? lines : lines.filter((line) => !/^ *[\d.]+ +n\d +→/.test(line))).join('\n');
}

/** Says what a run that passed has not shown. */
export function describeGaps({ evidence, undecided = 0 }: { readonly evidence: Evidence; readonly undecided?: number }): string {
  const missing = `not judged: ${missingFrom(evidence).join(', ') || 'nothing'}`;
  return undecided === 0 ? missing : `${missing}\nUNDECIDED: the linearizability search gave up on ${undecided} keys`;
}

export function progress(summary: Summary, seeds: number): string {
  const { seeds: done, simulatedMs, wallMs, failures } = summary;
  const hours = (simulatedMs / 3_600_000).toFixed(1);
  const remainingSeconds = ((wallMs / Math.max(1, done)) * (seeds - done)) / 1000;
  return `${done}/${seeds} seeds, ${hours} simulated hours, ${(simulatedMs / wallMs).toFixed(0)}x real time, ${failures.length} failed, ${remainingSeconds.toFixed(0)} s remaining`;
}

export function describeFailure({ seed, violation, scenario, features = [] }: SeedReport): string {
  return `seed ${seed} FAILED  ${violation ?? ''}\n  replay: npm run sim -- --seed ${seed}${scenario ? ` --scenario ${scenario}` : ` --features ${features.join() || 'none'}`}`;
}

export function describeSummary(summary: Summary): string {
  const number = (n: number): string => Math.round(n).toLocaleString('en-US');
  const rows: [string, string][] = [
    ['seeds', number(summary.seeds)],
    ['simulated hours', (summary.simulatedMs / 3_600_000).toFixed(1)],
    ['speed vs. real time, all threads', number(summary.simulatedMs / summary.wallMs)],
    ['operations completed', number(summary.answered)],
    ['… definitely failed', number(summary.refused)],
    ['… indeterminate', number(summary.unknown)],
    ...EVIDENCE_KINDS.map((kind): [string, string] => [
      `judged: ${kind}`,
      summary.evidence[kind] ? number(summary.evidence[kind]) : 'NONE',
    ]),
    ['entries committed', number(summary.committed)],
    ['terms with a leader', number(summary.terms)],
    ['messages sent', number(summary.messages)],
    ['… lost', number(summary.lostMessages)],
    ['member fail-stops', number(summary.failStops)],
    ['registers with undecided checks', number(summary.undecided)],
    ...Object.entries(summary.faults)
      .sort(([, a], [, b]) => b - a)
      .map(([kind, count]): [string, string] => [`fault: ${kind}`, number(count)]),
    ...Object.entries(summary.forcedYields).map(([point, count]): [string, string] => [`forced yield: ${point}`, number(count)]),
    ...Object.entries(summary.scenarios).map(([name, count]): [string, string] => [`scenario: ${name}`, number(count)]),
    ['pairs of features covered', `${Object.keys(summary.pairs).length} of ${pairsOf(FEATURE_NAMES).length}`],
    ['failed seeds', number(summary.failures.length)],
  ];
  return [...pairTable(summary), ...rows.map(([what, value]) => `${what.padEnd(38)}${value.padStart(14)}`)].join('\n');
}

/** A triangle with the number of plans for each pair of features. Each row ends in the name of its column. */
function pairTable({ pairs }: Summary): string[] {
  if (Object.keys(pairs).length === 0) return [];
  const rows = FEATURE_NAMES.map((name, i) =>
    [...FEATURE_NAMES.slice(0, i).map((other) => `${pairs[pairOf(name, other)] ?? '-'}`.padEnd(5)), name].join(' '),
  );
  return ['plans for each pair of features', ...rows, ''];
}

export function describeMutationResult({ mutation, seeds, seed, violation }: MutationResult): string {
  return `${seeds === undefined ? 'SURVIVED' : `${seeds} seeds`.padEnd(9)}  ${mutation.name}${seed === undefined ? '' : ` (seed ${seed})`}: ${violation.slice(0, 160)}`;
}

/** Formats the results as a Markdown table for the documentation. */
export function mutationTable(results: readonly MutationResult[]): string {
  const rows = results.map(
    ({ mutation, seeds, violation }) => `| ${mutation.name} | ${seeds ?? 'survived'} | ${violation.split(':')[0]} |`,
  );
  const counts = results.map(({ seeds }) => seeds ?? Infinity).sort((a, b) => a - b);
  const median = counts[Math.floor(counts.length / 2)] ?? 0;
  return [
    '| mutation | seeds | detected by |',
    '| --- | ---: | --- |',
    ...rows,
    '',
    `${results.length} mutations, median ${median} seeds`,
  ].join('\n');
}
