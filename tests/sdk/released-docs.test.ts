// Tests that the examples in the README and the guides of the previous release compile and run on today's code.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { test } from 'node:test';
import { repository, temporaryDirectory } from '../support/cluster.ts';
import { compilePages, readPages, runPage } from '../support/doc-examples.ts';
import { missingReason, previousRelease } from '../support/released.ts';

test('the examples of the previous release compile and run', { skip: missingReason(previousRelease) }, async (t) => {
  const project = temporaryDirectory();
  t.after(() => rmSync(project, { recursive: true }));
  const archive = execFileSync('git', ['archive', previousRelease, '*.md'], { cwd: repository, maxBuffer: 1 << 28 });
  execFileSync('tar', ['-x', '-C', project], { input: archive });
  const pages = readPages(project);
  assert.deepEqual(compilePages(project, pages), []);
  for (const page of pages.filter(({ program }) => program !== '')) await t.test(page.path, (each) => runPage(each, project, page));
});
