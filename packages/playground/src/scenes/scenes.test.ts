// Verifies that every lesson's scene still demonstrates what its text describes. If a change to the server shifts the
// timing, test-support/find-scene.ts searches for a new seed and fault schedule.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { preloadServer } from '@distrokv/sim';
import { SceneRunner } from '../test-support/scene-runner.ts';
import { termAt } from './recording-queries.ts';
import { lessons } from './lessons.ts';

await preloadServer();

for (const { name, scene, goal, description } of lessons) {
  test(`the “${name}” scene reaches its goal without a violation`, async () => {
    const runner = new SceneRunner(scene);
    await runner.simulation.advanceTo(goal.byMs);
    assert.ok(
      goal.isReached(runner.recording),
      `goal not reached; search for a new scene with: node packages/playground/dist/test-support/find-scene.js ${name}`,
    );
    assert.equal(runner.simulation.check().violation, undefined);
    if (name === 'election') {
      const { recording } = runner;
      const timeoutMs = recording.notes.find(({ value }) => value.text.includes('candidate'))?.atMs ?? assert.fail('nobody campaigned');
      const kindsBetween = (fromMs: number, toMs: number): Set<string> =>
        new Set(recording.messages(0, Infinity).flatMap(({ atMs, kind }) => (atMs >= fromMs && atMs < toMs ? kind : [])));
      assert.ok(kindsBetween(0, timeoutMs - 1).has('heartbeat'), 'the members probe each other');
      assert.ok(!kindsBetween(0, timeoutMs - 1).has('vote'), 'nothing is drawn as a vote before the first timeout');
      assert.ok(kindsBetween(timeoutMs - 1, timeoutMs + 1).has('vote'), 'the pre-votes are drawn as votes');
      recording.truncateAfter(-1);
      assert.equal(recording.members, 0, 'the next lesson inherits no members');
    }
    if (name !== 'figure-8') return;
    // Follow the instructions in the lesson's description.
    const [, entry, ...holders] = (/Entry (\d+) of term 1 is on n(\d), n(\d) and n(\d)/.exec(description) ?? []).map(Number);
    const termOf = (member = 0): number | undefined => termAt(runner.recording, member - 1, entry ?? 0, runner.nowMs);
    assert.deepEqual(holders.map(termOf), [1, 1, 1]);
    runner.inject({ kind: 'kill', machine: Number(/select n(\d)/.exec(description)?.[1]) - 1, downMs: 1e9 });
    const restarted = scene.faults.flatMap((fault) => (fault.kind === 'help' ? fault.machine : [])).at(-1) ?? -1;
    assert.match(description, new RegExp(`n${restarted + 1} is back`));
    await runner.until(() => runner.leader === restarted);
    await runner.advanceBy(100);
    assert.equal(termOf(holders[1]), 2, 'the old entry was overwritten');
    assert.equal(runner.simulation.check().violation, undefined);
  });
}
