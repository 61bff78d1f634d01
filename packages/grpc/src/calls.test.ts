// Tests all four kinds of call and every way in which they can end, over a connection and without one.
import assert from 'node:assert/strict';
import { type TestContext, test as testOnce } from 'node:test';
import { mvccpb } from '@distrokv/proto';
import { GrpcError } from './index.ts';
import { type Pair, toArray, createPair as createAnyPair, createLatch } from './test-support/pair.ts';
import { echoResponse, echoRequest, Echo } from './test-support/echo-service.ts';
import type { StatusName } from './status.ts';

const { unary, collect, spread, chat, missing } = Echo.methods;

const kv = mvccpb.KeyValue.create({ key: new Uint8Array(9), value: new Uint8Array(100_000) });
/** A response of 100 kB. */
const large = { ...echoResponse(0), kvs: [kv] };

let isLocal = false;

function test(name: string, run: (t: TestContext) => Promise<void>): void {
  for (const transport of ['over a connection', 'in process'])
    testOnce(`${name}; ${transport}`, (t) => {
      isLocal = transport === 'in process';
      return run(t);
    });
}

function createPair(...[t, handlers, options]: Parameters<typeof createAnyPair>): Promise<Pair> {
  return createAnyPair(t, handlers, { isLocal, ...options });
}

function failsWith(code: StatusName, message: RegExp): (error: unknown) => boolean {
  return (error) => {
    assert.ok(error instanceof GrpcError, String(error));
    assert.equal(error.code, code, error.message);
    assert.match(error.message, message);
    return true;
  };
}

test('a unary call works with synchronous and asynchronous handlers', async (t) => {
  const { channel } = await createPair(t, {
    unary: (request) => (request.limit === 1 ? echoResponse(1) : Promise.resolve(echoResponse(request.limit))),
  });
  assert.deepEqual(await channel.unary(unary, echoRequest(1)), echoResponse(1));
  assert.deepEqual(await channel.unary(unary, echoRequest(2)), echoResponse(2));
});

test('calls beyond the concurrent stream limit are queued until others end', async (t) => {
  const { channel } = await createPair(t, { unary: (request) => Promise.resolve(echoResponse(request.limit)) });
  const responses = await Promise.all(Array.from({ length: 3000 }, (_, n) => channel.unary(unary, echoRequest(n))));
  assert.deepEqual(
    responses,
    Array.from({ length: 3000 }, (_, n) => echoResponse(n)),
  );
});

test('a client-streaming call gets its response after the client half-closes', async (t) => {
  const { channel } = await createPair(t, {
    collect: async (call) => echoResponse((await toArray(call.requests)).reduce((sum, { limit }) => sum + limit, 0)),
  });
  const call = channel.stream(collect);
  for (const n of [1, 2, 3]) call.send(echoRequest(n));
  call.finish();
  assert.deepEqual(await toArray(call.responses), [echoResponse(6)]);
});

test('a server-streaming call delivers its responses in order and ends', async (t) => {
  const { channel } = await createPair(t, {
    async spread(request, call) {
      for (let n = 0; n < request.limit; n++) if (!call.send(echoResponse(n))) await call.writable();
    },
  });
  const call = channel.stream(spread);
  call.send(echoRequest(1000));
  call.finish();
  const counts = (await toArray(call.responses)).map(({ count }) => count);
  assert.deepEqual(counts, [...Array(1000).keys()]);
});

test('a server-streaming call without a request is rejected', async (t) => {
  const { channel } = await createPair(t, { spread: async () => assert.fail('the handler must not be called') });
  const call = channel.stream(spread);
  call.finish();
  await assert.rejects(toArray(call.responses), failsWith('unimplemented', /expects exactly one request message, but received none/));
});

test('a bidirectional call exchanges messages in both directions', async (t) => {
  const { channel } = await createPair(t, {
    async chat(call) {
      for await (const { limit } of call.requests) call.send(echoResponse(limit * 2));
    },
  });
  const call = channel.stream(chat);
  const responses = call.responses[Symbol.asyncIterator]();
  for (const n of [1, 2, 3]) {
    call.send(echoRequest(n));
    assert.deepEqual((await responses.next()).value, echoResponse(n * 2));
  }
  call.finish();
  assert.equal((await responses.next()).done, true);
});

