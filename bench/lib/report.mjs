// Output. Results go to stdout and progress to stderr, so that redirecting stdout captures only the results.
import { median } from './statistics.mjs';

/** The exit code of a benchmark that has measured everything, but missed a target. */
export const MISSED_TARGET = 3;

export function logProgress(line) {
  console.error(line);
}

/** Rounds to an integer from 100 up, and to three significant digits below that. */
export function formatNumber(value) {
  if (!Number.isFinite(value)) return '–';
  return Math.abs(value) >= 100 ? Math.round(value).toLocaleString('en') : String(Number(value.toPrecision(3)));
}

/** Returns a Markdown table whose columns also line up in a terminal. A cell is a string or a number. */
export function formatTable(header, rows) {
  const lines = [header, ...rows].map((cells) => cells.map((cell) => (typeof cell === 'number' ? formatNumber(cell) : cell)));
  const widths = header.map((_, column) => Math.max(3, ...lines.map((cells) => cells[column].length)));
  const rule = widths.map((width, i) => (i === 0 ? '-'.repeat(width) : `${'-'.repeat(width - 1)}:`));
  const pad = (cell, i) => (i === 0 ? cell.padEnd(widths[i]) : cell.padStart(widths[i]));
  return lines
    .toSpliced(1, 0, rule)
    .map((cells) => `| ${cells.map(pad).join(' | ')} |`)
    .join('\n');
}

export function printTable(header, rows) {
  console.log(formatTable(header, rows));
}

/**
 * Prints each server's median of each metric, and the ratio of the medians if both servers ran.
 *
 * @param results Maps a server's name to one result per round.
 * @param labels Maps a property of the results to the label of its row.
 */
export function printComparison(results, labels) {
  const servers = Object.keys(results).sort();
  const hasRatio = servers.length === 2;
  const rows = Object.entries(labels).map(([metric, label]) => {
    const medians = servers.map((server) => median(results[server].map((result) => result[metric])));
    return [label, ...medians, ...(hasRatio ? [medians[0] / medians[1]] : [])];
  });
  printTable(['metric', ...servers, ...(hasRatio ? [servers.join(' / ')] : [])], rows);
}

/** Runs one part of a long benchmark. A failure is logged and sets the exit code, so that the other parts still run. */
export async function continueOnFailure(label, part) {
  await part().catch((error) => {
    process.exitCode = 1;
    logProgress(`${label} failed: ${error.stack}`);
  });
}
