// Earlier releases as the oracle for values and schemas. Each generated case writes and reads a value on every release since 0.3.0 and
// on today's code, which must agree with them except where value-differences.ts says otherwise. Today's code must also read back
// what it has accepted and what they stored, leave no unhandled rejection, and call no getter that `JSON.stringify` would not.
//
// DISTROKV_TEST_SEED selects another seed, and DISTROKV_TEST_SCALE multiplies the number of cases.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { type Build, RELEASES, type Version, skip, start } from './builds.ts';
import { unfounded } from './excuse.ts';
import { type Aspect, type Difference, VALUE_DIFFERENCES } from './value-differences.ts';
import { type Case, type Seen, cases, readStored, run, traitsOf } from './run.ts';

const DEFAULT_SEED = 1;
const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? DEFAULT_SEED);
const SCALE = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const CASES = 1000;

function differences(old: Seen, now: Seen): Aspect[] {
  const [before, after] = [old.write.split(','), now.write.split(',')];
  const first = after.findIndex((outcome, i) => outcome !== before[i]);
  // The builds then hold different values. Each build's own promises are checked in any case (`Run.faults`).
  if (first >= 0) return [after[first] === 'accepted' ? 'accepts' : 'rejects'];
  const aspects: (Aspect | false)[] = [
    old.read !== now.read && 'reads another value',
    old.result !== now.result && 'returns another result',
    old.isStable !== now.isStable && (now.isStable ? 'reads the same twice' : 'reads differently each time'),
    old.storesUndeclared !== now.storesUndeclared && (now.storesUndeclared ? 'stores a stripped field' : 'strips a field'),
  ];
  return aspects.filter((aspect) => aspect !== false);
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
        const rows = VALUE_DIFFERENCES.filter(
          ([release, aspects, needed]) =>
            release === version && aspects.includes(aspect) && needed.every((any) => [any].flat().some((trait) => traits.includes(trait))),
        );
        if (rows.length === 0) report(`${kind} ${version}`, details);
        for (const row of rows) findings.intended.add(row);
      };
      const old = await run(oracle, each);
      for (const aspect of differences(old.seen, now.seen)) explain(aspect, `${aspect}, unlike`, { old: old.seen, now: now.seen });
      const upgraded = old.stored && (await readStored(subject, each, old.stored));
      if (upgraded !== undefined && upgraded !== old.seen.read)
        explain('reads another value', 'misreads the data of', { old: old.seen.read, upgraded });
      const rolledBack = now.stored && (await readStored(oracle, each, now.stored));
      if (rolledBack !== undefined && rolledBack !== now.seen.read)
        explain('reads another value', 'is misread by', { now: now.seen.read, rolledBack });
    }
  }
  return findings;
}

test('values and schemas work as on every release since 0.3.0, except for the intended differences', { skip }, async (t) => {
  const oracles = new Map<Version, Build>();
  for (const version of Object.keys(RELEASES) as Version[]) oracles.set(version, await start(t, version));
  const sample = fc.sample(cases, { seed: SEED, numRuns: Math.ceil(CASES * SCALE), unbiased: true });
  const { faults, intended } = await compare(await start(t, 'today'), oracles, sample);
  assert.ok(faults.size === 0, [`DISTROKV_TEST_SEED=${SEED}`, ...Array.from(faults, (fault) => fault.join(': '))].join('\n'));
  if (SEED !== DEFAULT_SEED || SCALE < 1) return;
  const unused = VALUE_DIFFERENCES.filter((row) => !intended.has(row));
  assert.deepEqual(unused, [], 'these differences no longer occur');
});

test('the comparison finds the faults of 0.4.0', { skip }, async (t) => {
  const oracles = new Map<Version, Build>().set('0.3.0', await start(t, '0.3.0'));
  const sample = fc.sample(cases, { seed: DEFAULT_SEED, numRuns: 300, unbiased: true });
  const { faults } = await compare(await start(t, '0.4.0'), oracles, sample);
  const expected = ['leaves an unhandled rejection', 'calls Post.author', 'rejects, unlike 0.3.0', 'reads another value, unlike 0.3.0'];
  assert.deepEqual(
    expected.filter((kind) => !faults.has(kind)),
    [],
  );
});

test('the comparison finds that 0.5.0 accepted a count that it could not read', { skip }, async (t) => {
  const sample: Case[] = [{ codec: 'json', call: 'increment', counter: { library: 'zod', count: 'upper bound' }, amounts: [2, 2] }];
  const { faults } = await compare(await start(t, '0.5.0'), new Map(), sample);
  assert.deepEqual([...faults.keys()], ['cannot read what it has accepted']);
});

test('each intended difference of a value names a test or a limit that exists', () => {
  assert.deepEqual(unfounded(VALUE_DIFFERENCES.map(([, , , excuse]) => excuse)), []);
});
