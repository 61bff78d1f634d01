// Tests the peer handshake and the send queue on a simulated network, against a peer of the oldest supported release.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RELEASE, clusterId, logIndex, memberId, term } from '@distrokv/base';
import { type Logger, createMemoryEnv, silentLogger } from '@distrokv/env';
import { createChannel, createServer } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import { type Greeting, ANONYMOUS_GREETING } from './handshake.ts';
import { Peers, type PeersOptions } from './peers.ts';
import { OLDEST_PEER } from '../../common/config/oldest-peer.ts';
import { anonymousPeerOptions } from '../../test-support/anonymous-peer.ts';

const CLUSTER = 77n;
const [LOCAL, OLDER] = [memberId(1n), memberId(2n)];
const older = pb.PeerHello.create({ clusterId: CLUSTER, memberId: OLDER, formatVersion: 1, ...OLDEST_PEER });

const options = {
  ...anonymousPeerOptions,
  logger: silentLogger,
  clusterId: clusterId(CLUSTER),
  memberId: LOCAL,
  peerUrls: [],
  maxReceiveBytes: 1 << 20,
  tls: () => undefined,
  level: () => 1,
  onMessages: () => {},
  isRemoved: () => false,
  onRemoved: () => {},
  onSnapshot: () => Promise.resolve(logIndex(0)),
  onJoin: () => Promise.reject(new Error('unexpected join')),
  onRenew: () => Promise.reject(new Error('not used')),
  onPromote: () => Promise.resolve(),
} satisfies Omit<PeersOptions, 'env'>;

/** Connects member 1, whose store requires feature level `level`, to an older member 2 in both directions. */
async function connectToOlder(level: number, overrides: Partial<PeersOptions> = {}, hello = older) {
  const env = createMemoryEnv({ seed: 1 });
  const reasons: unknown[] = [];
  const logger: Logger = { ...silentLogger, warn: (_, fields) => void reasons.push(fields?.['reason']) };
  const [server, olderServer] = [createServer({ env }), createServer({ env })];
  const peers = new Peers({ ...options, env, logger, level: () => level, ...overrides });
  peers.serve(server);
  olderServer.addService(pb.Peer, {
    async exchange(stream) {
      stream.send({ messages: [], hello });
      for await (const _ of stream.requests);
    },
  });
  const { port } = await server.listen({ host: 'localhost', port: 0 });
  const { port: olderPort } = await olderServer.listen({ host: 'localhost', port: 0 });
  peers.update([{ id: OLDER, targets: [`localhost:${olderPort}`] }]);
  const channel = createChannel(`localhost:${port}`, { env });
  const stream = channel.stream(pb.Peer.methods.exchange);
  stream.send({ messages: [], hello });
  const response = stream.responses[Symbol.asyncIterator]()
    .next()
    .catch((error: unknown) => error);
  await env.time.advance(1000);
  return {
    response: await response,
    reportedLevel: peers.levelOf(OLDER),
    reportedRelease: peers.releaseOf(OLDER),
    reasons,
    end: async () => {
      channel.close();
      await peers.close();
      await Promise.all([server.close({ graceMs: 0 }), olderServer.close({ graceMs: 0 })]);
    },
  };
}

test('a member that rejects a stale peer does not conclude that it was rejected itself', async () => {
  const rejectionsOfSelf: unknown[] = [];
  const { reasons, end } = await connectToOlder(1, {
    onGreeting: () => Promise.resolve({ kind: 'lost-memory', why: 'its start number went back' }),
    onRejectedByPeer: (_, rejection) => void rejectionsOfSelf.push(rejection),
  });
  assert.match(reasons.join(), /its start number went back/);
  assert.deepEqual(rejectionsOfSelf, []);
  await end();
});

test('the handshake carries the release and the feature level, and accepts the oldest supported release', async () => {
  const { response, reportedLevel, reportedRelease, reasons, end } = await connectToOlder(OLDEST_PEER.level);
  assert.equal((response as { value: pb.PeerBatch }).value.hello?.release, RELEASE);
  assert.deepEqual([{ release: reportedRelease, level: reportedLevel }, reasons], [OLDEST_PEER, []]);
  await end();
});

for (const [release, level, named] of [
  ['0.8.0', 7, '0.8.0'],
  ['', 7, '0.4.0 or earlier'],
  ['', 4, '0.4.0 or earlier'],
] as const)
  test(`a peer of ${named} with level ${level} is refused by name, whichever side dials`, async () => {
    const { response, reportedLevel, reasons, end } = await connectToOlder(1, {}, { ...older, release, level });
    assert.ok(response instanceof Error);
    assert.ok(response.message.startsWith(`member 2 runs DistroKV ${named}, but a rolling upgrade must start from ${OLDEST_PEER.release}`));
    assert.deepEqual([reportedLevel, reasons], [undefined, [response.message]]);
    await end();
  });

test('a peer that cannot read the store is rejected, whichever side dials', async () => {
  const { response, reportedLevel, reasons, end } = await connectToOlder(OLDEST_PEER.level + 1);
  const rejection = "member 2 runs an older version, which cannot read this cluster's data: upgrade it";
  assert.ok(response instanceof Error);
  assert.equal(response.message, rejection);
  assert.equal(reportedLevel, undefined);
  assert.deepEqual(reasons, [rejection]);
  await end();
});

