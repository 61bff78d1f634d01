// Runs every full-stack scenario with fixed seeds. `npm run sim -- --scenario NAME --seeds N` runs one with more.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { enableAuthentication } from '../features/auth.ts';
import { CI_SCENARIOS } from '../host/ci-seeds.ts';
import { preloadServer } from '../host/preload.ts';
import { range } from '../random-choice.ts';
import { startCluster } from '../world/health.ts';
import { World } from '../world/world.ts';
import { SCENARIO_NAMES, runScenario, scenarioOf } from './run.ts';
import { ScenarioWitness } from './scenario-witness.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
const isFullRun = process.env['DISTROKV_TEST_TIER'] !== 'default';

await preloadServer();

for (const name of isFullRun ? SCENARIO_NAMES : [])
  test(`the ${name} scenario passes its checks`, async () => {
    const more = isSoak && name === 'records' ? range(10).map((i) => i + 1) : [];
    let judgedAfterRecovery = 0;
    for (const seed of [...CI_SCENARIOS[name], ...more]) {
      const { violation, evidence } = await runScenario(name, seed);
      assert.equal(violation, undefined, `npm run sim -- --scenario ${name} --seed ${seed}`);
      judgedAfterRecovery += evidence['operations after a recovery'] ?? 0;
    }
    if (name === 'repair' || name === 'membership') assert.ok(judgedAfterRecovery > 0, 'no operation was judged after a recovery');
  });

test('a campaign of 200 seeds runs every scenario', () => {
  assert.deepEqual(new Set(range(200).flatMap((seed) => scenarioOf(seed) ?? [])), new Set(SCENARIO_NAMES));
});

/** Returns what a witness finds if its cluster is replaced by an empty one. */
async function verdictOnEmptyCluster(setUp?: (empty: World) => Promise<void>): Promise<string> {
  const world = new World({ seed: 1, usesGrpc: true });
  await world.run(async () => {
    await startCluster(world, 1, {});
    const witness = new ScenarioWitness(world);
    witness.start();
    await world.sleep(1000);
    await witness.stop();
    const empty = world.sibling();
    await startCluster(empty, 1, {});
    await setUp?.(empty);
    await witness.checkRecovered(empty.machines);
  });
  return world.violation?.message ?? 'passed';
}

test('a witness fails if all its operations are refused after a recovery', async () => {
  assert.match(await verdictOnEmptyCluster(enableAuthentication), /nothing to judge/);
});

test('a witness fails if a recovery has lost its writes', async () => {
  assert.match(await verdictOnEmptyCluster(), /^linearizability: /);
});

test('the same seed produces the same full-stack run', async () => {
  for (const seed of isSoak ? [3, 7, 17, 20, 40] : [7]) {
    const name = scenarioOf(seed) ?? assert.fail();
    const [first, second] = [await runScenario(name, seed), await runScenario(name, seed)];
    assert.equal(first.violation, undefined, `seed ${seed}`);
    assert.equal(first.hash, second.hash, `seed ${seed}`);
  }
});
