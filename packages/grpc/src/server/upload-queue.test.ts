// Backpressure for large requests, in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryNetwork, SimulatedTime, createMemoryEnv } from '@distrokv/env';
import { createChannel, createServer } from '../index.ts';
import { Echo, echoRequest, echoResponse } from '../test-support/echo-service.ts';
import { frame, preface, requestTo } from '../test-support/raw-frames.ts';
import type { CallOptions } from '../types/channel.ts';

const MIB = 1 << 20;
const { unary } = Echo.methods;
const key = new Uint8Array(MIB);

/** The server has room for two large requests, and takes as many milliseconds for a request as its `limit` says. */
async function createWorld() {
  const time = new SimulatedTime();
  const network = new MemoryNetwork({ timers: time.timers, seed: 1 });
  const env = (host: string) => createMemoryEnv({ seed: 1, time, network, host });
  const server = createServer({ env: env('server'), maxUploadBytes: 2 * MIB });
  const peaks = { handlers: 0, arrivingBytes: 0 };
  let handlers = 0;
  server.addService(Echo, {
    unary: async ({ limit }) => {
      peaks.handlers = Math.max(peaks.handlers, ++handlers);
      peaks.arrivingBytes = Math.max(peaks.arrivingBytes, server.arrivingBytes);
      await new Promise<void>((resolve) => time.timers.after(limit, resolve));
      handlers--;
      return echoResponse(limit);
    },
  });
  await server.listen({ host: 'server', port: 1 });
  const connect = () => {
    const channel = createChannel('server:1', { env: env('client') });
    /** Resolves to the time at which the call ended. */
    return (ms: number, isLarge = true, options: CallOptions = {}) =>
      channel.unary(unary, { ...echoRequest(ms), ...(isLarge && { key }) }, options).then(() => time.monotonicMs());
  };
  return { time, env, server, peaks, connect, [Symbol.asyncDispose]: () => server.close({ graceMs: 0 }) };
}

for (const connections of [1, 4, 20])
  test(`20 large requests on ${connections} connections all succeed, and the waiting ones hold only their windows`, async () => {
    await using world = await createWorld();
    const callers = Array.from({ length: connections }, world.connect);
    const calls = callers.flatMap((call) => Array.from({ length: 20 / connections }, () => call(50)));
    await world.time.advance(2000);
    assert.ok(Math.max(...(await Promise.all(calls))) < 1000);
    assert.equal(world.peaks.handlers, 2);
    assert.ok(world.peaks.arrivingBytes <= 20 * (256 << 10) + 2 * MIB, `${world.peaks.arrivingBytes}`);
  });

test("a small request, and another connection's large one, pass the queue", async () => {
  await using world = await createWorld();
  const [busy, other] = [world.connect(), world.connect()];
  const flood = Array.from({ length: 20 }, () => busy(200));
  await world.time.advance(100);
  const [small, large] = [busy(0, false), other(0)];
  await world.time.advance(3000);
  assert.ok((await small) < 120, `${await small}`);
  assert.ok((await large) < 500, `${await large}`);
  assert.ok(Math.max(...(await Promise.all(flood))) >= 2000);
});

test('cancelled requests give up their turns, whether they wait or run', async () => {
  await using world = await createWorld();
  const [call, controller] = [world.connect(), new AbortController()];
  const cancelled = Promise.allSettled(Array.from({ length: 6 }, () => call(60_000, true, { signal: controller.signal })));
  await world.time.advance(100);
  const last = call(0);
  controller.abort();
  await world.time.advance(5000);
  await cancelled;
  assert.ok((await last) < 200, `${await last}`);
});

test('slow handlers hold up other requests for three seconds', async () => {
  await using world = await createWorld();
  const call = world.connect();
  const [slow, last] = [[call(5000), call(5000)], call(0)];
  await world.time.advance(6000);
  await Promise.all(slow);
  assert.equal(Math.floor((await last) / 100), 30);
});

test('a fleet of slow uploads holds up a fast one for a second', async () => {
  await using world = await createWorld();
  const connecting = Array.from({ length: 20 }, () => world.env('client').net.connect({ host: 'server', port: 1 }));
  const [fleet] = await Promise.all([Promise.all(connecting), world.time.advance(10)]);
  for (const socket of fleet) {
    socket.open({ onData: () => {}, onDrain: () => {}, onEnd: () => {}, onClose: () => {} });
    socket.write(Buffer.concat([preface, frame(1, 4, 1, requestTo(unary.path)), frame(0, 0, 1, Buffer.of(0, 0, 0x10, 0, 0, 1))]));
  }
  await world.time.advance(1990);
  for (const socket of fleet) for (let i = 0; i < 8; i++) socket.write(frame(0, 0, 1, new Uint8Array(16 << 10)));
  await world.time.advance(10);
  const fast = world.connect()(0);
  await world.time.advance(20_000);
  assert.equal(Math.floor((await fast) / 100), 30);
});
