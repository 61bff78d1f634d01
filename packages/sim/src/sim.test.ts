import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { test } from 'node:test';
import { type ScenarioReport, runScenario, scenarioOf } from './scenarios/run.ts';
import { FEATURE_NAMES, pairsOf } from './features/names.ts';
import { runCampaign } from './host/campaign.ts';
import { preloadServer } from './host/preload.ts';
import { describeSummary } from './report.ts';
import { shrinkPlan } from './shrink.ts';
import { type Plan, drawPlan } from './plan.ts';
import { runPlan } from './run.ts';
import { Violation } from './violation.ts';

const scale = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const isFullRun = process.env['DISTROKV_TEST_TIER'] !== 'default';
const plainPlan = (seed: number, durationMs?: number): Plan => drawPlan(seed, durationMs, undefined, []);

await preloadServer();

test('the same seed produces the same run', async () => {
  for (let seed = 1; seed <= (isFullRun ? 20 : 2); seed++) {
    const [first, second] = [await runPlan(drawPlan(seed, 5000)), await runPlan(drawPlan(seed, 5000))];
    assert.equal(first.hash, second.hash, `seed ${seed}`);
  }
});

test('the same seed produces the same full-stack run', async () => {
  for (const seed of isFullRun ? [3, 7, 17, 20, 40] : [3]) {
    const run = (): Promise<ScenarioReport> => runScenario(scenarioOf(seed) ?? assert.fail(), seed);
    assert.equal((await run()).hash, (await run()).hash, `seed ${seed}`);
  }
});

test('indexes agree with their model through writes, expiry, migrations and crashes', async () => {
  for (let seed = 1; seed <= (isFullRun ? 10 : 1); seed++)
    assert.equal((await runScenario('records', seed)).violation, undefined, `seed ${seed}`);
});

test('a cluster with every feature on passes all checkers, with and without a held feature level', async () => {
  for (const features of [FEATURE_NAMES, FEATURE_NAMES.filter((name) => name !== 'held-level')]) {
    const { violation, apiCalls } = await runPlan(drawPlan(1, isFullRun ? 30_000 : 10_000, undefined, features));
    assert.equal(violation, undefined);
    assert.ok(apiCalls > 100, 'clients make progress');
  }
});

test('a campaign passes all checkers, and a full one covers every pair of features', async (t) => {
  const seeds = Math.round((isFullRun ? 225 : 9) * scale);
  const summary = await runCampaign({ from: 1, seeds, workers: isFullRun ? Math.min(2, availableParallelism()) : 1, durationMs: 30_000 });
  t.diagnostic(describeSummary(summary));
  assert.deepEqual(
    summary.failures.map(({ seed, violation }) => `npm run sim -- --seed ${seed}: ${violation}`),
    [],
  );
  assert.equal(summary.seeds, seeds);
  assert.equal(summary.undecided, 0, 'the linearizability search reached a verdict on every history');
  assert.ok(summary.apiCalls > 30 * seeds && summary.watchEvents > 30 * seeds, 'full API clients and watchers make progress');
  if (!isFullRun) return;
  assert.ok(summary.answered > 100 * seeds, 'clients make progress between faults');
  assert.deepEqual(Object.keys(summary.forcedYields).sort(), ['admission', 'backpressure', 'disk-read', 'slice', 'step']);
  assert.deepEqual(Object.keys(summary.pairs).sort(), pairsOf(FEATURE_NAMES).sort());
});

test('a voter joins a single-member cluster, which needs its vote before it has learned its ID', async () => {
  const reliable = { delayMs: [1, 2], loss: 0, duplication: 0, datagram: false } as const;
  const machine = { clockRate: 1, syncMs: [0.5, 1] } as const;
  const plan: Plan = {
    ...plainPlan(1),
    members: 1,
    membership: 'changing',
    machines: [machine, machine],
    victims: [],
    weather: reliable,
    faults: [{ kind: 'add-member', atMs: 3000, machine: 1, asLearner: false }],
  };
  const { violation, answered } = await runPlan(plan);
  assert.equal(violation, undefined);
  assert.ok(answered > 50);
});

test('a member that lost its disk never gets its old ID back, even if it had not published its name', async () => {
  const machine = { clockRate: 1, syncMs: [0.5, 1] } as const;
  const plan: Plan = {
    ...plainPlan(1055),
    members: 3,
    membership: 'rejoin',
    machines: [machine, machine, machine],
    victims: [],
    weather: { delayMs: [5, 50], loss: 0.15, duplication: 0.2, datagram: true },
    faults: [{ kind: 'rejoin', atMs: 2217, machine: 0, downMs: 1800 }],
  };
  assert.equal((await runPlan(plan)).violation, undefined);
});

test('corruption at rest on one of three members is repaired, in the store and in the Raft log', async () => {
  const machine = { clockRate: 1, syncMs: [0.5, 1] } as const;
  const base = plainPlan(1, 28_000);
  const planOf = (seed: number): Plan => ({
    ...base,
    // With these sizes, both tables and closed log segments exist by the time of the first fault.
    sizes: { ...base.sizes, memtableBytes: 4 << 10, segmentBytes: 4 << 10, keptEntries: 5000 },
    members: 3,
    membership: 'fixed',
    machines: [machine, machine, machine],
    victims: [1],
    weather: { delayMs: [1, 10], loss: 0, duplication: 0, datagram: false },
    faults: [15_000, 18_000, 21_000, 24_000].flatMap((atMs, i) => [
      { kind: 'rot', atMs, machine: 1, what: 'flip', seed: seed + i },
      { kind: 'crash', atMs: atMs + 700, machine: 1, mode: 'lost', downMs: 200 },
    ]),
  });
  // Each bit flip hits a random file. Of these sixteen, some hit the store and some hit the log.
  let timeline = '';
  for (const seed of [10, 20, 30, 40]) {
    const { violation, lines } = await runPlan(planOf(seed), { keepsLines: true });
    assert.equal(violation, undefined);
    timeline += JSON.stringify(lines);
  }
  for (const event of ['repair snapshot', 'joined through']) assert.ok(timeline.includes(event), event);
});

test('a member that is removed during the liveness phase does not have to respond', async () => {
  assert.equal((await runPlan(plainPlan(346))).violation, undefined);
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
