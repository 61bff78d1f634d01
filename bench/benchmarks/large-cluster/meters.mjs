// What `large-cluster` measures: the requests beside an incident, and the disk space and memory of the members.
import { sleep } from '../../lib/async.mjs';
import { footprint } from '../../lib/cluster.mjs';
import { memoryMiB } from '../../lib/procfs.mjs';
import { percentiles } from '../../lib/statistics.mjs';
import { secondsOf } from '../large/meters.mjs';

/** An incident has affected a request that fails, or that takes longer than this. */
export const SLOW_MS = 250;
const SAMPLE_MS = 1000;

/**
 * Times an incident, and the requests that arrive at a fixed rate until it has ended and `seconds` have passed. A request's
 * latency counts from the time at which it was due.
 *
 * @param {{ rate: number, seconds: number }} load
 * @param {() => Promise<boolean>} request Resolves to whether it has succeeded. A rejection ends the run.
 * @param {() => Promise<unknown>} incident
 */
export async function besideRequests({ rate, seconds }, request, incident) {
  const end = new AbortController();
  /** @type {Promise<{ ms: number, isAffected: boolean }>[]} */
  const requests = [];
  /** @param {number} dueMs */
  async function timed(dueMs) {
    const hasSucceeded = await request();
    const ms = performance.now() - dueMs;
    return { ms, isAffected: !hasSucceeded || ms > SLOW_MS };
  }
  async function send() {
    for (let dueMs = performance.now(); !end.signal.aborted; dueMs += 1000 / rate) {
      if (dueMs > performance.now()) await sleep(dueMs - performance.now());
      requests.push(timed(dueMs));
      requests.at(-1)?.catch(() => end.abort());
    }
    return Promise.all(requests);
  }
  const phase = Promise.all([secondsOf(incident), sleep(1000 * seconds)]).finally(() => end.abort());
  const [[incidentSeconds], outcomes] = await Promise.all([phase, send()]);
  const { p50, p99, max } = percentiles(outcomes.map(({ ms }) => ms));
  const affectedPercent = (100 * outcomes.filter(({ isAffected }) => isAffected).length) / outcomes.length;
  return { seconds: incidentSeconds, p50, p99, max, affectedPercent };
}

/**
 * Samples the highest disk use and anonymous memory of a member until disposal.
 *
 * @param {{ directory: string, members: import('../../lib/cluster.mjs').Member[] }} cluster
 */
export function watchFootprint(cluster) {
  const peaks = { diskGB: 0, memoryMiB: 0 };
  function sample() {
    peaks.diskGB = Math.max(peaks.diskGB, footprint(cluster).diskGB);
    peaks.memoryMiB = Math.max(peaks.memoryMiB, ...cluster.members.map(({ pid }) => memoryMiB(pid).anonymous));
    return peaks;
  }
  const timer = setInterval(sample, SAMPLE_MS);
  return { peaks: sample, [Symbol.dispose]: () => clearInterval(timer) };
}
