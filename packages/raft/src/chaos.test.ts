// Runs random schedules on clusters of 1, 3 and 5 members (see test-support/chaos.ts). Set RAFT_SEEDS to run more
// seeds, and RAFT_FIRST_SEED to reproduce a failure.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runChaos } from './test-support/chaos.ts';
import type { ChaosReport } from './test-support/chaos.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';
const seeds = Number(process.env['RAFT_SEEDS'] ?? (isSampled ? 20 : 150));
const firstSeed = Number(process.env['RAFT_FIRST_SEED'] ?? process.env['DISTROKV_TEST_SEED'] ?? 1);
const eventsPerMember = 1000;

/** Totals the reports, so that the test can check that the schedules exercised enough behavior to be meaningful. */
function sum(reports: readonly ChaosReport[]): ChaosReport {
  const total = (pick: (report: ChaosReport) => number): number => reports.reduce((n, report) => n + pick(report), 0);
  return {
    committed: total((r) => r.committed),
    elections: total((r) => r.elections),
    crashes: total((r) => r.crashes),
    reads: total((r) => r.reads),
    configurations: total((r) => r.configurations),
    snapshots: total((r) => r.snapshots),
  };
}

for (const size of [1, 3, 5]) {
  test(`${size} member${size > 1 ? 's' : ''}: safety holds under ${seeds} random schedules, and the cluster recovers after each`, (t) => {
    const reports: ChaosReport[] = [];
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
      try {
        reports.push(runChaos(seed, size, size * eventsPerMember));
      } catch (error) {
        throw new Error(`seed ${seed}, ${size} members (RAFT_FIRST_SEED=${seed} RAFT_SEEDS=1)`, { cause: error });
      }
    }
    const { committed, elections, crashes, reads, configurations, snapshots } = sum(reports);
    t.diagnostic(`${committed} entries committed, ${elections} elections won, ${crashes} crashes, ${reads} reads served`);
    t.diagnostic(`${configurations} configurations committed, ${snapshots} snapshots installed`);
    if (seeds >= 100)
      assert.ok(
        committed > 12 * seeds &&
          elections > seeds &&
          crashes > seeds &&
          reads > 5 * seeds &&
          2 * configurations > seeds &&
          3 * snapshots > seeds,
        'the schedules must exercise commits, elections, crashes, reads, membership changes and snapshots',
      );
  });
}

test('delayed votes may elect a leader that lacks what a later term has committed', () => {
  assert.ok(runChaos(122_553_655, 5, 5 * eventsPerMember).committed > 24);
});

test('a sole member may lead a term again that no disk and no peer has seen', () => {
  assert.ok(runChaos(268_538_255, 1, eventsPerMember).committed > 1);
});

test('the same seed produces the same run', () => {
  assert.deepEqual(runChaos(7, 3, 3000), runChaos(7, 3, 3000));
});
