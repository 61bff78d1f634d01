// Tests startup, shutdown and reconnection of servers and channels.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { createServer as createTcpServer, type AddressInfo } from 'node:net';
import { test } from 'node:test';
import { type Env, MemoryNetwork, SimulatedTime, createMemoryEnv } from '@distrokv/env';
import { createChannel, createServer, GrpcError } from './index.ts';
import type { UnaryHandler } from './types/handler.ts';
import { mvccpb, type etcdserverpb as pb } from '@distrokv/proto';
import { toArray, createPair, createLatch } from './test-support/pair.ts';
import { echoResponse, echoRequest, Echo } from './test-support/echo-service.ts';
import { frame, preface, requestTo } from './test-support/raw-frames.ts';

const { unary, chat } = Echo.methods;

test('listening on a port in use fails with an error that names the address', async (t) => {
  const other = createTcpServer();
  await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
  t.after(() => other.close());
  const { port } = other.address() as AddressInfo;
  const server = createServer();
  for (const host of ['127.0.0.1', 'localhost']) {
    await assert.rejects(server.listen({ host, port }), {
      code: 'unavailable',
      message: `cannot listen on ${host}:${port}: address already in use`,
    });
  }
  const { port: free } = await server.listen({ host: '127.0.0.1', port: 0 });
  assert.notEqual(free, port);
  await server.close({ graceMs: 0 });
});

test('listening on a non-local address fails', async () => {
  const server = createServer();
  await assert.rejects(server.listen({ host: '203.0.113.1', port: 0 }), {
    code: 'unavailable',
    message: /203\.0\.113\.1:0: address not available on this host/,
  });
  await server.close();
  await assert.rejects(server.listen({ host: '127.0.0.1', port: 0 }), { code: 'failed-precondition' });
});

test('a server listens on several addresses', async (t) => {
  const { server, port } = await createPair(t, { unary: () => echoResponse(7) });
  const second = await server.listen({ host: 'localhost', port: 0 });
  assert.notEqual(second.port, port);
  const channel = createChannel(`127.0.0.1:${second.port}`);
  t.after(() => channel.close());
  assert.deepEqual(await channel.unary(unary, echoRequest(1)), echoResponse(7));
});

test('without a server a call fails fast with `unavailable`, and a waitForReady call succeeds once the server is up', async (t) => {
  const first = await createPair(t, { unary: () => echoResponse(1) });
  await first.channel.unary(unary, echoRequest(1));
  await first.server.close({ graceMs: 0 });
  await assert.rejects(first.channel.unary(unary, echoRequest(1)), { code: 'unavailable' });

  const waiting = first.channel.unary(unary, echoRequest(1), { waitForReady: true });
  const second = createServer();
  second.addService(Echo, { unary: () => echoResponse(2) });
  await second.listen({ host: '127.0.0.1', port: first.port });
  t.after(() => second.close({ graceMs: 0 }));
  assert.deepEqual(await waiting, echoResponse(2));
});

test('a fail-fast call rejects in a later event-loop iteration, so that a retry loop cannot starve the loop', async (t) => {
  const { server, channel } = await createPair(t, { unary: () => echoResponse(1) });
  await server.close({ graceMs: 0 });
  await assert.rejects(channel.unary(unary, echoRequest(1)), { code: 'unavailable' });
  for (const fails of [() => channel.unary(unary, echoRequest(1)), () => channel.ready()]) {
    const order: string[] = [];
    setImmediate(() => order.push('turn'));
    await fails().catch(() => order.push('failed'));
    assert.deepEqual(order, ['turn', 'failed']);
  }
});

test('a graceful shutdown rejects new calls and waits for those in flight', async (t) => {
  const [started, finish] = [createLatch(), createLatch()];
  const { server, channel, port } = await createPair(t, {
    unary: async () => {
      started.resolve();
      await finish.promise;
      return echoResponse(1);
    },
  });
  const slow = channel.unary(unary, echoRequest(1));
  await started.promise;
  const closed = server.close({ graceMs: 60_000 });
  assert.equal(server.close(), closed);
  const late = createChannel(`127.0.0.1:${port}`);
  t.after(() => late.close());
  await assert.rejects(late.unary(unary, echoRequest(1)), { code: 'unavailable' });
  finish.resolve();
  assert.deepEqual(await slow, echoResponse(1));
  await closed;
});

test('a shutdown waits briefly for a stalled client, and for the whole grace period only for a call', async () => {
  const time = new SimulatedTime();
  const network = new MemoryNetwork({ timers: time.timers, seed: 1, minDelayMs: 1, maxDelayMs: 2 });
  const env = (host: string): Env => createMemoryEnv({ seed: 1, time, network, host });
  const server = createServer({ env: env('server') });
  server.addService(Echo, { unary: ({ limit }) => time.timers.sleep(limit).then(() => echoResponse(limit)) });
  await server.listen({ host: 'server', port: 1 });
  const [stalled] = await Promise.all([env('stalled').net.connect({ host: 'server', port: 1 }), time.advance(10)]);
  stalled.open({ onData: () => {}, onDrain: () => {}, onEnd: () => {}, onClose: () => {} });
  stalled.write(preface);
  const channel = createChannel('server:1', { env: env('client') });
  const call = channel.unary(unary, echoRequest(1500));
  await time.advance(100);
  const closedAtMs = server.close({ graceMs: 5000 }).then(() => time.monotonicMs());
  await time.advance(6000);
  assert.deepEqual(await call, echoResponse(1500));
  assert.ok((await closedAtMs) < 2000, `closed after ${await closedAtMs} ms`);
  channel.close();
});

