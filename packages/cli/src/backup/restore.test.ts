// Runs the `restore` and `backup` commands against a backup that a real member wrote.
import assert from 'node:assert/strict';
import { cp, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { createClient } from '@distrokv/client';
import { createNodeEnv } from '@distrokv/env';
import { connect } from '@distrokv/kv';
import { Archive } from '@distrokv/server';
import { runCommandLine } from '../program.ts';
import { open } from 'distrokv/internal/open';
import { FakeHost } from '../test-support/fake-host.ts';
import { type RealServer, startRealServer } from 'distrokv/internal/test-support/real-server';
import { groupedKey, runGroup, sendInOrder } from '../test-support/skewed-group.ts';
import { openTarget } from './open-target.ts';
import { temporaryDirectory } from 'distrokv/internal/test-support/temporary-directory';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';
import { slowTest } from 'distrokv/internal/test-support/tier';

let server: RealServer | undefined;
const root = temporaryDirectory();

async function run(...argv: string[]): Promise<{ readonly code: number; readonly out: string; readonly err: string }> {
  const host = new FakeHost({ env: { DISTROKV_ENDPOINTS: server?.endpoint ?? '' } });
  const code = await runCommandLine(argv, host);
  return { code, out: host.out, err: host.err };
}

function untilRestorable(...flags: string[]): Promise<void> {
  return waitUntil(async () => (await run('restore', join(root, 'backup'), '--dry-run', ...flags)).code === 0);
}

describe('the restore and backup commands', () => {
  before(async () => {
    const target = openTarget(join(root, 'backup'), {});
    server = await startRealServer({ backup: { place: target, everyMs: 3_600_000, keepMs: 3_600_000 } });
    // Wait for the first base backup before any write, so that every revision can be restored.
    await untilRestorable();
  });
  after(() => server?.close());

  test('get and put recover a key and a prefix from a backup', async () => {
    const target = join(root, 'backup');
    for (const name of ['a', 'b', 'c']) await run('put', `users/${name}`, `of ${name}`);
    await run('put', 'last', 'x');
    await waitUntil(async () => (await run('backup', 'get', target, 'last')).code === 0);
    await run('del', 'users/a');
    await run('put', 'users/b', 'wrong');
    await run('put', 'users/new', 'stays');
    assert.equal((await run('backup', 'get', target, 'users/b', '--revision', '5')).out, 'of b\n');
    assert.equal(
      (await run('backup', 'get', target, 'users/', '--prefix', '--revision', '5')).out,
      'users/a\nof a\nusers/b\nof b\nusers/c\nof c\n',
    );
    assert.equal((await run('backup', 'get', target, 'last', '-w', 'json')).out.includes('"value":"eA=="'), true);
    const { out, err } = await run('backup', 'put', target, 'users/', '--prefix', '--revision', '5');
    assert.match(out, /^2 of 3 keys were written back/, err);
    assert.equal((await run('get', 'users/', '--prefix', '--print-value-only')).out, 'of a\nof b\nof c\nstays\n');
    assert.match((await run('backup', 'get', target, 'nobody/', '--prefix')).err, /no keys with this prefix existed at the restore point/);
    assert.match(
      (await run('restore', target, '--dry-run')).out,
      /^would restore the latest state of timeline [0-9a-f]{32}\nfrom the base backup at position/,
    );
  });

  test('only a target without a backup gives the exit code 3, and each candidate among several has its own line', async () => {
    const to = join(root, 'two stores');
    assert.equal((await run('restore', to, '--dry-run')).code, 3);
    for (const name of ['one', 'other']) await (await open(join(root, name), { backup: { to: name === 'one' ? to : `${to} 2` } })).close();
    await cp(`${to} 2`, to, { recursive: true });
    const { code, err } = await run('restore', to, '--dry-run');
    assert.equal(code, 2);
    assert.match(err, /^Error: .*choose one\n( {2}--timeline [0-9a-f]{32} .*\n){2}$/);
  });

  slowTest('put keeps a lease that still exists, and reports keys whose leases have expired', async () => {
    const target = join(root, 'backup');
    const [live = '', ended = ''] = [await run('lease', 'grant', '600'), await run('lease', 'grant', '600')].map(
      ({ out }) => out.split(' ')[1],
    );
    await run('put', 'leased/living', 'x', '--lease', live);
    await run('put', 'leased/ended', 'x', '--lease', ended);
    const { header } = JSON.parse((await run('get', 'leased/ended', '-w', 'json')).out) as { header: { revision: number } };
    await run('del', 'leased/living');
    await run('lease', 'revoke', ended);
    const put = (...flags: string[]) => run('backup', 'put', target, 'leased/', '--prefix', '--revision', `${header.revision}`, ...flags);
    await untilRestorable('--revision', `${header.revision}`);
    assert.match((await put()).out, /^1 of 2 keys were written back; 0 were unchanged\nskipped 1 whose leases have expired/);
    assert.match((await run('lease', 'timetolive', live, '--keys')).out, /leased\/living/);
    assert.deepEqual(JSON.parse((await put('--drop-leases', '-w', 'json')).out), { keys: 2, written: 1, leaseEnded: 0, leaseDropped: 1 });
  });

  slowTest('put and restore keep the expiry of a key, and put skips a key whose expiry has passed', async () => {
    const target = join(root, 'backup');
    await using kv = await connect(server?.endpoint ?? '');
    const date = new Date(Date.now() + 3_600_000);
    await kv.set('expiring/absolute', 'a', { ttl: '1m' });
    await kv.touch('expiring/absolute', date);
    await kv.increment('expiring/counter', 7, { ttl: '10m' });
    const revision = `${await kv.set('expiring/ended', 'e', { ttl: new Date(0) })}`;
    await run('del', 'expiring/', '--prefix');
    await untilRestorable('--revision', revision);
    const { out } = await run('backup', 'put', target, 'expiring/', '--prefix', '--revision', revision);
    assert.match(out, /^2 of 3 keys were written back; 0 were unchanged\nskipped 1 /);

    const dataDirectory = join(root, 'expiring');
    const restore = await run('restore', target, '--revision', revision, '--data-dir', dataDirectory);
    assert.equal(restore.code, 0, restore.err);
    await using restored = await open(dataDirectory);
    for (const store of [kv, restored]) {
      assert.deepEqual(await store.list({ gte: 'expiring/', lt: 'expiring0' }).toArray(), [
        ['expiring/absolute', 'a'],
        ['expiring/counter', '7'],
      ]);
      assert.deepEqual((await store.entry('expiring/absolute')).expires, date);
      const leftMs = Number((await store.entry('expiring/counter')).expires) - Date.now();
      assert.ok(leftMs > 500_000 && leftMs < 605_000, `${leftMs} ms`);
    }
  });

  slowTest('put creates leased keys in their original order, so that a lock keeps its holder', async () => {
    const target = join(root, 'backup');
    const lease = (await run('lease', 'grant', '600')).out.split(' ')[1] ?? '';
    for (const name of ['c', 'a', 'b']) await run('put', `lock/${name}`, name, '--lease', lease);
    const { header } = JSON.parse((await run('get', 'lock/b', '-w', 'json')).out) as { header: { revision: number } };
    await run('del', 'lock/', '--prefix');
    await untilRestorable('--revision', `${header.revision}`);
    assert.match(
      (await run('backup', 'put', target, 'lock/', '--prefix', '--revision', `${header.revision}`)).out,
      /^3 of 3 keys were written back/,
    );
    assert.equal((await run('get', 'lock/', '--prefix', '--sort-by', 'CREATE', '--print-value-only')).out, 'c\na\nb\n');
  });

  slowTest('put creates the jobs of a group in their original order', async () => {
    await using client = createClient({ endpoints: [server?.endpoint ?? ''] });
    await sendInOrder(client, 'cab');
    const revision = `${(await client.get('q/')).header?.revision}`;
    await client.delete(groupedKey('c'));
    await untilRestorable('--revision', revision);
    const { err } = await run('backup', 'put', join(root, 'backup'), 'q/', '--prefix', '--revision', revision);
    assert.match(err, /the group "ada" of the queue "q" has moved on/);
    await client.delete('q/', { prefix: true });
    assert.equal((await run('backup', 'put', join(root, 'backup'), 'q/', '--prefix', '--revision', revision)).code, 0);
    assert.equal(await runGroup(client), 'cab');
  });

  test('verify fails against a cluster with different data, and prune does not delete an active timeline', async () => {
    const target = join(root, 'backup');
    assert.match((await run('backup', 'verify', target, '--revision', '2')).out, /has the same hash at revision 2/);
    const other = await startRealServer({});
    try {
      await run('--endpoints', other.endpoint, 'put', 'other', 'data');
      const { code, err } = await run('--endpoints', other.endpoint, 'backup', 'verify', target, '--revision', '2');
      assert.equal(code, 1);
      assert.match(err, /the backup belongs to another cluster/);
    } finally {
      await other.close();
    }
    const { timeline } = JSON.parse((await run('backup', 'status', target, '--max-lag', '1h', '-w', 'json')).out) as { timeline: string };
    assert.match((await run('backup', 'prune', target, '--timeline', timeline, '--all')).err, /stop its cluster/);
    assert.match((await run('backup', 'prune', target, '--keep', '1h')).out, /^removed 0 objects/);
    for (const flags of [[], ['--all'], ['--keep', 'long']]) assert.equal((await run('backup', 'prune', target, ...flags)).code, 2);
  });

  test('status and prune allow for the pause that an idle leader has announced, and for no more', async () => {
    const [target, timeline] = [join(root, 'idle'), 'cd'.repeat(16)];
    const archive = new Archive(openTarget(target, {}), { env: createNodeEnv() });
    const codesAfter = async (agoMs: number, idleMs: number | undefined): Promise<number[]> => {
      const head = {
        index: 5,
        revision: 3,
        timeMs: Date.now() - agoMs,
        clockMs: 0,
        origin: 'first-start',
        members: [],
        follows: {},
        idleMs,
      };
      await archive.put(`${timeline}/copy/${['5', '3', '1'].map((each) => each.padStart(16, '0')).join('-')}/files`, Buffer.from('{}'));
      await archive.write(`${timeline}/head`, Buffer.from(JSON.stringify(head)));
      const pruned = await run('backup', 'prune', target, '--timeline', timeline, '--all', '--dry-run');
      return [(await run('backup', 'status', target)).code, pruned.code];
    };
    assert.deepEqual(await codesAfter(62_000, undefined), [1, 0]);
    assert.deepEqual(await codesAfter(62_000, 60_000), [0, 1]);
    assert.deepEqual(await codesAfter(122_000, 60_000), [1, 0]);
  });

  test('status fails for an inactive timeline, and prune can delete it', async () => {
    const target = join(root, 'ended');
    const [timeline, mark] = ['a'.repeat(32), [5, 3, 1_700_000_000_000].map((n) => `${n}`.padStart(16, '0')).join('-')];
    await mkdir(join(target, timeline, 'copy', mark), { recursive: true });
    await writeFile(join(target, timeline, 'copy', mark, 'files'), '{"files":[]}');
    const status = await run('backup', 'status', target);
    assert.equal(status.code, 1);
    assert.match(
      status.out + status.err,
      /newest +position 5 \(revision 3, 2023-11-14T22:13:20Z\).*backup lag of \d+ s exceeds --max-lag/s,
    );
    assert.match((await run('backup', 'prune', target, '--timeline', timeline, '--all', '--dry-run')).out, /^would remove 1 objects/);
    assert.match((await run('backup', 'prune', target, '--timeline', timeline, '--all')).out, /^removed 1 objects/);
    assert.match((await run('backup', 'list', target)).out, /contains no complete backup/);
  });

  test('restore recognizes a directory left by an interrupted restore', async () => {
    const directory = join(root, 'half');
    await mkdir(directory);
    await writeFile(join(directory, 'RESTORING'), '');
    const { code, err } = await run('restore', join(root, 'backup'), '--data-dir', directory);
    assert.equal(code, 1);
    assert.match(err, /contains an unfinished restore: if no restore is running, remove the files that it wrote/);
  });

  test('restore rejects a snapshot file and points to "snapshot restore"', async () => {
    const file = join(root, 'backup.db');
    await writeFile(file, '');
    const { code, err } = await run('restore', file, '--data-dir', join(root, 'new'));
    assert.equal(code, 1);
    assert.equal(
      err,
      `Error: ${file} is a file, but a backup target is a directory; use "distrokv snapshot restore" for a snapshot file\n`,
    );
  });

  test('--at defaults to UTC, and rejects future and malformed times', async () => {
    const errorAt = async (time: string): Promise<string> => (await run('restore', join(root, 'backup'), '--at', time, '--dry-run')).err;
    for (const time of ['2020-03-01T12:30', '2020-03-01 12:30:00', '2020-03-01T13:30:00+01:00', '2020-03-01T13:30+0100'])
      assert.match(await errorAt(time), /no earlier state is available/, time);
    assert.match(await errorAt('2999-03-01 12:30'), /--at: 2999-03-01T12:30:00Z is in the future; the current time is 2/);
    for (const time of ['yesterday', '12:30', '2020-13-01T12:30', '2020-02-31T12:30'])
      assert.match(await errorAt(time), /is not a valid time; expected a format such as 2026-03-01T12:30:00Z/);
  });

  test('verify asks for a login if the cluster needs one', async (t) => {
    const secured = await startRealServer();
    t.after(() => secured.close());
    for (const words of ['user add root:secret', 'auth enable']) await run('--endpoints', secured.endpoint, ...words.split(' '));
    const { code, err } = await run('--endpoints', secured.endpoint, 'backup', 'verify', join(root, 'backup'));
    assert.equal(code, 1);
    assert.match(err, /log in with --user NAME\n$/);
  });
});
