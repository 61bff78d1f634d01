// The figures of the `control-plane` benchmark, their tables and their targets.
import { boldLowest, formatCases, joinParagraphs, mediansOf, titlesOf, totalsOf } from '../../lib/comparison.mjs';
import { formatNumber } from '../../lib/report.mjs';
import { median, sum } from '../../lib/statistics.mjs';
import { INCIDENTS } from './incidents.mjs';

/** @import { Rounds } from '../../lib/comparison.mjs' */
/** @typedef {keyof typeof FIGURES} Figure */
/** @typedef {Record<Figure, number> & { timeline: number[], load: Record<string, number> }} Round */
/** @typedef {Record<string, Round[]>} Rows The rounds of each row. */

export const MODES = { all: 'With all endpoints', own: 'With one endpoint' };

const SERVERS = ['distrokv', 'etcd'];
const FIGURES = {
  readySeconds: 'Deployment ready (s)',
  podMs: 'Median pod (ms)',
  slowestPodSeconds: 'Slowest pod (s)',
  createMs: 'Median create (ms)',
  failedCalls: 'Failed calls',
  restarts: 'Restarts',
  notReady: 'NotReady',
  relists: 'Relists',
  cpuPercent: 'Host CPU (%)',
};
const FIGURE_NAMES = /** @type {Figure[]} */ (Object.keys(FIGURES));
/** Medians that are closer than this ratio count as equal, and so do those whose rounds overlap. */
const NOISE = 1.1;
const SATURATED_PERCENT = 90;

/** @type {(mode: string, incident: string, server: string) => string} */
export const rowOf = (mode, incident, server) => `${mode}/${incident}/${server}`;

/** @param {string} row */
export const tableOf = (row) => Object.entries(MODES).find(([mode]) => row.startsWith(`${mode}/`))?.[1];

/**
 * Returns the values of DistroKV's rounds and of etcd's.
 *
 * @type {(rows: Rows, mode: string, incident: string, figure: Figure) => number[][]}
 */
const valuesOf = (rows, mode, incident, figure) =>
  SERVERS.map((server) => (rows[rowOf(mode, incident, server)] ?? []).map((round) => round[figure]));

/** @param {Record<string, number>} figures */
export const summarizeFigures = (figures) =>
  Object.entries(FIGURES)
    .map(([figure, label]) => `${label} ${formatNumber(figures[figure])}`)
    .join(', ');

/**
 * @typedef {object} Target
 * @property {string} label Names the bound in the line that reports a miss.
 * @property {Figure[]} figures
 * @property {(mode: string, incident: string) => boolean} covers
 * @property {(values: { theirs: number[], healthySeconds: number }) => number} bound The most that DistroKV's median may be.
 * @property {(ours: number[], theirs: number[]) => boolean} [isNoise] Tells when a median above the bound is no miss.
 */

/** @type {Target['covers']} */
const reachesMajority = (mode, incident) => mode === 'all' && !INCIDENTS[incident].losesMajority;

/** @type {Target[]} */
const TARGETS = [
  {
    label: 'twice the time when all is well',
    figures: ['readySeconds'],
    covers: reachesMajority,
    bound: ({ healthySeconds }) => 2 * healthySeconds,
  },
  { label: 'the limit while a majority is up', figures: ['restarts', 'notReady'], covers: reachesMajority, bound: () => 0 },
  {
    label: 'the load of a saturated host',
    figures: ['cpuPercent'],
    covers: (_, incident) => incident === 'quiet',
    bound: () => SATURATED_PERCENT,
  },
  {
    label: "etcd's",
    figures: FIGURE_NAMES.filter((figure) => figure !== 'cpuPercent'),
    covers: (mode, incident) => mode === 'own' || incident === 'healthy' || incident === 'quiet',
    bound: ({ theirs }) => median(theirs),
    isNoise: (ours, theirs) => Math.min(...ours) <= Math.max(...theirs) || median(ours) <= NOISE * median(theirs),
  },
];

/** Returns a line for each target that DistroKV misses. What has not been measured misses none. @param {Rows} rows */
export function missedTargets(rows) {
  const healthySeconds = median(valuesOf(rows, 'all', 'healthy', 'readySeconds')[0]);
  /** @type {(target: Target, mode: string, incident: string) => string[]} */
  const missesOf = ({ label, figures, bound, isNoise }, mode, incident) =>
    figures.flatMap((figure) => {
      const [ours, theirs] = valuesOf(rows, mode, incident, figure);
      const limit = bound({ theirs, healthySeconds });
      const isMissed = median(ours) > limit && !isNoise?.(ours, theirs);
      return isMissed ? `${FIGURES[figure]} is ${formatNumber(median(ours))}, above ${label} (${formatNumber(limit)})` : [];
    });
  return Object.entries(MODES).flatMap(([mode, title]) =>
    Object.entries(INCIDENTS).flatMap(([incident, { label }]) =>
      TARGETS.filter(({ covers }) => covers(mode, incident))
        .flatMap((target) => missesOf(target, mode, incident))
        .map((miss) => `${title}, "${label}": ${miss}`),
    ),
  );
}

