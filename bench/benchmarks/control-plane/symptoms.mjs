// Counts what an operator would see of a control plane's trouble.
import assert from 'node:assert/strict';
import { sum } from '../../lib/statistics.mjs';

/** The series of the API server's metrics that each figure adds up. */
const COUNTERS = {
  failedCalls: /^apiserver_request_total\{code="(?:5\d\d|429)".* (\S+)$/gm,
  relists: /^apiserver_watch_cache_initializations_total\{.* (\S+)$/gm,
  passedChecks: /^apiserver_storage_consistency_checks_total\{.*status="success".* (\S+)$/gm,
  failedChecks: /^apiserver_storage_consistency_checks_total\{.*status="(?!success).* (\S+)$/gm,
};

/**
 * Returns a function that resolves with the counts since this call.
 *
 * @param {{ api: import('./api.mjs').Api, apiServer: { exits: number }, components: { exits: number }[] }} plane
 * @param {import('./workload.mjs').Workload} workload
 * @returns {Promise<() => Promise<Record<string, number>>>}
 */
export async function trackSymptoms({ api, apiServer, components }, workload) {
  async function read() {
    const metrics = await api.retry('GET', '/metrics');
    const totals = Object.entries(COUNTERS).map(([name, series]) => [name, sum([...metrics.matchAll(series)].map(([, n]) => Number(n)))]);
    return { ...Object.fromEntries(totals), restarts: sum(components.map(({ exits }) => exits)), notReady: workload.notReady };
  }
  const [before, exitsBefore] = [await read(), apiServer.exits];
  assert.ok(before.relists > 0, 'the API server does not count the lists of its watch caches');
  // A new API server counts from zero.
  /** @param {string} name */
  const baseOf = (name) => (name in COUNTERS && apiServer.exits > exitsBefore ? 0 : before[name]);
  return async () => Object.fromEntries(Object.entries(await read()).map(([name, count]) => [name, count - baseOf(name)]));
}
