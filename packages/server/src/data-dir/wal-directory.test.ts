// Tests `--wal-dir`, on a second file system if this machine has one.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createNodeEnv } from '@distrokv/env';
import { openDataDirectory } from './data-directory.ts';
import { removeTree, writeFileAtomically } from '../common/files/files.ts';
import { finishInstall } from './install.ts';

const { fs } = createNodeEnv();

async function directories(t: TestContext): Promise<{ data: string; wal: string }> {
  const parents = [tmpdir(), existsSync('/dev/shm') ? '/dev/shm' : tmpdir()];
  const [data = '', wal = ''] = await Promise.all(parents.map((parent) => mkdtemp(join(parent, 'distrokv-wal-'))));
  t.after(() => Promise.all([data, wal].map((path) => rm(path, { recursive: true, force: true }))));
  return { data: join(data, 'd'), wal };
}

test('the log stays in the WAL directory of the first start, which no other member can use', async (t) => {
  const { data, wal } = await directories(t);
  for (const stray of ['@eaDir', 'raft/@eaDir']) await mkdir(`${wal}/${stray}`, { recursive: true });
  const first = await openDataDirectory(fs, data, { walDirectory: wal });
  await writeFileAtomically(fs, first.raft, '0000000000000001.raftlog', 'log');
  assert.deepEqual((await readdir(`${wal}/raft`)).sort(), ['0000000000000001.raftlog', '@eaDir']);
  await assert.rejects(openDataDirectory(fs, `${data}2`, { walDirectory: wal }), { code: 'data-locked' });
  await first.markLevel(1);
  await first.release();
  await assert.rejects(openDataDirectory(fs, `${data}2`, { walDirectory: wal }), {
    code: 'foreign-data',
    message: /^wal-dir: .* not empty/,
  });

  const again = await openDataDirectory(fs, data);
  assert.equal(again.walDirectory, wal);
  await again.release();
  await removeTree(fs, `${wal}/raft`);
  await assert.rejects(openDataDirectory(fs, data), { code: 'corrupt', message: /mount its disk/ });
});

test('the log is fenced only after a takeover of its own lock, and not by a copy of the data directory', async (t) => {
  const { data, wal } = await directories(t);
  const owner = await openDataDirectory(fs, data, { walDirectory: wal });
  await writeFileAtomically(fs, owner.raft, '0000000000000001.raftlog', 'log');
  await owner.markLevel(1);
  const inodeOfSegment = async (): Promise<number> => (await stat(`${wal}/raft/0000000000000001.raftlog`)).ino;
  const inode = await inodeOfSegment();

  // The claim in a copy has no heartbeat, so it is evicted.
  const copy = `${data}-copy`;
  await mkdir(`${copy}/LOCK`, { recursive: true });
  await Promise.all([writeFile(`${copy}/LOCK/evicted`, ''), symlink(`${wal}/raft`, `${copy}/raft`, 'junction')]);
  await assert.rejects(openDataDirectory(fs, copy), { code: 'data-locked' });
  assert.equal(await inodeOfSegment(), inode);

  await owner.release();
  await writeFile(`${wal}/LOCK/evicted`, '');
  await (await openDataDirectory(fs, data)).release();
  assert.notEqual(await inodeOfSegment(), inode);
});

test('installing a snapshot replaces the log in the WAL directory', async (t) => {
  const { data, wal } = await directories(t);
  const directory = await openDataDirectory(fs, data, { walDirectory: wal });
  await writeFileAtomically(fs, directory.raft, '0000000000000007.raftlog', 'log');
  for (const [part, name] of Object.entries({ db: 'manifest', raft: '0000000000000001.raftlog' })) {
    await fs.makeDirectory(`${data}/snapshot.in/${part}`);
    await writeFileAtomically(fs, `${data}/snapshot.in/${part}`, name, part);
  }
  await writeFileAtomically(fs, data, 'INSTALL', 'clear');
  await finishInstall(fs, data);
  assert.deepEqual(await readdir(`${wal}/raft`), ['0000000000000001.raftlog']);
  assert.deepEqual((await readdir(data)).sort(), ['LOCK', 'db', 'raft']);
  await directory.release();
  await removeTree(fs, directory.raft);
  assert.deepEqual([await readdir(`${wal}/raft`), (await readdir(data)).includes('raft')], [[], false]);
});
