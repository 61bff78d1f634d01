// The option `sync` of `open`, and `Store.sync`, on real files. The simulator's periodic-sync scenario has the power failures.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createClient } from '@distrokv/client';
import { reservePort } from '@distrokv/env';
import { type OpenOptions, type Store, connect, open, text } from '../index.ts';
import { temporaryDirectory } from '../test-support/temporary-directory.ts';
import { waitUntil } from '../test-support/wait-until.ts';
import { memoryStore } from '../testing/index.ts';

const timeout = 60_000;
const periodic = { sync: 'periodic' } as const;

/** The tests follow only the records that have this text, because a store also writes in the background. */
const MARK = 'marked';

/** Follows the writes and syncs of the Raft log, which is the first file that gets the mark on the event loop. */
function watchLog(t: TestContext): { isSynced: boolean; blockingSyncs: number; failure: Error | undefined } {
  const log = { isSynced: true, blockingSyncs: 0, failure: undefined as Error | undefined };
  const { writeSync, fdatasync, fdatasyncSync } = fs;
  let logFd: number | undefined;
  t.mock.method(fs, 'writeSync', (fd: number, bytes: Uint8Array, ...rest: [number, number, number]) => {
    if (Buffer.from(bytes).includes(MARK) && fd === (logFd ??= fd)) log.isSynced = false;
    return writeSync(fd, bytes, ...rest);
  });
  t.mock.method(fs, 'fdatasyncSync', (fd: number) => {
    if (log.failure) throw log.failure;
    fdatasyncSync(fd);
    log.isSynced ||= fd === logFd;
    log.blockingSyncs++;
  });
  t.mock.method(fs, 'fdatasync', (fd: number, done: fs.NoParamCallback) =>
    fdatasync(fd, (error) => {
      if (fd === logFd && log.failure) return done(log.failure);
      log.isSynced ||= fd === logFd;
      done(error);
    }),
  );
  return log;
}

const ioError = (): Error => Object.assign(new Error('EIO: i/o error, fdatasync'), { code: 'EIO' });

test('an invalid value, and a combination that is not safe, are rejected before the directory is created', async (t) => {
  const directory = join(temporaryDirectory(t), 'data');
  const cluster = { name: 'a', members: { a: 'http://127.0.0.1:0' } };
  const cases: readonly (readonly [OpenOptions, RegExp])[] = [
    [{ sync: true as never }, /^sync: expected 'background', 'blocking' or 'periodic', got true$/],
    [{ sync: 'blocking', cluster }, /^sync: 'blocking' cannot be combined with cluster/],
    [{ ...periodic, cluster }, /^sync: 'periodic' cannot be combined with cluster/],
    [{ ...periodic, listen: 'http://127.0.0.1:0' }, /^sync: 'periodic' cannot be combined with listen/],
    [{ ...periodic, shared: true }, /^sync: 'periodic' cannot be combined with shared/],
  ];
  for (const [options, message] of cases) await assert.rejects(open(directory, options), { name: 'TypeError', message });
  assert.equal(fs.existsSync(directory), false);
});

test('a blocking store gains no peer, and a directory that has one opens in neither mode', { timeout }, async (t) => {
  const directory = temporaryDirectory(t);
  const [listen, peer, otherPeer] = (await Promise.all([reservePort(), reservePort(), reservePort()])).map(
    (port) => `http://127.0.0.1:${port}`,
  ) as [string, string, string];
  const addMember = async (options: OpenOptions, learner: boolean): Promise<void> => {
    await using _ = await open(directory, { ...options, listen });
    await using client = createClient({ endpoints: [listen] });
    await client.memberAdd([otherPeer], { learner });
  };
  for (const learner of [false, true]) await assert.rejects(addMember({ sync: 'blocking' }, learner), /cannot add a member/);
  await addMember({ cluster: { name: 'default', members: { default: peer } } }, true);
  for (const sync of ['blocking', 'periodic'] as const)
    await assert.rejects(open(directory, { sync }), { code: 'refused', message: /member of a multi-member cluster/ });
});

