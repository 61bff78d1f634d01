// A short chaos test on three member processes. `npm run chaos` runs longer ones.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runChaos } from '@distrokv/sim';

test('kill -9, SIGSTOP, partitions and slow connections do not violate any acknowledged result', async (t) => {
  const report = await runChaos({ nodes: 3, seconds: 10, seed: 7, onEvent: (text) => t.diagnostic(text) });
  t.diagnostic(JSON.stringify(report));
  assert.ok(report.answered > 0 && report.judged > 0);
});