test('a member that is contacted before it participates connects back only once it can report its incarnation', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const [server, otherServer] = [createServer({ env }), createServer({ env })];
  let takesPart = false;
  const greeting = (): Greeting => (takesPart ? { ...ANONYMOUS_GREETING, number: 1, run: 7 } : ANONYMOUS_GREETING);
  const peers = new Peers({ ...options, env, takesPart: () => takesPart, greeting });
  peers.serve(server);
  const startNumbers: (number | undefined)[] = [];
  otherServer.addService(pb.Peer, {
    async exchange(stream) {
      stream.send({ messages: [], hello: older });
      for await (const { hello } of stream.requests) startNumbers.push(hello?.startNumber);
    },
  });
  const { port } = await server.listen({ host: 'localhost', port: 0 });
  const { port: otherPort } = await otherServer.listen({ host: 'localhost', port: 0 });
  const channel = createChannel(`localhost:${port}`, { env });
  const stream = channel.stream(pb.Peer.methods.exchange);
  stream.send({ messages: [], hello: { ...older, peerUrls: [`http://localhost:${otherPort}`] } });
  await env.time.advance(1000);

  takesPart = true;
  peers.update([{ id: OLDER, targets: [`localhost:${otherPort}`] }]);
  await env.time.advance(1000);
  assert.deepEqual(startNumbers, [1, 1]);

  channel.close();
  await peers.close();
  await Promise.all([server.close({ graceMs: 0 }), otherServer.close({ graceMs: 0 })]);
});

test('the connections back to an unknown sender stay open until both of its streams have ended', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const [server, otherServer] = [createServer({ env }), createServer({ env })];
  const peers = new Peers({ ...options, env });
  peers.serve(server);
  let openStreams = 0;
  otherServer.addService(pb.Peer, {
    async exchange(stream) {
      openStreams++;
      stream.send({ messages: [], hello: older });
      try {
        for await (const _ of stream.requests);
      } finally {
        openStreams--;
      }
    },
  });
  const { port } = await server.listen({ host: 'localhost', port: 0 });
  const { port: otherPort } = await otherServer.listen({ host: 'localhost', port: 0 });
  const channels = [createChannel(`localhost:${port}`, { env }), createChannel(`localhost:${port}`, { env })];
  for (const channel of channels) {
    channel.stream(pb.Peer.methods.exchange).send({ messages: [], hello: { ...older, peerUrls: [`http://localhost:${otherPort}`] } });
    await env.time.advance(1000);
  }
  const seen = [openStreams];
  for (const channel of channels.toReversed()) {
    channel.close();
    await env.time.advance(1000);
    seen.push(openStreams);
  }
  await peers.close();
  await Promise.all([server.close({ graceMs: 0 }), otherServer.close({ graceMs: 0 })]);
  assert.deepEqual(seen, [2, 2, 0]);
});

test('the send queue for a peer that does not read is bounded, and dropped messages are reported', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const slow = createServer({ env });
  slow.addService(pb.Peer, {
    async exchange(stream) {
      stream.send({ messages: [], hello: older });
      await new Promise((resolve) => stream.signal.addEventListener('abort', resolve));
    },
  });
  const { port } = await slow.listen({ host: 'localhost', port: 0 });
  const maxQueuedBytes = 1 << 20;
  let unsent = 0;
  const peers = new Peers({ ...options, env, maxQueuedBytes, onUnsent: (messages) => void (unsent += messages.length) });
  peers.update([{ id: OLDER, targets: [`localhost:${port}`] }]);
  await env.time.advance(1000);

  const commands = [new Uint8Array(100_000)];
  for (let i = 0; i < 200; i++) {
    peers.send([{ kind: 'propose', from: LOCAL, to: OLDER, term: term(1), commands }]);
    await env.time.advance(1);
  }
  const [{ queuedBytes, lostMessages, isConnected } = assert.fail('no peer')] = peers.traffic;
  assert.ok(isConnected && queuedBytes > maxQueuedBytes / 2 && queuedBytes <= maxQueuedBytes, `${queuedBytes} bytes are queued`);
  assert.ok(unsent > 0);
  assert.equal(lostMessages, unsent);

  await Promise.all([peers.close(), slow.close({ graceMs: 0 })]);
});

test('heartbeats take the main connection if the peer accepts no second one', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const server = createServer({ env });
  let [streams, received] = [0, 0];
  server.addService(pb.Peer, {
    async exchange(stream) {
      if (++streams > 1) return;
      stream.send({ messages: [], hello: older });
      for await (const { messages } of stream.requests) received += messages.length;
    },
  });
  const { port } = await server.listen({ host: 'localhost', port: 0 });
  const peers = new Peers({ ...options, env });
  peers.update([{ id: OLDER, targets: [`localhost:${port}`] }]);
  await env.time.advance(1000);
  peers.send([{ kind: 'heartbeat', from: LOCAL, to: OLDER, term: term(1), leaderCommit: logIndex(0), readRound: 0 }]);
  await env.time.advance(100);
  assert.deepEqual([streams > 1, received], [true, 1]);
  await Promise.all([peers.close(), server.close({ graceMs: 0 })]);
});