test('the status code and message that a handler throws reach the client', async (t) => {
  const text = 'etcdserver: ключ → "100%" 😀\nnext line';
  const { channel, unexpected } = await createPair(t, {
    unary: () => {
      throw new GrpcError('out-of-range', text);
    },
    async spread(_request, call) {
      call.send(echoResponse(1));
      throw new GrpcError('data-loss', text);
    },
  });
  await assert.rejects(channel.unary(unary, echoRequest(1)), { name: 'GrpcError', code: 'out-of-range', message: text });
  const call = channel.stream(spread);
  call.send(echoRequest(1));
  const responses = call.responses[Symbol.asyncIterator]();
  assert.deepEqual((await responses.next()).value, echoResponse(1));
  await assert.rejects(responses.next(), { code: 'data-loss', message: text });
  assert.deepEqual(unexpected, []);
});

test('an oversized or ill-formed status message is truncated and sanitized', async (t) => {
  const { channel } = await createPair(t, {
    unary: () => {
      throw new GrpcError('aborted', `\ud800${'x'.repeat(100_000)}`);
    },
  });
  await assert.rejects(channel.unary(unary, echoRequest(1)), failsWith('aborted', /^\ufffdx{4095}$/));
});

test('any other exception from a handler becomes `unknown` and is reported', async (t) => {
  const { channel, unexpected } = await createPair(t, {
    unary: async () => {
      throw new RangeError('a bug');
    },
    chat: async () => {
      throw new RangeError('another');
    },
  });
  await assert.rejects(channel.unary(unary, echoRequest(1)), failsWith('unknown', /^a bug$/));
  await assert.rejects(toArray(channel.stream(chat).responses), failsWith('unknown', /^another$/));
  assert.deepEqual(unexpected.map(String), ['RangeError: a bug', 'RangeError: another']);
});

test('a method without a handler is unimplemented', async (t) => {
  const { channel } = await createPair(t, { unary: () => echoResponse(1) });
  await assert.rejects(channel.unary(missing, echoRequest(1)), failsWith('unimplemented', /Missing/));
});

test('a deadline ends the call on both sides', async (t) => {
  const aborted = createLatch<unknown>();
  const { channel } = await createPair(t, {
    unary: (request, call) =>
      request.limit === 0
        ? echoResponse(0)
        : new Promise((_resolve, reject) => {
            call.signal.addEventListener('abort', () => {
              aborted.resolve(call.signal.reason);
              reject(call.signal.reason as GrpcError);
            });
          }),
  });
  // Connect first, so that the next call is sent in the iteration that starts it. The server then receives it, however
  // late the deadline timer fires.
  await channel.unary(unary, echoRequest(0));
  await assert.rejects(channel.unary(unary, echoRequest(1), { timeoutMs: 50 }), failsWith('deadline-exceeded', /./));
  assert.ok(failsWith('cancelled', /cancelled/)(await aborted.promise));
});

test('cancellation wakes a handler that waits to read or to write', async (t) => {
  const [started, reading, writing] = [createLatch(), createLatch<unknown>(), createLatch<unknown>()];
  const { channel } = await createPair(t, {
    async chat(call) {
      started.resolve();
      // This is more than the connection buffers for a client that does not read.
      for (let n = 0; n < 100; n++) call.send(large);
      call.writable().catch(writing.resolve);
      await toArray(call.requests).catch(reading.resolve);
      assert.equal(call.send(echoResponse(2)), false);
      throw new GrpcError('cancelled', 'gone');
    },
  });
  const call = channel.stream(chat);
  await started.promise;
  call.cancel();
  await assert.rejects(toArray(call.responses), failsWith('cancelled', /./));
  assert.ok(failsWith('cancelled', /./)(await reading.promise));
  assert.ok(failsWith('cancelled', /./)(await writing.promise));
  await assert.rejects(call.writable(), failsWith('cancelled', /./));
  assert.equal(call.send(echoRequest(1)), false);
});

