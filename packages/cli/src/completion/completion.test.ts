// Runs the completion scripts in real shells. A shell that is not installed is skipped.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { runCommandLine } from '../program.ts';
import { FakeHost } from '../test-support/fake-host.ts';

async function scriptFor(shell: string): Promise<string> {
  const host = new FakeHost();
  assert.equal(await runCommandLine(['completion', shell], host), 0, host.err);
  return host.out;
}

/** Runs a script in a shell and returns the lines of its output, or undefined if the shell is not installed. */
function run(shell: string, program: string): string[] | undefined {
  const { stdout, stderr, error } = spawnSync(shell, ['-c', program], { encoding: 'utf8' });
  if (error) return undefined;
  assert.equal(stderr, '');
  return stdout.trim().split('\n');
}

test('bash completes commands, subcommands and flags', async (t) => {
  const script = await scriptFor('bash');
  const complete = (...words: string[]): string[] | undefined =>
    run(
      'bash',
      `${script}\nCOMP_WORDS=(distrokv ${words.map((word) => `'${word}'`).join(' ')})\nCOMP_CWORD=${words.length}\n_distrokv\nprintf '%s\\n' "\${COMPREPLY[@]}"\n`,
    );
  if (!complete('pu')) return t.skip('install bash');
  assert.deepEqual(complete('pu'), ['put', 'purge']);
  assert.deepEqual(complete('--hex', 'endpoint', 'h'), ['hashkv', 'health']);
  assert.deepEqual(complete('get', 'key', '--min'), ['--min-mod-rev', '--min-create-rev']);
  assert.deepEqual(complete('get', '--endp'), ['--endpoints']);
  assert.deepEqual(complete('get', 'pu'), [''], 'a key argument is not completed as a command');
});

test('fish completes commands, subcommands and flags', async (t) => {
  const script = await scriptFor('fish');
  const complete = (line: string): string[] | undefined =>
    run('fish', `${script}\ncomplete -C '${line}'\n`)?.map((one) => one.split('\t')[0] ?? '');
  if (!complete('distrokv pu')) return t.skip('install fish');
  assert.deepEqual(complete('distrokv pu'), ['purge', 'put']);
  assert.deepEqual(complete('distrokv endpoint h'), ['hashkv', 'health']);
  assert.deepEqual(complete('distrokv get key --min'), ['--min-create-rev', '--min-mod-rev']);
});

test('zsh completes commands, subcommands and flags', async (t) => {
  const script = await scriptFor('zsh');
  // The zsh completion system needs a terminal, so stub its variables and functions instead.
  const complete = (...words: string[]): string[] | undefined =>
    run(
      'zsh',
      `compdef() {}\ncompadd() { print -l -- "\${@:2}" }\n_files() { print files }\n${script}\nwords=(distrokv ${words.join(' ')} '')\nCURRENT=${words.length + 1}\n_distrokv\n`,
    );
  const commands = complete('endp');
  if (!commands) return t.skip('install zsh');
  assert.ok(commands.includes('endpoint'));
  assert.deepEqual(complete('member', 'l'), ['list', 'add', 'remove', 'update', 'promote']);
  assert.ok(complete('get', 'key', '--min')?.includes('--min-mod-rev'));
  assert.deepEqual(complete('get', 'k'), ['files']);
});

test('an unsupported shell is a usage error', async () => {
  const host = new FakeHost();
  assert.equal(await runCommandLine(['completion', 'tcsh'], host), 2);
  assert.equal(host.err, 'Error: unsupported shell "tcsh": expected bash, zsh or fish\n');
});
