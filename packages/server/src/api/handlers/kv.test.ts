// Tests the KV service: canceled range streams, reads on a lagging member, and retries of borrowed requests.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, fromUtf8, memberId, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import { type EncodedMessage, GrpcError, type ServerCall, type ServerStream } from '@distrokv/grpc';
import { type AuthChange, type Store, readPut, runSteps } from '@distrokv/mvcc';
import { etcdserverpb as pb, mvccpb, isCreatedAt } from '@distrokv/proto';
import { Authenticator } from '../auth/authenticator.ts';
import type { Tokens } from '../auth/tokens.ts';
import type { ServerConfig } from '../../common/config/config.ts';
import { Replicas } from '../../test-support/replicas.ts';
import { type ServedKv, servedKv, serviceContext } from '../../test-support/service-context.ts';
import { stubAuth } from '../../test-support/auth-stub.ts';
import { anonymousCall } from '../../test-support/anonymous-call.ts';

const ALL_KEYS = pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), serializable: true });

type Chunked = ReturnType<Store['reads']['rangeChunks']>;

/** Tracks whether a chunked range is still open. An open range pins memory and files of the storage engine. */
class TrackedReads {
  readonly waitForRange = (): undefined => undefined;
  isOpen = false;
  readonly #reads: Store['reads'];

  constructor(reads: Store['reads']) {
    this.#reads = reads;
  }

  rangeChunks(request: pb.RangeRequest, maxBytes: number): Chunked {
    const { chunks, toResponse } = this.#reads.rangeChunks(request, maxBytes);
    return { chunks: this.#track(chunks), toResponse };
  }

  *#track(chunks: Chunked['chunks']): Chunked['chunks'] {
    this.isOpen = true;
    try {
      return yield* chunks;
    } finally {
      this.isOpen = false;
    }
  }
}

test('RangeStream: a client that cancels under backpressure leaves no range open, and other sort targets are chunked too', async () => {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  await replicas.time.settle();
  const { env, replica, store } = replicas.member(1);
  for (let i = 0; i < 50; i++) {
    const done = replica.propose({ kind: 'put', request: pb.PutRequest.create({ key: utf8(`k${i}`) }) });
    await replicas.time.settle();
    await done;
  }
  const tracked = new TrackedReads(store.reads);
  const context = {
    env,
    replica,
    auth: stubAuth({ replica, store }),
    config: { maxRequestBytes: 20 } as ServerConfig,
    logger: silentLogger,
  };
  const serviceOf = (reads: unknown): ServedKv => {
    const ids = { clusterId: clusterId(1n), memberId: memberId(1n) };
    const kvContext = serviceContext({
      ...context,
      ...ids,
      store: { reads, auth: store.auth, rateLimits: store.rateLimits, state: store.state },
    });
    return servedKv(kvContext);
  };
  const service = serviceOf(tracked);
  const cancelled = new GrpcError('cancelled', 'the call was cancelled');
  let sent = 0;
  const call = {
    metadata: { get: () => undefined },
    signal: new AbortController().signal,
    send: () => ++sent < 3,
    writable: () => Promise.reject(cancelled),
  };
  const ended = service.handlers.rangeStream?.(ALL_KEYS, call as unknown as ServerStream<pb.RangeRequest, pb.RangeStreamResponse>);
  await assert.rejects(Promise.resolve(ended), cancelled);
  assert.deepEqual([sent, tracked.isOpen], [3, false]);

  const chunks: pb.RangeStreamResponse[] = [];
  const fastCall = { ...call, send: ({ message }: EncodedMessage) => chunks.push(pb.RangeStreamResponse.decode(message)) > 0 };
  const byModRevision = { ...ALL_KEYS, sortTarget: pb.SortTarget.MOD };
  await serviceOf(store.reads).handlers.rangeStream?.(
    byModRevision,
    fastCall as unknown as ServerStream<pb.RangeRequest, pb.RangeStreamResponse>,
  );
  const keys = chunks.map(({ rangeResponse }) => rangeResponse?.kvs.map(({ key }) => fromUtf8(key)) ?? []);
  assert.deepEqual(
    keys.flat(),
    Array.from({ length: 50 }, (_, i) => `k${i}`),
  );
  assert.ok(keys.length > 5 && keys.every((each) => each.join('').length <= 20));
});

test('RangeStream: under a memory limit, few streams read at once, and those that wait for their clients delay no other', async () => {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  await replicas.time.settle();
  const member = replicas.member(1);
  const disk = Promise.withResolvers<void>();
  let [started, sent] = [0, 0];
  function* chunks(): Generator {
    started++;
    yield disk.promise;
    yield [mvccpb.KeyValue.create({ key: utf8('k') })];
  }
  const store = {
    auth: member.store.auth,
    rateLimits: member.store.rateLimits,
    reads: { waitForRange: () => undefined, rangeChunks: () => ({ chunks: chunks() }) },
  };
  const { rangeStream } = servedKv(
    serviceContext({ ...member, store, auth: stubAuth(member), config: { memoryLimitBytes: 128 << 20 } }),
  ).handlers;
  const call = { ...anonymousCall, send: () => ++sent < 0, writable: () => Promise.withResolvers().promise };
  for (let i = 0; i < 100; i++) void rangeStream(ALL_KEYS, call as unknown as Parameters<typeof rangeStream>[1]);
  await replicas.time.settle();
  assert.ok(started > 0 && started < 20, `${started} streams are reading`);
  disk.resolve();
  await replicas.time.settle();
  assert.equal(sent, 100);
});

