// What the cluster view shows of a run.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defined } from '@distrokv/base';
import { type Timeline, strokeAt, timelineRowY } from '@distrokv/pictures';
import { preloadServer } from '@distrokv/sim';
import { partition } from '../scenes/partition.ts';
import { SceneRunner } from '../test-support/scene-runner.ts';
import { describeMember, timelineAt } from './cluster.ts';

test('the view of a partition has plain labels, no probes, and its crosses between the two sides', async () => {
  await preloadServer();
  const runner = new SceneRunner(partition.scene);
  await runner.advanceBy(4000);
  const { recording } = runner;
  const shown = timelineAt({ recording, atMs: 4000, windowMs: 4000, selectedMessage: undefined, isNarrow: false });

  const labels = shown.bars.map(({ text }) => text).join('\n');
  assert.match(labels, /^put [abc] = v\d+ → n\d: rev \d+, /m);
  assert.doesNotMatch(labels, /\br\d/);

  const { member, term } = defined(recording.leaders.at(-1), 'the second leader').value;
  const campaign = defined(shown.rows[member], 'its row').slice(-3);
  assert.deepEqual(
    campaign.map(({ fromMs }) => describeMember(recording.viewAt(member, fromMs))),
    [`pre-candidate, term ${term - 1}`, `candidate, term ${term}`, `leader, term ${term}`],
  );

  const firstElectionMs = defined(recording.leaders[0], 'the first leader').atMs;
  const earlyHeartbeats = (strokes: Timeline['strokes']): number =>
    strokes.filter(({ kind, atMs }) => kind === 'heartbeat' && atMs < firstElectionMs).length;
  assert.ok(earlyHeartbeats(recording.messages(0, 4000)) > 0);
  assert.equal(earlyHeartbeats(shown.strokes), 0);

  // n1 and n2 are on one side, so every lost message ends between the second and the third row.
  const lost = shown.strokes.filter(({ lostMs, atMs }) => lostMs !== undefined && atMs > partition.fromMs);
  assert.ok(lost.some(({ from, to }) => from === 0 && to === 4));
  const width = 4_000_000;
  for (const stroke of lost)
    assert.equal(strokeAt({ ...shown, strokes: [stroke] }, width, ((stroke.lostMs ?? 0) * width) / 4000, timelineRowY(1.5)), stroke);
});
