// Tests the TypeScript API's locks, elections, semaphores, `once` and queues on a three-member cluster, including a
// leader failure.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once as event } from 'node:events';
import { after, before, test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { fromUtf8 } from '@distrokv/base';
import { type Client, createClient } from '@distrokv/client';
import { type Lock, type KvError, type Store, connect, text } from '@distrokv/kv';
import { STEADY_LEADER, TestCluster, repository } from '../support/cluster.ts';
import { findLeader } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';

setFlagsFromString('--expose-gc');
const gc = runInNewContext('gc') as () => void;

let cluster: TestCluster;
let kv: Store;
/** The low-level client. Its locks share their wait queues with the locks of `kv`. */
let client: Client;

before(async () => {
  cluster = await TestCluster.start(3, STEADY_LEADER);
  kv = await connect(cluster.endpoints);
  client = createClient({ endpoints: cluster.endpoints });
});

after(async () => {
  await kv.close();
  await client.close();
  await cluster[Symbol.asyncDispose]();
});

const codeOf = (call: Promise<unknown>): Promise<string | undefined> =>
  call.then(
    () => undefined,
    (error: KvError) => error.code,
  );

/**
 * Revokes the leases of all keys under `name`. This simulates a holder that was partitioned for longer than its TTL and
 * has not noticed yet.
 */
async function revokeLeasesUnder(name: string): Promise<void> {
  const { kvs } = await client.get(`${name}/`, { prefix: true });
  for (const { lease } of kvs) await client.leaseRevoke(lease);
}

const aborted = async ({ signal }: Lock): Promise<void> => void (signal.aborted || (await event(signal, 'abort')));

test('a lock has one holder at a time and increasing fencing tokens, and a waiter can time out or cancel', async () => {
  const first = await kv.lock('locks/door');
  assert.equal(await codeOf(kv.lock('locks/door', { wait: '0s' })), 'busy');
  assert.equal(await codeOf(kv.lock('locks/door', { wait: '50ms' })), 'busy');
  assert.equal(await codeOf(kv.lock('locks/door', { signal: AbortSignal.timeout(50) })), 'cancelled');
  const second = client.lock('locks/door');
  await first.release();
  await aborted(first);
  const held = await second;
  assert.ok(held.revision > first.fence);
  await held.release();
  await using third = await kv.lock('locks/door', { wait: '0s' });
  assert.ok(third.fence > held.revision);
  await assert.rejects(kv.lock('x', { wait: '5' as '5s' }), TypeError);
});

test('releasing a lock twice, or after its store was closed, succeeds', async () => {
  const ownStore = await connect(cluster.endpoints);
  const [first, second] = await Promise.all([ownStore.lock('twice/a'), ownStore.lock('twice/b')]);
  await Promise.all([first.release(), first.release()]);
  await ownStore.close();
  await Promise.all([first.release(), second.release()]);
});

test('a write guarded by a lock is applied only while the lock is held', async () => {
  const lock = await kv.lock('locks/report');
  await kv.set('report', 'first', { holding: lock });
  await revokeLeasesUnder('locks/report');
  assert.equal(await codeOf(kv.set('report', 'late', { holding: lock })), 'lost');
  assert.equal(await codeOf(kv.delete('report', { holding: lock })), 'lost');
  const late = kv.transaction((tx) => Promise.resolve(tx.set('report', 'late')), { holding: lock });
  assert.equal(await codeOf(late), 'lost');
  assert.equal(await kv.get('report'), 'first');
  await assert.rejects(kv.set('report', 'x', { holding: { fence: 1, signal: lock.signal } }), TypeError);
  await lock.release();
});

test('an observer sees each leader and each proclaimed value', async () => {
  const observed: string[] = [];
  const ended = (async () => {
    for await (const value of kv.observe('leads/region')) if (observed.push(value) === 3) return;
  })();
  const first = await kv.elect('leads/region', 'ada');
  const second = kv.elect('leads/region', 'bob');
  const waitForValues = (count: number): Promise<unknown> => waitUntil(`${count} values are observed`, () => observed.length >= count);
  await waitForValues(1);
  await first.proclaim('ada, again');
  await waitForValues(2);
  await first.release();
  assert.equal(await codeOf(first.proclaim('late')), 'lost');
  await ended;
  assert.deepEqual(observed, ['ada', 'ada, again', 'bob']);
  await (await second).release();
});

test('a semaphore admits no more holders than its size, and each slot has increasing fencing tokens', async () => {
  const slots = await Promise.all([0, 1, 2].map(() => kv.semaphore('locks/three', 3)));
  assert.deepEqual(new Set(slots.map(({ slot }) => slot)), new Set([0, 1, 2]));
  assert.equal(await codeOf(kv.semaphore('locks/three', 3, { wait: '0s' })), 'busy');
  const waiting = [kv.semaphore('locks/three', 3), kv.semaphore('locks/three', 3)];
  for (const slot of slots.slice(0, 2)) await slot.release();
  const next = await Promise.all(waiting);
  for (const { slot, fence } of next) assert.ok(fence > (slots.find((before) => before.slot === slot)?.fence ?? Infinity));
  assert.equal(await codeOf(kv.semaphore('locks/three', 3, { wait: '300ms' })), 'busy', 'the first waiter in the queue also times out');
  await kv.set('slot', 'held', { holding: next[0] });
  await Promise.all([...slots, ...next].map((slot) => slot.release()));
  assert.deepEqual((await client.get('locks/three/', { prefix: true })).kvs, []);
  await assert.rejects(kv.semaphore('locks/three', 0), TypeError);
});

test('once runs a job in one caller only, and lets the next caller retry after a failure', async () => {
  const failing = (): Promise<void> => Promise.reject(new Error('no paper'));
  await assert.rejects(kv.once('jobs/print', failing, { keep: '1h' }), /no paper/);
  let runs = 0;
  const results = await Promise.all([1, 2, 3].map(() => kv.once('jobs/print', async () => void runs++, { keep: '1h' })));
  assert.deepEqual([results.filter(Boolean).length, runs], [1, 1]);
  const losing = kv.once('jobs/slow', () => revokeLeasesUnder('jobs/slow/lock'), { keep: '1h' });
  assert.equal(await codeOf(losing), 'lost', 'another process may be running the job');
  assert.equal(await kv.once('jobs/slow', () => Promise.resolve(), { keep: '1h' }), true);
});

test('a queue supports delays, retries, dead-lettering and transactional sends', async () => {
  const mail = kv.queue('queues/mail', text);
  const seen: string[] = [];
  const done = Promise.withResolvers<void>();
  await mail.send('later', { delay: '300ms' });
  const id = await mail.send('broken');
  const none = kv.transaction((tx) => {
    tx.send(mail, 'never');
    return Promise.reject(new Error('changed my mind'));
  });
  await assert.rejects(none, /changed my mind/);
  await kv.transaction(async (tx) => {
    tx.set('order', '1');
    tx.send(mail, 'order 1');
  });
  await using worker = mail.work(
    async (value, { attempt, fence, signal }) => {
      seen.push(`${value} ${attempt}`);
      assert.ok(fence > 0 && !signal.aborted);
      if (value === 'broken') throw new Error('as planned');
      if (value === 'later') done.resolve();
    },
    { attempts: 2, concurrency: 2 },
  );
  for await (const change of mail.dead.watch({ from: 1 })) if (change.type === 'set') break;
  await done.promise;
  assert.deepEqual(seen.sort(), ['broken 1', 'broken 2', 'later 1', 'order 1 1']);
  assert.deepEqual(await mail.dead.list().toArray(), [[id, 'broken']]);
  await worker[Symbol.asyncDispose]();
  assert.equal((await client.get('queues/mail/', { prefix: true })).count, 2, 'only the dead job and its reason remain');
});

test('the job of a partitioned worker is redelivered, and the writes of that worker are fenced off', async () => {
  const cut = await connect(cluster.endpoints);
  const [taken, resume] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const slow = cut.queue('queues/cut', text).work(async (_, job) => {
    taken.resolve();
    await resume.promise;
    assert.equal(await codeOf(cut.set('cut', 'by the first', { holding: job })), 'lost');
  });
  await kv.queue('queues/cut', text).send('one');
  await taken.promise;
  await revokeLeasesUnder('queues/cut/busy');
  const redelivered = Promise.withResolvers<number>();
  const worker = kv.queue('queues/cut', text).work(async (_, job) => {
    await kv.set('cut', 'by the second', { holding: job });
    redelivered.resolve(job.attempt);
  });
  assert.equal(await redelivered.promise, 2);
  resume.resolve();
  await cut.close();
  await slow.ended;
  await worker[Symbol.asyncDispose]();
  assert.equal(await kv.get('cut'), 'by the second');
});

test('a lock survives a leader failure, and no acknowledged job is lost', async () => {
  const lock = await kv.lock('locks/long');
  const next = kv.lock('locks/long');
  const queue = kv.queue('queues/long', text);
  const pending = new Set<string>();
  const [allSent, allDone] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const work = async (value: string): Promise<void> => {
    await allSent.promise;
    pending.delete(value);
    if (pending.size === 0) allDone.resolve();
  };
  const send = async (value: string): Promise<void> => {
    if ((await codeOf(queue.send(value))) === undefined) pending.add(value);
  };
  const sendAll = (kind: string): Promise<void[]> => Promise.all(Array.from({ length: 20 }, (_, i) => send(`${kind} ${i}`)));
  await sendAll('before');
  const workers = [1, 2].map(() => queue.work(work, { concurrency: 5 }));
  const leader = await findLeader(cluster.endpoints);
  // A job whose send was not acknowledged may run as well.
  await Promise.all([sendAll('meanwhile'), cluster.kill(leader)]);
  assert.ok(pending.size >= 20);
  allSent.resolve();
  await allDone.promise;
  await Promise.all(workers.map((worker) => worker[Symbol.asyncDispose]()));
  await kv.set('long', 'still held', { holding: lock });
  await lock.release();
  await (await next).release();
  await cluster.startAll();
});

test('a lock, a leadership and a slot outlast their handles, and close releases them', async () => {
  const own = await connect(cluster.endpoints);
  const claims = [() => own.lock('kept/lock'), () => own.elect('kept/leader', 'me'), () => own.semaphore('kept/slots', 1)];
  await Promise.all(claims.map(async (claim) => void (await claim())));
  // These round trips also give a finalizer the time to release its lock.
  for (let i = 0; i < 20; i++) await own.set('collected', '').then(() => gc());
  const held = await kv.count({ prefix: 'kept/' });
  await own.close();
  assert.deepEqual([held, await kv.count({ prefix: 'kept/' })], [claims.length, 0]);
});

test('a released lock, leadership or semaphore slot is garbage collected', async () => {
  const released = async (claiming: Promise<Lock>): Promise<WeakRef<Lock>> => {
    const handle = await claiming;
    await handle.release();
    return new WeakRef(handle);
  };
  const handles = await Promise.all([kv.lock('locks/a'), kv.elect('locks/b', 'me'), kv.semaphore('locks/c', 2)].map(released));
  for (let i = 0; i < 20 && handles.some((handle) => handle.deref()); i++) await kv.get('locks/a').then(() => gc());
  assert.deepEqual(
    handles.map((handle) => handle.deref() === undefined),
    [true, true, true],
  );
});

test('a watch goes on while its consumer keeps only `next`', async () => {
  const next = await (async () => {
    const watch = kv.watch({ key: 'kept-watch' });
    await watch.ready;
    return Reflect.get(watch[Symbol.asyncIterator](), 'next');
  })();
  for (let i = 0; i < 5; i++) await kv.get('kept-watch').then(() => gc());
  await kv.set('kept-watch', '');
  assert.equal((await next()).done, false);
});

test('every iterator that waits for a change ends when its consumer does', async () => {
  await using live = await kv.space('quiet/', text).live();
  const sources: readonly (() => AsyncIterable<unknown>)[] = [
    () => kv.watch({ key: 'quiet/key' }),
    () => kv.observe('quiet/election'),
    () => live.changes(),
    () => client.watch('quiet/key'),
    () => client.observe('quiet/election'),
  ];
  for (const source of sources)
    for (const fails of [false, true]) {
      const iterator = source()[Symbol.asyncIterator]();
      const next = iterator.next();
      await kv.get('quiet/key');
      if (fails) await assert.rejects(async () => iterator.throw?.(new Error('gone')), /gone/);
      else await iterator.return?.();
      assert.equal((await next).done, true, String(source));
    }
});

test('a worker keeps the process alive, but a held lock does not', async () => {
  const program = `
    import { connect, text } from '${new URL('packages/kv/dist/index.js', `file://${repository}`).href}';
    const kv = await connect(${JSON.stringify(cluster.endpoints)});
    const worker = kv.queue('queues/stay', text).work(async () => { globalThis.lock = await kv.lock('locks/left'); void worker[Symbol.asyncDispose](); });
    console.log('works');`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = event(child, 'exit');
  const [output] = (await event(child.stdout, 'data')) as [Buffer];
  assert.equal(fromUtf8(output).trim(), 'works');
  await kv.queue('queues/stay', text).send('lock something and go');
  assert.deepEqual(await exited, [0, null]);
  assert.equal(await codeOf(kv.lock('locks/left', { wait: '0s' })), 'busy', 'the lock was not released on exit');
});
