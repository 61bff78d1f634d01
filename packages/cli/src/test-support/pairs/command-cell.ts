// Runs one cell of the CLI's sweep of pairs: one command line, on a real member with some features.
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fromUtf8 } from '@distrokv/base';
import type { Client } from '@distrokv/client';
import { reservePorts } from '@distrokv/env';
import { connect, listIndexedSpaces } from '@distrokv/kv';
import { runCommandLine } from '../../program.ts';
import { FakeHost } from '../fake-host.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';
import type { Line } from './command-lines.ts';
import { ERASED, type FeatureName, LOGIN, PATIENT, SESSION } from './command-site.ts';
import { clientOf, copyAsKilled, indexedPeople, startMember, succeed } from './command-site.ts';

export interface CommandCell {
  readonly line: Line;
  readonly features: readonly FeatureName[];
  /** Whether the command has `--data-dir`. After a crash, it then opens the store itself. */
  readonly opensStores: boolean;
  /** The files that `buildSite` has written with these features. */
  readonly site: string;
}

/** What must not depend on a feature. */
export interface CommandOutcome {
  readonly code: number;
  readonly out: string;
  /** The keys and values afterward. They cannot be read without a quorum. */
  readonly keys: readonly string[] | undefined;
  /** Only for messages. */
  readonly err: string;
}

/** A command that needs the quorum ends after this. */
const IMPATIENT = ['--command-timeout', '300ms'];

/** Whether the command must succeed although the member has lost its quorum. */
export function needsNoQuorum({ isLocal }: Line, features: readonly FeatureName[]): boolean {
  return isLocal === 'always' || (isLocal !== undefined && !features.includes('authentication'));
}

/** The member of a cell, and what the placeholders of its lines stand for. */
class Stage implements AsyncDisposable {
  directory: string;
  server: RealServer | undefined;
  other: RealServer | undefined;
  readonly values: Record<string, string> = { SELF: '1', ADDED: '2' };
  readonly #root: string;

