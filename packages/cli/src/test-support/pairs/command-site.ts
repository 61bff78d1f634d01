// The files with which a cell of the CLI's sweep of pairs starts: a member's data directory, its backup and a snapshot,
// all written with some features. Building them takes a while, so the cells with the same features copy them.
import { cpSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, createClient } from '@distrokv/client';
import { createNodeEnv, reservePorts } from '@distrokv/env';
import { type IndexedSpace, PermanentError, type Store, connect, indexed, text } from '@distrokv/kv';
import { DirectoryBackupTarget } from '@distrokv/server';
import { runCommandLine } from '../../program.ts';
import { FakeHost } from '../fake-host.ts';
import { type RealServer, type RealServerOptions, startRealServer } from 'distrokv/internal/test-support/real-server';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';

export const FEATURE_NAMES = ['authentication', 'a backup', 'an index', 'a quota', 'a key with a TTL', 'no quorum', 'a crash'] as const;
export type FeatureName = (typeof FEATURE_NAMES)[number];

/** The ID of a lease that has a key. */
export const LEASE = '1234';
/** Every value that is deleted or has expired has this text, which no compression shortens. */
export const ERASED = 'q7Zx1vKe9Tb4';
/** The lasting key that a cell with a TTL has. */
export const SESSION = 'tokens/session';
export const LOGIN: readonly string[] = ['--user', 'root:secret'];
/** No command may time out because the machine is busy. */
export const PATIENT: readonly string[] = ['--command-timeout', '120s'];

const TTL_MS = 1000;
/** A key cannot be read more than a second after its TTL has ended. */
const EXPIRED_MS = TTL_MS + 1100;
/** The number of writes that a member has to apply again after a crash. */
const BACKLOG = 1000;

const INDEXES = { email: { key: (value: string): string => value, unique: true } } as const;

export function indexedPeople(kv: Store, version: number): IndexedSpace<string, string, typeof INDEXES> {
  return indexed(kv.space('people/', text), { version, indexes: INDEXES });
}

/** Starts a member on the files in `directory`. */
export function startMember(directory: string, features: readonly FeatureName[], options: RealServerOptions = {}): Promise<RealServer> {
  const place = new DirectoryBackupTarget(createNodeEnv(), join(directory, 'backup'));
  const backup = features.includes('a backup') ? { place, everyMs: 3_600_000, keepMs: 3_600_000 } : undefined;
  return startRealServer({ dataDirectory: join(directory, 'data'), backup, ...options });
}

export function clientOf({ endpoint }: RealServer, hasLogin: boolean): Client {
  return createClient({ endpoints: [endpoint], requestTimeoutMs: 120_000, ...(hasLogin && { username: 'root', password: 'secret' }) });
}

/** Runs a command that must succeed, and returns its output. */
export async function succeed(words: readonly string[]): Promise<string> {
  const host = new FakeHost();
  if ((await runCommandLine([...words, ...PATIENT], host)) !== 0) throw new Error(`${words.join(' ')}: ${host.err}`);
  return host.out;
}

/** Copies the files of a running member, which leaves what a kill would. Its locks stay behind, because their holder still lives. */
export function copyAsKilled(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (path) => basename(path) !== 'LOCK' });
}

/** Writes the files to `directory`, and resolves once the keys with a short TTL have expired. */
export async function buildSite(directory: string, features: readonly FeatureName[]): Promise<void> {
  const running = `${directory}-running`;
  // The cells start only the first member, which has no quorum if there is a second.
  const peerPorts = await reservePorts(2);
  const [server, second] = features.includes('no quorum')
    ? await Promise.all([
        startMember(running, features, { cluster: { peerPorts, index: 0 } }),
        startMember(running, features, { cluster: { peerPorts, index: 1 }, dataDirectory: `${directory}-second` }),
      ])
    : [await startMember(running, features)];
  const hasLogin = features.includes('authentication');
  const run = (line: string, login = hasLogin): Promise<string> =>
    succeed([...line.split(' '), '--endpoints', server.endpoint, ...(login ? LOGIN : [])]);
  const accounts = ['user add root:secret', 'role add root', 'user grant-role root root', 'user add ada:secret', 'role add readers'];
  for (const line of [...accounts, 'user grant-role ada readers', 'role grant-permission readers read app/ --prefix'])
    await run(line, false);
  if (hasLogin) await run('auth enable', false);
  if (features.includes('a quota')) for (const prefix of ['app/', 'people/']) await run(`quota set ${prefix} --keys 1000 --bytes 1GB`);
  {
    await using client = clientOf(server, hasLogin);
    await addKeys(await connect(client, { onWarning: () => undefined }), client, features);
  }
  await run(`snapshot save ${join(running, 'snapshot.db')}`);
  if (features.includes('a backup')) await untilBackedUp(running);
  if (features.includes('a crash')) copyAsKilled(running, directory);
  await server.close();
  await second?.close();
  if (!features.includes('a crash')) cpSync(running, directory, { recursive: true });
  cpSync(join(directory, 'data'), join(directory, 'stopped'), { recursive: true });
  if (features.includes('a key with a TTL')) await sleep(EXPIRED_MS);
}

async function addKeys(kv: Store, client: Client, features: readonly FeatureName[]): Promise<void> {
  const hasTtl = features.includes('a key with a TTL');
  await kv.set('app/key', 'original');
  await client.put('app/leased', 'value', { lease: (await client.leaseGrant(3600, { id: BigInt(`0x${LEASE}`) })).id });
  if (hasTtl) await kv.set(SESSION, '', { ttl: '1d' });

  const jobs = kv.queue('jobs', text);
  await jobs.send('value', { id: 'dead' });
  {
    await using _worker = jobs.work(() => Promise.reject(new PermanentError('failed')));
    await jobs.wait('dead');
  }
  await jobs.send('value', { id: 'delayed', delay: '1d' });

  // The second version gives `index rollback` something to undo.
  if (features.includes('an index')) for (const version of [1, 2]) await indexedPeople(kv, version).migrate();
  const people = features.includes('an index') ? indexedPeople(kv, 2) : kv.space('people/', text);
  await people.set('ada', 'ada@example.com');
  await people.set('deleted', `${ERASED}@deleted`);
  await people.delete('deleted');

  if (features.includes('a crash')) await Promise.all(Array.from({ length: BACKLOG }, () => client.put('backlog', '')));
  await kv.delete('backlog');
  if (hasTtl)
    await Promise.all([kv.set('app/absent', ERASED, { ttl: `${TTL_MS}ms` }), people.set('guest', ERASED, { ttl: `${TTL_MS}ms` })]);
  await kv.set('last', '');
}

function untilBackedUp(directory: string): Promise<unknown> {
  const words = ['backup', 'get', join(directory, 'backup'), 'last'];
  return waitUntil(async () => (await runCommandLine(words, new FakeHost())) === 0);
}
