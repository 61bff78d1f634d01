// Tests how the soak resumes, and that a release requires it. The parts run a script that only logs its arguments.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { repository, temporaryDirectory } from '../support/cluster.ts';

const urlOf = (name: string): string => pathToFileURL(path.join(repository, 'scripts/soak', name)).href;
const { requireSoak } = (await import(urlOf('record.mjs'))) as { readonly requireSoak: (root: string) => void };

/** `FAIL` names an argument of the parts that fail, and `INTERRUPT` one of the part that ends normally after a signal. */
const PART = `import fs from 'node:fs';
fs.appendFileSync('ran.log', process.argv.slice(2).join(' ') + '\\n');
if (process.argv.includes(process.env.FAIL) || process.env.DISTROKV_TEST_SWEEP === 'one run') process.exitCode = 1;
if (process.argv.includes(process.env.INTERRUPT)) {
  const timer = setInterval(() => {}, 1000);
  process.on('SIGINT', () => clearInterval(timer));
  process.kill(process.ppid, 'SIGINT');
}`;

test('the soak resumes with the parts that have not passed, and only code that passed all can be released', (t) => {
  const root = temporaryDirectory();
  t.after(() => fs.rmSync(root, { recursive: true }));
  for (const folder of ['packages', 'labs/src', 'tests', 'scripts']) fs.mkdirSync(path.join(root, folder), { recursive: true });
  fs.writeFileSync(path.join(root, 'scripts/run.mjs'), PART);
  fs.writeFileSync(path.join(root, '.gitignore'), '.cache/\n*.log\n');
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], { cwd: root });
  const commit = (): void => {
    git('add', '--all');
    git('commit', '--no-gpg-sign', '--message=test');
  };
  const soak = (env: Record<string, string>, ...args: string[]) => {
    const log = path.join(root, 'ran.log');
    fs.writeFileSync(log, '');
    const call = `(await import(${JSON.stringify(urlOf('main.mjs'))})).runSoak({ root: process.cwd() }, ${JSON.stringify(args)})`;
    const { status } = spawnSync(process.execPath, ['--input-type=module', '--eval', `await ${call}`], {
      cwd: root,
      env: { ...process.env, ...env },
    });
    return { status, ran: fs.readFileSync(log, 'utf8').split('\n').slice(0, -1) };
  };
  git('init', '--quiet');
  commit();
  assert.throws(() => requireSoak(root), /has not passed these parts of the soak: seeds-1, .*--skip-soak/);

  const first = soak({ FAIL: '--sweep', INTERRUPT: '--mutations' });
  assert.equal(first.status, 1);
  assert.match(first.ran.at(-1) ?? '', /--mutations/);
  assert.throws(() => requireSoak(root), /soak: calls-1, mutations-in-ci, mutations, clients;/);

  const second = soak({}, '--clients', '1');
  assert.deepEqual(second, {
    status: 0,
    ran: [...first.ran.filter((line) => /--sweep|--mutations/.test(line)), 'sim --mutations 500', 'bench clients --rounds 1'],
  });
  assert.throws(() => requireSoak(root), /soak: clients;/);
  assert.deepEqual(soak({ DISTROKV_TEST_SWEEP: 'one run' }), { status: 0, ran: ['bench clients --rounds 5'] });
  requireSoak(root);
  assert.deepEqual(soak({}, '--only', 'seeds', '--seeds', '1', '--from', '7').ran, ['sim --from 7 --seeds 1']);
  requireSoak(root);

  fs.mkdirSync(path.join(root, 'docs'));
  for (const prose of ['README.md', 'packages/DESIGN.md', 'docs/picture.svg']) fs.writeFileSync(path.join(root, prose), 'corrected');
  requireSoak(root);
  commit();
  requireSoak(root);
  assert.deepEqual(soak({}), { status: 0, ran: [] });

  fs.writeFileSync(path.join(root, 'changed'), '');
  assert.throws(() => requireSoak(root), /uncommitted/);
  commit();
  assert.throws(() => requireSoak(root), /has not passed/);
});
