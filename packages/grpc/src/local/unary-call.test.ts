// Tests which responses an in-process call passes without encoding them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Echo, echoRequest, echoResponse } from '../test-support/echo-service.ts';
import { createPair } from '../test-support/pair.ts';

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
