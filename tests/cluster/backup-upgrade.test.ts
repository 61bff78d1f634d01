// Tests that this version continues a backup that the previous release started. The soak covers every release.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { Distrokv, READY, TestCluster, distrokv, temporaryDirectory } from '../support/cluster.ts';
import { releasedProgram, releases } from '../support/released.ts';
import { isSoak } from '../support/tier.ts';
import { waitUntil } from '../support/wait.ts';

/** Every version logs this text when a base backup completes. */
const BASE_BACKUP_DONE = 'made a copy for the backup';

async function run(...args: string[]): Promise<string> {
  const command = new Distrokv(args);
  await command.exited;
  return command.output;
}

// A cluster created by cbb3d05 has no UUID, so 53872517 backs it up to a directory that all such clusters share.
const histories = releases.map((release) => [release, release === 'cbb3d05' ? '53872517' : release] as const);

// The first history has the old layout of backups, and the last the current one.
for (const [creator, writer] of histories.filter((_, i) => isSoak || i === 0 || i === histories.length - 1))
  test(`a cluster created by ${creator} and backed up by ${writer} keeps a readable backup across the upgrade`, async (t) => {
    const [first, last] = [releasedProgram(creator), releasedProgram(writer)];
    if ('missing' in first) return t.skip(first.missing);
    if ('missing' in last) return t.skip(last.missing);
    const target = temporaryDirectory();
    t.after(() => fs.rmSync(target, { recursive: true }));
    await using cluster = await TestCluster.start(1, [], 0, first.program);
    const backUp = async (program: string, key: string, readyText: string): Promise<number> => {
      await cluster.kill(0, 'SIGTERM');
      cluster.program = program;
      await cluster.launch(0, ['--backup-to', target]).waitForOutput(readyText);
      const client = createClient({ endpoints: cluster.endpoints });
      const { header } = await client.put(key, key);
      await client.close();
      return header?.revision ?? 0;
    };
    const waitForKey = (key: string): Promise<unknown> =>
      waitUntil(`the backup has ${key}`, async () => (await run('backup', 'get', target, key)) === `${key}\n`);
    const before = await backUp(last.program, 'before', BASE_BACKUP_DONE);
    const [oldDirectory = ''] = fs.readdirSync(target);
    await waitForKey('before');
    // A backup in the current layout continues without a new base backup, so no log line shows that it has resumed.
    const hasCurrentLayout = writer !== '53872517';
    await backUp(distrokv, 'after', hasCurrentLayout ? READY : BASE_BACKUP_DONE);
    if (hasCurrentLayout) await waitForKey('after');
    await cluster.kill(0, 'SIGTERM');

    assert.equal(await run('backup', 'get', target, '', '--prefix'), 'after\nafter\nbefore\nbefore\n');
    assert.equal(
      await run('backup', 'get', path.join(target, oldDirectory), '', '--prefix', '--revision', `${before}`),
      'before\nbefore\n',
    );
    const { timelines } = JSON.parse(await run('backup', 'list', target, '-w', 'json')) as {
      timelines: { origin?: string; superseded: boolean }[];
    };
    const expected = creator === 'cbb3d05' ? ['undefined true', 'upgrade false'] : ['first-start false'];
    assert.deepEqual(
      timelines.map(({ origin, superseded }) => `${origin} ${superseded}`),
      expected,
    );
  });
