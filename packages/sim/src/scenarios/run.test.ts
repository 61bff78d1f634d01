// Runs every full-stack scenario with fixed seeds. `npm run sim -- --scenario NAME --seeds N` runs one with more.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { preloadServer } from '../host/preload.ts';
import { range } from '../random-choice.ts';
import { SCENARIO_NAMES, type ScenarioName, runScenario, scenarioOf } from './run.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
const isFullRun = process.env['DISTROKV_TEST_TIER'] !== 'default';

/** These scenarios vary the most between seeds, and run with more than one. */
const MORE_SEEDS: Readonly<Partial<Record<ScenarioName, readonly number[]>>> = {
  access: [7],
  'backup-faults': [25],
  gray: [44],
  records: range(isSoak ? 10 : 2).map((i) => i + 1),
};

await preloadServer();

for (const name of isFullRun ? SCENARIO_NAMES : (['records'] as const))
  test(`the ${name} scenario passes its checks`, async () => {
    const first = range(200).find((seed) => seed > 0 && scenarioOf(seed) === name) ?? assert.fail('no seed of a campaign selects it');
    for (const seed of [first, ...((isFullRun && MORE_SEEDS[name]) || [])])
      assert.equal((await runScenario(name, seed)).violation, undefined, `npm run sim -- --scenario ${name} --seed ${seed}`);
  });

test('the same seed produces the same full-stack run', async () => {
  for (const seed of isSoak ? [3, 7, 17, 20, 40] : isFullRun ? [3] : [42]) {
    const hashOfRun = async (): Promise<string> => (await runScenario(scenarioOf(seed) ?? assert.fail(), seed)).hash;
    assert.equal(await hashOfRun(), await hashOfRun(), `seed ${seed}`);
  }
});
