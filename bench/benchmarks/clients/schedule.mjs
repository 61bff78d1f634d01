// The times of a trial. They are the same for every client and both servers.
import { sleep } from '../../lib/async.mjs';

/**
 * A client starts one call per tick. With exactly two calls in the 500 ms after which the Go client reopens a keep-alive
 * stream, nginx's round robin would send every attempt to the same one of three members.
 */
export const TICK_MS = 200;
export const EVENT_INTERVAL_MS = 500;
/** This is etcdctl's default. It outlasts an election and a slow sync. */
export const CALL_TIMEOUT_SECONDS = 5;
export const TTL_SECONDS = 8;

/**
 * A lasting failure outlasts a lease that a new leader has extended. A client that stays on a member that cannot renew
 * it therefore loses its lease in every round, and not in some.
 */
export const FAILURE_MS = 14_000;

export const START_TIMEOUT_MS = 120_000;
export const WARM_UP_MS = 2000;
/** Calls and events are counted for this long from the start of the failure. */
export const WINDOW_MS = 20_000;
/** A killed member stays down until the last call has timed out, so that gRPC's random backoff decides nothing. */
export const DOWN_MS = WINDOW_MS + CALL_TIMEOUT_SECONDS * 1000;
/** How long the last answers and events may take after the window and the failure. It covers that backoff. */
export const SETTLE_MS = 40_000;

/**
 * Runs `task` a fixed number of times, on a schedule that catches up after a delay.
 *
 * @param {number} durationMs
 * @param {number} intervalMs
 * @param {(tick: number) => unknown} task
 */
export async function forEachTick(durationMs, intervalMs, task) {
  const startMs = performance.now();
  for (let tick = 0; tick < durationMs / intervalMs; tick++) {
    await task(tick);
    await sleep(Math.max(0, startMs + (tick + 1) * intervalMs - performance.now()));
  }
}
