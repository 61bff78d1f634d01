// Tests that the bytes FanOut emits equal the codec's encoding of each message in order, whether or not streams share
// them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, seededRandom, utf8 } from '@distrokv/base';
import type { MessageMemory } from '../wire/buffer-pool.ts';
import { etcdserverpb as pb, mvccpb } from '@distrokv/proto';
import { SharedCopies } from './shared-copies.ts';
import { FanOut } from './fan-out.ts';

const IDS = [0, 1, 100, 127, 128, 16_383, 16_384, 2 ** 31, 2 ** 53 - 1, -1, -7, -(2 ** 53 - 1)];

function randomResponse(random: Random): pb.WatchResponse {
  const event = (): mvccpb.Event => {
    const value = new Uint8Array(random.below(40) === 0 ? 40_000 : random.below(500)).fill(random.below(256));
    return mvccpb.Event.create({ kv: mvccpb.KeyValue.create({ key: utf8('k'), value, modRevision: random.below(1e9) }) });
  };
  const header = { clusterId: 1n, memberId: 2n, revision: random.below(1e9), raftTerm: 3 } as unknown as pb.ResponseHeader;
  return pb.WatchResponse.create({ header, events: Array.from({ length: 1 + random.below(3) }, event) });
}

test('a stream emits the added messages in order, for any watch ids and any number of copies', () => {
  const random = seededRandom(7);
  for (let round = 0; round < 12; round++) {
    const sent: Uint8Array[] = [];
    const expected: Uint8Array[] = [];
    const output = new FanOut({
      emit: ({ bytes }) => sent.push(bytes),
      memory: new PoisoningMemory(random),
      copies: new SharedCopies(pb.WatchResponse, 'watchId'),
    });
    for (let batch = 0; batch < 9; batch++) {
      const response = randomResponse(random);
      const header = pb.WatchResponse.encode(pb.WatchResponse.create({ header: response.header }));
      const events = pb.WatchResponse.encode(pb.WatchResponse.create({ events: response.events }));
      for (let count = random.below(200); count > 0; count--) {
        const watchId = random.below(3) === 0 ? (IDS[random.below(IDS.length)] as number) : count;
        output.addCopies({ before: header, after: events }, [watchId], 0, 1);
        expected.push(framed({ ...response, watchId }));
        if (random.below(50) > 0) continue;
        const canceled = pb.WatchResponse.create({ watchId, canceled: true });
        output.add(canceled);
        expected.push(framed(canceled));
      }
      assert.equal(bytesIn(sent) + output.pendingBytes, bytesIn(expected), 'pendingBytes accounts for everything not yet emitted');
      if (random.below(2) === 0) continue;
      output.flush();
      assert.equal(output.pendingBytes, 0);
    }
    output.flush();
    assert.ok(Buffer.concat(sent).equals(Buffer.concat(expected)));
  }
});

test('streams with the same watch ids share a buffer, which is released once all have written it', () => {
  const random = seededRandom(11);
  const memory = new PoisoningMemory(random);
  const copies = new SharedCopies(pb.WatchResponse, 'watchId');
  let [emitted, encoded] = [0, 0];
  const streams = Array.from({ length: 6 }, () => {
    const stream = {
      waiting: [] as Uint8Array[],
      written: [] as Uint8Array[],
      expected: [] as Uint8Array[],
      // Writes only `count` chunks. The rest stay queued during the next batch.
      write(count: number) {
        for (const chunk of stream.waiting.splice(0, count)) {
          stream.written.push(chunk.slice());
          if (chunk.length > 16 << 10) memory.giveBack(chunk);
        }
      },
      output: new FanOut({
        emit: ({ bytes }) => {
          stream.waiting.push(bytes);
          emitted++;
        },
        memory,
        copies,
      }),
    };
    return stream;
  });
  for (let batch = 0; batch < 30; batch++) {
    const response = randomResponse(random);
    const header = pb.WatchResponse.encode(pb.WatchResponse.create({ header: response.header }));
    const events = pb.WatchResponse.encode(pb.WatchResponse.create({ events: response.events }));
    const count = 1 + random.below(400);
    for (const { output, expected } of streams) {
      // Most streams have the same watchers in the same order.
      const skipped = random.below(4) === 0 ? random.below(count) : -1;
      for (let watchId = 0; watchId < count; watchId++) {
        if (watchId === skipped) continue;
        output.addCopies({ before: header, after: events }, [watchId], 0, 1);
        expected.push(framed({ ...response, watchId }));
      }
    }
    for (const stream of streams) if (random.below(8) > 0) stream.output.flush();
    encoded += copies.size;
    copies.clear();
    for (const stream of streams) stream.write(random.below(4));
  }
  for (const stream of streams) {
    stream.output.flush();
    copies.clear();
    stream.write(Infinity);
    assert.ok(Buffer.concat(stream.written).equals(Buffer.concat(stream.expected)));
  }
  assert.ok(encoded < emitted / 2, `${emitted} chunks were emitted and ${encoded} encoded`);
  assert.ok(memory.allocated > 10);
  assert.equal(memory.inUse, 0, 'all buffers were released');
});

/**
 * An allocator that fills buffers with garbage on allocation and on final release, to expose uninitialized reads and
 * use after release.
 */
class PoisoningMemory implements MessageMemory {
  readonly #random: Random;
  readonly #refCounts = new Map<ArrayBufferLike, number>();
  allocated = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  get inUse(): number {
    return this.#refCounts.size;
  }

  allocate(bytes: number): Uint8Array | undefined {
    if (this.#random.below(2) === 0) return undefined;
    const memory = new Uint8Array(bytes).fill(0xee);
    this.#refCounts.set(memory.buffer, 1);
    this.allocated++;
    return memory;
  }

  share({ buffer }: Uint8Array): void {
    const refCount = this.#refCounts.get(buffer);
    if (refCount !== undefined) this.#refCounts.set(buffer, refCount + 1);
  }

  giveBack({ buffer }: Uint8Array): void {
    const refCount = this.#refCounts.get(buffer);
    if (refCount === undefined) return;
    if (refCount > 1) this.#refCounts.set(buffer, refCount - 1);
    else {
      this.#refCounts.delete(buffer);
      new Uint8Array(buffer).fill(0xdd);
    }
  }
}

function framed(response: pb.WatchResponse): Uint8Array {
  const body = pb.WatchResponse.encode(response);
  const bytes = Buffer.alloc(5 + body.length);
  bytes.writeUInt32BE(body.length, 1);
  bytes.set(body, 5);
  return bytes;
}

function bytesIn(chunks: readonly Uint8Array[]): number {
  return chunks.reduce((sum, { length }) => sum + length, 0);
}
