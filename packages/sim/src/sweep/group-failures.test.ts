// The sweep's cells in which the sends and the workers of groups meet a failover, a lost response, a limit, a full store, a
// revoked permission or a restore. `npm run sim -- --sweep "queue.work on groups"` runs all cells of a row.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runSweep } from '../host/sweep-runner.ts';

const ALL = ['lost response', 'crash of the leader', 'full store', 'quota of keys', 'rate limit', 'denial', 'restore'];
const failures = process.env['DISTROKV_TEST_TIER'] === 'default' ? ALL.slice(0, 1) : ALL;

for (const row of ['queue.send in a group', 'queue.work on groups'])
  test(`${row}: 100 jobs meet ${failures.join(', ')}`, async () => {
    const [violations, pending] = [[] as string[], new Set(failures)];
    // Each failure strikes once, when more requests have been made than a single job needs.
    let requestsAlone = Infinity;
    const includes = (name: string): boolean => {
      const [, failure = '', at] = /, 100 at once, (.*) at request (\d+)$/.exec(name) ?? [];
      return name.endsWith('no failure') || (Number(at) > requestsAlone && pending.delete(failure));
    };
    await runSweep({ seed: 1, prefix: `${row} on DistroKV`, includes }, ({ name, violation, requests }) => {
      if (violation !== undefined) violations.push(`npm run sim -- --from 1 --sweep "${name}": ${violation}`);
      if (name.endsWith('alone, no failure')) requestsAlone = requests.length;
    });
    assert.deepEqual([violations, [...pending]], [[], []]);
  });
