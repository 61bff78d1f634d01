// Tests the client against the "gRPC over HTTP/2" specification, using node:http2 as a raw server.
import assert from 'node:assert/strict';
import { type IncomingHttpHeaders, type OutgoingHttpHeaders, type ServerHttp2Stream, constants, createServer } from 'node:http2';
import { type TestContext, describe, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { etcdserverpb } from '@distrokv/proto';
import { type Channel, GrpcError } from './index.ts';
import { channelToServer } from './test-support/node-server.ts';
import { echoResponse, echoRequest, Echo } from './test-support/echo-service.ts';

const { unary } = Echo.methods;
const body = Buffer.from(etcdserverpb.RangeResponse.encode(echoResponse(7)));

function framed(message: Buffer, flag = 0): Buffer {
  const prefix = Buffer.alloc(5);
  prefix[0] = flag;
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function channelTo(t: TestContext, onStream: (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void): Promise<Channel> {
  const server = createServer();
  server.on('stream', (stream, headers) => {
    stream.on('error', () => undefined);
    onStream(stream as ServerHttp2Stream, headers);
  });
  return channelToServer(t, server);
}

const grpc: OutgoingHttpHeaders = { ':status': 200, 'content-type': 'application/grpc' };

/** Returns a stream handler that responds with the given headers, body and trailers. */
function respondWith(
  headers: OutgoingHttpHeaders,
  bytes: Buffer | undefined,
  trailers?: OutgoingHttpHeaders,
): (stream: ServerHttp2Stream) => void {
  return (stream) => {
    stream.resume();
    if (trailers === undefined) {
      stream.respond(headers, { endStream: bytes === undefined });
      if (bytes !== undefined) stream.end(bytes);
      return;
    }
    stream.respond(headers, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers(trailers));
    stream.end(bytes);
  };
}

async function assertFails(
  t: TestContext,
  onStream: (stream: ServerHttp2Stream) => void,
  code: string,
  message: RegExp | string,
): Promise<void> {
  const channel = await channelTo(t, onStream);
  await assert.rejects(channel.unary(unary, echoRequest(1), { timeoutMs: 10_000 }), (error) => {
    assert.ok(error instanceof GrpcError);
    assert.equal(error.code, code, error.message);
    if (typeof message === 'string') assert.equal(error.message, message);
    else assert.match(error.message, message);
    return true;
  });
}

describe('Requests', () => {
  test('Request-Headers: the client sends the required headers in the specified order', async (t) => {
    const seen: IncomingHttpHeaders[] = [];
    const channel = await channelTo(t, (stream, headers) => {
      seen.push(headers);
      respondWith(grpc, framed(body), { 'grpc-status': '0' })(stream);
    });
    const metadata = { 'x-text': 'a b', 'x-bytes-bin': Uint8Array.of(0, 255) };
    assert.deepEqual(await channel.unary(unary, echoRequest(1), { timeoutMs: 5000, metadata }), echoResponse(7));
    const [headers] = seen;
    assert.equal(headers?.[':method'], 'POST');
    assert.equal(headers?.[':scheme'], 'http');
    assert.equal(headers?.[':path'], '/test.Echo/Unary');
    assert.match(String(headers?.[':authority']), /^127\.0\.0\.1:\d+$/);
    assert.equal(headers?.te, 'trailers');
    assert.match(String(headers?.['grpc-timeout']), /^\d{1,8}[HMSmun]$/);
    assert.equal(headers?.['content-type'], 'application/grpc');
    assert.equal(headers?.['x-text'], 'a b');
    assert.equal(headers?.['x-bytes-bin'], 'AP8');
    const names = Object.keys(headers ?? {});
    assert.ok(names.indexOf('te') < names.indexOf('x-text'), 'custom metadata follows the protocol headers');
  });
});

describe('Responses', () => {
  for (const [status, code] of [
    ['400', 'internal'],
    ['401', 'unauthenticated'],
    ['403', 'permission-denied'],
    ['404', 'unimplemented'],
    ['429', 'unavailable'],
    ['500', 'unknown'],
    ['502', 'unavailable'],
    ['503', 'unavailable'],
    ['504', 'unavailable'],
  ] as const) {
    test(`HTTP-Status ${status} without grpc-status maps to ${code}`, (t) =>
      assertFails(
        t,
        respondWith({ ':status': Number(status), 'content-type': 'text/html' }, Buffer.from('<html>')),
        code,
        new RegExp(status),
      ));
  }
  test('Content-Type: a 200 response with a non-gRPC type fails the call', (t) =>
    assertFails(t, respondWith({ ':status': 200, 'content-type': 'text/html' }, Buffer.from('hi')), 'unknown', /"text\/html"/));
  test('Trailers-Only', (t) =>
    assertFails(
      t,
      respondWith({ ...grpc, 'grpc-status': '5', 'grpc-message': 'no%20such%20%E2%82%AC' }, undefined),
      'not-found',
      'no such €',
    ));
  test('Trailers-Only: grpc-status takes precedence over the HTTP status', (t) =>
    assertFails(
      t,
      respondWith({ ':status': 415, 'content-type': 'application/grpc', 'grpc-status': '3', 'grpc-message': 'type' }, undefined),
      'invalid-argument',
      'type',
    ));
  test('Status: an unknown code maps to unknown', (t) =>
    assertFails(t, respondWith(grpc, undefined, { 'grpc-status': '99' }), 'unknown', ''));
  test('Status: trailers without grpc-status map to unknown', (t) =>
    assertFails(t, respondWith(grpc, framed(body), { 'x-other': '1' }), 'unknown', /without a status/));
  test('Status: a non-decimal value maps to unknown', (t) =>
    assertFails(t, respondWith(grpc, framed(body), { 'grpc-status': '0x0' }), 'unknown', /"0x0"/));
  test('Status: a stream that ends without trailers maps to internal', (t) =>
    assertFails(t, respondWith(grpc, framed(body)), 'internal', /without a status/));
  test('Status-Message: invalid percent escapes are preserved', (t) =>
    assertFails(
      t,
      respondWith(grpc, undefined, { 'grpc-status': '9', 'grpc-message': '100% %zz %4' }),
      'failed-precondition',
      '100% %zz %4',
    ));
  test('a non-OK status fails the call even after a response message', (t) =>
    assertFails(t, respondWith(grpc, framed(body), { 'grpc-status': '8', 'grpc-message': 'm' }), 'resource-exhausted', 'm'));
  test('Message-Encoding: an encoding that the client did not offer fails the call', (t) =>
    assertFails(t, respondWith({ ...grpc, 'grpc-encoding': 'br' }, framed(body, 1), { 'grpc-status': '0' }), 'internal', /"br"/));
  test('Compressed-Flag: gzip is accepted', async (t) => {
    const channel = await channelTo(
      t,
      respondWith({ ...grpc, 'grpc-encoding': 'gzip' }, framed(gzipSync(body), 1), { 'grpc-status': '0' }),
    );
    assert.deepEqual(await channel.unary(unary, echoRequest(1)), echoResponse(7));
  });
  test('a content-type suffix and unknown headers and trailers are accepted', async (t) => {
    const channel = await channelTo(
      t,
      respondWith({ ':status': 200, 'content-type': 'application/grpc+proto', 'x-a': '1' }, framed(body), {
        'x-b': '2',
        'grpc-status': '0',
      }),
    );
    const trailers: (string | undefined)[] = [];
    assert.deepEqual(
      await channel.unary(unary, echoRequest(1), { onTrailers: (metadata) => trailers.push(metadata.get('x-b')) }),
      echoResponse(7),
    );
    assert.deepEqual(trailers, ['2']);
  });
});

describe('Errors', () => {
  test('RST_STREAM REFUSED_STREAM: the call is retried a limited number of times', async (t) => {
    let streams = 0;
    const refuse = (stream: ServerHttp2Stream): void => {
      streams++;
      stream.close(constants.NGHTTP2_REFUSED_STREAM);
    };
    await assertFails(t, refuse, 'unavailable', /REFUSED_STREAM/);
    assert.equal(streams, 4);
  });
});

describe('Connection management', () => {
  test('GOAWAY: calls in flight complete, and later calls use a new connection', async (t) => {
    const sessions = new Set<unknown>();
    const channel = await channelTo(t, (stream) => {
      sessions.add(stream.session);
      stream.session?.goaway(constants.NGHTTP2_NO_ERROR);
      setImmediate(() => respondWith(grpc, framed(body), { 'grpc-status': '0' })(stream));
    });
    for (let i = 0; i < 3; i++) assert.deepEqual(await channel.unary(unary, echoRequest(1), { timeoutMs: 10_000 }), echoResponse(7));
    assert.equal(sessions.size, 3);
  });
});
