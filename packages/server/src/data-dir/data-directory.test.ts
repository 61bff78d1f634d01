// Tests where a member may start: in an empty directory, in its own, and in one left by an interrupted first start.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { MemoryFileSystem } from '@distrokv/env';
import { openDataDirectory } from './data-directory.ts';
import { writeFileAtomically } from '../common/files/files.ts';

async function withFiles(...paths: readonly string[]): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem();
  for (const path of paths) {
    await fs.makeDirectory(path.slice(0, path.lastIndexOf('/')));
    if (!path.endsWith('/')) await (await fs.open(path, 'create')).close();
  }
  return fs;
}

test('a directory with foreign data is rejected with a specific error and left unchanged', async () => {
  const cases: readonly (readonly [message: RegExp, ...files: string[]])[] = [
    [
      /^data-dir: \/d is an etcd data directory.*; nothing was changed: .*distrokv snapshot restore \/d\/member\/snap\/db --skip-hash-check/,
      '/d/member/snap/db',
      '/d/member/wal/0.wal',
    ],
    [/nothing was changed: under kubeadm, put the image of etcd back, and follow .*kubeadm-migration\.md; otherwise/, '/d/member/snap/db'],
    [/^data-dir: \/d is an etcd data directory/, '/d/member/wal/0.wal', '/d/LOCK/'],
    [/^data-dir: \/d contains an unfinished restore.* run the same restore again$/, '/d/RESTORING', '/d/db/manifest'],
    [/^data-dir: \/d is a LevelDB or RocksDB database/, '/d/CURRENT', '/d/LOCK', '/d/MANIFEST-000004'],
    [/^data-dir: \/d is a storage engine directory/, '/d/manifest', '/d/000001.wal', '/d/LOCK/'],
    [/^data-dir: \/d is not empty and is not a DistroKV data directory \(it contains a, b, c, …\)/, '/d/a', '/d/b', '/d/c/', '/d/d'],
    [/^data-dir: \/d is not empty .* \(it contains LOCK\)/, '/d/LOCK'],
    [/\(it contains notes\)/, '/d/cert.pem', '/d/notes/cert.pem', '/d/notes/a.txt'],
    [/\(it contains Download\)/, '/d/Download/cert.pem'],
    [/\(it contains project\)/, '/d/project/.git/'],
  ];
  for (const [message, ...files] of cases) {
    const fs = await withFiles(...files);
    const before = fs.dump();
    await assert.rejects(openDataDirectory(fs, '/d'), { code: 'foreign-data', message });
    assert.equal(fs.dump(), before);
  }
});

test('system files and certificates are ignored, and so are foreign files in an initialized data directory', async () => {
  const certificates = ['/d/cert.pem', '/d/ca.crt', '/d/tls/tls.key', '/d/tls/..data/'];
  for (const files of [certificates, ['/d/lost+found/', '/d/.DS_Store', '/d/..data/'], ['/d/LOCK/', '/d/STARTS'], ['/e/f']]) {
    const directory = await openDataDirectory(await withFiles(...files), '/d');
    assert.equal(directory.initialized, false, files.join());
  }
  const fs = await withFiles();
  const first = await openDataDirectory(fs, '/d');
  await first.markLevel(1);
  await first.release();
  await fs.makeDirectory('/d/member/wal');
  assert.equal((await openDataDirectory(fs, '/d')).initialized, true);
});

test('a leftover LOCK admits no first start beside other files, or beside a sign of an earlier start', async () => {
  for (const other of ['/d/VERSION.bak', '/d/WITNESS', '/d/raft/.0000000000000001.raftlog.icloud'])
    await assert.rejects(openDataDirectory(await withFiles('/d/LOCK/', other), '/d'), /put back whatever was moved or renamed/, other);
});

test('a configured path excuses neither other files, nor the data of etcd, nor a name that the member uses', async () => {
  const cases: readonly (readonly [message: RegExp, configured: string, ...others: string[]])[] = [
    [/\(it contains log\)/, '/d/logs/a', '/d/log'],
    [/is an etcd data directory/, '/d/member/log', '/d/member/wal/0.wal'],
    [/\(it contains one\)/, '/d/one/log', '/d/one/db/manifest'],
    [/\(it contains one\)/, '/d/one/log', '/d/one/member/snap/db'],
    [/\(it contains one\)/, '/d/one/log', '/d/one/data/db/manifest'],
    [/\(it contains one\)/, '/d/one/log', '/d/one/.data/db/manifest'],
    [/\(it contains DB\)/, '/d/DB/log'],
    [/\(it contains VERSION.tmp\)/, '/d/VERSION.tmp'],
  ];
  for (const [message, configured, ...others] of cases)
    await assert.rejects(openDataDirectory(await withFiles(configured, ...others), '/d', { configuredPaths: ['/d', configured] }), message);
});

test('the directory is recognized after a crash at any point of the first start', async () => {
  const start = async (fs: MemoryFileSystem): Promise<void> => {
    const directory = await openDataDirectory(fs, '/var/d');
    await (await fs.open('/var/d/STARTS', 'create')).close();
    await fs.makeDirectory(directory.db);
    await fs.makeDirectory(directory.raft);
    await directory.markLevel(1);
  };
  const uninterrupted = new MemoryFileSystem();
  await start(uninterrupted);
  for (let change = 0; change <= uninterrupted.mutations; change++) {
    for (let seed = 0; seed < 20; seed++) {
      const fs = new MemoryFileSystem({ onOperation: ({ mutation }) => (mutation === change ? 'crash' : undefined) });
      await start(fs).catch(() => {});
      await openDataDirectory(fs.crash('reordered', seededRandom(seed)), '/var/d');
    }
  }
});

test('following the error message repairs a corrupt VERSION file', async () => {
  const fs = await withFiles();
  await (await openDataDirectory(fs, '/d')).release();
  await writeFileAtomically(fs, '/d', 'VERSION', 'dictrokv 1\n');
  const failure: unknown = await openDataDirectory(fs, '/d').catch((error: unknown) => error);
  const [, line] = /replace its contents with the line "(.*)"$/.exec(String(failure)) ?? [];
  await writeFileAtomically(fs, '/d', 'VERSION', `${line}\n`);
  assert.equal((await openDataDirectory(fs, '/d')).initialized, true);
});

test('a failed read of VERSION is reported as such', async () => {
  const fs = await withFiles();
  const directory = await openDataDirectory(fs, '/d');
  await directory.markLevel(1);
  await directory.release();
  fs.makeUnreadable('/d/VERSION', 0, 1);
  await assert.rejects(openDataDirectory(fs, '/d'), {
    code: 'disk',
    message: /^cannot read \/d\/VERSION: input\/output error; check the disk/,
  });
});
