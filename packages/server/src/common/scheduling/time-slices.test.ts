// Tests that concurrent long operations share one time slice per event-loop iteration.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Env } from '@distrokv/env';
import type { Steps } from '@distrokv/mvcc';
import { runInSlices, schedulerOf } from './time-slices.ts';

/** An event loop that the test advances manually, and on which each clock read takes a millisecond. */
class ManualEventLoop {
  #ms = 0;
  #deferred: (() => void)[] = [];
  readonly env = {
    clock: { monotonicMs: () => this.#ms++ },
    timers: { defer: (work: () => void) => void this.#deferred.push(work) },
  } as unknown as Env;

  /** Runs the deferred callbacks. Returns false if there were none. */
  async runIteration(): Promise<boolean> {
    const work = this.#deferred.splice(0);
    for (const each of work) each();
    await Promise.resolve();
    return work.length > 0;
  }
}

function* stepsOf(count: number, onStep: () => void): Steps<number> {
  for (let i = 0; i < count; i++) {
    onStep();
    yield;
  }
  return count;
}

test('concurrent long operations share one slice per iteration and all finish, and short operations do not wait', async () => {
  const loop = new ManualEventLoop();
  let steps = 0;
  const done: number[] = [];
  for (let i = 0; i < 40; i++)
    void runInSlices(
      loop.env,
      stepsOf(10, () => steps++),
      undefined,
    ).then(() => done.push(i));
  assert.ok(steps < 20, `${steps} steps ran in the iteration that started all operations`);
  for (let before = steps; await loop.runIteration(); before = steps) {
    assert.ok(steps - before <= 20, `${steps - before} steps ran in one iteration`);
    assert.equal(
      await runInSlices(
        loop.env,
        stepsOf(0, () => {}),
        undefined,
      ),
      0,
    );
  }
  assert.equal(steps, 400);
  assert.deepEqual(
    done.toSorted((a, b) => a - b),
    Array.from({ length: 40 }, (_, i) => i),
  );
});

test('a canceled operation stops and cleans up when it is next scheduled, and a rejected promise is thrown into the generator', async () => {
  const loop = new ManualEventLoop();
  const controller = new AbortController();
  let isOpen = true;
  const work = function* (): Steps<void> {
    try {
      yield* stepsOf(100, () => {});
    } finally {
      isOpen = false;
    }
  };
  const ended = assert.rejects(runInSlices(loop.env, work(), controller), /context canceled/);
  controller.abort();
  await loop.runIteration();
  await ended;
  assert.equal(isOpen, false);
  const failing = function* (): Steps<string> {
    try {
      yield Promise.reject(new Error('the disk'));
      return 'unheard';
    } catch (error) {
      return String(error);
    }
  };
  assert.equal(await runInSlices(loop.env, failing(), undefined), 'Error: the disk');
});

test('large responses are limited to a few MiB per iteration', async () => {
  const loop = new ManualEventLoop();
  assert.equal(schedulerOf(loop.env).throttleEncoding(100, 'flow', String), undefined);
  let admitted = 0;
  for (let i = 0; i < 20; i++) void Promise.resolve(schedulerOf(loop.env).throttleEncoding(1 << 20, 'flow', String)).then(() => admitted++);
  await Promise.resolve();
  await Promise.resolve();
  assert.equal(admitted, 4);
  for (let before = admitted; await loop.runIteration(); before = admitted) assert.ok(admitted - before <= 4);
  assert.equal(admitted, 20);
});

test('flows get equal shares of the slices, however many operations each has', async () => {
  const loop = new ManualEventLoop();
  const steps = { greedy: 0, modest: 0 };
  const start = (flow: keyof typeof steps): unknown =>
    schedulerOf(loop.env).run(
      stepsOf(1000, () => steps[flow]++),
      new AbortController(),
      () => flow,
    );
  for (let i = 0; i < 50; i++) start('greedy');
  start('modest');
  for (let i = 0; i < 60; i++) await loop.runIteration(); // Every operation first gets one short step.
  steps.greedy = steps.modest = 0;
  for (let i = 0; i < 100; i++) await loop.runIteration();
  assert.ok(steps.modest > 40 && Math.abs(steps.greedy - steps.modest) < 10, JSON.stringify(steps));
});

test('a slice is short while the event loop is otherwise idle, and longer while it is busy', async () => {
  const loop = new ManualEventLoop();
  let steps = 0;
  void runInSlices(
    loop.env,
    stepsOf(1000, () => steps++),
    undefined,
  );
  const stepsPerIteration = async (otherWorkMs: number): Promise<number> => {
    await loop.runIteration();
    for (let i = 0; i < otherWorkMs; i++) loop.env.clock.monotonicMs();
    steps = 0;
    await loop.runIteration();
    return steps;
  };
  assert.equal(await stepsPerIteration(0), 1);
  assert.ok((await stepsPerIteration(100)) >= 3);
});
