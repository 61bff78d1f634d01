// Tests that the examples in the README and the guides of the previous release compile and run on today's code.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { repository, temporaryDirectory } from '../support/cluster.ts';
import { compilePages, readPages, runPage } from '../support/doc-examples.ts';
import { missingReason, previousRelease } from '../support/released.ts';

/** The changes that the changelog asks for, made to the examples that need them. */
const UPGRADE_STEPS = [
  // This example damages the indexes on purpose, which the store now refuses.
  ['docs/guides/index-migrations.md', /await space(\.set\('joe'.*\n.*missing: )2/, (_: string, kept: string) => `await v4${kept}0`],
] as const;

test('the examples of the previous release compile and run', { skip: missingReason(previousRelease) }, async (t) => {
  const project = temporaryDirectory();
  t.after(() => rmSync(project, { recursive: true }));
  const archive = execFileSync('git', ['archive', previousRelease, '*.md'], { cwd: repository, maxBuffer: 1 << 28 });
  execFileSync('tar', ['-x', '-C', project], { input: archive });
  for (const [path, old, replace] of UPGRADE_STEPS) {
    const page = readFileSync(join(project, path), 'utf8');
    assert.match(page, old);
    writeFileSync(join(project, path), page.replace(old, replace));
  }
  const pages = readPages(project);
  assert.deepEqual(compilePages(project, pages), []);
  for (const page of pages.filter(({ program }) => program !== '')) await t.test(page.path, (each) => runPage(each, project, page));
});
