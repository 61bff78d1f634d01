// Shows that the check of each lab rejects the mutants of its real code, except those that are listed as right answers.
//
// A seeded sample runs by default. DISTROKV_TEST_SWEEP=all runs every mutant, and any other value those of the labs whose
// name contains it. Only such a sweep runs the listed mutants, because each of them takes the whole check.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { LABS } from '../labs/catalog.ts';
import { type Mutant, mutantsOf } from './mutants.ts';
import { survivorsOf, survivorsPath } from './survivors.ts';
import { problemsOf } from './trial.ts';

const SWEEP = process.env['DISTROKV_TEST_SWEEP'];
const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
/** Loading the modules of a lab costs more than most of its mutants, so the sample is taken from only some labs. */
const SAMPLE = { labs: 4, mutants: 8 };

function sampleOf<T>(items: readonly T[], count: number): T[] {
  const [random, rest] = [seededRandom(SEED), [...items]];
  return items.slice(0, count).flatMap(() => rest.splice(random.below(rest.length), 1));
}

const labs = SWEEP === undefined ? sampleOf(LABS, SAMPLE.labs) : LABS.filter(({ name }) => SWEEP === 'all' || name.includes(SWEEP));

for (const lab of labs) {
  test(`${lab.name} rejects the mutants of its real code`, async (t) => {
    const [all, survivors] = [mutantsOf(lab), survivorsOf(lab)];
    const isListed = (mutant: Mutant): boolean => survivors.some(({ name }) => name === mutant.name);
    const unlisted = all.filter((mutant) => !isListed(mutant));
    const mutants = SWEEP === undefined ? sampleOf(unlisted, SAMPLE.mutants) : all;
    const problems = await problemsOf(lab, mutants);
    const count = (kind: string): number => survivors.filter((survivor) => survivor.kind === kind).length;
    const rejected = problems.filter((problem) => problem !== undefined).length;
    t.diagnostic(
      `${lab.name}: ${all.length} mutants, ${mutants.length} run, ${rejected} rejected, ${count('equivalent')} equivalent, ${count('permitted')} permitted`,
    );

    const path = survivorsPath(lab);
    const complaints = Object.entries({
      [`These mutants pass (seed ${SEED}). Strengthen the check, or list them in ${path} if they are right answers:`]: mutants
        .filter((mutant, i) => problems[i] === undefined && !isListed(mutant))
        .map(({ name }) => name),
      [`These are listed in ${path}, but fail. Either the list or the check is wrong:`]: mutants.flatMap((mutant, i) =>
        problems[i] !== undefined && isListed(mutant) ? `${mutant.name}\n    ${problems[i]}` : [],
      ),
    }).flatMap(([title, names]) => (names.length === 0 ? [] : [title, ...names.map((name) => `  ${name}`)]));
    if (complaints.length > 0) assert.fail(complaints.join('\n'));
  });
}
