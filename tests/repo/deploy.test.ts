// Checks the files in deploy/ for mistakes that would otherwise show up only in `npm run guest`, or at deployment.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { matchesGlob } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';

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

test('the systemd unit confines the member, but leaves it the JIT compiler, /proc and its sockets', () => {
  const unit = read('deploy/systemd/distrokv.service');
  const needed = ['CapabilityBoundingSet=', 'RestrictNamespaces=yes', 'SystemCallFilter=@system-service', 'SystemCallErrorNumber=EPERM'];
  for (const line of [...needed, 'RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK'])
    assert.ok(unit.split('\n').includes(line), line);
  assert.doesNotMatch(unit, /^(MemoryDenyWriteExecute|ProtectProc|ProcSubset|PrivateNetwork)=/m);
});

const skip = process.platform !== 'linux' && 'the health checks run in Linux containers';

test('the health checks of the image and of Compose follow their probes, without a second Node', { skip }, async (t) => {
  const [, image = ''] = /^HEALTHCHECK .*\n +CMD (.*)$/m.exec(read('deploy/container/Containerfile')) ?? [];
  const compose = parse(read('deploy/compose/compose.yaml')) as { 'x-member': { healthcheck: { test: string[] } } };
  const checks = { '/livez': JSON.parse(image) as string[], '/readyz': compose['x-member'].healthcheck.test.slice(1) };
  let passing = '';
  const server = createServer(({ url }, response) => response.writeHead(url === passing ? 200 : 503).end()).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const port = String((server.address() as AddressInfo).port);
  for (passing of Object.keys(checks))
    for (const [probe, [program = '', ...args]] of Object.entries(checks)) {
      // Node takes tens of MiB of the member's memory limit, and more than the check's timeout under a CPU limit.
      assert.notEqual(program, 'node');
      const onPort = args.map((each) => each.replace('2381', port));
      assert.deepEqual(await once(spawn(program, onPort, { stdio: 'ignore' }), 'exit'), [probe === passing ? 0 : 1, null]);
    }
});
