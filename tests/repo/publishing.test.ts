// Checks what npm would publish: the package passes publint and "Are the types wrong?", and its README leads to the manual.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { type TestContext, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { repository, temporaryDirectory } from '../support/cluster.ts';
import { packedPackage } from '../support/package.ts';

const scriptUrl = (name: string): string => pathToFileURL(path.join(repository, 'scripts', name)).href;
const checks = path.join(repository, 'scripts/package-checks');

before(async () => {
  const { ensureInstalled } = (await import(scriptUrl('install.mjs'))) as {
    ensureInstalled: (root: string, scope: string) => Promise<void>;
  };
  await ensureInstalled(checks, 'everything');
});

function check(program: string, ...flags: string[]): void {
  const file = path.join(checks, 'node_modules/.bin', program);
  const { status, stdout, stderr } = spawnSync(process.execPath, [file, packedPackage(), ...flags], { encoding: 'utf8' });
  assert.equal(status, 0, stdout + stderr);
}

test('publint finds nothing', () => check('publint', '--strict'));

// The rule describes old versions of Node, which could not `require` an ES module, and which the package does not support.
test('the types of every entry point resolve in every mode of TypeScript', () =>
  check('attw', '--no-definitely-typed', '--format', 'ascii', '--ignore-rules', 'cjs-resolves-to-esm'));

function scratch(t: TestContext): string {
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true }));
  return directory;
}

const read = (...parts: string[]): string => fs.readFileSync(path.join(...parts), 'utf8');

test('the README links to a manual inside the package, whose own links stay inside it', (t) => {
  const directory = scratch(t);
  execFileSync('tar', ['-xzf', packedPackage()], { cwd: directory });
  const pages = new Set([path.join(directory, 'package/README.md')]);
  for (const page of pages)
    for (const [, target = ''] of read(page).matchAll(/\]\((?!https?:|#)([^)#\s]+)/g)) {
      const linked = path.join(page, '..', target);
      assert.ok(fs.existsSync(linked), `${page} links to ${target}`);
      pages.add(linked);
    }
  assert.ok(pages.has(path.join(directory, 'package/dist/manual/guides/queues.md')));
});

/** Writes the manifest, the README and the manual as the release workflow would for a repository at `address`. */
function writeFor(directory: string, address: string) {
  const program = `const [, files, manual, root, folder] = process.argv;
    (await import(files)).writePublishedFiles(root, folder);
    (await import(manual)).writeManual(root, folder + '/manual', '9.8.7');`;
  const args = [scriptUrl('package/published-files.mjs'), scriptUrl('package/manual.mjs'), repository, directory];
  const env = { ...process.env, DISTROKV_REPOSITORY: address };
  return spawnSync(process.execPath, ['--input-type=module', '--eval', program, ...args], { env, encoding: 'utf8' });
}

test('the package names the repository only if it has an address', (t) => {
  const directory = scratch(t);
  const manifest = () => JSON.parse(read(directory, 'package.json')) as { version: string; repository?: { url: string } };
  assert.equal(writeFor(directory, '').status, 0);
  assert.equal(manifest().repository, undefined);
  assert.doesNotMatch(read(directory, 'README.md'), /\]\(http/);

  const address = 'https://example.com/owner/name';
  assert.equal(writeFor(directory, address).status, 0);
  assert.equal(manifest().repository?.url, `git+${address}.git`);
  assert.ok(read(directory, 'README.md').includes(`](${address}/blob/v${manifest().version}/docs/README.md)`));
  assert.ok(read(directory, 'manual/README.md').includes(`](${address}/blob/v9.8.7/examples/README.md)`));

  assert.match(writeFor(directory, 'owner/name').stderr, /give it the form https:/);
});
