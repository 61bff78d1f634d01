import assert from 'node:assert/strict';
import { test } from 'node:test';
import { drawPlan } from './plan.ts';
import { shrinkPlan } from './shrink.ts';

test('shrinking stops after maxRuns, also without onRun', async () => {
  let calls = 0;
  const run = async (): Promise<{ violation: undefined }> => {
    calls++;
    return { violation: undefined };
  };
  const { runs } = await shrinkPlan(drawPlan(1), 'order', { run, maxRuns: 2 });
  assert.deepEqual([runs, calls], [2, 2]);
});
