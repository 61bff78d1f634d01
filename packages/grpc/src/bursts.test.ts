// Bursts from well-behaved clients pass the abuse guards, and floods of the same frames do not. Simulated time makes
// every count exact.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Env, MemoryNetwork, SimulatedTime, createMemoryEnv } from '@distrokv/env';
import { mvccpb } from '@distrokv/proto';
import { createChannel, createServer } from './index.ts';
import { frame, preface, requestTo } from './test-support/raw-frames.ts';
import { Echo, echoResponse, echoRequest } from './test-support/echo-service.ts';
import type { ServerOptions } from './types/server.ts';

/** Three times the size of a connection's token bucket. */
const CALLS = 3000;
const [DATA, HEADERS, RST_STREAM, SETTINGS, WINDOW_UPDATE, CONTINUATION] = [0, 1, 3, 4, 8, 9];
const [ACK, END_STREAM, END_HEADERS] = [1, 1, 4];
const EMPTY_MESSAGE = new Uint8Array(5);
const [UNARY, COLLECT] = [requestTo('/test.Echo/Unary'), requestTo('/test.Echo/Collect')];

const ids = Array.from({ length: CALLS }, (_, i) => 1 + 2 * i);
/** A call that the server keeps open. */
const open = (id: number): Buffer => frame(HEADERS, END_HEADERS, id, COLLECT);
/** A call that the server responds to immediately. */
const unary = (id: number): Buffer => Buffer.concat([frame(HEADERS, END_HEADERS, id, UNARY), frame(DATA, END_STREAM, id, EMPTY_MESSAGE)]);
const cancel = (id: number): Buffer => frame(RST_STREAM, 0, id, Buffer.of(0, 0, 0, 8));
const update = (id: number): Buffer => frame(WINDOW_UPDATE, 0, id, Buffer.of(0, 0, 0, 5));

async function createWorld(options: ServerOptions = {}) {
  const time = new SimulatedTime();
  const network = new MemoryNetwork({ timers: time.timers, seed: 1, minDelayMs: 1 });
  /** A stall is a jump of a host's clock between two of its timers. */
  const stalledMs = { server: 0, client: 0 };
  const env = (host: 'client' | 'server'): Env => ({
    ...createMemoryEnv({ seed: 1, time, network, host }),
    clock: { monotonicMs: () => time.monotonicMs() + stalledMs[host], wallMs: () => time.wallMs() },
  });
  const closeReasons: string[] = [];
  const server = createServer({
    ...options,
    env: env('server'),
    http2: { maxConcurrentStreams: 65_536, ...options.http2 },
    onBadConnection: (_, error) => void closeReasons.push(error.message),
  });
  server.addService(Echo, { unary: ({ limit }) => echoResponse(limit), collect: () => new Promise(() => {}) });
  await server.listen({ host: 'server', port: 1 });
  const connect = async () => {
    const connecting = env('client').net.connect({ host: 'server', port: 1 });
    await time.advance(5);
    const socket = await connecting;
    const connection = { isOpen: true, send: (frames: readonly Buffer[]) => void socket.write(Buffer.concat(frames)) };
    socket.open({ onData: () => {}, onDrain: () => {}, onEnd: () => socket.destroy(), onClose: () => (connection.isOpen = false) });
    return connection;
  };
  return { time, network, stalledMs, env, cutOff: closeReasons, connect, [Symbol.asyncDispose]: () => server.close({ graceMs: 0 }) };
}

const handshake = [preface, frame(SETTINGS, ACK, 0, new Uint8Array(0))];

/** Sends each group of frames in one write. Returns the reason that the server closed the connection, if it did. */
async function closeReasonAfter(groups: readonly (readonly Buffer[])[], options?: ServerOptions): Promise<string | undefined> {
  await using world = await createWorld(options);
  const connection = await world.connect();
  for (const frames of [handshake, ...groups]) {
    connection.send(frames);
    await world.time.advance(10);
  }
  assert.equal(connection.isOpen, world.cutOff.length === 0);
  return world.cutOff[0];
}

const bursts: Record<string, Parameters<typeof closeReasonAfter>> = {
  'calls arrive together with their cancellations, as after a stall': [[[...ids.map(open), ...ids.map(cancel)]]],
  'cancellations cross the responses': [[ids.map(unary), ids.map(cancel)]],
  "every request comes with two WINDOW_UPDATEs, as from Python's grpcio": [
    [ids.flatMap((id) => [open(id), update(id), frame(DATA, END_STREAM, id, EMPTY_MESSAGE), update(id)])],
  ],
  'all responses are acknowledged at once': [[ids.map(unary), ids.flatMap((id) => [update(id), update(0)])]],
  'every header list needs a CONTINUATION': [
    [ids.flatMap((id) => [frame(HEADERS, 0, id, COLLECT.subarray(0, 9)), frame(CONTINUATION, END_HEADERS, id, COLLECT.subarray(9))])],
  ],
  'more calls than the server allows are refused, and their data arrives afterwards': [
    [ids.map(open), ids.map((id) => frame(DATA, 0, id, EMPTY_MESSAGE))],
    { http2: { maxConcurrentStreams: 10 } },
  ],
};
for (const [name, burst] of Object.entries(bursts))
  test(`a burst keeps its connection: ${name}`, async () => assert.equal(await closeReasonAfter(...burst), undefined));

