// Tests `npm run release` without changing the repository, and the workflows.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { repository, temporaryDirectory } from '../support/cluster.ts';
import { unless } from '../support/programs.ts';

const load = <T>(name: string): Promise<T> => import(pathToFileURL(path.join(repository, 'scripts/release', name)).href) as Promise<T>;
const { versionOf, withVersion } = await load<{
  versionOf: (root: string) => string;
  withVersion: (root: string, version: string) => Map<string, string>;
}>('version.mjs');
const version = versionOf(repository);
const output = (cwd: string, command: string, ...args: string[]): string => execFileSync(command, args, { cwd, encoding: 'utf8' });

/** These files tell what each release did, or have the versions of other projects. */
const HISTORY =
  /^(CHANGELOG\.md|RELEASING\.md|docs\/operations\/upgrades\.md|docs\/reference\/known-issues\.md|packages\/.*\/FORMAT\.md|packages\/server\/src\/common\/config\/oldest-peer\.ts|decisions\/|docs\/guides\/etcd-and-older-servers\.md|tests\/GUARANTEES\.md|tests\/released\/|bench\/|\.ci\/)|lock\.json$/;

test('all files agree on the version', () => {
  assert.deepEqual([...withVersion(repository, version).keys()], []);
});

test('a new version replaces every mention of the current one', () => {
  const changed = withVersion(repository, '9.8.7-rc.1');
  // The tag of the image for kubeadm has 10 in front of the version. KWOK has versions of its own, which may equal ours.
  // The caption of a benchmark names the build that was measured, and stays as it is.
  const mention = new RegExp(
    `(?<!KWOK |(?:builds?\\s+after|(?:with|from)\\s+version)\\s+(?:[\\d.,]+\\s+(?:and\\s+)?(?:version\\s+)?)*)\\b(10)?${version.replaceAll('.', '\\.')}\\b`,
  );
  const remaining = output(repository, 'git', 'grep', '-lwF', '-e', version, '-e', `10${version}`)
    .trim()
    .split('\n')
    .filter((file) => !HISTORY.test(file) && mention.test(changed.get(file) ?? fs.readFileSync(path.join(repository, file), 'utf8')));
  assert.deepEqual(remaining, []);
  const lock = changed.get('package-lock.json') ?? '';
  assert.doesNotMatch(lock, new RegExp(`"@distrokv/[^"]+": "${version}"`));
  const thirdParty = (text: string) =>
    Object.entries((JSON.parse(text) as { packages: object }).packages).filter(([name]) => name.includes('node_modules/'));
  assert.deepEqual(thirdParty(lock), thirdParty(fs.readFileSync(path.join(repository, 'package-lock.json'), 'utf8')));
});

test('a malformed version is refused', () => {
  for (const bad of ['v1.2.3', '1.2', '1.2.3 ', '$&']) assert.throws(() => withVersion(repository, bad), /is not a version/);
});

test('recording adds a release to the end of each list, and refuses a version that is recorded', async () => {
  const { withRelease } = await load<{ withRelease: (root: string, commit: string, version: string) => Map<string, string> }>('record.mjs');
  const lists = withRelease(repository, 'abcdef12', '9.8.7');
  assert.match(lists.get('tests/support/released.ts') ?? '', /', 'abcdef12',?\s*\] as const/);
  assert.match(lists.get('RELEASING.md') ?? '', /\|\n\| 9\.8\.7 \| abcdef12 \|\n\n/);
  assert.throws(() => withRelease(repository, 'abcdef12', '0.4.0'), /is recorded already/);
});

test('the files of a release have its version, and their checksums match', { skip: unless('helm') }, async (t) => {
  const directory = temporaryDirectory();
  t.after(() => fs.rmSync(directory, { recursive: true }));
  const { writeArtifacts } = await load<{ writeArtifacts: (root: string, directory: string) => Promise<string[]> }>('artifacts.mjs');
  const names = await writeArtifacts(repository, directory);
  assert.equal(output(directory, 'sha256sum', '--check', 'SHA256SUMS').match(/: OK$/gm)?.length, names.length - 1);
  assert.match(
    output(directory, 'helm', 'template', '--set=auth.secret=own', `distrokv-chart-${version}.tgz`),
    new RegExp(`distrokv:${version}`),
  );
  output(directory, 'tar', '-xzf', `distrokv-${version}.tgz`);
  assert.match(output(directory, process.execPath, 'package/bin/distrokv.mjs', 'version'), new RegExp(version));
  assert.match(fs.readFileSync(path.join(directory, 'THIRD-PARTY.txt'), 'utf8'), /^== commander /m);
});

test('actionlint accepts the workflows', { skip: unless('actionlint') }, () => {
  const { status, stdout } = spawnSync('actionlint', [], { cwd: repository, encoding: 'utf8' });
  assert.equal(status, 0, stdout);
});

test('the workflow that RELEASING.md tells npm to trust publishes without a stored token', () => {
  const read = (file: string): string => fs.readFileSync(path.join(repository, file), 'utf8');
  const workflow = read(`.github/workflows/${/^npm trust github .*--file (\S+)/m.exec(read('RELEASING.md'))?.[1]}`);
  assert.match(workflow, /id-token: write[^]*npm publish/);
  assert.doesNotMatch(workflow, /secrets\./);
});
