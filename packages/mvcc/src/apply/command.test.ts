// Tests the log encoding of puts, including the fast-path decoder.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { ProtoError, etcdserverpb as pb } from '@distrokv/proto';
import { decodeCommand, encodeCommand } from './command.ts';
import { readPut } from '../fast-path/borrowed.ts';
import { isSoak } from '../test-support/tier.ts';

const toUint8Array = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);

test('a put round-trips at any offset, for all key and value lengths', () => {
  const random = seededRandom(7);
  const lengths = [0, 1, 16, 63, 64, 65, 127, 128, 129, 300, 16_383, 16_384, 16_385, 70_000, (1 << 21) - 1, 1 << 21, (1 << 21) + 1];
  const values = lengths.map((length) => random.bytes(length));
  for (const keyLength of lengths.slice(0, 10)) {
    for (const value of values) {
      const request = pb.PutRequest.create({ key: random.bytes(keyLength), value });
      if (random.chance(0.2)) Object.assign(request, { lease: -5n, prevKv: true });
      const command = encodeCommand({ kind: 'put', request });
      const inside = Buffer.concat([random.bytes(3), command, random.bytes(9)]);
      const read = decodeCommand(inside, 3, 3 + command.length);
      assert.ok(read.kind === 'put');
      assert.deepEqual({ ...read.request, key: toUint8Array(read.request.key), value: toUint8Array(read.request.value) }, request);
    }
  }
});

test('a mutated put is rejected or decodes exactly as protobuf decodes it', () => {
  const random = seededRandom(8);
  for (let i = 0; i < (isSoak ? 20_000 : 4000); i++) {
    const lease = Buffer.from(random.bytes(8)).readBigInt64BE() >> BigInt(random.below(80));
    const request = pb.PutRequest.create({ key: random.bytes(random.below(150)), value: random.bytes(random.below(200)), lease });
    const bytes = new Uint8Array(encodeCommand({ kind: 'put', request }));
    for (let n = random.below(3); n >= 0; n--) bytes[random.between(1, Math.min(bytes.length, 8))] = random.below(256);
    const cut = bytes.subarray(0, bytes.length - (random.chance(0.2) ? random.below(bytes.length) : 0));
    const outcome = (work: () => pb.PutRequest): unknown => {
      try {
        const { key, value, lease, prevKv, ignoreValue, ignoreLease } = work();
        return { key: toUint8Array(key), value: toUint8Array(value), lease, prevKv, ignoreValue, ignoreLease };
      } catch (error) {
        assert.ok(error instanceof ProtoError, String(error));
        return 'refused';
      }
    };
    const read = outcome(() => readPut(cut.subarray(1)));
    assert.deepEqual(
      read,
      outcome(() => pb.PutRequest.decode(cut.subarray(1))),
    );
  }
});
