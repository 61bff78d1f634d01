// Runs every full-stack scenario with fixed seeds. `npm run sim -- --scenario NAME --seeds N` runs one with more.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { preloadServer } from '../host/preload.ts';
import { range } from '../random-choice.ts';
import { SCENARIO_NAMES, type ScenarioName, runScenario, scenarioOf } from './run.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
const isFullRun = process.env['DISTROKV_TEST_TIER'] !== 'default';

/** A scenario runs with the first seed of a campaign that selects it, and with these. */
const MORE_SEEDS: Readonly<Partial<Record<ScenarioName, readonly number[]>>> = {
  access: [7],
  // Every disk is lost while the witness would still be writing.
  membership: [770_979_551],
  records: isSoak ? range(10).map((i) => i + 1) : [],
  // With seed 17, these reach the bugs of the scenario's three mutations.
  thresholds: [1, 3],
};

await preloadServer();

for (const name of isFullRun ? SCENARIO_NAMES : [])
  test(`the ${name} scenario passes its checks`, async () => {
    const first = range(200).find((seed) => seed > 0 && scenarioOf(seed) === name) ?? assert.fail('no seed of a campaign selects it');
    for (const seed of [first, ...(MORE_SEEDS[name] ?? [])])
      assert.equal((await runScenario(name, seed)).violation, undefined, `npm run sim -- --scenario ${name} --seed ${seed}`);
  });

/** A campaign runs a scenario for these of the regression seeds in ../sim.test.ts. */
for (const seed of isFullRun ? [90, 160, 225] : [])
  test(`the scenario of seed ${seed} passes its checks`, async () => {
    assert.equal((await runScenario(scenarioOf(seed) ?? assert.fail(), seed)).violation, undefined);
  });

test('the same seed produces the same full-stack run', async () => {
  for (const seed of isSoak ? [3, 7, 17, 20, 40] : [3]) {
    const name = scenarioOf(seed) ?? assert.fail();
    const [first, second] = [await runScenario(name, seed), await runScenario(name, seed)];
    assert.equal(first.violation, undefined, `seed ${seed}`);
    assert.equal(first.hash, second.hash, `seed ${seed}`);
  }
});
