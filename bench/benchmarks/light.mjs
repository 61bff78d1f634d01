// Compares DistroKV with etcd, or with one of its own commits, under loads that are too light to compare in separate runs.
import { serverOfCommit } from '../lib/build-commit.mjs';
import { comparisonOptions } from '../lib/cluster.mjs';
import { boldHighest, boldLowest, formatFailures, formatMeasurements, joinParagraphs, mediansOf } from '../lib/comparison.mjs';
import { UsageError, integer, list, number, string } from '../lib/options.mjs';
import { serverTotals } from '../lib/procfs.mjs';
import { formatNumber, logProgress } from '../lib/report.mjs';
import { versionOf } from '../lib/results.mjs';
import { meanRatio, median, sum } from '../lib/statistics.mjs';
import { LOADS, startClusterFor } from './light/loads.mjs';

/** @import { Block, Cluster } from './light/loads.mjs' */
/**
 * @typedef {{ only: string[], commit?: string, save: boolean, starts: number, pairs: number, block: number, warmup: number,
 *   distrokv: string[], etcd: string[] }} Settings
 * @typedef {Record<string, Record<string, number>>} Round The figures of each side.
 */

/** A warm-up leaves background work, which this share of its time lets finish. */
const SETTLE_SHARE = 0.2;
/** The clusters warm up in turns of about this length. The one that warmed up first would otherwise go cold again. */
const WARMUP_TURN_SECONDS = 1;
/** @type {Record<string, string>} */
const METRICS = {
  perSecond: 'operations per second',
  p50: 'median latency (ms)',
  p99: 'p99 latency (ms)',
  cpuUs: 'CPU time per operation (µs)',
};

export const description = `Runs two clusters of three members at once, and alternates a load between them in short blocks, so that drift in the
machine's speed affects both alike. Starts differ in what V8 compiles, so both clusters are started several times.

A result is the median over the starts. The ratio of DistroKV's result to the other's is the geometric mean of the starts'
ratios, with its 95% confidence interval. If that includes 1, the run has shown no difference, and neither result is bold.`;

/** @param {Settings} settings */
export const conditions = ({ block }) =>
  `Two warmed-up clusters of three members run at once, and the load alternates between them every ${block} s. Each round starts ` +
  'both anew. CPU time covers all members.';

export const options = {
  only: list('loads', Object.keys(LOADS)),
  commit: string('COMMIT', 'compare the working tree with this commit instead of etcd'),
  starts: integer('starts of both clusters', 5),
  pairs: integer('pairs of blocks per start and load', 20),
  block: number('seconds of a block', 0.5),
  warmup: number('seconds per cluster and load before the first block', 20),
  distrokv: comparisonOptions.distrokv,
  etcd: comparisonOptions.etcd,
};

/**
 * @param {Settings} settings
 * @param {import('../lib/results.mjs').Results} results
 */
export async function run(settings, results) {
  const { commit, only, save, starts } = settings;
  if (commit !== undefined && save) throw new UsageError('saved results are those beside etcd, so omit either --commit or --save');
  results.compareWith('etcd', () => versionOf(settings.etcd));
  // As with `--etcd` in the other benchmarks, a commit takes etcd's place.
  const commands = Object.entries({ distrokv: settings.distrokv, etcd: commit === undefined ? settings.etcd : serverOfCommit(commit) });
  for (const [group, names] of Map.groupBy(only, (name) => LOADS[name].group))
    for (let start = 1; start <= starts; start++) {
      await using cleanup = new AsyncDisposableStack();
      const clusters = new Map();
      for (const [side, command] of inTurn(commands, start)) clusters.set(side, await startClusterFor(command, group, cleanup));
      for (const name of names) {
        const round = await measure(LOADS[name], clusters, settings);
        const cells = measuredIn([round]).map(([metric, label]) => `${label} ${mediansOf([round], metric).map(formatNumber).join(' / ')}`);
        logProgress(`${name}, start ${start} of ${starts}: ${cells.join(', ')}`);
        if (round.distrokv.failures + round.etcd.failures > 0) process.exitCode = 1;
        results.add(name, round);
      }
    }
}

/** @type {<T>(sides: T[], turn: number) => T[]} */
const inTurn = (sides, turn) => (turn % 2 === 0 ? sides : sides.toReversed());

/**
 * Runs each side for `seconds` in all, in short turns.
 *
 * @template Side
 * @param {Side[]} sides
 * @param {number} seconds
 * @param {(side: Side, seconds: number) => Promise<unknown>} runTurn
 */
