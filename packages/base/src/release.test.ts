// Tests the order of releases.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isEarlierRelease } from './release.ts';

test('releases are ordered by their numbers, with prereleases first', () => {
  const ordered = ['', '0.1.0', '0.1.1', '0.10.0-beta', '0.10.0-rc.2', '0.10.0-rc.10', '0.10.0', '1.0.0'];
  for (const [i, a] of ordered.entries()) for (const [j, b] of ordered.entries()) assert.equal(isEarlierRelease(a, b), i < j, `${a} ${b}`);
});
