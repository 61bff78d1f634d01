// Checks that the simulator detects a sample of the mutations. To test all of them with more seeds, run
// `npm run sim -- --mutations 500`.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mutations } from './host/mutations.ts';
import { isApplicable, runMutations } from './host/mutation-runner.ts';

/** Mutations that are detected within a few seeds, by different checkers. */
const sample = [
  'does not sync the Raft log',
  'keeps entries that conflict with the leader',
  'a lost append is never retransmitted',
  'does not recover its term and vote',
  'every lease clock tick counts as a whole second',
];

test('every mutation matches the compiled code exactly once', () => {
  assert.deepEqual(
    mutations.filter((mutation) => !isApplicable(mutation)).map(({ name }) => name),
    [],
  );
  assert.equal(new Set(mutations.map(({ name }) => name)).size, mutations.length);
  assert.ok(mutations.length >= 30);
});

test('the simulator detects a sample of the mutations', async (t) => {
  const selected = mutations.filter(({ name }) => sample.includes(name));
  assert.equal(selected.length, sample.length);
  for (const { mutation, seeds, violation } of await runMutations(selected, {
    from: 1,
    maxSeeds: 60,
    durationMs: 30_000,
    workers: 2,
  })) {
    t.diagnostic(`${mutation.name}: ${seeds ?? 'no'} seeds, ${violation.slice(0, 120)}`);
    assert.notEqual(seeds, undefined, mutation.name);
  }
});

test('the simulator detects rarely triggered mutations, starting from seeds known to trigger them', async () => {
  const rare = [
    { namePrefix: 'watch events are dropped under backpressure', from: 39, checker: 'watch' },
    { namePrefix: 'a guarded write does not check its fencing token', from: 1, checker: 'held' },
    { namePrefix: 'quota: a transaction gets no credit', from: 1, checker: 'order' },
    { namePrefix: 'thresholds: a pipelined write', from: 1, checker: 'order' },
    { namePrefix: 'thresholds: renewals wait', from: 17, checker: 'lease' },
    { namePrefix: 'thresholds: a step of automatic membership', from: 3, checker: 'fail-stop' },
  ];
  for (const { namePrefix, from, checker } of rare) {
    const selected = mutations.filter(({ name }) => name.startsWith(namePrefix));
    const [result] = await runMutations(selected, { from, maxSeeds: 60, durationMs: 30_000, workers: 1 });
    assert.match(result?.violation ?? '', new RegExp(`^${checker}: `), namePrefix);
  }
});
