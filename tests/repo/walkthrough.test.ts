// Follows "Adding a command" in the course. Its diffs must fit the source. The soak also applies them to a copy of the
// packages, compiles that, and calls the new method on a running member.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createClient } from '@distrokv/client';
import { TestCluster, repository, temporaryDirectory } from '../support/cluster.ts';

const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
const chapter = readFileSync(join(repository, 'docs/course/11-server.md'), 'utf8');

test('the diffs of the course fit the source', () => {
  assert.ok(changedFiles().size > 0);
});

if (isSoak) test('the command that the course adds compiles, and clears a key', addAndCallCommand);

async function addAndCallCommand(t: TestContext): Promise<void> {
  const copy = temporaryDirectory();
  t.after(() => rmSync(copy, { recursive: true, force: true }));
  copyPackages(copy);
  for (const [path, text] of changedFiles()) writeFileSync(join(copy, path), text);
  runNode(copy, 'packages/proto/generator/main.mjs');
  runNode(copy, join(repository, 'node_modules/typescript/bin/tsc'), '-b', 'packages/cli');
  const program = join(copy, 'main.mjs');
  writeFileSync(program, "import { main } from './packages/cli/dist/main.js';\nawait main(process.argv.slice(2));\n");

  await using cluster = await TestCluster.start(1, [], 0, program);
  await using client = createClient({ endpoints: cluster.endpoints });
  await client.put('greeting', 'hello');
  const [, route, body = ''] = /^curl http:\/\/[^/]+(\S+) -d '(.*)'$/m.exec(chapter) ?? assert.fail('the chapter has no curl command');
  const response = await fetch(`http://${cluster.endpoints[0]}${route}`, { method: 'POST', body });
  assert.equal(response.status, 200, await response.text());
  const { kvs } = await client.get('greeting');
  assert.deepEqual(
    kvs.map(({ value, version }) => ({ bytes: value.length, version })),
    [{ bytes: 0, version: 2 }],
  );
}

/** The compiled files keep their times, so that the compiler rebuilds only what the diffs affect. */
function copyPackages(copy: string): void {
  const filter = (path: string): boolean => !/\.(map|test\.(ts|js|d\.ts))$/.test(path);
  for (const name of ['packages', 'tsconfig.base.json', 'package.json', '.oxfmtrc.json'])
    cpSync(join(repository, name), join(copy, name), { recursive: true, preserveTimestamps: true, filter });
  mkdirSync(join(copy, 'node_modules/@distrokv'), { recursive: true });
  symlinkSync(join(copy, 'packages/distrokv'), join(copy, 'node_modules/distrokv'), 'junction');
  for (const name of readdirSync(join(copy, 'packages')))
    symlinkSync(join(copy, 'packages', name), join(copy, 'node_modules/@distrokv', name), 'junction');
  for (const name of readdirSync(join(repository, 'node_modules')).filter((each) => !/^(\.|@?distrokv$)/.test(each)))
    symlinkSync(join(repository, 'node_modules', name), join(copy, 'node_modules', name), 'junction');
}

/** Maps each path to its text after the diffs. A diff only adds lines. Its other lines say where, and must occur once in the file. */
function changedFiles(): Map<string, string> {
  const files = new Map<string, string>();
  for (const [, path = '', diff = ''] of chapter.matchAll(/^```diff\n--- (\S+)\n([^]*?)^```$/gm)) {
    const before = `\n${diff.replace(/^\+.*\n/gm, '').replace(/^ /gm, '')}`;
    const parts = (files.get(path) ?? readFileSync(join(repository, path), 'utf8')).split(before);
    assert.equal(parts.length, 2, `${path} must contain this exactly once; update the chapter:${before}`);
    files.set(path, parts.join(`\n${diff.replace(/^[+ ]/gm, '')}`));
  }
  return files;
}

function runNode(cwd: string, ...args: string[]): void {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' });
  assert.equal(status, 0, stdout + stderr);
}
