// A sample of the sweep, and the guide's table of failures. `npm run sim -- --sweep all` runs every cell.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { crc32Pure, seededRandom, utf8 } from '@distrokv/base';
import { runSweep } from '../host/sweep-runner.ts';
import { shuffled } from '../random-choice.ts';
import { TOPICS } from './failures.ts';
import { ROWS, type SweepOptions, startingWith } from './sweep.ts';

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
  const rows = shuffled(seededRandom(seed), [...ROWS.keys()]).slice(0, isFullRun ? 12 : 2);
  const includes = (name: string): boolean => (crc32Pure(utf8(name), seed) >>> 0) % (isFullRun ? 41 : 67) === 0;
  await expectPass({ seed, includes, includesRow: (name) => rows.includes(name) }, rows.length);
});

/** Each has shown a fault that no other test covers. */
const REGRESSIONS = [
  'kv.keys on DistroKV, alone, restore',
  'kv.rateLimit on etcd, alone, crash of the only member',
  'kv.rateLimit on etcd, alone, no leader',
  'kv.rateLimit with a cost on etcd, 100 at once, no leader at request 7',
  'kv.semaphore on DistroKV, 100 at once, lost response',
  'kv.transaction on DistroKV, 100 at once, crash of the only member',
  'lead.proclaim on DistroKV, 100 at once, rate limit',
  'live.sync on DistroKV, 100 at once, restore',
  'queue.send with an ID on DistroKV, 100 at once, dead connection to one',
  'queue.send with an ID on DistroKV, 100 at once, no leader',
  'queue.wait on DistroKV, alone, restore',
  'tx.increment on etcd, 100 at once, no failure',
];

for (const start of isFullRun ? REGRESSIONS : []) test(start, () => expectPass({ seed: 1, ...startingWith(start) }, 1));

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