test('a blocking write resolves after its sync, which concurrent writes share', { timeout }, async (t) => {
  await using kv = await open(temporaryDirectory(t), { sync: 'blocking' });
  const log = watchLog(t);
  await kv.set(MARK, '');
  assert.ok(log.isSynced && log.blockingSyncs > 0);
  await Promise.all(Array.from({ length: 32 }, (_, i) => kv.set(`${MARK}/${i}`, '')));
  assert.equal(log.isSynced, true);
  assert.ok(log.blockingSyncs <= 8, `${log.blockingSyncs} syncs`);
});

for (const sync of ['blocking', 'periodic'] as const)
  test(`with ${sync} syncs, the event loop turns between the writes of each caller`, { timeout }, async (t) => {
    await using kv = await open(temporaryDirectory(t), { sync });
    let turns = 0;
    const count = (): void => {
      turns++;
      immediate = setImmediate(count);
    };
    let immediate = setImmediate(count);
    t.after(() => clearImmediate(immediate));
    // Each first value makes the log grow its file on another thread, while the other callers arrive. From then on, their
    // different delays let some write while the log reports the writes of others.
    const write = async (caller: number): Promise<void> => {
      for (let i = 0; i < caller; i++) await new Promise(setImmediate);
      const writesByTurn = new Map<number, number>();
      for (let i = 0; i < 30; i++) {
        await kv.set(`key/${caller}`, 'x'.repeat(i === 0 ? 50_000 : 1));
        writesByTurn.set(turns, (writesByTurn.get(turns) ?? 0) + 1);
        for (let hops = 0; hops < caller; hops++) await Promise.resolve();
      }
      // The counter's place within an iteration varies.
      assert.ok(Math.max(...writesByTurn.values()) <= 2, [...writesByTurn.values()].join());
    };
    await Promise.all(Array.from({ length: 32 }, (_, caller) => write(caller)));
  });

const WAITING_CALLS: Readonly<Record<string, (kv: Store, directory: string, check: () => void) => Promise<unknown>>> = {
  sync: (kv, _, check) => kv.sync().then(check),
  close: (kv, _, check) => kv.close().then(check),
  saveSnapshot: (kv, directory, check) => kv.saveSnapshot(join(directory, 'snapshot.db')).then(check),
  lock: (kv, _, check) =>
    kv.lock(MARK).then(async (held) => {
      await using _lock = held;
      check();
    }),
  elect: (kv, _, check) => kv.elect(MARK, '').then(check),
  semaphore: (kv, _, check) =>
    kv.semaphore(MARK, 1).then(async (held) => {
      await using _slot = held;
      check();
    }),
  once: (kv, _, check) => kv.once(MARK, async () => check(), { keep: '1h' }),
  async work(kv, _, check) {
    const jobs = kv.queue(MARK, text);
    const id = await jobs.send('');
    await using _worker = jobs.work(check);
    await jobs.wait(id);
  },
};

for (const [name, call] of Object.entries(WAITING_CALLS))
  test(`a periodic write does not wait for the disk, but ${name} does`, { timeout }, async (t) => {
    const directory = temporaryDirectory(t);
    await using kv = await open(join(directory, 'data'), periodic);
    await kv.sync();
    const log = watchLog(t);
    await kv.set(MARK, 'value');
    assert.equal(log.isSynced, false);
    const seen: boolean[] = [];
    await call(kv, directory, () => void seen.push(log.isSynced));
    assert.deepEqual([seen, log.blockingSyncs], [[true], 0]);
  });

test('a periodic write is synced without a call, and at once if the lock on the directory is in doubt', { timeout }, async (t) => {
  await using kv = await open(temporaryDirectory(t), periodic);
  const log = watchLog(t);
  await kv.set(MARK, 'value');
  await waitUntil(() => log.isSynced);
  // As after a pause, the last renewal of the lock is too old to rely on.
  const { now } = Date;
  let offsetMs = 0;
  t.mock.method(Date, 'now', () => now() + offsetMs);
  const write = fs.writeSync;
  t.mock.method(fs, 'writeSync', (...args: Parameters<typeof write>) => {
    offsetMs = 9000;
    return write(...args);
  });
  await kv.set(MARK, 'later');
  assert.equal(log.isSynced, true);
});

