// Tests the accuracy and the bounds of traffic sampling, in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { SimulatedTime, createMemoryEnv } from '@distrokv/env';
import { usage as pb } from '@distrokv/proto';
import { trafficReport } from './traffic-report.ts';
import { TRAFFIC_WINDOW_MS, TrafficSampler } from './traffic-sampler.ts';

function setUp() {
  const time = new SimulatedTime();
  const sampler = new TrafficSampler(createMemoryEnv({ seed: 1, time }));
  const send = (user: string, bytes: number, isWrite = true): void => {
    if (sampler.isDue(bytes)) sampler.record(bytes, { user, peer: 'host:1', key: utf8(`${user}/key`), isWrite, requests: 1, bytes });
  };
  const report = (): pb.TrafficResponse => trafficReport(sampler.recent(), pb.TrafficRequest.create({ limit: 10 }), '');
  /** Calls `round` ten times a second, and stops just after the last call. */
  const run = async (seconds: number, round: () => void): Promise<void> => {
    for (let i = 0; i < 10 * seconds; i++) {
      await time.advance(100);
      round();
    }
  };
  return { time, sampler, send, report, run };
}

function assertNear(actual: number | undefined, expected: number, tolerance: number): void {
  assert.ok(Math.abs((actual ?? 0) - expected) <= tolerance * expected, `${actual} instead of ${expected}`);
}

test('a flood is sampled sparsely, yet its rates and those of a few huge responses beside it are close', async () => {
  const { sampler, send, report, run } = setUp();
  let mostSamples = 0;
  await run(12, () => {
    // The strict alternation would defeat sampling at a fixed interval.
    for (let i = 0; i < 10_000; i++) send(i % 4 === 0 ? 'quarter' : 'flood', 100);
    send('lister', 5e6, false);
    mostSamples = Math.max(mostSamples, sampler.recent().length);
  });
  const { clients, prefixes, estimated } = report();
  const countsOf = (name: string): pb.TrafficCounts | undefined => clients.find(({ user }) => user === name)?.counts;
  assert.ok(estimated);
  assertNear(countsOf('flood')?.writes, 375_000, 0.1);
  assertNear(countsOf('quarter')?.writeBytes, 12_500_000, 0.2);
  assertNear(countsOf('lister')?.readBytes, 250e6, 0.15);
  assert.deepEqual(
    prefixes.map(({ prefix }) => fromUtf8(prefix)),
    ['flood/', 'quarter/', 'lister/'],
  );
  assert.ok(mostSamples < 2500 && sampler.recent().length < 1500, `${mostSamples}, then ${sampler.recent().length} samples`);
});

test('a burst of a million clients between two ticks leaves a bounded number of samples', () => {
  const { sampler, send, report } = setUp();
  for (let i = 0; i < 1e6; i++) send(i % 2 === 0 ? 'a' : 'b', 10);
  assert.ok(sampler.recent().length < 1300, `${sampler.recent().length} samples`);
  assertNear(report().total?.writes, 1e6, 0.3);
});

test('light traffic is counted exactly, also after a flood, and is forgotten after the window', async () => {
  const { time, sampler, send, report, run } = setUp();
  await run(2, () => Array.from({ length: 5000 }, () => send('flood', 10)));
  await run(9, () => [send('a', 10), send('a', 30), send('b', 2e6, false)]);
  const { clients, estimated } = report();
  assert.deepEqual(
    [estimated, clients.map(({ user, counts }) => [user, counts])],
    [
      false,
      [
        ['b', { reads: 50, writes: 0, readBytes: 100e6, writeBytes: 0 }],
        ['a', { reads: 0, writes: 100, readBytes: 0, writeBytes: 2000 }],
      ],
    ],
  );
  await time.advance(TRAFFIC_WINDOW_MS);
  assert.deepEqual(sampler.recent(), []);
});
