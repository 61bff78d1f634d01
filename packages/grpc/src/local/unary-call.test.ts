// Tests which responses an in-process call passes without encoding them, and the direct way of a call without options.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcError } from '../status.ts';
import { Echo, echoRequest, echoResponse } from '../test-support/echo-service.ts';
import { createPair } from '../test-support/pair.ts';
import type { Handlers } from '../types/handler.ts';

test('only a response that was handed over reaches a caller in the same process as the same object', async (t) => {
  const [given, kept] = [echoResponse(1), echoResponse(2)];
  for (const isLocal of [true, false]) {
    const { channel } = await createPair(
      t,
      {
        unary({ limit }, call) {
          call.handOver?.(given, 2);
          return limit === 1 ? given : kept;
        },
      },
      { isLocal },
    );
    const call = (limit: number): Promise<unknown> => channel.unary(Echo.methods.unary, echoRequest(limit));
    const responses = [await call(1), await call(2)];
    assert.deepEqual(responses, [given, kept]);
    assert.deepEqual([responses[0] === given, responses[1] === kept], [isLocal, false]);
  }
});

test('a call without options is counted like any other, and closing the channel cancels it on both sides', async (t) => {
  const counted = [];
  for (const options of [undefined, {}]) {
    let signal: AbortSignal | undefined;
    const unary: Handlers<typeof Echo>['unary'] = ({ limit }, call) => {
      if (limit === 2) throw new GrpcError('not-found', 'no such thing');
      if (limit === 1) return echoResponse(1);
      ({ signal } = call);
      return new Promise(() => undefined);
    };
    const { channel, server } = await createPair(t, { unary }, { isLocal: true });
    const call = (limit: number): Promise<unknown> => channel.unary(Echo.methods.unary, echoRequest(limit), options);
    await call(1);
    await assert.rejects(call(2), { code: 'not-found', message: 'no such thing' });
    const waiting = call(3);
    channel.close();
    await assert.rejects(waiting, { code: 'cancelled', message: 'the channel was closed' });
    assert.equal(signal?.aborted, true);
    await assert.rejects(call(1), { code: 'unavailable', neverSent: true });
    counted.push([...server.counts.methods]);
  }
  assert.deepEqual(counted[0], counted[1]);
});
