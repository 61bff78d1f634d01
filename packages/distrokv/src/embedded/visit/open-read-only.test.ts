// Tests `open` with `readOnly` on real stores: what it reads, what it refuses, and what an application must not notice.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { type KvWarning, type Store, indexed, json, text } from '@distrokv/kv';
import { open } from '../../open.ts';
import { temporaryDirectory } from '../../test-support/temporary-directory.ts';

const OPEN = new URL('../../open.js', import.meta.url).href;
const READ_ONLY = { readOnly: true } as const;
const REFUSED = { code: 'refused', message: /readOnly: true/, maybeApplied: false };

const usersOf = (kv: Store) =>
  indexed(kv.space('users/', json<{ email: string }>()), { version: 1, indexes: { email: { key: ({ email }) => email, unique: true } } });

async function fill(kv: Store): Promise<void> {
  await kv.set('a', '1', { ttl: '1h' });
  await usersOf(kv).migrate();
  await usersOf(kv).set('ada', { email: 'ada@example.com' });
  await kv.queue('jobs', text).send('job');
}

const WRITES: Readonly<Record<string, (kv: Store) => Promise<unknown>>> = {
  set: (kv) => kv.set('b', '2'),
  'set with a TTL': (kv) => kv.set('b', '2', { ttl: '1h' }),
  'conditional set': (kv) => kv.set('b', '2', { ifAbsent: true }),
  setMany: (kv) => kv.setMany([['b', '2']]),
  update: (kv) => kv.update('a', () => '2'),
  delete: (kv) => kv.delete('a'),
  clear: (kv) => kv.clear({ prefix: 'a' }),
  'indexed set': (kv) => usersOf(kv).set('bob', { email: 'bob@example.com' }),
  send: (kv) => kv.queue('jobs', text).send('job'),
  lock: (kv) => kv.lock('name'),
  elect: (kv) => kv.elect('name', ''),
  rateLimit: (kv) => kv.rateLimit('name', { limit: 1, window: '1s' }),
  purge: (kv) => kv.purge(),
};

for (const isRunning of [false, true])
  test(`a read-only open of a ${isRunning ? 'running shared' : 'closed'} store reads everything and writes nothing`, async (t) => {
    const [path, snapshot] = [temporaryDirectory(t), join(temporaryDirectory(t), 'snapshot.db')];
    await using application = await open(path, { shared: isRunning });
    await fill(application);
    if (!isRunning) await application.close();
    await using kv = await open(path, READ_ONLY);
    const before = await kv.list().toArray();
    for (const [name, write] of Object.entries(WRITES)) await assert.rejects(write(kv), REFUSED, name);
    assert.deepEqual(await kv.list().toArray(), before);
    assert.deepEqual(await kv.getMany(['a', 'b']), ['1', undefined]);
    assert.deepEqual(await kv.getMany(['a', 'a', 'a', 'a', 'b']), ['1', '1', '1', '1', undefined]);
    assert.equal(await kv.count(), before.length);
    assert.equal(await kv.transaction((tx) => tx.get('a')), '1');
    await usersOf(kv).migrate();
    assert.equal((await usersOf(kv).by.email.find('ada@example.com'))?.[0], 'ada');
    assert.equal((await kv.queue('jobs', text).counts()).waiting, 1);
    await kv.saveSnapshot(snapshot);
  });

test('a read-only open creates nothing at a mistyped path, and rejects the options of an application', async (t) => {
  const parent = temporaryDirectory(t);
  for (const path of [parent, join(parent, 'typo')])
    await assert.rejects(open(path, READ_ONLY), { code: 'refused', message: /is not the directory of a store/ });
  await assert.rejects(open(parent, { ...READ_ONLY, backup: { to: join(parent, 'backup') } }), /^TypeError: readOnly: .* backup/);
  await assert.rejects(open(parent, { readOnly: 'yes' as never }), /^TypeError: readOnly: expected true or false/);
  assert.deepEqual(fs.readdirSync(parent), []);
});

test('a read-only store is handed back to an application that starts, and follows its writes', async (t) => {
  const path = temporaryDirectory(t);
  await (await open(path)).close();
  await using reader = await open(path, READ_ONLY);
  await using live = await reader.live();
  await using application = await open(path, { shared: true, maxRequestBytes: 8 << 20 });
  // Only the application's own member accepts a value of this size.
  await application.set('large', 'x'.repeat(4 << 20));
  while (live.size === 0) await reader.get('large');
  await application.close();
  assert.equal((await reader.get('large'))?.length, 4 << 20);
});

test('a read-only open is locked out by an application that does not share its store', async (t) => {
  const path = temporaryDirectory(t);
  await using _application = await open(path);
  await assert.rejects(open(path, READ_ONLY), { code: 'locked', message: /shared: true/ });
});

test('an application that waits for a paused owner is warned', async (t) => {
  const path = temporaryDirectory(t);
  await (await open(path)).close();
  const script = `const { open } = await import(process.argv[2]);
    await open(process.argv[1], { readOnly: true });
    console.log();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);`;
  const owner = execFile(process.execPath, ['--input-type=module', '-e', script, path, OPEN]);
  await once(owner.stdout as Readable, 'data');
  const codes: string[] = [];
  const onWarning = ({ code }: KvWarning): void => {
    codes.push(code);
    owner.kill('SIGKILL');
  };
  await (await open(path, { shared: true, onWarning })).close();
  assert.deepEqual(codes, ['open-waiting']);
});

test('a script that does not close its read-only store ends', async (t) => {
  const path = temporaryDirectory(t);
  {
    await using kv = await open(path);
    await kv.set('a', '1');
  }
  const script = `const { open } = await import(process.argv[2]);
    console.log(await (await open(process.argv[1], { readOnly: true })).get('a'));`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script, path, OPEN]);
  assert.equal(stdout, '1\n');
});
