// Plans with fixed seeds. The soak also runs a campaign of fresh ones, and scenarios/run.test.ts runs the scenarios.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Evidence, addCounts, missingFrom } from './evidence.ts';
import { FEATURE_NAMES, pairsOf } from './features/names.ts';
import { runCampaign } from './host/campaign.ts';
import { CI_PLANS, COMPATIBLE_FEATURES } from './host/ci-seeds.ts';
import { preloadServer } from './host/preload.ts';
import { type Plan, drawPlan } from './plan.ts';
import { range } from './random-choice.ts';
import { describeSummary } from './report.ts';
import { type Report, runPlan } from './run.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
const isFullRun = process.env['DISTROKV_TEST_TIER'] !== 'default';
/** Declares a test that is too long for `npm test`. */
const longTest = (title: string, run: () => Promise<void>): void => void (isFullRun && test(title, run));

const plainPlan = (seed: number, durationMs?: number): Plan => drawPlan(seed, durationMs, undefined, []);

await preloadServer();

test('the same seed produces the same run', async () => {
  for (let seed = 1; seed <= (isSoak ? 20 : isFullRun ? 2 : 1); seed++) {
    const [first, second] = [await runPlan(drawPlan(seed, 5000)), await runPlan(drawPlan(seed, 5000))];
    assert.equal(first.violation, undefined, `seed ${seed}`);
    assert.equal(first.hash, second.hash, `seed ${seed}`);
  }
});

// CI's plans include a longer one with these features.
if (!isFullRun)
  test('a cluster with every feature on passes all checkers', async () => {
    const { violation, undecided, evidence } = await runPlan(drawPlan(1, 10_000, undefined, COMPATIBLE_FEATURES));
    assert.equal(violation, undefined);
    assert.equal(undecided, 0);
    assert.ok((evidence['API calls'] ?? 0) > 100, 'clients make progress');
  });

longTest('plans with every feature, kind of fault and forced yield pass all checkers, and give each something to judge', async () => {
  const plans = CI_PLANS.map(({ seed, features }) => drawPlan(seed, undefined, undefined, features));
  const kindsOf = (some: Plan[]): Set<string> => new Set(some.flatMap(({ faults }) => faults.map(({ kind }) => kind)));
  assert.deepEqual(kindsOf(plans), kindsOf(range(200).map((seed) => drawPlan(seed))));
  const reports: Report[] = [];
  for (const plan of plans) reports.push(await runPlan(plan));
  const judged: Evidence = {};
  for (const { seed, features, violation, undecided, evidence } of reports) {
    const replay = `npm run sim -- --seed ${seed} --features ${features.join() || 'none'}`;
    assert.equal(violation, undefined, `${replay}: ${violation?.message}`);
    assert.ok(undecided === 0 && evidence['register operations'], `${replay}: the linearizability search reached no verdict`);
    if (features.length >= COMPATIBLE_FEATURES.length) assert.ok((evidence['API calls'] ?? 0) > 100, `${replay}: clients make progress`);
    addCounts(judged, evidence);
  }
  assert.deepEqual(missingFrom(judged), ['operations after a recovery'], 'only scenarios recover a cluster');
  const mean = (total = 0): number => total / reports.length;
  assert.ok(mean(judged['API calls']) > 30 && mean(judged['watch events']) > 30, 'full API clients and watchers make progress');
  assert.ok(mean(reports.reduce((sum, { answered }) => sum + answered, 0)) > 100, 'clients make progress between faults');
  const yields = new Set(reports.flatMap(({ forcedYields }) => Object.keys(forcedYields)));
  assert.deepEqual([...yields].sort(), ['admission', 'backpressure', 'disk-read', 'slice', 'step']);
});

test('the plans of a campaign draw every pair of features', () => {
  const drawn = new Set(range(225).flatMap((i) => pairsOf(drawPlan(i + 1).features ?? [])));
  assert.deepEqual([...drawn].sort(), pairsOf(FEATURE_NAMES).sort());
});

longTest('a campaign runs its seeds on a worker thread, and sums up their reports', async () => {
  const summary = await runCampaign({ from: 8, seeds: 1, workers: 1, durationMs: 5000 });
  assert.deepEqual(summary.failures, []);
  assert.ok(summary.answered > 0);
  assert.equal(summary.pairs['auth + rate-limits'], 1);
  assert.match(describeSummary(summary), /^seeds +1$/m);
  assert.match(describeSummary(summary), /^judged: register operations +\d+\njudged: operations after a recovery +NONE$/m);
});

longTest('a voter joins a single-member cluster, which needs its vote before it has learned its ID', async () => {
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

longTest('a member that lost its disk never gets its old ID back, even if it had not published its name', async () => {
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

longTest('corruption at rest on one of three members is repaired, in the store and in the Raft log', async () => {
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
