// Every pair of recoveries. The first one replaces a cluster, and clients use its successor. The second one then starts
// from the remains of either cluster. Its revisions must continue above all that clients have seen. If they do not and the
// backup target shows it, it must say so, with a bump that is enough. Otherwise the manual's bump must be enough. It must
// also say if a third recovery could fall behind it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RECOVERIES, type Remains, Scene } from '../../test-support/recoveries.ts';

/** Otherwise the first recovery is always a repair. */
const isFullRun = process.env['DISTROKV_TEST_SWEEP'] === 'all';
const USUAL_BUMP = 1_000_000_000;

const advisedBump = (warning: string | undefined): number => Number(/--bump-revision (\d+) --mark-compacted$/.exec(warning ?? '')?.[1]);

async function checkSecondRecoveries(scene: Scene, remains: Remains, seen: number, source: string): Promise<void> {
  for (const [name, { takesBump, knowsSuccessor, run }] of Object.entries(RECOVERIES))
    for (const bump of takesBump ? [0, USUAL_BUMP] : [0]) {
      const label = `${name} of ${source} with a bump of ${bump}, after revision ${seen}`;
      const { revision, warning, warnings } = await scene.recover(run, remains, bump);
      // A third recovery, from the original, would continue at the revision of the clock.
      const isAhead = revision > scene.clockRevision && (bump > 0 || !takesBump);
      assert.equal(
        warnings.some((each) => each.endsWith(`up to ${revision} may be used again`)),
        isAhead,
        label,
      );
      if (!knowsSuccessor && bump === USUAL_BUMP) assert.equal(warning, undefined, `${label}: it warns without evidence`);
      if (revision >= seen) continue;
      assert.ok(takesBump, `${label}: it continues at ${revision}`);
      if (knowsSuccessor)
        assert.match(warning ?? '', new RegExp(`reached revision ${seen},.* continues at revision ${revision}\\b`), label);
      const enough = knowsSuccessor ? advisedBump(warning) : scene.clockRevision + 2 * USUAL_BUMP;
      const advised = await scene.recover(run, remains, enough);
      assert.ok(advised.revision >= seen, `${label}: a bump of ${enough} continues at ${advised.revision}`);
      assert.equal(advised.warning, undefined, label);
    }
}

/** The ways in which a successor's revision comes about. The other recoveries lead to the same ones. */
const FIRST_RECOVERIES = [
  ['repair', 'no'],
  ['force', 'no'],
  ['restore', 'no'],
  ['restore', 'the usual'],
  ['restore', "the clock's"],
  ['snapshot restore', 'the usual'],
  ['promote', 'the usual'],
] as const;

for (const [name, bumpKind] of isFullRun ? FIRST_RECOVERIES : FIRST_RECOVERIES.slice(0, 1))
  test(`after ${name} with ${bumpKind} bump, every recovery can keep revisions from going backward`, async () => {
    const scene = new Scene();
    const original = await scene.live();
    const { run } = RECOVERIES[name];
    const bump = { no: 0, 'the usual': USUAL_BUMP, "the clock's": scene.clockRevision + 2 * USUAL_BUMP }[bumpKind];
    const { disk, warnings } = await scene.recover(run, original.remains, bump);
    const successor = await scene.live(disk);
    const seen = Math.max(original.seen, successor.seen);
    await checkSecondRecoveries(scene, successor.remains, seen, 'the successor');
    // A recovery that is ahead of the clock says until when no other may start from older data.
    const until = /^until (\S+), another recovery/m.exec(warnings.join('\n'))?.[1];
    if (until !== undefined) await scene.sleepUntil(Date.parse(until) + 1000);
    await checkSecondRecoveries(scene, original.remains, seen, 'the original');
  });
