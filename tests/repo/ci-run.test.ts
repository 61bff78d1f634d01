// Tests how `.ci/run` finds the test vectors. A copy of the script runs with an `.ci/env` that prints the choice and exits.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';

/** Creates a clone in a new directory. `vectors` is their default location, which does not exist yet. */
function createClone(t: TestContext) {
  const parent = fs.realpathSync(fs.mkdtempSync(path.join(tmpdir(), 'distrokv-ci-')));
  t.after(() => fs.rmSync(parent, { recursive: true }));
  const ci = path.join(parent, 'clone/.ci');
  fs.mkdirSync(ci, { recursive: true });
  fs.copyFileSync(new URL('../../../.ci/run', import.meta.url), path.join(ci, 'run'));
  fs.writeFileSync(path.join(ci, 'env'), 'printenv DISTROKV_TEST_VECTORS\nexit 0\n');
  function run(variable?: string) {
    const env = { ...process.env, DISTROKV_TEST_VECTORS: variable };
    return spawnSync('bash', [path.join(ci, 'run')], { env, encoding: 'utf8' });
  }
  return { parent, vectors: path.join(parent, 'shared/data'), run };
}

test('CI runs without the test vectors in a plain clone, and says so', (t) => {
  const { status, stdout } = createClone(t).run();
  assert.equal(status, 0);
  assert.match(stdout, /without the test vectors.*\nnone\n$/);
});

test('CI uses the test vectors beside the clone, unless the variable says otherwise', (t) => {
  const { parent, vectors, run } = createClone(t);
  fs.mkdirSync(vectors, { recursive: true });
  assert.equal(run().stdout, `.ci/run: using the test vectors in ${vectors}\n${vectors}\n`);
  assert.equal(run(parent).stdout, `.ci/run: using the test vectors in ${parent}\n${parent}\n`);
  assert.match(run('none').stdout, /without the test vectors.*\nnone\n$/);
});

test('CI fails if the variable names a missing directory', (t) => {
  const { vectors, run } = createClone(t);
  const { status, stdout, stderr } = run(vectors);
  assert.deepEqual({ status, stdout }, { status: 1, stdout: '' });
  assert.match(stderr, /does not exist/);
});
