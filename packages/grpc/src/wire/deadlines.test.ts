import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Deadlines, type Expirable } from './deadlines.ts';

const HOUR_MS = 3_600_000;
const CALLS = 50_000;

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

test('completed calls retain no memory until their deadline, and pending calls still expire', () => {
  let nowMs = 0;
  let fire = (): void => {};
  const timers = {
    after: (_: number, callback: () => void) => {
      fire = callback;
      return { cancel() {} };
    },
  };
  const deadlines = new Deadlines({ monotonicMs: () => nowMs, wallMs: () => 0 }, timers as never);
  const ended: string[] = [];
  const call = (name: string): Expirable => ({ bucket: undefined, onDeadline: () => ended.push(name) });
  deadlines.add(call('slow'), HOUR_MS);
  collect();
  const before = process.memoryUsage().heapUsed;
  for (let i = 0; i < CALLS; i++) {
    nowMs += 10;
    const quick = call('quick');
    deadlines.add(quick, HOUR_MS);
    deadlines.remove(quick);
  }
  collect();
  const retained = process.memoryUsage().heapUsed - before;
  assert.ok(retained < 1e6, `${retained} bytes retained after ${CALLS} calls`);
  nowMs = HOUR_MS + 10;
  fire();
  assert.deepEqual(ended, ['slow']);
});
