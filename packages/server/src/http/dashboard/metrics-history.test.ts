import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Histogram } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { MetricsHistory, quantile } from './metrics-history.ts';

test('a sample covers its five-second interval, and 15 minutes of samples are kept', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const writes = new Histogram([0.001, 0.002, 0.004]);
  const totals = { reads: 1000, bytes: 7, revision: 100, revisions: 0, writes };
  const events: unknown[] = [];
  const history = new MetricsHistory({ env, totals: () => totals, onEvent: (event) => events.push(event) });
  history.start();
  totals.revision += 1e9;
  totals.revisions += 50;
  totals.reads += 5;
  for (let i = 0; i < 100; i++) writes.observe(0.0015);
  await env.time.advance(5_000);
  const [sample] = history.samples;
  assert.deepEqual([sample?.writes, sample?.reads, sample?.writeMs], [10, 1, 1.5]);
  await env.time.advance(1_000_000);
  assert.equal(history.samples.length, 180);
  assert.deepEqual([history.samples.at(-1)?.writes, history.samples.at(-1)?.writeMs], [0, undefined]);
  assert.equal(events.length, 201);
  history.stop();
});

test('a quantile is interpolated within its bucket', () => {
  const bounds = [1, 2, 4];
  assert.equal(quantile(bounds, [0, 0, 0, 0], 0.5), undefined);
  assert.equal(quantile(bounds, [10, 0, 0, 0], 0.5), 0.5);
  assert.equal(quantile(bounds, [0, 50, 50, 0], 0.99), 3.96);
  assert.equal(quantile(bounds, [0, 0, 0, 5], 0.5), 4);
});
