// What the cluster view shows of a run.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defined } from '@distrokv/base';
import { type Timeline, strokeAt, timelineRowY } from '@distrokv/pictures';
import { ENDLESS_MS, preloadServer } from '@distrokv/sim';
import { Recording } from '../recording.ts';
import { partition } from '../scenes/partition.ts';
import { SceneRunner } from '../test-support/scene-runner.ts';
import { barriersOf } from './barriers.ts';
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
  assert.deepEqual(shown.barriers, [{ belowRow: 1, fromMs: 2198, toMs: 4000, isComplete: true, text: 'partition' }]);

  // The partition ends when its first link is healed, and a message to a member is lost from when that is killed.
  runner.inject({ kind: 'mend', from: 1, to: 2 });
  runner.inject({ kind: 'kill', machine: 4, downMs: ENDLESS_MS });
  await runner.advanceBy(300);
  const later = timelineAt({ recording, atMs: 4300, windowMs: 600, selectedMessage: undefined, isNarrow: false });
  assert.deepEqual(
    later.barriers?.map(({ text, toMs }) => `${text} until ${toMs}`),
    ['partition until 4000', 'cut: n1 ↔ n3, n1 ↔ n4, n1 ↔ n5 until 4300', 'cut: n2 ↔ n4, n2 ↔ n5 until 4300'],
  );
  const toKilled = later.strokes.filter(({ from, to }) => from === member && to === 4);
  assert.deepEqual(
    [...new Set(toKilled.map(({ arrivesMs, lostMs }) => `${arrivesMs > 4000} ${lostMs !== undefined}`))],
    ['false false', 'true true'],
  );
});

test('a link that is cut in one direction has an arrow, and a rewind takes its barrier back', () => {
  const recording = new Recording();
  const textsAt = (ms: number): string[] => recording.cutIntervals(ms, ms).flatMap((each) => barriersOf(each, 3).map(({ text }) => text));
  recording.add([
    { kind: 'link', atMs: 10, from: 2, to: 0, isCut: true },
    { kind: 'link', atMs: 20, from: 1, to: 2, isCut: true },
    { kind: 'link', atMs: 30, from: 2, to: 0, isCut: false },
  ]);
  assert.deepEqual([5, 15, 25, 35].map(textsAt), [[], ['cut: n1 ← n3'], ['cut: n1 ← n3', 'cut: n2 → n3'], ['cut: n2 → n3']]);
  recording.truncateAfter(15);
  assert.deepEqual(textsAt(35), ['cut: n1 ← n3']);
});