test('a cancelled client stream is not mistaken for a completed one', async (t) => {
  const [started, outcome] = [createLatch(), createLatch<unknown>()];
  const { channel } = await createPair(t, {
    async collect(call) {
      await call.requests[Symbol.asyncIterator]().next();
      started.resolve();
      await toArray(call.requests).then(outcome.resolve, outcome.resolve);
      return echoResponse(1);
    },
  });
  const call = channel.stream(collect);
  call.send(echoRequest(1));
  await started.promise;
  call.cancel();
  assert.ok(failsWith('cancelled', /./)(await outcome.promise));
});

test("the caller's signal cancels a call before it starts and while it is in flight", async (t) => {
  const [started, cancelled] = [createLatch(), createLatch()];
  const { channel } = await createPair(t, {
    unary: (_request, call) => {
      started.resolve();
      return new Promise((_resolve, reject) => {
        call.signal.addEventListener('abort', () => {
          cancelled.resolve();
          reject(call.signal.reason as GrpcError);
        });
      });
    },
  });
  await assert.rejects(channel.unary(unary, echoRequest(1), { signal: AbortSignal.abort() }), failsWith('cancelled', /./));
  const controller = new AbortController();
  const call = channel.unary(unary, echoRequest(1), { signal: controller.signal });
  await started.promise;
  controller.abort();
  await assert.rejects(call, failsWith('cancelled', /./));
  await cancelled.promise;
});

test("the handler's signal is not aborted after a successful call", async (t) => {
  const seen = createLatch<AbortSignal>();
  const { channel } = await createPair(t, {
    unary: (_request, call) => {
      seen.resolve(call.signal);
      return echoResponse(1);
    },
  });
  await channel.unary(unary, echoRequest(1));
  await channel.unary(unary, echoRequest(1));
  assert.equal((await seen.promise).aborted, false);
});

test('requests arrive intact with zero-copy sends (sendsLasting)', async (t) => {
  const { channel } = await createPair(t, {
    async collect(call) {
      const keys = (await toArray(call.requests)).map(({ key }) => key);
      assert.ok(keys.every((key, i) => key.every((byte) => byte === i)));
      return echoResponse(keys.reduce((sum, { length }) => sum + length, 0));
    },
  });
  const call = channel.stream(collect, { sendsLasting: true });
  const lengths = [10, 100_000, 2_000_000, 0, 70_000];
  for (const [i, length] of lengths.entries())
    if (!call.send({ ...echoRequest(i), key: new Uint8Array(length).fill(i) })) await call.writable();
  call.finish();
  assert.deepEqual(await toArray(call.responses), [echoResponse(2_170_010)]);
});

test('streams that nobody reads block no other call, and each holds only its own window', async (t) => {
  const sent: number[] = [];
  let onBlocked = (): void => {};
  const { channel } = await createPair(t, {
    unary: ({ limit }) => ({ ...large, count: limit }),
    async spread({ limit: index }, call) {
      for (let n = 1; n <= 100; n++) {
        sent[index] = n;
        if (call.send(large)) continue;
        onBlocked();
        await call.writable();
      }
    },
  });
  // Together, their windows exceed the connection's.
  const unread = [];
  for (let i = 0; i < 8; i++) {
    const call = channel.stream(spread);
    call.send(echoRequest(i));
    call.finish();
    unread.push(call);
    await new Promise<void>((resolve) => (onBlocked = resolve));
  }
  for (let i = 0; i < 50; i++) assert.equal((await channel.unary(unary, echoRequest(i), { timeoutMs: 60_000 })).count, i);
  assert.ok(Math.max(...sent) < 30, `the handlers sent ${sent.join(', ')} messages of 100 kB without being read`);
  for (const call of unread) assert.equal((await toArray(call.responses)).length, 100);
});

test('a handler gets backpressure from a slow client', async (t) => {
  const [full, drained] = [createLatch<number>(), createLatch()];
  const { channel } = await createPair(t, {
    async spread(_request, call) {
      let sent = 1;
      while (call.send(large)) {
        if (++sent % 8 === 0) await call.writable();
      }
      full.resolve(sent);
      await call.writable();
      drained.resolve();
    },
  });
  const call = channel.stream(spread);
  call.send(echoRequest(1));
  call.finish();
  const sent = await full.promise;
  assert.ok(sent >= 11 && sent < 100, `${sent} messages of 100 kB were sent without being read`);
  assert.equal((await toArray(call.responses)).length, sent);
  await drained.promise;
});

