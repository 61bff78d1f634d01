// Judges a run of `control-plane-soak`.
import { sum } from '../../lib/statistics.mjs';

/** Events live for an hour, so the data grows during the first half of this time. */
export const FULL_MINUTES = 120;
/** A figure has leveled off if its peak and its mean in the last quarter are at most these multiples of those in the third. */
const LEVEL = { peak: 1.1, mean: 1.05 };

/** @param {number[]} samples */
const quarters = (samples) => [0, 1, 2, 3].map((i) => samples.slice((i * samples.length) >> 2, ((i + 1) * samples.length) >> 2));

/** @param {number[]} samples */
export const quarterPeaks = (samples) => quarters(samples).map((each) => Math.max(...each));

/** @param {number[]} samples */
export function levelsOff(samples) {
  const [peaks, means] = [quarterPeaks(samples), quarters(samples).map((each) => sum(each) / each.length)];
  return peaks[3] <= LEVEL.peak * peaks[2] && means[3] <= LEVEL.mean * means[2];
}

/**
 * Returns the kinds of warnings and errors about storage in an API server's log. A kind is the line of source that has
 * logged it, with the store's error if it quotes one.
 *
 * @param {string} log
 */
export function storageErrors(log) {
  const kinds = log.split('\n').flatMap((line) => {
    const [, source] = /^[WEF]\d{4} .*? (\S+\.go:\d+)\]/.exec(line) ?? /^\{"level":"(?:warn|error)".*?"caller":"([^"]+)"/.exec(line) ?? [];
    if (source === undefined || !/etcd|grpc|rpc error|storage|cache|watch|compact|consisten/i.test(line)) return [];
    return [source, ...(line.match(/code = \w+|etcdserver: [a-z :]+/g) ?? [])].join(' ');
  });
  return [...new Set(kinds)];
}

/**
 * @typedef {{ memoryMiB: number[], diskMB: number[], errors: string[], compactions: number, passedChecks: number,
 *   failedChecks: number, relists: number, restarts: number, notReady: number, failedCalls: number, cpuPercent: number }} SoakFigures
 */

/** Puts the servers side by side, as the rounds of the other benchmarks do. @param {Record<string, SoakFigures[]>} rows */
export const pairedSoak = (rows) => [Object.fromEntries(Object.entries(rows).map(([server, [figures]]) => [server, figures]))];

/**
 * @param {{ distrokv?: SoakFigures, etcd?: SoakFigures }} round
 * @returns {[claim: string, holds: boolean][]}
 */
export function soakVerdicts({ distrokv, etcd }) {
  if (distrokv === undefined) return [['DistroKV has run', false]];
  const ownErrors = distrokv.errors.filter((kind) => !etcd?.errors.includes(kind));
  return [
    ['memory levels off', levelsOff(distrokv.memoryMiB)],
    ['disk space levels off', levelsOff(distrokv.diskMB)],
    ['the API server has compacted the history', distrokv.compactions > 0],
    ['consistency checks have run, and all have passed', distrokv.passedChecks > 0 && distrokv.failedChecks === 0],
    ['no watch cache lists again', distrokv.relists === 0],
    ['no component restarts, and no node becomes NotReady', distrokv.restarts + distrokv.notReady === 0],
    [`no storage error is logged only on DistroKV${ownErrors.map((kind) => ` (\`${kind}\`)`).join('')}`, ownErrors.length === 0],
  ];
}
