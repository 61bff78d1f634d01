// Tests that messages still reach a member whose actual address differs from the one in the configuration.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberId } from '@distrokv/base';
import { type TestPeer, PeerNetwork } from '../../test-support/peer-network.ts';

const [A, B] = [1, 2];
const b = memberId(2n);
const [OLD, NEW, TYPO] = ['http://b:1', 'http://b:2', 'http://b:3'];
const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);
/** Longer than the maximum reconnect backoff. */
const RECONNECT_MS = 2000;

async function connected(
  seed: number,
): Promise<{ talkers: PeerNetwork; from: TestPeer; to: TestPeer; sendFor: (ms: number) => Promise<void> }> {
  const talkers = new PeerNetwork(seed);
  const [from, to] = [await talkers.start(A, 'http://a:1'), await talkers.start(B, OLD)];
  from.setPeer(B, OLD);
  to.setPeer(A, 'http://a:1');
  await talkers.time.advance(RECONNECT_MS);
  const sendFor = async (ms: number): Promise<void> => {
    for (let i = 0; i < ms; i += 5) {
      from.send(B);
      await talkers.time.advance(5);
    }
  };
  return { talkers, from, to, sendFor };
}

test('the old connection is kept until the peer responds at its new address, and no message is lost or reordered', async () => {
  for (let seed = 1; seed <= 4; seed++) {
    const { from, to, talkers, sendFor } = await connected(seed);
    const sinceMs = from.peers.connectedSinceMs(b);
    await sendFor(100);
    from.setPeer(B, NEW);
    await sendFor(RECONNECT_MS);
    assert.deepEqual(
      from.peers.moved.map(({ at, listed }) => [at, ...listed]),
      [['b:1', 'b:2']],
    );
    await to.listen(NEW);
    await sendFor(RECONNECT_MS);
    assert.deepEqual(from.peers.moved, []);
    await talkers.time.advance(100);
    assert.deepEqual(to.received, numbers((100 + 2 * RECONNECT_MS) / 5), `seed ${seed}`);
    assert.equal(from.peers.connectedSinceMs(b), sinceMs, 'the peer stayed connected throughout');
    await Promise.all([from.stop(), to.stop(), talkers.time.advance(10_000)]);
  }
});

test('a connection survives a wrong address, the address of another member, and overlapping address changes', async () => {
  const { from, to, talkers, sendFor } = await connected(1);
  const other = await talkers.start(3, 'http://c:1');
  for (const url of [TYPO, 'http://c:1', NEW, OLD, TYPO]) {
    from.setPeer(B, url);
    await sendFor(RECONNECT_MS / 2);
  }
  await talkers.time.advance(100);
  assert.deepEqual(to.received, numbers((5 * RECONNECT_MS) / 2 / 5));
  assert.deepEqual(other.received, []);
  assert.deepEqual(
    from.peers.moved.map(({ at, listed }) => [at, ...listed]),
    [['b:1', 'b:3']],
  );
  // When the connection breaks, it is reestablished at the last working address.
  talkers.network.crash('b');
  await to.listen(OLD);
  await talkers.time.advance(RECONNECT_MS);
  to.received.length = 0;
  from.send(B);
  await talkers.time.advance(100);
  assert.equal(to.received.length, 1);
  await Promise.all([from.stop(), to.stop(), other.stop(), talkers.time.advance(10_000)]);
});

test('a member that starts at an unlisted address is reached at the address that it advertises', async () => {
  const { from, to, talkers } = await connected(2);
  await Promise.all([to.stop(), talkers.time.advance(10_000)]);
  const moved = await talkers.start(B, NEW);
  moved.setPeer(A, 'http://a:1');
  await talkers.time.advance(100);
  from.send(B);
  await talkers.time.advance(100);
  assert.deepEqual(moved.received, [1]);
  const sinceMs = from.peers.connectedSinceMs(b);
  from.setPeer(B, NEW);
  assert.deepEqual(from.peers.moved, [], 'the existing connection is reused');
  assert.equal(from.peers.connectedSinceMs(b), sinceMs);
  await Promise.all([from.stop(), moved.stop(), talkers.time.advance(10_000)]);
});

test('members that have all moved find each other through their configured fallback addresses', async () => {
  const talkers = new PeerNetwork(3);
  const [from, to] = [await talkers.start(A, 'http://a:2'), await talkers.start(B, NEW)];
  from.setPeer(B, OLD, [NEW]);
  to.setPeer(A, 'http://a:1');
  await talkers.time.advance(RECONNECT_MS);
  from.send(B);
  to.send(A);
  await talkers.time.advance(100);
  assert.deepEqual([from.received, to.received], [[1], [1]], 'it is enough that one member knows the new address');
  await Promise.all([from.stop(), to.stop(), talkers.time.advance(10_000)]);
});

test('messages to an unknown or unconnected peer are reported as unsent, and all others arrive', async () => {
  const talkers = new PeerNetwork(5);
  const [from, to] = [await talkers.start(A, 'http://a:1'), await talkers.start(B, OLD)];
  from.send(B);
  from.setPeer(B, OLD);
  for (let i = 0; i < 100; i++) {
    from.send(B);
    await talkers.time.advance(1);
  }
  assert.ok(from.unsent.length > 1 && to.received.length > 0);
  assert.deepEqual([...from.unsent, ...to.received], numbers(from.unsent.length + to.received.length));
  await Promise.all([from.stop(), to.stop(), talkers.time.advance(10_000)]);
});
