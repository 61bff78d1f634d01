// Earlier releases as the oracle for the TypeScript API. Each generated case writes and reads a value on 0.3.0, on 0.4.0 and on
// today's code, which must agree with both except where intended-differences.ts says otherwise. Today's code must also read what
// they stored, leave no unhandled rejection, and call no getter that `JSON.stringify` would not.
//
// DISTROKV_TEST_SEED selects another seed, and DISTROKV_TEST_SCALE multiplies the number of cases.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { type Build, type Version, skip, start } from './builds.ts';
import { type Aspect, type Difference, INTENDED_DIFFERENCES } from './intended-differences.ts';
import { type Case, type Seen, cases, readStored, run, traitsOf } from './run.ts';

const DEFAULT_SEED = 1;
const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? DEFAULT_SEED);
const SCALE = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const CASES = 1000;

function differences(old: Seen, now: Seen): Aspect[] {
  const [before, after] = [old.write.split(','), now.write.split(',')];
  const first = after.findIndex((outcome, i) => outcome !== before[i]);
  if (first >= 0) return [after[first] === 'accepted' ? 'accepts' : 'rejects'];
  return (['read', 'result', 'isStable', 'storesUndeclared'] as const).filter((aspect) => old[aspect] !== now[aspect]);
}

interface Findings {
  /** The shortest example of each kind of fault. */
  readonly faults: Map<string, string>;
  readonly intended: Set<Difference>;
}

async function compare(subject: Build, oracles: ReadonlyMap<Version, Build>, sample: readonly Case[]): Promise<Findings> {
  const findings: Findings = { faults: new Map(), intended: new Set() };
  for (const each of sample) {
    const report = (kind: string, details: object = {}): void => {
      const example = JSON.stringify({ ...each, ...details });
      if (example.length < (findings.faults.get(kind)?.length ?? Infinity)) findings.faults.set(kind, example);
    };
    const traits = traitsOf(each);
    const now = await run(subject, each);
    for (const fault of now.faults) report(fault);
    for (const [version, oracle] of oracles) {
      const explain = (aspect: Aspect, kind: string, details: object): void => {
        const rows = INTENDED_DIFFERENCES.filter(
          ([release, aspects, needed]) =>
            release === version && aspects.includes(aspect) && needed.every((any) => [any].flat().some((trait) => traits.includes(trait))),
        );
        if (rows.length === 0) report(`${kind} ${version}`, details);
        for (const row of rows) findings.intended.add(row);
      };
      const old = await run(oracle, each);
      for (const aspect of differences(old.seen, now.seen)) explain(aspect, `"${aspect}" differs from`, { old: old.seen, now: now.seen });
      const upgraded = old.stored && (await readStored(subject, each, old.stored));
      if (upgraded !== undefined && upgraded !== old.seen.read) explain('read', 'misreads the data of', { old: old.seen.read, upgraded });
      const rolledBack = now.stored && (await readStored(oracle, each, now.stored));
      if (rolledBack !== undefined && rolledBack !== now.seen.read) explain('read', 'is misread by', { now: now.seen.read, rolledBack });
    }
  }
  return findings;
}

test('values and schemas work as on 0.3.0 and 0.4.0, except for the intended differences', { skip }, async (t) => {
  const oracles = new Map<Version, Build>().set('0.3.0', await start(t, '0.3.0')).set('0.4.0', await start(t, '0.4.0'));
  const sample = fc.sample(cases, { seed: SEED, numRuns: Math.ceil(CASES * SCALE), unbiased: true });
  const { faults, intended } = await compare(await start(t, 'today'), oracles, sample);
  assert.ok(faults.size === 0, [`DISTROKV_TEST_SEED=${SEED}`, ...Array.from(faults, (fault) => fault.join(': '))].join('\n'));
  if (SEED !== DEFAULT_SEED || SCALE < 1) return;
  const unused = INTENDED_DIFFERENCES.filter((row) => !intended.has(row));
  assert.deepEqual(unused, [], 'these differences no longer occur');
});

test('the comparison finds the faults of 0.4.0', { skip }, async (t) => {
  const oracles = new Map<Version, Build>().set('0.3.0', await start(t, '0.3.0'));
  const sample = fc.sample(cases, { seed: DEFAULT_SEED, numRuns: 300, unbiased: true });
  const { faults } = await compare(await start(t, '0.4.0'), oracles, sample);
  const expected = ['leaves an unhandled rejection', 'calls Post.author', '"rejects" differs from 0.3.0', '"read" differs from 0.3.0'];
  assert.deepEqual(
    expected.filter((kind) => !faults.has(kind)),
    [],
  );
});
