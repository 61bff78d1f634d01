// A sample of the sweep, and the guide's table of failures. `npm run sim -- --sweep all` runs every cell.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { runSweep } from '../host/sweep-runner.ts';
import { hashOf } from '../random-choice.ts';
import { TOPICS } from './failures.ts';
import type { SweepOptions } from './sweep.ts';

const seed = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const isFullRun = process.env['DISTROKV_TEST_TIER'] !== 'default';

async function expectPass(options: Omit<SweepOptions, 'takeUncaught'>, leastCells: number): Promise<void> {
  const failures: string[] = [];
  const cells = await runSweep(options, ({ name, violation }) =>
    failures.push(`npm run sim -- --from ${options.seed} --sweep "${name}": ${violation}`),
  );
  assert.deepEqual(failures, []);
  assert.ok(cells >= leastCells, `only ${cells} cells ran`);
}

test('a sample of the calls meets a sample of the failures', async () => {
  // Only its own name decides whether a row or a cell is in the sample, so a new row does not change the rest of it.
  const includesRow = (name: string): boolean => hashOf(name, 1) % (isFullRun ? 17 : 40) === 0;
  const includes = (name: string): boolean => hashOf(name, seed) % 101 === 0;
  await expectPass({ seed, includes, includesRow }, 2);
});

/** Each has shown a fault that no other test covers. */
const REGRESSIONS = [
  'indexed.migrate with a rewrite on DistroKV, alone, cancellation at request 18',
  'kv.keys on DistroKV, alone, restore',
  'kv.rateLimit on etcd, alone, crash of the only member',
  'kv.rateLimit on etcd, alone, no leader',
  'kv.rateLimit with a cost on etcd, 100 at once, no leader at request 7',
  'kv.semaphore on DistroKV, 100 at once, dead connection to one of three members at request 1',
  'kv.semaphore on DistroKV, 100 at once, lost response',
  'kv.transaction on DistroKV, 100 at once, crash of the only member',
  'kv.transaction on DistroKV, 100 at once, proxy that drops unknown fields at request 199',
  'lead.proclaim on DistroKV, 100 at once, rate limit',
  'live.sync on DistroKV, 100 at once, restore',
  'queue.send with an ID on DistroKV, 100 at once, dead connection to one',
  'queue.send with an ID on DistroKV, 100 at once, no leader',
  'queue.wait on DistroKV, alone, restore',
  'tx.increment on etcd, 100 at once, no failure',
];

for (const prefix of isFullRun ? REGRESSIONS : []) test(prefix, () => expectPass({ seed: 1, prefix }, 1));

test("the guide's table has each kind of failure, with the errors that the sweep allows", () => {
  const guide = readFileSync(new URL('../../../../docs/guides/typescript.md', import.meta.url), 'utf8');
  const [, , ...lines] = /^\| Failure +\|.*?\n\n/ms.exec(guide)?.[0].trim().split('\n') ?? [];
  const rows = lines.map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
  const expected = Object.values(TOPICS).map(({ title, errors, isFinal }) => [
    title,
    errors.map((name) => `\`${name}\``).join(', ') || 'Nothing',
    isFinal ? 'May stop' : 'Keep running',
  ]);
  assert.deepEqual(rows, expected);
});
