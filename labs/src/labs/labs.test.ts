// Shows that every lab fails as it is handed out, and rejects plausible wrong answers.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NOT_WRITTEN } from '../checks/property.ts';
import { type Verdict, checkLab } from '../runner/check.ts';
import { handoutOf, realSources } from '../runner/handout.ts';
import { wrongAnswersOf } from '../test-support/wrong-answers.ts';
import { CHAPTERS, LABS } from './catalog.ts';
import type { Lab, Sources } from './lab.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';

async function firstFailure(lab: Lab, sources: Sources, skipsClusters = false): Promise<Verdict['failure']> {
  const result = await checkLab(lab, sources, { stopsAtFailure: true, skipsClusters });
  if (result.kind === 'invalid') assert.fail(result.problem);
  assert.ok(result.verdicts.length > 0);
  return result.verdicts.find(({ outcome }) => outcome !== 'pass')?.failure;
}

for (const lab of LABS) {
  // A removed body fails in the same way in every lab, whereas a bug can stop showing when the code around it changes.
  const opensChapter = CHAPTERS.some(({ labs }) => labs[0] === lab);
  if (isSoak || lab.kind === 'bug' || opensChapter)
    test(`${lab.name} fails as handed out`, async () => {
      const failure = await firstFailure(lab, handoutOf(lab));
      assert.ok(failure);
      if (lab.kind === 'write') assert.match(failure.problem, new RegExp(NOT_WRITTEN));
      else assert.ok(failure.seed !== undefined && failure.steps?.length, 'a bug comes with a seed and the steps that led to it');
    });

  // real-code.test.ts checks the same properties, but without the runner and its limits on CPU time and memory.
  if (isSoak)
    test(`${lab.name} passes with the real code in the runner`, async () => {
      const failure = await firstFailure(lab, realSources(lab));
      assert.equal(failure && `${failure.given}: ${failure.problem}`, undefined);
    });

  const answers = wrongAnswersOf(lab);
  if (lab.kind === 'bug' && answers.length === 0) continue;
  test(`${lab.name} rejects wrong answers`, async () => {
    assert.ok(answers.length > 0, 'add one to test-support/wrong-answers.ts');
    for (const { mistake, sources } of answers) {
      // A wrong repair can get past a scenario by chance, so the examples must catch it.
      const failure = await firstFailure(lab, sources, lab.kind === 'bug');
      assert.ok(failure, `an answer that ${mistake} passed`);
      assert.doesNotMatch(failure.problem, /ReferenceError|TypeError/, mistake);
    }
  });
}
