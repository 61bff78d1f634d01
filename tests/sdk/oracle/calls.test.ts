// Earlier releases as the oracle for every call of the TypeScript API. Each row of the simulator's sweep is played on 0.4.0, on 0.5.0
// and on today's code, alone and by several callers at once. The results, the errors and what is stored must agree. The call must
// cost less than twice as much, and must not grow faster with the store. Costs are counts, so no machine is too slow for this.
//
// The callers share one store, so races between processes are left to the tests of each feature. The bytes are those of the
// responses, and of the ranges that etcd sorts. A stream counts as one request.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isSoak } from '../../support/tier.ts';
import { type Version, skip } from './builds.ts';
import { CALL_DIFFERENCES, type CallDifference, LATER_CALLS } from './call-differences.ts';
import { unfounded } from './excuse.ts';
import { type Cost, type Played, type Player, type Setting, play, playerOf } from './play.ts';

const ORACLES: readonly Version[] = ['0.4.0', '0.5.0'];
const CALLERS = 16;
/** A constant of the smaller store can pass for growth by this share of its cost. */
const GROWTH_SLACK = 0.1;

const MISSING_METHOD = /TypeError: .*\.\w+ is not a function/;

const RUNS = ['alone', 'together', 'small', 'large'] as const;

/** The runs of one row on one build and server. */
type Runs = Readonly<Record<(typeof RUNS)[number], Played>>;

async function runsOf(player: Player, group: Pick<Setting, 'row' | 'isEtcd'>): Promise<Runs> {
  // Even the smaller store must exceed the sample that a migration checks.
  const size = isSoak || group.row.includes('migrate') ? 110 : 20;
  const run = (callers: number, ballast: number): Promise<Played> => play(player, { ...group, callers, ballast });
  const alone = await run(1, 0);
  const missing = alone.outcomes.find((outcome) => MISSING_METHOD.test(outcome));
  if (missing !== undefined) throw new TypeError(`${group.row}: ${missing}`);
  return { alone, together: await run(CALLERS, 0), small: await run(1, size), large: await run(1, 10 * size) };
}

/** A release is no oracle for a row that calls a later method. If today's code lacks the method, the same error fails the test. */
function unlessLater(error: unknown): undefined {
  if (!MISSING_METHOD.test(String(error))) throw error;
  return undefined;
}

/** Returns a line for each difference that `allowed` does not cover. */
function faultsOf(old: Runs, now: Runs, { behaves, plus = {}, times = 2 }: Partial<CallDifference> = {}): string[] {
  const faults: string[] = [];
  for (const run of behaves ? [] : RUNS)
    for (const aspect of ['outcomes', 'stored'] as const) {
      const [before, after] = [old[run][aspect], now[run][aspect]];
      const onlyIn = (a: readonly string[], b: readonly string[]): string => a.filter((line, i) => line !== b[i]).join(' | ');
      if (before.join() !== after.join()) faults.push(`${run}, ${aspect}: ${onlyIn(after, before)} instead of ${onlyIn(before, after)}`);
    }
  for (const measure of Object.keys(now.alone.cost) as (keyof Cost)[]) {
    for (const run of RUNS) {
      const [before, after] = [old[run].cost[measure], now[run].cost[measure]];
      const extra = (plus[measure] ?? 0) * (run === 'together' ? CALLERS : 1);
      if (after - extra >= times * before && after - extra > before) faults.push(`${run}, ${measure}: ${after} instead of ${before}`);
    }
    const [before, after] = [old, now].map(({ small, large }) => large.cost[measure] - small.cost[measure]) as [number, number];
    // An excuse that bounds the cost by a factor bounds its growth by the same.
    const limit = (times - 1) * Math.max(0, before) + GROWTH_SLACK * now.small.cost[measure];
    if (after > limit) faults.push(`growth, ${measure}: by ${after} instead of ${before}`);
  }
  return faults;
}

interface Findings {
  readonly faults: string[];
  /** Each excuse that was needed, with its row. */
  readonly excused: Set<string>;
}

async function compare(subject: Player, oracles: ReadonlyMap<Version, Player>, rows: readonly string[]): Promise<Findings> {
  const findings: Findings = { faults: [], excused: new Set() };
  for (const row of rows)
    for (const isEtcd of [false, true]) {
      const now = await runsOf(subject, { row, isEtcd });
      for (const [release, oracle] of oracles) {
        if (LATER_CALLS[release]?.includes(row) === true) continue;
        const old = await runsOf(oracle, { row, isEtcd }).catch(unlessLater);
        if (old === undefined) continue;
        const allowed = CALL_DIFFERENCES.find(
          (each) => each.release === release && each.rows.includes(row) && (isEtcd || !each.isOnlyOnEtcd),
        );
        if (allowed !== undefined && faultsOf(old, now).length > 0) findings.excused.add(`${row}, ${release}`);
        for (const fault of faultsOf(old, now, allowed)) findings.faults.push(`${row}${isEtcd ? ' on etcd' : ''}, ${release}, ${fault}`);
      }
      if (!Object.values(now).some(({ dependsOnServer }) => dependsOnServer)) break;
    }
  return findings;
}

const oraclesOf = async (versions: readonly Version[]): Promise<Map<Version, Player>> =>
  new Map(await Promise.all(versions.map(async (version) => [version, await playerOf(version)] as const)));

test('every call works and costs as on 0.4.0 and 0.5.0, except for the intended differences', { skip }, async () => {
  const today = await playerOf('today');
  const { faults, excused } = await compare(today, await oraclesOf(ORACLES), [...today.rows.keys()]);
  assert.deepEqual(faults, []);
  const listed = CALL_DIFFERENCES.flatMap(({ release, rows }) => rows.map((row) => `${row}, ${release}`));
  assert.deepEqual([...excused].sort(), listed.sort(), 'some differences no longer occur');
});

test('the comparison finds each call that 0.5.0 broke or made expensive', { skip }, async () => {
  const expected = [
    'tx.increment toward a bound, 0.4.0, together, stored',
    'kv.set with a schema that makes an instance, 0.4.0, alone, stored',
    'kv.set keeping its TTL, 0.4.0, together, round trips',
    'indexed.migrate with nothing to do on etcd, 0.4.0, growth, bytes read',
    'indexed.migrate after writes past the index, 0.4.0, growth, values decoded',
  ];
  const rows = expected.map((fault) => fault.replace(/( on etcd)?,.*/, ''));
  const { faults } = await compare(await playerOf('0.5.0'), await oraclesOf(['0.4.0']), rows);
  assert.deepEqual(
    expected.filter((each) => !faults.some((fault) => fault.startsWith(each))),
    [],
  );
});

test('a method that a release lacks needs no excuse, but one that has been removed fails', { skip }, async () => {
  const rows = ['index.count'];
  assert.deepEqual((await compare(await playerOf('0.5.0'), await oraclesOf(['0.4.0']), rows)).faults, []);
  await assert.rejects(compare(await playerOf('0.4.0'), await oraclesOf(['0.5.0']), rows), /count is not a function/);
});

test('each intended difference of a call names a test or a limit that exists', () => {
  assert.deepEqual(unfounded(CALL_DIFFERENCES.map(({ excuse }) => excuse)), []);
});
