// Tests `node scripts/run.mjs`: signals and exit codes are forwarded, the server does not outlive the script, and
// concurrent runs share the setup lock.
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { READY, freePorts, repository, temporaryDirectory } from '../support/cluster.ts';

const runScript = join(repository, 'scripts/run.mjs');

interface StartedServer {
  readonly child: ChildProcess;
  /** Resolves with the combined output of the script and the server once both have exited. */
  readonly output: Promise<string>;
}

/** Runs the equivalent of `npm start` on free ports, and resolves when the server is ready. */
async function start(t: TestContext): Promise<StartedServer> {
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const directory = temporaryDirectory();
  const flags = [
    ...['--data-dir', join(directory, 'data'), '--initial-cluster', `default=${peer}`],
    ...['--listen-client-urls', `${client}`, '--advertise-client-urls', `${client}`],
    ...['--listen-peer-urls', `${peer}`, '--initial-advertise-peer-urls', `${peer}`],
  ];
  const child = spawn(process.execPath, [runScript, 'start', ...flags], { stdio: ['ignore', 'pipe', 'pipe'] });
  t.after(() => {
    child.kill('SIGKILL');
    rmSync(directory, { recursive: true, force: true });
  });
  let text = '';
  const ready = new Promise<void>((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (data: string) => {
        text += data;
        if (text.includes(READY)) resolve();
      });
    }
    child.once('exit', () => reject(new Error(`the script exited before the server was ready:\n${text}`)));
  });
  // The server inherits these pipes, so they end only when both processes have exited.
  const output = Promise.all([once(child.stdout, 'end'), once(child.stderr, 'end')]).then(() => text);
  await ready;
  return { child, output };
}

test('a signal is forwarded to the server, and the script exits with its exit code', async (t) => {
  const { child, output } = await start(t);
  child.kill('SIGTERM');
  assert.deepEqual(await once(child, 'exit'), [0, null]);
  assert.match(await output, /stopped/);
});

test('the server stops when the script is killed with SIGKILL', async (t) => {
  const { child, output } = await start(t);
  child.kill('SIGKILL');
  assert.match(await output, /the parent process is gone[^]*stopped/);
});

test('a failing exit code is propagated, and an unknown command lists the available commands', () => {
  const refused = spawnSync(process.execPath, [runScript, 'start', '--nonsense'], { encoding: 'utf8' });
  assert.equal(refused.status, 2, refused.stderr);
  assert.match(refused.stderr, /unknown option '--nonsense'/);
  const unknown = spawnSync(process.execPath, [runScript, 'sart'], { encoding: 'utf8' });
  assert.equal(unknown.status, 1);
  assert.match(unknown.stderr, /^error: unknown command "sart":\n {2}start /);
});

test('`npm test -- --help` prints its usage and runs no tests', () => {
  const { stdout, status } = spawnSync(process.execPath, [runScript, 'test', '--help'], { encoding: 'utf8' });
  assert.match(stdout, /^npm test .*\nnpm test -- --quick .*\nnpm test -- NAME/);
  assert.equal(status, 0);
});

test('the setup lock serializes concurrent commands, and a stale lock does not block them', async (t) => {
  const root = temporaryDirectory();
  t.after(() => rmSync(root, { recursive: true }));
  const lock = join(root, '.cache/setup.lock');
  mkdirSync(lock, { recursive: true });
  writeFileSync(join(lock, 'pid'), String(2 ** 22 + 1));
  // Each process holds the lock until all three have started, so a broken lock would show up as overlapping events.
  const program = `
    import { appendFileSync, readdirSync, writeFileSync } from 'node:fs';
    import { withSetupLock } from ${JSON.stringify(pathToFileURL(join(repository, 'scripts/setup-lock.mjs')))};
    const root = process.argv[1];
    writeFileSync(root + '/started.' + process.pid, '');
    await withSetupLock(root, async () => {
      appendFileSync(root + '/events', 'in ');
      while (readdirSync(root).filter((name) => name.startsWith('started.')).length < 3) await new Promise(setImmediate);
      appendFileSync(root + '/events', 'out ');
    });`;
  const commands = [1, 2, 3].map(() => spawn(process.execPath, ['--input-type=module', '-e', program, root], { stdio: 'inherit' }));
  for (const [code] of await Promise.all(commands.map((command) => once(command, 'exit')))) assert.equal(code, 0);
  assert.equal(readFileSync(join(root, 'events'), 'utf8'), 'in out '.repeat(3));
  assert.ok(!existsSync(lock));
});
