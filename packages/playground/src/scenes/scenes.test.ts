// Verifies that every lesson shows what its text says. If a change to the server shifts the timing,
// test-support/find-scene.ts searches for a new seed and fault schedule.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { preloadServer } from '@distrokv/sim';
import { CLAIMS, falseClaimOf } from '../test-support/claims.ts';
import { SceneRunner } from '../test-support/scene-runner.ts';
import { lessons } from './lessons.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';

for (const lesson of lessons) {
  const { name, question, description, answer } = lesson;

  // A plain `npm test` plays only the first lessons.
  if (!isSampled || lessons.indexOf(lesson) < 3)
    test(`the “${name}” lesson shows what its text claims`, async () => {
      await preloadServer();
      const claim = await falseClaimOf(lesson);
      assert.equal(claim, undefined, `not shown: “${claim}”; run \`npx node packages/playground/dist/test-support/find-scene.js ${name}\``);
    });

  test(`the claims of “${name}” quote its text, and cover every sentence that names a member or a number`, () => {
    const quotations = Object.keys(CLAIMS[name]?.checks ?? {});
    const isQuoted = (text: string): boolean => quotations.some((quotation) => text.includes(quotation));
    assert.ok(isQuoted(description) && isQuoted(answer), 'the description and the answer each need a claim in test-support/claims.ts');
    const text = [question, description, answer].join(' ');
    for (const quotation of quotations) assert.ok(text.includes(quotation), `the lesson does not say “${quotation}”`);
    for (const sentence of text.split(/(?<=[.?]) /))
      if (/\d/.test(sentence.replace(/(Chapter|section) [\d.]+/, ''))) assert.ok(isQuoted(sentence), `no claim checks “${sentence}”`);
  });
}

test('probes are not drawn as votes, and the next lesson inherits no members', async () => {
  await preloadServer();
  const runner = new SceneRunner({ setting: { seed: 1, members: 3 }, faults: [] });
  const { recording } = runner;
  await runner.until(() => recording.messages(0, Infinity).some(({ description }) => description.startsWith('probe response')));
  assert.ok(recording.messages(0, Infinity).every(({ kind }) => kind !== 'vote'));
  recording.truncateAfter(-1);
  assert.equal(recording.members, 0);
});
