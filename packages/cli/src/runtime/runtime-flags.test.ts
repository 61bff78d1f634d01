// Tests the selection of V8 startup flags, and the re-exec that applies them.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { closeSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { SERVER_FLAGS, SMALL_SERVER_FLAGS, execve, flagsFor, missingFlags } from './runtime-flags.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { slowTest } from 'distrokv/internal/test-support/tier';

const [pool, ...others] = SERVER_FLAGS as readonly [string, ...string[]];

test('flags that the user set are not overridden', () => {
  assert.deepEqual(missingFlags([]), SERVER_FLAGS);
  assert.deepEqual(missingFlags(['--inspect', '--v8-pool-size=4']), others);
  assert.deepEqual(missingFlags(['--v8_pool_size=4', ...SERVER_FLAGS]), []);
});

test('a low memory limit selects a small young generation', () => {
  const [small, large] = [64 * 2 ** 20, 2 ** 64];
  assert.equal(flagsFor(['--name', 'a']), SERVER_FLAGS);
  assert.equal(flagsFor(['--name', 'a'], small), SMALL_SERVER_FLAGS);
  assert.equal(flagsFor(['--name', 'a'], large), SERVER_FLAGS);
  assert.equal(flagsFor([], 512 << 20), SMALL_SERVER_FLAGS, 'the limit in this container is below 512 MiB');
  for (const limit of ['--memory-limit=128MiB', '--memory-limit=300m', '--memory-limit 128MB', '--memory-limit=0.25GiB'])
    assert.equal(flagsFor(['--name', 'a', ...limit.split(' ')], large), SMALL_SERVER_FLAGS, limit);
  for (const limit of ['--memory-limit=1024MiB', '--memory-limit=2G']) assert.equal(flagsFor([limit]), SERVER_FLAGS, limit);
});

test('a low memory limit is also found in the environment and in the config file', (t) => {
  assert.equal(flagsFor([], 0, { DISTROKV_MEMORY_LIMIT: '128 MiB' }), SMALL_SERVER_FLAGS);
  assert.equal(flagsFor(['--memory-limit=1GiB'], 0, { DISTROKV_MEMORY_LIMIT: '128MiB' }), SERVER_FLAGS);
  const directory = temporaryDirectory(t);
  const file = join(directory, 'config.yaml');
  assert.equal(flagsFor(['--config-file', file]), SERVER_FLAGS);
  for (const [text, flags] of [
    ["name: a\r\nmemory-limit: '256MiB' # small\r\n", SMALL_SERVER_FLAGS],
    ['{"name": "a", "memory-limit": 134217728}', SMALL_SERVER_FLAGS],
    [Buffer.from('\uFEFFmemory-limit: 256MiB\r\n', 'utf16le'), SMALL_SERVER_FLAGS],
    ['# memory-limit: 128MiB\nmemory-limit: 1GiB', SERVER_FLAGS],
  ] as const) {
    writeFileSync(file, text);
    assert.equal(flagsFor(['--config-file', file]), flags, String(text));
  }
});

/** Runs `code` as an ES module in a child process, with two arguments and some standard input. */
function run(code: string, flags: readonly string[], env: Readonly<Record<string, string>> = {}): { output: string; errors: string } {
  const { stdout, stderr } = spawnSync(process.execPath, [...flags, '--input-type=module', '-e', code, 'one', 'two words'], {
    encoding: 'utf8',
    env: { ...process.env, ...env },
    input: 'input',
  });
  return { output: stdout, errors: stderr };
}

test('a re-executed process keeps its arguments and standard input, and V8 accepts the flags', () => {
  const code = `
    import { readFileSync } from 'node:fs';
    import { reexecWithFlags } from ${JSON.stringify(new URL('./runtime-flags.js', import.meta.url).href)};
    reexecWithFlags();
    console.log(JSON.stringify([process.execArgv.filter((flag) => /^--(.*size|expose-gc)/.test(flag)), process.argv.slice(-2), readFileSync(0, 'utf8')]));`;
  const args = ['one', 'two words'];
  const canReexec = execve !== undefined;
  assert.deepEqual(run(code, []), { output: `${JSON.stringify([canReexec ? SERVER_FLAGS : [], args, 'input'])}\n`, errors: '' });
  // `distrokv cluster` starts its members with the flags already set.
  assert.deepEqual(run(code, SERVER_FLAGS), { output: `${JSON.stringify([SERVER_FLAGS, args, 'input'])}\n`, errors: '' });
  const set = { NODE_OPTIONS: '--v8-pool-size=2' };
  assert.equal(run(code, [], set).output, `${JSON.stringify([canReexec ? others : [], args, 'input'])}\n`, pool);
});

slowTest("a server can still use the code cache for Node's built-in modules", () => {
  const tag = `console.log((await import('node:v8')).cachedDataVersionTag());`;
  const code = `
    import { reexecWithFlags } from ${JSON.stringify(new URL('./runtime-flags.js', import.meta.url).href)};
    import { createProcessHost } from ${JSON.stringify(new URL('../process-host.js', import.meta.url).href)};
    reexecWithFlags();
    createProcessHost().enterServerMode(() => {});
    ${tag}`;
  const plain = run(tag, []);
  assert.deepEqual(run(code, []), plain);
  assert.deepEqual(run(code, SERVER_FLAGS), plain);
});

test('on Windows, where process.execve throws, the server continues without re-executing', () => {
  const code = `
    Object.defineProperty(process, 'platform', { value: 'win32' });
    (await import(${JSON.stringify(new URL('./runtime-flags.js', import.meta.url).href)})).reexecWithFlags();
    console.log('continues');`;
  assert.deepEqual(run(code, []), { output: 'continues\n', errors: '' });
});

test('a descriptor that a flag, a variable or the config file names stays open', { skip: execve === undefined && 'needs execve' }, (t) => {
  const file = join(temporaryDirectory(t), 'member.yml');
  writeFileSync(file, 'key-file: /dev/fd/3');
  const code = `
    (await import(${JSON.stringify(new URL('./runtime-flags.js', import.meta.url).href)})).reexecWithFlags();
    console.log((await import('node:fs')).readFileSync(3, 'utf8'));`;
  const settings = [
    [['--config-file', '/dev/fd/3'], {}],
    [['--key-file=/proc/self/fd/3'], {}],
    [['--config-file', file], {}],
    [[], { ETCD_KEY_FILE: '/dev/fd/3' }],
  ] as const;
  for (const [args, env] of settings) {
    const descriptor = openSync(file, 'r');
    const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', code, 'server', ...args], {
      encoding: 'utf8',
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'ignore', descriptor],
    });
    closeSync(descriptor);
    assert.equal(stdout, 'key-file: /dev/fd/3\n', JSON.stringify([args, env]));
  }
});

test("a member refuses Node's permission model, and says why", () => {
  const program = fileURLToPath(new URL('../../../../bin/distrokv.mjs', import.meta.url));
  const { status, stderr } = spawnSync(process.execPath, ['--permission', '--allow-fs-read=*', program, 'server'], { encoding: 'utf8' });
  assert.equal(status, 1);
  assert.match(stderr, /^Error: .*disables fsync: remove --permission\n$/);
});