test('a lagging member serves linearizable reads only after it has caught up', async () => {
  const replicas = new Replicas(3, 3);
  for (const id of replicas.ids) await replicas.start(id);
  while (replicas.leader() === undefined) await replicas.time.advance(50);
  const leader = replicas.leader() as number;
  const lagging = replicas.ids.find((id) => id !== leader) as number;
  const key = utf8('k');
  const put = async (value: string): Promise<void> => {
    const done = replicas.member(leader).replica.propose({ kind: 'put', request: pb.PutRequest.create({ key, value: utf8(value) }) });
    await replicas.time.advance(200);
    await done;
  };
  await put('old');
  await replicas.catchUp(lagging);
  replicas.isolated.add(lagging);
  await put('new');

  const config = { maxRequestBytes: 1000, maxTxnOps: 128, quotaBytes: Infinity } as ServerConfig;
  const ids = { clusterId: clusterId(1n), memberId: memberId(1n) };
  const member = replicas.member(lagging);
  const context = serviceContext({ ...member, auth: stubAuth(member), config, logger: silentLogger, ...ids });
  const service = servedKv(context);
  const valueIn = (response: pb.RangeResponse | undefined): string => fromUtf8(response?.kvs[0]?.value ?? utf8('nothing'));
  const range = (serializable: boolean): pb.RangeRequest => pb.RangeRequest.create({ key, serializable });
  const txn = async (serializable: boolean, compare: readonly pb.Compare[], failure: readonly pb.RequestOp[]): Promise<string> => {
    const success: pb.RequestOp[] = [{ request: { case: 'requestRange', value: range(serializable) } }];
    const { responses } = await service.txn({ compare, success, failure }, anonymousCall);
    const [first] = responses;
    return first?.response?.case === 'responseRange' ? valueIn(first.response.value) : 'nothing';
  };
  const stream = async (serializable: boolean): Promise<string> => {
    const sent: pb.RangeStreamResponse[] = [];
    const call = { ...anonymousCall, send: ({ message }: EncodedMessage) => sent.push(pb.RangeStreamResponse.decode(message)) > 0 };
    await service.handlers.rangeStream?.(range(serializable), call as unknown as ServerStream<pb.RangeRequest, pb.RangeStreamResponse>);
    return valueIn(sent[0]?.rangeResponse);
  };
  const exists = { ...isCreatedAt(key, 0), result: pb.CompareResult.NOT_EQUAL };
  const write: pb.RequestOp = { request: { case: 'requestPut', value: pb.PutRequest.create({ key, value: utf8('written') }) } };
  const reads: readonly ((serializable: boolean) => Promise<string>)[] = [
    async (serializable) => valueIn(await service.range(range(serializable), anonymousCall)),
    stream,
    (serializable) => txn(serializable, [], []),
    (serializable) => txn(serializable, [exists], []),
  ];
  for (const read of reads) assert.equal(await read(true), 'old');
  const early: string[] = [];
  const pending = [...reads.map((read) => read(false)), txn(true, [exists], [write])];
  for (const result of pending) void result.then((value) => early.push(value));
  await replicas.time.advance(300);
  assert.deepEqual(early, []);
  replicas.isolated.clear();
  await replicas.time.advance(3000);
  assert.deepEqual(
    early,
    pending.map(() => 'new'),
  );
});

test('a put that waits for its token to be applied is not overwritten by a later put', async () => {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  await replicas.time.settle();
  const member = replicas.member(1);
  const changes: readonly AuthChange[] = [
    { method: 'userAdd', request: pb.AuthUserAddRequest.create({ name: 'root' }) },
    { method: 'userGrantRole', request: { user: 'root', role: 'root' } },
    { method: 'authEnable', request: {} },
  ];
  for (const request of changes) {
    const done = member.replica.propose({ kind: 'auth', request });
    await replicas.time.settle();
    await done;
  }
  const decode = (key: string): pb.PutRequest => readPut(pb.PutRequest.encode(pb.PutRequest.create({ key: utf8(key), value: utf8(key) })));
  let isKnown = false;
  const tokens = {
    ownerOf: () => (isKnown ? { name: 'root', revision: undefined, visitor: undefined } : undefined),
    isAhead: () => !isKnown,
  } as unknown as Tokens;
  const linearize = async (): Promise<void> => {
    isKnown = true;
    decode('other');
  };
  const replica = { isReady: true, linearize };
  const auth = { authenticator: new Authenticator({ auth: member.store.auth, tokens, acceptsCertificates: false, replica }) };
  const config = { maxRequestBytes: 1000, quotaBytes: Infinity } as ServerConfig;
  const context = serviceContext({ ...member, auth, config, clusterId: clusterId(1n), memberId: memberId(1n) });
  const service = servedKv(context);
  const call = { ...anonymousCall, metadata: { ...anonymousCall.metadata, get: () => 'letters.99' } } as unknown as ServerCall;
  const done = service.handlers.put?.(decode('own'), call);
  await replicas.time.advance(100);
  await done;
  const { steps } = member.store.reads.rangeSteps(ALL_KEYS);
  assert.deepEqual(
    runSteps(steps).kvs.map(({ key }) => fromUtf8(key)),
    ['own'],
  );
});
