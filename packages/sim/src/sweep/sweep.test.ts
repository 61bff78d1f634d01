// Two cells of every row of the sweep, the cells that have shown a bug, the known failures, and the guide's table of failures.
// `npm run sim -- --sweep all` runs every cell.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { runSweep } from '../host/sweep-runner.ts';
import { hashOf } from '../random-choice.ts';
import { TOPICS } from './failures.ts';
import { KNOWN_FAILURES, knownFailureOf } from './known-failures.ts';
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
  'kv.saveSnapshot on etcd, 100 at once, restore',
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

for (const known of isFullRun ? KNOWN_FAILURES : [])
  test(`a known failure still occurs: ${known.cells}…`, async () => {
    let hasFailed = false;
    await runSweep({ seed: known.seed, prefix: known.cells, includes: () => !hasFailed }, (result) => {
      hasFailed ||= knownFailureOf(result) === known;
    });
    assert.ok(
      hasFailed,
      'if it is fixed, remove it from known-failures.ts and the manual; if only the timing has changed, find a new seed',
    );
  });

test('a known failure excuses neither another cell nor another violation', () => {
  const name = 'kv.set with a TTL on etcd, 100 at once, no leader at request 26';
  const late = (ms: number): string => `sweep: call 22 ended ${ms} ms after the failure, and the limit is 6500`;
  assert.ok(knownFailureOf({ name, violation: late(7727) }));
  assert.ok(!knownFailureOf({ name: name.replace('etcd', 'DistroKV'), violation: late(7727) }));
  for (const violation of [late(15_000), 'sweep: call 22 took effect twice']) assert.ok(!knownFailureOf({ name, violation }));
});

/** Returns a Markdown table as the formatter writes it. */
function tableOf(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = header.map((title, i) => Math.max(title.length, ...rows.map((row) => row[i]?.length ?? 0)));
  const lines = [header, widths.map((width) => '-'.repeat(width)), ...rows];
  return lines.map((cells) => `| ${cells.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join(' | ')} |`).join('\n');
}

test("the guide's table of failures is up to date (regenerate it with UPDATE_DOCS=1)", () => {
  const page = new URL('../../../../docs/guides/typescript.md', import.meta.url);
  const guide = readFileSync(page, 'utf8');
  const rows = Object.values(TOPICS).map(({ title, errors, isFinal }) => [
    title,
    errors.map((name) => `\`${name}\``).join(', ') || 'Nothing',
    isFinal ? 'May stop' : 'Keep running',
  ]);
  const table = tableOf(['Failure', 'A call may reject with', 'Queue workers and `wait`'], rows);
  const part = /(?<=<!-- begin: errors by failure -->\n\n).*?(?=\n\n<!-- end: errors by failure -->)/s;
  const shown = part.exec(guide)?.[0] ?? assert.fail('the guide has no markers for the table');
  if (process.env['UPDATE_DOCS'] === '1')
    writeFileSync(
      page,
      guide.replace(part, () => table),
    );
  else assert.equal(shown, table);
});
