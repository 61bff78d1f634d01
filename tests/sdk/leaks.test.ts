// A sample of the leak sweep. It has a process of its own, because the test runner keeps objects for every promise.
// `npm run sim -- --leaks all` runs every cell.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { test } from 'node:test';
import { repository } from '../support/cluster.ts';

test('repeated calls leave nothing behind in the client or the member, however they end', () => {
  const program = path.join(repository, 'packages/sim/dist/host/main.js');
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, '--leaks', 'sample'], { encoding: 'utf8' });
  assert.equal(status, 0, stdout + stderr);
});
