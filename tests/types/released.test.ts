// Checks that programs written against each release still compile: its own examples and documentation, and a generated
// program that uses each of its signatures.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { repository } from '../support/cluster.ts';
import { type Release, buildRelease, missingReason, releases } from '../support/released.ts';
import { acceptedChanges } from './accepted-changes.ts';
import { compile } from './compile.ts';
import { type EntryPoints, entryPointsIn } from './public-api.ts';
import { releasedPrograms } from './released-programs.ts';
import { findBreakingChanges } from './signatures.ts';

/** Returns the entry points that `release` had, as files of the built checkout `root`. */
function entryPointsOf(release: Release, root: string): EntryPoints {
  // Up to 6d7d4e75, the server published the index of its workspace.
  const published = `${root}/packages/server/dist/published.d.ts`;
  const server = fs.existsSync(published) ? published : `${root}/packages/server/dist/index.d.ts`;
  if (release === 'cbb3d05') {
    // This release published each workspace separately. These became entry points; tests/released/uses.ts has the others.
    const names = ['distrokv', 'abstract-level', 'client', 'lsm'];
    const others = names.map(
      (name) => [name === 'distrokv' ? name : `@distrokv/${name}`, `${root}/packages/${name}/dist/index.d.ts`] as const,
    );
    return { ...Object.fromEntries(others), '@distrokv/server': server };
  }
  const inRelease = entryPointsIn(buildRelease(release));
  const entryPoints = Object.entries(entryPointsIn(root)).filter(([specifier]) => fs.existsSync(inRelease[specifier] ?? ''));
  const testing = release === '53872517' && root !== repository ? 'for-tests' : 'testing';
  return {
    ...Object.fromEntries(entryPoints),
    'distrokv/server': server,
    'distrokv/testing': `${root}/packages/distrokv/dist/${testing}/index.d.ts`,
  };
}

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';

// Each release passed these checks against all earlier ones, so a change that breaks only an older release is rare.
for (const release of isSoak ? releases : releases.slice(-1)) {
  const skip = missingReason(release) ?? false;

  test(`${release}: its examples and documentation compile with today's types`, { skip }, () => {
    const programs = releasedPrograms(release);
    // A snippet may use names that its page does not define, so only new errors count.
    const before = compile(programs, entryPointsOf(release, buildRelease(release)));
    const after = compile(programs, entryPointsOf(release, repository));
    const added = after.filter(({ file, line }) => !before.some((each) => each.file === file && each.line === line));
    const clean = [...programs.keys()].filter((name) => !before.some(({ file }) => file === name));
    assert.ok(clean.length > programs.size / 2, `only ${clean.length} of ${programs.size} programs compile with their own release`);
    assert.deepEqual(
      added.map(({ file, line, message }) => `${file}: ${programs.get(file)?.split('\n')[line - 1]}\n${message}`),
      [],
    );
  });

  test(`${release}: its signatures are still assignable, except as accepted-changes.ts lists`, { skip }, () => {
    const failures = findBreakingChanges(entryPointsOf(release, buildRelease(release)), entryPointsOf(release, repository));
    for (const { until, checks } of acceptedChanges.filter((each) => releases.indexOf(each.until) >= releases.indexOf(release)))
      for (const id of checks) assert.ok(failures.delete(id) || until !== release, `"${id}" passes, so remove it from accepted-changes.ts`);
    assert.deepEqual(Object.fromEntries(failures), {});
  });
}
