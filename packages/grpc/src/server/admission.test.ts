// Tests the hooks with which a server's owner limits its clients: budgets for arriving requests.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, constants } from 'node:http2';
import { test } from 'node:test';
import { mvccpb } from '@distrokv/proto';
import { GrpcError } from '../status.ts';
import { Echo, echoRequest, echoResponse } from '../test-support/echo-service.ts';
import { createPair } from '../test-support/pair.ts';
import type { ServerCall } from '../types/handler.ts';

const KEY = new Uint8Array(1 << 20).fill(7);
const LARGE = { ...echoRequest(0), key: KEY };

test('an arriving request is judged by its declared size, at its first piece', async (t) => {
  const { channel, server } = await createPair(t, { unary: () => echoResponse(0) });
  const events: (number | 'released')[] = [];
  server.budgetArrivingRequests(() => ({
    expect(bytes) {
      events.push(bytes);
      throw new GrpcError('resource-exhausted', 'too large');
    },
    release: () => void events.push('released'),
  }));
  await assert.rejects(channel.unary(Echo.methods.unary, LARGE), { code: 'resource-exhausted' });
  assert.deepEqual(events, [Echo.methods.unary.request.encode(LARGE).length, 'released']);
});

test('each large message of a stream draws on the budget until the handler has it, and a refusal ends the call', async (t) => {
  const { channel, server } = await createPair(t, {
    async chat(call) {
      for await (const _ of call.requests) call.send(echoResponse(0));
    },
  });
  let [budgets, released] = [0, 0];
  server.budgetArrivingRequests(() => {
    const isRefused = ++budgets === 3;
    return {
      expect() {
        if (isRefused) throw new GrpcError('resource-exhausted', 'too large');
      },
      release: () => void released++,
    };
  });
  const stream = channel.stream(Echo.methods.chat);
  const responses = stream.responses[Symbol.asyncIterator]();
  const ask = (request: ReturnType<typeof echoRequest>): Promise<unknown> => {
    stream.send(request);
    return responses.next();
  };
  for (const request of [LARGE, echoRequest(0), LARGE]) await ask(request);
  assert.deepEqual([budgets, released], [2, 2]);
  await assert.rejects(ask(LARGE), { code: 'resource-exhausted' });
  assert.equal(released, 3);
});

test('the progress of a call shows whether its client reads, and a reset discards an unread response', async (t) => {
  const calls: ServerCall[] = [];
  const large = { ...echoResponse(0), kvs: [mvccpb.KeyValue.create({ value: KEY })] };
  const { port } = await createPair(t, {
    unary: (_request, call) => {
      calls.push(call);
      return large;
    },
  });
  const session = connect(`http://127.0.0.1:${port}`);
  t.after(() => session.destroy());
  const stream = session.request({ ':method': 'POST', ':path': Echo.methods.unary.path, 'content-type': 'application/grpc' });
  stream.end(Buffer.alloc(5));
  await once(stream, 'response');
  const call = calls[0] as Required<ServerCall>;
  const { progress, unsentBytes } = call;
  assert.ok(unsentBytes > KEY.length / 2);
  for (let read = 0; read < KEY.length / 4; read += (stream.read() as Buffer | null)?.length ?? 0) await once(stream, 'readable');
  assert.notEqual(call.progress, progress);
  const failed = once(stream, 'error');
  call.reset();
  stream.resume();
  assert.equal(call.unsentBytes, 0);
  await failed;
  assert.equal(stream.rstCode, constants.NGHTTP2_INTERNAL_ERROR);
});
