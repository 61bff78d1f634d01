// Checks that the labs still fit the source and the chapters. It runs no lab, so it is cheap enough for `npm test`.
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { mutantsOf } from '../mutants/mutants.ts';
import { survivorsOf, survivorsPath } from '../mutants/survivors.ts';
import { ROOT, readSource } from '../repository.ts';
import { handoutOf, realSources } from '../runner/handout.ts';
import { SourceFile } from '../source/declarations.ts';
import { wrongAnswersOf } from '../test-support/wrong-answers.ts';
import { CHAPTERS, LABS } from './catalog.ts';

test('every lab and every wrong answer can be derived from the source', () => {
  for (const lab of LABS) {
    assert.notDeepEqual(handoutOf(lab), realSources(lab), lab.name);
    for (const { mistake, sources } of wrongAnswersOf(lab)) assert.notDeepEqual(sources, realSources(lab), mistake);
  }
});

test("a lab's file opens with the reader's function, unless that is a method", () => {
  for (const lab of LABS) {
    const name = lab.kind === 'write' ? lab.functions.find((each) => !each.includes('.')) : undefined;
    if (name === undefined) continue;
    for (const [path, text] of handoutOf(lab)) {
      const file = new SourceFile(path, text);
      assert.equal(file.program.body.find(({ type }) => type !== 'ImportDeclaration')?.end, file.get(name).end, lab.name);
    }
  }
});

test('every lab has mutants, and each one that is listed as a right answer exists', () => {
  for (const lab of LABS) {
    const names = new Set(mutantsOf(lab).map(({ name }) => name));
    assert.ok(names.size > 0, `no rule of mutants.ts applies to ${lab.name}`);
    const missing = survivorsOf(lab).flatMap(({ name }) => (names.has(name) ? [] : name));
    assert.deepEqual(missing, [], `update or remove these in ${survivorsPath(lab)}:\n${missing.join('\n')}`);
  }
});

test('each chapter names exactly its labs, in order', () => {
  for (const { path, labs } of CHAPTERS) {
    const named = [...readSource(path).matchAll(/npm run lab -- ([a-z-]+)/g)].map(([, name]) => name);
    assert.deepEqual(
      [...new Set(named)],
      labs.map(({ name }) => name),
      path,
    );
  }
});

test('the model has at most 1,200 lines, and imports no code of the repository', () => {
  const text = readdirSync(join(ROOT, 'labs/src/model'))
    .map((name) => readSource(`labs/src/model/${name}`))
    .join('');
  const lines = text.trimEnd().split('\n');
  assert.ok(lines.length <= 1200, `the model has ${lines.length} lines`);
  assert.deepEqual(
    lines.filter((line) => /^import (?!type |.* from 'node:)/.test(line)),
    [],
  );
});
