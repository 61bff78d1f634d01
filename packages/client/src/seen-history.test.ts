// Tests how a watch compares the epochs of members that lag, have forgotten some, or run an older version.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeenHistory } from './seen-history.ts';

/** Each response is `FIRST:TERM … @REVISION`. The ID is 1 unless `#ID` follows the term. Returns whether each one continues the history. */
function follow(...responses: string[]): boolean[] {
  const history = new SeenHistory();
  return responses.map((response) => {
    const epochs = Array.from(response.matchAll(/(\d+):(\d+)(?:#(\d+))?/g), ([, first, term, id = 1]) => ({
      firstRevision: Number(first),
      term: Number(term),
      id: Number(id),
    }));
    return history.continuesWith(epochs, Number(response.split('@')[1]));
  });
}

test('a later epoch continues the history, and one that takes a seen revision does not', () => {
  assert.deepEqual(follow('2:1 @9', '2:1 10:2 @20'), [true, true]);
  assert.deepEqual(follow('2:1 @9', '2:1 9:2 @20'), [true, false]);
  assert.deepEqual(follow('2:1 5:2 @9', '2:1 5:2#2 @20'), [true, false]);
  assert.deepEqual(follow('2:1 5:2 @9', '2:1 @20'), [true, false]);
});

test('a member that lags is compared again as it catches up', () => {
  assert.deepEqual(follow('2:1 5:2 @9', '2:1 @4', '2:1 5:2 @5', '2:1 5:2 10:3 @10'), [true, true, true, true]);
  assert.deepEqual(follow('2:1 5:2 @9', '2:1 @4', '2:1 5:3 @5'), [true, true, false]);
});

test('a history that has been reported counts as seen', () => {
  assert.deepEqual(follow('2:1 @9', '2:1 5:2 @6', '2:1 5:2 7:3 @7'), [true, false, true]);
});

test('a watch cannot continue from a forgotten epoch, but can on a member that is still in one', () => {
  assert.deepEqual(follow('2:1 @9', '0:0#0 10:2 @20'), [true, false]);
  assert.deepEqual(follow('0:0#0 10:2 @20', '2:1 @9'), [true, true]);
});

test('revisions in no epoch contradict nothing, so a watch lasts through a rolling upgrade', () => {
  assert.deepEqual(follow('@9', '5:1 @10', '@20', '5:1 15:2 @21', '25:3 @30'), [true, true, true, true, true]);
});
