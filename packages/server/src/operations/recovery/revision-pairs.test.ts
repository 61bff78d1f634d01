// Every pair of recoveries. The first one replaces a cluster, and clients use its successor. The second one then starts
// from the remains of either cluster, again and again. Each time, its revisions must continue above all that clients have seen.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { RECOVERIES, RESTORES, Scene } from '../../test-support/recoveries.ts';

const isFullRun = process.env['DISTROKV_TEST_SWEEP'] === 'all';
/** The flags that etcd's manual advises. */
const USUAL_BUMP = { bumpRevision: 1_000_000_000, marksCompacted: true };
const COMPACTED = { message: /required revision has been compacted/ };

function countAt({ fixture: t }: Scene, revision: number): Promise<number> {
  return t.waitFor(t.send(pb.KV.methods.range, { key: utf8('early'), revision })).then(({ count }) => count);
}

for (const [first, recover] of Object.entries(RECOVERIES).filter(([name]) => isFullRun || name === 'restore'))
  test(`after ${first}, no recovery uses a revision again`, async () => {
    const scene = new Scene();
    const original = await scene.live();
    const successor = await scene.live(await scene.recover(recover, original.remains));
    assert.ok(successor.seen > original.seen + 2);
    let { seen } = successor;
    for (const [second, run] of Object.entries(RECOVERIES))
      for (const options of second in RESTORES ? [{}, USUAL_BUMP] : [{}])
        for (const { remains } of [successor, successor, original]) {
          await scene.fixture.advance(10);
          await scene.serve(await scene.recover(run, remains, options), async () => {
            const revision = await scene.fixture.put('next');
            assert.ok(revision > seen, `${second} continues at ${revision}, after ${seen}`);
            if (second !== 'restore' && second !== 'follow') await assert.rejects(countAt(scene, seen), COMPACTED, second);
            seen = revision;
          });
        }
  });

test('a restore keeps the history, and what an earlier restore has skipped stays skipped', async () => {
  const scene = new Scene();
  const original = await scene.live();
  const { remains } = await scene.live(await scene.recover(RESTORES['snapshot restore'] ?? assert.fail(), original.remains));
  for (const [name, run] of Object.entries(RESTORES))
    await scene.serve(await scene.recover(run, remains), async () => {
      assert.deepEqual([await countAt(scene, 1), await countAt(scene, 2)], [0, 1], name);
      await assert.rejects(countAt(scene, original.seen), COMPACTED, name);
    });
});

test('a bump of 0 continues at the restored revision, and one above a billion is a minimum', async () => {
  const scene = new Scene();
  const { remains } = await scene.live();
  for (const [name, run] of Object.entries(RESTORES)) {
    const next = async (bumpRevision: number): Promise<number> =>
      scene.serve(await scene.recover(run, remains, { bumpRevision }), () => scene.fixture.put('next'));
    assert.equal((await next(2 ** 47)) - (await next(0)), 2 ** 47, name);
    await assert.rejects(next(2 ** 48), /pass a smaller --bump-revision/, name);
  }
});

test('a member that holds the feature level raises the revision by compacting, which the previous release can do', async () => {
  const scene = new Scene();
  const { remains, seen } = await scene.live();
  for (const [name, run] of Object.entries(RESTORES)) {
    const disk = await scene.recover(run, remains);
    const check = async (): Promise<void> => {
      assert.ok((await scene.fixture.put('next')) > seen + 1, name);
      await assert.rejects(countAt(scene, 2), COMPACTED, name);
    };
    await scene.serve(disk, check, { holdsFeatureLevel: true });
    assert.match(Buffer.from(await disk.readFile('/data/VERSION', 100)).toString(), /\b5\n/, name);
  }
});
