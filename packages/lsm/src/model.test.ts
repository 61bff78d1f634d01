// Model-based test: the engine must behave like a simple in-memory model, for any options and operations. See
// test-support/model-runs.ts for the workload.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { optionSets } from './test-support/model-options.ts';
import { run } from './test-support/model-runs.ts';
import { firstSeed, isSampled, isSoak, scale } from './test-support/scale.ts';

/** Sequences per option set. */
const SEQUENCES = (isSoak ? 20 : isSampled ? 1 : 2) * scale;
/** The steps of a sequence. Each has almost five puts, deletes and range deletes on average. */
const STEPS = isSampled ? 200 : 1050;

const seeds = Array.from({ length: SEQUENCES * optionSets.length }, (_, i) => firstSeed + i);

for (const [i, set] of optionSets.entries())
  test(`the engine matches the model (${set.name})`, async () => {
    let operations = 0;
    for (const seed of seeds) if (seed % optionSets.length === i) operations += await run(seed, set, STEPS);
    assert.ok(operations >= 4.3 * STEPS * SEQUENCES, `${operations} operations`);
  });