test('a client gets backpressure from a slow handler', async (t) => {
  const proceed = createLatch();
  const { channel } = await createPair(t, {
    async collect(call) {
      await proceed.promise;
      return echoResponse((await toArray(call.requests)).length);
    },
  });
  const call = channel.stream(collect);
  let sent = 0;
  const request = { ...echoRequest(1), key: new Uint8Array(100_000) };
  while (call.send(request)) sent++;
  assert.ok(sent < 11, `${sent} messages of 100 kB were accepted without backpressure`);
  const writable = call.writable();
  proceed.resolve();
  await writable;
  call.finish();
  assert.equal(call.send(request), false);
  assert.deepEqual(await toArray(call.responses), [echoResponse(sent + 1)]);
});

test('an oversized request is rejected with its size and the limit, and the connection stays usable', async (t) => {
  const { channel } = await createPair(t, { unary: () => echoResponse(1) }, { server: { maxReceiveBytes: 1000 } });
  const tooLarge = { ...echoRequest(1), key: new Uint8Array(2000) };
  await assert.rejects(
    channel.unary(unary, tooLarge),
    failsWith('resource-exhausted', /eceived message larger than max \(2005 vs\.? 1000\)/),
  );
  assert.deepEqual(await channel.unary(unary, echoRequest(1)), echoResponse(1));
});

testOnce('the client rejects an oversized response', async (t) => {
  const { channel } = await createAnyPair(t, { unary: () => large }, { channel: { maxReceiveBytes: 1000 } });
  await assert.rejects(channel.unary(unary, echoRequest(1)), failsWith('resource-exhausted', /larger than max/));
});

test('text and binary metadata reach the handler', async (t) => {
  const { channel } = await createPair(t, {
    unary: (_request, call) => {
      assert.equal(call.metadata.get('token'), 'abc.1');
      assert.equal(call.metadata.getBinary('token'), undefined);
      assert.deepEqual([...(call.metadata.getBinary('trace-bin') as Uint8Array)], [0, 255, 7]);
      assert.equal(call.metadata.get('trace-bin'), undefined);
      assert.equal(call.metadata.get('absent'), undefined);
      const names = [...call.metadata.entries()].map(([name]) => name);
      assert.ok(names.includes('token') && names.includes('trace-bin'));
      assert.equal(call.path, '/test.Echo/Unary');
      assert.match(call.peer, /^127\.0\.0\.1:\d+$/);
      return echoResponse(1);
    },
  });
  await channel.unary(unary, echoRequest(1), { metadata: { token: 'abc.1', 'trace-bin': Uint8Array.of(0, 255, 7) } });
});

test('metadata that is not valid in a header is rejected', async (t) => {
  const { channel } = await createPair(t, { unary: () => echoResponse(1) });
  for (const metadata of [{ 'bad name': 'x' }, { token: 'line\nbreak' }, { 'x-bin': 'text' }]) {
    await assert.rejects(channel.unary(unary, echoRequest(1), { metadata }), failsWith('invalid-argument', /./));
    assert.throws(() => channel.stream(chat, { metadata }), failsWith('invalid-argument', /./));
  }
});

test('a response that is not valid protobuf fails unary and streaming calls', async (t) => {
  const broken = { ...unary, response: { ...unary.response, decode: () => assert.fail('bad bytes') } };
  const { channel } = await createPair(t, {
    unary: () => echoResponse(1),
    chat: async (call) => void call.send(echoResponse(1)),
  });
  await assert.rejects(channel.unary(broken, echoRequest(1)), failsWith('internal', /failed to unmarshal/));
  await assert.rejects(
    toArray(channel.stream({ ...broken, path: chat.path, kind: 'bidi-stream' }).responses),
    failsWith('internal', /failed to unmarshal/),
  );
});
