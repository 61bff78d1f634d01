// This test uses the real file system, because the simulated environment has no threads.
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { createNodeEnv } from '@distrokv/env';
import { withEngine } from '../../../data-dir/offline-engine.ts';
import { Archive } from '../target/archive.ts';
import { readBaseBackup } from '../target/base-backup.ts';
import { DirectoryBackupTarget } from '../target/directory-target.ts';
import { writeOnThread } from './base-backup-thread.ts';
import { uploadCheckpoint } from './take-base-backup.ts';

test('a worker thread writes a base backup to a directory, reports failures, and can be aborted', async () => {
  const root = await mkdtemp(join(tmpdir(), 'distrokv-test-'));
  try {
    const env = createNodeEnv();
    const [folder, directory] = [join(root, 'backup'), join(root, 'store')];
    await env.fs.makeDirectory(directory);
    await writeFile(join(directory, 'manifest'), 'as it was');
    const job = { folder, keys: [new Uint8Array(32)], metadata: {} };
    const never = new Promise<void>(() => {});
    const controller = new AbortController();
    assert.equal(await writeOnThread(env.fs, { ...job, base: 'copy', directory }, controller.signal, never), 9);
    await readBaseBackup(
      env,
      new Archive(new DirectoryBackupTarget(env, folder), job),
      { base: 'copy', directory: join(root, 'restored') },
      () => Promise.resolve(),
    );
    assert.equal(Buffer.from(await env.fs.readFile(join(root, 'restored/manifest'), 100)).toString(), 'as it was');
    await assert.rejects(
      async () => writeOnThread(env.fs, { ...job, base: 'copy', directory: join(root, 'none') }, controller.signal, never),
      /none: no such file/,
    );
    const aborted = writeOnThread(env.fs, { ...job, base: 'again', directory }, controller.signal, never);
    controller.abort(new Error('enough'));
    await assert.rejects(async () => aborted, /enough/);
  } finally {
    await rm(root, { recursive: true });
  }
});

test('an embedded store starts no thread for a base backup that somebody already waits for', async (t) => {
  const root = await mkdtemp(join(tmpdir(), 'distrokv-test-'));
  const onWorker = t.mock.fn();
  process.on('worker', onWorker);
  try {
    const env = createNodeEnv();
    const job = { base: 'copy', directory: join(root, 'store'), metadata: {} };
    await withEngine(env, job.directory, (engine) => engine.flush());
    const archive = new Archive(new DirectoryBackupTarget(env, join(root, 'backup')), { env });
    const { signal } = new AbortController();
    await uploadCheckpoint({ env, signal, isEmbedded: true, hurried: Promise.resolve() }, archive, job);
    assert.equal(onWorker.mock.callCount(), 0);
    await uploadCheckpoint({ env, signal, isEmbedded: false, hurried: Promise.resolve() }, archive, job);
    assert.equal(onWorker.mock.callCount(), 1);
  } finally {
    process.off('worker', onWorker);
    await rm(root, { recursive: true });
  }
});
