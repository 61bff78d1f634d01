// Tests which files the arguments of `npm test` select, and how they are divided among processes.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { repository, temporaryDirectory } from '../support/cluster.ts';

interface Selection {
  readonly tier: string;
  readonly options: readonly string[];
  readonly files: readonly string[];
}

const load = (name: string): Promise<unknown> => import(pathToFileURL(path.join(repository, 'scripts', name)).href);
const { parseArguments } = (await load('test.mjs')) as { readonly parseArguments: (root: string, args: string[]) => Selection };
const { testSources } = (await load('test-files.mjs')) as { readonly testSources: (root: string) => string[] };
const lists = (await load('test-tiers.mjs')) as Record<'slowUnitTests' | 'defaultEndToEndTests', string[]>;

const select = (...args: string[]): Selection => parseArguments(repository, args);
const everyFile = testSources(repository);

test('--all selects every file, and only options of Node are passed on', () => {
  const { tier, files, options } = select('--all', '--no-skips', '--test-timeout=1');
  assert.deepEqual([tier, files, options], ['all', everyFile, ['--test-timeout=1']]);
});

test('the default tier includes --quick, every package, and a cluster whose leader is killed', () => {
  const { tier, files } = select();
  const packagesOf = (paths: readonly string[]): Set<string> => new Set(paths.flatMap((file) => /^packages\/[^/]+/.exec(file)?.[0] ?? []));
  assert.equal(tier, 'default');
  assert.deepEqual(packagesOf(files), packagesOf(everyFile));
  for (const file of [...select('--quick').files, 'tests/cluster/kill.test.ts']) assert.ok(files.includes(file), file);
});

test('a named file runs at full length, even if the default tier omits it', () => {
  const { tier, files } = select('cluster/power-loss');
  assert.deepEqual([tier, files], ['all', ['tests/cluster/power-loss.test.ts']]);
});

test('--quick with a name selects the files of the default tier in any package', () => {
  const { tier, files } = select('--quick', 'packages/lsm/');
  assert.deepEqual([tier, files], ['quick', select().files.filter((file) => file.startsWith('packages/lsm/'))]);
});

test('the tiers list only files that exist', () => {
  for (const file of [...lists.slowUnitTests, ...lists.defaultEndToEndTests]) assert.ok(everyFile.includes(file), file);
});

test('--quick and --all exclude each other', () => {
  assert.throws(() => select('--quick', '--all'), /not both/);
});

type Outcome = { readonly code: number | null };
const { planBatches, withBatches } = (await load('test-batches.mjs')) as {
  readonly planBatches: (root: string, sources: string[], budgets: Map<string, { wall: number }>) => string[][];
  readonly withBatches: (
    root: string,
    batches: string[][],
    use: (paths: string[]) => Outcome,
  ) => Promise<Outcome & { times: { file: string }[] }>;
};

test('the name of the package kv also selects the tests of the typed API on a real store', () => {
  const { files } = parseArguments(repository, ['packages/kv/']);
  assert.ok(files.includes('packages/kv/src/failures.test.ts'));
  assert.ok(files.includes('packages/distrokv/src/typed-api/queue.test.ts'));
  assert.ok(!files.includes('packages/distrokv/src/open.test.ts'));
});

test('files with a budget get their own process, and the longest starts first', () => {
  const [a, b, c, d] = everyFile.filter((file) => file.startsWith('packages/raft/')) as [string, string, string, string];
  const budgets = new Map([
    [b, { wall: 10 }],
    [d, { wall: 20 }],
  ]);
  assert.deepEqual(planBatches(repository, [a, b, c, d], budgets), [[d], [b], [a, c]]);
});

test('every file of a batch is timed, and a process that exits before its tests have ended fails the run', async (t) => {
  const root = temporaryDirectory();
  t.after(() => fs.rmSync(root, { recursive: true }));
  fs.mkdirSync(path.join(root, 'tests/dist'), { recursive: true });
  for (const [name, body] of Object.entries({ first: '', second: '', exits: 'process.exit(0)' }))
    fs.writeFileSync(path.join(root, `tests/dist/${name}.test.js`), `require('node:test').test('${name}', () => { ${body} });`);
  const run = (...names: string[]) =>
    withBatches(root, [names.map((name) => `tests/${name}.test.ts`)], (paths) => ({
      code: spawnSync(process.execPath, paths, { cwd: root }).status,
    }));
  const { code, times } = await run('first', 'second');
  assert.deepEqual([code, times.map(({ file }) => file)], [0, ['tests/first.test.ts', 'tests/second.test.ts']]);
  assert.equal((await run('exits', 'second')).code, 1);
});
