import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createMemoryEnv } from '@distrokv/env';
import type { LeaderChange } from '@distrokv/pictures';
import { Broadcaster, MAX_SUBSCRIBERS } from './broadcaster.ts';

const leaderChange = (term: number): LeaderChange => ({ kind: 'leader', atMs: 0, id: 'a', term, pauseMs: 0 });
const termsIn = (lines: string | undefined): number[] =>
  (lines ?? '')
    .trim()
    .split('\n')
    .map((line) => (JSON.parse(line) as LeaderChange).term);

function start() {
  const env = createMemoryEnv({ seed: 1 });
  const counts = { prepared: 0, statuses: 0 };
  const view = { prepare: () => void counts.prepared++, status: () => leaderChange(1000 + ++counts.statuses) };
  return { env, counts, audience: new Broadcaster(env, view) };
}

test('the source is not polled while there are no subscribers', async () => {
  const { env, counts, audience } = start();
  await env.time.advance(10_000);
  assert.deepEqual(counts, { prepared: 0, statuses: 0 });
  const subscriber = audience.subscribe([]);
  await env.time.advance(1_000);
  assert.deepEqual(counts, { prepared: 5, statuses: 4 });
  subscriber.end();
  await env.time.advance(10_000);
  assert.equal(counts.statuses, 4);
});

test('a slow subscriber skips status updates but receives every other event', async () => {
  const { env, audience } = start();
  const subscriber = audience.subscribe([leaderChange(1)])[Symbol.asyncIterator]();
  await env.time.advance(500);
  audience.publish(leaderChange(2));
  await env.time.advance(500);
  audience.publish(leaderChange(3));
  assert.deepEqual(termsIn((await subscriber.next()).value as string), [1, 2, 3, 1004]);
});

test('a subscriber is disconnected if it stops reading', async () => {
  const { audience } = start();
  let ends = 0;
  const idle = audience.subscribe([], () => ends++)[Symbol.asyncIterator]();
  for (let term = 0; term <= 256; term++) audience.publish(leaderChange(term));
  assert.equal((await idle.next()).done, true);
  assert.equal(ends, 1);
});

test('the number of subscribers is limited', () => {
  const { audience } = start();
  const subscribers = Array.from({ length: MAX_SUBSCRIBERS }, () => audience.subscribe([]));
  assert.ok(audience.isFull);
  subscribers[0]?.end();
  assert.ok(!audience.isFull);
  audience.endAll();
});