  constructor(site: string) {
    this.#root = mkdtempSync(`${site}-`);
    this.directory = join(this.#root, 'a');
    cpSync(site, this.directory, { recursive: true });
  }

  wordsOf(line: string): string[] {
    const values: Record<string, string> = { ...this.values, '@': this.directory };
    return line.split(' ').map((word) => word.replace(/^(@|SELF|ADDED|PEER|OTHER)/, (name) => values[name] ?? name));
  }

  async stop(): Promise<void> {
    await this.server?.close();
    this.server = undefined;
  }

  async kill(): Promise<void> {
    const copy = join(this.#root, 'b');
    copyAsKilled(this.directory, copy);
    this.directory = copy;
    await this.stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.stop(), this.other?.close()]);
    rmSync(this.#root, { recursive: true, force: true });
  }
}

export async function runCommandCell(cell: CommandCell): Promise<CommandOutcome> {
  const { line, features } = cell;
  await using stage = new Stage(cell.site);
  const flags = line.isOffline ? [] : await arrange(stage, cell);
  const host = new FakeHost({ stdin: line.stdin ?? '' });
  const running = runCommandLine([...stage.wordsOf(line.words), ...flags], host);
  if (line.runsUntil !== undefined) await stopWhenItWorks(stage, cell, host, running);
  const code = await running;

  assert.ok(!host.out.includes(ERASED), `the command has printed a key that is deleted or has expired: ${host.out}`);
  if (line.purges && code === 0) assert.deepEqual(filesWith(ERASED, join(stage.directory, 'data')), [], 'the purge has left data');
  const keys = features.includes('no quorum') ? undefined : await keysAfter(stage, cell);
  return { code, out: line.varies ? '' : masked(host.out), keys, err: host.err };
}

/** Brings the member into the state that the features ask for, and returns the flags with which the command finds it. */
async function arrange(stage: Stage, { line, features, opensStores }: CommandCell): Promise<string[]> {
  const hasLogin = features.includes('authentication');
  const hasQuorum = !features.includes('no quorum');
  const connection = (): string[] => ['--endpoints', stage.server?.endpoint ?? '', ...(hasLogin ? LOGIN : [])];
  if (`${line.before} ${line.words}`.includes('PEER')) stage.values['PEER'] = `http://127.0.0.1:${(await reservePorts(1))[0]}`;
  if (line.words.includes('OTHER')) stage.values['OTHER'] = (stage.other = await startRealServer()).endpoint;

  const hasCrashed = features.includes('a crash');
  if (hasQuorum && (!hasCrashed || line.before !== undefined || line.words.includes('SELF'))) {
    stage.server = await startMember(stage.directory, features);
    if (line.before !== undefined) await succeed([...stage.wordsOf(line.before), ...connection()]);
    await using client = clientOf(stage.server, hasLogin);
    const members = /SELF|ADDED/.test(line.words) ? (await client.memberList()).members : [];
    for (const { id, isLearner } of members) stage.values[isLearner ? 'ADDED' : 'SELF'] = id.toString(16);
    if (hasCrashed) await stage.kill();
  }
  // A purge is refused unless the store runs with its backup.
  const needsServer = !hasQuorum || (line.purges && features.includes('a backup'));
  if (hasCrashed && opensStores && !needsServer) return ['--data-dir', join(stage.directory, 'data')];
  stage.server ??= await startMember(stage.directory, features, { waitsUntilReady: false });
  return [...connection(), ...(hasQuorum || needsNoQuorum(line, features) ? PATIENT : IMPATIENT)];
}

async function stopWhenItWorks({ other }: Stage, { line, features }: CommandCell, host: FakeHost, running: Promise<number>): Promise<void> {
  let hasEnded = false;
  void running.finally(() => (hasEnded = true)).catch(() => undefined);
  await using mirror = other && clientOf(other, false);
  const works = async (): Promise<boolean> =>
    mirror ? (await mirror.get('app/leased')).kvs.length > 0 : host.out.includes(line.runsUntil ?? '');
  // Such a command may wait out an outage.
  const giveUpMs = features.includes('no quorum') ? performance.now() + 1000 : Infinity;
  await waitUntil(async () => hasEnded || (await works()) || performance.now() > giveUpMs);
  host.requestStop('SIGINT');
  if (mirror) assert.ok(!(await keysOf(mirror)).join().includes(ERASED), 'the mirror has a key that has expired');
}

/** Revisions, IDs and times differ between the cells. */
const masked = (text: string): string => text.replaceAll(/\b[\da-f]*\d[\da-f]*\b|\d+/g, '#');

async function keysOf(client: Client): Promise<string[]> {
  const { kvs } = await client.get('', { prefix: true });
  return kvs
    .map(({ key, value }) => [fromUtf8(key), fromUtf8(value)] as const)
    .filter(([key]) => key !== SESSION && !key.startsWith('people.index/'))
    .map(([key, value]) => (key.startsWith('jobs/') ? masked(key) : `${key}=${value}`));
}

/** Also checks that the index matches the records, unless the command has marked it as invalid. */
async function keysAfter(stage: Stage, { line, features }: CommandCell): Promise<string[]> {
  stage.server ??= await startRealServer({
    dataDirectory: join(stage.directory, line.restores ? 'new' : line.isOffline ? 'stopped' : 'data'),
  });
  await using client = clientOf(stage.server, true);
  if (features.includes('an index')) {
    const kv = await connect(client);
    for await (const { version, indexes } of listIndexedSpaces(kv, Buffer.from('people/'))) {
      if (indexes.some(({ state }) => state === 'invalid')) continue;
      const { missing, stale } = await indexedPeople(kv, version).verify();
      assert.deepEqual({ missing, stale }, { missing: 0, stale: 0 }, 'the index differs from the records');
    }
  }
  return await keysOf(client);
}

function filesWith(text: string, directory: string): string[] {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.map(({ parentPath, name }) => join(parentPath, name)).filter((path) => readFileSync(path).includes(text));
}
