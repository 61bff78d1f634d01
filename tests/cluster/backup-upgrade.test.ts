// Tests that this version continues a backup that an earlier release started, in the current layout and in the first.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { createClient } from '@distrokv/client';
import { Distrokv, READY, TestCluster, distrokv, repository } from '../support/cluster.ts';
import { previousRelease, releasedProgram } from '../support/released.ts';
import { waitUntil } from '../support/wait.ts';

const BASE_BACKUP_DONE = 'base backup complete';

async function run(...args: string[]): Promise<string> {
  const command = new Distrokv(args);
  await command.exited;
  return command.output;
}

const targetOf = (cluster: TestCluster): string => path.join(cluster.directory, 'backups');

/** Starts the member, writes `key`, and stops the member once the backup has it. Returns the revision of the write. */
async function backUp(cluster: TestCluster, program: string, key: string, readyText: string): Promise<number> {
  cluster.program = program;
  await cluster.launch(0, ['--backup-to', targetOf(cluster)]).waitForOutput(readyText);
  await using client = createClient({ endpoints: [cluster.endpoint(0)] });
  const { header } = await client.put(key, key);
  await waitUntil(`the backup has ${key}`, async () => (await run('backup', 'get', targetOf(cluster), key)) === `${key}\n`);
  await cluster.kill(0, 'SIGTERM');
  return header?.revision ?? 0;
}

/** The backup has the key `before`, which was written at `revision`. */
async function upgrade(cluster: TestCluster, revision: number, readyText: string, expectedTimelines: readonly string[]): Promise<void> {
  const target = targetOf(cluster);
  const [oldDirectory = ''] = fs.readdirSync(target);
  await backUp(cluster, distrokv, 'after', readyText);
  assert.equal(await run('backup', 'get', target, '', '--prefix'), 'after\nafter\nbefore\nbefore\n');
  assert.equal(
    await run('backup', 'get', path.join(target, oldDirectory), '', '--prefix', '--revision', `${revision}`),
    'before\nbefore\n',
  );
  const { timelines } = JSON.parse(await run('backup', 'list', target, '-w', 'json')) as {
    timelines: { origin?: string; superseded: boolean }[];
  };
  assert.deepEqual(
    timelines.map(({ origin, superseded }) => `${origin} ${superseded}`),
    expectedTimelines,
  );
}

test('the backup of the previous release continues after the upgrade', async (t) => {
  const released = releasedProgram(previousRelease);
  if ('missing' in released) return t.skip(released.missing);
  await using cluster = await TestCluster.start(0, [], 1);
  const revision = await backUp(cluster, released.program, 'before', BASE_BACKUP_DONE);
  // The backup continues without a new base backup, so no log line shows that it has resumed.
  await upgrade(cluster, revision, READY, ['first-start false']);
});

test('a cluster without a UUID moves its backup to a timeline of its own, and the old backup stays readable', async () => {
  await using cluster = await TestCluster.start(0, [], 1);
  const sample = path.join(repository, 'tests/released/cbb3d05/backed-up.tar.gz');
  execFileSync('tar', ['-xzf', sample, '--no-same-owner', '-C', cluster.directory]);
  await upgrade(cluster, 2, BASE_BACKUP_DONE, ['undefined true', 'upgrade false']);
});
