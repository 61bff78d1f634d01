// Tests the client against malicious servers. Each attack must fail the call with a GrpcError, cost little memory, and
// leave other channels in the process working.
import assert from 'node:assert/strict';
import { type Socket, createServer as createTcpServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { type TestContext, describe, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { errorName } from '@distrokv/http2';
import { createChannel, GrpcError, type Channel } from './index.ts';
import type { ChannelOptions } from './types/channel.ts';
import { createPair } from './test-support/pair.ts';
import { frame, literals } from './test-support/raw-frames.ts';
import { echoResponse, echoRequest, Echo } from './test-support/echo-service.ts';

const MIB = 1 << 20;
const { unary, spread } = Echo.methods;
const EMPTY = Buffer.alloc(0);
const PREFACE_BYTES = 24;
const [DATA, HEADERS, RST, SETTINGS, PUSH, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION] = [0, 1, 3, 4, 5, 6, 7, 8, 9];
const [END_STREAM, ACK, END_HEADERS] = [1, 1, 4];
const response = literals({ ':status': '200', 'content-type': 'application/grpc' });
const headers = frame(HEADERS, END_HEADERS, 1, response);
const uint32 = (value: number): Buffer => {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
};

interface Traffic {
  /** Bytes written before the client disconnected or stopped reading. */
  bytes: number;
  connections: number;
}

/**
 * Starts a server that sends `first` and waits for a request's HEADERS. It then writes the chunks that `next` returns
 * for as long as the client reads them, until `next` returns undefined.
 */
async function hostileServer(
  t: TestContext,
  next: (i: number) => Buffer | undefined,
  first: Buffer = frame(SETTINGS, 0, 0, EMPTY),
): Promise<{ port: number; traffic: Traffic }> {
  const traffic: Traffic = { bytes: 0, connections: 0 };
  const sockets = new Set<Socket>();
  const server = createTcpServer((socket) => {
    sockets.add(socket);
    traffic.connections++;
    let i = 0;
    const attack = (): void => {
      for (let writes = 0; writes < 64; writes++) {
        const bytes = socket.destroyed ? undefined : next(i++);
        if (bytes === undefined) return;
        traffic.bytes += bytes.length;
        if (!socket.write(bytes)) {
          socket.once('drain', attack);
          return;
        }
      }
      setImmediate(attack);
    };
    let seen = EMPTY;
    let requestSeen = false;
    socket.on('error', () => undefined).on('end', () => socket.destroy());
    socket.on('data', (bytes) => {
      if (requestSeen) return;
      seen = Buffer.concat([seen, bytes as Buffer]);
      for (let at = PREFACE_BYTES; at + 9 <= seen.length; at += 9 + seen.readUIntBE(at, 3)) {
        if (seen[at + 3] !== HEADERS) continue;
        requestSeen = true;
        attack();
        return;
      }
    });
    socket.write(first);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { port: (server.address() as AddressInfo).port, traffic };
}

function channelTo(t: TestContext, port: number, options: ChannelOptions = {}): Channel {
  const channel = createChannel(`127.0.0.1:${port}`, options);
  t.after(() => channel.close());
  return channel;
}

/** Asserts that a call fails with `code` and `message` using bounded memory, while calls to another server succeed. */
async function assertContained(t: TestContext, channel: Channel, code: string, message: RegExp): Promise<void> {
  const pair = await createPair(t, { unary: ({ limit }) => echoResponse(limit) });
  const before = process.memoryUsage.rss();
  let done = false;
  const attacked = assert
    .rejects(channel.unary(unary, echoRequest(1)), (error) => {
      assert.ok(error instanceof GrpcError);
      assert.equal(error.code, code, error.message);
      assert.match(error.message, message);
      return true;
    })
    .finally(() => (done = true));
  let slowestMs = 0;
  do {
    const startMs = performance.now();
    assert.deepEqual(await pair.channel.unary(unary, echoRequest(7)), echoResponse(7));
    slowestMs = Math.max(slowestMs, performance.now() - startMs);
  } while (!done);
  await attacked;
  const grown = (process.memoryUsage.rss() - before) / MIB;
  t.diagnostic(`memory grew by ${grown.toFixed()} MiB; the slowest concurrent call took ${slowestMs.toFixed(1)} ms`);
  assert.ok(grown < 64, `${grown.toFixed()} MiB`);
}

describe('a server that floods the client', () => {
  for (const [title, code, message, next] of [
    [
      'endless CONTINUATION frames',
      'unavailable',
      /ENHANCE_YOUR_CALM/,
      (i) => frame(i === 0 ? HEADERS : CONTINUATION, 0, 1, Buffer.alloc(16_000)),
    ],
    ['endless empty CONTINUATION frames', 'unavailable', /ENHANCE_YOUR_CALM/, (i) => frame(i === 0 ? HEADERS : CONTINUATION, 0, 1, EMPTY)],
    [
      'an HPACK bomb',
      'unavailable',
      /ENHANCE_YOUR_CALM/,
      (i) => frame(HEADERS, END_HEADERS, 1, i === 0 ? Buffer.concat([response, literalOf(3900)]) : Buffer.alloc(16_000, 0xbe)),
    ],
    [
      'oversized headers',
      'resource-exhausted',
      /ENHANCE_YOUR_CALM.*exceeds the size or field count limit/,
      (i) => (i > 9 ? undefined : frame(i === 0 ? HEADERS : CONTINUATION, i === 9 ? END_HEADERS : 0, 1, i === 0 ? response : padding)),
    ],
    ['informational responses', 'unavailable', /ENHANCE_YOUR_CALM/, () => frame(HEADERS, END_HEADERS, 1, literals({ ':status': '103' }))],
    ['PING', 'unavailable', /ENHANCE_YOUR_CALM/, () => frame(PING, 0, 0, Buffer.alloc(8))],
    ['SETTINGS', 'unavailable', /ENHANCE_YOUR_CALM/, () => frame(SETTINGS, 0, 0, Buffer.from('000400000001', 'hex'))],
    ['empty DATA', 'unavailable', /ENHANCE_YOUR_CALM/, (i) => (i === 0 ? headers : frame(DATA, 0, 1, EMPTY))],
    ['WINDOW_UPDATE', 'unavailable', /ENHANCE_YOUR_CALM/, () => frame(WINDOW_UPDATE, 0, 0, uint32(1))],
    ['GOAWAY', 'unavailable', /ENHANCE_YOUR_CALM/, () => frame(GOAWAY, 0, 0, Buffer.from('7fffffff00000000', 'hex'))],
    ['frames of an unknown type', 'unavailable', /ENHANCE_YOUR_CALM/, () => frame(0xbe, 0, 0, EMPTY)],
  ] as const satisfies readonly (readonly [string, string, RegExp, (i: number) => Buffer | undefined])[]) {
    test(`with ${title}`, async (t) => {
      const { port, traffic } = await hostileServer(t, next);
      await assertContained(t, channelTo(t, port), code, message);
      assert.ok(traffic.bytes < 8 * MIB, `${traffic.bytes} bytes were accepted`);
    });
  }
});

/** About 8 KB of header fields. */
const padding = Buffer.concat(Array.from({ length: 80 }, () => literals({ a: 'x'.repeat(100) })));

/** Encodes the field `a: bbb…` as a literal that is added to the dynamic table. */
function literalOf(length: number): Buffer {
  const rest = length - 127;
  return Buffer.concat([Buffer.of(0x40, 1, 0x61, 0x7f, (rest & 0x7f) | 0x80, rest >> 7), Buffer.alloc(length, 0x62)]);
}

describe('a server that violates the protocol', () => {
  for (const [title, code, message, ...frames] of [
    ['connection window overflow', 'unavailable', /FLOW_CONTROL_ERROR/, frame(WINDOW_UPDATE, 0, 0, uint32(0x7fff_ffff))],
    ['stream window overflow', 'internal', /FLOW_CONTROL_ERROR/, frame(WINDOW_UPDATE, 0, 1, uint32(0x7fff_ffff))],
    ['DATA before the headers', 'internal', /PROTOCOL_ERROR/, frame(DATA, 0, 1, Buffer.alloc(1))],
    ['PUSH_PROMISE', 'unavailable', /PROTOCOL_ERROR/, frame(PUSH, END_HEADERS, 1, Buffer.concat([uint32(2), response]))],
    ['RST_STREAM on an idle stream', 'unavailable', /PROTOCOL_ERROR/, frame(RST, 0, 99, uint32(8))],
    ['a frame of 16 MB', 'unavailable', /FRAME_SIZE_ERROR/, Buffer.from('ffffff000000000001', 'hex')],
    ['an HPACK index that is out of range', 'unavailable', /COMPRESSION_ERROR/, frame(HEADERS, END_HEADERS, 1, Buffer.of(0xfe))],
    [
      'a message of 4 GiB',
      'resource-exhausted',
      /larger than max \(4294967295/,
      headers,
      frame(DATA, 0, 1, Buffer.from('00ffffffff', 'hex')),
    ],
    ['two responses to a unary call', 'internal', /more than one response/, headers, frame(DATA, 0, 1, Buffer.alloc(10))],
    [
      'a truncated response',
      'internal',
      /response message is truncated/,
      headers,
      frame(DATA, 0, 1, Buffer.from('0000000005aa', 'hex')),
      frame(HEADERS, END_HEADERS | END_STREAM, 1, literals({ 'grpc-status': '0' })),
    ],
    [
      'no response',
      'internal',
      /no response message/,
      headers,
      frame(HEADERS, END_HEADERS | END_STREAM, 1, literals({ 'grpc-status': '0' })),
    ],
    ['invalid protobuf', 'internal', /failed to unmarshal/, headers, frame(DATA, 0, 1, Buffer.from('00000000020aff', 'hex'))],
    [
      'a compressed message without grpc-encoding',
      'internal',
      /compressed flag set/,
      headers,
      frame(DATA, 0, 1, Buffer.from('0100000001aa', 'hex')),
    ],
  ] as const satisfies readonly (readonly [string, string, RegExp, ...Buffer[]])[]) {
    test(title, async (t) => {
      const { port } = await hostileServer(t, (i) => frames[i]);
      await assertContained(t, channelTo(t, port), code, message);
    });
  }

  test('a gzip bomb is decompressed only up to the size limit', async (t) => {
    const bomb = gzipSync(Buffer.alloc(50 << 20));
    const head = frame(
      HEADERS,
      END_HEADERS,
      1,
      literals({ ':status': '200', 'content-type': 'application/grpc', 'grpc-encoding': 'gzip' }),
    );
    const message = Buffer.concat([Buffer.of(1), uint32(bomb.length), bomb]);
    const parts = [head];
    for (let at = 0; at < message.length; at += 16_000) parts.push(frame(DATA, 0, 1, message.subarray(at, at + 16_000)));
    const { port } = await hostileServer(t, (i) => parts[i]);
    await assertContained(t, channelTo(t, port, { maxReceiveBytes: MIB }), 'resource-exhausted', /larger than max/);
  });
});

describe('gRPC "Errors": RST_STREAM codes map to statuses', () => {
  for (const [number, code] of [
    [0, 'internal'],
    [1, 'internal'],
    [2, 'internal'],
    [3, 'internal'],
    [6, 'internal'],
    [8, 'cancelled'],
    [9, 'internal'],
    [10, 'internal'],
    [11, 'resource-exhausted'],
    [12, 'permission-denied'],
    [0xdead, 'internal'],
  ] as const) {
    test(`${errorName(number)} maps to ${code}`, async (t) => {
      const { port } = await hostileServer(t, (i) => [headers, frame(RST, 0, 1, uint32(number))][i]);
      await assert.rejects(channelTo(t, port).unary(unary, echoRequest(1)), { code, message: new RegExp(errorName(number)) });
    });
  }
});

test('a server that ignores the flow-control window fails the call with FLOW_CONTROL_ERROR', async (t) => {
  const chunk = frame(
    DATA,
    0,
    1,
    Buffer.concat([Buffer.from('0000003ff8', 'hex'), Buffer.from('12f57f', 'hex'), Buffer.alloc(16_373)]).subarray(0, 16_381),
  );
  const { port, traffic } = await hostileServer(t, (i) => (i === 0 ? headers : chunk));
  const channel = channelTo(t, port);
  const call = channel.stream(spread);
  call.send(echoRequest(1));
  await assert.rejects(
    call.writable().then(() => new Promise((_, reject) => void awaitCallEnd(call, reject))),
    /FLOW_CONTROL_ERROR/,
  );
  assert.ok(traffic.bytes < 16 * MIB, `${traffic.bytes} bytes were accepted`);
});

/** Waits for the call to fail without reading any response, so that the window is never replenished. */
async function awaitCallEnd(
  call: { writable(): Promise<void>; send(request: ReturnType<typeof echoRequest>): boolean },
  reject: (error: unknown) => void,
): Promise<void> {
  while (call.send(echoRequest(1))) await new Promise((resolve) => setImmediate(resolve));
  call.writable().catch(reject);
}

test('a server that accepts the connection and sends nothing fails the call at the connect timeout', async (t) => {
  const { port, traffic } = await hostileServer(t, () => undefined, EMPTY);
  const channel = channelTo(t, port, { connectTimeoutMs: 100 });
  await assert.rejects(channel.unary(unary, echoRequest(1)), {
    code: 'unavailable',
    message: 'no connection within 100 ms: the server accepted the connection but did not complete the HTTP/2 handshake',
    connectionFailure: 'handshake-timeout',
  });
  assert.equal(traffic.connections, 1);
});

test('the error for an HTTP/1.1 server names the protocol', async (t) => {
  const { port } = await hostileServer(t, () => undefined, Buffer.from('HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n'));
  await assert.rejects(channelTo(t, port).unary(unary, echoRequest(1)), {
    message: /^the remote endpoint speaks HTTP\/1\.1, not HTTP\/2/,
  });
});

test('the error for a server of another protocol says that it does not speak HTTP/2', async (t) => {
  const { port } = await hostileServer(t, () => undefined, Buffer.from("-ERR unknown command 'PRI'\r\n"));
  await assert.rejects(channelTo(t, port).unary(unary, echoRequest(1)), /does not speak HTTP\/2 \(FRAME_SIZE_ERROR: /);
});

test('the channel backs off from a server that closes every connection', async (t) => {
  let connections = 0;
  const server = createTcpServer((socket) => {
    connections++;
    socket.on('error', () => undefined).destroy();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  const channel = channelTo(t, (server.address() as AddressInfo).port);
  const endMs = performance.now() + 1000;
  let calls = 0;
  for (; performance.now() < endMs; calls++) {
    await assert.rejects(channel.unary(unary, echoRequest(1)), { code: 'unavailable' });
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.ok(calls > connections && connections <= 10, `${connections} connections for ${calls} calls`);
});

test('a response that arrives byte by byte is decoded', async (t) => {
  const whole = Buffer.concat([
    headers,
    frame(DATA, 0, 1, Buffer.concat([Buffer.of(0, 0, 0, 0), Buffer.of(2, 0x20, 7)])),
    frame(HEADERS, END_HEADERS | END_STREAM, 1, literals({ 'grpc-status': '0' })),
  ]);
  const { port } = await hostileServer(
    t,
    (i) => (i < whole.length ? whole.subarray(i, i + 1) : undefined),
    Buffer.concat([frame(SETTINGS, 0, 0, EMPTY), frame(SETTINGS, ACK, 0, EMPTY)]),
  );
  assert.equal((await channelTo(t, port).unary(unary, echoRequest(1))).count, 7);
});
