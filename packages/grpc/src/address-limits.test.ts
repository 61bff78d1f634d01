// Tests the per-address limits against attackers that keep reconnecting, and checks that other clients are unaffected.
// Simulated time makes every bound exact.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Env, MemoryNetwork, SimulatedTime, type Socket, createMemoryEnv } from '@distrokv/env';
import { createChannel, createServer } from './index.ts';
import { addressOf } from './server/address-limits.ts';
import { echoResponse, echoRequest, Echo } from './test-support/echo-service.ts';
import { frame, preface, requestTo } from './test-support/raw-frames.ts';
import type { AddressLimits, Server } from './types/server.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';
const fields = requestTo('/test.Echo/Collect');
const cancel = Buffer.of(0, 0, 0, 8);

/** Builds `count` requests, starting at stream id `first`, each followed immediately by RST_STREAM. */
function resets(first: number, count: number): Buffer {
  const ids = Array.from({ length: count }, (_, i) => first + 2 * i);
  return Buffer.concat(ids.flatMap((id) => [frame(1, 4, id, fields), frame(3, 0, id, cancel)]));
}

const REQUESTS = 100;
const bursts = Array.from({ length: 20 }, (_, i) => resets(1 + 2 * REQUESTS * i, REQUESTS));

interface World {
  readonly time: SimulatedTime;
  readonly env: (host: string) => Env;
  readonly server: Server;
  readonly port: number;
  /** The number of attacker calls that reached the handler. */
  calls: number;
}

async function createWorld(perAddress: AddressLimits = {}): Promise<World> {
  const time = new SimulatedTime();
  const network = new MemoryNetwork({ timers: time.timers, seed: 1, minDelayMs: 1, maxDelayMs: 2 });
  const env = (host: string): Env => createMemoryEnv({ seed: 1, time, network, host });
  const server = createServer({ env: env('s'), perAddress });
  const { port } = await server.listen({ host: 's', port: 0 });
  const world = { time, env, server, port, calls: 0 };
  server.addService(Echo, {
    unary: ({ limit }) => echoResponse(limit),
    collect: () => {
      world.calls++;
      return new Promise(() => undefined);
    },
  });
  return world;
}

/** Sends resets until the server disconnects it, then reconnects, forever. Returns a live count of its connections. */
function attackFrom(world: World, host: string): { connections: number } {
  const count = { connections: 0 };
  const { net } = world.env(host);
  const reconnect = (): void => {
    net.connect({ host: 's', port: world.port }).then(
      (socket: Socket) => {
        count.connections++;
        let at = 0;
        const flood = (): void => {
          for (let isWritable = true; isWritable && at < bursts.length;) isWritable = socket.write(bursts[at++] as Buffer);
        };
        socket.open({
          onData: () => undefined,
          onDrain: flood,
          onEnd: () => socket.destroy(),
          onClose: reconnect,
        });
        socket.write(preface);
        flood();
      },
      () => reconnect(),
    );
  };
  reconnect();
  return count;
}

async function advance(time: SimulatedTime, ms: number): Promise<void> {
  for (let at = 0; at < ms; at += 5) await time.advance(5);
}

/** Makes `calls` sequential calls on a new channel and returns the highest latency. */
async function maxLatencyMs(world: World, host: string, calls: number): Promise<number> {
  const channel = createChannel(`s:${world.port}`, { env: world.env(host) });
  let worst = 0;
  for (let i = 0; i < calls; i++) {
    const startMs = world.time.monotonicMs();
    let done = false;
    const called = channel.unary(Echo.methods.unary, echoRequest(i), { timeoutMs: 60_000 }).finally(() => (done = true));
    while (!done) await world.time.advance(5);
    assert.deepEqual(await called, echoResponse(i));
    worst = Math.max(worst, world.time.monotonicMs() - startMs);
  }
  channel.close();
  return worst;
}

