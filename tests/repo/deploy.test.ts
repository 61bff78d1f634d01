// Checks the files in deploy/ for mistakes that would otherwise show up only in `npm run guest`, or at deployment.
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type RequestListener, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { matchesGlob } from 'node:path';
import { type TestContext, test } from 'node:test';
import { parse } from 'yaml';
import { waitUntil } from '../support/wait.ts';

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');

test('the container build context includes every source of the package', () => {
  const { bin, workspaces } = JSON.parse(read('package.json')) as { readonly bin: Record<string, string>; readonly workspaces: string[] };
  const sources = [
    ...Object.values(bin),
    ...workspaces.map((folder) => folder.replace('*', 'server/src/index.ts')),
    'README.md',
    'LICENSE',
  ];
  const ignored = read('deploy/container/Containerfile.dockerignore').trim().split('\n');
  for (const path of sources.map((each) => each.replace(/^\.\//, '')))
    for (const pattern of ignored)
      assert.ok(!matchesGlob(path, pattern) && !matchesGlob(path, `${pattern}/**`), `${pattern} excludes ${path}`);
});

test('the systemd unit uses its writable state directory as the working directory', () => {
  const unit = read('deploy/systemd/distrokv.service');
  const [, state] = /^StateDirectory=(.+)$/m.exec(unit) ?? [];
  assert.match(unit, /^ProtectSystem=strict$/m);
  assert.match(unit, new RegExp(`^WorkingDirectory=%S/${state}$`, 'm'));
});

test('the systemd unit confines the member, but leaves it the JIT compiler, /proc, its sockets and low ports', () => {
  const unit = read('deploy/systemd/distrokv.service');
  const needed = [
    'CapabilityBoundingSet=CAP_NET_BIND_SERVICE',
    'RestrictNamespaces=yes',
    'SystemCallFilter=@system-service',
    'SystemCallErrorNumber=EPERM',
  ];
  for (const line of [...needed, 'RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK'])
    assert.ok(unit.split('\n').includes(line), line);
  assert.doesNotMatch(unit, /^(MemoryDenyWriteExecute|ProtectProc|ProcSubset|PrivateNetwork)=/m);
});

const skip = process.platform !== 'linux' && 'the health checks run in Linux containers';

/** Starts a server, and returns a function for each probe that starts its health check against that server. */
async function healthChecks(t: TestContext, listener: RequestListener): Promise<[string, () => ChildProcess][]> {
  const [, image = ''] = /^HEALTHCHECK .*\n +CMD (.*)$/m.exec(read('deploy/container/Containerfile')) ?? [];
  const compose = parse(read('deploy/compose/compose.yaml')) as { 'x-member': { healthcheck: { test: string[] } } };
  const checks = { '/livez': JSON.parse(image) as string[], '/readyz': compose['x-member'].healthcheck.test.slice(1) };
  const server = createServer(listener).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const port = String((server.address() as AddressInfo).port);
  return Object.entries(checks).map(([probe, [program = '', ...args]]) => {
    // Node takes tens of MiB of the member's memory limit, and more than the check's timeout under a CPU limit.
    assert.notEqual(program, 'node');
    const onPort = args.map((each) => each.replace('2381', port));
    return [probe, () => spawn(program, onPort, { stdio: 'ignore' })];
  });
}

test('the health checks of the image and of Compose follow their probes, without a second Node', { skip }, async (t) => {
  let passing = '';
  const checks = await healthChecks(t, ({ url }, response) => response.writeHead(url === passing ? 200 : 503).end());
  for ([passing] of checks)
    for (const [probe, start] of checks) assert.deepEqual(await once(start(), 'exit'), [probe === passing ? 0 : 1, null]);
});

test('a health check waits in its own process, so that one that times out leaves no zombie', { skip }, async (t) => {
  for (const [probe, start] of await healthChecks(t, () => {})) {
    const check = start();
    await waitUntil(`grep has replaced the shell that checks ${probe}`, () => readFileSync(`/proc/${check.pid}/comm`, 'utf8') === 'grep\n');
    assert.ok(check.kill('SIGKILL'));
  }
});
