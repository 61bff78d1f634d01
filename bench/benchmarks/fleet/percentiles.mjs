// Tells a latency from a timeout. A failed request is recorded with the time that it took, which is not a latency.
import { boldLowest, mediansOf, serversOf } from '../../lib/comparison.mjs';
import { formatNumber } from '../../lib/report.mjs';
import { medianOf } from '../../lib/statistics.mjs';

/** @typedef {Record<string, { p50: number, p99: number, failures: number, requests: number }>} Round The figures of each server. */

/** Both servers give up on a request after this time, and the client does after 10 s. */
const SERVER_TIMEOUT_MS = 7000;
const SHARE_ABOVE = { p50: 0.5, p99: 0.01 };
const TIMED_OUT = 'timed out';

/**
 * Returns each server's percentile as text, which is "timed out" if it falls among the requests that did.
 *
 * @param {Round[]} rounds
 * @param {'p50' | 'p99'} percentile
 */
export function formatPercentiles(rounds, percentile) {
  return serversOf(rounds).map((server) => {
    const ms = medianOf(rounds, (/** @type {Round} */ round) => round[server][percentile]);
    const failedShare = medianOf(rounds, (/** @type {Round} */ round) => round[server].failures / round[server].requests);
    return ms >= SERVER_TIMEOUT_MS && failedShare >= SHARE_ABOVE[percentile] ? TIMED_OUT : formatNumber(ms);
  });
}

/** @type {(rounds: Round[], percentile: 'p50' | 'p99') => string[]} */
export const percentileCells = (rounds, percentile) => boldLowest(mediansOf(rounds, percentile), formatPercentiles(rounds, percentile));
