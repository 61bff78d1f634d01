// Tests the parts of the real `Host` that need a separate process.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { test } from 'node:test';
import { SERVER_FLAGS } from './runtime/runtime-flags.ts';

/** Runs module source code in a child process with an IPC channel. Resolves to its output and exit code. */
function inChild(code: string): Promise<string> {
  const child = spawn(process.execPath, ['--input-type=module', '-e', code], { stdio: ['ignore', 'pipe', 'inherit', 'ipc'] });
  let output = '';
  child.stdout?.setEncoding('utf8').on('data', (text: string) => (output += text));
  return new Promise((resolve) => child.on('close', (status) => resolve(`${output}exit ${status}`)));
}

test('notifying a parent that has disconnected does not fail', async () => {
  const host = new URL('./process-host.js', import.meta.url).href;
  const output = await inChild(`
    import { createProcessHost } from ${JSON.stringify(host)};
    const host = createProcessHost();
    process.disconnect();
    host.notifyParent('ready');
    setImmediate(() => console.log('survived'));
  `);
  assert.equal(output, 'survived\nexit 0');
});

test('SIGHUP is ignored if no standard stream is a terminal, as under nohup', async () => {
  const host = new URL('./process-host.js', import.meta.url).href;
  const code = `
    import { createProcessHost } from ${JSON.stringify(host)};
    const host = createProcessHost();
    process.kill(process.pid, 'SIGHUP');
    host.onStopRequest((why) => process.exit(why === 'SIGTERM' ? 0 : 1));
    process.kill(process.pid, 'SIGHUP');
    process.kill(process.pid, 'SIGTERM');
  `;
  const child = spawn(process.execPath, ['--input-type=module', '-e', code], { stdio: ['ignore', 'pipe', 'pipe'] });
  assert.deepEqual(await new Promise((resolve) => child.on('close', (...end) => resolve(end))), [0, null]);
});

test('Ctrl-Break on Windows requests a graceful stop', async () => {
  const host = new URL('./process-host.js', import.meta.url).href;
  const output = await inChild(`
    import { createProcessHost } from ${JSON.stringify(host)};
    createProcessHost().onStopRequest((why) => process.exit(why === 'SIGBREAK' ? 0 : 1));
    process.emit('SIGBREAK');
    process.exit(2);
  `);
  assert.equal(output, 'exit 0');
});

test('V8 recognizes the flags that a server sets', async () => {
  const host = new URL('./process-host.js', import.meta.url).href;
  const child = spawn(
    process.execPath,
    [
      '--input-type=module',
      '-e',
      `import { createProcessHost } from ${JSON.stringify(host)};
       const host = createProcessHost();
       host.enterServerMode(() => {});
       host.tuneGc();`,
    ],
    { stdio: ['ignore', 'pipe', 'pipe'] },
  );
  // V8 reports an unknown flag on standard output or standard error, and continues.
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  const status = await new Promise((resolve) => child.on('close', resolve));
  assert.equal(output, '');
  assert.equal(status, 0);
});

test('worker threads of a server respect their resource limits despite the V8 flags of the main thread', async () => {
  const host = new URL('./process-host.js', import.meta.url).href;
  const thread = `
    const { getHeapSpaceStatistics } = require('node:v8');
    let last;
    for (let i = 0; i < 3e6; i++) last = [i, last && i];
    require('node:worker_threads').parentPort.postMessage(getHeapSpaceStatistics().find((one) => one.space_name === 'new_space').space_size);
  `;
  const code = `
    import { Worker } from 'node:worker_threads';
    import { createProcessHost } from ${JSON.stringify(host)};
    createProcessHost().enterServerMode((error) => console.error(error));
    new Worker(${JSON.stringify(thread)}, { eval: true, execArgv: [], resourceLimits: { maxYoungGenerationSizeMb: 4 } }).on('message', (bytes) => {
      console.log(bytes);
      process.exit(0);
    });
  `;
  const child = spawn(process.execPath, [...SERVER_FLAGS, '--input-type=module', '-e', code], { stdio: ['ignore', 'pipe', 'inherit'] });
  let output = '';
  for await (const text of child.stdout) output += String(text);
  assert.ok(Number(output) > 0 && Number(output) < 8 << 20, output);
});

test('drain waits for a slow reader, and the process exits when the reader closes the pipe', async () => {
  const host = new URL('./process-host.js', import.meta.url).href;
  const writing = (chunks: number): string => `
    import { createProcessHost } from ${JSON.stringify(host)};
    const { stdout } = createProcessHost();
    let most = 0;
    for (let i = 0; i < ${chunks}; i++) {
      stdout.write('x'.repeat(1 << 18));
      await stdout.drain();
      most = Math.max(most, process.stdout.writableLength);
    }
    stdout.write(' ' + most + ' ');
  `;
  const [, maxBuffered] = (await inChild(writing(40))).split(' ');
  assert.ok(Number(maxBuffered) < 1 << 18, `${maxBuffered} bytes are still buffered after a drain`);
  const child = spawn(process.execPath, ['--input-type=module', '-e', writing(1e9)], { stdio: ['ignore', 'pipe', 'inherit'] });
  child.stdout.once('data', () => child.stdout.destroy());
  assert.equal(await new Promise((resolve) => child.on('close', resolve)), 141);
});
