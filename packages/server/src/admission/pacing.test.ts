// Tests the share of the event loop that a user's long reads get, on a clock that only work and rests advance.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Env } from '@distrokv/env';
import type { Steps } from '@distrokv/mvcc';
import { quotapb } from '@distrokv/proto';
import { pace } from './pacing.ts';
import { Sender, type SenderHost } from './sender.ts';

function setUp() {
  const time = { nowMs: 0, restedMs: 0 };
  const sleep = (ms: number): Promise<void> => {
    time.nowMs += ms;
    time.restedMs += ms;
    return Promise.resolve();
  };
  const env = { clock: { monotonicMs: () => time.nowMs }, timers: { sleep } } as unknown as Env;
  const limit = quotapb.RateLimit.create({ requestsPerSecond: 1000 });
  const host = { env, store: { auth: { isOn: true }, rateLimits: { of: () => limit } } } as unknown as SenderHost;
  const senderOf = (user: string): Sender => new Sender(host, user, user);
  function* read(steps: number, stepMs: number, yielded?: Promise<void>): Steps<string> {
    for (let i = 0; i < steps; i++) {
      time.nowMs += stepMs;
      yield yielded;
    }
    return 'done';
  }
  /** Runs a read to its end, and returns how long it has rested. */
  const restOf = (steps: Steps<string>, sender: Sender): number => {
    const [beforeMs, paced] = [time.restedMs, pace(env, steps, sender)];
    let step = paced.next();
    while (step.done !== true) step = paced.next();
    assert.equal(step.value, 'done');
    return time.restedMs - beforeMs;
  };
  return { env, senderOf, read, restOf };
}

test("after a burst, a user's long reads get a quarter of the time, and other users are not affected", () => {
  const { senderOf, read, restOf } = setUp();
  const shop = senderOf('shop');
  assert.equal(restOf(read(30, 1), shop), 0);
  restOf(read(100, 1), shop);
  const restMs = restOf(read(1000, 1), shop);
  assert.ok(Math.abs(restMs - 3000) < 10, `rested for ${restMs} ms`);
  assert.equal(restOf(read(30, 1), senderOf('search')), 0);
});

test('reads that only wait for the disk never rest, and no rest is longer than 2 s', () => {
  const { senderOf, read, restOf } = setUp();
  const shop = senderOf('shop');
  assert.equal(restOf(read(10_000, 1, Promise.resolve()), shop), 0);
  assert.equal(restOf(read(1, 60_000), shop), 2000);
});

test('a paced read still sees a failed wait, and is cleaned up when it is cancelled', () => {
  const seen: unknown[] = [];
  function* read(): Steps<void> {
    try {
      yield Promise.resolve();
    } catch (error) {
      seen.push(error);
      yield;
    } finally {
      seen.push('cleaned up');
    }
  }
  const { env, senderOf } = setUp();
  const paced = pace(env, read(), senderOf('shop'));
  paced.next();
  assert.equal(paced.throw('disk error').done, false);
  paced.return();
  assert.deepEqual(seen, ['disk error', 'cleaned up']);
});

test('a read that is cancelled before its first paced step is cleaned up', () => {
  const { env, senderOf, read } = setUp();
  const steps = read(10, 1);
  steps.next();
  pace(env, steps, senderOf('shop')).return('cancelled');
  assert.equal(steps.next().done, true);
});

test('background work does not delay its sender, but doubles the charge for later work until it is repaid', () => {
  const { senderOf, read, restOf } = setUp();
  const [debtor, other] = [senderOf('a'), senderOf('b')];
  debtor.owe(300);
  assert.equal(debtor.restMs, 0);
  const extraMs = restOf(read(1000, 1), debtor) - restOf(read(1000, 1), other);
  assert.ok(Math.abs(extraMs - 4 * 300) < 20, `${extraMs} ms`);
});
