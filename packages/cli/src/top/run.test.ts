import assert from 'node:assert/strict';
import { type Server, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { CommandError } from '../errors.ts';
import { runCommandLine } from '../program.ts';
import { FakeHost } from '../test-support/fake-host.ts';
import { statusEvents } from './status-stream.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';

/**
 * Starts a fake dashboard server that handles requests with `respond`. It listens on the Unix socket `path` if one is
 * given, and otherwise on a TCP port.
 */
async function startFakeDashboard(t: TestContext, respond: (response: ServerResponse) => void, path?: string): Promise<string> {
  const server: Server = createServer((_, response) => respond(response));
  await new Promise<void>((resolve) => server.listen(path === undefined ? { port: 0, host: '127.0.0.1' } : { path }, resolve));
  t.after(() => {
    server.closeAllConnections();
    return server.close();
  });
  return path === undefined ? `127.0.0.1:${(server.address() as AddressInfo).port}` : `unix://${path}`;
}

const historyEvent = `${JSON.stringify({ kind: 'past', from: 'n1', samples: [], leaders: [] })}\n`;
const statusEvent = `${JSON.stringify({ kind: 'pulse', atMs: 0, term: 1, members: [] })}\n`;

test('a member that dies mid-stream is reported as a command error, not as a bug', async (t) => {
  const endpoint = await startFakeDashboard(t, (response) => response.write(historyEvent, () => response.destroy()));
  const stream = statusEvents({ endpoints: [endpoint] }, endpoint, new AbortController().signal);
  assert.equal((await stream.next()).value?.kind, 'past');
  await assert.rejects(
    stream.next(),
    (error) => error instanceof CommandError && error.message.startsWith(`${endpoint} is not responding`),
  );
});

test('without a terminal, top prints the status from the first member that responds', async (t) => {
  const dead = await startFakeDashboard(t, (response) => response.destroy());
  const other = await startFakeDashboard(t, (response) => response.write(historyEvent + statusEvent));
  const host = new FakeHost();
  assert.equal(await runCommandLine(['top', '--endpoints', `${dead},${other}`], host), 0, host.err);
  assert.match(host.out, /proposed/);
  const alone = new FakeHost();
  assert.equal(await runCommandLine(['top', '--endpoints', dead], alone), 1);
  assert.match(alone.err, /^Error: 127\.0\.0\.1:\d+ is not responding: /);
});

test('top accepts a Unix socket and rejects a host without a port, like the other commands', async (t) => {
  const directory = temporaryDirectory(t);
  const endpoint = await startFakeDashboard(t, (response) => response.write(historyEvent + statusEvent), join(directory, 's'));
  const host = new FakeHost();
  assert.equal(await runCommandLine(['top', '--endpoints', endpoint], host), 0, host.err);
  const wrong = new FakeHost();
  assert.equal(await runCommandLine(['top', '--endpoints', '127.0.0.1'], wrong), 2);
  assert.match(wrong.err, /^Error: endpoint "127\.0\.0\.1" is not of the form HOST:PORT/);
});