test('a flood closes the connection: excess cancellations and refusals, rapid resets, and useless WINDOW_UPDATEs', async () => {
  const perAddress = { cancellationBurst: 1000 };
  assert.match((await closeReasonAfter([[...ids.map(open), ...ids.map(cancel)]], { perAddress })) ?? '', /too many RST_STREAM/);
  assert.match((await closeReasonAfter([ids.map(open)], { perAddress, http2: { maxConcurrentStreams: 10 } })) ?? '', /too many refused/);
  assert.match((await closeReasonAfter([ids.flatMap((id) => [open(id), cancel(id)])])) ?? '', /too many RST_STREAM/);
  assert.match((await closeReasonAfter([ids.flatMap((id) => [open(id), update(id), update(id)])])) ?? '', /too many WINDOW_UPDATE/);
});

test('the allowance for cancellations is shared by the connections of an address, and refills', async () => {
  await using world = await createWorld({ perAddress: { cancellationBurst: CALLS, cancellationsPerSecond: CALLS } });
  const survivesBurst = async (): Promise<boolean> => {
    const connection = await world.connect();
    connection.send([...handshake, ...ids.map(open), ...ids.map(cancel)]);
    await world.time.advance(10);
    return connection.isOpen;
  };
  assert.deepEqual([await survivesBurst(), await survivesBurst()], [true, false]);
  await world.time.advance(2000);
  assert.equal(await survivesBurst(), true);
});

test('a server that stalls reads what has arrived before it enforces its handshake timeouts', async () => {
  await using world = await createWorld();
  const [silent, halfway, absent] = [await world.connect(), await world.connect(), await world.connect()];
  halfway.send([preface]);
  await world.time.advance(10);
  world.stalledMs.server = 30_000;
  await world.time.advance(1000);
  silent.send(handshake);
  halfway.send(handshake.slice(1));
  await world.time.advance(2000);
  assert.deepEqual([silent.isOpen, halfway.isOpen, absent.isOpen], [true, true, false]);
});

test('a client that stalls reads the keepalive PING ack before it times out', async () => {
  await using world = await createWorld();
  const channel = createChannel('server:1', { env: world.env('client') });
  const stream = channel.stream(Echo.methods.collect);
  stream.send(echoRequest(1));
  await world.time.advance(100);
  world.network.cut('server', 'client');
  await world.time.advance(12_000);
  world.stalledMs.client = 30_000;
  await world.time.advance(1000);
  world.network.heal('server', 'client');
  await world.time.advance(2000);
  assert.equal(channel.isReady, true);
  channel.close();
});

test('a client can send a burst of calls in a few writes, so that the server need not wait for the last call', async () => {
  await using world = await createWorld();
  const env = world.env('client');
  let writes = 0;
  const connect: Env['net']['connect'] = async (options) => {
    const socket = await env.net.connect(options);
    const write = socket.write.bind(socket);
    return Object.assign(socket, {
      write: (bytes: Uint8Array, isLast?: boolean) => {
        if (isLast === true) writes++;
        return write(bytes, isLast);
      },
    });
  };
  const channel = createChannel('server:1', { env: { ...env, net: { ...env.net, connect } } });
  const writesFor = async (calls: number, splitsBurst = true): Promise<number> => {
    writes = 0;
    const responses = Promise.all(Array.from({ length: calls }, () => channel.unary(Echo.methods.unary, echoRequest(1), { splitsBurst })));
    await world.time.advance(500);
    await responses;
    return writes;
  };
  await writesFor(1);
  assert.deepEqual([await writesFor(15), await writesFor(64), await writesFor(1000)], [1, 3, 7]);
  assert.equal(await writesFor(64, false), 1);
  channel.close();
});

for (const streamWindowBytes of [64 << 10, 4 << 20])
  test(`a short call passes the long responses that fill its link, with windows of ${streamWindowBytes} bytes`, async () => {
    const time = new SimulatedTime();
    const network = new MemoryNetwork({ timers: time.timers, seed: 1, minDelayMs: 5, maxDelayMs: 5 });
    const env = (host: string): Env => createMemoryEnv({ seed: 1, time, network, host });
    const server = createServer({ env: env('server') });
    server.addService(Echo, {
      unary: ({ limit }) => ({ ...echoResponse(1), kvs: [mvccpb.KeyValue.create({ value: new Uint8Array(limit) })] }),
    });
    await server.listen({ host: 'server', port: 1 });
    const http2 = { streamWindowBytes, connectionWindowBytes: 16 << 20 };
    const channel = createChannel('server:1', { env: env('client'), http2 });
    const call = (bytes: number) => channel.unary(Echo.methods.unary, echoRequest(bytes)).then(() => time.monotonicMs());
    const long = Array.from({ length: 20 }, () => call(1 << 20));
    await time.advance(500);
    const short = call(1);
    await time.advance(30_000);
    assert.ok((await short) < 1500, `the short call ended at ${await short} ms`);
    assert.ok(Math.min(...(await Promise.all(long))) > 5000);
    channel.close();
    await server.close({ graceMs: 0 });
  });
