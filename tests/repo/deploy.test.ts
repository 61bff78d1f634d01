// Checks the files in deploy/ for mistakes that would otherwise show up only in `npm run guest`, or at deployment.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { matchesGlob } from 'node:path';
import { test } from 'node:test';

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
