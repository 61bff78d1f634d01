// Plans with fixed seeds. The soak also runs a campaign of fresh ones, and scenarios/run.test.ts runs the scenarios.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURE_NAMES, pairsOf } from './features/names.ts';
import { runCampaign } from './host/campaign.ts';
import { preloadServer } from './host/preload.ts';
import { type Plan, drawPlan } from './plan.ts';
import { range } from './random-choice.ts';
import { describeSummary } from './report.ts';
import { type Report, runPlan } from './run.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
const isFullRun = process.env['DISTROKV_TEST_TIER'] !== 'default';
/** Declares a test that is too long for `npm test`. */
const longTest = (title: string, run: () => Promise<void>): void => void (isFullRun && test(title, run));

/** With the next ones, these plans have every kind of fault. If a new kind is missing from them, add a seed that draws it. */
const COVERING_SEEDS = [6, 15, 26, 126];
/** Each of these has found a bug, or reaches that of a rarely triggered mutation. */
const REGRESSION_SEEDS = [7, 12, 39, 90, 109, 160, 168, 225, 770_979_695, 770_979_745];

const plainPlan = (seed: number, durationMs?: number): Plan => drawPlan(seed, durationMs, undefined, []);

await preloadServer();

test('the same seed produces the same run', async () => {
  for (let seed = 1; seed <= (isSoak ? 20 : isFullRun ? 2 : 1); seed++) {
    const [first, second] = [await runPlan(drawPlan(seed, 5000)), await runPlan(drawPlan(seed, 5000))];
    assert.equal(first.violation, undefined, `seed ${seed}`);
    assert.equal(first.hash, second.hash, `seed ${seed}`);
  }
});

test('a cluster with every feature on passes all checkers', async () => {
  const withoutHold = FEATURE_NAMES.filter((name) => name !== 'held-level');
  for (const features of isFullRun ? [withoutHold, FEATURE_NAMES] : [withoutHold]) {
    const { violation, apiCalls } = await runPlan(drawPlan(1, isFullRun ? 30_000 : 10_000, undefined, features));
    assert.equal(violation, undefined);
    assert.ok(apiCalls > 100, 'clients make progress');
  }
});

longTest('plans with every kind of fault and of forced yield pass all checkers', async () => {
  const seeds = [...COVERING_SEEDS, ...REGRESSION_SEEDS];
  const kindsOf = (some: number[]): Set<string> => new Set(some.flatMap((seed) => drawPlan(seed).faults.map(({ kind }) => kind)));
  assert.deepEqual(kindsOf(seeds), kindsOf(range(200)));
  const reports: Report[] = [];
  for (const seed of seeds) reports.push(await runPlan(drawPlan(seed)));
  assert.deepEqual(
    reports.flatMap(({ seed, violation }) => (violation ? `npm run sim -- --seed ${seed}: ${violation.message}` : [])),
    [],
  );
  const mean = (count: 'undecided' | 'apiCalls' | 'watchEvents' | 'answered'): number =>
    reports.reduce((sum, report) => sum + report[count], 0) / reports.length;
  assert.equal(mean('undecided'), 0, 'the linearizability search reached a verdict on every history');
  assert.ok(mean('apiCalls') > 30 && mean('watchEvents') > 30, 'full API clients and watchers make progress');
  assert.ok(mean('answered') > 100, 'clients make progress between faults');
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

longTest('a member that is removed during the liveness phase does not have to respond', async () => {
  assert.equal((await runPlan(plainPlan(346))).violation, undefined);
});
