// packages/sim/scenarios.md lists known failures of other systems, with the tests that cover each one here. This file
// checks that those tests exist.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { repository } from '../support/cluster.ts';

const SCENARIOS = 39;
const ROW = /^\| (\d+) +\| .+? +\| (.+?) +\|$/;
const TEST = /^\[[^\]]+\]\(([^)]+)\): (.+)$/;

test('every scenario names tests that exist in the linked files', () => {
  const lines = readFileSync(join(repository, 'packages/sim/scenarios.md'), 'utf8').split('\n');
  const rows = lines.filter((line) => /^\| +\d/.test(line)).map((line) => ROW.exec(line) ?? assert.fail(`malformed table row: ${line}`));
  assert.deepEqual(
    rows.map(([, number]) => Number(number)),
    Array.from({ length: SCENARIOS }, (_, i) => i + 1),
  );
  for (const [, number, tests = ''] of rows)
    for (const each of tests.split('<br>')) {
      const [, file = '', name = ''] = TEST.exec(each) ?? assert.fail(`scenario ${number}: malformed test reference: ${each}`);
      assert.ok(
        hasTestWithPrefix(readFileSync(join(repository, 'packages/sim', file), 'utf8'), name),
        `scenario ${number}: ${file} has no test whose title starts with ${JSON.stringify(name)}`,
      );
    }
});

/**
 * The simulator mutation for each numbered scenario that the simulator covers.
 *
 * Scenario 30 has no mutation: a member closes its streams when it installs a snapshot, so its watchers cannot go back
 * in time. In scenario 39, two clients believe that they hold a lock, which is inherent in lease-based locks. Its
 * mutation is a server that actually grants one lock to several clients.
 */
const mutationNames: Readonly<Record<string, string>> = {
  31: 'an unsynced watcher does not resume after backpressure ends',
  32: 'history compaction hides a delete at the compaction revision from watchers',
  33: 'a resumed watch receives its last revision again',
  34: 'a watch on a future revision receives earlier events',
  35: 'canceling a watch also cancels watch 0',
  36: 'a transaction reads a compacted revision',
  37: 'overlapping lease clock ticks of different leaders all count',
  38: 'a new leader resets the TTL of every lease',
  39: 'a lock is granted to every waiter',
};

test('every simulated scenario has a mutation', () => {
  const code = readFileSync(join(repository, 'packages/sim/src/host/mutations.ts'), 'utf8');
  for (const [number, name] of Object.entries(mutationNames))
    assert.ok(code.includes(`name: '${name}'`), `scenario ${number}: no mutation is named ${name}`);
});

/** Whether `code` calls `test`, or a helper whose name ends in `Test`, with a title that starts with `name`. */
function hasTestWithPrefix(code: string, name: string): boolean {
  return ["'", '"', '`'].some((quote) => new RegExp(`[tT]est\\(\\s*${quote}${name.replace(/[.*+?^${}()|[\]\\]/g, '\\$&')}`).test(code));
}
