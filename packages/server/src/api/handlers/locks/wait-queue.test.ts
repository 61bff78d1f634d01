// Tests races in wait queues by injecting writes between two reads, which would be a matter of luck in real time.
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { clusterId, forceYields, fromUtf8, memberId, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import { GrpcError, type ServerCall } from '@distrokv/grpc';
import { isReadOnlyTxn } from '@distrokv/mvcc';
import { type Waiter, etcdserverpb as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../../common/config/config.ts';
import { Replicas } from '../../../test-support/replicas.ts';
import { type ServedKv, servedKv, serviceContext } from '../../../test-support/service-context.ts';
import type { ServiceContext } from '../context.ts';
import { ExpiryTask } from '../../tasks/expiry.ts';
import { lockHandlers } from './lock.ts';
import { WaitQueue } from './wait-queue.ts';
import { WatchService } from '../watch/watch.ts';
import { anonymousCall } from '../../../test-support/anonymous-call.ts';

/** A queue on a single member. A hook can run between reading a range and returning its result. */
class TestQueue extends WaitQueue {
  readonly replicas: Replicas;
  readonly kv: ServedKv;
  readonly context: ServiceContext;
  readonly controller = new AbortController();
  readonly #hook: { work: (() => Promise<void>) | undefined };

  static async open(): Promise<TestQueue> {
    const replicas = new Replicas(1, 1);
    await replicas.start(1);
    await replicas.time.settle();
    const { env, replica, store, space } = replicas.member(1);
    const config = { maxTxnOps: 128, quotaBytes: Infinity } as ServerConfig;
    const onFatal = (error: unknown): void => assert.fail(String(error));
    const ids = { clusterId: clusterId(1n), memberId: memberId(1n) };
    const context = serviceContext({ env, replica, store, space, config, logger: silentLogger, ...ids, onFatal });
    new WatchService(context); // The watch service lets lagging watchers catch up from the history.
    const hook: { work: (() => Promise<void>) | undefined } = { work: undefined };
    const hooked = async <T>(found: T): Promise<T> => {
      const { work } = hook;
      hook.work = undefined;
      await work?.();
      return found;
    };
    const served = servedKv(context);
    const kv: ServedKv = {
      ...served,
      range: (request, call) => served.range(request, call).then(hooked),
      txn: (request, call) => served.txn(request, call).then((response) => (isReadOnlyTxn(request) ? hooked(response) : response)),
    };
    return new TestQueue(context, kv, replicas, hook);
  }

  constructor(context: ServiceContext, kv: ServedKv, replicas: Replicas, hook: { work: (() => Promise<void>) | undefined }) {
    super(context, kv, utf8('line'), anonymousCall);
    this.context = context;
    this.replicas = replicas;
    this.kv = kv;
    this.#hook = hook;
  }

  /** Runs `work` after the next range has been read, and before its caller gets the result. */
  afterNextRange(work: () => Promise<unknown>): void {
    this.#hook.work = async () => void (await work());
  }

  /** Runs the simulation until it is idle, and returns the result of `work`. */
  async finish<T>(work: Promise<T>): Promise<T> {
    await this.replicas.time.settle();
    return await work;
  }

  async grant(...ids: readonly bigint[]): Promise<void> {
    for (const id of ids) await this.grantFor(1000, id);
  }

  async grantFor(ttl: number, id: bigint): Promise<void> {
    await this.finish(this.replicas.member(1).replica.propose({ kind: 'lease-grant', request: { id, ttl } }));
  }

  /** Returns the keys in the queue, in key order. */
  async keys(): Promise<string[]> {
    const { kvs } = await this.finish(
      this.kv.range(pb.RangeRequest.create({ key: utf8('line/'), rangeEnd: utf8('line0') }), anonymousCall),
    );
    return kvs.map(({ key }) => fromUtf8(key));
  }

  join(lease: bigint, value = ''): Promise<Waiter> {
    return this.finish(this.enqueue(lease, utf8(value)));
  }

  write(key: Uint8Array, value: string, lease = 0n): Promise<pb.PutResponse> {
    return this.kv.put(pb.PutRequest.create({ key, value: utf8(value), lease }), anonymousCall);
  }

  delete(key: Uint8Array): Promise<pb.DeleteRangeResponse> {
    return this.kv.deleteRange(pb.DeleteRangeRequest.create({ key }), anonymousCall);
  }

  /** Compacts the history up to the current revision. */
  async compact(): Promise<void> {
    const { store } = this.replicas.member(1);
    await this.kv.handlers.compact(pb.CompactionRequest.create({ revision: store.state.revision }), anonymousCall);
  }

  get watchers(): number {
    return this.replicas.member(1).store.watches.size;
  }
}

test('a waiter keeps waiting when the history that it watches is compacted, and becomes first after its predecessor leaves', async () => {
  const queue = await TestQueue.open();
  await queue.grant(1n, 2n);
  const [first, second] = [await queue.join(1n), await queue.join(2n)];
  queue.afterNextRange(async () => {
    await queue.write(utf8('elsewhere'), '1');
    await queue.write(utf8('elsewhere'), '2');
    await queue.compact();
  });
  const waiting = queue.wait(second, [queue.controller.signal]);
  await queue.replicas.time.settle();
  assert.equal(queue.watchers, 1, 'the waiter watches its predecessor');
  const gone = await queue.finish(queue.delete(first.key));
  assert.equal(
    (await queue.finish(waiting))?.revision,
    gone.header?.revision,
    'the header is that of the read that found the waiter first',
  );
  assert.equal(queue.watchers, 0);

  queue.afterNextRange(async () => {
    await queue.delete(second.key);
    await queue.write(utf8('elsewhere'), '3');
    await queue.compact();
  });
  const third = await queue.join(1n);
  assert.equal((await queue.finish(queue.wait(third, []))) === undefined, false, 'the delete itself was compacted');
});

test('the header never has a revision at which another waiter was first, even if that waiter left before the wait began', async () => {
  const queue = await TestQueue.open();
  await queue.grant(1n, 2n, 3n);
  const revisionOf = async (waiter: Waiter): Promise<number | undefined> => (await queue.finish(queue.wait(waiter, [])))?.revision;
  const [first, second, third] = [await queue.join(1n), await queue.join(2n), await queue.join(3n)];
  assert.equal(await revisionOf(first), first.revision, 'the first waiter gets the revision at which it was enqueued');
  const firstGone = await queue.finish(queue.delete(first.key));
  assert.equal(await revisionOf(second), firstGone.header?.revision);
  const secondGone = await queue.finish(queue.delete(second.key));
  await queue.finish(queue.compact());
  assert.equal(await revisionOf(third), secondGone.header?.revision, 'the history of the predecessor was compacted');
});

test('an observer receives every value of every leader in order, however late it reads', async () => {
  const queue = await TestQueue.open();
  await queue.grant(1n, 2n, 3n);
  const leaders = queue.leaders([queue.controller.signal]);
  const next = async (): Promise<string> => {
    const { value } = await queue.finish(leaders.next());
    assert.ok((value.header.revision ?? 0) >= value.kv.modRevision);
    return fromUtf8(value.kv.value);
  };
  const one = await queue.join(1n, 'one');
  assert.equal(await next(), 'one');
  const two = await queue.join(2n, 'two');
  const history = (async () => {
    await queue.write(one.key, 'uno', 1n);
    await queue.write(two.key, 'dos', 2n);
    await queue.write(one.key, 'eins', 1n);
    await queue.delete(one.key);
    await queue.write(two.key, 'zwei', 2n);
    await queue.delete(two.key);
    await queue.enqueue(3n, utf8('three'));
    await queue.delete(utf8('line/3'));
    await queue.enqueue(1n, utf8('one again'));
  })();
  await queue.finish(history);
  const observed: string[] = [];
  while (observed.at(-1) !== 'one again') observed.push(await next());
  assert.deepEqual(observed, ['uno', 'eins', 'dos', 'zwei', 'three', 'one again']);

  // Values that are compacted before they are read are skipped, and no value is reported twice.
  const waiting = leaders.next();
  await queue.replicas.time.settle();
  queue.afterNextRange(async () => {
    await queue.write(utf8('line/1'), 'forgotten', 1n);
    await queue.write(utf8('line/1'), 'known', 1n);
    await queue.compact();
  });
  await queue.finish(queue.delete(utf8('line/1')));
  const { value } = await queue.finish(waiting);
  assert.equal(fromUtf8(value.kv.value), 'known');
});

test('a finished wait leaves no abort listeners or watchers behind', async () => {
  const queue = await TestQueue.open();
  await queue.grant(1n, 2n);
  const stopping = new AbortController();
  const listeners = (): number => getEventListeners(stopping.signal, 'abort').length;
  const leaders = queue.leaders([queue.controller.signal, stopping.signal]);
  const first = await queue.join(1n);
  await queue.finish(leaders.next());
  const second = await queue.join(2n);
  const waiting = queue.wait(second, [queue.controller.signal, stopping.signal]);
  const listening = leaders.next();
  await queue.replicas.time.settle();
  assert.deepEqual([listeners(), queue.watchers], [2, 2]);
  await queue.finish(queue.delete(first.key));
  await queue.finish(waiting);
  await queue.finish(listening);
  const aborted = assert.rejects(leaders.next(), /the client has gone/);
  queue.controller.abort(new Error('the client has gone'));
  await queue.finish(aborted);
  assert.deepEqual([listeners(), queue.watchers], [0, 0]);
});

test("a waiter's lease is renewed for as long as it waits, and no longer", async () => {
  const queue = await TestQueue.open();
  const { store } = queue.replicas.member(1);
  const clock = new ExpiryTask({ ...queue.context, config: { electionMs: 1000 } });
  clock.start();
  await queue.grant(1n);
  await queue.grantFor(3, 2n);
  const [first, second] = [await queue.join(1n), await queue.join(2n)];
  const waiting = queue.wait(second, [queue.controller.signal]);
  await queue.replicas.time.advance(60_000);
  assert.equal(store.leases.get(2n)?.ttl, 3);
  await queue.finish(queue.delete(first.key));
  assert.ok(await queue.finish(waiting));
  await queue.replicas.time.advance(6000);
  assert.equal(store.leases.get(2n), undefined);
  clock.stop();
});

test('no waiter becomes the holder when the keys of the whole queue are deleted', async () => {
  const queue = await TestQueue.open();
  await queue.grant(1n, 2n, 3n);
  await queue.join(1n);
  const waiters = [await queue.join(2n), await queue.join(3n)].map((waiter) => queue.wait(waiter, []));
  await queue.replicas.time.settle();
  await queue.finish(queue.kv.deleteRange(pb.DeleteRangeRequest.create({ key: utf8('line/'), rangeEnd: utf8('line0') }), anonymousCall));
  assert.deepEqual(await queue.finish(Promise.all(waiters)), [undefined, undefined]);
});

test('an observer that is not read holds no backlog of large values, and then gets each of them', async () => {
  const queue = await TestQueue.open();
  await queue.grant(1n);
  const { key } = await queue.join(1n);
  const leaders = queue.leaders([]);
  await queue.finish(leaders.next());
  const first = leaders.next();
  const sizes = [100_000, 1_048_500, 100_001, 1_048_501];
  for (const size of sizes)
    await queue.finish(queue.kv.put(pb.PutRequest.create({ key, value: new Uint8Array(size), lease: 1n }), anonymousCall));
  assert.equal(queue.context.store.watches.behind, 1);
  for (const [i, size] of sizes.entries()) assert.equal((await queue.finish(i === 0 ? first : leaders.next())).value.kv.value.length, size);
});

test('a canceled Lock call removes its key from the queue', async () => {
  const queue = await TestQueue.open();
  await queue.grant(1n, 2n);
  await queue.join(1n);
  const call = { signal: queue.controller.signal, metadata: { get: () => undefined } };
  const { lock } = lockHandlers(queue.context, queue.kv, new AbortController().signal);
  const locked = lock({ name: utf8('line'), lease: 2n }, call as unknown as ServerCall, undefined);
  await queue.replicas.time.settle();
  assert.deepEqual(await queue.keys(), ['line/1', 'line/2']);
  const rejected = assert.rejects(Promise.resolve(locked), { code: 'cancelled' });
  queue.controller.abort(new GrpcError('cancelled', 'context canceled'));
  await queue.finish(rejected);
  assert.deepEqual(await queue.keys(), ['line/1']);
});

test('the scans of a canceled call stop, and its writes continue', async (t) => {
  const queue = await TestQueue.open();
  await queue.grant(1n, 2n);
  await queue.join(1n);
  const canceled = new WaitQueue(queue.context, queue.kv, utf8('line'), { ...anonymousCall, signal: AbortSignal.abort() });
  // Makes every scan long.
  forceYields((point) => point === 'step' || point === 'slice');
  t.after(() => forceYields(undefined));
  const waiter = await queue.finish(canceled.enqueue(2n, utf8('')));
  for (const read of [() => canceled.first(), () => canceled.leaders([]).next(), () => canceled.wait(waiter, [AbortSignal.abort()])])
    await queue.finish(assert.rejects(read, { code: 'cancelled' }));
  assert.deepEqual(await queue.keys(), ['line/1', 'line/2']);
  await queue.finish(canceled.leave(waiter));
  assert.deepEqual(await queue.keys(), ['line/1']);
});

test('leaving does not delete a newer key of the same lease', async () => {
  const queue = await TestQueue.open();
  await queue.grant(1n);
  const before = await queue.join(1n);
  await queue.finish(queue.leave(before));
  const now = await queue.join(1n);
  assert.deepEqual([now.key, now.revision > before.revision], [before.key, true]);
  const observed = await queue.finish(queue.leave(before));
  assert.deepEqual([observed?.revision, await queue.keys()], [now.revision, ['line/1']]);
  await queue.finish(queue.leave(now));
  assert.deepEqual(await queue.keys(), []);
});
