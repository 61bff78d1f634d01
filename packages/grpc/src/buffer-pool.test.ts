// Tests that large messages are sent from a small pool of reused buffers, and that no buffer is overwritten before it
// has been written to the socket.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { MemoryNetwork, SimulatedTime, type Env, type Socket, createMemoryEnv, createNodeEnv } from '@distrokv/env';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { type Channel, Encoded, type ServerStream, createChannel, createServer, framed } from './index.ts';
import { echoResponse, echoRequest, Echo } from './test-support/echo-service.ts';
import { BufferPool } from './wire/buffer-pool.ts';
import { SharedFrames } from './wire/shared-frames.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';
const MIB = 1 << 20;
const SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const READERS = 3;
const MESSAGES = 200 * Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);

/** Builds message `i`. Its contents are derived from `i`, so that the receiver can verify them. */
function messageOf(i: number, bytes: number): pb.RangeResponse {
  const kv = { key: new Uint8Array(1), value: new Uint8Array(bytes).fill(i), createRevision: 1, modRevision: i, version: 1, lease: 0n };
  return { ...echoResponse(i), kvs: [kv] };
}

/** Wraps `env` so that accepted sockets record in `seen` the backing buffer of every large write. */
function trackBuffers(env: Env, seen: Set<ArrayBufferLike>): Env {
  const watch = (socket: Socket): Socket => {
    const write = socket.write.bind(socket);
    socket.write = (bytes) => {
      if (bytes.buffer.byteLength >= MIB / 2) seen.add(bytes.buffer);
      return write(bytes);
    };
    return socket;
  };
  return { ...env, net: { ...env.net, listen: (options, accept) => env.net.listen(options, (socket) => accept(watch(socket))) } };
}

interface World {
  readonly server: Env;
  readonly client: Env;
  readonly host: string;
  /** The sender pauses after this many messages. */
  readonly pauseAfter: number;
  readonly maxBuffers: number;
  /** Draws the sizes of the messages. Their order decides how many buffers they need. */
  readonly seed: number;
}

async function streamLarge(t: TestContext, { server: env, client: clientEnv, host, pauseAfter, maxBuffers, seed }: World): Promise<void> {
  const random = seededRandom(seed);
  const seen = new Set<ArrayBufferLike>();
  const server = createServer({ env: trackBuffers(env, seen) });
  server.addService(Echo, {
    async spread({ limit }, call) {
      for (let i = 1; i <= limit; i++) {
        if (!call.send(messageOf(i, MIB / 2 + random.below(MIB / 2)))) await call.writable();
        if (i % pauseAfter === 0) await env.timers.sleep(300);
      }
    },
  });
  const { port } = await server.listen({ host, port: 0 });
  const channel = createChannel(`${host}:${port}`, { env: clientEnv });
  t.after(async () => {
    channel.close();
    await server.close({ graceMs: 0 });
  });
  const call = channel.stream(Echo.methods.spread);
  call.send(echoRequest(MESSAGES));
  call.finish();
  let received = 0;
  for await (const { count, kvs } of call.responses) {
    assert.equal(count, ++received);
    const { value } = kvs[0] as { value: Uint8Array };
    assert.ok(value.length >= MIB / 2 && Buffer.alloc(value.length, received).equals(value), `message ${received} is intact, seed ${seed}`);
    // The reader occasionally falls behind, which fills the queues in this process and in the kernel.
    if (received % 16 === 0) await clientEnv.timers.sleep(5);
  }
  assert.equal(received, MESSAGES);
  assert.ok(seen.size > 0 && seen.size <= maxBuffers, `${MESSAGES} messages of up to 1 MiB used ${seen.size} buffers`);
}

test('a stream of large messages reuses a few buffers on real sockets', async (t) => {
  const env = createNodeEnv();
  await streamLarge(t, { server: env, client: env, host: '127.0.0.1', pauseAfter: Infinity, maxBuffers: 12, seed: 1 });
});

if (!isSampled)
  test('a stream of large messages reuses buffers on a network that fragments and delays', async (t) => {
    const time = new SimulatedTime();
    const network = new MemoryNetwork({ timers: time.timers, seed: SEED, minDelayMs: 0, maxDelayMs: 0.2, maxPieceBytes: 100_000 });
    const envOf = (host: string, seed: number): Env => createMemoryEnv({ seed, time, network, host });
    let done = false;
    // The in-memory network holds written bytes until they are delivered, so buffers return to the pool only during a
    // pause.
    const world = {
      server: envOf('b', SEED),
      client: envOf('a', SEED + 1),
      host: 'b',
      pauseAfter: 10,
      maxBuffers: MESSAGES / 2,
      seed: SEED,
    };
    const streamed = streamLarge(t, world).finally(() => (done = true));
    while (!done) await time.advance(10);
    await streamed;
  });

