// Verifies that every lesson shows what its text says. If a change to the server shifts the timing,
// test-support/find-scene.ts searches for a new seed and fault schedule.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { preloadServer } from '@distrokv/sim';
import { CLAIMS, falseClaimOf } from '../test-support/claims.ts';
import { SceneRunner } from '../test-support/scene-runner.ts';
import { type Lesson, lessons } from './lessons.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';

/** On a laptop, a message that takes 4 ms is then at least 25 pixels wide. */
const MAX_CLOSE_UP_MS = 120;

function checkCloseUps({ name, closeUps }: Lesson, { recording }: SceneRunner): void {
  const notes = recording.notes.map(({ atMs, value }) => ({ atMs, text: `${value.source} ${value.text}` }));
  const times = notes.map(({ atMs, text }) => `${Math.round(atMs)} ${text}`).join('\n');
  assert.equal(closeUps.length, CLAIMS[name]?.closeUps.length);
  for (const [i, { title, fromMs, toMs }] of closeUps.entries()) {
    assert.ok(toMs - fromMs <= MAX_CLOSE_UP_MS, `“${title}” is too long to follow its messages`);
    const shown = [...notes.filter(({ atMs }) => atMs > fromMs && atMs < toMs), ...recording.bars(fromMs, toMs)];
    const event = CLAIMS[name]?.closeUps[i];
    assert.ok(event?.test(shown.map(({ text }) => text).join('; ')), `“${title}” does not show ${event}; move it:\n${times}`);
  }
}

for (const lesson of lessons) {
  const { name, question, description, answer } = lesson;

  // A plain `npm test` plays only the first lessons.
  if (!isSampled || lessons.indexOf(lesson) < 3)
    test(`the “${name}” lesson shows what its text claims`, async () => {
      await preloadServer();
      const run = new SceneRunner(lesson.scene);
      const claim = await falseClaimOf(lesson, run);
      assert.equal(claim, undefined, `not shown: “${claim}”; run \`npx node packages/playground/dist/test-support/find-scene.js ${name}\``);
      checkCloseUps(lesson, run);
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
