// The check of the types of scripts and benchmarks, which `npm run lint` runs.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { repository, temporaryDirectory } from '../support/cluster.ts';

const PROJECT = 'tsconfig.scripts.json';
/** Every script that is newer than this release has types. */
const LAST_UNTYPED = '7d983a64';

const project = JSON.parse(fs.readFileSync(path.join(repository, PROJECT), 'utf8')) as { compilerOptions: object; exclude: string[] };

test('no new script is excluded from the check', () => {
  const old = execFileSync('git', ['ls-tree', '-r', '--name-only', LAST_UNTYPED], { cwd: repository, encoding: 'utf8' }).split('\n');
  assert.deepEqual(
    project.exclude.filter((file) => !old.includes(file)),
    ['**/node_modules'],
  );
});

test('a new script fails with a missing or a wrong type, but not for importing an excluded one', async (t) => {
  const { typeErrors } = (await import(pathToFileURL(path.join(repository, 'scripts/script-types.mjs')).href)) as {
    typeErrors: (root: string, directory: string) => Promise<string[]>;
  };
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true }));
  const exclude = ['scripts/old.mjs', 'scripts/gone.mjs'];
  const files = {
    [PROJECT]: JSON.stringify({ ...project, compilerOptions: { ...project.compilerOptions, types: [] }, exclude }),
    'scripts/old.mjs': 'export const old = (value) => value;',
    'scripts/typed.mjs': "import { old } from './old.mjs';\n/** @param {number} n */\nexport const typed = (n) => old(n);",
    'scripts/wrong.mjs': "import { typed } from './typed.mjs';\ntyped('one');",
    'bench/lib/untyped.mjs': 'export const untyped = (value) => value;',
    'packages/proto/generator/untyped.mjs': 'export const untyped = (value) => value;',
  };
  for (const [file, text] of Object.entries(files)) {
    fs.mkdirSync(path.dirname(path.join(directory, file)), { recursive: true });
    fs.writeFileSync(path.join(directory, file), text);
  }
  const errors = await typeErrors(repository, directory);
  assert.deepEqual(
    errors.map((error) => /^\S+\.mjs/.exec(error)?.[0]),
    ['bench/lib/untyped.mjs', 'packages/proto/generator/untyped.mjs', 'scripts/wrong.mjs', 'scripts/gone.mjs'],
  );
});
