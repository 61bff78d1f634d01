// Tests the end of a health watch. readiness.test.ts tests the statuses that it reports.
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { healthHandlers } from './health.ts';

const replica = { isReady: true, onReadinessChange: () => {}, fitness: { onChange: () => {} } } as never;

for (const when of ['before', 'after'])
  test(`a health watch that is canceled ${when} its handler starts leaves nothing behind`, async () => {
    const [stopping, cancellation] = [new AbortController(), new AbortController()];
    const { watch } = healthHandlers(replica, stopping.signal);
    if (when === 'before') cancellation.abort();
    let hasEnded = false;
    const call = { signal: cancellation.signal, send: () => true } as never;
    void Promise.resolve(watch({ service: '' }, call, undefined)).then(() => (hasEnded = true));
    cancellation.abort();
    await nextTurn();
    assert.deepEqual([hasEnded, getEventListeners(stopping.signal, 'abort').length], [true, 0]);
  });
