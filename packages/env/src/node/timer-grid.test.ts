// Tests that periodic timers share the wake-ups of the process, and keep it alive only if they should.
import assert from 'node:assert/strict';
import { createHook } from 'node:async_hooks';
import { test } from 'node:test';
import { monotonicMs } from './host-time.ts';
import { nodeTimers, unrefTimers } from './time.ts';

const referencedTimers = (): number => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length;

test('timers that start at different moments fire in the same wake-up, and none before its period has passed', async () => {
  let wakeUp = 0;
  const hook = createHook({ before: () => wakeUp++ }).enable();
  const lastWakeUps = [-1, -2, -3];
  const shared = Promise.withResolvers<void>();
  using stack = new DisposableStack();
  stack.defer(() => void hook.disable());
  for (const [i, periodMs] of [100, 200, 100].entries()) {
    const startMs = monotonicMs();
    let calls = 0;
    const timer = (i === 0 ? unrefTimers : nodeTimers).every(periodMs, () => {
      if (monotonicMs() - startMs < periodMs) shared.reject(new Error('a timer fired early'));
      if (++calls === 100) shared.reject(new Error('the timers never fired together'));
      lastWakeUps[i] = wakeUp;
      if (lastWakeUps.every((last) => last === wakeUp)) shared.resolve();
    });
    stack.defer(() => timer.cancel());
    await nodeTimers.sleep(13);
  }
  await shared.promise;
});

test('the shared timer keeps the process alive exactly while one of its users should', () => {
  const before = referencedTimers();
  const quiet = unrefTimers.every(100, () => undefined);
  assert.equal(referencedTimers(), before);
  const [first, second] = [1000, 2000].map((periodMs) => nodeTimers.every(periodMs, () => undefined));
  for (let i = 0; i < 2; i++) first?.cancel();
  assert.equal(referencedTimers(), before + 1);
  second?.cancel();
  assert.equal(referencedTimers(), before);
  quiet.cancel();
});

test('a timer can cancel itself and another one that is due at the same step', async () => {
  let calls = 0;
  const fired = Promise.withResolvers<void>();
  const cancelAll = (): void => {
    calls++;
    for (const timer of timers) timer.cancel();
    fired.resolve();
  };
  const timers = [nodeTimers.every(100, cancelAll), nodeTimers.every(100, cancelAll)];
  await fired.promise;
  await nodeTimers.sleep(250);
  assert.equal(calls, 1);
});
