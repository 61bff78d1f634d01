// Tests how a member reports a full disk. Each report must describe the problem and its remedy.
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Distrokv, LONG_TIMEOUTS, READY, freePorts, temporaryDirectory } from '../support/cluster.ts';
import { HANG_MS, waitUntil } from '../support/wait.ts';

async function get(port: number, path: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  return `${response.status} ${await response.text()}`;
}

test(
  'a full disk is reported in /health, status, metrics and one log line, and /health recovers when space is freed',
  { timeout: HANG_MS },
  async (t) => {
    const directory = temporaryDirectory();
    const markerFile = join(directory, 'full');
    const [client, peer] = (await freePorts(2)) as [number, number];
    const peerUrl = `http://127.0.0.1:${peer}`;
    const urls = { 'listen-client-urls': `http://127.0.0.1:${client}`, 'advertise-client-urls': `http://127.0.0.1:${client}` };
    const flags = { ...urls, 'listen-peer-urls': peerUrl, 'initial-advertise-peer-urls': peerUrl, 'initial-cluster': `default=${peerUrl}` };
    const args = [
      'server',
      '--data-dir',
      join(directory, 'data'),
      ...Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]),
    ];
    const NODE_OPTIONS = `${process.env['NODE_OPTIONS'] ?? ''} --import=${new URL('../support/full-disk.js', import.meta.url).href}`;
    const member = new Distrokv(args, { env: { NODE_OPTIONS, DISTROKV_TEST_FULL: markerFile } });
    t.after(() => member.kill().then(() => rmSync(directory, { recursive: true })));
    await member.waitForOutput(READY);

    const run = async (...commandArgs: string[]): Promise<string> => {
      const command = new Distrokv(['--endpoints', `127.0.0.1:${client}`, ...commandArgs], { env: LONG_TIMEOUTS });
      const { code } = await command.exited;
      return `${code} ${command.output}`;
    };
    writeFileSync(markerFile, '');
    await waitUntil('/health reports the alarm', async () =>
      (await get(client, '/health')).startsWith('503 {"health":"false","reason":"ALARM NOSPACE"}'),
    );
    for (const probe of ['/livez', '/readyz']) {
      assert.equal(await get(client, probe), '200 ok\n');
      assert.match(await get(client, `${probe}?verbose`), /^200 [^]*\[!\]alarm NOSPACE on member [0-9a-f]+: the disk of .* is full/);
    }
    assert.match(await get(client, '/metrics'), /^distrokv_disk_full 1$/m);
    assert.match(await run('put', 'k', 'v'), /^1 Error: etcdserver: mvcc: database space exceeded: check "distrokv status", /);
    assert.match(await run('status'), /alarm:NOSPACE .*is full: puts are rejected; delete keys .* and compact .*, or free disk space/);
    for (const attempt of ['first', 'second']) assert.match(await run('compact'), /^0 compacted revision 1\n/, attempt);
    assert.equal(member.output.match(/is full: puts are rejected/g)?.length, 1);

    rmSync(markerFile);
    await waitUntil('/health has recovered', async () => (await get(client, '/health')).startsWith('200 '));
  },
);
