// The I/O fault sweep, after SQLite's I/O error tests. For each command in `test-support/io-faults/commands.ts`, the Nth
// file or network operation fails, fails from then on, finds the disk full, or never returns. Then:
//
// - The command has its usual result, or ends with the cause and a next step.
// - A hang is named within seconds, and the wait for the command can be given up.
// - After a power loss, and with a working disk, every acknowledged key is served.
//
// Threads, child processes and the log stream are not part of `Env`. tests/cluster/process-fault-sweep.test.ts has them.
//
// By default it runs a seeded sample. DISTROKV_TEST_SWEEP=all runs everything, and any other value the runs whose name
// contains it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defined, messageOf, seededRandom } from '@distrokv/base';
import { COMMANDS } from './test-support/io-faults/commands.ts';
import { type Run, runsOf } from './test-support/io-faults/runs.ts';
import { isSoak } from './test-support/tier.ts';

const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const SCALE = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const FILTER = process.env['DISTROKV_TEST_SWEEP'];
const RANDOM_RUNS = isSoak ? 4 : 2;
const MAX_SHOWN_FAILURES = 10;

/** For each pattern, the first runs that match. These have failed before. */
const ALWAYS: readonly RegExp[] = [
  /^a first start.*sync .*raftlog, never returns/,
  /^a repair of intact.*readFile \/data\/db\/manifest, fails$/,
  /^snapshot restore.* write \S+sst\.tmp, fails$/,
  /^backup list.*readDirectory \/backup\/\w+, fails$/,
  /^a member that serves snapshot save.* (truncate|removeFile) \S+copy, fails$/,
  /^restore: .* read \S+\.sst, fails$/,
  /^restore --follow.* sizeOf \S+db\.next\/manifest, fails$/,
  /^restore --follow.* close \S+\.sst, fails$/,
];

function sampleOf(all: readonly Run[]): Run[] {
  if (FILTER !== undefined) return all.filter(({ name }) => FILTER === 'all' || name.includes(FILTER));
  const random = seededRandom(SEED);
  const picked = Array.from({ length: RANDOM_RUNS * SCALE }, () => defined(all[random.below(all.length)], 'a run'));
  return [...ALWAYS.flatMap((pattern) => all.filter(({ name }) => pattern.test(name)).slice(0, 4)), ...picked];
}

for (const command of COMMANDS)
  test(`no I/O fault hangs or loses anything: ${command.name}`, async (t) => {
    const all = await runsOf(command);
    const runs = sampleOf(all);
    const failures: string[] = [];
    let succeeded = 0;
    for (const { name, run } of runs) {
      try {
        if (await run()) succeeded++;
      } catch (error) {
        failures.push(`${name}\n${messageOf(error)}`);
      }
    }
    t.diagnostic(`${runs.length} of ${all.length} runs: the command succeeded in ${succeeded}`);
    assert.ok(
      failures.length === 0,
      `${failures.length} runs failed with seed ${SEED}:\n${failures.slice(0, MAX_SHOWN_FAILURES).join('\n\n')}`,
    );
  });
