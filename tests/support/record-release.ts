// Writes the files of a directory in tests/released/ with today's code. `npm run release -- --record` does that for a release,
// and tests/repo/released.test.ts does it on every run, to check the files as it checks those of a release.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { connect, open } from 'distrokv';
import { writeContents } from '../released/sample.ts';
import { Distrokv, LONG_TIMEOUTS, READY, freePorts, outputOf, repository, temporaryDirectory } from './cluster.ts';
import { formatInterface, parseInterface, readInterface } from './public-interface.ts';
import { releases } from './released.ts';
import { waitUntil } from './wait.ts';

const released = path.join(repository, 'tests/released');
/** The other metrics are those of the runtime and the process, which vary by host. */
const PORTABLE_METRIC = /(?<=^# TYPE )(distrokv|etcd|grpc)_\w+/gm;

/** Writes interface.txt, http.txt, data.tar.gz and check.ts to `target`, which must exist. */
export async function recordRelease(target: string): Promise<void> {
  const published = [...(await readInterface(repository))].filter(([title]) => !title.startsWith('@'));
  fs.writeFileSync(path.join(target, 'interface.txt'), formatInterface(new Map(published)));
  fs.copyFileSync(path.join(released, 'sample.ts'), path.join(target, 'check.ts'));
  const directory = temporaryDirectory();
  try {
    await writeEmbedded(path.join(directory, 'embedded'));
    await withMember(directory, ['--data-dir', 'empty'], async (url) =>
      fs.writeFileSync(path.join(target, 'http.txt'), await listHttp(url)),
    );
    await withMember(directory, ['--data-dir', 'server', '--backup-to', 'backups'], (url) => fillMember(url, directory));
    const contents = ['embedded', 'server', 'backups', 'snapshot.db'];
    // The pipe takes tar's notice that it leaves out the sockets of the killed member's locks.
    execFileSync('tar', ['-czf', path.resolve(target, 'data.tar.gz'), ...contents], { cwd: directory, stdio: 'pipe' });
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}

async function writeEmbedded(directory: string): Promise<void> {
  await using kv = await open(directory);
  await writeContents(kv);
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

/** Extends the previous release's list. No table has the routes for GET, so a new one is not found. */
async function listHttp(url: string): Promise<string> {
  const previous = parseInterface(fs.readFileSync(path.join(released, `${releases.at(-1)}/http.txt`), 'utf8'));
  const gateway = pathToFileURL(path.join(repository, 'packages/server/dist/http/gateway/routes.js')).href;
  const { routes } = (await import(gateway)) as { routes: ReadonlyMap<string, string> };
  const metrics = (await (await fetch(`${url}/metrics`)).text()).match(PORTABLE_METRIC) ?? assert.fail('the member has no metrics');
  for (const [title, names] of Object.entries({ POST: [...routes.keys()], metrics }))
    previous.set(title, new Set([...(previous.get(title) ?? []), ...names]));
  return formatInterface(previous);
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
