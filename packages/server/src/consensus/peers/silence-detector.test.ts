// Silent peer connections are replaced quickly, and healthy ones are kept however slow they are. Real peer streams run
// through a relay on the simulated network.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberId, term } from '@distrokv/base';
import type { Socket } from '@distrokv/env';
import { PeerNetwork } from '../../test-support/peer-network.ts';

const STEP_MS = 50;

/** One direction of a relayed connection. Like a kernel's socket buffer, it accepts data faster than it delivers it. */
class Pipe {
  isSilent = false;
  readonly #to: Socket;
  readonly #queue: Uint8Array[] = [];

  constructor(from: Socket, to: Socket) {
    this.#to = to;
    const close = (): void => void (this.isSilent || to.destroy());
    from.open({ onData: (bytes) => void this.#queue.push(bytes), onDrain: () => {}, onEnd: close, onClose: close });
  }

  deliver(maxBytes: number): void {
    for (let left = maxBytes; left > 0 && !this.isSilent;) {
      const bytes = this.#queue.shift();
      if (bytes === undefined) return;
      if (bytes.length > left) this.#queue.unshift(bytes.subarray(left));
      this.#to.write(bytes.subarray(0, left));
      left -= bytes.length;
    }
  }
}

/** Member 1 sends to member 2, which listens on host b, through a relay. */
async function connect() {
  const talkers = new PeerNetwork(1);
  const { time, network } = talkers;
  const sender = await talkers.start(1, 'http://a:1');
  const receiver = await talkers.start(2, 'http://b:1');

  const relay = { bytesPerSecond: Infinity, connections: [] as { readonly forward: Pipe; readonly back: Pipe }[] };
  const net = network.at('relay');
  await net.listen({ host: 'relay', port: 1 }, (from) => {
    void net
      .connect({ host: 'b', port: 1 })
      .then((to) => relay.connections.push({ forward: new Pipe(from, to), back: new Pipe(to, from) }));
  });
  time.timers.every(10, () => {
    for (const { forward, back } of relay.connections) for (const pipe of [forward, back]) pipe.deliver(relay.bytesPerSecond / 100);
  });
  sender.setPeer(2, 'http://relay:1');
  await time.advance(1000);
  return {
    time,
    relay,
    sender,
    receiver,
    disconnects: () => sender.peers.traffic[0]?.disconnects,
    [Symbol.asyncDispose]: async () => void (await Promise.all([sender.stop(), receiver.stop()])),
  };
}

for (const directions of [['forward', 'back'], ['forward']] as const)
  test(`a connection that goes silent (${directions.join(' and ')}) is replaced within 1.6 election timeouts, every time`, async () => {
    await using fixture = await connect();
    const { time, relay, sender, receiver } = fixture;
    for (let round = 1; round <= 3; round++) {
      for (const connection of relay.connections) for (const direction of directions) connection[direction].isSilent = true;
      const before = receiver.received.length;
      for (let waitedMs = 0; receiver.received.length === before; waitedMs += STEP_MS) {
        assert.ok(waitedMs < 1600, `round ${round}: no message has arrived after ${waitedMs} ms`);
        sender.send(2);
        await time.advance(STEP_MS);
      }
      assert.equal(fixture.disconnects(), round);
      await time.advance(130 * round);
    }
  });

test('what is sent when a partition has just ended is delivered or reported, although its connection stays dead', async () => {
  await using fixture = await connect();
  const { time, relay, sender, receiver } = fixture;
  relay.bytesPerSecond = 0;
  await time.advance(3000);
  for (const { forward, back } of relay.connections) forward.isSilent = back.isSilent = true;
  relay.bytesPerSecond = Infinity;
  sender.send(2);
  await time.advance(4000);
  assert.equal(receiver.received.length + sender.unsent.length, 1);
});

test('messages flow again within an election timeout of the end of a partition, whenever it ends', async () => {
  await using fixture = await connect();
  const { time, relay, sender, receiver } = fixture;
  for (let partitionMs = 2000; partitionMs < 4500; partitionMs += 300) {
    relay.bytesPerSecond = 0;
    await time.advance(partitionMs);
    // TCP does not retransmit in time, on the old connection or on a probe.
    for (const { forward, back } of relay.connections) forward.isSilent = back.isSilent = true;
    relay.bytesPerSecond = Infinity;
    const before = receiver.received.length;
    await time.advance(950);
    sender.send(2);
    await time.advance(50);
    assert.equal(receiver.received.length, before + 1, `after a partition of ${partitionMs} ms`);
  }
});

test('a replaced connection that comes back delivers what flow control had held back', async () => {
  await using fixture = await connect();
  const { time, relay, sender, receiver } = fixture;
  const { forward } = relay.connections[0] ?? assert.fail();
  forward.isSilent = true;
  const count = 150_000;
  for (let i = 0; i < count; i++) sender.send(2);
  await time.advance(2000);
  assert.equal(fixture.disconnects(), 1);
  forward.isSilent = false;
  await time.advance(2000);
  assert.equal(receiver.received.length + sender.unsent.length, count);
});

test('an idle connection is neither probed nor replaced, until it goes silent', async () => {
  await using fixture = await connect();
  await fixture.time.advance(5000);
  const [connection, _control, ...probes] = fixture.relay.connections;
  assert.ok(connection);
  assert.deepEqual([probes.length, fixture.disconnects()], [0, 0]);
  connection.forward.isSilent = connection.back.isSilent = true;
  await fixture.time.advance(1600);
  assert.equal(fixture.disconnects(), 1);
});

test('a message that takes 20 s to cross a slow link arrives on the same connection', async () => {
  await using fixture = await connect();
  fixture.relay.bytesPerSecond = 5000;
  fixture.sender.peers.send([
    { kind: 'propose', from: memberId(1n), to: memberId(2n), term: term(9), commands: [new Uint8Array(100_000)] },
  ]);
  await fixture.time.advance(19_000);
  assert.deepEqual(fixture.receiver.received, []);
  await fixture.time.advance(2000);
  assert.deepEqual([fixture.receiver.received, fixture.disconnects()], [[9], 0]);
});

test('a peer that stalls keeps its connection, and loses no message', async () => {
  await using fixture = await connect();
  for (const stallMs of [700, 1100, 1900, 3000, 8000]) {
    fixture.relay.bytesPerSecond = 0;
    fixture.sender.send(2);
    await fixture.time.advance(stallMs);
    fixture.relay.bytesPerSecond = Infinity;
    await fixture.time.advance(1500);
  }
  assert.deepEqual([fixture.receiver.received, fixture.disconnects()], [[1, 2, 3, 4, 5], 0]);
});
