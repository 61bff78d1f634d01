// Client commands with `--data-dir` as real processes: on the stores of earlier releases, beside an application, and interrupted.
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { open } from 'distrokv';
import { distrokv, repository } from '../support/cluster.ts';

const directory = fs.mkdtempSync(join(tmpdir(), 'data-dir-'));
after(() => fs.rmSync(directory, { recursive: true }));

const run = (path: string, ...words: string[]): string =>
  execFileSync(process.execPath, [distrokv, ...words, '--data-dir', path], { encoding: 'utf8', stdio: 'pipe' });

/** Resolves when the process has printed something. */
async function start(...args: string[]): Promise<ChildProcess> {
  const child = spawn(process.execPath, args, { cwd: repository, stdio: ['pipe', 'pipe', 'inherit'] });
  after(() => child.kill('SIGKILL'));
  await Promise.race([once(child.stdout, 'data'), once(child, 'exit').then(() => assert.ok(child.killed, `${args.join(' ')} has exited`))]);
  return child;
}

async function stop(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  child.kill(signal);
  await once(child, 'exit');
}

test('a write leaves the stores of earlier releases at their feature levels', () => {
  // Both servers were killed, and the second has users.
  for (const [release, name] of [
    ['cbb3d05', 'server-killed'],
    ['04bb424d', 'server'],
  ] as const) {
    fs.mkdirSync(join(directory, release));
    execFileSync('tar', ['xzf', join(repository, 'tests/released', release, 'data.tar.gz'), '-C', join(directory, release)]);
    const path = join(directory, release, name);
    const level = fs.readFileSync(join(path, 'VERSION'), 'utf8');
    assert.equal(run(path, 'put', 'new', 'value'), 'OK\n');
    assert.equal(fs.readFileSync(join(path, 'VERSION'), 'utf8'), level, release);
  }
});

test("the application's error names the command that holds its store, and root leaves no file behind when interrupted", async () => {
  const path = join(directory, 'held');
  await (await open(path)).close();
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) execFileSync('chown', ['-R', '4242', path]);
  const command = await start(distrokv, 'lease', 'keep-alive', run(path, 'lease', 'grant', '600').split(' ')[1] ?? '', '--data-dir', path);
  await assert.rejects(open(path), { code: 'locked', message: new RegExp(`process ${command.pid} \\(distrokv lease keep-alive\\)`) });
  await stop(command, 'SIGINT');
  if (isRoot) assert.equal(execFileSync('find', [path, '-uid', '0', '!', '-type', 's'], { encoding: 'utf8' }), '');
});

test('a command uses up TTLs only while it runs, and leaves the lock of a crashed application for it to release', async () => {
  const path = join(directory, 'crashed');
  const application = await start(
    '--input-type=module',
    '-e',
    `import { open } from 'distrokv';
     const kv = await open(${JSON.stringify(path)}, { shared: true, ttlClock: 'running' });
     await kv.lock('locks/a', { ttl: '1h' });
     await kv.set('session', 'x', { ttl: '1h' });
     console.log('ready');
     process.stdin.resume();`,
  );
  await stop(application, 'SIGKILL');
  const remainingMs = (): number => (JSON.parse(run(path, 'export', 'session')) as { ttl_ms: number }).ttl_ms;
  const startMs = performance.now();
  const before = remainingMs();
  assert.match(run(path, 'get', '--prefix', 'locks/'), /locks\/a/);
  assert.ok(before - remainingMs() <= performance.now() - startMs);
  await using kv = await open(path, { shared: true });
  assert.equal(await kv.count({ prefix: 'locks/' }), 0);
});
