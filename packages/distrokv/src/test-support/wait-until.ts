// Polling in real time, for the tests that run real members or processes.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

/** Only a condition that never holds reaches this limit, even on a loaded machine. */
const DEADLINE_MS = 120_000;
const MAX_PAUSE_MS = 500;

/** Resolves once `condition` holds. The pauses between its calls grow, so that a long wait takes little CPU time. */
export async function waitUntil(condition: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + DEADLINE_MS;
  for (let pauseMs = 5; !(await condition()); pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
    assert.ok(performance.now() < endMs, `still not true after ${DEADLINE_MS / 1000} s: ${String(condition)}`);
    await sleep(pauseMs);
  }
}
