// Tests what a sweep tells its callers. `distrokv/src/typed-api/mass-expiry.test.ts` tests sweeps in a member.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import type { DueKeys, Expiries, Steps } from '@distrokv/mvcc';
import { RangeSweeps } from './range-sweeps.ts';

test('the first search of a range reports progress although it finds no key, and a later one does not', async () => {
  const env = createMemoryEnv({ seed: 1 });
  function* search(): Steps<DueKeys> {
    for (let i = 0; i < 3; i++) yield env.timers.sleep(10);
    return { keys: [], isComplete: true };
  }
  const expiries = { onAdd() {}, dueIn: search, dueBy: search } as unknown as Expiries;
  const sweeps = new RangeSweeps(env, expiries, {
    backlog: () => () => true,
    *readClocks() {
      yield;
      return { wallMs: 1, runningMs: 1 };
    },
    delete: () => assert.fail('no key is due'),
  });
  const isReported = async (): Promise<boolean> => {
    let reports = 0;
    const clearing = sweeps.clear({ single: false, from: EMPTY, to: undefined }, 'flow', () => reports++);
    await env.time.advance(100);
    await clearing;
    return reports > 0;
  };
  assert.deepEqual([await isReported(), await isReported()], [true, false]);
});
