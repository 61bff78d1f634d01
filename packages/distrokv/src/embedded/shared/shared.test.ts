// A shared store within one process, as a development server that reloads its modules opens it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect as connectSocket } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { reservePort } from '@distrokv/env';
import { type KvError, connect, createAuthClient, open } from '../../index.ts';
import { temporaryDirectory } from '../../test-support/temporary-directory.ts';
import { waitUntil } from '../../test-support/wait-until.ts';

const root = temporaryDirectory();
const shared = { shared: true };
const timeout = 60_000;

test('when the owner closes, no call of the others fails, and their locks and watches carry on', { timeout }, async () => {
  const directory = join(root, 'a-path-too-long-for-a-socket-'.repeat(5));
  let owner = await open(directory, shared);
  for (let round = 0; round < 2; round++) {
    const guest = await open(directory, shared);
    const held = await guest.lock('locks/a');
    const numbers = guest.watch({ key: 'n' });
    await numbers.ready;
    let isClosed = false;
    let closing: Promise<unknown> | undefined;
    const write = async (key: string): Promise<number> => {
      let n = 0;
      while (!isClosed) {
        await guest.set(key, String(++n), { holding: held });
        assert.equal(await guest.get(key), String(n));
        closing ??= owner.close().then(() => (isClosed = true));
      }
      await guest.set(key, String(++n), { holding: held });
      return n;
    };
    const [count] = await Promise.all(['n', 'o', 'p', 'q'].map(write));
    let expected = 0;
    for await (const change of numbers) {
      assert.equal(change.type === 'set' && change.value, String(++expected));
      if (expected === count) break;
    }
    await held.release();
    owner = guest;
  }
  await owner.close();
  assert.deepEqual(new Set<unknown>(readdirSync(join(directory, '.shared'), { recursive: true })), new Set(['LOCK', 'processes']));
  await (await open(directory)).close();
});

test('stores that open a new directory at the same moment agree on one owner', { timeout }, async () => {
  const stores = await Promise.all(Array.from({ length: 12 }, () => open(join(root, 'race'), shared)));
  await Promise.all(stores.map((kv) => kv.update('n', (n = '') => `${n}x`)));
  assert.equal(await stores[0]?.get('n'), 'x'.repeat(12));
  await Promise.all(stores.map((kv) => kv.close()));
});

test('an idle store takes over the port, and needs no credentials when its clients do', { timeout }, async () => {
  const endpoint = `127.0.0.1:${await reservePort()}`;
  const options = { shared: true, listen: `http://${endpoint}` };
  await using owner = await open(join(root, 'port'), options);
  await using guest = await open(join(root, 'port'), options);
  const auth = createAuthClient({ endpoints: [endpoint], requestTimeoutMs: timeout });
  await auth.addUser('root', 'secret');
  await auth.grantRole('root', 'root');
  await auth.enable();
  await auth.close();
  await guest.set('by', 'guest');
  await owner.close();
  await using remote = await connect(endpoint, { user: 'root', password: 'secret', connectTimeout: '50s', requestTimeout: '50s' });
  assert.equal(await remote.get('by'), 'guest');
});

test('the socket serves only a process that can read the private address file', { timeout }, async () => {
  const directory = join(root, 'private');
  await using kv = await open(directory, shared);
  const file = join(directory, '.shared/address');
  assert.deepEqual([statSync(join(directory, '.shared')).mode & 0o777, statSync(file).mode & 0o777], [0o700, 0o600]);
  const { socket } = JSON.parse(readFileSync(file, 'utf8')) as { socket: string };
  const stranger = connectSocket(join(directory, '.shared', socket));
  stranger.on('data', () => assert.fail('the owner responded')).write('0'.repeat(32));
  await once(stranger, 'close');
  await kv.set('still', 'works');
});

test('a shared and an unshared store exclude each other, and other mistakes are reported by name', { timeout }, async () => {
  const directory = join(root, 'mixed');
  const unshared = await open(directory);
  await assert.rejects(open(directory, shared), { code: 'locked', message: /pass \{ shared: true \} to every open/ });
  await unshared.close();
  await assert.rejects(open(directory, { ...shared, signal: AbortSignal.abort() }), { code: 'cancelled' });
  const cluster = { name: 'a', members: { a: 'http://127.0.0.1:1' } };
  await assert.rejects(open(directory, { ...shared, cluster }), { name: 'TypeError', message: /^shared: cannot be combined/ });
  const foreign = join(root, 'foreign');
  mkdirSync(foreign);
  writeFileSync(join(foreign, 'notes.txt'), '');
  await assert.rejects(open(foreign, shared), { code: 'refused', message: /is not a DistroKV data directory/ });
  assert.deepEqual(readdirSync(foreign), ['notes.txt']);
});

test('a store whose directory was removed reports that it has stopped, whether or not it is shared', { timeout }, async () => {
  const check = async (isShared: boolean): Promise<void> => {
    const directory = join(root, `removed-${isShared}`);
    await using kv = await open(directory, { shared: isShared });
    // Renaming is atomic. Removing the files in place would race with the store, which goes on creating some.
    renameSync(directory, `${directory}.gone`);
    rmSync(`${directory}.gone`, { recursive: true });
    let error: KvError | undefined;
    await waitUntil(async () => {
      await kv.set('a', '').catch((failure: KvError) => (error = failure));
      return error?.reason === 'stopped';
    });
    assert.equal(error?.retryable, false);
    await assert.rejects(kv.watch().ready, { reason: 'stopped', message: /close it, and open it again$/ });
  };
  await Promise.all([check(false), check(true)]);
});

test("the owner's loop that polls lets a timer run", { timeout }, async () => {
  await using kv = await open(join(root, 'polled'), shared);
  await kv.set('flag', '');
  for (const poll of [
    () => kv.getMany(['flag']),
    () => kv.entry('flag'),
    () => kv.rateLimit('full', { limit: 1, window: '1h', cost: 2 }),
  ]) {
    const timer = { hasRun: false };
    setImmediate(() => (timer.hasRun = true));
    for (let calls = 0; !timer.hasRun; calls++) {
      assert.ok(calls < 1000, `the event loop has not turned for ${String(poll)}`);
      await poll();
    }
  }
});