test('a shutdown gives a response on a slow link the whole grace period', async () => {
  const time = new SimulatedTime();
  const network = new MemoryNetwork({ timers: time.timers, seed: 1, minDelayMs: 1, maxDelayMs: 2 });
  const env = (host: string): Env => createMemoryEnv({ seed: 1, time, network, host });
  const server = createServer({ env: env('server') });
  server.addService(Echo, { unary: () => ({ ...echoResponse(1), kvs: [mvccpb.KeyValue.create({ value: new Uint8Array(65_000) })] }) });
  await server.listen({ host: 'server', port: 1 });
  // It stands for a client whose response, and the GOAWAY behind it, are still in the server's kernel.
  const [client] = await Promise.all([env('client').net.connect({ host: 'server', port: 1 }), time.advance(10)]);
  client.open({ onData: () => {}, onDrain: () => {}, onEnd: () => {}, onClose: () => {} });
  client.write(Buffer.concat([preface, frame(1, 4, 1, requestTo(unary.path)), frame(0, 1, 1, Buffer.alloc(5))]));
  await time.advance(10);
  const closedAtMs = server.close({ graceMs: 1800 }).then(() => time.monotonicMs());
  await time.advance(3000);
  assert.ok((await closedAtMs) >= 1800, `closed after ${await closedAtMs} ms`);
});

test('shutdown cancels calls that outlast the grace period and aborts their signals', async (t) => {
  const aborted = createLatch();
  const { server, channel } = await createPair(t, {
    chat: async (call) => {
      call.send(echoResponse(1));
      call.signal.addEventListener('abort', () => aborted.resolve());
      await toArray(call.requests);
    },
  });
  const responses = channel.stream(chat).responses[Symbol.asyncIterator]();
  await responses.next();
  const closed = server.close({ graceMs: 20 });
  await assert.rejects(responses.next(), GrpcError);
  await aborted.promise;
  await closed;
});

test('closing a channel cancels its calls and rejects new ones', async (t) => {
  const started = createLatch();
  const { channel } = await createPair(t, {
    unary: () => {
      started.resolve();
      return new Promise(() => undefined);
    },
    chat: async (call) => void (await toArray(call.requests)),
  });
  const call = channel.unary(unary, echoRequest(1));
  const stream = channel.stream(chat);
  await started.promise;
  channel.close();
  await assert.rejects(call, { code: 'cancelled' });
  await assert.rejects(toArray(stream.responses), { code: 'cancelled' });
  await assert.rejects(channel.unary(unary, echoRequest(1)), { code: 'unavailable', message: /channel to 127\.0\.0\.1:\d+ is closed/ });
});

test('the channel transparently replaces a connection that has run out of stream ids', async (t) => {
  const peers = new Set<string>();
  const handler: UnaryHandler<pb.RangeRequest, pb.RangeResponse> = ({ limit }, { peer }) => {
    peers.add(peer);
    return echoResponse(limit);
  };
  const { channel } = await createPair(t, { unary: handler }, { channel: { http2: { firstStreamId: 0x7fff_fffb } } });
  const calls = Array.from({ length: 7 }, (_, i) => channel.unary(Echo.methods.unary, echoRequest(i)));
  assert.deepEqual(
    (await Promise.all(calls)).map(({ count }) => count),
    [0, 1, 2, 3, 4, 5, 6],
  );
  for (let i = 0; i < 4; i++) assert.deepEqual(await channel.unary(Echo.methods.unary, echoRequest(i)), echoResponse(i));
  assert.ok(peers.size >= 4, `${peers.size} connections, at three calls per connection`);
});

test('a held connection is answered at once if its client sends a request without waiting', async (t) => {
  const server = createServer({ onHttp2: (exchange) => exchange.respond([':status', '204'], true) });
  server.holdConnections(() => new Promise(() => {}));
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
  const [channel, session] = [createChannel(`127.0.0.1:${port}`), connectHttp2(`http://127.0.0.1:${port}`)];
  t.after(() => {
    channel.close();
    session.destroy();
    return server.close({ graceMs: 0 });
  });
  channel.ready().catch(() => undefined);
  const [headers] = (await once(session.request({ ':path': '/livez' }), 'response')) as [Record<string, unknown>];
  assert.deepEqual([headers[':status'], channel.isReady], [204, false]);
});

test('a call of a sequence is not sent on another connection than the first, where it could overtake that', async (t) => {
  let served = 0;
  const { channel, port } = await createPair(t, { unary: () => echoResponse(++served) });
  const other = createChannel(`127.0.0.1:${port}`, { connectTimeoutMs: 60_000 });
  t.after(() => other.close());
  const options = { timeoutMs: 60_000, sequence: {} };
  await channel.unary(Echo.methods.unary, echoRequest(1), options);
  await assert.rejects(other.unary(Echo.methods.unary, echoRequest(1), options), { code: 'unavailable', neverSent: true });
  assert.equal(served, 1);
});
