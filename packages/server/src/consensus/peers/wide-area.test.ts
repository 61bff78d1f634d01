// The peer transport on long and thin links, in simulated time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, logIndex, memberId, term } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { peer as pb } from '@distrokv/proto';
import { PeerNetwork } from '../../test-support/peer-network.ts';
import { dial } from './address.ts';
import type { PeersOptions } from './peers.ts';
import { StripedSnapshot } from './striped-snapshot.ts';
import type { LentSnapshot, SnapshotSource } from './transport.ts';

const MIB = 1 << 20;
const ENVELOPE = { from: memberId(1n), to: memberId(2n) };
const HEARTBEAT = { ...ENVELOPE, kind: 'heartbeat', term: term(2), leaderCommit: logIndex(0), readRound: 0 } as const;

async function connect(delayMs: number, bytesPerSecond: number, options: Partial<PeersOptions> = {}) {
  const talkers = new PeerNetwork(1, options);
  const shape = { delayMs, jitterMs: 0, bytesPerSecond, loss: 0 };
  talkers.network.shape('a', 'b', shape);
  talkers.network.shape('b', 'a', shape);
  const [sender, receiver] = [await talkers.start(1, 'http://a:1'), await talkers.start(2, 'http://b:1')];
  sender.setPeer(2, 'http://b:1');
  receiver.setPeer(1, 'http://a:1');
  await talkers.time.advance(1000 + 10 * delayMs);
  const stop = async (): Promise<void> => void (await Promise.all([sender.stop(), receiver.stop()]));
  return { time: talkers.time, sender, receiver, [Symbol.asyncDispose]: stop };
}

test('a heartbeat and a call overtake a large message on a thin link', async () => {
  await using link = await connect(10, 100_000, { onRenew: () => Promise.resolve({ ttl: 5, revision: 1 }) });
  const { time, sender, receiver } = link;
  sender.peers.send([{ ...ENVELOPE, kind: 'propose', term: term(1), commands: [new Uint8Array(400_000)] }]);
  await time.advance(100);
  sender.peers.send([HEARTBEAT]);
  let ttl = 0;
  void sender.peers.renew(ENVELOPE.to, { id: 1n, isAuthenticated: false, user: '', authRevision: 0 }).then((lease) => (ttl = lease.ttl));
  await time.advance(500);
  assert.deepEqual([receiver.received, ttl], [[2], 5]);
  await time.advance(3000);
  assert.deepEqual(receiver.received, [2], 'the link is as thin as it should be');
  await time.advance(1000);
  assert.deepEqual(receiver.received, [2, 1]);
});

test('members that are 6 s apart connect and call each other, if their election timeout says so', async () => {
  await using link = await connect(3000, MIB, { electionMs: 60_000, onPromote: () => Promise.resolve() });
  const promotion = link.sender.peers.promote(ENVELOPE.to, memberId(3n));
  await link.time.advance(7000);
  await promotion;
});

test('a member that was added long ago is dialed soon after it has joined', async () => {
  for (const addedMs of [5000, 5300, 5600]) {
    const talkers = new PeerNetwork(1, { onJoin: () => Promise.resolve({ clusterId: clusterId(7n), memberId: ENVELOPE.to }) });
    const { time, network } = talkers;
    const leader = await talkers.start(1, 'http://a:1');
    leader.setPeer(2, 'http://b:1');
    await time.advance(addedMs);
    const channel = dial('a:1', { env: createMemoryEnv({ seed: 1, time, network, host: 'b' }), tls: () => undefined });
    const joining = channel.unary(pb.Peer.methods.join, { peerUrls: ['http://b:1'], replace: false });
    await time.advance(100);
    await joining;
    channel.close();
    const joiner = await talkers.start(2, 'http://b:1');
    await time.advance(200);
    assert.notEqual(leader.peers.connectedSinceMs(ENVELOPE.to), undefined);
    await Promise.all([leader.stop(), joiner.stop()]);
  }
});

const CHUNK_BYTES = 256 << 10;
const CHUNKS = 64;

/** Every byte of a chunk is its number. */
function checkpoint(id: bigint, lastChunk = Infinity): LentSnapshot {
  const read = (_file: number, offset: number, length: number): Promise<Uint8Array> =>
    offset / CHUNK_BYTES > lastChunk
      ? Promise.reject(new Error('the disk failed'))
      : Promise.resolve(new Uint8Array(length).fill(id === 1n ? offset / CHUNK_BYTES : 255));
  return { id, files: [{ name: 'table', bytes: CHUNKS * CHUNK_BYTES }], read, close: () => Promise.resolve() };
}

/** Sends checkpoint 1 across a round trip of 150 ms, checks its contents, and returns the time that it took. */
async function transfer(lent: LentSnapshot): Promise<number> {
  let openLoans = 0;
  const onBorrow = (): Promise<LentSnapshot> => {
    openLoans++;
    return Promise.resolve({ ...lent, close: async () => void openLoans-- });
  };
  const received: (number | undefined)[] = [];
  const onSnapshot = async (source: SnapshotSource) => {
    const reads: Promise<unknown>[] = [];
    for (let i = 0; i < CHUNKS; i++) {
      await reads.at(-12);
      reads.push(source.read(0, i * CHUNK_BYTES, CHUNK_BYTES).then((chunk) => received.push(chunk.at(-1))));
    }
    await Promise.all(reads);
    return logIndex(1);
  };
  await using link = await connect(75, 1000 * MIB, { onBorrow, onSnapshot });
  let tookMs = 0;
  const sending = link.sender.peers.sendSnapshot(ENVELOPE.to, checkpoint(1n));
  for (; link.sender.peers.traffic[0]?.snapshotsUnderWay === 1 && tookMs < 60_000; tookMs += 50) await link.time.advance(50);
  await sending;
  assert.deepEqual(received, [...new Array<undefined>(CHUNKS).keys()]);
  await link.time.advance(1000);
  assert.equal(openLoans, 0);
  return tookMs;
}

test('a large snapshot is read over several connections, but only from the same checkpoint', async () => {
  const [stripedMs, singleMs] = [await transfer(checkpoint(1n)), await transfer(checkpoint(2n))];
  assert.ok(stripedMs < 0.75 * singleMs, `${stripedMs} ms, and ${singleMs} ms on one connection`);
});

test('a snapshot arrives although its further connections fail', async () => {
  await transfer(checkpoint(1n, CHUNKS / 2));
});

test('no read waits for a further connection that has yet to carry data', async () => {
  const { time } = createMemoryEnv({ seed: 1 });
  using striped = new StripedSnapshot(checkpoint(1n), () => Promise.resolve({ ...checkpoint(1n), read: () => new Promise(() => {}) }));
  await time.advance(1);
  let received = 0;
  for (let i = 0; i < 8; i++) void striped.read(0, i * CHUNK_BYTES, CHUNK_BYTES).then(() => received++);
  await time.advance(1);
  assert.equal(received, 8);
});
