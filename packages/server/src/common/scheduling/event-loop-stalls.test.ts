// Tests the detection of a real event loop stall, and the rate limit on stall warnings.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedTime, createNodeEnv, silentLogger } from '@distrokv/env';
import { StallDetector } from './event-loop-stalls.ts';

const HEARTBEAT_MS = 100;

/** Simulates a stall by moving the clock ahead of simulated time, so that timers appear to fire late. */
function setUp(): {
  time: SimulatedTime;
  stalls: StallDetector;
  logged: { ms: number; stalls?: number }[];
  readonly stall: (ms: number) => Promise<void>;
} {
  const time = new SimulatedTime();
  let offsetMs = 0;
  const logged: { ms: number; stalls?: number }[] = [];
  const stalls = new StallDetector({
    env: { timers: time.timers, clock: { monotonicMs: () => time.monotonicMs() + offsetMs, wallMs: () => time.wallMs() } },
    logger: { ...silentLogger, warn: (_message, fields) => logged.push(fields as { ms: number; stalls?: number }) },
    heartbeatMs: HEARTBEAT_MS,
  });
  stalls.start();
  return {
    time,
    stalls,
    logged,
    stall: async (ms) => {
      offsetMs += ms;
      await time.advance(HEARTBEAT_MS);
    },
  };
}

test('a blocked event loop is detected with the real clock and timers', async () => {
  const env = createNodeEnv();
  const stalls = new StallDetector({ env, logger: silentLogger, heartbeatMs: HEARTBEAT_MS });
  stalls.start();
  await env.timers.sleep(1);
  const until = env.clock.monotonicMs() + 4 * HEARTBEAT_MS;
  while (env.clock.monotonicMs() < until);
  await env.timers.sleep(1);
  stalls.stop();
  assert.ok(stalls.count >= 1);
  assert.ok(stalls.maxMs >= 3 * HEARTBEAT_MS, `measured ${stalls.maxMs} ms`);
});

test('only stalls longer than a heartbeat are counted, but the maximum includes shorter ones', async () => {
  const { time, stalls, logged, stall } = setUp();
  await time.advance(10_000);
  assert.deepEqual([stalls.count, stalls.maxMs], [0, 0]);
  await stall(HEARTBEAT_MS - 1);
  assert.deepEqual([stalls.count, stalls.maxMs], [0, HEARTBEAT_MS - 1]);
  await stall(3 * HEARTBEAT_MS);
  await stall(2 * HEARTBEAT_MS);
  assert.deepEqual([stalls.count, stalls.maxMs], [2, 3 * HEARTBEAT_MS]);
  assert.equal(logged.length, 1);
  stalls.stop();
  await stall(1000);
  assert.equal(stalls.count, 2, 'stopped');
});

test('warnings are rate-limited, and together account for every stall', async () => {
  const { stalls, logged, stall } = setUp();
  for (let i = 0; i < 40; i++) await stall(150);
  assert.equal(stalls.count, 40);
  assert.ok(logged.length >= 5 && logged.length <= 12, `${logged.length} lines in 10 s`);
  const before = logged.reduce((sum, line) => sum + (line.stalls ?? 1), 0);
  await stall(5000);
  assert.equal(
    logged.reduce((sum, line) => sum + (line.stalls ?? 1), 0),
    41,
  );
  assert.ok(before <= 40);
});

test('only repeated stalls without CPU time count as starvation', async () => {
  const starvedMsAfter = async (count: number, cpuShare: number): Promise<number> => {
    const time = new SimulatedTime();
    let offsetMs = 0;
    const clock = { monotonicMs: () => time.monotonicMs() + offsetMs, wallMs: () => 0, cpuMs: () => cpuShare * offsetMs };
    const stalls = new StallDetector({ env: { timers: time.timers, clock }, logger: silentLogger, heartbeatMs: HEARTBEAT_MS });
    stalls.start();
    for (let i = 0; i < count; i++) {
      offsetMs += 200;
      await time.advance(HEARTBEAT_MS / 4);
    }
    return stalls.starvedMs;
  };
  assert.deepEqual([await starvedMsAfter(1, 0), await starvedMsAfter(10, 1)], [0, 0]);
  assert.ok((await starvedMsAfter(3, 0)) > 25);
});

test('an idle member takes one sample per heartbeat, and four as soon as it is late or busy', async () => {
  const time = new SimulatedTime();
  const state = { offsetMs: 0, cpuMs: 0, samples: 0 };
  const cpuMs = (): number => {
    state.samples++;
    return state.cpuMs;
  };
  const clock = { monotonicMs: () => time.monotonicMs() + state.offsetMs, wallMs: () => 0, cpuMs };
  new StallDetector({ env: { timers: time.timers, clock }, logger: silentLogger, heartbeatMs: HEARTBEAT_MS }).start();
  const samplesInFourHeartbeats = async (): Promise<number> => {
    await time.advance(HEARTBEAT_MS);
    state.samples = 0;
    await time.advance(4 * HEARTBEAT_MS);
    return state.samples;
  };
  for (const cause of ['offsetMs', 'cpuMs'] as const) {
    await time.advance(10 * HEARTBEAT_MS);
    assert.equal(await samplesInFourHeartbeats(), 4);
    state[cause] += HEARTBEAT_MS / 4;
    assert.equal(await samplesInFourHeartbeats(), 16, cause);
  }
});
