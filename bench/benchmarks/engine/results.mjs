// Summarizes and prints the results. `rounds[i][engine][workload][metric]` is one measurement.
//
// Ratios are computed within each round, between processes that ran back to back, and only then summarized. On a
// shared machine, measurements taken many minutes apart are not comparable.
import { printTable } from '../../lib/report.mjs';
import { median } from '../../lib/statistics.mjs';
import { adapters } from './adapters/index.mjs';

const valueIn = (round, engine, { workload, metric }) => round[engine]?.[workload]?.[metric];

/** Returns undefined if the engine has no measurement for the row. */
function medianOf(rounds, engine, row) {
  const values = rounds.map((round) => valueIn(round, engine, row)).filter((value) => value !== undefined);
  return values.length === 0 ? undefined : median(values);
}

/** Returns the median and range of DistroKV's ratio to another engine, or undefined if no round has both values. */
function ratioTo(rounds, engine, row) {
  const ratios = rounds.map((round) => valueIn(round, 'distrokv', row) / valueIn(round, engine, row)).filter(Number.isFinite);
  return ratios.length === 0 ? undefined : { median: median(ratios), min: Math.min(...ratios), max: Math.max(...ratios) };
}

const formatsByUnit = {
  perSecond: (n) => (n >= 1e6 ? `${(n / 1e6).toFixed(2)}M/s` : `${(n / 1e3).toFixed(n >= 1e4 ? 0 : 1)}k/s`),
  ratio: (n) => n.toFixed(2),
  us: (n) => `${n.toFixed(n < 10 ? 2 : 0)} µs`,
  ms: (n) => `${n.toFixed(1)} ms`,
  MiB: (n) => `${n.toFixed(0)} MiB`,
};

const formatMetric = (value, { unit }) => (value === undefined ? '–' : formatsByUnit[unit](value));

const twoDigits = (n) => n.toFixed(n >= 10 ? 0 : n >= 1 ? 1 : 2);

const formatRatio = (ratio) => `${twoDigits(ratio)}×`;

function formatRatioRange(ratio) {
  if (ratio === undefined) return '–';
  return formatRatio(ratio.median) + (ratio.min === ratio.max ? '' : ` [${twoDigits(ratio.min)}–${twoDigits(ratio.max)}]`);
}

/** Returns two cells: the row's targets, and whether DistroKV meets those that were measured. */
function targetCells(rounds, row) {
  const targets = Object.entries(row.targets);
  const isMinimum = row.better === 'higher';
  const labels = targets.map(([name, bound]) => `${isMinimum ? '≥' : '≤'} ${bound}${name === 'absolute' ? '' : `× ${name}`}`);
  const verdicts = targets.flatMap(([name, bound]) => {
    const value = name === 'absolute' ? medianOf(rounds, 'distrokv', row) : ratioTo(rounds, name, row)?.median;
    return value === undefined ? [] : [isMinimum ? value >= bound : value <= bound];
  });
  return [labels.join(', '), verdicts.length === 0 ? '' : verdicts.includes(false) ? 'NO' : 'yes'];
}

export function printResults(rounds, engines, rows) {
  const others = engines.includes('distrokv') ? engines.filter((engine) => engine !== 'distrokv') : [];
  const hasTargets = others.length > 0 && rows.some(({ targets }) => Object.keys(targets).length > 0);
  const label = (engine) => adapters[engine].label;
  const header = ['workload', ...engines.map(label), ...others.map((engine) => `ratio to ${label(engine)}`)];
  const body = rows
    .filter((row) => engines.some((engine) => medianOf(rounds, engine, row) !== undefined))
    .map((row) => [
      row.label,
      ...engines.map((engine) => formatMetric(medianOf(rounds, engine, row), row)),
      ...others.map((engine) => formatRatioRange(ratioTo(rounds, engine, row))),
      ...(hasTargets ? targetCells(rounds, row) : []),
    ]);
  if (body.length === 0) return;
  console.log();
  printTable(hasTargets ? [...header, 'target', 'met'] : header, body);
}
