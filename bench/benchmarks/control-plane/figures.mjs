// The figures of the `control-plane` benchmark, their tables and their targets.
import { formatNumber, formatTable } from '../../lib/report.mjs';
import { median } from '../../lib/statistics.mjs';
import { INCIDENTS } from './incidents.mjs';

/** @typedef {Record<keyof typeof FIGURES, number> & { timeline: number[], load: Record<string, number> }} Round */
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
/** Medians that are closer than this ratio count as equal, and so do those whose rounds overlap. */
const NOISE = 1.1;
const SATURATED_PERCENT = 90;

/** @type {(mode: string, incident: string, server: string) => string} */
export const rowOf = (mode, incident, server) => `${mode}/${incident}/${server}`;

/** Returns the values of DistroKV's rounds and of etcd's. */
const valuesOf = (rows, mode, incident, figure) =>
  ['distrokv', 'etcd'].map((server) => (rows[rowOf(mode, incident, server)] ?? []).map((round) => round[figure]));

/** @param {Record<string, number>} figures */
export const summarizeFigures = (figures) =>
  Object.entries(FIGURES)
    .map(([figure, label]) => `${label} ${formatNumber(figures[figure])}`)
    .join(', ');

/** Returns a line for each target that DistroKV misses. What has not been measured misses none. @param {Rows} rows */
export function missedTargets(rows) {
  const healthySeconds = median(valuesOf(rows, 'all', 'healthy', 'readySeconds')[0]);
  const withMajority = { restarts: 0, notReady: 0, readySeconds: 2 * healthySeconds };
  const missed = [];
  for (const mode of Object.keys(MODES))
    for (const [incident, { losesMajority }] of Object.entries(INCIDENTS))
      for (const [figure, label] of Object.entries(FIGURES)) {
        const [ours, theirs] = valuesOf(rows, mode, incident, figure);
        const miss = (bound) => missed.push(`${mode}/${incident}: ${label} is ${formatNumber(median(ours))}, above ${bound}`);
        if (mode === 'all' && !losesMajority && median(ours) > withMajority[figure]) miss(formatNumber(withMajority[figure]));
        if (figure === 'cpuPercent') {
          if (incident === 'healthy' && median(ours) > SATURATED_PERCENT) miss(`${SATURATED_PERCENT}, so the host is saturated`);
        } else if (mode === 'own' || incident === 'healthy') {
          const isWorse = Math.min(...ours) > Math.max(...theirs) && median(ours) > NOISE * median(theirs);
          if (isWorse) miss(`etcd's ${formatNumber(median(theirs))}`);
        }
      }
  return missed;
}

/** @param {Rows} rows */
export function format(rows) {
  const tables = Object.entries(MODES).flatMap(([mode, title]) => {
    const cell = (incident, figure) => valuesOf(rows, mode, incident, figure).map(median).map(formatNumber).join(' / ');
    const lines = Object.entries({ healthy: INCIDENTS.healthy, ...INCIDENTS })
      .filter(([incident]) => valuesOf(rows, mode, incident, 'readySeconds').flat().length > 0)
      .map(([incident, { label }]) => [label, ...Object.keys(FIGURES).map((figure) => cell(incident, figure))]);
    return lines.length === 0 ? [] : formatTable([`${title}: DistroKV / etcd`, ...Object.values(FIGURES)], lines);
  });
  const missed = missedTargets(rows).map((line) => `- MISSED in ${line}.`);
  return [...tables, missed.join('\n') || 'These figures miss no target.'].join('\n\n');
}
