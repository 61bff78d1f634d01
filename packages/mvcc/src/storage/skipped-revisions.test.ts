import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { keyRange } from '../key-range.ts';
import { runSteps } from '../steps.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { put, range } from '../test-support/requests.ts';
import { RecordingSink, showEvent, watch } from '../test-support/watching.ts';

const [FIRST, SECOND] = [2 ** 44, 2 ** 45];

/** Has the revisions 1 to 3, FIRST and the next, and SECOND and the next. */
async function restoredTwice(): Promise<StoreFixture> {
  const t = await StoreFixture.open();
  for (const step of ['a', 'b', FIRST, 'c', SECOND, 'd'])
    if (typeof step === 'string') await t.put(put('k', step));
    else await t.apply({ kind: 'skip-revisions', request: { revision: step, physical: false } });
  await t.flush();
  await t.crashAndRecover();
  return t;
}

/** Starts all watchers at once, so that they can share a scan of the history. */
function watchFrom({ store: { watches } }: StoreFixture, starts: readonly number[]): RecordingSink[] {
  const sinks = starts.map((startRevision) => {
    const sink = new RecordingSink(watches);
    watches.create(watch(keyRange(utf8('k'), utf8('')), { startRevision, prevKv: true }), sink);
    return sink;
  });
  for (let steps = 0; watches.step() !== false; steps++) assert.ok(steps < 100, 'the watchers jump over the skipped revisions');
  return sinks;
}

test('only the skipped revisions are unreadable', async () => {
  const t = await restoredTwice();
  const valueAt = (revision: number): string => Buffer.from(t.range(range('k', { revision })).kvs[0]?.value ?? []).toString();
  assert.equal([2, 3, FIRST, FIRST + 1, SECOND, SECOND + 1].map(valueAt).join(''), 'abbccd');
  for (const revision of [4, FIRST - 1, FIRST + 2, SECOND - 1]) assert.throws(() => valueAt(revision), { code: 'compacted' });
  assert.equal(runSteps(t.store.reads.hash(0)).hashRevision, SECOND + 1);
});

test('a watch starts at any revision that the store has had, and is told to start over at any other', async () => {
  const t = await restoredTwice();
  const events = ['3 put k=b (a)', `${FIRST + 1} put k=c (b)`, `${SECOND + 1} put k=d (c)`];
  const expected = [
    [3, events],
    [4, FIRST],
    [5, FIRST],
    [FIRST - 1, FIRST],
    [FIRST, events.slice(1)],
    [FIRST + 1, events.slice(1)],
    [FIRST + 2, SECOND],
    [FIRST + 3, SECOND],
  ] as const;
  const sinks = watchFrom(
    t,
    expected.map(([start]) => start),
  );
  assert.deepEqual(
    sinks.map(({ compactedAt, all }) => compactedAt ?? all.map(showEvent)),
    expected.map(([, outcome]) => outcome),
  );
  // Some clients resume after the revision in a header.
  for (const { revision } of sinks.flatMap(({ responses }) => responses))
    assert.equal(watchFrom(t, [revision + 1])[0]?.compactedAt, undefined, `after ${revision}`);
});

test('a retention of revisions does not count the skipped ones', async () => {
  const { skipped, state } = (await restoredTwice()).store;
  assert.deepEqual(
    [1, 2, 3, 4].map((count) => skipped.countBack(state.revision, count)),
    [SECOND, FIRST, 2, 1],
  );
});
