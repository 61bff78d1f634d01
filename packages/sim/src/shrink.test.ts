import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drawPlan } from './plan.ts';
import { shrinkPlan } from './shrink.ts';
import { Violation } from './violation.ts';

test('shrinking stops after maxRuns, also without onRun', async () => {
  let calls = 0;
  const run = async (): Promise<{ violation: undefined }> => {
    calls++;
    return { violation: undefined };
  };
  const { runs } = await shrinkPlan(drawPlan(1), 'order', { run, maxRuns: 2 });
  assert.deepEqual([runs, calls], [2, 2]);
});

test('shrinking keeps only the faults and operations that the failure needs', async () => {
  const plan = drawPlan(3);
  const needed = plan.faults[Math.floor(plan.faults.length / 2)];
  assert.ok(needed && plan.faults.length > 5);
  const run = (candidate: typeof plan): Promise<{ violation: Violation | undefined }> => {
    const fails = candidate.faults.includes(needed) && candidate.scripts.reduce((sum, script) => sum + script.length, 0) >= 3;
    return Promise.resolve({ violation: fails ? new Violation('order', 'injected') : undefined });
  };
  const { plan: shrunk } = await shrinkPlan(plan, 'order', { run, maxRuns: 10_000 });
  assert.deepEqual(shrunk.faults, [needed]);
  assert.equal(
    shrunk.scripts.reduce((sum, script) => sum + script.length, 0),
    3,
  );
});
