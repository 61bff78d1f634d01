import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Sample } from '@distrokv/pictures';
import { encodeActivity, mergeSamples, appendActivity } from './merge-samples.ts';

function sample(atMs: number, reads: number, answered: number, writeMs?: number): Sample {
  const times = writeMs === undefined ? {} : { writeMs, slowWriteMs: 3 * writeMs };
  return { kind: 'sample', atMs, writes: 7, reads, answered, bytes: 9, revision: 3, ...times };
}

test('samples of several members are merged despite clock skew', () => {
  // The peer's clock is an hour ahead.
  const [localNowMs, peerNowMs] = [100_000, 3_700_000];
  const past = [sample(peerNowMs - 9_000, 5, 1, 2), sample(peerNowMs - 4_000, 20, 30, 4)].map((each) => encodeActivity(each, peerNowMs));
  let known = appendActivity([], past, localNowMs);
  assert.deepEqual(mergeSamples(sample(localNowMs - 3_000, 1, 2, 8), [known]), sample(localNowMs - 3_000, 21, 32, 4));
  assert.deepEqual(mergeSamples(sample(localNowMs - 8_000, 1, 2, 8), [known]), sample(localNowMs - 8_000, 6, 3, 8));
  assert.deepEqual(mergeSamples(sample(localNowMs - 60_000, 1, 0), [known]), sample(localNowMs - 60_000, 1, 0));
  // A repeated report of the latest sample is ignored.
  known = appendActivity(known, past.slice(-1), localNowMs);
  assert.equal(known.length, 2);
  known = appendActivity(known, [encodeActivity(sample(peerNowMs, 1, 0), peerNowMs)], localNowMs + 1_000);
  assert.equal(known.length, 3);
  assert.equal(known.at(-1)?.writeMs, undefined);
});
