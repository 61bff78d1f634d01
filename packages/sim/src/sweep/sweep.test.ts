// Two cells of every row of the sweep, the cells that have shown a bug, and the guide's table of failures.
// `npm run sim -- --sweep all` runs every cell.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { runSweep } from '../host/sweep-runner.ts';
import { hashOf } from '../random-choice.ts';
import { TOPICS } from './failures.ts';
import { ROWS } from './rows.ts';
import type { CellResult, SweepOptions } from './sweep.ts';

const seed = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const isFullRun = process.env['DISTROKV_TEST_TIER'] !== 'default';

/** Resolves to the number of cells that ran as their name says. */
async function expectPass(options: Omit<SweepOptions, 'takeUncaught'>, onResult?: (result: CellResult) => void): Promise<number> {
  const failures: string[] = [];
  const { cells, missed } = await runSweep(options, (result) => {
    if (result.violation !== undefined)
      failures.push(`npm run sim -- --from ${options.seed} --sweep "${result.name}": ${result.violation}`);
    onResult?.(result);
  });
  assert.deepEqual(failures, []);
  return cells - missed;
}

test(`${isFullRun ? 'every call' : 'a sample of the calls'} passes without a failure, and with a lost response`, async () => {
  const rows = [...ROWS.keys()].filter((name) => isFullRun || hashOf(name, 1) % 17 === 0);
  // A row's run without a failure comes first. The response to lose is that of its last write, or else the first.
  let lostAt = 0;
  const chooseRequest = ({ name, requests }: CellResult): void => {
    if (name.endsWith('no failure'))
      lostAt = Math.max(
        0,
        requests.findLastIndex((path) => /\/(Put|DeleteRange|Txn|Write)$/.test(path)),
      );
  };
  const includes = (name: string): boolean => name.endsWith('no failure') || name.endsWith(`, lost response at request ${lostAt + 1}`);
  const cells = await expectPass({ seed, isAloneOnly: true, includes, includesRow: (name) => rows.includes(name) }, chooseRequest);
  assert.equal(cells, 2 * rows.length);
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

for (const prefix of isFullRun ? REGRESSIONS : [])
  test(prefix, async () => assert.notEqual(await expectPass({ seed: 1, prefix }), 0, 'no such cell ran'));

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
