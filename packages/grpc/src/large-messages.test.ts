// Tests the features that bound the memory of large messages: chunked responses, and the budget for partially received
// requests.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { etcdserverpb as pb, mvccpb } from '@distrokv/proto';
import { GrpcError, ChunkedResponse } from './index.ts';
import { createPair, createLatch } from './test-support/pair.ts';
import { Echo, echoResponse, echoRequest } from './test-support/echo-service.ts';

const { unary } = Echo.methods;
const chunk = pb.RangeResponse.encode(pb.RangeResponse.create({ kvs: [mvccpb.KeyValue.create({ value: Buffer.alloc(100_000, 'v') })] }));

for (const isLocal of [false, true]) {
  test(`a chunked response arrives as one message, ${isLocal ? 'in process' : 'over a connection'}`, async (t) => {
    const write: ChunkedResponse['write'] = async (writer) => {
      writer.begin(100 * chunk.length);
      for (let i = 0; i < 100; i++) await writer.add(chunk);
    };
    const { channel, unexpected } = await createPair(t, { unary: () => new ChunkedResponse(write) }, { isLocal });
    const { kvs } = await channel.unary(unary, echoRequest(1));
    assert.deepEqual([kvs.length, kvs.at(-1)?.value.length, unexpected], [100, 100_000, []]);
  });
}

test('the writer of a chunked response gets backpressure and sees cancellation', async (t) => {
  const [blocked, ended] = [createLatch<number>(), createLatch<unknown>()];
  const write: ChunkedResponse['write'] = async (writer) => {
    writer.begin(10_000 * chunk.length);
    try {
      for (let i = 0; i < 10_000; i++) {
        const writable = writer.add(chunk);
        if (writable !== undefined) blocked.resolve(i);
        await writable;
      }
    } catch (error) {
      ended.resolve(error);
    }
  };
  const { channel } = await createPair(t, { unary: () => new ChunkedResponse(write) });
  const caller = new AbortController();
  const call = channel.unary(unary, echoRequest(1), { signal: caller.signal });
  assert.ok((await blocked.promise) < 100);
  caller.abort();
  await assert.rejects(call, { code: 'cancelled' });
  assert.equal(((await ended.promise) as GrpcError).code, 'cancelled');
});

test('a chunked response that fails or does not match its declared length fails the call', async (t) => {
  const writes: ChunkedResponse['write'][] = [
    () => Promise.reject(new GrpcError('out-of-range', 'failed before begin()')),
    async (writer) => {
      writer.begin(2 * chunk.length);
      return writer.add(chunk);
    },
    async (writer) => {
      writer.begin(chunk.length - 1);
      return writer.add(chunk);
    },
  ];
  const { channel, unexpected } = await createPair(t, {
    unary: ({ limit }) => new ChunkedResponse(writes[limit] as ChunkedResponse['write']),
  });
  await assert.rejects(channel.unary(unary, echoRequest(0)), { code: 'out-of-range' });
  for (const index of [1, 2]) await assert.rejects(channel.unary(unary, echoRequest(index)), GrpcError);
  assert.equal(unexpected.length, 2);
});

test('concurrent large requests over the budget are rejected, small ones never are, and the budget is released', async (t) => {
  const { channel, server } = await createPair(
    t,
    { unary: ({ key }) => echoResponse(key.length) },
    { server: { maxArrivingBytes: 1 << 20 } },
  );
  const send = (bytes: number): Promise<number | string> =>
    channel.unary(unary, pb.RangeRequest.create({ key: Buffer.alloc(bytes) })).then(
      ({ count }) => count,
      (error: GrpcError) => error.code,
    );
  for (let round = 0; round < 3; round++) {
    const [large, small] = [Array.from({ length: 20 }, () => send(900_000)), Array.from({ length: 20 }, () => send(40_000))];
    const outcomes = new Set(await Promise.all(large));
    outcomes.delete(900_000);
    assert.deepEqual(outcomes, new Set(['resource-exhausted']));
    assert.deepEqual(new Set(await Promise.all(small)), new Set([40_000]));
    assert.equal(await send(3 << 20), 3 << 20, 'a single request is always admitted');
    assert.equal(server.arrivingBytes, 0);
  }
});