describe('rapid reset with immediate reconnection (CVE-2023-44487)', () => {
  if (!isSampled)
    test('20 attackers at one address are bounded by the address limit, however often they reconnect', async () => {
      const world = await createWorld();
      const counts = Array.from({ length: 20 }, () => attackFrom(world, 'attacker'));
      const seconds = 10;
      await advance(world.time, seconds * 1000);
      const connections = counts.reduce((sum, { connections: each }) => sum + each, 0);
      // Without per-address limits, each connection would get 1000 calls, and only the network would limit the
      // reconnection rate.
      assert.ok(connections > seconds * 50, `the attackers reconnect, but made only ${connections} connections`);
      assert.ok(connections <= 20 + 100 * (seconds + 1), `${connections} connections`);
      const maxCalls = 10_000 + seconds * 1000 + connections * 24 + 20 * 100;
      assert.ok(world.calls > 5000 && world.calls <= maxCalls, `${world.calls} calls, expected at most ${maxCalls}`);
    });

  test('other addresses are unaffected, and a client at the attacking address is served after a delay', async () => {
    const world = await createWorld();
    const early = createChannel(`s:${world.port}`, { env: world.env('attacker') });
    const first = early.unary(Echo.methods.unary, echoRequest(1));
    await advance(world.time, 100);
    await first;
    for (let i = 0; i < 20; i++) attackFrom(world, 'attacker');
    await advance(world.time, 3000);
    assert.ok((await maxLatencyMs(world, 'elsewhere', 20)) <= 30);
    const waited = await maxLatencyMs(world, 'attacker', 20);
    assert.ok(waited > 30 && waited < 1000, `${waited} ms`);
    const reconnect = early.unary(Echo.methods.unary, echoRequest(2));
    await advance(world.time, 30);
    assert.deepEqual(await reconnect, echoResponse(2), 'a connection opened before the attack is unaffected');
  });

  test('an address is no longer throttled after a quiet period', async () => {
    const world = await createWorld({ nuisanceBurst: 100, nuisancePerSecond: 100 });
    const socket = await connect(world, 'attacker');
    socket.write(preface);
    socket.write(resets(1, 400));
    await advance(world.time, 50);
    assert.ok((await maxLatencyMs(world, 'attacker', 1)) >= 10, 'new connections from a throttled address are delayed');
    await advance(world.time, 5000);
    assert.ok((await maxLatencyMs(world, 'attacker', 1)) <= 20);
  });

  test('at most maxWaiting connections wait for admission', async () => {
    const world = await createWorld({ nuisanceBurst: 100, nuisancePerSecond: 0, connectionsPerSecond: 1, maxWaiting: 5 });
    const socket = await connect(world, 'attacker');
    socket.write(preface);
    socket.write(resets(1, 400));
    await advance(world.time, 50);
    let closed = 0;
    for (let i = 0; i < 20; i++) {
      const waiting = await connect(world, 'attacker', () => closed++);
      waiting.write(preface);
    }
    await advance(world.time, 100);
    assert.equal(closed, 15);
  });
});

/** Opens a raw connection that ignores everything it receives. */
async function connect(world: World, host: string, onClose: () => void = () => undefined): Promise<Socket> {
  let socket: Socket | undefined;
  void world
    .env(host)
    .net.connect({ host: 's', port: world.port })
    .then((connected) => {
      connected.open({ onData: () => undefined, onDrain: () => undefined, onEnd: () => connected.destroy(), onClose });
      socket = connected;
    });
  while (socket === undefined) await world.time.advance(5);
  return socket;
}

describe('well-behaved clients', () => {
  if (!isSampled)
    test('1000 concurrent connections from one address that occasionally cancel calls see no failures', async () => {
      const world = await createWorld();
      const env = world.env('generator');
      const channels = Array.from({ length: 1000 }, () => createChannel(`s:${world.port}`, { env }));
      let failed = 0;
      let succeeded = 0;
      for (let second = 0; second < 5; second++) {
        const toCancel: AbortController[] = [];
        for (const [i, channel] of channels.entries()) {
          for (let call = 0; call < 5; call++) {
            // One call in a hundred is cancelled right after it is sent.
            const controller = new AbortController();
            if ((i * 5 + call) % 100 === second) toCancel.push(controller);
            void channel.unary(Echo.methods.unary, echoRequest(1), { signal: controller.signal }).then(
              () => succeeded++,
              (error: { code?: string }) => {
                if (error.code !== 'cancelled') failed++;
              },
            );
          }
        }
        await world.time.advance(1);
        for (const controller of toCancel) controller.abort();
        await advance(world.time, 1000);
      }
      assert.equal(failed, 0);
      assert.ok(succeeded >= 24_000, `${succeeded} calls`);
      for (const channel of channels) channel.close();
    });
});

test('connections are grouped by IPv4 address or IPv6 /64 prefix', () => {
  assert.equal(addressOf('10.1.2.3:4567'), '10.1.2.3');
  assert.equal(addressOf('[2001:db8:1:2:3:4:5:6]:1'), '2001:db8:1:2::/64');
  assert.equal(addressOf('[2001:db8::6]:1'), '2001:db8:0:0::/64');
  assert.equal(addressOf('[::1]:1'), '0:0:0:0::/64');
  assert.equal(addressOf('[fe80::1%eth0]:1'), 'fe80:0:0:0::/64');
  assert.equal(addressOf('unknown:0'), 'unknown');
});