if (!isSampled)
  test('a buffer shared by several streams is reused only after the slowest has written it', async (t) => {
    const env = createNodeEnv();
    const seen = new Set<ArrayBufferLike>();
    const server = createServer({ env: trackBuffers(env, seen) });
    const calls: ServerStream<pb.RangeRequest, pb.RangeResponse | Encoded>[] = [];
    const all = Promise.withResolvers<void>();
    server.addService(Echo, {
      async spread(_, call) {
        if (calls.push(call) === READERS)
          sendToAll().then(
            () => all.resolve(),
            (error: unknown) => all.reject(error),
          );
        await all.promise;
      },
    });
    const sendToAll = async (): Promise<void> => {
      for (let i = 1; i <= MESSAGES; i++) {
        const { memory } = calls[i % READERS] as ServerStream<pb.RangeRequest, pb.RangeResponse | Encoded>;
        const message = framed(Echo.methods.spread.response, messageOf(i, MIB / 2), (bytes) => memory.allocate(bytes));
        for (let more = 1; more < READERS; more++) memory.share(message);
        for (const call of calls) call.send(new Encoded(message));
        for (const call of calls) await call.writable();
      }
    };
    const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
    const channels = Array.from({ length: READERS }, () => createChannel(`127.0.0.1:${port}`, { env }));
    t.after(async () => {
      for (const channel of channels) channel.close();
      await server.close({ graceMs: 0 });
    });
    const read = async (channel: Channel, reader: number): Promise<void> => {
      const call = channel.stream(Echo.methods.spread);
      call.send(echoRequest(MESSAGES));
      call.finish();
      let received = 0;
      for await (const { kvs } of call.responses) {
        const { value } = kvs[0] as { value: Uint8Array };
        assert.ok(Buffer.alloc(MIB / 2, ++received).equals(value), `message ${received} is intact at reader ${reader}`);
        if (received % (8 * (reader + 1)) === 0) await env.timers.sleep(5 * reader);
      }
      assert.equal(received, MESSAGES);
    };
    await Promise.all(channels.map(read));
    assert.ok(seen.size > 0 && seen.size <= 20, `${MESSAGES} messages used ${seen.size} buffers`);
  });

test('streams with the same id share one set of frames, and all buffers return to the pool', () => {
  const buffers = new BufferPool();
  const shared = new SharedFrames(buffers);
  const body = buffers.allocate(100_000) as Uint8Array;
  assert.equal(shared.get(body, 1, 16_384), undefined, 'an unshared body gets no shared frames');
  for (let more = 0; more < 3; more++) buffers.share(body);
  const frames = shared.get(body, 1, 16_384) as Uint8Array;
  assert.notEqual(frames.buffer, body.buffer);
  assert.equal(shared.get(body, 1, 16_384), frames);
  assert.equal(shared.get(body, 3, 16_384), undefined, 'the frames depend on the stream id');
  assert.equal(shared.get(body, 1, 32_768), undefined, 'the frames depend on the maximum frame size');
  buffers.giveBack(body);
  buffers.giveBack(body);
  assert.equal(buffers.freeBytes, body.buffer.byteLength, 'the two streams that got the frames have released the body');
  shared.clear();
  buffers.giveBack(frames);
  buffers.giveBack(frames);
  assert.equal(buffers.freeBytes, body.buffer.byteLength + frames.buffer.byteLength);
});

test('the pool reuses released buffers and drops idle ones', () => {
  const buffers = new BufferPool();
  assert.equal(buffers.allocate(1000), undefined, 'small messages are not pooled');
  const first = buffers.allocate(100_000) as Uint8Array;
  assert.equal(first.length, 100_000);
  const second = buffers.allocate(100_000) as Uint8Array;
  assert.notEqual(second.buffer, first.buffer);
  buffers.giveBack(new Uint8Array(100_000));
  assert.equal(buffers.freeBytes, 0, 'a buffer from outside the pool is ignored');
  buffers.giveBack(first);
  buffers.giveBack(first);
  assert.equal(buffers.freeBytes, first.buffer.byteLength, 'once');
  buffers.share(second);
  buffers.giveBack(second);
  assert.equal(buffers.freeBytes, first.buffer.byteLength, 'a shared buffer is still referenced');
  assert.notEqual(buffers.allocate(2 * MIB)?.buffer, first.buffer, 'too small');
  assert.equal(buffers.allocate(120_000)?.buffer, first.buffer);
  const many = Array.from({ length: 40 }, () => buffers.allocate(MIB) as Uint8Array);
  for (const each of many) buffers.giveBack(each);
  assert.equal(buffers.freeBytes, 32 * MIB, 'the free list is bounded');
  buffers.tick();
  const used = buffers.allocate(MIB) as Uint8Array;
  buffers.giveBack(used);
  buffers.tick();
  assert.equal(buffers.freeBytes, MIB, 'buffers unused since the last tick are dropped');
  buffers.tick();
  assert.equal(buffers.freeBytes, 0);
});
