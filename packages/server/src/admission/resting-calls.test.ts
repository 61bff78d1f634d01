// Tests the calls that wait for their sender's debt, on a clock that advances whenever it is read.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Env } from '@distrokv/env';
import { RestingCalls } from './resting-calls.ts';

test('a call is refused at its expiry, wherever that falls between two reads of the clock', async () => {
  for (let deadlineMs = 50; deadlineMs < 100; deadlineMs++) {
    let nowMs = 0;
    const sleeps: number[] = [];
    const timers = { sleep: (ms: number) => Promise.resolve(void sleeps.push(ms)), yield: () => Promise.resolve() };
    const env = { clock: { monotonicMs: () => (nowMs += 7) }, timers } as unknown as Env;
    const calls = new RestingCalls(env, { restMs: 1000, charge: () => {} });
    await assert.rejects(
      calls.add(deadlineMs, () => Promise.resolve()),
      /too many requests/,
    );
    assert.ok(Math.min(...sleeps) > 0, `slept for ${sleeps.join()} ms`);
  }
});