test('a failed periodic sync stops the store, and sync and close report it', { timeout }, async (t) => {
  const directory = temporaryDirectory(t);
  const kv = await open(directory, periodic);
  await kv.sync();
  const log = watchLog(t);
  await kv.set(MARK, 'value');
  log.failure = ioError();
  const lost = { code: 'unreachable', reason: 'stopped', message: /latest writes may be lost/ };
  await assert.rejects(kv.sync(), lost);
  // A later sync would succeed, and prove nothing.
  log.failure = undefined;
  await assert.rejects(kv.set(MARK, 'later'), { reason: 'stopped' });
  await assert.rejects(kv.sync(), lost);
  await assert.rejects(kv.close(), lost);
  await (await open(directory)).close();
});

test('a blocking write whose sync fails rejects, and stops the store', { timeout }, async (t) => {
  await using kv = await open(temporaryDirectory(t), { sync: 'blocking' });
  const log = watchLog(t);
  log.failure = ioError();
  await assert.rejects(kv.set(MARK, 'value'), { maybeApplied: true });
  log.failure = undefined;
  await assert.rejects(kv.set(MARK, 'later'), { reason: 'stopped' });
});

for (const [ending, code, output] of [
  ['runs out of work', '', 'synced'],
  ['exits', 'process.exit()', 'synced'],
  ['throws', 'throw new Error()', 'synced'],
  ['is killed', 'process.kill(process.pid, "SIGKILL")', ''],
] as const)
  test(`a process that ${ending} without closing its periodic store keeps its writes`, { timeout }, async (t) => {
    const directory = temporaryDirectory(t);
    const program = `
      import fs from 'node:fs';
      import { open } from ${JSON.stringify(new URL('../index.js', import.meta.url))};
      const kv = await open(process.argv[1], { sync: 'periodic' });
      await kv.sync();
      await kv.set('key', 'value');
      const { fdatasyncSync } = fs;
      fs.fdatasyncSync = (fd) => (fdatasyncSync(fd), fs.writeSync(1, 'synced'));
      ${code}`;
    const { stdout, error } = spawnSync(process.execPath, ['--input-type=module', '-e', program, directory], { encoding: 'utf8', timeout });
    assert.deepEqual([stdout, error], [output, undefined]);
    await using kv = await open(directory);
    assert.equal(await kv.get('key'), 'value');
  });

for (const code of ['', 'process.exit()'])
  test(`a process whose last sync fails says so, and exits with 1 ${code && `despite ${code}`}`, { timeout }, (t) => {
    const program = `
      import fs from 'node:fs';
      import { open } from ${JSON.stringify(new URL('../index.js', import.meta.url))};
      const kv = await open(process.argv[1], { sync: 'periodic' });
      await kv.sync();
      await kv.set('key', 'value');
      fs.fdatasyncSync = () => { throw Object.assign(new Error('i/o error'), { code: 'EIO' }); };
      ${code}`;
    const args = ['--input-type=module', '-e', program, temporaryDirectory(t)];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout });
    assert.match(stderr, /latest writes may be lost: .*raftlog/);
    assert.equal(status, 1);
  });

test('the processes of a shared store may differ in whether they block', { timeout }, async (t) => {
  const directory = temporaryDirectory(t);
  const owner = await open(directory, { shared: true, sync: 'blocking' });
  await using guest = await open(directory, { shared: true });
  const log = watchLog(t);
  await guest.set(MARK, 'value');
  assert.ok(log.isSynced && log.blockingSyncs > 0);
  await owner.close();
  log.blockingSyncs = 0;
  await guest.set(MARK, 'later');
  assert.equal(log.blockingSyncs, 0);
});

test('every kind of store has sync, which rejects like any call', { timeout }, async (t) => {
  const directory = temporaryDirectory(t);
  const listen = `http://127.0.0.1:${await reservePort()}`;
  const stores = [
    await open(join(directory, 'shared'), { shared: true, listen }),
    await open(join(directory, 'shared'), { shared: true }),
    await connect(listen),
    await memoryStore(),
    await open(join(directory, 'default')),
    await open(join(directory, 'periodic'), periodic),
  ];
  for (const kv of stores.reverse()) {
    await kv.set(MARK, 'value');
    await kv.sync();
    await assert.rejects(kv.sync({ signal: AbortSignal.abort() }), { code: 'cancelled' });
    await assert.rejects(kv.sync({ timeout: '1s' } as never), TypeError);
    await kv.close();
    await assert.rejects(kv.sync(), { code: 'closed' });
  }
});
