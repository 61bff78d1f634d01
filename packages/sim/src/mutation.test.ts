// Checks that the simulator detects a sample of the mutations. To test all of them, run `npm run sim -- --mutations 500`.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MISSED_MUTATIONS } from './host/ci-seeds.ts';
import { mutations } from './host/mutations.ts';
import { MutationSandbox, ciRuns, consecutiveRuns, isApplicable } from './host/mutation-runner.ts';

/** `from` is a seed that is known to trigger the bug. If a change of timing ends that, the seeds after it are tried. */
const SAMPLE = [
  { namePrefix: 'keeps entries that conflict with the leader', from: 1, checker: 'raft' },
  { namePrefix: 'order: a follower', from: 4, checker: 'order' },
];

test('every mutation matches the compiled code exactly once', () => {
  assert.deepEqual(
    mutations.filter((mutation) => !isApplicable(mutation)).map(({ name }) => name),
    [],
  );
  assert.equal(new Set(mutations.map(({ name }) => name)).size, mutations.length);
});

test('CI runs every seed that a mutation names', () => {
  for (const mutation of mutations)
    if (mutation.ciSeed !== undefined) assert.equal(ciRuns(mutation)[0]?.seed, mutation.ciSeed, mutation.name);
});

test('each mutation either names the seed of CI that detects it, or is listed as missed', () => {
  const withoutSeed = mutations.filter(({ ciSeed }) => ciSeed === undefined).map(({ name }) => name);
  assert.deepEqual(withoutSeed.sort(), [...MISSED_MUTATIONS].sort());
});

test('the simulator detects a sample of the mutations', async (t) => {
  const sandbox = new MutationSandbox();
  t.after(() => sandbox.remove());
  for (const { namePrefix, from, checker } of SAMPLE) {
    const mutation = mutations.find(({ name }) => name.startsWith(namePrefix)) ?? assert.fail(`no mutation is named ${namePrefix}`);
    const { seed, violation } = await sandbox.run(mutation, consecutiveRuns(mutation, from, 60, 30_000));
    assert.match(violation, new RegExp(`^${checker}: `), namePrefix);
    t.diagnostic(`${namePrefix}: detected by seed ${seed}`);
  }
});