/**
 * This benchmark saves a row for each server. Returns the rounds that all servers have completed, in the form of the others.
 *
 * @type {(rows: Rows, mode: string, incident: string) => Rounds | undefined}
 */
export function pairedIncident(rows, mode, incident) {
  const servers = SERVERS.filter((server) => Object.keys(rows).some((row) => row.endsWith(`/${server}`)));
  const sides = servers.map((server) => rows[rowOf(mode, incident, server)] ?? []);
  const length = Math.min(...sides.map((rounds) => rounds.length));
  if (servers.length === 0 || length === 0) return undefined;
  return Array.from({ length }, (_, round) => Object.fromEntries(servers.map((server, i) => [server, sides[i][round]])));
}

/** @type {(figure: Figure) => (rounds: Rounds) => string[]} */
const lowestMedian = (figure) => (rounds) => boldLowest(mediansOf(rounds, figure));

const TIMES = {
  'Deployment ready (s)': lowestMedian('readySeconds'),
  'median pod (ms)': lowestMedian('podMs'),
  'slowest pod (s)': lowestMedian('slowestPodSeconds'),
};
const DETAILS = {
  'median create (ms)': lowestMedian('createMs'),
  /** A store that stalls the control plane uses less, so neither result is the better one. @param {Rounds} rounds */
  'host CPU (%)': (rounds) => mediansOf(rounds, 'cpuPercent').map(formatNumber),
};
const SYMPTOMS = { failedCalls: 'failed API calls', restarts: 'restarts of components', relists: 'relists', notReady: 'NotReady nodes' };

/**
 * Returns the tables of each mode: one for each group of measurements, and one with the symptoms that have occurred.
 *
 * @param {Rows} rows
 * @param {Record<string, (rounds: Rounds) => string[]>[]} groups
 */
function tablesOf(rows, groups) {
  return Object.entries(MODES).flatMap(([mode, title]) => {
    /** @type {[string, Rounds][]} */
    const cases = [];
    for (const [incident, { label }] of Object.entries({ quiet: INCIDENTS.quiet, healthy: INCIDENTS.healthy, ...INCIDENTS })) {
      const rounds = pairedIncident(rows, mode, incident);
      if (rounds !== undefined) cases.push([label, rounds]);
    }
    if (cases.length === 0) return [];
    const systems = titlesOf(cases[0][1]);
    return [...groups.map((measurements) => formatCases(title, systems, cases, measurements)), ...symptomsOf(title, systems, cases)];
  });
}

/** @type {(title: string, systems: string[], cases: [string, Rounds][]) => string[]} */
function symptomsOf(title, systems, cases) {
  /** @type {(rounds: Rounds, figure: string) => boolean} */
  const occurs = (rounds, figure) => sum(totalsOf(rounds, figure)) > 0;
  const all = Object.entries(SYMPTOMS);
  const seen = all.filter(([figure]) => cases.some(([, rounds]) => occurs(rounds, figure)));
  const unseen = all.filter((symptom) => !seen.includes(symptom)).map(([, label]) => label);
  const affected = cases.filter(([, rounds]) => seen.some(([figure]) => occurs(rounds, figure)));
  const columns = seen.map(([figure, label]) => [label, (/** @type {Rounds} */ rounds) => boldLowest(totalsOf(rounds, figure))]);
  const sentences = [
    seen.length > 0 ? 'The next table lists only the incidents that caused symptoms.' : [],
    unseen.length > 0 ? `There were no ${new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(unseen)}.` : [],
  ];
  return [sentences.flat().join(' '), formatCases(title, systems, affected, Object.fromEntries(columns))];
}

/** @param {Rows} rows */
export function format(rows) {
  const missed = missedTargets(rows).map((line) => `- MISSED: ${line}.`);
  return joinParagraphs([...tablesOf(rows, [TIMES, DETAILS]), missed.join('\n') || 'These figures miss no target.']);
}

/** The targets are for the developer who runs the benchmark, so the manual leaves them out. @param {Rows} rows */
export const summarize = (rows) => joinParagraphs(tablesOf(rows, [TIMES]));
