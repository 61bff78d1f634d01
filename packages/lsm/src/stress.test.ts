// A randomized concurrency and fault-injection test. See test-support/stress-runs.ts for the workload.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { firstSeed, isSampled, scale } from './test-support/scale.ts';
import { run } from './test-support/stress-runs.ts';

const SEEDS = (isSampled ? 1 : 8) * scale;

test('concurrent operations on a faulty disk stay atomic and durable across closes, kills and crashes', async (t) => {
  let units = 0;
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    t.diagnostic(`seed ${seed}`);
    units += await run(seed);
  }
  assert.ok(units > SEEDS * 100, `${units} units`);
});
