// Tests the reports of long and of hung work. Opening a FIFO that has no writer never returns.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, describe, it } from 'node:test';
import { FileWatch, createMemoryEnv } from '@distrokv/env';
import { FakeHost } from './test-support/fake-host.ts';
import { withActivityReports } from './command-env.ts';
import { isSampled } from 'distrokv/internal/test-support/tier';

/** Sends SIGTERM once the command has named the hang. Returns its output, and the signal that it died of. */
async function terminateHung(t: TestContext, words: readonly string[]): Promise<{ output: string; signal: unknown }> {
  const cwd = mkdtempSync(join(tmpdir(), 'distrokv-test-'));
  execFileSync('mkfifo', [join(cwd, 'hung')]);
  const code = `await (await import(${JSON.stringify(new URL('./main.js', import.meta.url).href)})).main(${JSON.stringify(words)})`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', code], { cwd, stdio: ['ignore', 'ignore', 'pipe'] });
  t.after(() => {
    child.kill('SIGKILL');
    rmSync(cwd, { recursive: true, force: true });
  });
  let output = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    if (!child.killed && /hung has not returned/.test(output)) child.kill('SIGTERM');
  });
  const [, signal] = (await once(child, 'close')) as unknown[];
  return { output, signal };
}

it('long work reports what it has transferred', async () => {
  const [host, env] = [new FakeHost(), createMemoryEnv({ seed: 1 })];
  const watch = FileWatch.of(env);
  const working = withActivityReports(host, env.timers.sleep(125_000), { of: watch });
  (await watch.env.fs.open('/table', 'create')).writeSync(new Uint8Array(500), 0);
  await env.time.advance(200_000);
  await working;
  assert.equal(host.err, 'still working: read 0 B, wrote 500 B, now at /table\n');
});

// A hang is named only after half a minute of real time.
if (!isSampled)
  describe('SIGTERM ends a process whose file operation hangs', { concurrency: true, skip: process.platform === 'win32' }, () => {
    it('a command', async (t) => {
      const { output, signal } = await terminateHung(t, ['snapshot', 'status', 'hung']);
      assert.match(output, /Error: interrupted without cleaning up, because open of \S*hung has not returned/);
      assert.equal(signal, 'SIGKILL');
    });

    it('a server that is starting', async (t) => {
      const tls = ['--cert-file', 'hung', '--key-file', 'hung'];
      // The certificate is read before any port is bound.
      const urls = ['--listen-client-urls', 'https://127.0.0.1:2379'];
      const { output, signal } = await terminateHung(t, ['server', ...tls, ...urls]);
      assert.match(output, /still starting[^]*stopped before the start had finished/);
      assert.equal(signal, 'SIGTERM');
    });
  });
