// Writes the files of a directory in tests/released/ with today's code. `npm run release -- --record` does that for a release,
// and tests/repo/released.test.ts does it on every run, to check the files as it checks those of a release.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, open } from 'distrokv';
import { createNodeEnv } from 'distrokv/lsm';
import { DirectoryBackupTarget } from 'distrokv/server';
import { writeContents } from '../released/sample.ts';
import { Distrokv, LONG_TIMEOUTS, READY, freePorts, outputOf, repository, temporaryDirectory } from './cluster.ts';
import { waitUntil } from './wait.ts';

const released = path.join(repository, 'tests/released');

/** Writes data.tar.gz and check.ts to `target`, which must exist. */
export async function recordRelease(target: string): Promise<void> {
  fs.copyFileSync(path.join(released, 'sample.ts'), path.join(target, 'check.ts'));
  const directory = temporaryDirectory();
  try {
    await writeEmbedded(path.join(directory, 'embedded'));
    await writeLinkedBackup(directory);
    await restoreEmptyStore(directory);
    fs.writeFileSync(path.join(directory, 'peer-secret'), 'the secret of the recorded member', { mode: 0o600 });
    const flags = ['--data-dir', 'server', '--backup-to', 'backups', '--backup-keep', '876000h', '--peer-secret-file', 'peer-secret'];
    await withMember(directory, flags, (url) => fillMember(url, directory));
    const contents = ['embedded', 'server', 'backups', 'linked', 'snapshot.db'];
    // The pipe takes tar's notice that it leaves out the sockets of the killed member's locks.
    execFileSync('tar', ['-czf', path.resolve(target, 'data.tar.gz'), ...contents], { cwd: directory, stdio: 'pipe' });
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}

async function writeEmbedded(directory: string): Promise<void> {
  await using kv = await open(directory, { history: '36500d' });
  await writeContents(kv);
}

/** Two runs of a store that restores itself. The target is copied while the second run's base backup has only its link. */
async function writeLinkedBackup(cwd: string): Promise<void> {
  const to = path.join(cwd, 'live');
  {
    await using kv = await open(path.join(cwd, 'first-run'), { backup: { to, restore: true }, history: '36500d' });
    await writeContents(kv);
  }
  const copied = Promise.withResolvers<void>();
  const uploads: Promise<void>[] = [];
  let isCopying = false;
  class HeldTarget extends DirectoryBackupTarget {
    override async put(name: string, bytes: Uint8Array): Promise<void> {
      if (isCopying || /\.\d{6}$/.test(name)) await copied.promise;
      const upload = super.put(name, bytes);
      uploads.push(upload);
      await upload;
    }
  }
  const backup = { to: new HeldTarget(createNodeEnv(), to), restore: true };
  await using kv = await open(path.join(cwd, 'second-run'), { backup, history: '36500d' });
  await kv.set('app/linked', 'last');
  isCopying = true;
  await Promise.all(uploads);
  fs.cpSync(to, path.join(cwd, 'linked'), { recursive: true });
  copied.resolve();
}

/** A store that has been restored records the revisions that it has skipped. */
async function restoreEmptyStore(cwd: string): Promise<void> {
  {
    await using kv = await open(path.join(cwd, 'empty'));
    await kv.saveSnapshot(path.join(cwd, 'empty.db'));
  }
  await outputOf(new Distrokv('snapshot restore empty.db --name old --data-dir server'.split(' '), { cwd }));
}

/** The member ends with SIGKILL, so that opening its data directory exercises crash recovery. */
async function withMember(cwd: string, flags: readonly string[], use: (url: string) => Promise<void>): Promise<void> {
  const [url = '', peerUrl = ''] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const addresses = ['--listen-client-urls', url, '--advertise-client-urls', url, '--listen-peer-urls', peerUrl];
  const member = new Distrokv(['server', '--name', 'old', ...addresses, ...flags], { cwd });
  try {
    await member.waitForOutput(READY);
    await use(url);
  } finally {
    await member.kill('SIGKILL');
  }
}

async function fillMember(url: string, cwd: string): Promise<void> {
  const start = (line: string): Distrokv => new Distrokv(line.split(' '), { cwd, env: LONG_TIMEOUTS });
  {
    await using kv = await connect(url, { connectTimeout: '60s', requestTimeout: '60s' });
    await writeContents(kv);
  }
  for (const line of [
    ...['user add root:root-secret', 'user grant-role root root', 'user add app:app-secret'],
    ...['role add app', 'role grant-permission app readwrite app/ --prefix', 'user grant-role app app', 'auth enable'],
    ...['--user root:root-secret put private/key last', '--user root:root-secret snapshot save snapshot.db'],
  ])
    await outputOf(start(`--endpoints ${url} ${line}`));
  await waitUntil('the backup has the last write', async () => {
    // Each poll starts a process, and the member ships its log only every few seconds.
    await sleep(1000);
    const get = start('backup get backups private/key');
    return (await get.exited).code === 0 && /^last$/m.test(get.output);
  });
}
