// The life of an HTTP/1.1 connection: idle, streaming, pipelined and half closed.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { createMemoryEnv, silentLogger } from '@distrokv/env';
import type { LocalServer } from '@distrokv/grpc';
import { Gateway } from './gateway/gateway.ts';
import { canLastIndefinitely, routes } from './gateway/routes.ts';
import { HttpServer } from './http-server.ts';
import { text } from '../common/network/http-responses.ts';

async function connect() {
  const env = createMemoryEnv({ seed: 1 });
  const http = new HttpServer(env.timers, silentLogger);
  async function* quietStream(): AsyncGenerator<string> {
    yield 'begun';
    await new Promise(() => {});
  }
  const served: string[] = [];
  const lock = Promise.withResolvers<void>();
  http.add(async (request) => {
    served.push(request.path);
    if (request.path === '/lock') request.abortOnHalfClose?.();
    if (request.path === '/lock') await lock.promise;
    if (request.path === '/slow') await env.timers.sleep(1000);
    if (request.path === '/large') return text(200, `${'x'.repeat(200_000)}the end`);
    return request.path === '/watch' ? { status: 200, body: quietStream() } : text(200, 'ok');
  });
  // Only a server with a gateway handles upgrades. No request here reaches it.
  http.addGateway(new Gateway({} as LocalServer, env));
  const { port } = await env.net.listen({ host: 'localhost', port: 0 }, (socket) => http.accept(socket, new Uint8Array(0)));
  const socket = await env.net.connect({ host: 'localhost', port });
  const client = {
    isOpen: true,
    received: '',
    /** Sends a request, then advances simulated time by `thenMs`. */
    async get(path: string, thenMs: number, headers = ''): Promise<void> {
      socket.write(utf8(`GET ${path} HTTP/1.1\r\nHost: member\r\n${headers}\r\n`));
      await env.time.advance(thenMs);
    },
    time: env.time,
    socket,
    served,
    unlock: lock.resolve,
    [Symbol.asyncDispose]: () => http.close(0),
  };
  socket.open({
    onData: (bytes) => (client.received += fromUtf8(bytes)),
    onDrain: () => {},
    onEnd: () => {},
    onClose: () => (client.isOpen = false),
  });
  return client;
}

test('a connection is closed a minute after its last response', async () => {
  await using client = await connect();
  for (let i = 0; i < 3; i++) await client.get('/health', 55_000);
  assert.deepEqual([client.isOpen, client.received.match(/200 OK/g)?.length], [true, 3]);
  await client.time.advance(10_000);
  assert.equal(client.isOpen, false);
});

test('a quiet streaming response keeps its connection', async () => {
  await using client = await connect();
  await client.get('/health', 1000);
  await client.get('/watch', 600_000);
  assert.deepEqual([client.isOpen, client.received.includes('begun')], [true, true]);
});

test('a connection that the server has ended is released even if the client never closes it', async () => {
  await using client = await connect();
  await client.get('/health', 65_000, 'Connection: close\r\n');
  assert.deepEqual([client.isOpen, client.received.includes('200 OK')], [false, true]);
});

test('a pipelined stream that offers an upgrade keeps its connection', async () => {
  await using client = await connect();
  await client.get('/slow', 0);
  await client.get('/watch', 600_000, 'Connection: Upgrade\r\nUpgrade: h2c\r\n');
  assert.deepEqual([client.isOpen, client.received.includes('begun')], [true, true]);
});

test('the server stops reading behind a request that waits, and then serves all in order', async () => {
  await using client = await connect();
  await client.get('/lock', 10);
  const paths: string[] = [];
  for (let isWritable = true; isWritable; await client.time.advance(10)) {
    assert.ok(paths.length < 1000, 'the server keeps reading');
    const path = `/${paths.length}`;
    paths.push(path);
    isWritable = client.socket.write(utf8(`GET ${path} HTTP/1.1\r\nHost: member\r\nPadding: ${'x'.repeat(30_000)}\r\n\r\n`));
  }
  client.unlock();
  await client.time.advance(10_000);
  assert.deepEqual(client.served, ['/lock', ...paths]);
  assert.equal(client.received.match(/200 OK/g)?.length, paths.length + 1);
});

test('a client that has closed its sending side gets all its responses', async () => {
  await using client = await connect();
  for (const path of ['/slow', '/slow', '/large']) await client.get(path, 0);
  client.socket.end();
  await client.time.advance(5000);
  assert.deepEqual([client.isOpen, client.received.match(/200 OK/g)?.length], [false, 3]);
  assert.match(client.received, /the end\s*$/);
});

test('a wait ends when its client closes its sending side, and the requests behind it do not run', async () => {
  const cases = [[], ['/slow']].flatMap((before) =>
    ['', 'Connection: Upgrade\r\nUpgrade: h2c\r\n'].map((headers) => ({ before, headers })),
  );
  for (const { before, headers } of cases) {
    await using client = await connect();
    for (const path of [...before, '/lock']) await client.get(path, 0);
    await client.get('/put', 0, headers);
    client.socket.end();
    await client.time.advance(5000);
    client.unlock();
    await client.time.advance(5000);
    assert.deepEqual([client.isOpen, client.served], [false, [...before, '/lock']]);
  }
});

test('only the calls that wait for other clients end with the input', () => {
  const waits = [...routes].filter(([, method]) => canLastIndefinitely(method)).map(([route]) => route);
  assert.deepEqual(waits.sort(), ['/v3/election/campaign', '/v3/election/observe', '/v3/lock/lock', '/v3/watch']);
});
