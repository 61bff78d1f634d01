// Checks that the simulator detects a sample of the mutations. To test all of them, run `npm run sim -- --mutations 500`.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mutations } from './host/mutations.ts';
import { MutationSandbox, isApplicable } from './host/mutation-runner.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';

/** `from` is a seed that is known to trigger the bug. If a change of timing ends that, the seeds after it are tried. */
const SAMPLE = [
  { namePrefix: 'keeps entries that conflict with the leader', from: 1, checker: 'raft' },
  { namePrefix: 'thresholds: a pipelined write', from: 1, checker: 'order' },
];
/** The other tests run these seeds without the mutation. */
const SOAK_SAMPLE = [
  { namePrefix: 'watch events are dropped under backpressure', from: 39, checker: 'watch' },
  { namePrefix: 'thresholds: renewals wait', from: 17, checker: 'lease' },
];

test('every mutation matches the compiled code exactly once', () => {
  assert.deepEqual(
    mutations.filter((mutation) => !isApplicable(mutation)).map(({ name }) => name),
    [],
  );
  assert.equal(new Set(mutations.map(({ name }) => name)).size, mutations.length);
});

test('the simulator detects a sample of the mutations', async (t) => {
  const sandbox = new MutationSandbox();
  t.after(() => sandbox.remove());
  for (const { namePrefix, from, checker } of isSoak ? [...SAMPLE, ...SOAK_SAMPLE] : SAMPLE) {
    const mutation = mutations.find(({ name }) => name.startsWith(namePrefix)) ?? assert.fail(`no mutation is named ${namePrefix}`);
    const { seeds = 0, violation } = await sandbox.run(mutation, from, 60, 30_000);
    assert.match(violation, new RegExp(`^${checker}: `), namePrefix);
    t.diagnostic(`${namePrefix}: detected by seed ${from + seeds - 1}`);
  }
});