async function alternate(sides, seconds, runTurn) {
  const turns = Math.ceil(seconds / WARMUP_TURN_SECONDS);
  for (let turn = 0; turn < turns; turn++) for (const side of inTurn(sides, turn)) await runTurn(side, seconds / turns);
}

/**
 * Returns the figures of each side. Its CPU time includes the other side's blocks, into which it may have deferred work.
 *
 * @param {(typeof LOADS)[string]} load
 * @param {Map<string, Cluster>} clusters
 * @param {Settings} settings
 */
async function measure({ start, blockFactor = 1 }, clusters, { pairs, block, warmup }) {
  await using cleanup = new AsyncDisposableStack();
  const sides = [];
  for (const [name, cluster] of clusters)
    sides.push({ name, cluster, blocks: /** @type {Block[]} */ ([]), ...(await start(cluster, cleanup)) });
  await alternate(sides, warmup, ({ runBlock, warmUp = runBlock }, seconds) => warmUp(seconds));
  await alternate(sides, SETTLE_SHARE * warmup, ({ runBlock }, seconds) => runBlock(seconds));
  const beforeUs = sides.map(({ cluster }) => serverTotals(cluster).cpuUs);
  for (let pair = 0; pair < pairs / blockFactor; pair++)
    for (const { runBlock, blocks } of inTurn(sides, pair)) blocks.push(await runBlock(block * blockFactor));
  return Object.fromEntries(
    sides.map(({ name, cluster, blocks }, i) => {
      /** @param {keyof Block} field */
      const all = (field) => blocks.map((each) => each[field]);
      const cpuUs = (serverTotals(cluster).cpuUs - beforeUs[i]) / sum(all('requests'));
      const [perSecond, p50, p99] = [sum(all('perSecond')) / blocks.length, median(all('p50')), median(all('p99'))];
      return [name, { perSecond, p50, p99, cpuUs, failures: sum(all('failures')) }];
    }),
  );
}

/** Returns the metrics that a load has, with their labels. @param {Round[]} rounds */
const measuredIn = (rounds) => Object.entries(METRICS).filter(([metric]) => mediansOf(rounds, metric).every(Number.isFinite));

/** @typedef {ReturnType<typeof meanRatio>} Ratio */

/** One start gives no interval. @param {Ratio} ratio */
const formatInterval = ({ low, high }) => (Number.isFinite(low) ? `${low.toFixed(2)} to ${high.toFixed(2)}` : '–');

/**
 * @param {Record<string, Round[]>} rows
 * @param {string[]} systems
 * @param {string} ratioHeading
 * @param {(ratio: Ratio) => string} formatRatio
 */
function formatLoads(rows, systems, ratioHeading, formatRatio) {
  /** @type {[string, Round[]][]} */
  const cases = Object.entries(LOADS).flatMap(([name, { label }]) => (name in rows ? [[label, rows[name]]] : []));
  /** @type {(rounds: Round[], metric: string) => string[]} */
  const cellsOf = (rounds, metric) => {
    const medians = mediansOf(rounds, metric);
    const ratio = meanRatio(rounds.map(({ distrokv, etcd }) => distrokv[metric] / etcd[metric]));
    const bold = metric === 'perSecond' ? boldHighest : boldLowest;
    return [...(ratio.low > 1 || ratio.high < 1 ? bold(medians) : medians.map(formatNumber)), formatRatio(ratio)];
  };
  /** @type {[string, string[]][]} */
  const lines = cases.flatMap(([load, rounds]) =>
    measuredIn(rounds).map(([metric, label]) => [`${load}: ${label}`, cellsOf(rounds, metric)]),
  );
  return joinParagraphs([formatMeasurements('Load and measurement', [...systems, ratioHeading], lines), formatFailures(systems, cases)]);
}

/** @param {Record<string, Round[]>} rows */
export const format = (rows) =>
  formatLoads(rows, ['DistroKV', 'Other'], 'Ratio (95% interval)', (ratio) => `${ratio.mean.toFixed(2)} (${formatInterval(ratio)})`);

/**
 * The mean of the ratios is not the ratio of the medians, and would look wrong beside them. So the manual shows only its interval.
 *
 * @param {Record<string, Round[]>} rows
 */
export const summarize = (rows) => formatLoads(rows, ['DistroKV', 'etcd'], '95% interval of the ratio', formatInterval);
