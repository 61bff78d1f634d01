// Tests that a log whose reader has stopped costs a bounded amount of memory.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FakeHost } from '../test-support/fake-host.ts';
import { openLogOutputs } from './log-outputs.ts';

test('a destination that is not read drops lines and counts them, while the others get every line', async () => {
  const drained = Promise.withResolvers<void>();
  const stderr = { isTerminal: false, waitingBytes: 0, write: () => void (stderr.waitingBytes += 1 << 20), drain: () => drained.promise };
  const host = Object.assign(new FakeHost(), { stderr });
  const log = openLogOutputs(host, ['stderr', 'stdout']);
  const dropped = new Promise((resolve) => (log.onDropped = resolve));
  for (let i = 0; i < 100; i++) log.output.write('x');
  assert.deepEqual([stderr.waitingBytes, host.out.length], [16 << 20, 100]);
  drained.resolve();
  assert.equal(await dropped, 84);
});
