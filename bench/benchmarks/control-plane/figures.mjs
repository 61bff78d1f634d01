// The figures of the `control-plane` benchmark, their tables and their targets.
import { formatNumber, formatTable } from '../../lib/report.mjs';
import { median } from '../../lib/statistics.mjs';
import { INCIDENTS } from './incidents.mjs';

/** @typedef {keyof typeof FIGURES} Figure */
/** @typedef {Record<Figure, number> & { timeline: number[], load: Record<string, number> }} Round */
/** @typedef {Record<string, Round[]>} Rows The rounds of each row. */

export const MODES = { all: 'With all endpoints', own: 'With only its own member' };

const FIGURES = {
  readySeconds: 'New pods ready (s)',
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

/**
 * Returns the values of DistroKV's rounds and of etcd's.
 *
 * @type {(rows: Rows, mode: string, incident: string, figure: Figure) => number[][]}
 */
const valuesOf = (rows, mode, incident, figure) =>
  ['distrokv', 'etcd'].map((server) => (rows[rowOf(mode, incident, server)] ?? []).map((round) => round[figure]));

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
    covers: (_, incident) => incident === 'healthy',
    bound: () => SATURATED_PERCENT,
  },
  {
    label: "etcd's",
    figures: FIGURE_NAMES.filter((figure) => figure !== 'cpuPercent'),
    covers: (mode, incident) => mode === 'own' || incident === 'healthy',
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

/** @param {Rows} rows */
export function format(rows) {
  const tables = Object.entries(MODES).flatMap(([mode, title]) => {
    /** @type {(incident: string, figure: Figure) => string} */
    const cell = (incident, figure) => valuesOf(rows, mode, incident, figure).map(median).map(formatNumber).join(' / ');
    const lines = Object.entries({ healthy: INCIDENTS.healthy, ...INCIDENTS })
      .filter(([incident]) => valuesOf(rows, mode, incident, 'readySeconds').flat().length > 0)
      .map(([incident, { label }]) => [label, ...FIGURE_NAMES.map((figure) => cell(incident, figure))]);
    return lines.length === 0 ? [] : formatTable([`${title}: DistroKV / etcd`, ...Object.values(FIGURES)], lines);
  });
  const missed = missedTargets(rows).map((line) => `- MISSED: ${line}.`);
  return [...tables, missed.join('\n') || 'These figures miss no target.'].join('\n\n');
}
