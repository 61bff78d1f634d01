// Tables that compare systems. Each system has a column of its own, and the better result is bold.
import { formatNumber, formatTable } from './report.mjs';
import { medianOf, sum } from './statistics.mjs';

/** @typedef {Record<string, any>[]} Rounds Each round maps the name of a side, such as a server, to its figures. */

/** @type {Record<string, string>} */
const TITLES = { distrokv: 'DistroKV' };

/** Returns the servers that have run. DistroKV comes first. @param {Rounds} rounds */
export const serversOf = (rounds) => Object.keys(rounds[0]).sort();

/** Returns the headings of those servers' columns. @param {Rounds} rounds */
export const titlesOf = (rounds) => serversOf(rounds).map((server) => TITLES[server] ?? server);

/** @type {(rounds: Rounds, metric: string, sides?: string[]) => number[]} */
export const mediansOf = (rounds, metric, sides = serversOf(rounds)) =>
  sides.map((side) => medianOf(rounds, (/** @type {Rounds[number]} */ round) => round[side][metric]));

/**
 * Adds up a count over all rounds, because a median would hide a rare failure.
 *
 * @type {(rounds: Rounds, metric: string) => number[]}
 */
export const totalsOf = (rounds, metric) => serversOf(rounds).map((server) => sum(rounds.map((round) => round[server][metric])));

/**
 * Returns the cells of one measurement. Nothing is bold if the cells read the same, or if a system lacks the figure.
 *
 * @type {(pickBest: (...values: number[]) => number) => (values: number[], texts?: string[]) => string[]}
 */
const boldBy =
  (pickBest) =>
  (values, texts = values.map(formatNumber)) => {
    const best = new Set(texts).size > 1 ? pickBest(...values) : NaN;
    return texts.map((text, i) => (values[i] === best ? `**${text}**` : text));
  };

export const boldLowest = boldBy(Math.min);
export const boldHighest = boldBy(Math.max);

/**
 * Returns a table with a row for each case, and a column for each measurement of each system. Three measurements fit on a
 * page. Without cases, the table is left out, as `joinParagraphs` expects.
 *
 * @template Data
 * @param {string} heading
 * @param {string[]} systems
 * @param {[label: string, data: Data][]} cases
 * @param {Record<string, (data: Data) => string[]>} measurements Maps a label to the function that returns each system's cell.
 */
export function formatCases(heading, systems, cases, measurements) {
  const columns = Object.keys(measurements).flatMap((label) => systems.map((system) => `${system}: ${label}`));
  const rows = cases.map(([label, data]) => [label, ...Object.values(measurements).flatMap((cellsOf) => cellsOf(data))]);
  return rows.length === 0 ? '' : formatTable([heading, ...columns], rows);
}

/**
 * Returns a table with a row for each measurement, and a column for each system. Without rows, the table is left out.
 *
 * @param {string} heading
 * @param {string[]} systems
 * @param {[label: string, cells: string[]][]} measurements
 */
export function formatMeasurements(heading, systems, measurements) {
  const rows = measurements.map((measurement) => measurement.flat());
  return rows.length === 0 ? '' : formatTable([heading, ...systems], rows);
}

/**
 * Returns a table of the cases in which requests failed, for a benchmark in which none should.
 *
 * @param {string[]} systems
 * @param {[label: string, rounds: Rounds][]} cases
 */
export function formatFailures(systems, cases) {
  const failed = cases.filter(([, rounds]) => sum(totalsOf(rounds, 'failures')) > 0);
  return formatCases('Load', systems, failed, { 'failed requests': failureCells }) || 'No request failed.';
}

/** @param {Rounds} rounds */
export const failureCells = (rounds) => boldLowest(totalsOf(rounds, 'failures'));

/** Leaves out the empty ones. @param {string[]} paragraphs */
export const joinParagraphs = (paragraphs) => paragraphs.filter((paragraph) => paragraph !== '').join('\n\n');
