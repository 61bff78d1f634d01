// Tests watch streams against a fake connection that can block or close.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, fromUtf8, memberId, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import type { Encoded, GrpcError, ServerStream } from '@distrokv/grpc';
import type { AuthChange, Command, WatchHub } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type ServerConfig, serverDefaults } from '../../../common/config/config.ts';
import { stubAuth } from '../../../test-support/auth-stub.ts';
import { Replicas } from '../../../test-support/replicas.ts';
import { chainOf, serviceContext } from '../../../test-support/service-context.ts';
import { Account } from '../../../admission/budget.ts';
import { WatchService } from './watch.ts';
import { slowTest } from '../../../test-support/tier.ts';

const PROGRESS_MS = 10_000;

/** Splits a byte stream into gRPC messages. A large message may arrive in several chunks. */
class MessageSplitter {
  #rest: Uint8Array = new Uint8Array(0);

  *split(bytes: Uint8Array): Generator<Uint8Array> {
    this.#rest = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes]);
    while (this.#rest.length > 0) {
      const end = 5 + new DataView(this.#rest.buffer, this.#rest.byteOffset, this.#rest.length).getUint32(1);
      assert.equal(this.#rest[0], 0, 'not compressed');
      if (end > this.#rest.length) return;
      const message = this.#rest.subarray(5, end);
      this.#rest = this.#rest.subarray(end);
      yield message;
    }
  }
}

/** The server side of a call, with a connection whose backpressure the test controls. */
class FakeCall {
  requiresLeader = false;
  readonly sent: pb.WatchResponse[] = [];
  readonly controller = new AbortController();
  isSlow = false;
  /** What it has been given while it was slow. */
  unsentBytes = 0;
  readonly #messages = new MessageSplitter();
  #requests: pb.WatchRequest[] = [];
  #wake = Promise.withResolvers<void>();
  #writable = Promise.withResolvers<void>();

  request(requestUnion: NonNullable<pb.WatchRequest['requestUnion']>): void {
    this.#requests.push({ requestUnion });
    this.#wake.resolve();
  }

  create(key: string, fields: Partial<pb.WatchCreateRequest> = {}): void {
    this.request({ case: 'createRequest', value: pb.WatchCreateRequest.create({ key: utf8(key), ...fields }) });
  }

  drain(): void {
    this.isSlow = false;
    this.unsentBytes = 0;
    this.#writable.resolve();
    this.#writable = Promise.withResolvers();
  }

  get stream(): ServerStream<pb.WatchRequest, pb.WatchResponse> {
    const call = {
      signal: this.controller.signal,
      isOnConnection: true,
      metadata: { get: (name: string) => (this.requiresLeader && name === 'hasleader' ? 'true' : undefined) },
      requests: this.#read(),
      send: ({ bytes }: Encoded) => {
        for (const message of this.#messages.split(bytes)) this.sent.push(pb.WatchResponse.decode(message));
        if (this.isSlow) this.unsentBytes += bytes.length;
        return !this.isSlow;
      },
      memory: { allocate: () => undefined, share: () => {}, giveBack: () => {} },
      writable: () => this.#writable.promise,
    };
    Object.defineProperty(call, 'unsentBytes', { get: () => this.unsentBytes });
    return call as unknown as ServerStream<pb.WatchRequest, pb.WatchResponse>;
  }

  async *#read(): AsyncGenerator<pb.WatchRequest> {
    for (;;) {
      for (const request of this.#requests.splice(0)) yield request;
      this.#wake = Promise.withResolvers();
      await this.#wake.promise;
    }
  }
}

class WatchFixture {
  readonly replicas = new Replicas(1, 1);
  readonly call = new FakeCall();
  ended: Promise<unknown> = Promise.resolve();
  /** Serves another stream of the same sender. Resolves with the error that ends it. */
  serve: (call: FakeCall) => Promise<unknown> = () => Promise.resolve();

  /**
   * If `missed` is not empty, the member commits these changes and restarts, so that they are in its log but not
   * applied yet.
   */
  static async start(missed: readonly AuthChange[] = []): Promise<WatchFixture> {
    const fixture = new WatchFixture();
    await fixture.replicas.start(1);
    await fixture.settle();
    for (const request of missed) {
      const done = fixture.replicas.member(1).replica.propose({ kind: 'auth', request });
      await fixture.settle();
      await done;
    }
    if (missed.length > 0) {
      await fixture.replicas.crash(1);
      await fixture.replicas.start(1);
    }
    const { env, replica, store } = fixture.replicas.member(1);
    const config = { maxRequestBytes: 1_572_864, watchProgressNotifyMs: PROGRESS_MS } as ServerConfig;
    const onFatal = (error: unknown): void => assert.fail(String(error));
    const context = {
      env,
      replica,
      store,
      config,
      logger: silentLogger,
      clusterId: clusterId(1n),
      memberId: memberId(1n),
      onFatal,
      auth: stubAuth({ replica, store }),
    };
    const served = serviceContext(context);
    const service = new WatchService(served);
    const { watch } = chainOf(served).serve(pb.Watch, service.handlers);
    fixture.serve = (call) => Promise.resolve(watch(call.stream)).catch((error: unknown) => error);
    fixture.ended = fixture.serve(fixture.call);
    return fixture;
  }

  get watches(): WatchHub {
    return this.replicas.member(1).store.watches;
  }

  settle(): Promise<void> {
    return this.replicas.time.settle();
  }

  async apply(command: Extract<Command, { kind: 'compact' | 'delete-range' }>): Promise<void> {
    const done = this.replicas.member(1).replica.propose(command);
    await this.settle();
    await done;
  }

  async put(key: string, value: string): Promise<void> {
    const done = this.replicas
      .member(1)
      .replica.propose({ kind: 'put', request: pb.PutRequest.create({ key: utf8(key), value: utf8(value) }) });
    await this.settle();
    await done;
  }

  get events(): string[] {
    return this.call.sent.flatMap((response) => response.events.map((event) => fromUtf8(event.kv?.value ?? new Uint8Array(0))));
  }
}

test('reliability 35: canceling a watch affects no other, not even ID 0, and a closed stream leaks no watchers (etcd #14563, #18784)', async () => {
  const fixture = await WatchFixture.start();
  fixture.call.create('a');
  fixture.call.create('a');
  fixture.call.request({ case: 'cancelRequest', value: { watchId: 1 } });
  await fixture.settle();
  await fixture.put('a', '1');
  assert.deepEqual(
    fixture.call.sent.map(({ watchId, created, canceled, events }) => [watchId, created, canceled, events.length]),
    [
      [0, true, false, 0],
      [1, true, false, 0],
      [1, false, true, 0],
      [0, false, false, 1],
    ],
  );
  assert.equal(fixture.watches.size, 1);
  fixture.call.controller.abort();
  assert.match(String(await fixture.ended), /etcdserver: watch canceled/);
  assert.equal(fixture.watches.size, 0);
  await fixture.put('a', '2');
  assert.equal(fixture.call.sent.length, 4);
});

test('a watch that arrives during log replay is authorized against the replayed state', async () => {
  const fixture = await WatchFixture.start([
    { method: 'userAdd', request: pb.AuthUserAddRequest.create({ name: 'root' }) },
    { method: 'userGrantRole', request: { user: 'root', role: 'root' } },
    { method: 'authEnable', request: {} },
  ]);
  fixture.call.create('k');
  await fixture.settle();
  assert.deepEqual(
    fixture.call.sent.map(({ cancelReason }) => cancelReason),
    ['rpc error: code = InvalidArgument desc = etcdserver: user name is empty'],
  );
});

slowTest('reliability 33: a blocked connection receives every event once and in order, with bounded buffering (etcd #17247)', async () => {
  const fixture = await WatchFixture.start();
  fixture.call.create('k');
  await fixture.settle();
  fixture.call.isSlow = true;
  const value = (n: number): string => `${n}:${'x'.repeat(2000)}`;
  for (let n = 0; n < 1500; n++) await fixture.put('k', value(n));
  assert.ok(fixture.call.sent.length < 10, 'nothing is sent while the connection is blocked');
  fixture.call.drain();
  await fixture.settle();
  assert.deepEqual(
    fixture.events,
    Array.from({ length: 1500 }, (_, n) => value(n)),
  );
  // Buffered events arrive as one response per put. The rest are read from the history, many per response.
  const buffered = fixture.call.sent.filter(({ events }) => events.length === 1).length;
  assert.ok(buffered * 2000 <= serverDefaults.watchQueueBytes + 20_000, `${buffered} responses were buffered`);
  await fixture.put('k', 'live again');
  assert.equal(fixture.events.at(-1), 'live again');
});

test('progress notifications go only to idle watchers that requested them, and never overtake events', async () => {
  const fixture = await WatchFixture.start();
  fixture.call.create('k', { progressNotify: true });
  fixture.call.create('k');
  fixture.call.create('k', { progressNotify: true, startRevision: 100 });
  await fixture.settle();
  const since = fixture.call.sent.length;
  const progress = (): (readonly [number, number])[] =>
    fixture.call.sent
      .slice(since)
      .filter(({ events }) => events.length === 0)
      .map(({ watchId, header }) => [watchId, header?.revision ?? 0] as const);
  await fixture.replicas.time.advance(PROGRESS_MS * 1.1);
  assert.deepEqual(progress(), [[0, 1]]);
  await fixture.put('k', '1');
  await fixture.replicas.time.advance(PROGRESS_MS * 1.1);
  assert.equal(progress().length, 1, 'an event was sent since the last notification');
  await fixture.replicas.time.advance(PROGRESS_MS * 1.1);
  assert.deepEqual(progress().at(-1), [0, 2]);

  fixture.call.request({ case: 'cancelRequest', value: { watchId: 2 } });
  await fixture.settle();
  fixture.call.isSlow = true;
  await fixture.put('k', '2');
  await fixture.put('k', '3');
  fixture.call.request({ case: 'progressRequest', value: {} });
  await fixture.settle();
  fixture.call.drain();
  await fixture.settle();
  const last = fixture.call.sent.at(-1);
  assert.deepEqual(
    [last?.watchId, last?.header?.revision, fixture.events.slice(-2)],
    [-1, 4, ['3', '3']],
    'the progress response follows the queued events',
  );
});

test('a client may choose any watch ID, including a negative one', async () => {
  const fixture = await WatchFixture.start();
  const ids = [-7, 300, 1];
  for (const watchId of ids) fixture.call.create('k', { watchId });
  await fixture.settle();
  const since = fixture.call.sent.length;
  await fixture.put('k', '1');
  assert.deepEqual(
    fixture.call.sent.slice(since).map(({ watchId, events }) => [watchId, events.length]),
    ids.map((id) => [id, 1]),
  );
});

test('a stream that requires a leader fails or is rejected while there is none, and other streams continue', async () => {
  const replicas = new Replicas(3, 2);
  for (const id of replicas.ids) await replicas.start(id);
  while (replicas.leader() === undefined) await replicas.time.advance(50);
  await replicas.time.advance(500);
  const isolatedId = replicas.ids.find((id) => id !== replicas.leader()) as number;
  const ids = { clusterId: clusterId(1n), memberId: memberId(1n) };
  const config = { maxRequestBytes: 1_572_864 } as ServerConfig;
  await replicas.catchUp(isolatedId);
  const member = replicas.member(isolatedId);
  const context = serviceContext({
    ...member,
    auth: stubAuth(member),
    config,
    logger: silentLogger,
    ...ids,
  });
  const { watch } = chainOf(context).serve(pb.Watch, new WatchService(context).handlers);
  const serve = (requiresLeader: boolean): { readonly call: FakeCall; ended: unknown } => {
    const call = new FakeCall();
    call.requiresLeader = requiresLeader;
    call.create('k');
    const fixture: { readonly call: FakeCall; ended: unknown } = { call, ended: undefined };
    Promise.resolve(watch(call.stream)).catch((error: unknown) => (fixture.ended = error));
    return fixture;
  };
  const [withRequireLeader, withoutRequireLeader] = [serve(true), serve(false)];
  await replicas.time.settle();
  assert.deepEqual([withRequireLeader.call.sent.length, withoutRequireLeader.call.sent.length], [1, 1]);
  replicas.isolated.add(isolatedId);
  await replicas.time.advance(20_000);
  assert.match(String(withRequireLeader.ended), /etcdserver: no leader/);
  assert.equal(withoutRequireLeader.ended, undefined);
  const late = serve(true);
  await replicas.time.settle();
  assert.match(String(late.ended), /etcdserver: no leader/);
  assert.equal(late.call.sent.length, 0);

  replicas.isolated.clear();
  await replicas.time.advance(5000);
  const leader = replicas.leader() as number;
  const done = replicas.member(leader).replica.propose({ kind: 'put', request: pb.PutRequest.create({ key: utf8('k') }) });
  await replicas.time.advance(1000);
  await done;
  assert.deepEqual([withoutRequireLeader.ended, withoutRequireLeader.call.sent.length], [undefined, 2]);
});

test('responses to a watcher that is catching up carry the revision that it has reached', async () => {
  const fixture = await WatchFixture.start();
  for (const n of ['1', '2', '3']) await fixture.put('k', n);
  for (let n = 0; n < 1001; n++) await fixture.put('elsewhere', ''); // This makes the catch-up take more than one step.
  fixture.call.create('k', { startRevision: 2 });
  await fixture.settle();
  assert.deepEqual(
    fixture.call.sent.map(({ header, events }) => [header?.revision, events.length]),
    [
      [1005, 0],
      [1001, 3],
    ],
  );
});

test('a revision of several MiB is sent as one message, or in fragments if the watcher requested them', async () => {
  const fixture = await WatchFixture.start();
  const value = 'v'.repeat(400_000);
  const keys = Array.from({ length: 20 }, (_, i) => `k${String(i).padStart(2, '0')}`);
  for (const key of keys) await fixture.put(key, value);
  for (const fragment of [false, true]) fixture.call.create('k', { rangeEnd: utf8('l'), prevKv: true, fragment });
  await fixture.settle();
  const since = fixture.call.sent.length;
  const request = pb.DeleteRangeRequest.create({ key: utf8('k'), rangeEnd: utf8('l') });
  const done = fixture.replicas.member(1).replica.propose({ kind: 'delete-range', request });
  await fixture.settle();
  await done;
  const sent = fixture.call.sent.slice(since);
  for (const [id, isFragmented] of [false, true].entries()) {
    const responses = sent.filter(({ watchId }) => watchId === id);
    const events = responses.flatMap((response) => response.events);
    assert.deepEqual(
      events.map(({ prevKv }) => [fromUtf8(prevKv?.key ?? new Uint8Array(0)), prevKv?.value.length]),
      keys.map((key) => [key, value.length]),
    );
    assert.equal(responses.length > 5, isFragmented);
    assert.deepEqual(
      responses.map(({ fragment }) => fragment),
      responses.map((_, i) => i < responses.length - 1),
    );
  }
});

const LARGE_KEYS = Array.from({ length: 20 }, (_, i) => `k${String(i).padStart(2, '0')}`);
const LARGE_VALUE = 'v'.repeat(400_000);

/** Deletes 8 MB under a watch with prev_kv whose client has stopped reading. */
async function stalledAtLargeDelete(): Promise<WatchFixture> {
  const fixture = await WatchFixture.start();
  for (const key of LARGE_KEYS) await fixture.put(key, LARGE_VALUE);
  fixture.call.create('k', { rangeEnd: utf8('l'), prevKv: true });
  await fixture.settle();
  fixture.call.isSlow = true;
  await fixture.apply({ kind: 'delete-range', request: pb.DeleteRangeRequest.create({ key: utf8('k'), rangeEnd: utf8('l') }) });
  return fixture;
}

const sizesOf = ({ sent }: FakeCall): number[][] =>
  sent.slice(1).map(({ events }) => events.map(({ kv, prevKv }) => (prevKv ?? kv)?.value.length ?? 0));

slowTest('a large revision is read as its client takes it, and later responses follow it', async () => {
  const fixture = await stalledAtLargeDelete();
  const { call } = fixture;
  await fixture.put('k00', 'new');
  await fixture.replicas.time.advance(200_000);
  let rounds = 0;
  for (; call.sent.length < 3 && rounds < 100; rounds++) {
    call.drain();
    call.isSlow = true;
    await fixture.replicas.time.advance(300);
    assert.ok(call.unsentBytes < 2 * LARGE_VALUE.length, `${call.unsentBytes} bytes at once`);
  }
  assert.ok(rounds >= LARGE_KEYS.length);
  assert.deepEqual(sizesOf(call), [LARGE_KEYS.map(() => LARGE_VALUE.length), [3]]);
});

slowTest('a watch that is being read advances while others hold all memory for events, and they are not ended', async (t) => {
  const fixture = await stalledAtLargeDelete();
  t.mock.getter(Account.prototype, 'roomBytes', () => 0);
  const other = new FakeCall();
  void fixture.serve(other);
  other.create('config');
  await fixture.settle();
  for (const bytes of [10, 50_000, 100_000, 1_000_000, 10]) await fixture.put('config', 'x'.repeat(bytes));
  await fixture.replicas.time.advance(10_000);
  assert.deepEqual(sizesOf(other).flat(), [10, 50_000, 100_000, 1_000_000, 10]);
  fixture.call.drain();
  await fixture.replicas.time.advance(1000);
  assert.deepEqual(sizesOf(fixture.call), [LARGE_KEYS.map(() => LARGE_VALUE.length)]);
});

slowTest('a large revision that has begun survives a compaction, unless its client then reads nothing for minutes', async () => {
  for (const stallMs of [59_000, 121_000]) {
    const fixture = await stalledAtLargeDelete();
    await fixture.put('elsewhere', '');
    await fixture.apply({ kind: 'compact', request: pb.CompactionRequest.create({ revision: fixture.watches.revision }) });
    await fixture.replicas.time.advance(stallMs);
    fixture.call.drain();
    await fixture.replicas.time.advance(1000);
    if (stallMs < 60_000) assert.deepEqual(sizesOf(fixture.call), [LARGE_KEYS.map(() => LARGE_VALUE.length)]);
    else assert.deepEqual([((await fixture.ended) as GrpcError).code, fixture.watches.size], ['unavailable', 0]);
  }
});
